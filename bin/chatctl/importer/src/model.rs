//! The contents of an export, independent of its format.

use std::sync::Arc;

use chat::{bots::cards::Card, import::ConversationKind};
use serde::{Deserialize, Serialize};

pub use crate::skipped::{Loss, Skipped};

/// The people and conversations of an export, in an order that depends only on its contents.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Directory {
    /// Every user, including bots and authors that only a message names.
    pub users: Vec<User>,
    /// Every conversation, each once.
    pub conversations: Vec<Conversation>,
    /// Whether the keys are names, which can change or pass to somebody else, instead of ids.
    pub keys_are_names: bool,
}

/// A position in [`Directory::users`].
pub type UserIndex = usize;
/// A position in [`Directory::conversations`].
pub type ConversationIndex = usize;

/// A user at the source.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct User {
    /// Identifies the user in the mapping: Slack's id, or Mattermost's username.
    pub key: String,
    /// The original username, which may be invalid in Holdfast.
    pub name: String,
    /// The original full name, or empty.
    pub display_name: String,
    /// The job title, of any length, or empty.
    pub job_title: String,
    /// The IANA name of the time zone, or empty.
    pub time_zone: String,
    /// The email address, or empty. The mapping shows it, and the cluster gets at most its hash.
    pub email: String,
    /// Whether it is a bot or an integration.
    pub is_bot: bool,
    /// Whether it is deactivated, a guest, or from another organization.
    pub suspended: bool,
    /// Set for a guest.
    pub guest: Option<Guest>,
}

/// The state of a guest at the source.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Guest {
    /// The guest can sign in.
    Active,
    /// The guest is deactivated, or from another organization.
    Inactive,
}

impl Guest {
    pub(crate) const fn new(is_inactive: bool) -> Self {
        if is_inactive { Self::Inactive } else { Self::Active }
    }
}

/// A conversation at the source.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Conversation {
    /// Identifies the conversation in the mapping: Slack's id, or Mattermost's `team/name`.
    pub key: String,
    /// Tells it apart from a conversation with the same key in another workspace. It is the same in every export.
    pub fingerprint: String,
    /// The kind.
    pub kind: ConversationKind,
    /// The original name, which may be invalid in Holdfast. Empty for direct and group messages.
    pub name: String,
    /// Mattermost's display name, or empty.
    pub title: String,
    /// The original topic or purpose, of any length.
    pub topic: String,
    /// The time of creation in microseconds since 1970, or 0 if it is unknown.
    pub created_us: u64,
    /// Whether it is archived.
    pub archived: bool,
    /// The members, sorted and each once. Every author in a direct conversation is one of them.
    pub members: Vec<UserIndex>,
    /// Set for a public channel that some of the export's people cannot read at the source.
    pub closed_team: Option<Arc<ClosedTeam>>,
}

/// An invite-only Mattermost team that lacks some of the export's people.
#[derive(Debug, Eq, PartialEq)]
pub struct ClosedTeam {
    /// The people in the team, sorted. Guests are left out, because they read only their own channels.
    pub people: Vec<UserIndex>,
    /// One of the active people outside the team.
    pub outsider: UserIndex,
}

/// The names in Holdfast, by position in the [`Directory`]. Mentions and channel links are rewritten to them.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Names {
    /// The usernames.
    pub users: Vec<String>,
    /// The channel names. A direct conversation has none, and neither has one that the mapping leaves out.
    pub conversations: Vec<Option<String>>,
}

/// A converted message. Parsers produce them in any deterministic order.
#[derive(Clone, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
pub struct Message {
    /// The conversation.
    pub conversation: ConversationIndex,
    /// Identifies the message in its conversation.
    pub id: u64,
    /// The author.
    pub author: UserIndex,
    /// The name under which a bot posted it: a valid display name, or empty.
    pub sender: String,
    /// The original time, in microseconds since 1970.
    pub time_us: u64,
    /// Markdown without control characters other than line feeds and tabs, of any length. It may be empty.
    pub text: String,
    /// The layout of `text`. A text with cards is within the limit of one message.
    pub cards: Vec<Card>,
    /// For a reply, the root of its thread, which the export may lack.
    pub root: Option<Root>,
    /// Whether a reply appears only in its thread.
    pub thread_only: bool,
    /// Whether it was edited.
    pub edited: bool,
    /// Whether it is the placeholder of a deleted root.
    pub deleted: bool,
    /// Whether it is pinned.
    pub pinned: bool,
    /// The reactions, each emoji once.
    pub reactions: Vec<Reaction>,
    /// The attachments, in order.
    pub files: Vec<File>,
}

impl Message {
    /// The number of reactions, one for each person.
    pub(crate) fn reaction_count(&self) -> u64 {
        self.reactions.iter().map(|reaction| reaction.users.len() as u64).sum()
    }
}

/// The root of a thread.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct Root {
    /// Its [`Message::id`].
    pub id: u64,
    /// Its [`Message::time_us`].
    pub time_us: u64,
}

/// The people who reacted to a message with one emoji.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct Reaction {
    /// A Unicode emoji, or `:name:` for a custom one. It passes [`chat::limits::reaction`].
    pub emoji: String,
    /// The people, each once.
    pub users: Vec<UserIndex>,
}

/// An attachment.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct File {
    /// The original name, which may be invalid in Holdfast.
    pub name: String,
    /// The media type that the export states, or empty.
    pub media_type: String,
    /// The size in bytes: the real one for a file in the archive, and otherwise the one that the export states.
    pub bytes: Option<u64>,
    /// The location of its content.
    pub content: FileContent,
}

/// The location of an attachment's content.
#[derive(Clone, Deserialize, Eq, PartialEq, Serialize)]
pub enum FileContent {
    /// In the archive, at this path.
    Archive(String),
    /// At this URL, which can contain a token and so must never be shown or stored.
    Download(String),
    /// Nowhere.
    Missing,
}

impl std::fmt::Debug for FileContent {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Archive(path) => f.debug_tuple("Archive").field(path).finish(),
            Self::Download(_) => f.write_str("Download(..)"),
            Self::Missing => f.write_str("Missing"),
        }
    }
}
