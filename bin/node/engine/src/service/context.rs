//! The request context: a deadline for all steps of a request, and the log index that its response reflects.

use std::{
    future::Future,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use chat::{Accepted, Action, Body, Command, RequestId, State, TeamAction, TokenHash, limits};
use futures_util::FutureExt as _;
use replicated_log::Pace;
use tokio::time::Instant;

use super::{Caller, Service, ServiceError, point_in_time::EarlierState, read::ReadError};

/// Sentinel for "no index".
const NO_INDEX: u64 = u64::MAX;
/// A request with less time left than this is never held back.
const BACKGROUND_TIMEOUT_MIN: Duration = Duration::from_secs(2);

/// The context of one client request.
#[derive(Clone, Debug)]
pub struct RequestContext {
    pub(super) service: Service,
    pub(super) deadline: Instant,
    /// The log index to report with the response, or [`NO_INDEX`] until it is known.
    response_index: Arc<AtomicU64>,
    /// The state of a point-in-time read, used instead of the current one.
    pub(super) earlier: Option<Arc<EarlierState>>,
    /// The client's device, for a request that opens a session.
    pub(super) device: Option<Arc<str>>,
    /// Whether the request is open to a session that must first set up a second factor.
    pub(super) is_open_before_enrollment: bool,
    /// Whether the gateway has declared the request fit for guests.
    pub(super) is_open_to_guests: bool,
}

/// The consistency level of a read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Freshness {
    /// Includes every write acknowledged before the request.
    Linearizable,
    /// Includes at least everything up to this index.
    Session(u64),
    /// Uses this node's current state, which may be stale.
    Stale,
    /// Uses the state as of this index.
    At(u64),
}

impl Service {
    /// Creates a request context. Every request completes by `deadline`, if necessary with an "outcome
    /// unknown" error.
    #[must_use]
    pub fn request_context(&self, deadline: Instant) -> RequestContext {
        let response_index = Arc::new(AtomicU64::new(NO_INDEX));
        RequestContext {
            service: self.clone(),
            deadline,
            response_index,
            earlier: None,
            device: None,
            is_open_before_enrollment: false,
            is_open_to_guests: false,
        }
    }
}

impl RequestContext {
    /// Returns a copy of this context with another deadline.
    #[must_use]
    pub fn until(&self, deadline: Instant) -> Self {
        Self { deadline, ..self.clone() }
    }

    /// Returns the log index that the response reflects, if the request used the state.
    #[must_use]
    pub fn index(&self) -> Option<u64> {
        Some(self.response_index.load(Ordering::Relaxed)).filter(|index| *index != NO_INDEX)
    }

    /// Returns a copy of this context that reads an earlier state.
    pub(super) fn with_earlier_state(&self, earlier: EarlierState) -> Self {
        Self { earlier: Some(Arc::new(earlier)), ..self.clone() }
    }

    pub(super) fn set_index(&self, index: u64) {
        self.response_index.store(index, Ordering::Relaxed);
    }

    /// Reads the state for the response, under a read lock, so keep `read` short. The reported index is that of the
    /// first read: a client that subscribes from there receives any later events that the response may lack.
    pub(super) fn read_state<T>(&self, read: impl FnOnce(&State) -> T) -> T {
        self.read_untracked(|state| {
            if self.index().is_none() {
                self.set_index(state.applied());
            }
            read(state)
        })
    }

    /// Reads the state without setting the response's index.
    pub(super) fn read_untracked<T>(&self, read: impl FnOnce(&State) -> T) -> T {
        match &self.earlier {
            Some(earlier) => read(&earlier.state),
            None => read(&self.service.inner.fold.state()),
        }
    }

    /// Waits until the local state includes every write acknowledged so far.
    pub(super) async fn barrier(&self) -> Result<u64, ServiceError> {
        Ok(self.service.barrier(self.deadline).await?)
    }

    /// Proposes a command, which is queued before this returns. The future resolves to its outcome.
    pub(super) fn submit(
        &self,
        command: &Command,
    ) -> impl Future<Output = Result<Accepted, ServiceError>> + Send + use<> {
        self.paced_submit(command, Pace::Now)
    }

