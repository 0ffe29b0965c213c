//! Checks that the state of a backup loads again, with the loader that `restore` uses.
//!
//! The state is encoded a second time for this, and not read from the backup's destination. A slow client or a hung
//! mount would otherwise keep the one loaded copy that a node allows, and its checkpoints would wait.

use std::{convert::Infallible, sync::mpsc::sync_channel, thread};

use chat::State;
use machine::Chat;
use replicated_log::{
    StateMachine as _,
    check::{CheckError, StateCheck},
};

/// The chunks between the thread that encodes and the one that loads.
const CHUNKS_MAX: usize = 4;

/// The result of checking a backup's state.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum Verdict {
    /// It loads to the state that was saved.
    Loads,
    /// `storage.verify_checkpoints` is off.
    Unchecked,
    /// It must not replace a good backup.
    Failed(CheckError),
}

/// Checks a state that encodes to about `bytes` bytes. This blocks.
pub(crate) fn check_state(check: Option<&StateCheck>, state: &State, bytes: u64) -> Verdict {
    let Some(check) = check else { return Verdict::Unchecked };
    let checked = check.run(bytes, |watch| {
        let loaded = thread::scope(|scope| {
            let (sender, chunks) = sync_channel(CHUNKS_MAX);
            scope.spawn(move || {
                state.write_checkpoint(&mut |chunk: &[u8]| sender.send(chunk.to_vec()))
            });
            let admitted = chunks.into_iter().take_while(|chunk| watch.admits(chunk.len()));
            machine::load_state(admitted.map(Ok::<_, Infallible>))
        });
        let loaded = loaded.map_err(|error| CheckError::Unloadable(error.to_string()))?;
        // A backup has no feature level. The restored cluster passes through all of them again.
        let difference = Chat(state.clone().at_level(0)).difference(&Chat(loaded.at_level(0)));
        difference.map_or(Ok(()), |part| Err(CheckError::Differs(part)))
    });
    checked.map_or_else(Verdict::Failed, |()| Verdict::Loads)
}
