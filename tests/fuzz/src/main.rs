//! The libFuzzer binary for all fuzz targets. Environment variables select the action.
//!
//! ```text
//! FUZZ_TARGET=NAME    fuzz this target
//! FUZZ_LIST=          list the targets
//! FUZZ_SEEDS=DIR      write a sample of each target's seeds to DIR/NAME
//! ```
//!
//! Invariant: a single allocation above the target's limit counts as a failure.

#![no_main]

use std::{fs, path::Path, process, sync::OnceLock};

use libfuzzer_sys::fuzz_target;
use tests::{
    crash::Allocations,
    fuzz::{TARGETS, Target},
};

/// Reading more seeds could take a short run all its time. `cargo test` runs them all.
const SEEDS_MAX: usize = 64;

#[global_allocator]
static ALLOCATOR: Allocations = Allocations;

fn target() -> &'static Target {
    static TARGET: OnceLock<&'static Target> = OnceLock::new();
    TARGET.get_or_init(|| {
        let name = std::env::var("FUZZ_TARGET").expect("FUZZ_TARGET names a target");
        let target = TARGETS.iter().find(|target| target.name == name);
        target.unwrap_or_else(|| panic!("no target {name}"))
    })
}

/// Handles `FUZZ_LIST` and `FUZZ_SEEDS`, which exit without fuzzing.
fn run_other_modes() {
    if std::env::var_os("FUZZ_LIST").is_some() {
        TARGETS.iter().for_each(|target| println!("{}", target.name));
        process::exit(0);
    }
    if let Some(dir) = std::env::var_os("FUZZ_SEEDS") {
        TARGETS.iter().for_each(|target| write_seeds(target, Path::new(&dir)));
        process::exit(0);
    }
}

fn write_seeds(target: &Target, corpus: &Path) {
    let dir = corpus.join(target.name);
    fs::create_dir_all(&dir).expect("the corpus directory can be created");
    let seeds = (target.seeds)();
    for (number, seed) in seeds.iter().enumerate().step_by(seeds.len() / SEEDS_MAX + 1) {
        fs::write(dir.join(format!("seed-{number:03}")), seed).expect("a writable corpus");
    }
}

fuzz_target!(init: run_other_modes(), |input: &[u8]| {
    let _accepted = target().check(input);
});
