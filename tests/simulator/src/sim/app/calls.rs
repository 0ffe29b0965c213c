//! Drives the production `Caller` of each handle, as `Replicated` does on tokio.
//!
//! An unknown outcome allows anything, but a network rarely produces the worst cases. So this driver also loses responses,
//! and holds attempts back for seconds after it has reported them as unknown.

use std::collections::BTreeMap;

use election::{Micros, NodeId};
use replicated_log::{
    CallError, Cause, Pace, ProposeError, ProposeFailure, Submitted,
    app::{Call, Caller, Next, Response},
    node::Request,
};
use tokio::sync::oneshot::{self, Receiver, Sender, error::TryRecvError};

use super::{
    AppWorld, Event,
    program::Outcome,
    reads::Read,
    versions::{self, Old, Operation, Reply},
};
use crate::sim::invariants::{Checked, Violation, violated};

pub(super) const RETRY_PAUSE_US: u64 = 20_000;
const TICK_US: u64 = 1_000_000;
/// The longest time until a task runs after it was woken.
const WAKE_US_MAX: u64 = 200;

type Proposed = Result<Submitted<Outcome>, ProposeFailure>;

#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub(super) struct CallId(pub(super) usize);

#[derive(Clone, Copy, Debug)]
pub(super) enum Step {
    Attempt,
    Timeout,
    Drop,
}

/// The part of a program that outlasts the reopening of its node.
#[derive(Debug)]
pub(super) struct Handle {
    pub(super) id: u64,
    caller: Caller,
    /// The version that all nodes run, as last seen in the state.
    version: u16,
    pub(super) calls: BTreeMap<CallId, Pending>,
    pub(super) reads: BTreeMap<u64, Read>,
    /// The request from the caller's last tick.
    release: Option<(Vec<u8>, Receiver<Proposed>)>,
}

#[derive(Debug)]
pub(super) struct Pending {
    call: Call,
    response: Option<Receiver<Proposed>>,
    has_unknown_attempt: bool,
    has_waited_for_version: bool,
    pub(super) was_reopened: bool,
}

/// Takes the response to a proposal, if it has one.
fn poll(receiver: &mut Receiver<Proposed>) -> Option<Response<Reply>> {
    match receiver.try_recv() {
        Ok(response) => Some(response.map(|it| it.outcome)),
        Err(TryRecvError::Closed) => Some(Err(ProposeFailure::Unknown)),
        Err(TryRecvError::Empty) => None,
    }
}

impl AppWorld {
    pub(super) fn handle(&mut self, node: NodeId) -> Option<&mut Handle> {
        self.host(node).handle.as_mut()
    }

    /// Creates the handle of a program that has just started.
    pub(super) fn open_handle(&mut self, node: NodeId) {
        let id = self.workload.next_id();
        let caller = versions::caller(self.hosts[&node].version, self.workload.limits);
        let (calls, reads) = (BTreeMap::new(), BTreeMap::new());
        self.host(node).handle =
            Some(Handle { id, caller, version: 0, calls, reads, release: None });
        self.queue.after(0, Event::Load { node, handle: id });
        self.queue.after(0, Event::CallerTick { node, handle: id });
    }

    /// Ends a program whose node has ended. Its callers get their errors, unless it has crashed.
    pub(super) fn close_handle(&mut self, node: NodeId, has_crashed: bool) -> Checked {
        if !has_crashed {
            self.poll_calls(node)?;
        }
        while let Some((id, pending)) = self.handle(node).and_then(|it| it.calls.first_key_value())
        {
            let (id, error) = (*id, pending.call.failure(Cause::Stopped("closed".to_owned())));
            self.end_call(node, id, (!has_crashed).then_some(Err(error)))?;
        }
        self.host(node).handle = None;
        Ok(())
    }

