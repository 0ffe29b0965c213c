//! Runs a [`Duty`] with real time, the replicated log and the network.

use std::{panic::resume_unwind, time::Duration};

use chat::{Body, State};
use futures_util::{FutureExt as _, StreamExt as _, future::BoxFuture, stream::FuturesUnordered};
use machine::duty::{Duty, Effect, Event, Node, Proposed};
use tokio::{
    sync::watch,
    task::{JoinError, JoinSet, spawn_blocking},
    time::{Instant, MissedTickBehavior, interval, sleep},
};

use crate::service::{Service, SystemError};

/// Minimum time between polls that new log entries cause, so that a busy log does not cost one per entry.
const ENTRY_INTERVAL: Duration = Duration::from_millis(5);

/// A duty with the I/O of a real node.
pub(super) trait Sender:
    Duty<Request: Send + Sync, Response: Send> + Send + 'static
{
    /// Whether a poll may visit the whole state. It then gets a thread and a snapshot, so that it blocks nothing.
    const HAS_SLOW_POLLS: bool = false;
    /// Whether a node that stops waits for what is in flight.
    const FINISHES_AT_SHUTDOWN: bool = false;

    /// Performs a request, within a time limit.
    fn send(
        service: &Service,
        request: &Self::Request,
    ) -> impl Future<Output = Self::Response> + Send;

    /// Updates the metrics and the status after a step.
    fn publish(&self, _service: &Service) {}
}

pub(super) async fn run<D: Sender>(mut duty: D, service: Service, mut stop: watch::Receiver<bool>) {
    let (started, poll_interval) = (Instant::now(), duty.poll_interval());
    let mut polls = interval(poll_interval);
    polls.set_missed_tick_behavior(MissedTickBehavior::Delay);
    // Proposals are no tasks of their own, because they must reach the log in order.
    let (mut proposals, mut requests) = (FuturesUnordered::new(), JoinSet::new());
    let (mut is_running, mut applied) = (true, 0);
    loop {
        let next_entry = async {
            sleep(ENTRY_INTERVAL).await;
            service.applied(applied + 1, Instant::now() + 2 * poll_interval).await
        };
        let event = tokio::select! {
            _ = polls.tick(), if is_running => Event::Poll,
            Ok(_) = next_entry, if is_running && duty.follows_log() => Event::Poll,
            Some((body, outcome)) = proposals.next() => Event::Proposed(body, outcome),
            Some(Some(event)) = requests.join_next().map(|it| it.map(joined)) => event,
            () = stop.wait_for(|stop| *stop).map(drop), if is_running => {
                is_running = false;
                if D::FINISHES_AT_SHUTDOWN { continue } else { return }
            }
            else => return,
        };
        applied = service.applied_index();
        let is_slow = D::HAS_SLOW_POLLS && matches!(event, Event::Poll) && service.is_leader();
        let status = service.inner.core.borrow().clone();
        let is_stopping = !is_running || *service.inner.draining.borrow();
        let step = move |service: &Service, state: &State| {
            let (me, clock, monotonic) =
                (service.inner.me, &service.inner.clock, started.elapsed());
            let node = Node { me, status: &status, state, clock, monotonic, is_stopping };
            (duty.step(&node, event), duty)
        };
        let stepped = if is_slow {
            let (service, state) = (service.clone(), State::clone(&service.inner.fold.state()));
            joined(spawn_blocking(move || step(&service, &state)).await)
        } else {
            Some(step(&service, &service.inner.fold.state()))
        };
        let Some((effects, stepped)) = stepped else { return };
        duty = stepped;
        duty.publish(&service);
        for effect in effects {
            match effect {
                Effect::Propose(body) => proposals.push(propose(&service, body, false)),
                Effect::Record(action) => {
                    proposals.push(propose(&service, Body::System(action), true));
                }
                Effect::Send(request) => {
                    let service = service.clone();
                    requests.spawn(async move {
                        let response = D::send(&service, &request).await;
                        Event::Sent(request, response)
                    });
                }
                Effect::Cancel => (proposals, requests) = Default::default(),
            }
        }
    }
}

fn propose(service: &Service, mut body: Body, is_record: bool) -> BoxFuture<'_, (Body, Proposed)> {
    if let Body::Due(due) | Body::RepeatedDue(due, _) = &mut body {
        (due.mentions, due.everyone) = service.mentions_in(due.account, &due.text);
    }
    Box::pin(async move {
        let result = match (body.clone(), is_record) {
            (Body::System(action), true) => service.record(action).await,
            (body, _) => service.submit_own(body).await,
        };
        let outcome = match result {
            Ok(_) => Proposed::Accepted,
            Err(SystemError::Rejected(_)) => Proposed::Rejected,
            Err(SystemError::Submit(error)) => {
                tracing::debug!(%error, "a command of the node was not committed");
                Proposed::Failed
            }
        };
        (body, outcome)
    })
}

/// Returns a task's result, or `None` if the runtime is shutting down. A panic is passed on.
pub(super) fn joined<T>(result: Result<T, JoinError>) -> Option<T> {
    result.map_err(|error| error.try_into_panic().map(resume_unwind)).ok()
}
