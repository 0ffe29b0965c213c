//! The chat state at one log index: the fields that the features store, and the table of their checkpoint sections.
//!
//! Invariants:
//! - `tokens` maps exactly the tokens of all sessions to those sessions.
//! - An account is a member of exactly the conversations that it lists.
//! - `time_us` increases strictly with every command, and `applied` by one with every entry.
//! - A deleted message leaves nothing in the annotations except its thread membership and whether it is
//!   thread-only.

use alloc::{boxed::Box, string::String, sync::Arc};
use core::ops::{Bound, Deref, DerefMut};

use crate::{
    accounts::{self, Accounts, registration::Registration},
    acme::{self, AcmeRecord},
    api_tokens::{self, ApiTokens},
    apply::Entry,
    assistants,
    audit::{self, AuditEntry},
    avatars,
    bots::{self, outgoing::Webhook, slash_commands::SlashCommand},
    calls, channels,
    channels::{deletion::Tombstones, quota::Quotas},
    checkpoint::section::Section,
    cleanup::{self, Cleanup},
    closed_dms,
    conversations::Conversation,
    delivery::{self, StreamId},
    email::{self, Email},
    emoji,
    erasure::Erasure,
    export::{self, AuditedExport},
    files::{self, Files, images::Images},
    guests::{self, GuestEnd},
    hash,
    id::{AccountId, ConversationId, FileId, MessageId, SessionId, TokenHash},
    import::{self, Imported, Imports, claims::Claims},
    inbox,
    invites::{self, Invite},
    legal_hold::{self, LegalHold},
    level,
    limits::{LEVEL_2, STAMP_US_MAX},
    link_previews::{self, LinkPreviews},
    mentions::{self, Mentions},
    messages::store::Posts,
    moderation,
    name::Name,
    node_ids,
    notices::{self, Notices},
    notifications, offsite,
    outcome::Outcome,
    packed_set::PackedSet,
    password_resets::{self, ResetLink},
    persistent_map::Map,
    pins, preferences, profiles,
    profiles::Profile,
    push::{self, Push},
    reactions::{self, Reactions},
    request::RequestId,
    reset_notices::{self, ResetNotices},
    retention::{self, ChannelRetention},
    saved,
    scheduled::{self, store::Schedules},
    second_factor::{self, Enrollment, SecondFactor},
    sessions, settings,
    settings::Settings,
    sso::{self, Identities, SsoSignup},
    team::{self, TeamNames},
    threads::{self, Threads},
    uncertain_time::{self, UncertainTimes},
    undo::{self, Undo},
    uptime::{self, UptimeTable},
    user_groups::{self, UserGroups},
};

/// The initial configuration, before the first entry.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub struct Genesis {
    /// SHA-256 of the token that makes its bearer the owner, once.
    pub owner_token_hash: Option<TokenHash>,
    /// The initial registration policy. It does not apply to the owner.
    pub registration: Registration,
}

/// The state's position in the log. Only this module can move it.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) struct Position {
    applied: u64,
    time_us: u64,
    hash: u64,
}

