//! `cargo test-benchmarks`: runs a tiny version of every benchmark, to keep it working.

#![expect(clippy::unwrap_used, reason = "a test fails loudly")]

use std::{path::Path, process::Command};

const PROGRAM: &str = env!("CARGO_BIN_EXE_bench-cluster");

fn run(arguments: &[&str]) -> String {
    let output = Command::new(PROGRAM).args(arguments).output().unwrap();
    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    assert!(output.status.success(), "{arguments:?}: {text}");
    text
}

#[test]
fn every_benchmark_runs_and_two_builds_can_be_compared() {
    let help = run(&["--help"]);
    let commands =
        help.split("\n\n").find_map(|section| section.strip_prefix("Commands:\n")).unwrap();
    for line in commands.lines().filter(|line| !line.starts_with("   ")) {
        let report = match line.split_whitespace().next().unwrap() {
            // Their other parts wait for most of a minute.
            "survivors" => run(&["survivors", "together", "--smoke"]),
            "wan" => run(&["wan", "upload", "--smoke"]),
            name => run(&[name, "--smoke"]),
        };
        assert!(report.contains(" smoke "), "no figure in {line}: {report}");
    }

    // Those runs have built the node.
    let node = Path::new(PROGRAM).with_file_name("node").display().to_string();
    for nodes in ["1", "3"] {
        let report = run(&[
            "end_to_end",
            "--smoke",
            "--node",
            &node,
            "--nodes",
            nodes,
            "--checkpoints",
            "3",
        ]);
        assert!(report.contains(", checkpoints "), "{report}");
    }
    let report = run(&["end_to_end", "--smoke", "--node", &node, "--node", &node, "--repeat", "2"]);
    assert_eq!(report.matches("\nround ").count(), 4, "{report}");
    let medians = report.lines().last().unwrap();
    assert!(medians.contains("(1.000)") && medians.matches('(').count() == 2, "{report}");
}
