//! `cargo fold`: runs many seeds, and prints those that fail.

#![expect(clippy::print_stdout, clippy::print_stderr, reason = "a program's output")]

use std::{
    env,
    panic::{self, AssertUnwindSafe},
    process::ExitCode,
};

use fold_generator::{Coverage, run, run_bursts};

const USAGE: &str = "\
Apply random commands to the chat state machine, and check it.

  cargo fold FIRST_SEED SEEDS COMMANDS_PER_SEED
  cargo fold 1 100 20000

  --bursts         repeat a few kinds of commands in a tiny team, mostly changes of permissions
  --until-failure  stop at the first failing seed

`cargo fold-small` shrinks the large limits, so that short runs reach them.
Each uses one CPU; start several with different seeds.";

fn main() -> ExitCode {
    let mut arguments: Vec<String> = env::args().skip(1).collect();
    let [bursts, until_failure] = ["--bursts", "--until-failure"]
        .map(|flag| arguments.extract_if(.., |it| it == flag).count() > 0);
    let (run, mode): (fn(u64, u64, &mut Coverage), _) =
        if bursts { (run_bursts, " --bursts") } else { (run, "") };
    let numbers: Result<Vec<u64>, _> = arguments.iter().map(|text| text.parse()).collect();
    let Ok(&[first, seeds, commands]) = numbers.as_deref() else {
        eprintln!("{USAGE}");
        return ExitCode::from(2);
    };
    let (mut coverage, mut code) = (Coverage::default(), ExitCode::SUCCESS);
    for seed in first..first.saturating_add(seeds) {
        if panic::catch_unwind(AssertUnwindSafe(|| run(seed, commands, &mut coverage))).is_err() {
            let alias = if chat::limits::ARE_SHRUNK { "fold-small" } else { "fold" };
            println!("failed: cargo {alias} {seed} 1 {commands}{mode}");
            code = ExitCode::FAILURE;
            if until_failure {
                break;
            }
        }
    }
    println!("{coverage}");
    code
}
