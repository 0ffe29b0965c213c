//! `cargo bench`: measures the log beside raw writes and reads of the same bytes.
//!
//! `cargo bench -- NAME` runs the benchmarks whose name contains `NAME`.

mod append;
mod read;
mod reopen;
mod space;

use anyhow::{Result, ensure};
use benches::{is_full_run, report_line, set_full_run};

type Benchmark = (&'static str, fn() -> Result<()>);

const BENCHMARKS: [Benchmark; 4] = [
    ("wal_append", append::run),
    ("wal_read", read::run),
    ("wal_reopen", reopen::run),
    ("wal_space", space::run),
];

/// Understands the arguments that Cargo and other test runners pass to a test harness.
fn main() -> Result<()> {
    let (flags, filters): (Vec<_>, Vec<_>) =
        std::env::args().skip(1).partition(|word| word.starts_with('-'));
    let has = |flag: &str| flags.iter().any(|given| given == flag);
    set_full_run(has("--bench"));
    if has("--list") {
        for (name, _) in BENCHMARKS.iter().filter(|_| !has("--ignored")) {
            report_line(&format!("{name}: test"));
        }
        return Ok(());
    }
    let mut selected = BENCHMARKS.to_vec();
    selected
        .retain(|(name, _)| filters.is_empty() || filters.iter().any(|part| name.contains(part)));
    ensure!(
        !selected.is_empty() || !is_full_run(),
        "no benchmark of the log matches {filters:?}; `cargo bench-cluster --help` lists the others"
    );
    for (name, run) in selected {
        report_line(&format!("\n{name}"));
        run()?;
    }
    Ok(())
}
