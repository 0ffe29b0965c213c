//! The chat state at one log index.
//!
//! Invariants:
//! - `tokens` maps exactly the tokens of all sessions to those sessions.
//! - An account is a member of exactly the conversations that it lists.
//! - `time_us` increases strictly with every command, and `applied` by one with every entry.

use alloc::sync::Arc;

use crate::{
    account::{Account, Accounts, Registration},
    apply::Entry,
    conversation::Conversation,
    erasure::Erasure,
    files::Files,
    hash,
    id::{AccountId, ConversationId, SessionId, TokenHash},
    images::Images,
    limits::{CLOCKS_LEVEL, STAMP_US_MAX},
    name::Name,
    outcome::Outcome,
    persistent_map::Map,
    quota::Quotas,
    request::RequestId,
    setting::Settings,
    team::Team,
    tombstone::Tombstones,
};

/// The initial configuration, before the first entry.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub struct Genesis {
    /// SHA-256 of the token that makes its bearer the owner, once.
    pub owner_token_hash: Option<TokenHash>,
    /// The initial registration policy. It does not apply to the owner.
    pub registration: Registration,
}

/// The chat at one index of the log.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct State {
    applied: u64,
    time_us: u64,
    hash: u64,
    /// The feature level at this index. It is stored in the log's configurations, not in checkpoints.
    pub(crate) level: u16,
    /// The greatest request id that any account has evicted.
    pub(crate) floor: Option<RequestId>,
    /// None once it is used.
    pub(crate) owner_token: Option<TokenHash>,
    pub(crate) registration: Registration,
    pub(crate) erasure: Erasure,
    pub(crate) accounts: Accounts,
    pub(crate) conversations: Map<ConversationId, Arc<Conversation>>,
    pub(crate) channels: Map<Name, ConversationId>,
    /// By both ids, the lower first.
    pub(crate) directs: Map<(AccountId, AccountId), ConversationId>,
    pub(crate) tokens: Map<TokenHash, (AccountId, SessionId)>,
    /// The account that was swept last.
    pub(crate) swept: AccountId,
    pub(crate) settings: Settings,
    pub(crate) team: Team,
    pub(crate) files: Files,
    pub(crate) images: Images,
    pub(crate) quotas: Quotas,
    pub(crate) tombstones: Tombstones,
}

impl State {
    /// The state before the first entry.
    #[must_use]
    pub fn new(genesis: Genesis) -> Self {
        Self {
            applied: 0,
            time_us: 0,
            hash: hash::START,
            level: 0,
            floor: None,
            owner_token: genesis.owner_token_hash,
            registration: genesis.registration,
            erasure: Erasure::new(),
            accounts: Accounts::default(),
            conversations: Map::new(),
            channels: Map::new(),
            directs: Map::new(),
            tokens: Map::new(),
            swept: AccountId::default(),
            settings: Settings::default(),
            team: Team::default(),
            files: Files::default(),
            images: Images::default(),
            quotas: Quotas::default(),
            tombstones: Tombstones::default(),
        }
    }

    /// An empty state at index `applied`, to be filled from a checkpoint.
    pub(crate) fn resumed(applied: u64, time_us: u64, hash: u64) -> Self {
        Self { applied, time_us, hash, ..Self::new(Genesis::default()) }
    }

    /// Skips an entry that is not a command.
    ///
    /// # Panics
    /// If `index` is not the next index.
    pub fn skip(&mut self, index: u64) {
        assert!(index == self.applied + 1, "entries are applied in order, each once");
        self.applied = index;
    }

    /// Applies a checkpoint entry. Every node then takes a checkpoint of the resulting state.
    ///
    /// # Panics
    /// If `index` is not the next index.
    pub fn pass_checkpoint(&mut self, index: u64) {
        self.skip(index);
        self.erasure.pass_checkpoint();
    }

    /// The leader timestamp by which a checkpoint is needed to erase deleted content in time, or `None` if no
    /// erasure is pending.
    #[must_use]
    pub fn checkpoint_due_us(&self) -> Option<u64> {
        self.erasure.due_us()
    }

    /// Removes all sessions and password-reset links. Used for backups, so that a restore cannot revive a session
    /// that has since ended.
    #[must_use]
    pub fn without_sessions(mut self) -> Self {
        self.tokens = Map::new();
        self.accounts.end_sessions();
        self.team.resets = Map::new();
        self
    }

    /// Removes all attachments, for a smaller backup. Messages show them as expired. Avatars and custom emoji stay.
    #[must_use]
    pub fn without_files(mut self) -> Self {
        self.files = Files::with(self.files.limits);
        self
    }

    /// The index of the last entry.
    #[must_use]
    pub const fn applied(&self) -> u64 {
        self.applied
    }

    /// Log time: that of the last command, in microseconds since 1970.
    #[must_use]
    pub const fn time_us(&self) -> u64 {
        self.time_us
    }

    /// The running hash over the indexes and outcomes of all commands. Two nodes that applied the
    /// same entries have the same.
    #[must_use]
    pub const fn hash(&self) -> u64 {
        self.hash
    }

    /// Starts applying a command: advances the index and log time.
    pub(crate) fn begin(&mut self, index: u64, stamp_us: u64) -> Entry {
        self.skip(index);
        let stamp_us = stamp_us.min(STAMP_US_MAX);
        self.time_us = stamp_us.max(self.time_us + 1);
        let clock_us = if self.level < CLOCKS_LEVEL { self.time_us } else { stamp_us };
        Entry { index, time_us: self.time_us, clock_us }
    }

    /// Finishes applying a command: updates the running hash.
    pub(crate) fn end(&mut self, entry: Entry, outcome: &Outcome) {
        if entry.clock_us < entry.time_us {
            self.erasure.cap_deletion_times(entry.clock_us);
        }
        self.hash = hash::continued(self.hash, &(self.applied, outcome));
    }

    /// Whether the account is neither deleted nor suspended.
    pub(crate) fn is_active(&self, id: AccountId) -> bool {
        self.accounts.get(id).is_some_and(|account| !account.deleted && !account.suspended)
    }

    /// An account that is known to exist, because the state refers to it.
    pub(crate) fn account_known(&self, id: AccountId) -> &Account {
        match self.accounts.get(id) {
            Some(account) => account,
            None => unreachable!("account {id} is referred to and so exists"),
        }
    }

    pub(crate) fn account_known_mut(&mut self, id: AccountId) -> &mut Account {
        match self.accounts.get_mut(id) {
            Some(account) => account,
            None => unreachable!("account {id} is referred to and so exists"),
        }
    }

    /// A conversation that is known to exist, because the state refers to it.
    pub(crate) fn conversation_known(&self, id: ConversationId) -> &Conversation {
        match self.conversations.get(&id) {
            Some(conversation) => conversation,
            None => unreachable!("conversation {id} is referred to and so exists"),
        }
    }

    pub(crate) fn conversation_known_mut(&mut self, id: ConversationId) -> &mut Conversation {
        match self.conversations.get_mut(&id) {
            Some(conversation) => Arc::make_mut(conversation),
            None => unreachable!("conversation {id} is referred to and so exists"),
        }
    }
}