    /// The pace for a request that no person waits for.
    pub(super) fn background_pace(&self) -> Pace {
        let has_time = self.deadline > Instant::now() + BACKGROUND_TIMEOUT_MIN;
        if has_time { Pace::Background } else { Pace::Now }
    }

    pub(super) fn paced_submit(
        &self,
        command: &Command,
        pace: Pace,
    ) -> impl Future<Output = Result<Accepted, ServiceError>> + Send + use<> {
        let started = Instant::now();
        let submitted = self.service.paced_submit(command, self.deadline, pace);
        let (shared, response_index) =
            (Arc::clone(&self.service.shared), Arc::clone(&self.response_index));
        submitted.map(move |submitted| {
            let submitted = submitted?;
            response_index.store(submitted.index, Ordering::Relaxed);
            // The command follows all previously acknowledged writes in the log.
            shared.staleness.record_confirmation(started);
            Ok(submitted.outcome?)
        })
    }

    /// Executes an action in the caller's session.
    pub(super) async fn execute(
        &self,
        caller: Caller,
        request: RequestId,
        action: Action,
    ) -> Result<Accepted, ServiceError> {
        self.submit(&command_of(caller, request, action)).await
    }

    /// Executes a team action in the caller's session.
    pub(super) async fn execute_team_action(
        &self,
        caller: Caller,
        request: RequestId,
        action: TeamAction,
    ) -> Result<Accepted, ServiceError> {
        self.execute(caller, request, Action::Team(action)).await
    }

    /// Runs a query on a copy of the state. One that visits millions of items takes too long for the state's lock, and
    /// for a thread that serves clients.
    pub(super) async fn scan_copy<T: Send + 'static>(
        &self,
        query: impl FnOnce(&State) -> T + Send + 'static,
    ) -> T {
        let state = self.read_state(State::clone);
        tokio::task::spawn_blocking(move || query(&state))
            .await
            .unwrap_or_else(|error| std::panic::resume_unwind(error.into_panic()))
    }

    /// Authenticates a read. Returns the caller and a context with the requested consistency, which also applies to
    /// the session check.
    ///
    /// # Errors
    /// The session has ended, the state is unavailable, or the rate limit is exceeded.
    pub async fn reader(
        &self,
        token: TokenHash,
        freshness: Freshness,
    ) -> Result<(Caller, Self), ServiceError> {
        if let Some(reason) = self.service.inner.core.borrow().unconfirmed_disk() {
            return Err(ReadError::Down(reason).into());
        }
        let checked = self.service.inner.log.check_not_outvoted();
        checked.map_err(|error| ReadError::Down(error.to_string().into()))?;
        match freshness {
            // Permissions are checked against the current state.
            Freshness::Linearizable | Freshness::At(_) => {
                self.barrier().await?;
            }
            Freshness::Session(index) => {
                // Authenticate first, so that anonymous clients cannot make the node wait for an arbitrary index.
                self.caller(token).await?;
                self.service.applied(index, self.deadline).await?;
            }
            Freshness::Stale => {}
        }
        let caller = self.authenticate_and_count(token).await?;
        let Freshness::At(index) = freshness else { return Ok((caller, self.clone())) };
        let earlier = self.as_of(caller.account, index).await?;
        if earlier.read_untracked(|state| state.account(caller.account).is_none()) {
            let message = format!("you had no account at index {index}");
            return Err(ServiceError::not_found(message, "use a later index"));
        }
        Ok((caller, earlier))
    }
}

pub(super) fn command_of(caller: Caller, request: RequestId, action: Action) -> Command {
    let Caller { account, session, .. } = caller;
    Command::new(request, Body::Act { account, session, action })
}

/// Validates a page size, or returns the default.
pub(super) fn page_size(limit: Option<usize>) -> Result<usize, ServiceError> {
    Ok(limits::page(limit.unwrap_or(limits::PAGE_DEFAULT))?)
}

/// Reports a bug: the fold's result has the wrong type for the command.
pub(super) fn unexpected_result(accepted: &Accepted) -> ServiceError {
    tracing::error!(?accepted, "the fold returned a result of the wrong type for the command");
    chat::Rejection::Malformed.into()
}
