//! The push scenario: the main scenario at a feature level with Web Push, in which every leader runs the production
//! [`Worker`] against a push service that is slow, fails and forgets subscriptions. An [`Importer`] runs meanwhile.
//!
//! Invariants:
//! - no notification is lost: when the cursor passes a message, each device that it was for has received a push of it
//!   or of a later message in its conversation, or no longer wants one;
//! - once the faults have healed, that becomes true of every message.
//!
//! The checker records who is owed a notification when a message is first folded. It shares no code with the schedule.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use chat::{
    Accepted, AccountAction, AccountId, Action, Body, Command, CommandResponse, ConversationId,
    MessageMeta, RequestId, SessionId, Setting, State, SystemAction, Target, TeamAction,
    limits::{NEWEST_LEVEL, SIGN_IN_LEVEL},
    push::{PUBLIC_KEY_BYTES, PushTarget, VapidKey},
    sealed::Sealed,
};
use election::NodeId;
use machine::duties::push::{
    Activity, DeviceId, EXPIRY, Now, Outcome, Outside, Push, Subject, Worker,
};
use replicated_log::{Pace, node::Request};
use tokio::sync::oneshot;

use super::{
    Options, Report,
    clock::WALL_EPOCH_US,
    event_loop::{World, run_world},
    generated::Generated,
    import::Importer,
    invariants::{Checked, Violation, violated},
    node::Response,
    rng::Rng,
    scheduled::Planner,
    workload::{LOBBY, request_id, token_hash},
};

/// The scenario runs for one seed in this many, because it takes as long as the main one.
pub(super) const EVERY: u64 = 16;
/// The schedule's delay. It is short, so that a storm has many pushes.
const DELAY_US: u64 = 500_000;
/// Maximum time that the push service takes to accept a push.
const LATENCY_US_MAX: u64 = 400_000;
/// Per-mille probability that a first attempt fails.
const FAILURE_PER_MILLE: u64 = 150;
/// Per-mille probability that the push service has forgotten a subscription.
const GONE_PER_MILLE: u64 = 10;

/// The workers, the push service and the checker.
#[derive(Debug)]
pub(super) struct Pushes {
    rng: Rng,
    workers: BTreeMap<NodeId, Sender>,
    /// The requests of this module, which the clients' ledger does not track.
    requests: BTreeSet<RequestId>,
    /// The notifications that are owed, by message id, with the message's conversation and `seq`.
    owed: BTreeMap<(u64, DeviceId), (ConversationId, u64)>,
    /// The newest message of each conversation that reached each device.
    received: BTreeMap<(DeviceId, ConversationId), u64>,
    failed_last: BTreeSet<DeviceId>,
    forgotten: BTreeSet<DeviceId>,
    /// A mutant: the cursor passes a message when it is due, not when it is sent.
    reports_early: bool,
}

/// The worker of one process.
#[derive(Debug)]
struct Sender {
    incarnation: u64,
    worker: Worker,
    /// Pushes with their time of arrival. They are lost with the worker.
    in_flight: Vec<(u64, Push)>,
}

impl Pushes {
    fn new(seed: u64) -> Self {
        Self {
            rng: Rng::new(!seed),
            workers: BTreeMap::new(),
            requests: BTreeSet::new(),
            owed: BTreeMap::new(),
            received: BTreeMap::new(),
            failed_last: BTreeSet::new(),
            forgotten: BTreeSet::new(),
            reports_early: false,
        }
    }

    /// The push service's response, and its coverage counter.
    fn receive(&mut self, push: &Push) -> (Outcome, &'static str) {
        if self.forgotten.contains(&push.device) || self.rng.chance(GONE_PER_MILLE) {
            self.forgotten.insert(push.device);
            return (Outcome::Gone, "a push found its subscription gone");
        }
        if !self.failed_last.remove(&push.device) && self.rng.chance(FAILURE_PER_MILLE) {
            self.failed_last.insert(push.device);
            return (Outcome::Failed { retry_after: Duration::ZERO }, "a push failed");
        }
        let Subject::Message(message) = push.subject else {
            unreachable!("no subscriber has reminders")
        };
        let newest = self.received.entry((push.device, message.conversation)).or_default();
        let is_new = *newest < message.id.0;
        *newest = message.id.0.max(*newest);
        (Outcome::Sent, if is_new { "a push arrived" } else { "a push was repeated" })
    }

