//! Runs seeds of the mutated simulator until one violates an invariant.

use std::{
    io::Read,
    ops::Range,
    path::PathBuf,
    process::{Command, ExitStatus, Stdio},
    sync::mpsc::sync_channel,
    thread,
    time::Duration,
};

use tests::mutation::SWITCH;

use super::Verdict;

/// Hang timeout. A thousand seeds normally take five minutes.
const RUN_MAX: Duration = Duration::from_secs(1_200);

/// Number of seeds that must pass with no mutant enabled.
const CLEAN_SEEDS: u64 = 20;

/// The simulator binary, with all mutants compiled in and disabled.
pub(super) struct Simulator {
    pub(super) program: PathBuf,
    /// The flag that selects one scenario.
    pub(super) scenario: Option<&'static str>,
}

/// The result of running a range of seeds.
enum SeedsOutcome {
    /// The first failing seed and its violation.
    Violated {
        seed: u64,
        invariant: String,
    },
    Passed,
    /// The run timed out.
    TimedOut,
}

impl Simulator {
    pub(super) fn only(&self, scenario: &'static str) -> Self {
        Self { program: self.program.clone(), scenario: Some(scenario) }
    }

    /// Checks that the seeds pass without a mutant.
    pub(super) fn check(&self) -> Result<(), String> {
        match self.run(None, 0..CLEAN_SEEDS)? {
            SeedsOutcome::Passed => Ok(()),
            SeedsOutcome::Violated { seed, invariant } => {
                Err(format!("seed {seed} fails without any mutant: {invariant}"))
            }
            SeedsOutcome::TimedOut => Err("the seeds time out without any mutant".to_owned()),
        }
    }

    /// Runs seeds from 0 with a mutant until one fails. A seed that also fails without the mutant is skipped.
    pub(super) fn run_mutant(&self, mutant: &str, seeds: u64) -> Result<Verdict, String> {
        let mut first = 0;
        loop {
            let (seed, invariant) = match self.run(Some(mutant), first..seeds)? {
                SeedsOutcome::Violated { seed, invariant } => (seed, invariant),
                SeedsOutcome::Passed => return Ok(Verdict::Survived),
                SeedsOutcome::TimedOut => return Ok(Verdict::TimedOut),
            };
            if !matches!(self.run(None, seed..seed + 1)?, SeedsOutcome::Violated { .. }) {
                return Ok(Verdict::Caught(format!("seed {seed} of {seeds}: {invariant}")));
            }
            first = seed + 1;
        }
    }

    fn run(&self, mutant: Option<&str>, seeds: Range<u64>) -> Result<SeedsOutcome, String> {
        let count = seeds.end.saturating_sub(seeds.start);
        let mut command = Command::new(&self.program);
        command
            .args(["sim", "--until-violation", "--seed", &seeds.start.to_string()])
            .args(["--seeds", &count.to_string()])
            .args(self.scenario)
            .env(SWITCH, mutant.unwrap_or_default());
        let Some((report, status)) = run_with_timeout(&mut command, RUN_MAX)? else {
            return Ok(SeedsOutcome::TimedOut);
        };
        match (first_violation(&report), status.code()) {
            (Some((seed, invariant)), Some(1)) => Ok(SeedsOutcome::Violated { seed, invariant }),
            (None, Some(0)) => Ok(SeedsOutcome::Passed),
            _ => Err(format!("the simulator ended with {status}:\n{report}")),
        }
    }
}

/// Returns a program's output and exit status, or `None` if it times out and is killed.
pub(super) fn run_with_timeout(
    command: &mut Command,
    within: Duration,
) -> Result<Option<(String, ExitStatus)>, String> {
    let program = command.get_program().display().to_string();
    let mut child = command
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        .spawn()
        .map_err(|error| format!("cannot run {program}: {error}"))?;
    let mut output = child.stdout.take().ok_or("its output is a pipe")?;
    let (sender, stdout) = sync_channel(1);
    thread::spawn(move || {
        let mut text = String::new();
        let read = output.read_to_string(&mut text);
        // The receiver is gone after a timeout.
        drop(sender.send(read.map(|_| text)));
    });
    let Ok(stdout) = stdout.recv_timeout(within) else {
        drop(child.kill());
        drop(child.wait());
        return Ok(None);
    };
    let stdout = stdout.map_err(|error| format!("cannot read the output of {program}: {error}"))?;
    let status = child.wait().map_err(|error| format!("cannot wait for {program}: {error}"))?;
    Ok(Some((stdout, status)))
}

fn first_violation(report: &str) -> Option<(u64, String)> {
    let mut violations = report.lines().filter_map(|line| {
        let (seed, invariant) =
            line.strip_prefix("seed ")?.split_once(" violated an invariant: ")?;
        Some((seed.parse().ok()?, invariant.to_owned()))
    });
    violations.next()
}
