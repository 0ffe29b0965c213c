//! The owner lets messages, a deleted channel and a guest's access run out.
//!
//! Invariants:
//! - nothing ends early by the true time, except a guest's access by the error of correct clocks;
//! - everything that is due ends after the faults have healed.

use std::time::Duration;

use chat::{
    AccountId, Action, Body, CommandResponse, ConversationId, Registration, RetentionPolicy,
    SessionId, SetChannel, Setting, State, SystemAction, TeamAction, TokenHash,
    guests::GuestTerms,
    limits::{DAY_US, INVITE_USES_MAX, SECOND_US},
};
use election::NodeId;
use machine::duties::expiry::Expiry;

use super::{Checker, Session, Tasks, act, create_channel, register, runner::Simulated, send};
use crate::sim::{
    clock::WALL_SPREAD_US_MAX,
    event_loop::World,
    invariants::{Checked, Violation, violated},
    rng::Rng,
    trace::Trace,
};

/// The retention period, the undo period and the guest's stay.
const PERIOD_US: u64 = WALL_SPREAD_US_MAX + 6 * SECOND_US;
/// A retention period that outlasts the run, but not the error of a wrong clock.
const LONG_PERIOD_US: u64 = 900 * SECOND_US;
const SEND_PAUSE_US: u64 = 3 * SECOND_US;
const MEMBERS_INVITE: TokenHash = [0xed; 32];
const GUEST_INVITE: TokenHash = [0xee; 32];

#[derive(Clone, Copy, Debug)]
pub(super) enum Item {
    Message(ConversationId, u64),
    UndoPeriod(u64),
    Guest(AccountId),
    Token(u64),
}

impl Item {
    pub(super) fn has_ended(self, state: &State, owner: AccountId) -> bool {
        match self {
            Self::Message(id, seq) => {
                state.message_at(owner, id, seq).is_none_or(|it| it.body.is_none())
            }
            Self::UndoPeriod(id) => !state
                .pending_actions(owner, id - 1, 1)
                .is_ok_and(|it| it.iter().any(|it| it.id == id)),
            Self::Guest(id) => state.account(id).is_none_or(|it| it.suspended),
            Self::Token(id) => !state.is_session(owner, SessionId(id), 0),
        }
    }
}

#[derive(Debug, Default)]
pub(super) struct Deadlines {
    owner: Option<AccountId>,
    /// What has not ended yet, with the true time of its beginning and its period.
    items: Vec<(Item, u64, u64)>,
    send_at_us: u64,
    guest: Option<AccountId>,
    /// A team with guests has no open registration, so the clients need this.
    pub(super) members_invite: Option<TokenHash>,
}

impl Simulated for Expiry {
    fn new(tasks: &Tasks) -> Self {
        Self::new(tasks.uptime.clone(), Duration::ZERO)
    }

    fn serve(_: &mut World, _: NodeId, _: &Self::Request) -> Result<(), Violation> {
        Ok(())
    }
}

/// Whether a command of this duty can delete messages.
pub(super) const fn deletes(body: &Body) -> bool {
    matches!(body, Body::Tick(_) | Body::FileTick(_) | Body::System(SystemAction::EndUndoPeriod(_)))
}

fn keep(channel: &str, within_us: u64) -> Action {
    let (channel, keep) = (channel.into(), Some(RetentionPolicy::For { within_us }));
    let change =
        SetChannel { channel, keep, name: None, topic: None, archived: None, is_default: None };
    Action::Team(TeamAction::SetChannel(change))
}

impl Checker for Deadlines {
    fn command(&mut self, step: usize, owner: Session, rng: &mut Rng, now_us: u64) -> Option<Body> {
        self.owner = Some(owner.0);
        let action = match step {
            0 => create_channel("brief"),
            1 => keep("brief", PERIOD_US),
            2 => send("brief"),
            3 => create_channel("lasting"),
            4 => keep("lasting", LONG_PERIOD_US),
            5 => send("lasting"),
            6 => Action::Team(TeamAction::Set(Setting::UndoWithin { within_us: PERIOD_US })),
            7 => create_channel("doomed"),
            8 => Action::Team(TeamAction::DeleteChannel { channel: "doomed".into() }),
            9 => Action::Team(TeamAction::MakeInvite {
                token_hash: MEMBERS_INVITE,
                uses: INVITE_USES_MAX,
                lifetime_us: DAY_US,
                channels: Vec::new(),
            }),
            10 => Action::SetRegistration { registration: Registration::Invite },
            11 => Action::Team(TeamAction::MakeGuestInvite {
                token_hash: GUEST_INVITE,
                uses: 1,
                lifetime_us: DAY_US,
                channels: vec!["brief".into()],
                terms: GuestTerms { until_us: None },
            }),
            12 => return Some(register("visitor", Some(GUEST_INVITE), rng)),
            13 => Action::Team(TeamAction::SetGuestEnd {
                user: "visitor".into(),
                until_us: Some(now_us + PERIOD_US),
            }),
            _ => (self.send_at_us <= now_us).then(|| send("brief"))?,
        };
        Some(act(owner, action))
    }

    fn on_accepted(&mut self, step: usize, response: CommandResponse, state: &State, sent_us: u64) {
        self.send_at_us = sent_us + SEND_PAUSE_US;
        self.members_invite = (step >= 9).then_some(MEMBERS_INVITE);
        let item = match (step, response) {
            (_, CommandResponse::Sent { conversation, seq, .. }) => {
                Some(Item::Message(conversation, seq))
            }
            (_, CommandResponse::Registered { account, .. }) => {
                self.guest = Some(account);
                None
            }
            (13, _) => self.guest.map(Item::Guest),
            (8, _) => Some(Item::UndoPeriod(state.applied())),
            _ => None,
        };
        let period_us = if step == 5 { LONG_PERIOD_US } else { PERIOD_US };
        self.items.extend(item.map(|item| (item, sent_us, period_us)));
    }

    fn check(&mut self, state: &State, now_us: u64, trace: &mut Trace) -> Checked {
        let Some(owner) = self.owner else { return Ok(()) };
        for (item, since_us, period_us) in
            self.items.extract_if(.., |(item, ..)| item.has_ended(state, owner))
        {
            let lasted_us = now_us - since_us;
            let tolerance_us = if matches!(item, Item::Guest(_)) { WALL_SPREAD_US_MAX } else { 0 };
            if lasted_us + tolerance_us < period_us {
                return violated(format!(
                    "expiry: {item:?} ended after {lasted_us} of {period_us} us"
                ));
            }
            trace.count(match item {
                Item::Message(..) => "a message expired",
                Item::UndoPeriod(_) => "an undo period ended",
                Item::Guest(_) => "a guest's access ended",
                Item::Token(_) => "a token ended",
            });
        }
        Ok(())
    }

    fn owed(&self, _: &State) -> Option<String> {
        let due = self.items.iter().find(|(.., period_us)| *period_us == PERIOD_US);
        due.map(|(item, ..)| format!("{item:?} does not expire"))
    }
}