    /// The next step of turning push on and subscribing a client, who wants every message of the lobby.
    fn setup_step(
        &mut self,
        state: &State,
        (account, session): (AccountId, SessionId),
    ) -> Option<Body> {
        let lobby = state.resolve(account, &Target::channel(LOBBY)).ok()??;
        let key = format!("notify:{lobby}");
        let action = if state.push_key().is_none() {
            return Some(new_key());
        } else if !state.settings().push {
            // Only the owner succeeds.
            Action::Team(TeamAction::Set(Setting::Push(true)))
        } else if state.preference(account, key.clone()).is_none() {
            Action::Team(TeamAction::SetPreference { key, value: "all".into() })
        } else if state.subscriptions(account, 0).next().is_none() {
            let endpoint_hash = token_hash(&mut self.rng);
            Action::Account(AccountAction::Subscribe(PushTarget {
                endpoint_hash,
                sealed: sealed(),
                utc_offset_minutes: 0,
            }))
        } else {
            return None;
        };
        Some(Body::Act { account, session, action })
    }

    /// Records the notifications that a new message owes.
    fn owe(
        &mut self,
        state: &State,
        id: ConversationId,
        seq: u64,
        accounts: impl Iterator<Item = AccountId>,
    ) {
        for account in accounts.filter(|account| state.is_member(*account, id)) {
            let is_wanted = !state.is_channel(id)
                || state.resolve(account, &Target::channel(LOBBY)) == Ok(Some(id));
            if is_wanted
                && state.message_at(account, id, seq).is_some_and(|it| it.author != account)
            {
                for (subscription, _) in state.subscriptions(account, 0) {
                    self.owed.insert((state.applied(), (account, subscription)), (id, seq));
                }
            }
        }
    }

    /// Drops the notifications that have arrived or are no longer wanted. The clients never make one wanted again.
    fn settle(&mut self, state: &State, wall_us: u64) {
        self.owed.retain(|&(index, device @ (account, subscription)), &mut (id, seq)| {
            if self.received.get(&(device, id)).is_some_and(|newest| *newest >= index) {
                return false;
            }
            let is_live =
                |time_us: u64| Duration::from_micros(wall_us.saturating_sub(time_us)) < EXPIRY;
            let message = state.message_at(account, id, seq);
            !self.forgotten.contains(&device)
                && state.subscriptions(account, 0).any(|(own, _)| own == subscription)
                && message.is_some_and(|message| message.body.is_some() && is_live(message.time_us))
                && state.inbox_item(account, id).is_some_and(|item| item.read_upto < seq)
        });
    }
}

const fn sealed() -> Sealed {
    Sealed { key: [0; 8], nonce: [0; 12], ciphertext: Vec::new() }
}

fn new_key() -> Body {
    Body::System(SystemAction::PushKey(VapidKey {
        public: vec![4; PUBLIC_KEY_BYTES],
        private: sealed(),
    }))
}

/// No subscriber has keywords, and nobody writes `@here` to one.
impl Outside for Pushes {
    fn readings(&self, _: &State, _: &MessageMeta) -> Vec<String> {
        Vec::new()
    }

    fn is_online(&self, _: AccountId) -> bool {
        false
    }
}

impl World {
    /// Runs a node's push worker, and lets the clients subscribe through a leader.
    pub(super) fn push_tick(&mut self, id: NodeId) -> Checked {
        let (Some(pushes), node) = (&mut self.pushes, &self.nodes[&id]) else { return Ok(()) };
        let (Some(process), incarnation) = (&node.process, node.incarnation) else { return Ok(()) };
        let fresh = || Sender {
            incarnation,
            worker: Worker::new(Duration::from_micros(DELAY_US)),
            in_flight: Vec::new(),
        };
        let mut sender = pushes
            .workers
            .remove(&id)
            .filter(|it| it.incarnation == incarnation)
            .unwrap_or_else(fresh);
        let (state, status, now_us) =
            (process.runtime.state(), process.runtime.node.status(), self.queue.now().0);
        let now = Now { monotonic: Duration::from_micros(now_us), wall_us: WALL_EPOCH_US + now_us };
        let (is_leader, mut bodies) = (status.leads(id, state.applied()), Vec::new());
        for (_, push) in sender.in_flight.extract_if(.., |(at_us, _)| *at_us <= now_us) {
            let (outcome, counter) = pushes.receive(&push);
            sender.worker.finish(&push, outcome, now);
            self.trace.count(counter);
        }
        match sender.worker.tick(is_leader, &state) {
            Activity::Active => {
                let mut report = sender.worker.plan(&state, now, pushes);
                if let Some(report) = report.as_mut().filter(|_| pushes.reports_early) {
                    report.upto = state.last_message_by(0, now.wall_us - DELAY_US);
                }
                bodies.extend(report.map(|report| Body::System(SystemAction::Pushed(report))));
            }
            activity @ (Activity::Idle | Activity::NeedsKey) => {
                sender.in_flight.clear();
                bodies.extend((activity == Activity::NeedsKey).then(new_key));
            }
        }
        while let Some(push) = sender.worker.start(is_leader, &state, now) {
            sender.in_flight.push((now_us + pushes.rng.below(LATENCY_US_MAX), push));
        }
        pushes.workers.insert(id, sender);
        let sessions = self
            .workload
            .sessions()
            .filter(|_| !self.is_healed && is_leader && status.level >= SIGN_IN_LEVEL);
        bodies.extend(sessions.filter_map(|session| pushes.setup_step(&state, session)));
        drop(state);
        bodies.into_iter().try_for_each(|body| self.propose_for_push(id, body))
    }

