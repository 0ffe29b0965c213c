//! One call of a client: all its steps are given up at one moment, and it knows the index of the log that
//! its answer shows.

use std::{
    future::Future,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};

use chat::{Accepted, Action, Body, Command, RequestId, State, TokenHash, limits};
use futures_util::FutureExt as _;
use tokio::time::Instant;

use super::{Caller, Refusal, Service, past::EarlierState};

/// No entry has this index.
const NONE: u64 = u64::MAX;

/// What one client asks for at one moment.
#[derive(Clone, Debug)]
pub struct Call {
    pub(super) service: Service,
    pub(super) deadline: Instant,
    /// The index that the answer tells; [`NONE`] until that is known.
    shown: Arc<AtomicU64>,
    /// An earlier state to look at, instead of the newest.
    pub(super) past: Option<Arc<EarlierState>>,
}

/// How fresh the answer to a read has to be.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Freshness {
    /// Everything acknowledged before the call.
    Linearizable,
    /// Everything up to an index.
    Session(u64),
    /// Whatever this node has.
    Stale,
    /// What was there behind the entry at an index.
    At(u64),
}

impl Service {
    /// A call that is given up at `deadline`: by then the client has an answer, if only that the outcome is not
    /// known.
    #[must_use]
    pub fn call(&self, deadline: Instant) -> Call {
        let shown = Arc::new(AtomicU64::new(NONE));
        Call { service: self.clone(), deadline, shown, past: None }
    }
}

impl Call {
    /// Another call of the same client, given up at `deadline`.
    #[must_use]
    pub fn until(&self, deadline: Instant) -> Self {
        Self { deadline, ..self.clone() }
    }

    /// The index of the log that the answer shows, if it shows anything of the state.
    #[must_use]
    pub fn index(&self) -> Option<u64> {
        Some(self.shown.load(Ordering::Relaxed)).filter(|index| *index != NONE)
    }

    /// This call, looking at an earlier state.
    pub(super) fn looking_at(&self, past: EarlierState) -> Self {
        Self { past: Some(Arc::new(past)), ..self.clone() }
    }

    pub(super) fn shows(&self, index: u64) {
        self.shown.store(index, Ordering::Relaxed);
    }

    /// Looks at the state that the answer shows, under a read lock: be short. The index told is that of the first
    /// look: later events may be missing from the answer, and a client that follows from there on is told them.
    pub(super) fn look<T>(&self, look: impl FnOnce(&State) -> T) -> T {
        self.peek(|state| {
            if self.index().is_none() {
                self.shows(state.applied());
            }
            look(state)
        })
    }

    /// Looks at the state for something that the answer does not show, so that no index is told for it.
    pub(super) fn peek<T>(&self, look: impl FnOnce(&State) -> T) -> T {
        match &self.past {
            Some(past) => look(&past.state),
            None => look(&self.service.inner.fold.state()),
        }
    }

    /// Waits until the state here holds everything acknowledged anywhere before this.
    pub(super) async fn barrier(&self) -> Result<u64, Refusal> {
        Ok(self.service.barrier(self.deadline).await?)
    }

    /// Commits a command, which is in line when this returns, and tells what came of it.
    pub(super) fn submit(
        &self,
        command: &Command,
    ) -> impl Future<Output = Result<Accepted, Refusal>> + Send + use<> {
        let begun = Instant::now();
        let submitted = self.service.submit(command, self.deadline);
        let (shared, shown) = (Arc::clone(&self.service.shared), Arc::clone(&self.shown));
        submitted.map(move |submitted| {
            let submitted = submitted?;
            shown.store(submitted.index, Ordering::Relaxed);
            // The command stands in the log behind everything that was acknowledged before.
            shared.age.confirmed(begun);
            Ok(submitted.outcome?)
        })
    }

    /// Has the cluster do something in the caller's session.
    pub(super) async fn act(
        &self,
        caller: Caller,
        request: RequestId,
        action: Action,
    ) -> Result<Accepted, Refusal> {
        self.submit(&command_of(caller, request, action)).await
    }

    /// The reader that this token names, and the call by which it sees a state as fresh as was asked. The session
    /// is judged by a state that is as fresh.
    ///
    /// # Errors
    /// The session has ended, the state cannot be had, or the account asks too fast.
    pub async fn reader(
        &self,
        token: TokenHash,
        freshness: Freshness,
    ) -> Result<(Caller, Self), Refusal> {
        match freshness {
            // The reader's rights are judged by what holds now.
            Freshness::Linearizable | Freshness::At(_) => {
                self.barrier().await?;
            }
            Freshness::Session(index) => {
                // Without a session nobody may have the node wait for an index of their choice.
                self.caller(token).await?;
                self.service.applied(index, self.deadline).await?;
            }
            Freshness::Stale => {}
        }
        let caller = self.counted(token).await?;
        let Freshness::At(index) = freshness else { return Ok((caller, self.clone())) };
        let past = self.at(caller.account, index).await?;
        if past.peek(|state| state.account(caller.account).is_none()) {
            let message = format!("you had no account at index {index}");
            return Err(Refusal::not_found(message, "ask for a later index"));
        }
        Ok((caller, past))
    }
}

pub(super) fn command_of(caller: Caller, request: RequestId, action: Action) -> Command {
    let Caller { account, session } = caller;
    Command::new(request, Body::Act { account, session, action })
}

/// The limit of a page, or the default.
pub(super) fn page(limit: Option<usize>) -> Result<usize, Refusal> {
    Ok(limits::page(limit.unwrap_or(limits::PAGE_DEFAULT))?)
}

/// The fold's answer is not of the kind that its command has: a fault of this program.
pub(super) fn wrong_answer(accepted: &Accepted) -> Refusal {
    tracing::error!(?accepted, "the fold answered a command with another command's answer");
    chat::Rejection::Malformed.into()
}
