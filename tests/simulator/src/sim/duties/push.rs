//! The clients subscribe to a push service that is slow, fails and forgets subscriptions.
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
    Accepted, AccountAction, AccountId, Action, Body, CommandResponse, ConversationId, MessageMeta,
    SessionId, Setting, State, SystemAction, Target, TeamAction,
    limits::LEVEL_12,
    push::{PUBLIC_KEY_BYTES, PushTarget, VapidKey},
};
use election::NodeId;
use machine::duties::push::{DeviceId, EXPIRY, Outcome, Outside, Push, Pusher, Request, Subject};

use super::{Tasks, runner::Simulated, sealed};
use crate::sim::{
    clock::WALL_EPOCH_US,
    event_loop::World,
    invariants::{Checked, Violation, violated},
    rng::Rng,
    workload::{LOBBY, token_hash},
};

/// The schedule's delay. It is short, so that a storm has many pushes.
const DELAY_US: u64 = 500_000;
/// Per-mille probability that a first attempt fails.
const FAILURE_PER_MILLE: u64 = 150;
/// Per-mille probability that the push service has forgotten a subscription.
const GONE_PER_MILLE: u64 = 10;

/// The push service and the checker.
#[derive(Debug)]
pub(crate) struct Pushes {
    rng: Rng,
    /// The notifications that are owed, by message id, with the message's conversation and `seq`.
    owed: BTreeMap<(u64, DeviceId), (ConversationId, u64)>,
    /// The newest message of each conversation that reached each device.
    received: BTreeMap<(DeviceId, ConversationId), u64>,
    failed_last: BTreeSet<DeviceId>,
    forgotten: BTreeSet<DeviceId>,
}

impl Pushes {
    pub(super) fn new(seed: u64) -> Self {
        Self {
            rng: Rng::new(!seed),
            owed: BTreeMap::new(),
            received: BTreeMap::new(),
            failed_last: BTreeSet::new(),
            forgotten: BTreeSet::new(),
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

fn new_key() -> Body {
    Body::System(SystemAction::PushKey(VapidKey {
        public: vec![4; PUBLIC_KEY_BYTES],
        private: sealed(),
    }))
}

/// No subscriber has keywords, and nobody writes `@here` to one.
#[derive(Debug)]
pub(super) struct NobodyOnline;

impl Outside for NobodyOnline {
    fn readings(&self, _: &State, _: &MessageMeta) -> Vec<String> {
        Vec::new()
    }

    fn is_online(&self, _: AccountId) -> bool {
        false
    }
}

impl Simulated for Pusher<NobodyOnline> {
    fn new(_: &Tasks) -> Self {
        Self::new(Duration::from_micros(DELAY_US), NobodyOnline)
    }

    fn serve(world: &mut World, id: NodeId, request: &Request) -> Result<Outcome, Violation> {
        let (Request::Push(push), Some(pushes)) = (request, &mut world.pushes) else {
            return world.propose_body(id, new_key()).map(|_| Outcome::Sent);
        };
        let (outcome, counter) = pushes.receive(push);
        world.trace.count(counter);
        Ok(outcome)
    }
}

impl World {
    /// Lets the clients subscribe through a leader.
    pub(super) fn subscribe_clients(&mut self, id: NodeId) -> Checked {
        let (Some(pushes), Some(process)) = (&mut self.pushes, &self.nodes[&id].process) else {
            return Ok(());
        };
        let (state, status) = (process.runtime.state(), process.runtime.node.status());
        let may_act =
            !self.is_healed && status.leads(id, state.applied()) && status.level >= LEVEL_12;
        let sessions = self.workload.sessions().filter(|_| may_act);
        let bodies: Vec<_> =
            sessions.filter_map(|session| pushes.setup_step(&state, session)).collect();
        drop(state);
        bodies.into_iter().try_for_each(|body| self.propose_body(id, body).map(drop))
    }

    /// Checks a command that the reference state has just applied.
    pub(crate) fn check_pushes(&mut self, outcome: chat::Outcome) -> Checked {
        let (Some(pushes), state) = (&mut self.pushes, &self.reference) else { return Ok(()) };
        if let Ok(Accepted {
            response: CommandResponse::Sent { conversation, seq, .. },
            repeated: false,
        }) = outcome
        {
            pushes.owe(state, conversation, seq, self.workload.accounts());
        }
        // Log time is ahead only if a node has taken a clock jump for downtime. That entry ends the run.
        pushes.settle(state, state.time_us().max(WALL_EPOCH_US + self.queue.now().0));
        match pushes.owed.keys().next().filter(|(index, _)| *index <= state.push_cursor()) {
            Some((index, device)) => violated(format!(
                "a notification is lost: the push cursor is {}, but message {index} has not reached {device:?}",
                state.push_cursor()
            )),
            None => Ok(()),
        }
    }

    /// Whether no notification is owed.
    pub(crate) fn is_pushed(&mut self) -> bool {
        let Some(pushes) = &mut self.pushes else { return true };
        pushes.settle(&self.reference, WALL_EPOCH_US + self.queue.now().0);
        pushes.owed.is_empty()
    }
}
