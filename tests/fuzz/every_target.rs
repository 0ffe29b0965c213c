//! Runs every fuzz target on its corpus and on a fixed number of mutations, which keeps both working. For
//! coverage-guided fuzzing, use `cargo fuzz-all`.

#[cfg(feature = "node-parsers")]
mod conversion;
#[cfg(feature = "node-parsers")]
mod mentions;

use std::{fs, path::Path, thread};

use election::Random;
use tests::{
    crash::Allocations,
    fuzz::{TARGETS, Target, mutate},
};

/// The largest input that is tried.
const INPUT_BYTES_MAX: usize = 4096;
/// Targets that exist only when bin/node is built in.
const NODE_TARGETS: [&str; 6] =
    ["node_toml", "genesis", "backup", "client_json", "client_queries", "client_headers"];
/// Size limit of the whole corpus.
const CORPUS_BYTES_MAX: u64 = 200 * 1024;

/// Detects allocations sized by a length read from the input.
#[global_allocator]
static ALLOCATOR: Allocations = Allocations;

/// Returns the committed corpus: seeds, and inputs that once found a bug.
fn corpus(target: &Target) -> Vec<(String, Vec<u8>)> {
    let dir = Path::new(env!("CARGO_MANIFEST_DIR")).join("fuzz/corpus").join(target.name);
    let mut inputs = Vec::new();
    for entry in fs::read_dir(&dir).into_iter().flatten() {
        let path = entry.unwrap().path();
        inputs.push((path.display().to_string(), fs::read(&path).unwrap()));
    }
    inputs.sort();
    inputs
}

/// Enough mutated inputs must be accepted to exercise the code beyond a parser's first checks.
#[test]
fn corpus_and_its_mutations_break_no_parser() {
    // Run in parallel to use all CPUs.
    thread::scope(|scope| {
        let tries = TARGETS.iter().map(|target| (target, scope.spawn(|| try_all(target))));
        for (Target { name, rounds, .. }, accepted) in tries.collect::<Vec<_>>() {
            let accepted = accepted.join().unwrap();
            println!("{name}: {accepted} of {rounds} accepted");
            assert!(accepted > rounds / 50, "{name}: only {accepted} accepted");
        }
    });
}

/// Runs a target on its corpus and on mutations of it. Returns the number of accepted mutations.
fn try_all(target: &Target) -> usize {
    let seeds = (target.seeds)().into_iter().map(|seed| ("a seed".to_owned(), seed));
    let inputs: Vec<_> = seeds.chain(corpus(target)).collect();
    for (name, input) in &inputs {
        try_one(target, name, input);
    }
    let mut random = Random::new(1);
    let mut accepted = 0;
    for round in 0..target.rounds {
        let mut input = inputs[round % inputs.len()].1.clone();
        mutate(&mut random, &mut input, INPUT_BYTES_MAX);
        accepted += usize::from(try_one(target, &format!("round {round}"), &input));
    }
    accepted
}

/// Runs one input, and prints it if the target panics.
fn try_one(target: &Target, name: &str, input: &[u8]) -> bool {
    std::panic::catch_unwind(|| target.check(input)).unwrap_or_else(|_| {
        let hex: String = input.iter().map(|byte| format!("{byte:02x}")).collect();
        panic!("{}, {name}: {hex}", target.name);
    })
}

#[test]
fn corpus_is_small_and_each_directory_has_a_target() {
    let mut bytes = 0;
    let dir = Path::new(env!("CARGO_MANIFEST_DIR")).join("fuzz/corpus");
    for entry in fs::read_dir(dir).unwrap() {
        let path = entry.unwrap().path();
        let name = path.file_name().unwrap().to_str().unwrap().to_owned();
        let is_known = TARGETS.iter().any(|target| target.name == name)
            || (!cfg!(feature = "node-parsers") && NODE_TARGETS.contains(&name.as_str()));
        assert!(is_known, "{name}");
        for input in fs::read_dir(&path).unwrap() {
            bytes += input.unwrap().metadata().unwrap().len();
        }
    }
    assert!(bytes <= CORPUS_BYTES_MAX, "{bytes}");
}
