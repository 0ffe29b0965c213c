//! Builds the tests of `replication` or `replicated-log` in the mutated copy and runs one of them.
//!
//! Invariant: the test first passes without a mutant, so only the mutant can make it fail.

use std::{path::PathBuf, process::Command, time::Duration};

use tests::mutation::{MutatedTree, SWITCH};

use super::{Verdict, run_seeds::run_with_timeout};

/// Hang timeout. A scenario normally takes milliseconds.
const RUN_MAX: Duration = Duration::from_secs(120);

/// A test binary, with all mutants compiled in and disabled.
pub(super) struct Scenarios {
    program: PathBuf,
}

impl Scenarios {
    pub(super) fn build(copy: &MutatedTree, profile: &[&str]) -> Result<Self, String> {
        let arguments = ["test", "--no-run", "-p", "replication-tests"];
        Ok(Self { program: copy.build(&[&arguments, profile].concat())?.program("consensus")? })
    }

    pub(super) fn of_library(copy: &MutatedTree) -> Result<Self, String> {
        let arguments = ["test", "--no-run", "-p", "replicated-log-tests"];
        Ok(Self { program: copy.build(&arguments)?.program("processes")? })
    }

    /// Runs one test with a mutant enabled.
    pub(super) fn run(&self, mutant: &str, scenario: &str) -> Result<Verdict, String> {
        if self.passes("", scenario)? != Some(true) {
            return Err(format!("{scenario} does not pass without a mutant, or does not exist"));
        }
        Ok(match self.passes(mutant, scenario)? {
            Some(true) => Verdict::Survived,
            Some(false) => Verdict::Caught(format!("the scenario {scenario}")),
            None => Verdict::TimedOut,
        })
    }

    /// Whether the test passes; `None` on timeout.
    fn passes(&self, mutant: &str, scenario: &str) -> Result<Option<bool>, String> {
        let mut command = Command::new(&self.program);
        let ended = run_with_timeout(command.arg(scenario).env(SWITCH, mutant), RUN_MAX)?;
        Ok(ended.map(|(stdout, status)| status.success() && stdout.contains(" 1 passed")))
    }
}