/// The chat at one index of the log.
///
/// Account deletion, backups and point-in-time reads each match this struct without `..`, so that a new field does not
/// compile until all three have decided what happens to it.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct State {
    pub(crate) position: Position,
    /// The feature level at this index. It is stored in the log's configurations, not in checkpoints.
    pub(crate) level: u16,
    /// The highest feature level that the data has reached, which survives a restore. It is recorded from
    /// [`LEVEL_15`](crate::limits::LEVEL_15) on.
    pub(crate) reached_level: Option<u16>,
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
    /// By the hash of their token.
    pub(crate) invites: Map<TokenHash, Invite>,
    /// Password-reset links by the hash of their token, at most one per account.
    pub(crate) resets: Map<TokenHash, ResetLink>,
    /// Only non-empty profiles are stored.
    pub(crate) profiles: Map<AccountId, Profile>,
    pub(crate) preferences: Map<(AccountId, String), String>,
    /// The conversation of each saved message.
    pub(crate) saved: Map<(AccountId, MessageId), ConversationId>,
    pub(crate) default_channels: Map<ConversationId, ()>,
    /// Conversations that have their own retention, or in which retention has deleted messages.
    pub(crate) retention: Map<ConversationId, ChannelRetention>,
    /// The audit log, by record id.
    pub(crate) audit: Map<u64, AuditEntry>,
    pub(crate) files: Files,
    pub(crate) images: Images,
    pub(crate) quotas: Quotas,
    pub(crate) tombstones: Tombstones,
    pub(crate) team_names: TeamNames,
    pub(crate) acme: Arc<AcmeRecord>,
    pub(crate) delivery_cursors: Map<StreamId, u64>,
    /// The manager of each bot that is not deleted.
    pub(crate) bots: Map<AccountId, AccountId>,
    pub(crate) api_tokens: ApiTokens,
    /// Outgoing webhooks by bot.
    pub(crate) webhooks: Map<AccountId, Webhook>,
    pub(crate) slash_commands: Map<String, SlashCommand>,
    pub(crate) second_factors: Map<AccountId, SecondFactor>,
    pub(crate) enrollments: Map<AccountId, Enrollment>,
    pub(crate) identities: Identities,
    pub(crate) sso_signup: SsoSignup,
    pub(crate) push: Push,
    pub(crate) imports: Imports,
    pub(crate) claims: Claims,
    /// The index of each channel's last rename; `None` until renames are recorded.
    pub(crate) renames: Option<Map<ConversationId, u64>>,
    pub(crate) notices: Notices,
    pub(crate) user_groups: UserGroups,
    /// The end of each account's last pause of notifications.
    pub(crate) pauses: Map<AccountId, u64>,
    pub(crate) abouts: Map<AccountId, profiles::about::About>,
    pub(crate) call_url: String,
    pub(crate) link_previews: LinkPreviews,
    pub(crate) scheduled: Schedules,
    pub(crate) undo: Undo,
    pub(crate) guest_ends: Map<AccountId, GuestEnd>,
    pub(crate) uncertain_times: UncertainTimes,
    pub(crate) uptime: UptimeTable,
    pub(crate) email: Email,
    pub(crate) bot_clients: Map<AccountId, bots::sockets::BotClient>,
    pub(crate) highest_node_id: u64,
    pub(crate) offsite: Arc<offsite::Offsite>,
    pub(crate) directory_entries: Map<AccountId, sso::directory_entry::StoredEntry>,
    pub(crate) reset_notices: ResetNotices,
    pub(crate) cleanup: Cleanup,
    pub(crate) legal_hold: LegalHold,
    /// The filters of each export in the audit log that had any, by the id of its record. They are dropped with it.
    pub(crate) audited_exports: Map<u64, AuditedExport>,
}

impl State {
    /// The state before the first entry.
    #[must_use]
    pub fn new(genesis: Genesis) -> Self {
        Self {
            position: Position { applied: 0, time_us: 0, hash: hash::START },
            level: 0,
            reached_level: None,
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
            invites: Map::new(),
            resets: Map::new(),
            profiles: Map::new(),
            preferences: Map::new(),
            saved: Map::new(),
            default_channels: Map::new(),
            retention: Map::new(),
            audit: Map::new(),
            files: Files::default(),
            images: Images::default(),
            quotas: Quotas::default(),
            tombstones: Tombstones::default(),
            team_names: TeamNames::default(),
            acme: Arc::default(),
            delivery_cursors: Map::new(),
            bots: Map::new(),
            api_tokens: ApiTokens::default(),
            webhooks: Map::new(),
            slash_commands: Map::new(),
            second_factors: Map::new(),
            enrollments: Map::new(),
            identities: Identities::default(),
            sso_signup: SsoSignup::default(),
            push: Push::default(),
            imports: Imports::default(),
            claims: Claims::default(),
            renames: None,
            notices: Notices::default(),
            user_groups: UserGroups::default(),
            pauses: Map::new(),
            abouts: Map::new(),
            call_url: String::new(),
            link_previews: LinkPreviews::default(),
            scheduled: Schedules::default(),
            undo: Undo::default(),
            guest_ends: Map::new(),
            uncertain_times: UncertainTimes::default(),
            uptime: UptimeTable::default(),
            email: Email::default(),
            bot_clients: Map::new(),
            highest_node_id: 0,
            offsite: Arc::default(),
            directory_entries: Map::new(),
            reset_notices: ResetNotices::default(),
            cleanup: Cleanup::default(),
            legal_hold: LegalHold::default(),
            audited_exports: Map::new(),
        }
    }

