//! Fault injection into real processes: `strace` makes the Nth syscall of a kind fail.
//!
//! Skipped only where tracing is not allowed. A run leaves a marker that CI checks.

use std::path::Path;

use tests::{
    kill9::{ChildModel, Contents, Plan, recover_log},
    strace::{FailedCall, Trace},
};

use crate::PROGRAMS;

/// The invocations of the syscall to fail, counted per thread. They fall in recovery, in the first appends, and
/// later.
const CALL_NUMBERS: [u64; 9] = [1, 2, 3, 4, 6, 9, 14, 22, 35];

/// Outcome counts of the runs with a fault.
#[derive(Debug, Default)]
struct FaultCounts {
    /// Number of runs in which the fault was triggered.
    injected: u64,
    /// Number of runs in which the fault ended the process.
    ended: u64,
}

/// F1, F2, F6: a failed write or sync is neither retried nor acknowledged; the process exits and names the file,
/// and a restart finds all acknowledged data. Lack of space for a spare is not fatal.
#[test]
fn a_failed_call_ends_the_process_and_a_restart_loses_nothing() {
    for (call, error) in [
        ("fdatasync", "EIO"),
        ("fsync", "EIO"),
        ("pwrite64", "EIO"),
        ("pwrite64", "ENOSPC"),
        ("pread64", "EIO"),
    ] {
        // Skip the calls that the dynamic loader makes before `main`.
        let before = if call == "pread64" { 16 } else { 0 };
        let dir = tempfile::tempdir().unwrap();
        let mut log = Log { dir: &dir.path().join("log"), contents: Contents::default() };
        let mut counts = FaultCounts::default();
        for (round, position) in (0..).zip(CALL_NUMBERS) {
            let position = before + position;
            log.run(round, &format!("{call}:error={error}:when={position}"), &mut counts);
        }
        assert!(counts.injected > 4 && counts.ended > 2, "{call} {error}: {counts:?}");
    }
}

/// A log directory and its expected contents.
struct Log<'a> {
    dir: &'a Path,
    contents: Contents,
}

impl Log<'_> {
    /// Appends with this fault and checks the outcome.
    fn run(&mut self, round: u64, fault: &str, counts: &mut FaultCounts) {
        const SEED: u64 = 7;
        let plan = Plan::generate(SEED, round);
        let trace = Trace::new(fault);
        let output = trace
            .command(PROGRAMS.node)
            .args(["kill9", "append"])
            .arg(self.dir)
            .args(["--seed", &SEED.to_string(), "--round", &round.to_string(), "--sessions", "3"])
            .output()
            .unwrap();
        let stdout = String::from_utf8(output.stdout).unwrap();
        let stderr = String::from_utf8(output.stderr).unwrap();
        let mut model = ChildModel::new(&plan, SEED, round, std::mem::take(&mut self.contents));
        for line in stdout.lines() {
            model.process_line(line).unwrap();
        }
        let injected = trace.failed_calls();
        counts.injected += u64::from(!injected.is_empty());
        // An unreadable footer is tolerated.
        let is_harmless = |failure: &FailedCall| failure.is_in_background() || failure.is_read();
        let is_tolerated = fault.contains("ENOSPC") || injected.iter().all(is_harmless);
        match output.status.code() {
            Some(0) => assert!(is_tolerated, "{fault}: the process ignored {injected:?}"),
            Some(1) => {
                counts.ended += 1;
                let dir = self.dir.display().to_string();
                assert!(stderr.contains(&dir), "{fault}: {stderr}");
                let advice = ["free up space on its disk", "its disk is failing: check it"];
                assert!(advice.iter().any(|one| stderr.contains(one)), "{fault}: {stderr}");
            }
            code => panic!("{fault}: ended with {code:?}: {stderr}"),
        }
        for failure in injected.iter().filter(|failure| !is_harmless(failure)) {
            // The "closing" message is printed by another thread.
            let touched = failure.after.iter().find(|call| !call.contains("\"closing"));
            assert_eq!(touched, None, "{fault}: the process made another call after the failure");
        }
        let found = recover_log(self.dir, &plan.options, false).unwrap();
        model.verify(&found).unwrap();
        let again = recover_log(self.dir, &plan.options, false).unwrap();
        assert_eq!(again.contents, found.contents, "{fault}");
        self.contents = found.contents;
    }
}
