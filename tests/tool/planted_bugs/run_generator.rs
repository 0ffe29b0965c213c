//! Builds the fold generator in the mutated copy, and runs its bursts until a seed fails.
//!
//! Invariant: that seed passes without the mutant.

use std::{path::PathBuf, process::Command, time::Duration};

use tests::mutation::{MutatedTree, SWITCH};

use super::{Verdict, run_seeds::run_with_timeout};

/// Hang timeout. A thousand seeds take three minutes without optimization.
const RUN_MAX: Duration = Duration::from_secs(1_200);
const COMMANDS_PER_SEED: u64 = 2_000;

/// The generator's binary, with all mutants compiled in and disabled.
pub(super) struct Generator {
    program: PathBuf,
}

impl Generator {
    pub(super) fn build(
        copy: &MutatedTree,
        profile: &[&str],
        features: &str,
    ) -> Result<Self, String> {
        let build = copy.build(
            &[&["build", "-p", "fold-generator", "--features", features], profile].concat(),
        )?;
        // A build with other features would replace the file.
        let built = build.program("fold-generator")?;
        let program = built.with_file_name(format!("fold-generator-{features}"));
        std::fs::copy(&built, &program)
            .map_err(|error| format!("{}: {error}", program.display()))?;
        Ok(Self { program })
    }

    /// Runs seeds from 0 with a mutant enabled.
    pub(super) fn run(&self, mutant: &str, seeds: u64) -> Result<Verdict, String> {
        let Some((report, status)) =
            run_with_timeout(&mut self.command(mutant, 0, seeds), RUN_MAX)?
        else {
            return Ok(Verdict::TimedOut);
        };
        if status.success() {
            return Ok(Verdict::Survived);
        }
        let seed = failed_seed(&report)
            .ok_or_else(|| format!("the generator ended with {status}:\n{report}"))?;
        let clean = run_with_timeout(&mut self.command("", seed, 1), RUN_MAX)?;
        if !clean.is_some_and(|(_, status)| status.success()) {
            return Err(format!("generator seed {seed} fails without any mutant"));
        }
        Ok(Verdict::Caught(format!("generator seed {seed} of {seeds}")))
    }

    fn command(&self, mutant: &str, first: u64, seeds: u64) -> Command {
        let mut command = Command::new(&self.program);
        command.args([first, seeds, COMMANDS_PER_SEED].map(|number| number.to_string()));
        command.args(["--bursts", "--until-failure"]).env(SWITCH, mutant);
        command
    }
}

fn failed_seed(report: &str) -> Option<u64> {
    report.strip_prefix("failed: cargo fold")?.split(' ').nth(1)?.parse().ok()
}