    /// An empty state at index `applied`, to be filled from a checkpoint.
    pub(crate) fn resumed(applied: u64, time_us: u64, hash: u64) -> Self {
        Self { position: Position { applied, time_us, hash }, ..Self::new(Genesis::default()) }
    }

    /// Skips an entry that is not a command.
    ///
    /// # Panics
    /// If `index` is not the next index.
    pub fn skip(&mut self, index: u64) {
        assert!(index == self.position.applied + 1, "entries are applied in order, each once");
        self.position.applied = index;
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

    /// The index of the last entry.
    #[must_use]
    pub const fn applied(&self) -> u64 {
        self.position.applied
    }

    /// Log time: that of the last command, in microseconds since 1970.
    #[must_use]
    pub const fn time_us(&self) -> u64 {
        self.position.time_us
    }

    /// The running hash over the indexes and outcomes of all commands. Two nodes that applied the
    /// same entries have the same.
    #[must_use]
    pub const fn hash(&self) -> u64 {
        self.position.hash
    }

    /// The name of the first field in which two states differ. `None` exactly if they are equal.
    #[must_use]
    pub fn first_difference(&self, other: &Self) -> Option<&'static str> {
        self.differences(other).next()
    }

    /// The names of the fields in which two states differ.
    pub fn differences(&self, other: &Self) -> impl Iterator<Item = &'static str> {
        macro_rules! compare {
            ($($field:ident)+) => {{
                // Without `..`, a field that is missing below does not compile.
                let Self { $($field),+ } = self;
                [$((*$field != other.$field).then_some(stringify!($field))),+].into_iter().flatten()
            }};
        }
        compare! {
            position level reached_level floor owner_token registration erasure accounts
            conversations channels directs tokens swept settings invites resets profiles preferences
            saved default_channels retention audit files images quotas tombstones team_names acme
            delivery_cursors bots api_tokens webhooks slash_commands second_factors enrollments
            identities sso_signup push imports claims renames notices user_groups pauses scheduled
            undo guest_ends email bot_clients uncertain_times abouts call_url link_previews uptime
            highest_node_id offsite directory_entries reset_notices cleanup legal_hold audited_exports
        }
    }

    /// Starts applying a command: advances the index and log time.
    pub(crate) fn begin(&mut self, index: u64, stamp_us: u64) -> Entry {
        self.skip(index);
        let stamp_us = stamp_us.min(STAMP_US_MAX);
        self.position.time_us = stamp_us.max(self.position.time_us + 1);
        let clock_us = if self.level < LEVEL_2 { self.position.time_us } else { stamp_us };
        Entry { index, time_us: self.position.time_us, clock_us, is_batch: false }
    }

    /// Finishes applying a command: updates the running hash.
    pub(crate) fn end(&mut self, entry: Entry, outcome: &Outcome) {
        if entry.clock_us < entry.time_us {
            self.erasure.cap_deletion_times(entry.clock_us);
        }
        self.position.hash = hash::continued(self.position.hash, &(self.position.applied, outcome));
    }
}

/// The optional data of a conversation's messages. It is stored separately, so that plain messages cost nothing
/// extra, and allocated on first write, because most conversations have none.
#[derive(Clone, Debug, Default)]
pub(crate) struct Annotations(Option<Box<AnnotationData>>);

