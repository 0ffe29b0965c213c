//! A node's process, for the tests and the benchmark. It responds to each line of its input with one line.

use std::{
    io::{self, BufRead as _, BufReader, Write as _},
    path::Path,
    process::{Child, ChildStdout, Command, Stdio},
};

/// Dropping this kills the process.
pub(crate) struct Process(Child, BufReader<ChildStdout>);

impl Process {
    pub(crate) fn serve(program: impl AsRef<Path>, directory: &Path) -> io::Result<Self> {
        let mut command = Command::new(program.as_ref());
        command.arg("serve").arg(directory).stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut child = command.spawn()?;
        let output = child.stdout.take().expect("it is a pipe");
        Ok(Self(child, BufReader::new(output)))
    }

    pub(crate) fn send(&mut self, line: &str) -> io::Result<()> {
        writeln!(self.0.stdin.as_mut().expect("it is a pipe"), "{line}")
    }

    pub(crate) fn request(&mut self, line: &str) -> io::Result<String> {
        self.send(line)?;
        (&mut self.1).lines().next().ok_or(io::ErrorKind::UnexpectedEof)?
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        // It may have ended already.
        drop(self.0.kill().and_then(|()| self.0.wait()));
    }
}
