//! Crash testing with `kill -9`: a child appends to a log and prints each acknowledgement; its parent kills it and
//! checks the log.
//!
//! ```text
//!   child   opening -> opened -> durable 1 -> durable 4 -> closing -> closed -> opening ...
//!                                            ^ killed anywhere
//!   parent  opens the log twice: everything acknowledged, then a prefix of what was submitted
//! ```
//!
//! Invariant: a child's writes depend only on its seed and the log that it found, so the parent knows every byte.
//! Only the timing of the kill is nondeterministic.

mod appender;
mod campaign;
mod child_model;
mod contents;
mod workload;

use std::{
    io::{BufRead, BufReader, Read},
    path::{Path, PathBuf},
    process::{Child, Command, ExitStatus, Stdio},
    sync::mpsc::{Receiver, RecvTimeoutError, sync_channel},
    thread::{self, JoinHandle},
    time::{Duration, Instant},
};

use rustix::process::{Pid, Signal, kill_process};

pub use self::{
    appender::Appender,
    campaign::{Campaign, Totals},
    child_model::{ChildModel, Phase},
    contents::{Contents, RecoveredLog, format_error_chain, recover_log},
    workload::{IDENTITY, Plan, Session, Start},
};
use crate::sim::rng::Rng;

/// A child that prints nothing for this long is considered hung.
const HANG_TIMEOUT: Duration = Duration::from_secs(60);
/// Maximum number of unread output lines of a child.
const LINES_MAX: usize = 1024;

/// A sequence of kill rounds on the log in one directory.
#[derive(Debug)]
pub struct History {
    program: PathBuf,
    dir: PathBuf,
    seed: u64,
    may_be_full: bool,
    contents: Contents,
}

/// The result of a round.
#[derive(Clone, Debug)]
pub struct Round {
    /// The way in which the child ended.
    pub end: End,
    /// The child's phase when it ended.
    pub phase: Phase,
    /// Number of operations that it reported as acknowledged.
    pub acknowledged: u64,
    /// Number of recovered records that were written but not acknowledged.
    pub unacknowledged: u64,
    /// Recovery's verdict on the log's tail.
    pub tail: String,
}

/// The way in which a child ended.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum End {
    /// The parent killed it.
    Killed,
    /// It finished all its work before the kill.
    Finished,
    /// It exited with this error message.
    Failed(String),
}

/// The timing of a kill.
#[derive(Clone, Copy, Debug)]
struct KillTiming {
    /// The event to wait for first.
    after: After,
    delay: Duration,
    /// Sends SIGSTOP for this long, then SIGCONT, shortly before the kill.
    stopped: Option<Duration>,
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum After {
    Start,
    Acknowledgement,
}

impl History {
    /// Creates the history for a seed, with its log in the new directory `dir`. `program` is the child binary,
    /// which is run as `program append DIR --seed S --round R`.
    #[must_use]
    pub fn new(program: &Path, dir: PathBuf, seed: u64) -> Self {
        let contents = Contents::default();
        Self { program: program.to_owned(), dir, seed, may_be_full: false, contents }
    }

    /// Sets whether a child may fail with a full disk without that counting as a violation.
    #[must_use]
    pub fn allow_full_disk(self, may_be_full: bool) -> Self {
        Self { may_be_full, ..self }
    }