#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(crate) struct AnnotationData {
    pub(crate) reactions: Reactions,
    pub(crate) mentions: Mentions,
    pub(crate) threads: Threads,
    /// The pinned messages by `seq`, at most [`PINS_MAX`](crate::limits::PINS_MAX).
    pub(crate) pins: Map<u64, ()>,
    /// Attachments by `seq` and position, at most [`FILES_PER_MESSAGE_MAX`](crate::limits::FILES_PER_MESSAGE_MAX)
    /// per message. May refer to expired files.
    pub(crate) files: Map<(u64, u8), FileId>,
    pub(crate) imported: Imported,
    /// The `seq` of each message that an assistant posted.
    pub(crate) by_assistant: PackedSet<1>,
}

pub(crate) static NO_ANNOTATIONS: AnnotationData = AnnotationData {
    reactions: Reactions::new(),
    mentions: Mentions::new(),
    threads: Threads::new(),
    pins: Map::new(),
    files: Map::new(),
    imported: Imported { upto: 0, is_locked: false },
    by_assistant: PackedSet::new(),
};

impl AnnotationData {
    /// A message's attachments in order, including expired ones.
    pub(crate) fn files_of(&self, seq: u64) -> impl Iterator<Item = FileId> {
        let from = self.files.after(Bound::Included(&(seq, 0)));
        from.take_while(move |((of, _), _)| *of == seq).map(|(_, file)| *file)
    }
}

impl Annotations {
    /// Builds the indexes that a checkpoint does not store.
    pub(crate) fn index(&mut self, posts: &Posts) {
        if let Some(data) = &mut self.0 {
            data.mentions.index();
            data.threads.index(posts);
        }
    }

    /// Removes the data of a deleted message.
    pub(crate) fn forget(&mut self, seq: u64) {
        let Some(data) = &mut self.0 else { return };
        let attachments = data.files_of(seq).count();
        let AnnotationData { reactions, mentions, threads, pins, files, by_assistant, imported: _ } =
            &mut **data;
        reactions.forget(seq);
        mentions.forget(seq);
        threads.forget(seq);
        pins.remove(&seq);
        by_assistant.remove([seq]);
        for at in (0..).take(attachments) {
            files.remove(&(seq, at));
        }
    }
}

impl Deref for Annotations {
    type Target = AnnotationData;

    fn deref(&self) -> &AnnotationData {
        self.0.as_deref().unwrap_or(&NO_ANNOTATIONS)
    }
}

impl DerefMut for Annotations {
    fn deref_mut(&mut self) -> &mut AnnotationData {
        self.0.get_or_insert_default()
    }
}

impl PartialEq for Annotations {
    fn eq(&self, other: &Self) -> bool {
        **self == **other
    }
}

impl Eq for Annotations {}

