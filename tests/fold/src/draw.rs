//! The values in commands. Most are valid and come from the state; a few are at or beyond a limit.
//!
//! The same seed makes the same choices in a later state. Repeating "create a channel with an unused name" therefore
//! creates more channels.

use chat::{
    AccountId, FileId, InviteId, MessageId, SessionId, State, Target, TokenHash, Window,
    email::{MailId, Purpose},
    limits::{DAY_US, NAME_BYTES_MAX, SECOND_US},
    sealed::Sealed,
    second_factor::{Code, CodeCheck},
};
use fastrand::Rng;

use crate::{
    commands::Kind,
    focus::{self, Focus, Known},
};

/// The entries that are searched for the actor's uploads.
const RECENT_ENTRIES: u64 = 24;
pub(crate) const OWNER_TOKEN: TokenHash = [0xff; 32];

pub(crate) struct Draw<'a> {
    pub(crate) state: &'a State,
    pub(crate) known: &'a Known,
    /// A mask of the variants that are much likelier for now, so that a few features meet often (swarm testing).
    pub(crate) favored: u64,
    pub(crate) focus: Focus,
    pub(crate) now_us: u64,
    pub(crate) rng: Rng,
    /// The variants chosen so far, outermost first.
    pub(crate) kinds: Vec<Kind>,
    /// The variants that must be chosen next, innermost first.
    pub(crate) path: Vec<Kind>,
}

/// A hash that can be derived again from the state, in place of a random one.
pub(crate) fn token(purpose: u8, number: u64) -> TokenHash {
    let mut hash = [purpose; 32];
    hash[..8].copy_from_slice(&number.to_le_bytes());
    hash
}

