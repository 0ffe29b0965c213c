//! Point-in-time reads: rebuilds an earlier state from the preceding checkpoint and the log.

use std::{
    borrow::Cow,
    sync::{Arc, Mutex, PoisonError},
    time::Duration,
};

use chat::{AccountId, MessageFilter, MessageId, MessageMeta, MessageScan, Rejection, State};
use replicated_log::start::Levels;
use tokio::{
    task::spawn_blocking,
    time::{sleep, timeout_at},
};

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

/// The state that was rebuilt last. A client reads its further pages at the same index.
#[derive(Debug, Default)]
pub(super) struct RebuiltState(Mutex<Option<Arc<State>>>);

/// The time for which a rebuilt state is kept.
const REBUILT_LIFETIME: Duration = Duration::from_secs(10);
/// Bytes of entries read from the log at once.
const READ_BYTES: usize = 1 << 20;

impl RequestContext {
    /// Returns this context with the state as of `index`, restricted to what `reader` may still see. Fails if
    /// `index` precedes both checkpoints, the deadline passes, or the log is unreadable.
    pub(super) async fn as_of(&self, reader: AccountId, index: u64) -> Result<Self, ReadError> {
        self.service.applied(index, self.deadline).await?;
        let guard =
            timeout_at(self.deadline, self.service.shared.point_in_time_lock.lock(reader)).await;
        let guard = guard.map_err(|_elapsed| ReadError::Busy)?;
        let service = self.service.clone();
        let task = spawn_blocking(move || {
            // A clone shares its memory with the original, and does not hold the fold's lock.
            let current = State::clone(&service.inner.fold.state());
            let state = if current.applied() == index {
                Some(current.clone())
            } else {
                service.rebuilt(index)?
            };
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
        // A scan starts with a look at every conversation, which is too long for the state's lock.
        let scan = self.read_state(State::clone).scan(reader, filter, before)?;
        let Some(earlier) = &self.earlier else { return Ok(scan) };
        let current = State::clone(&self.service.inner.fold.state());
        Ok(current.refreshed(scan, reader, earlier.state.applied()))
    }
}

impl Service {
    /// Returns the state as of `index`, and keeps it for a while. This blocks.
    fn rebuilt(&self, index: u64) -> Result<Option<State>, StateError> {
        let slot = Arc::clone(&self.shared.rebuilt_state);
        // An unsuitable state is freed first, so that there are never two.
        let kept = slot.take_if(|_| true).filter(|state| state.applied() <= index);
        let Some(state) = state_at(&self.inner.store, index, self.inner.genesis, kept)? else {
            return Ok(None);
        };
        let kept = Arc::new(state.clone());
        let this = Arc::downgrade(&kept);
        *slot.0.lock().unwrap_or_else(PoisonError::into_inner) = Some(kept);
        tokio::spawn(async move {
            sleep(REBUILT_LIFETIME).await;
            // Freeing a large state takes too long for a thread that serves clients.
            spawn_blocking(move || drop(slot.take_if(|kept| Arc::as_ptr(kept) == this.as_ptr())));
        });
        Ok(Some(state))
    }
}

impl RebuiltState {
    fn take_if(&self, is_wanted: impl FnOnce(&mut Arc<State>) -> bool) -> Option<State> {
        let taken = self.0.lock().unwrap_or_else(PoisonError::into_inner).take_if(is_wanted);
        taken.map(Arc::unwrap_or_clone)
    }
}

/// Rebuilds the state as of `index`, from `earlier` unless a checkpoint is nearer. Returns `None` if the checkpoints and log no longer cover it.
fn state_at(
    store: &Store,
    index: u64,
    genesis: chat::Genesis,
    earlier: Option<State>,
) -> Result<Option<State>, StateError> {
    let checkpoints = store.archive.checkpoints();
    let checkpoint = checkpoints.iter().find(|checkpoint| checkpoint.index <= index);
    let earlier = earlier.filter(|state| checkpoint.is_none_or(|it| it.index <= state.applied()));
    let mut state = match (earlier, checkpoint) {
        (Some(earlier), _) => earlier,
        (None, Some(checkpoint)) => {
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
        (None, None) => State::new(genesis),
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
