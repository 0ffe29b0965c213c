//! One copy of the state machine under test, in memory or in a temporary directory.

use bytes::Bytes;

use crate::{
    Chunks, Sink, StateMachine,
    check::difference,
    database::{Directory, Scratch},
    file_error::chain,
};

/// Chunks are this small, so that a loader fails if it expects them to end where the writes did.
const CHUNK_BYTES: usize = 7;

pub(super) struct Subject<S> {
    pub(super) state: S,
    /// This field is dropped after the state.
    directory: Directory,
}

impl<S: StateMachine> Subject<S> {
    /// Copies the initial state as a node does.
    pub(super) fn new(initial: &S) -> Result<Self, String> {
        if S::IS_ON_DISK {
            return Self::reload(initial, 0, 0);
        }
        Ok(Self { state: initial.clone(), directory: Directory::default() })
    }

    /// Copies a state through its checkpoint.
    pub(super) fn reload(state: &S, level: u16, index: u64) -> Result<Self, String> {
        let bytes = encode(state)?;
        let directory = Scratch::default().create::<S>().map_err(|error| chain(&error))?;
        let mut chunks = bytes.chunks(CHUNK_BYTES).map(|chunk| Ok(bytes.slice_ref(chunk)));
        let loaded = Chunks::load(&mut chunks, level, &directory.path, index);
        let loaded: S = loaded.map_err(|error| format!("the checkpoint does not load: {error}"))?;
        match difference(state, &loaded) {
            Some(part) => Err(lost_in_checkpoint(&part)),
            None if encode(&loaded)? != bytes => Err(lost_in_checkpoint("the checkpoint's bytes")),
            None => Ok(Self { state: loaded, directory }),
        }
    }

    /// Closes the database in the middle of a batch, and expects it to reopen as of its last flush, at `index`.
    pub(super) fn reopen(self, index: u64, batch: impl FnOnce(&mut S)) -> Result<Self, String> {
        let Self { directory, mut state } = self;
        let flushed = (encode(&state)?, state.hash());
        batch(&mut state);
        drop(state);
        let reopened =
            S::reopen(&directory.path).map_err(|error| format!("`reopen` fails: {error}"))?;
        let (state, stored) =
            reopened.ok_or("`reopen` finds no database in `Chunks::directory`")?;
        if stored != index {
            Err(format!("`reopen` returns the index {stored}, but the last `flush` had {index}"))
        } else if (encode(&state)?, state.hash()) != flushed {
            Err("a reopened database differs from its last `flush`: look for a field that is not stored, or a \
                 change that is committed before `flush`"
                .to_owned())
        } else {
            Ok(Self { state, directory })
        }
    }
}

pub(super) fn encode(state: &impl StateMachine) -> Result<Bytes, String> {
    Sink::collect(state).map_err(|error| chain(&error))
}

pub(super) fn lost_in_checkpoint(part: &str) -> String {
    format!(
        "a state that was loaded from its checkpoint differs in {part}: look for a missing field, or a `HashMap`"
    )
}