    /// Begins a call on a node that has a handle.
    pub(super) fn begin_call(
        &mut self,
        node: NodeId,
        operation: Operation,
    ) -> Result<CallId, Violation> {
        let host = self.hosts.get_mut(&node).expect("hosts are never removed");
        let call = operation.call(host.version).map_err(|error| Violation(error.to_string()))?;
        let handle = host.handle.as_mut().expect("only a program makes calls");
        let id = self.ledger.begin(operation, handle.id);
        let pending = Pending {
            call,
            response: None,
            has_unknown_attempt: false,
            has_waited_for_version: false,
            was_reopened: false,
        };
        handle.calls.insert(id, pending);
        self.trace_event("call", node, id.0 as u64, operation.id);
        self.trace.detail(&operation);
        self.resume(node, id, 0);
        Ok(id)
    }

    pub(super) fn step_call(&mut self, node: NodeId, id: CallId, step: Step) -> Checked {
        let Some(pending) = self.handle(node).and_then(|it| it.calls.get(&id)) else {
            return Ok(());
        };
        match step {
            Step::Attempt => self.attempt(node, id),
            Step::Timeout => {
                let error = pending.call.failure(Cause::Timeout(String::new()));
                self.end_call(node, id, Some(Err(error)))
            }
            Step::Drop => {
                let counter = match pending.response {
                    Some(_) => "a call was dropped during an attempt",
                    None => "a call was dropped between its attempts",
                };
                self.trace.count(counter);
                self.end_call(node, id, None)
            }
        }
    }

    fn resume(&mut self, node: NodeId, id: CallId, pause_us: u64) {
        let wake_us = self.rng.below(WAKE_US_MAX);
        self.queue.after(pause_us + wake_us, Event::Call(node, id, Step::Attempt));
    }

    fn attempt(&mut self, node: NodeId, id: CallId) -> Checked {
        let host = self.host(node);
        let handle = host.handle.as_mut().expect("the call is pending");
        let pending = handle.calls.get_mut(&id).expect("the call is pending");
        let applied = host.process.as_ref().map_or(0, |it| it.runtime.state().version());
        handle.version = handle.version.max(applied);
        let Some(request) = handle.caller.attempt(&mut pending.call, handle.version) else {
            let lacks_version = handle.version < pending.call.since();
            pending.has_waited_for_version |= lacks_version && handle.version > 0;
            self.trace.add("a call waited for its session or its window", (!lacks_version).into());
            self.resume(node, id, RETRY_PAUSE_US);
            return Ok(());
        };
        let (responder, response) = oneshot::channel();
        pending.response = Some(response);
        self.ledger.on_attempt(id, &request);
        self.trace_event("attempt", node, id.0 as u64, 0);
        if self.is_stormy() && self.rng.chance(self.workload.late_per_mille) {
            drop(responder);
            let delay_us = self.rng.log_uniform(5_000, 4_000_000);
            self.queue.after(delay_us, Event::LateAttempt(request));
            return self.poll_calls(node);
        }
        self.propose(node, request, responder, Pace::Now)
    }

    pub(super) fn deliver_late(&mut self, request: Vec<u8>) -> Checked {
        let node = self.draw_node();
        self.propose(node, request, oneshot::channel().0, Pace::Now)
    }

    fn propose(
        &mut self,
        node: NodeId,
        body: Vec<u8>,
        responder: Sender<Proposed>,
        pace: Pace,
    ) -> Checked {
        if self.hosts[&node].process.is_none() {
            drop(responder.send(Err(ProposeFailure::NotAccepted(ProposeError::Draining))));
            return self.poll_calls(node);
        }
        self.request(node, Request::Propose { body: body.into(), responder, pace })
    }

    pub(super) fn tick_caller(&mut self, node: NodeId, id: u64) -> Checked {
        let Some(handle) = self.handle(node).filter(|it| it.id == id) else { return Ok(()) };
        let Some(request) = handle.caller.tick() else {
            self.queue.after(TICK_US, Event::CallerTick { node, handle: id });
            return Ok(());
        };
        let (responder, response) = oneshot::channel();
        handle.release = Some((request.clone(), response));
        self.propose(node, request, responder, Pace::Background)
    }

