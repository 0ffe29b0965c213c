//! Runs the duties of a simulated process, as the engine's runner does. What is in flight is lost with the process.

use std::time::Duration;

use chat::Body;
use election::NodeId;
use machine::{
    duties::{
        expiry::{Expiry, UptimeCounter},
        mail::Mailer,
        previews::Previewer,
        push::Pusher,
        recheck::Recheck,
        scheduled::Poster,
        webhooks::Webhooks,
    },
    duty::{Duty, Effect, Event, Node, PROPOSAL_TIMEOUT, Proposed, RECORD_PAUSE, retries_record},
};
use tokio::sync::oneshot::error::TryRecvError;

use super::push::NobodyOnline;
use crate::sim::{
    event_loop::World,
    invariants::{Checked, Violation},
    node::Response,
};

/// A duty with a simulated service.
pub(super) trait Simulated: Duty {
    /// The longest time until the service receives a request.
    const LATENCY_US_MAX: u64 = 400_000;

    fn new(tasks: &Tasks) -> Self;

    fn serve(
        world: &mut World,
        id: NodeId,
        request: &Self::Request,
    ) -> Result<Self::Response, Violation>;

    /// Checks a command before the duty proposes it.
    fn check_proposal(_world: &mut World, _id: NodeId, _body: &Body) -> Checked {
        Ok(())
    }
}

/// The duties of one process.
#[derive(Debug, Default)]
pub(crate) struct Tasks {
    expiry: Option<Task<Expiry>>,
    scheduled: Option<Task<Poster>>,
    push: Option<Task<Pusher<NobodyOnline>>>,
    mail: Option<Task<Mailer>>,
    webhooks: Option<Task<Webhooks>>,
    recheck: Option<Task<Recheck>>,
    previews: Option<Task<Previewer>>,
    pub(super) uptime: UptimeCounter,
    /// The scheduled items that it has proposed before their time, in a row.
    pub(super) early_proposals: usize,
}

#[derive(Debug)]
struct Task<D: Duty> {
    duty: D,
    poll_at: Duration,
    proposals: Vec<Proposal>,
    /// Each with its time of arrival.
    requests: Vec<(Duration, D::Request)>,
}

#[derive(Debug)]
struct Proposal {
    body: Body,
    /// For a record, the time of its first attempt.
    recording_since: Option<Duration>,
    /// The attempt in flight. Without one, the next begins at the deadline.
    response: Option<Response>,
    deadline: Duration,
}

impl World {
    pub(super) fn run_duties(&mut self, id: NodeId) -> Checked {
        self.run_duty(id, |tasks| &mut tasks.expiry)?;
        if self.wrong_clocks.is_some() {
            return Ok(());
        }
        self.run_duty(id, |tasks| &mut tasks.scheduled)?;
        self.run_duty(id, |tasks| &mut tasks.push)?;
        self.run_duty(id, |tasks| &mut tasks.mail)?;
        self.run_duty(id, |tasks| &mut tasks.webhooks)?;
        self.run_duty(id, |tasks| &mut tasks.previews)?;
        self.run_duty(id, |tasks| &mut tasks.recheck)
    }

    /// Handles a duty's events until it must wait. Any proposal can end the process.
    fn run_duty<D: Simulated>(
        &mut self,
        id: NodeId,
        slot: fn(&mut Tasks) -> &mut Option<Task<D>>,
    ) -> Checked {
        let (now, incarnation) =
            (Duration::from_micros(self.queue.now().0), self.nodes[&id].incarnation);
        let Some(process) = &mut self.node_mut(id).process else { return Ok(()) };
        let mut task = slot(&mut process.duties).take().unwrap_or_else(|| Task {
            duty: D::new(&process.duties),
            poll_at: now,
            proposals: Vec::new(),
            requests: Vec::new(),
        });
        if task.duty.follows_log() {
            task.poll_at = now;
        }
        while let Some(event) = self.next_event(id, &mut task, now)?
            && let Some(process) = self.process(id, incarnation)
        {
            let (runtime, shared) = (&process.runtime, &process.runtime.shared);
            let (status, state) = (runtime.node.status(), runtime.state());
            let node = Node {
                me: id,
                status,
                state: &state,
                clock: &shared.clock,
                monotonic: now,
                is_stopping: false,
            };
            let effects = task.duty.step(&node, event);
            drop(state);
            for effect in effects {
                let proposal = |body, recording_since| Proposal {
                    body,
                    recording_since,
                    response: None,
                    deadline: now,
                };
                match effect {
                    Effect::Propose(body) => {
                        D::check_proposal(self, id, &body)?;
                        task.proposals.push(proposal(body, None));
                    }
                    Effect::Record(action) => {
                        task.proposals.push(proposal(Body::System(action), Some(now)));
                    }
                    Effect::Send(request) => {
                        let latency_us = self.duties().rng.below(D::LATENCY_US_MAX + 1);
                        task.requests.push((now + Duration::from_micros(latency_us), request));
                    }
                    Effect::Cancel => (task.proposals, task.requests) = Default::default(),
                }
            }
        }
        if self.process(id, incarnation).is_some() {
            *slot(&mut self.running(id).duties) = Some(task);
        }
        Ok(())
    }

    fn next_event<D: Simulated>(
        &mut self,
        id: NodeId,
        task: &mut Task<D>,
        now: Duration,
    ) -> Result<Option<Event<D>>, Violation> {
        for at in 0..task.proposals.len() {
            if let Some(outcome) = self.advance(id, &mut task.proposals[at], now)? {
                return Ok(Some(Event::Proposed(task.proposals.remove(at).body, outcome)));
            }
        }
        if !self.nodes[&id].is_up() {
            return Ok(None);
        }
        if let Some(at) = task.requests.iter().position(|(arrival, _)| *arrival <= now) {
            let (_, request) = task.requests.remove(at);
            let response = D::serve(self, id, &request)?;
            return Ok(Some(Event::Sent(request, response)));
        }
        Ok((task.poll_at <= now).then(|| {
            task.poll_at = now + task.duty.poll_interval();
            Event::Poll
        }))
    }

    /// Begins or ends an attempt. Returns the outcome once it is final.
    fn advance(
        &mut self,
        id: NodeId,
        proposal: &mut Proposal,
        now: Duration,
    ) -> Result<Option<Proposed>, Violation> {
        match proposal.response.as_mut().map(Response::try_recv) {
            None | Some(Err(TryRecvError::Empty)) if now < proposal.deadline => {}
            None => {
                proposal.response = Some(self.propose_body(id, proposal.body.clone())?);
                proposal.deadline = now + PROPOSAL_TIMEOUT;
            }
            Some(Ok(Ok(done))) => {
                return Ok(Some(done.outcome.map_or(Proposed::Rejected, |_| Proposed::Accepted)));
            }
            Some(_) => {
                let is_leader = self.nodes[&id].leads().is_some();
                if !proposal.recording_since.is_some_and(|it| retries_record(now - it, is_leader)) {
                    return Ok(Some(Proposed::Failed));
                }
                (proposal.response, proposal.deadline) = (None, now + RECORD_PAUSE);
            }
        }
        Ok(None)
    }
}