impl Draw<'_> {
    /// The index of the command's entry.
    pub(crate) const fn index(&self) -> u64 {
        self.state.applied() + 1
    }

    pub(crate) fn one_in(&mut self, count: u32) -> bool {
        self.rng.u32(..count) == 0
    }

    pub(crate) fn one_of<T, const N: usize>(&mut self, values: [T; N]) -> T {
        self.rng.choice(values).expect("there are values")
    }

    /// One of the first few values, or the default if there is none.
    pub(crate) fn any<T: Default>(&mut self, values: impl IntoIterator<Item = T>) -> T {
        values.into_iter().take(self.rng.usize(1..5)).last().unwrap_or_default()
    }

    pub(crate) fn maybe<T>(&mut self, draw: impl FnOnce(&mut Self) -> T) -> Option<T> {
        self.one_in(3).then(|| draw(self))
    }

    /// Returns `usual`, or rarely a neighbor or an extreme.
    pub(crate) fn about(&mut self, usual: u64) -> u64 {
        let odd = self.one_of([0, usual.wrapping_sub(1), usual.wrapping_add(1), u64::MAX]);
        if self.one_in(24) { odd } else { usual }
    }

    /// Returns `usual`, or rarely a length around a limit.
    pub(crate) fn length(&mut self, usual: usize, max: usize) -> usize {
        if self.one_in(24) { self.one_of([0, max, max + 1]) } else { usual }
    }

    pub(crate) fn list<T>(&mut self, max: usize, draw: impl Fn(&mut Self) -> T) -> Vec<T> {
        let usual = self.rng.usize(..4);
        (0..self.length(usual, max)).map(|_| draw(self)).collect()
    }

    pub(crate) fn text(&mut self, bytes_max: usize) -> String {
        match self.rng.u8(..48) {
            0 => self.one_of(["", " x", "a\0b", "a\nb", "\u{202e}é"]).into(),
            1 => "é".repeat(bytes_max / 2),
            2 => "x".repeat(bytes_max + self.rng.usize(..2)),
            3..12 => "text".into(),
            _ => format!("t{}", self.index()),
        }
    }

    /// A name for something new.
    pub(crate) fn name(&mut self) -> String {
        match self.rng.u8(..16) {
            0 => self.one_of(["", "Ann", "-", "all", "é"]).into(),
            1 => "n".repeat(NAME_BYTES_MAX + self.rng.usize(..2)),
            2 => format!("{:n>NAME_BYTES_MAX$}", self.index()),
            3 => self.user(),
            4 | 5 => self.channel(),
            _ => format!("n{}", self.index()),
        }
    }

    pub(crate) fn duration_us(&mut self) -> u64 {
        let usual = self.one_of([5 * SECOND_US, 60 * SECOND_US, DAY_US, 365 * DAY_US]);
        self.about(usual)
    }

    pub(crate) fn user(&self) -> String {
        self.any_name_of(self.focus.other)
    }

    /// One of the names that the account has had. It is the same throughout a command.
    fn any_name_of(&self, account: AccountId) -> String {
        let Some(current) = self.state.name(account) else { return String::new() };
        let choice = usize::try_from(self.index() % 4).unwrap_or_default();
        self.state.former_names(account).nth(choice).map_or(current, str::to_owned)
    }

    pub(crate) fn account(&mut self) -> AccountId {
        let any = focus::pick(&mut self.rng, &self.known.accounts, |_| true);
        let usual = self.one_of([self.focus.actor, self.focus.other, any, any]);
        AccountId(self.about(usual.0))
    }

    pub(crate) fn username(&mut self) -> String {
        let known = Some(self.account()).filter(|id| self.known.accounts.binary_search(id).is_ok());
        known.map(|id| self.any_name_of(id)).unwrap_or_default()
    }

    /// Usually an account that suits, and preferably the one in focus.
    pub(crate) fn user_where(&mut self, suits: fn(&State, AccountId) -> bool) -> String {
        let suits = |id| suits(self.state, id);
        let any = focus::pick(&mut self.rng.fork(), &self.known.accounts, suits);
        self.state
            .name(if suits(self.focus.other) { self.focus.other } else { any })
            .unwrap_or_default()
    }

    pub(crate) fn bot(&mut self) -> String {
        self.user_where(|state, id| state.bot_manager(id).is_some())
    }

    fn label(&self) -> String {
        self.state.label(self.focus.actor, self.focus.conversation).unwrap_or_default()
    }

    pub(crate) fn channel(&self) -> String {
        self.label().trim_start_matches('#').into()
    }

    pub(crate) fn target(&mut self) -> Target {
        if self.one_in(12) {
            Target::User(self.user())
        } else {
            Target::parse_lenient(&self.label())
        }
    }

    pub(crate) fn seq(&self) -> u64 {
        let Focus { actor, conversation, message, .. } = self.focus;
        let last =
            self.state.history(actor, conversation, Window::Newest, 1).map_or(1, |it| it.last);
        message.and_then(|at| at.checked_rem(last)).map_or(last, |at| at + 1)
    }

    pub(crate) fn message(&mut self) -> MessageId {
        let meta = self.state.message_at(self.focus.actor, self.focus.conversation, self.seq());
        MessageId(self.about(meta.map_or(0, |meta| meta.id.0)))
    }

    pub(crate) fn emoji(&mut self) -> String {
        match self.rng.u8(..8) {
            0 => format!(":{}:", self.emoji_name()),
            1..4 => format!("#{}", self.index()),
            _ => self.one_of(["👍", "❤", "❤\u{fe0f}", "\u{fe0f}", "word"]).into(),
        }
    }

    pub(crate) fn emoji_name(&mut self) -> String {
        if self.one_in(2) { "party".into() } else { self.name() }
    }

    /// The actor's recent uploads, newest first.
    pub(crate) fn uploads(&self) -> impl Iterator<Item = FileId> {
        let recent = (self.index().saturating_sub(RECENT_ENTRIES)..self.index()).rev().map(FileId);
        recent.filter(|id| self.state.upload(self.focus.actor, *id).is_some())
    }

    pub(crate) fn file(&mut self) -> FileId {
        let newest = self.uploads().next().unwrap_or_default();
        FileId(self.about(newest.0))
    }

    pub(crate) fn live_session(&self) -> Option<SessionId> {
        let Focus { actor, token, .. } = self.focus;
        token.or_else(|| Some(self.state.sessions(actor, self.now_us).last()?.id))
    }

    pub(crate) fn session(&mut self) -> SessionId {
        SessionId(self.about(self.live_session().unwrap_or_default().0))
    }

    pub(crate) fn generation(&mut self) -> u32 {
        let name = self.state.name(self.focus.actor).unwrap_or_default();
        self.state.password_hash(&name).map_or(0, |it| it.generation) + u32::from(self.one_in(24))
    }

    pub(crate) fn password_hash(&mut self) -> String {
        format!("${}", self.text(chat::limits::PASSWORD_HASH_BYTES_MAX - 1))
    }

    pub(crate) fn new_token(&mut self) -> TokenHash {
        token(b't', self.about(self.index()))
    }

    pub(crate) fn invite(&mut self) -> InviteId {
        let invites = self.state.open_invites(None, self.now_us);
        self.any(invites.iter().map(|invite| invite.id))
    }

    pub(crate) fn invite_token(&mut self) -> TokenHash {
        let InviteId(invite) = self.invite();
        let purpose = if self.state.mail(MailId(invite)).is_some() { b'm' } else { b't' };
        if self.one_in(16) { OWNER_TOKEN } else { token(purpose, invite) }
    }

    /// The token of a reset or claim link for the other account.
    pub(crate) fn link(&mut self) -> TokenHash {
        let other = self.focus.other;
        let mailed = self
            .mailed_token(Purpose::Reset(other))
            .or_else(|| self.mailed_token(Purpose::Claim(other)));
        mailed.unwrap_or_else(|| token(b'l', self.about(other.0)))
    }

    pub(crate) fn identity(&mut self) -> TokenHash {
        let Focus { actor, other, .. } = self.focus;
        token(b'i', self.one_of([actor.0, actor.0, other.0, self.index()]))
    }

    pub(crate) fn sealed(&mut self, bytes_max: usize) -> Sealed {
        let ciphertext = vec![7; self.length(16, bytes_max)];
        Sealed { key: [self.rng.u8(..2); 8], nonce: [self.rng.u8(..); 12], ciphertext }
    }

    pub(crate) fn code_for(&mut self, seed: Option<&Sealed>) -> CodeCheck {
        let now_us = self.about(self.now_us);
        let code = match self.rng.u8(..12) {
            0 => Code::Wrong,
            1 => Code::Recovery(token(b'r', self.index() % 12)),
            2 => Code::Rescue { issued_us: now_us },
            _ => Code::Totp(self.index()),
        };
        CodeCheck { seed: seed.map_or([0; 12], |seed| seed.nonce), now_us, code }
    }

    pub(crate) fn code(&mut self) -> Option<CodeCheck> {
        let code = self.code_for(self.state.second_factor(self.focus.actor).map(|it| &it.seed));
        (!self.one_in(12)).then_some(code)
    }
}
