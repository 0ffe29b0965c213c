//! `cargo bench`: measures the log and the replicated log beside the raw disk, and prints one table.
//!
//! `cargo bench -- NAME` runs the benchmarks whose name contains `NAME`, including those that a plain run leaves out.
//! `cargo bench -- --check` runs all of them, and fails if a figure misses its target.

mod app;
mod append;
mod read;
mod reopen;
mod replicated;
mod slow_state;
mod space;
mod table;

use std::path::Path;

use anyhow::{Result, ensure};
use benches::{is_full_run, is_target_missed, report_line, set_full_run};

use self::table::Table;

/// A benchmark adds rows to the table, or prints its own report. It keeps its files below the directory.
type Run = fn(&Path, &mut Table) -> Result<()>;

/// The benchmarks of a plain run, which take about two minutes together.
const USUAL: [(&str, Run); 4] = [
    ("wal_append", append::run),
    ("wal_read", read::run),
    ("replicated_log", replicated::run),
    ("app_calls", app::calls),
];
const ON_REQUEST: [(&str, Run); 10] = [
    ("app_keys", app::keys),
    ("app_memory", |dir, _| app::memory(dir)),
    ("wal_points", |dir, _| read::points(dir)),
    ("wal_reopen", |dir, _| reopen::run(dir)),
    ("wal_space", |dir, _| space::run(dir)),
    ("replicated_checkpoints_1_node", |dir, _| replicated::over_checkpoints(dir, 1)),
    ("replicated_checkpoints_3_nodes", |dir, _| replicated::over_checkpoints(dir, 3)),
    ("replicated_filling", |dir, _| replicated::while_filling(dir)),
    ("replicated_forwarding", |dir, _| replicated::forwarding(dir)),
    ("replicated_slow_state", |dir, _| slow_state::run(dir)),
];

/// Understands the arguments that Cargo and other test runners pass to a test harness.
fn main() -> Result<()> {
    benches::replicated::serve_if_requested()?;
    let (flags, filters): (Vec<_>, Vec<_>) =
        std::env::args().skip(1).partition(|word| word.starts_with('-'));
    let has = |flag: &str| flags.iter().any(|given| given == flag);
    set_full_run(has("--bench"));
    let mut selected = [&USUAL[..], &ON_REQUEST].concat();
    if has("--list") {
        for (name, _) in selected.iter().filter(|_| !has("--ignored")) {
            report_line(&format!("{name}: test"));
        }
        return Ok(());
    }
    if !filters.is_empty() {
        selected.retain(|(name, _)| filters.iter().any(|part| name.contains(part)));
    } else if is_full_run() && !has("--check") {
        selected.truncate(USUAL.len());
    }
    ensure!(
        !selected.is_empty() || !is_full_run(),
        "no benchmark of the log matches {filters:?}; `cargo bench-cluster --help` lists the others"
    );
    let (dir, mut table) = (tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR"))?, Table::default());
    for (name, run) in selected {
        report_line(&format!("running {name}"));
        run(dir.path(), &mut table)?;
    }
    table.print();
    if has("--check") {
        table.check();
        ensure!(!is_target_missed(), "a target was missed");
    }
    Ok(())
}
