//! Command output.

use std::io::{self, Write};

use crate::NodeError;

/// Prints to stdout. A closed pipe is not an error.
pub(crate) fn print(text: &str) -> Result<(), NodeError> {
    let mut out = io::stdout().lock();
    match out.write_all(text.as_bytes()).and_then(|()| out.flush()) {
        Err(error) if error.kind() != io::ErrorKind::BrokenPipe => {
            Err(NodeError::System { action: "write to standard output", source: error })
        }
        Ok(()) | Err(_) => Ok(()),
    }
}

/// Prints progress to stderr. There is nowhere to report that it is closed.
pub(crate) fn note(text: &str) {
    drop(writeln!(io::stderr(), "{text}"));
}
