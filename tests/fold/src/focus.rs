//! The people and the place that a few consecutive commands share, so that they build on each other.

use chat::{AccountId, ConversationId, Role, SessionId, State};
use fastrand::Rng;

/// Most picks are among this many of the oldest or newest ids, so that they meet also in a large state.
const FAVORITES: usize = 6;
/// The attempts to pick a suitable id before any will do.
const PICKS_MAX: usize = 12;

#[derive(Clone, Copy, Debug)]
pub(crate) struct Focus {
    pub(crate) actor: AccountId,
    /// The API token or hook to use in place of a session.
    pub(crate) token: Option<SessionId>,
    pub(crate) other: AccountId,
    pub(crate) conversation: ConversationId,
    /// Selects a message of the conversation; `None` is the newest.
    pub(crate) message: Option<u64>,
}

impl Focus {
    /// Moves to what the last entry has created.
    pub(crate) fn follow(&mut self, state: &State) {
        let index = state.applied();
        if state.has_conversation(ConversationId(index)) {
            self.conversation = ConversationId(index);
        }
        if state.name(AccountId(index)).is_some() {
            self.other = AccountId(index);
        }
    }
}

/// The part of the focus that moves on with each repetition of a command.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Varied {
    Nothing,
    Actor,
    Other,
    Conversation,
    Message,
}

impl Varied {
    pub(crate) const ALL: [Self; 5] =
        [Self::Nothing, Self::Actor, Self::Other, Self::Conversation, Self::Message];
}

/// The accounts and conversations that have existed, oldest first.
#[derive(Debug, Default)]
pub(crate) struct Known {
    pub(crate) accounts: Vec<AccountId>,
    pub(crate) conversations: Vec<ConversationId>,
}

impl Known {
    /// Adds what the last entry has created.
    pub(crate) fn update(&mut self, state: &State) {
        let index = state.applied();
        if state.name(AccountId(index)).is_some() {
            self.accounts.push(AccountId(index));
        }
        if state.has_conversation(ConversationId(index)) {
            self.conversations.push(ConversationId(index));
        }
    }

    pub(crate) fn focus(&self, state: &State, lead: usize, rng: &mut Rng) -> Focus {
        let role =
            [Role::Owner, Role::Admin, Role::Member, Role::Member, Role::Guest][rng.usize(..5)];
        let can_act =
            |id| state.has_password(id) && state.account(id).is_some_and(|it| !it.suspended);
        let mut actor = pick(rng, &self.accounts, |id| {
            state.account(id).is_some_and(|it| it.role == role) && can_act(id)
        });
        if rng.bool() {
            actor = self.accounts.get(lead).copied().filter(|id| can_act(*id)).unwrap_or(actor);
        }
        let mut token = None;
        if rng.u8(..8) == 0
            && let Some((account, id)) = rng.choice(tokens(state, actor))
        {
            (actor, token) = (account, Some(id));
        }
        let is_any = rng.u8(..6) == 0;
        let conversation =
            pick(rng, &self.conversations, |id| is_any || state.is_member(actor, id));
        let other =
            pick(rng, &self.accounts, |id| is_any || (id != actor && !state.is_deleted(id)));
        Focus { actor, token, other, conversation, message: rng.bool().then(|| rng.u64(..)) }
    }

    pub(crate) fn vary(&self, mut focus: Focus, varied: Varied, round: usize) -> Focus {
        match varied {
            Varied::Nothing => {}
            Varied::Actor => focus.actor = cycle(&self.accounts, round),
            Varied::Other => focus.other = cycle(&self.accounts, round),
            Varied::Conversation => focus.conversation = cycle(&self.conversations, round),
            Varied::Message => focus.message = Some(round as u64),
        }
        focus
    }
}

/// Some tokens, hooks and slash commands, with the accounts that they act as.
fn tokens(state: &State, reader: AccountId) -> Vec<(AccountId, SessionId)> {
    let tokens = state.api_tokens(reader, SessionId(0), FAVORITES, 0).into_iter();
    let hooks = state.hooks(reader, SessionId(0), FAVORITES).into_iter().flatten();
    let named = tokens.map(|it| (it.bot, it.id)).chain(hooks.map(|it| (Some(it.bot), it.id)));
    let account = |bot: Option<String>| state.undeleted_account(&bot?);
    let commands = state.slash_commands().take(1).map(|(_, it)| (it.bot, it.id));
    named.map(|(bot, id)| (account(bot).unwrap_or(reader), id)).chain(commands).collect()
}

pub(crate) fn pick<T: Copy + Default>(rng: &mut Rng, all: &[T], suits: impl Fn(T) -> bool) -> T {
    let mut next = || match rng.u8(..4) {
        0 => cycle(all, rng.usize(..)),
        1 => cycle(all, all.len().saturating_sub(rng.usize(1..=FAVORITES))),
        _ => cycle(all, rng.usize(..FAVORITES)),
    };
    (0..PICKS_MAX).map(|_| next()).find(|id| suits(*id)).unwrap_or_else(next)
}

fn cycle<T: Copy + Default>(all: &[T], at: usize) -> T {
    at.checked_rem(all.len()).map(|at| all[at]).unwrap_or_default()
}
