//! Copies a backup into a single file, without the parts of its state that a restore gives up.

use std::{io::Write as _, iter, path::Path};

use super::{Source, Writer};
use crate::{
    durable_fs::{self, Access},
    file_error::FileError,
};

/// Writes the copy to the new file `to`. The backup must have been validated, and `reduce` must keep all bodies.
///
/// # Errors
/// The backup cannot be read, or the copy cannot be written.
pub fn copy_reduced(
    from: &Path,
    to: &Path,
    reduce: impl FnOnce(chat::State) -> chat::State,
) -> Result<(), FileError> {
    let mut reader = Source::open(from)?;
    let mut out = Vec::new();
    let mut writer = Writer::begin(reader.head(), &mut out);
    if let Some(settings) = reader.settings() {
        writer.settings(settings, &mut out);
    }
    let state = chat::State::read_checkpoint(iter::from_fn(|| reader.state().transpose()));
    let state = state.map_err(|_error| FileError::Damaged {
        path: from.to_path_buf(),
        problem: "it changed while it was read".to_owned(),
    })?;
    durable_fs::write_file(to, Access::Private, |file| {
        let mut flush = |out: &mut Vec<u8>| {
            file.write_all(&std::mem::take(out)).map_err(FileError::io("write", to))
        };
        reduce(state).write_checkpoint(&mut |chunk: &[u8]| {
            writer.state(chunk, &mut out);
            flush(&mut out)
        })?;
        while let Some(entry) = reader.entry()? {
            writer.entry(&entry, &mut out);
            flush(&mut out)?;
        }
        writer.end(&mut out);
        flush(&mut out)
    })
}
