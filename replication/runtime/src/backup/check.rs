//! Checks that the state of a backup loads again, with the loader that a restore uses.
//!
//! The state is encoded a second time for this, and not read from the backup's destination. A slow client or a hung
//! mount would otherwise keep the one loaded copy that a node allows, and its checkpoints would wait.

use std::{
    mem,
    panic::resume_unwind,
    sync::mpsc::{IntoIter, sync_channel},
    thread,
};

use super::CHUNK_BYTES;
use crate::{
    CheckpointError, Chunks, Sink, StateMachine,
    check::{CheckError, Digest, StateCheck, difference},
    database::Scratch,
    file_error::chain,
    history::History,
};

/// The chunks between the thread that encodes and the one that loads.
const CHUNKS_MAX: usize = 4;

/// The result of checking a backup's state.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum Verdict {
    /// It loads to the state that was saved.
    Loads,
    /// `verify_checkpoints` is off.
    Unchecked,
    /// It must not replace a good backup.
    Failed(CheckError),
}

/// Checks a copy of the state of the node with this history. This blocks.
pub fn check_state(
    history: &History,
    check: Option<&StateCheck>,
    state: &impl StateMachine,
    level: u16,
) -> Verdict {
    if let Err(error) = history.check_own_state() {
        return Verdict::Failed(error);
    }
    let Some(check) = check else { return Verdict::Unchecked };
    let checked = check.run(history.checkpoint_bytes(), |watch| {
        compare_reloaded(state, level, &history.scratch(), |bytes| watch.admits(bytes))
    });
    checked.map_or_else(Verdict::Failed, |()| Verdict::Loads)
}

/// Encodes the state, loads it for as long as `admits` accepts the size of each chunk, and compares the two.
pub(crate) fn compare_reloaded<S: StateMachine>(
    state: &S,
    level: u16,
    scratch: &Scratch,
    admits: impl Fn(usize) -> bool,
) -> Result<(), CheckError> {
    let directory = scratch.create::<S>().map_err(|error| CheckError::Database(chain(&error)))?;
    let mut written = Digest::default();
    let loaded = with_chunks(state, |chunks| {
        let chunks = chunks.take_while(|chunk| admits(chunk.len()));
        let mut chunks =
            chunks.inspect(|chunk| written.update(chunk)).map(|chunk| Ok(chunk.into()));
        // The chunks that a loader leaves unread count too.
        Chunks::load(&mut chunks, level, &directory.path, 0).inspect(|_| chunks.for_each(drop))
    })?;
    if let Err(CheckpointError::Database(error)) = loaded {
        return Err(CheckError::Database(error.to_string()));
    }
    let loaded = loaded.map_err(|error| CheckError::Unloadable(error.to_string()))?;
    difference(state, &loaded).map_or(Ok(()), |part| Err(CheckError::Differs(part)))?;
    Digest::default().compare(&loaded, level, written.finish()).map(drop)
}

/// Encodes the state on another thread, while `consume` takes its chunks. It may stop early.
pub(crate) fn with_chunks<T>(
    state: &impl StateMachine,
    consume: impl FnOnce(IntoIter<Vec<u8>>) -> T,
) -> Result<T, CheckError> {
    let (sender, chunks) = sync_channel(CHUNKS_MAX);
    let encode = move || {
        let (mut chunk, mut is_wanted) = (Vec::new(), true);
        let written = Sink::fill(state, &mut |bytes| {
            for part in bytes.chunks(CHUNK_BYTES) {
                chunk.extend_from_slice(part);
                is_wanted &=
                    chunk.len() < CHUNK_BYTES || sender.send(mem::take(&mut chunk)).is_ok();
            }
            if is_wanted { Ok(()) } else { Err(Sink::error("nobody reads it")) }
        });
        if !chunk.is_empty() {
            drop(sender.send(chunk));
        }
        written.err().filter(|_| is_wanted)
    };
    // Boxed, so that the code that spawns a thread is not compiled again for each caller and state machine.
    let encode: Box<dyn FnOnce() -> Option<wal::Error> + Send> = Box::new(encode);
    thread::scope(|scope| {
        let (encoder, consumed) = (scope.spawn(encode), consume(chunks.into_iter()));
        let failure = encoder.join().unwrap_or_else(|panic| resume_unwind(panic));
        failure.map_or(Ok(consumed), |error| Err(CheckError::Unwritable(chain(&error))))
    })
}