    /// Passes the responses that have arrived to the caller.
    pub(super) fn poll_calls(&mut self, node: NodeId) -> Checked {
        let next_tick = self.queue.now().plus(Micros(TICK_US));
        let Some(handle) = self.hosts.get_mut(&node).and_then(|it| it.handle.as_mut()) else {
            return Ok(());
        };
        if let Some((request, receiver)) = &mut handle.release
            && let Some(response) = poll(receiver)
        {
            if response.is_ok() {
                handle.caller.on_released(request);
            }
            handle.release = None;
            self.queue.at(next_tick, Event::CallerTick { node, handle: handle.id });
        }
        let pending = handle.calls.iter_mut();
        let responses = pending.filter_map(|(id, it)| Some((*id, poll(it.response.as_mut()?)?)));
        for (id, response) in Vec::from_iter(responses) {
            self.on_response(node, id, response)?;
        }
        Ok(())
    }

    fn on_response(&mut self, node: NodeId, id: CallId, response: Response<Reply>) -> Checked {
        let is_lost = self.is_stormy() && self.rng.chance(self.workload.lost_per_mille);
        let response = if is_lost { Err(ProposeFailure::Unknown) } else { response };
        self.trace.detail(&(node, id, &response));
        let handle = self.handle(node).expect("the call is pending");
        let pending = handle.calls.get_mut(&id).expect("the call is pending");
        pending.response = None;
        pending.has_unknown_attempt |= matches!(response, Err(ProposeFailure::Unknown));
        // Both versions have the same type of reply.
        match handle.caller.on_response::<Old>(&mut pending.call, response) {
            Next::Attempt => self.resume(node, id, 0),
            Next::Pause => self.resume(node, id, RETRY_PAUSE_US),
            Next::Done(result) => return self.end_call(node, id, Some(result)),
        }
        Ok(())
    }

    fn end_call(
        &mut self,
        node: NodeId,
        id: CallId,
        result: Option<Result<Reply, CallError>>,
    ) -> Checked {
        let handle = self.handle(node).expect("the call is pending");
        let mut pending = handle.calls.remove(&id).expect("the call is pending");
        handle.caller.end(&mut pending.call);
        let count = result.as_ref().and_then(|it| it.as_ref().ok()).map_or(0, |it| it.after.count);
        self.trace_event("call ends", node, id.0 as u64, count);
        self.trace.detail(&result);
        self.ledger.end(id, result.as_ref())?;
        let Some(result) = result else { return Ok(()) };
        self.trace.count(match result {
            Err(CallError::Unknown(_))
                if pending.response.is_none() && !pending.has_unknown_attempt =>
            {
                return violated(format!("{id:?} is unknown, although no attempt was"));
            }
            Ok(_) if pending.was_reopened => "a call was answered after its node had reopened",
            Ok(_) if pending.has_waited_for_version => "a call was answered after an upgrade",
            Ok(_) if pending.has_unknown_attempt => "a call was answered after an unknown attempt",
            Ok(_) => "a call was answered",
            Err(CallError::Unknown(Cause::SessionExpired)) => {
                "an expired session left a call unknown"
            }
            Err(CallError::Unknown(Cause::Stopped(_))) => "a stop left a call unknown",
            Err(CallError::Unknown(_)) => "a timeout left a call unknown",
            Err(CallError::NotApplied(Cause::Timeout(_))) => "a call timed out as not applied",
            Err(CallError::NotApplied(Cause::NoSpace)) => "a call found a full disk",
            Err(CallError::NotApplied(_)) => "a call was refused",
            Err(CallError::Stopped(_)) => "a call ended as stopped",
        });
        Ok(())
    }
}
