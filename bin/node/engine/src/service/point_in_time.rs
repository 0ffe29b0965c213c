//! Point-in-time reads: rebuilds an earlier state from the preceding checkpoint and the log.

use std::{borrow::Cow, sync::Arc};

use chat::{AccountId, MessageFilter, MessageId, MessageMeta, MessageScan, Rejection, State};
use replicated_log::start::Levels;
use tokio::time::timeout_at;

use super::{ReadError, RequestContext, Service, admission::shares::FairGuard};
use crate::{
    feature_level,
    fold::fold_into,
    history::{Start, StateError, Store},
};

/// An earlier state, held for one request. It needs as much memory as the current state, so only one exists at a
/// time.
#[derive(Debug)]
pub(super) struct EarlierState {
    pub(super) state: State,
    _guard: FairGuard,
}

/// Bytes of entries read from the log at once.
const READ_BYTES: usize = 1 << 20;

impl RequestContext {
    /// Returns this context with the state as of `index`, restricted to what `reader` may still see. Fails if
    /// `index` precedes both checkpoints, the deadline passes, or the log is unreadable.
    pub(super) async fn as_of(&self, reader: AccountId, index: u64) -> Result<Self, ReadError> {
        let Service { inner, shared } = &self.service;
        self.service.applied(index, self.deadline).await?;
        let guard = timeout_at(self.deadline, shared.point_in_time_lock.lock(reader)).await;
        let guard = guard.map_err(|_elapsed| ReadError::Busy)?;
        let (store, genesis, fold) = (inner.store.clone(), inner.genesis, Arc::clone(&inner.fold));
        let task = tokio::task::spawn_blocking(move || {
            let state = state_at(&store, index, genesis)?;
            // A clone shares its memory with the original, and does not hold the fold's lock.
            let current = State::clone(&fold.state());
            let state = state.map(|state| state.restricted(reader, &current));
            Ok::<_, StateError>(state.map(|state| EarlierState { state, _guard: guard }))
        });
        let failed = |error: &dyn std::fmt::Display| ReadError::Log(error.to_string());
        let earlier =
            task.await.map_err(|error| failed(&error))?.map_err(|error| failed(&error))?;
        Ok(self.with_earlier_state(earlier.ok_or(ReadError::Gone { index })?))
    }

    /// Points messages at their current bodies. A message that is deleted, or that the reader may no longer read,
    /// gets no body. This also applies to a retried write, whose stored outcome refers to a message.
    pub(super) fn with_current_bodies<'a>(
        &self,
        reader: AccountId,
        metas: &'a [MessageMeta],
    ) -> Cow<'a, [MessageMeta]> {
        let state = self.service.inner.fold.state();
        let mut runs = metas.chunk_by(|one, next| one.conversation == next.conversation);
        if self.earlier.is_none() && runs.all(|run| state.reads(reader, run[0].conversation)) {
            return metas.into();
        }
        let current = |meta: &MessageMeta| {
            let (id, seq) = (meta.conversation, meta.seq);
            let current = state.message_at(reader, id, seq).filter(|_| state.reads(reader, id));
            MessageMeta { body: current.and_then(|current| current.body), ..*meta }
        };
        metas.iter().map(current).collect()
    }

    /// Starts the scan of a search. A point-in-time search scans the current bodies of the messages that existed at
    /// its index. Scanning the earlier bodies would let the cursor reveal whether a deleted body matches.
    pub(super) fn scan(
        &self,
        reader: AccountId,
        filter: &MessageFilter,
        before: Option<MessageId>,
    ) -> Result<MessageScan, Rejection> {
        let scan = self.read_state(|state| state.scan(reader, filter, before))?;
        let Some(earlier) = &self.earlier else { return Ok(scan) };
        Ok(self.service.inner.fold.state().refreshed(scan, reader, earlier.state.applied()))
    }
}

/// Rebuilds the state as of `index`. Returns `None` if the checkpoints and log no longer cover it.
fn state_at(
    store: &Store,
    index: u64,
    genesis: chat::Genesis,
) -> Result<Option<State>, StateError> {
    let checkpoints = store.archive.checkpoints();
    let mut state = match checkpoints.iter().find(|checkpoint| checkpoint.index <= index) {
        Some(checkpoint) => {
            match Start::from_checkpoint(
                &store.archive,
                *checkpoint,
                Levels::up_to(feature_level::supported()),
            ) {
                // The checkpoint was replaced by newer ones meanwhile.
                Err(_) if !store.archive.checkpoints().contains(checkpoint) => return Ok(None),
                start => start?.state.0,
            }
        }
        None => State::new(genesis),
    };
    while state.applied() < index {
        match store.reader.read(state.applied() + 1, index, READ_BYTES) {
            Ok(entries) => fold_into(&mut state, &entries)?,
            Err(wal::Error::Purged { .. }) => return Ok(None),
            Err(error) => return Err(error.into()),
        }
    }
    Ok(Some(state))
}
