//! Runs the crash tests on the mutated copy until one fails.

use std::{
    collections::BTreeSet,
    io::{BufRead, BufReader},
    path::PathBuf,
    process::{Child, Command, Stdio},
    sync::mpsc::{Receiver, RecvTimeoutError, sync_channel},
    thread,
    time::Duration,
};

use tests::mutation::SWITCH;

use super::Verdict;

/// Hang timeout. The longest test takes a minute.
const OUTPUT_TIMEOUT: Duration = Duration::from_secs(600);

/// The test binary with all mutants compiled in and disabled.
pub(super) struct Crashes {
    pub(super) program: PathBuf,
    pub(super) dir: PathBuf,
}

impl Crashes {
    /// Checks that these tests pass without a mutant.
    pub(super) fn check(&self, filters: impl Iterator<Item = &'static str>) -> Result<(), String> {
        for filter in filters.collect::<BTreeSet<_>>() {
            match self.run("", filter) {
                Verdict::Survived => {}
                Verdict::Caught(test) => return Err(format!("{test} fails without any mutant")),
                Verdict::TimedOut => return Err("the tests time out without any mutant".to_owned()),
            }
        }
        Ok(())
    }

    /// Runs the tests whose names have `filter` in them, with this mutant or none, until one fails.
    pub(super) fn run(&self, mutant: &str, filter: &str) -> Verdict {
        let mut tests = Command::new(&self.program)
            .arg(filter)
            .current_dir(&self.dir)
            .env(SWITCH, mutant)
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(Stdio::null())
            .spawn()
            .expect("the program was just built");
        let verdict = first_failure(&mut tests);
        // The process has exited or is no longer needed.
        drop(tests.kill());
        drop(tests.wait());
        verdict
    }
}

fn first_failure(tests: &mut Child) -> Verdict {
    let output = tests.stdout.take().expect("its output is a pipe");
    let lines = read_lines(BufReader::new(output));
    loop {
        match lines.recv_timeout(OUTPUT_TIMEOUT) {
            Ok(line) => {
                let name = line.strip_circumfix("test ", " ... FAILED");
                if let Some(name) = name {
                    return Verdict::Caught(name.to_owned());
                }
            }
            Err(RecvTimeoutError::Timeout) => return Verdict::TimedOut,
            // The output ended without a failed test: either all tests passed, or the test binary crashed.
            Err(RecvTimeoutError::Disconnected)
                if tests.wait().is_ok_and(|status| status.success()) =>
            {
                return Verdict::Survived;
            }
            Err(RecvTimeoutError::Disconnected) => {
                return Verdict::Caught("a crash of the test binary".to_owned());
            }
        }
    }
}

fn read_lines(output: impl BufRead + Send + 'static) -> Receiver<String> {
    let (sender, lines) = sync_channel(64);
    thread::spawn(move || {
        for line in output.lines().map_while(Result::ok) {
            if sender.send(line).is_err() {
                return;
            }
        }
    });
    lines
}