    fn propose_for_push(&mut self, id: NodeId, body: Body) -> Checked {
        let Some(pushes) = &mut self.pushes else { return Ok(()) };
        let request = request_id(self.queue.now(), &mut pushes.rng);
        pushes.requests.insert(request);
        self.propose_unawaited(id, &Command::new(request, body))
    }

    /// Proposes a command whose outcome no client waits for, if the node is running.
    pub(super) fn propose_unawaited(&mut self, id: NodeId, command: &Command) -> Checked {
        self.propose(id, command).map(drop)
    }

    pub(super) fn propose(&mut self, id: NodeId, command: &Command) -> Result<Response, Violation> {
        let (responder, response) = oneshot::channel();
        self.request(
            id,
            Request::Propose { body: command.encode().into(), responder, pace: Pace::Now },
        )?;
        Ok(response)
    }

    pub(super) fn is_push_request(&self, request: RequestId) -> bool {
        self.pushes.as_ref().is_some_and(|pushes| pushes.requests.contains(&request))
    }

    /// Checks a command that the reference state has just applied.
    pub(super) fn check_pushes(&mut self, outcome: chat::Outcome) -> Checked {
        let (Some(pushes), state) = (&mut self.pushes, &self.reference) else { return Ok(()) };
        if let Ok(Accepted {
            response: CommandResponse::Sent { conversation, seq, .. },
            repeated: false,
        }) = outcome
        {
            pushes.owe(state, conversation, seq, self.workload.accounts());
        }
        pushes.settle(state, WALL_EPOCH_US + self.queue.now().0);
        match pushes.owed.keys().next().filter(|(index, _)| *index <= state.push_cursor()) {
            Some((index, device)) => violated(format!(
                "a notification is lost: the push cursor is {}, but message {index} has not reached {device:?}",
                state.push_cursor()
            )),
            None => Ok(()),
        }
    }

    /// Whether no notification is owed.
    pub(super) fn is_pushed(&mut self) -> bool {
        let Some(pushes) = &mut self.pushes else { return true };
        pushes.settle(&self.reference, WALL_EPOCH_US + self.queue.now().0);
        pushes.owed.is_empty()
    }
}

/// Runs the scenario for one seed.
pub(super) fn run(seed: u64, options: &Options) -> Report {
    run_world(world(seed, options), seed, options)
}

pub(super) fn world(seed: u64, options: &Options) -> World {
    let mut world = World::new(seed, options, NEWEST_LEVEL);
    world.generated = Some(Generated::new(seed));
    world.pushes = Some(Pushes::new(seed));
    world.planner = Some(Planner::new(seed));
    world.importer = Some(Importer::new(seed));
    world
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_checker_catches_a_cursor_that_passes_unsent_pushes() {
        let options = Options { nodes: Some(3), storm_ms: Some(12_000), ..Options::default() };
        let report = run(0, &options);
        assert!(
            report.violation.is_none() && report.counters.contains_key("a push arrived"),
            "{report}"
        );
        assert!(report.counters.contains_key("a scheduled message was posted"), "{report}");
        let mutant = |seed| {
            let mut world = world(seed, &options);
            world.pushes = Some(Pushes { reports_early: true, ..Pushes::new(seed) });
            run_world(world, seed, &options)
        };
        let violation = (0..8).find_map(|seed| mutant(seed).violation).unwrap();
        assert!(violation.starts_with("a notification is lost"), "{violation}");
    }
}
