//! The commands of an import.

use alloc::{string::String, vec::Vec};

use serde::{Deserialize, Serialize};

use crate::{
    bots::cards::Card,
    command::class::{Class, NONE, RESERVE},
    export::ExportQuery,
    id::{AccountId, ConversationId, FileId, SessionId, TokenHash},
    limits::{COMMAND_BYTES_MAX, LEVEL_13, LEVEL_17, LEVEL_19, REACTIONS_MAX, TOPIC_BYTES_MAX},
    profiles::about::SetAbout,
};

/// Accounts that one step adds as members, or as the people behind a reaction.
pub const STEP_ACCOUNTS_MAX: usize = 1_000;

const _: () = assert!(
    STEP_ACCOUNTS_MAX * 10 + TOPIC_BYTES_MAX + 1024 <= COMMAND_BYTES_MAX,
    "the longest conversation step fits a command"
);
const _: () = assert!(REACTIONS_MAX <= STEP_ACCOUNTS_MAX, "one emoji needs only one step");

/// The importer's SHA-256 of the archive, the mapping and the converter's version. Equal digests give equal steps.
pub type ArchiveDigest = [u8; 32];

/// An import: the index of the entry that began it.
#[derive(Clone, Copy, Debug, Deserialize, Eq, Ord, PartialEq, PartialOrd, Serialize)]
pub struct ImportId(pub u64);

/// An owner's action on imports and exports. New variants are appended.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub enum ImportAction {
    /// Begin an import, or resume the running one with this digest.
    Begin {
        /// Identifies the sequence of steps.
        digest: ArchiveDigest,
    },
    /// End the running import early. What it has imported stays, and its conversations are unlocked.
    Abandon,
    /// Give each of these accounts a claim link, which replaces its earlier one. Claimed and suspended accounts are
    /// ignored.
    IssueClaimLinks {
        /// Each account with the SHA-256 of its link's token.
        links: Vec<(AccountId, TokenHash)>,
    },
    /// Record an export of the team in the audit log. A node streams the export only after this is accepted.
    RecordExport {
        /// Whether it includes other people's private conversations.
        private: bool,
    },
    /// Set job titles and time zones during an import. Accounts that are not unclaimed are ignored. This is no step,
    /// so that an unfinished import of an earlier release keeps its step numbers.
    SetProfiles {
        /// At most [`IMPORTED_PROFILES_MAX`](crate::import::IMPORTED_PROFILES_MAX).
        profiles: Vec<(AccountId, SetAbout)>,
    },
    /// Record an export with filters, or with deleted content.
    RecordQueriedExport {
        /// Whether it includes other people's private conversations.
        private: bool,
        /// The filters.
        query: ExportQuery,
    },
}

impl ImportAction {
    pub(crate) const fn class(&self) -> Class {
        match self {
            Self::Begin { .. } => Class(LEVEL_13, NONE),
            Self::Abandon => Class(LEVEL_13, RESERVE),
            Self::IssueClaimLinks { .. } => Class(LEVEL_13, NONE),
            // People save content before they delete it.
            Self::RecordExport { .. } => Class(LEVEL_13, RESERVE),
            Self::SetProfiles { .. } => Class(LEVEL_17, NONE),
            Self::RecordQueriedExport { .. } => Class(LEVEL_19, RESERVE),
        }
    }
}

/// A step with its position and its caller.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct ImportStep {
    /// The owner who imports.
    pub account: AccountId,
    /// The owner's login session.
    pub session: SessionId,
    /// The import.
    pub import: ImportId,
    /// The step's position in the import, from 0.
    pub number: u64,
    /// The step.
    pub step: Step,
}

/// One step of an import. New variants are appended.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub enum Step {
    /// Create an account, or select an existing one.
    Account(NewAccount),
    /// Create a locked conversation, or lock an empty one.
    Conversation(NewConversation),
    /// Add more members to a locked channel.
    Members {
        /// The channel.
        conversation: ConversationId,
        /// At most [`STEP_ACCOUNTS_MAX`].
        accounts: Vec<AccountId>,
    },
    /// Append a message to a locked conversation.
    Message(NewMessage),
    /// Add reactions with one emoji to a message of a locked conversation.
    Reactions {
        /// The conversation.
        conversation: ConversationId,
        /// The message's sequence number.
        seq: u64,
        /// A Unicode emoji, or `:name:` for a custom emoji, which need not exist.
        emoji: String,
        /// At most [`STEP_ACCOUNTS_MAX`].
        accounts: Vec<AccountId>,
    },
    /// Unlock a conversation. [`Finish`](Self::Finish) unlocks all others, but in a single entry.
    Unlock {
        /// The conversation.
        conversation: ConversationId,
    },
    /// End the import.
    Finish,
}

/// An imported account. It has the member role and no password.
#[derive(Clone, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
pub struct NewAccount {
    /// The username. A taken one gets a suffix: see [`free_name`](crate::import::free_name).
    pub name: String,
    /// The display name, or empty.
    pub display_name: String,
    /// Select the existing account of this name instead, and leave it unchanged.
    pub merge: bool,
    /// Whether the account is suspended.
    pub suspended: bool,
    /// Whether it is a bot, which the importing owner then manages.
    pub is_bot: bool,
}

/// The kind of an imported conversation.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub enum ConversationKind {
    /// A public channel.
    Public,
    /// A private channel.
    Private,
    /// A group DM. It becomes a private channel unless it has 3 to [`GROUP_MAX`](crate::limits::GROUP_MAX) members.
    Group,
    /// A direct conversation of one or two accounts. It becomes a private channel if they already have messages.
    Direct,
}

/// An imported conversation.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct NewConversation {
    /// The kind.
    pub kind: ConversationKind,
    /// The channel's name, which a direct conversation needs too in case it becomes a channel. A taken one gets a
    /// suffix.
    pub name: String,
    /// The topic.
    pub topic: String,
    /// The original time of creation. A time ahead of log time is lowered to it.
    pub created_us: u64,
    /// Whether the channel is archived.
    pub archived: bool,
    /// Whether a public channel takes the place of an existing public channel of its name. An empty one is reused.
    /// Any other is renamed to `NAME-old`, and passes on its members and its role as a default channel.
    pub replace: bool,
    /// The first members, at most [`STEP_ACCOUNTS_MAX`].
    pub members: Vec<AccountId>,
}

/// An imported message.
#[derive(Clone, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
pub struct NewMessage {
    /// The conversation.
    pub conversation: ConversationId,
    /// The sequence number that the message must get.
    pub seq: u64,
    /// The author, who need not be a member.
    pub author: AccountId,
    /// The original time. It must be after that of the previous message, and not ahead of log time.
    pub time_us: u64,
    /// The body. Without a body and files, the message is a deleted one, such as the root of a thread.
    pub text: String,
    /// The cards that lay out the body.
    pub cards: Vec<Card>,
    /// The sequence number of the message that this one replies to.
    pub reply_to: Option<u64>,
    /// Whether a reply appears only in its thread.
    pub thread_only: bool,
    /// Whether it was edited at its source.
    pub edited: bool,
    /// Whether it is pinned.
    pub pinned: bool,
    /// The mentioned accounts. Only the first [`MENTIONS_MAX`](crate::limits::MENTIONS_MAX) count.
    pub mentions: Vec<AccountId>,
    /// Everybody in the conversation is mentioned.
    pub everyone: bool,
    /// The importer's complete uploads, which are then counted against the author.
    pub files: Vec<FileId>,
}
