//! Builds the server in the mutated copy, and runs rounds of `cargo chaos --obedient` on it.
//!
//! Invariant: a round that fails with a mutant passes without one, so only the mutant can have made it fail.

use std::{path::PathBuf, process::Command, time::Duration};

use tests::mutation::{MutatedTree, SWITCH};

use super::{Verdict, run_seeds::run_with_timeout};

const ROUNDS_MAX: u64 = 10;
/// Hang timeout. A round that fails gives up after about five minutes.
const RUN_MAX: Duration = Duration::from_secs(600);

/// The test tool, with all mutants compiled in and disabled.
pub(super) struct Rounds {
    program: PathBuf,
}

impl Rounds {
    pub(super) fn build(copy: &MutatedTree) -> Result<Self, String> {
        let arguments = ["build", "--workspace", "--profile", "test", "--bin", "test_tool"];
        // The simulator's build has the same name.
        let (built, program) =
            (copy.build(&arguments)?.program("test_tool")?, copy.target.join("server_tool"));
        std::fs::copy(built, &program)
            .map_err(|error| format!("{}: {error}", program.display()))?;
        Ok(Self { program })
    }

    pub(super) fn run(&self, mutant: &str, nodes: &str, faults: &str) -> Result<Verdict, String> {
        for seed in 1..=ROUNDS_MAX {
            let passes = |mutant: &str| {
                let mut command = Command::new(&self.program);
                command.args([
                    "chaos",
                    "--obedient",
                    "--nodes",
                    nodes,
                    "--faults",
                    faults,
                    "--seed",
                ]);
                let ended =
                    run_with_timeout(command.arg(seed.to_string()).env(SWITCH, mutant), RUN_MAX)?;
                Ok::<_, String>(ended.map(|(_, status)| status.success()))
            };
            match passes(mutant)? {
                Some(true) => {}
                Some(false) if passes("")? == Some(true) => {
                    return Ok(Verdict::Caught(format!("round {seed}")));
                }
                Some(false) => {
                    return Err(format!("round {seed} of {faults} does not pass without a mutant"));
                }
                None => return Ok(Verdict::TimedOut),
            }
        }
        Ok(Verdict::Survived)
    }
}
