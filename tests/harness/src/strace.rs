//! Injects disk faults with `strace`: the Nth matching syscall in each thread fails without being executed.

use std::{
    ffi::OsStr,
    fs,
    path::PathBuf,
    process::{Child, Command, Stdio},
};

use tempfile::TempDir;

use crate::prerequisites::{Missing, program, require};

/// The syscalls that modify a file or make it durable.
const CALLS: &str = "pwrite64,pwritev2,fdatasync,fsync,write";

/// An `strace` fault injection, with the directory for its output.
#[derive(Debug)]
pub struct Trace {
    fault: String,
    dir: TempDir,
}

/// A syscall that `strace` made fail.
#[derive(Debug)]
pub struct FailedCall {
    /// The thread's name.
    pub thread: String,
    /// The syscall as `strace` printed it.
    pub call: String,
    /// The writes and syncs that followed the failure. Calls from other background threads are omitted.
    pub after: Vec<String>,
}

/// Checks that processes can be traced here.
///
/// # Errors
/// The missing program or permission.
pub fn prerequisites() -> Result<(), Missing> {
    let mut strace = Command::new(program("strace", "strace")?);
    strace.args(["-qq", "-e", "trace=none", "true"]).stderr(Stdio::null());
    let can_trace = strace.status().is_ok_and(|status| status.success());
    can_trace.ok_or_else(|| Missing::privilege("strace may trace no process here"))
}

impl Trace {
    /// Creates a tracer with an injection such as `fdatasync:error=EIO:when=3`.
    ///
    /// # Panics
    /// When tracing is unavailable, or its output directory cannot be created.
    #[must_use]
    pub fn new(fault: &str) -> Self {
        require(prerequisites());
        Self { fault: fault.to_owned(), dir: tempfile::tempdir().expect("a directory") }
    }

    /// Returns a command that runs `program` under `strace` and exits with the program's exit code.
    #[must_use]
    pub fn command(&self, program: impl AsRef<OsStr>) -> Command {
        let mut strace = self.strace();
        // `--seccomp-bpf` makes tracing faster, but works only for a process that `strace` itself starts.
        strace.arg("--seccomp-bpf").arg("--").arg(program);
        strace
    }

    /// Attaches `strace` to a running process.
    ///
    /// # Panics
    /// When `strace` cannot be started.
    #[must_use]
    pub fn attach(&self, pid: u32) -> Child {
        let mut strace = self.strace();
        strace.args(["-p", &pid.to_string()]).stdin(Stdio::null()).stdout(Stdio::null());
        strace.spawn().expect("strace starts")
    }

    /// Returns the syscalls that were made to fail so far.
    #[must_use]
    pub fn failed_calls(&self) -> Vec<FailedCall> {
        let text = fs::read_to_string(self.file()).unwrap_or_default();
        let mut failures: Vec<(&str, FailedCall)> = Vec::new();
        for line in text.lines() {
            // PID<comm> call(...) = ...
            let Some((thread, call)) = line.split_once(' ') else { continue };
            let call = call.trim();
            if call.contains("(INJECTED)") {
                let name = thread.split(['<', '>']).nth(1).unwrap_or_default();
                let failure = FailedCall {
                    thread: name.to_owned(),
                    call: call.to_owned(),
                    after: Vec::new(),
                };
                failures.push((thread, failure));
            } else if !is_allowed_after_failure(call) {
                let name = thread.split(['<', '>']).nth(1).unwrap_or_default();
                let not_after = |of: &str| BACKGROUND_THREADS.contains(&name) && of != thread;
                for (_, failure) in failures.iter_mut().filter(|(of, _)| !not_after(of)) {
                    failure.after.push(format!("{thread} {call}"));
                }
            }
        }
        failures.into_iter().map(|(_, failure)| failure).collect()
    }

    fn strace(&self) -> Command {
        let mut strace = Command::new("strace");
        strace.args(["-f", "-qq", "--decode-pids=comm", "-s", "16"]);
        strace.args(["-e", &format!("trace={CALLS},pread64")]);
        strace.args(["-e", "signal=none"]);
        strace.args(["-e", &format!("inject={}", self.fault)]);
        strace.arg("-o").arg(self.file());
        strace
    }

    fn file(&self) -> PathBuf {
        self.dir.path().join("trace")
    }
}

impl FailedCall {
    /// Whether the failed call was a read.
    #[must_use]
    pub fn is_read(&self) -> bool {
        self.call.contains("pread64")
    }

    /// Whether the failure hit a background thread. No acknowledgement depends on those, so the log keeps working.
    #[must_use]
    pub fn is_in_background(&self) -> bool {
        BACKGROUND_THREADS.contains(&self.thread.as_str())
    }
}

/// The threads that prepare spare segments and that persist the peers' watermarks.
const BACKGROUND_THREADS: [&str; 2] = ["wal-prepare", "seen"];

/// Whether the call is allowed after a failure: anything but a file write or sync.
fn is_allowed_after_failure(call: &str) -> bool {
    !CALLS.split(',').any(|name| call.starts_with(&format!("{name}(")))
        || call.starts_with("write(2,")
}