    /// Starts a child, kills it at a random moment, and checks the recovered log.
    ///
    /// # Errors
    /// A description of the violated guarantee, with the seed, round and directory.
    pub fn round(&mut self, round: u64) -> Result<Round, String> {
        let mut rng = Rng::new(self.seed.wrapping_mul(0x9e37_79b9) ^ round);
        let timing = KillTiming::generate(&mut rng);
        let plan = Plan::generate(self.seed, round);
        let with_context = |problem: String| {
            let (seed, dir) = (self.seed, self.dir.display());
            format!("seed {seed}, round {round}, {timing:?}, in {dir}: {problem}")
        };
        let mut model = ChildModel::new(&plan, self.seed, round, self.contents.clone());
        let mut child = ChildProcess::start(&self.program, &self.dir, self.seed, round);
        let end = child.run_until_killed(timing, &mut model).map_err(with_context)?;
        if let End::Failed(error_output) = &end {
            let is_full = error_output.contains("(os error 28)");
            if !(self.may_be_full && is_full) {
                return Err(with_context(format!("the child exited with: {error_output}")));
            }
        }
        let found = recover_log(&self.dir, &plan.options, false).map_err(with_context)?;
        let acknowledged = model.acknowledged();
        let phase = model.phase();
        let unacknowledged = model.verify(&found).map_err(with_context)?;
        let again = recover_log(&self.dir, &plan.options, rng.chance(250)).map_err(with_context)?;
        if again.contents != found.contents {
            return Err(with_context("a second open found different contents".to_owned()));
        }
        self.contents = found.contents;
        Ok(Round { end, phase, acknowledged, unacknowledged, tail: found.tail })
    }
}

impl KillTiming {
    fn generate(rng: &mut Rng) -> Self {
        let (after, delay_us) = if rng.chance(250) {
            (After::Start, rng.within(500, 12_000))
        } else {
            (After::Acknowledgement, rng.within(1_000, 50_000))
        };
        let stopped = rng.chance(100).then(|| Duration::from_micros(rng.within(100, 5_000)));
        Self { after, delay: Duration::from_micros(delay_us), stopped }
    }
}

/// A running child.
struct ChildProcess {
    child: Child,
    lines: Receiver<String>,
    reader: Option<JoinHandle<()>>,
}

impl ChildProcess {
    fn start(program: &Path, dir: &Path, seed: u64, round: u64) -> Self {
        let mut command = Command::new(program);
        command.args(["kill9", "append"]).arg(dir);
        command.args(["--seed", &seed.to_string(), "--round", &round.to_string()]);
        command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut child = command.spawn().expect("the child starts");
        let mut out = BufReader::new(child.stdout.take().expect("its output is piped"));
        let (sender, lines) = sync_channel(LINES_MAX);
        let reader = thread::spawn(move || {
            let mut line = String::new();
            // Ignore an unterminated line.
            while out.read_line(&mut line).is_ok_and(|len| len > 0) && line.ends_with('\n') {
                if sender.send(line.trim_end().to_owned()).is_err() {
                    return;
                }
                line.clear();
            }
        });
        Self { child, lines, reader: Some(reader) }
    }

    /// Reads the child's output until the kill time, kills it, and reads the remaining output.
    fn run_until_killed(
        &mut self,
        timing: KillTiming,
        model: &mut ChildModel,
    ) -> Result<End, String> {
        let mut alive = true;
        if timing.after == After::Acknowledgement {
            let deadline = Instant::now() + HANG_TIMEOUT;
            while alive && model.acknowledged() == 0 {
                alive = self.read_line(deadline, model)?.ok_or("the child prints nothing")?;
            }
        }
        alive = alive && self.read_for(timing.delay, model)?;
        if let Some(pause) = timing.stopped.filter(|_| alive) {
            let pid = Pid::from_child(&self.child);
            kill_process(pid, Signal::STOP).expect("the child has not been reaped");
            alive = self.read_for(pause, model)?;
            kill_process(pid, Signal::CONT).expect("the child has not been reaped");
            alive = alive && self.read_for(pause, model)?;
        }
        if alive {
            self.child.kill().expect("the child has not been reaped");
        }
        let (status, error_output) = self.end();
        while let Ok(line) = self.lines.recv() {
            model.process_line(&line)?;
        }
        match status.code() {
            None => Ok(End::Killed),
            Some(0) => Ok(End::Finished),
            Some(1) => Ok(End::Failed(error_output)),
            Some(code) => Err(format!("the child exited with {code}: {error_output}")),
        }
    }

    fn read_for(&self, time: Duration, model: &mut ChildModel) -> Result<bool, String> {
        let deadline = Instant::now() + time;
        loop {
            match self.read_line(deadline, model)? {
                Some(true) => {}
                Some(false) => return Ok(false),
                None => return Ok(true),
            }
        }
    }

    /// Processes one line. Returns `Some(false)` if the child has exited, and `None` on timeout.
    fn read_line(&self, deadline: Instant, model: &mut ChildModel) -> Result<Option<bool>, String> {
        let left = deadline.saturating_duration_since(Instant::now());
        match self.lines.recv_timeout(left) {
            Ok(line) => model.process_line(&line).map(|()| Some(true)),
            Err(RecvTimeoutError::Timeout) => Ok(None),
            Err(RecvTimeoutError::Disconnected) => Ok(Some(false)),
        }
    }

    fn end(&mut self) -> (ExitStatus, String) {
        let mut error_output = String::new();
        let mut stderr = self.child.stderr.take().expect("it is piped");
        stderr.read_to_string(&mut error_output).expect("a pipe can be read");
        (self.child.wait().expect("a child can be waited for"), error_output)
    }
}

impl Drop for ChildProcess {
    fn drop(&mut self) {
        // The child has already exited, unless the round failed early.
        drop(self.child.kill());
        drop(self.child.wait());
        let (_, nothing) = sync_channel(0);
        self.lines = nothing;
        if let Some(reader) = self.reader.take() {
            drop(reader.join());
        }
    }
}
