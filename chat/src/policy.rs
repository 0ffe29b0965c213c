//! Policy rules: limits and invariants that every command keeps, but that the code does not need in order to run.
//!
//! The checkpoint loader ignores them. A bug that breaks one does so on every node, and none could start again if
//! the loader refused the state. The fold generator checks them instead, and `cluster verify` reports them.
//!
//! The rules of accounts and conversations are here. Each checkpoint section has its own.

use alloc::{format, string::String, vec::Vec};
use core::fmt;

use crate::{
    checkpoint::section::{conversations, sessions},
    conversations::Kind,
    id::{AccountId, ConversationId, FileId, InviteId, MessageId, SessionId},
    limits::{self, ACCESS_TOKENS_MAX, TOKENS_PER_SESSION_MAX},
    state::{SECTIONS, State},
};

/// Maximum number of violations that one check returns.
pub const VIOLATIONS_MAX: usize = 100;

/// A broken policy rule. It contains no names, message text or secrets.
#[derive(Clone, Debug, Eq, PartialEq)]
#[non_exhaustive]
pub struct Violation {
    /// The checkpoint section that stores the data, such as `moderators`.
    pub section: &'static str,
    /// The name of the fault, such as `guest_moderator`.
    pub rule: &'static str,
    /// The ids involved, such as `conversation 9, account 4`. Empty for a rule about the whole team.
    pub ids: String,
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.section, self.rule)?;
        if self.ids.is_empty() { Ok(()) } else { write!(f, " ({})", self.ids) }
    }
}

/// The ids in a violation. No text implements this, so none can reach a report.
pub(crate) trait Ids: Copy {
    fn describe(self) -> String;
}

macro_rules! ids {
    ($($type:ty => $label:literal,)+) => {
        $(impl Ids for $type {
            fn describe(self) -> String {
                format!("{} {self}", $label)
            }
        })+
    };
}

ids! {
    AccountId => "account",
    ConversationId => "conversation",
    FileId => "file",
    InviteId => "invite",
    MessageId => "message",
    SessionId => "session",
    u64 => "entry",
}

impl Ids for () {
    fn describe(self) -> String {
        String::new()
    }
}

impl<A: Ids, B: Ids> Ids for (A, B) {
    fn describe(self) -> String {
        format!("{}, {}", self.0.describe(), self.1.describe())
    }
}

/// Collects the violations of one check.
pub(crate) struct Policy {
    section: &'static str,
    violations: Vec<Violation>,
}

impl Policy {
    /// Records a violation under the name `rule`, unless the condition holds.
    pub(crate) fn require(&mut self, ids: impl Ids, rule: &'static str, holds: bool) {
        if !holds && self.violations.len() < VIOLATIONS_MAX {
            self.violations.push(Violation { section: self.section, rule, ids: ids.describe() });
        }
    }

    /// Returns [`require`](Self::require) for these ids.
    pub(crate) fn about(&mut self, ids: impl Ids) -> impl FnMut(&'static str, bool) {
        move |rule, holds| self.require(ids, rule, holds)
    }

    /// Checks a limit of the whole team.
    pub(crate) fn limit(&mut self, count: usize, max: usize) {
        self.require((), "too_many", count <= max);
    }
}

impl State {
    /// The first [`VIOLATIONS_MAX`] broken policy rules. Each is the result of a bug.
    ///
    /// Takes time in proportion to the state, and does not copy it.
    #[must_use]
    pub fn policy_violations(&self) -> Vec<Violation> {
        let mut policy = Policy { section: "head", violations: Vec::new() };
        check_head(self, &mut policy);
        policy.section = "accounts";
        check_accounts(self, &mut policy);
        policy.section = "conversations";
        check_conversations(self, &mut policy);
        for section in SECTIONS {
            policy.section = section.name;
            (section.check)(self, &mut policy);
        }
        policy.violations
    }
}

fn check_head(State { erasure, .. }: &State, policy: &mut Policy) {
    let deletions = erasure.followed_by_one_us.into_iter().chain(erasure.followed_by_none_us);
    policy.require((), "invalid_period", limits::erase_within(erasure.within_us).is_ok());
    policy.require((), "deletion_order", deletions.is_sorted());
}

fn check_accounts(state: &State, policy: &mut Policy) {
    for (id, account) in state.accounts.iter() {
        let mut require = policy.about(id);
        if account.deleted {
            require("not_erased", account.password_hash.is_empty() && account.hidden.len() == 0);
        } else {
            require("invalid_password_hash", limits::is_password_hash(&account.password_hash));
        }
        let opened = account.sessions.values().map(|session| session.opened_us);
        require("session_order", opened.is_sorted_by(|one, next| one < next));
    }
    for (id, session) in sessions(state) {
        let mut require = policy.about(id);
        require("token_count", (1..=TOKENS_PER_SESSION_MAX).contains(&session.tokens.len()));
        require("access_token_count", session.access().len() <= ACCESS_TOKENS_MAX);
    }
}

fn check_conversations(state: &State, policy: &mut Policy) {
    for (id, conversation) in conversations(state) {
        for (&account, member) in conversation.members.iter() {
            let mut require = policy.about((id, account));
            require("deleted_account", state.is_undeleted(account));
            require("future_index", member.joined <= state.applied());
        }
        let mut require = policy.about(id);
        require("newer_than_message", conversation.posts.get(1).is_none_or(|it| it.index >= id.0));
        match &conversation.kind {
            Kind::Channel(channel) => {
                require("invalid_topic", limits::topic(&channel.topic).is_ok());
                require("future_time", channel.created_us <= state.time_us());
            }
            &Kind::Direct(low, high) => {
                let people = if low == high { &[low][..] } else { &[low, high] };
                let undeleted = people.iter().filter(|id| !state.is_deleted(**id));
                require("other_members", conversation.members.keys().eq(undeleted));
                let ordinals = [low, high].map(|id| state.account_known(id).ordinal);
                let mut posts = conversation.posts.after(0);
                require("other_author", posts.all(|post| ordinals.contains(&post.author)));
            }
        }
    }
}