/// All checkpoint sections that this build knows, by ascending tag. A new one is appended with the next tag.
pub(crate) const SECTIONS: &[Section] = &[
    invites::INVITES,
    password_resets::RESETS,
    profiles::PROFILES,
    audit::AUDIT,
    channels::settings::DEFAULT_CHANNELS,
    channels::settings::ARCHIVED,
    moderation::MODERATORS,
    accounts::roles::SUSPENDED,
    sessions::RENEWED_SESSIONS,
    preferences::PREFERENCES,
    channels::group_dm::GROUPS,
    settings::RETENTION,
    retention::CHANNEL_RETENTION,
    reactions::EMOJI,
    reactions::REACTIONS,
    mentions::MENTIONS,
    threads::THREADS,
    pins::PINS,
    saved::SAVED,
    files::checkpoint::LIMITS,
    files::checkpoint::FILES,
    files::checkpoint::CHUNKS,
    files::checkpoint::ATTACHED,
    avatars::AVATARS,
    emoji::CUSTOM_EMOJI,
    password_resets::RESET_ISSUERS,
    retention::CAPPED_RETENTION,
    channels::quota::CHANNEL_CREATORS,
    channels::quota::MEMBER_ADDERS,
    channels::deletion::TOMBSTONE_NAMES,
    channels::deletion::TOMBSTONE_MEMBERS,
    files::checkpoint::UPLOAD_METADATA,
    threads::collapsed::THREAD_ONLY,
    threads::follows::FOLLOWS,
    sessions::devices::DEVICES,
    team::TEAM_NAME,
    team::AUDITED_TEAM_NAMES,
    acme::ACME,
    delivery::DELIVERY_CURSORS,
    bots::BOTS,
    api_tokens::API_TOKENS,
    bots::outgoing::WEBHOOKS,
    bots::slash_commands::SLASH_COMMANDS,
    settings::SWITCHES,
    second_factor::SECOND_FACTORS,
    second_factor::ENROLLMENTS,
    sso::IDENTITIES,
    sso::SSO_SIGNUP,
    sessions::verified::VERIFIED_SESSIONS,
    push::PUSH,
    push::SUBSCRIPTIONS,
    import::checkpoint::RUNNING,
    import::checkpoint::ACCOUNTS,
    import::checkpoint::CONVERSATIONS,
    import::checkpoint::IMPORTED,
    import::checkpoint::FINISHED,
    import::claims::CLAIMS,
    channels::renames::RENAMES,
    inbox::MARKED_UNREAD,
    notices::NOTICES,
    notices::ADDITIONS,
    channels::titles::TITLES,
    reactions::ORDER,
    import::sources::ACCOUNTS,
    import::sources::CONVERSATIONS,
    user_groups::USER_GROUPS,
    mentions::MENTIONED_GROUPS,
    channels::announcements::ANNOUNCEMENTS,
    notifications::PAUSES,
    scheduled::store::SCHEDULED,
    scheduled::store::RESTORED,
    level::REACHED_LEVEL,
    scheduled::store::SESSIONS,
    undo::checkpoint::PERIOD,
    undo::checkpoint::PENDING,
    undo::checkpoint::MEMBERS,
    undo::checkpoint::FOLLOWS,
    scheduled::repeat::REPEATS,
    guests::GUEST_INVITES,
    guests::GUEST_ENDS,
    email::checkpoint::ADDRESSES,
    email::checkpoint::MAILS,
    sso::recheck::GRANTS,
    bots::sockets::BOT_CLIENTS,
    uncertain_time::UNCERTAIN_TIMES,
    sso::last_check::LAST_CHECKS,
    email::checkpoint::FAILURES,
    link_previews::checkpoint::SCOPE,
    link_previews::checkpoint::QUEUE,
    link_previews::checkpoint::SHOWN,
    calls::CALL_URL,
    profiles::about::ABOUTS,
    uptime::ROWS,
    uptime::CONFIRMED_DATE,
    undo::checkpoint::PENDING_PERIODS,
    invites::INVITE_TIMES,
    undo::checkpoint::AHEAD_ID,
    email::alerts::LAST_ALERT,
    closed_dms::CLOSED_DMS,
    assistants::ASSISTANT_POSTS,
    node_ids::HIGHEST_NODE_ID,
    offsite::OFFSITE,
    sso::moves::SUSPENSIONS,
    sso::directory_entry::DIRECTORY_ENTRIES,
    accounts::usernames::USERNAMES,
    undo::checkpoint::ABANDONED,
    reset_notices::RESET_NOTICES,
    reset_notices::ENDED_TOKENS,
    email::checkpoint::INVITED_ADDRESSES,
    sso::recheck::OLD_TOKENS_ISSUER,
    cleanup::ERASURES,
    cleanup::FILE_CURSOR,
    cleanup::ORPHANED_FILES,
    legal_hold::LEGAL_HOLD,
    legal_hold::KEPT_VERSIONS,
    export::AUDITED_EXPORTS,
    scheduled::repeat::LAST_POSTS,
];
