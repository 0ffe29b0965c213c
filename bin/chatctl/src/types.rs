//! The JSON types of the HTTP API and the WebSocket.
//!
//! Unknown response fields are ignored, or preserved for display, so that an older client works with a newer node.

mod file;
mod search;
mod team;

use std::{collections::BTreeMap, fmt, str::FromStr};

use serde::{Deserialize, Deserializer, Serialize, Serializer, ser::SerializeStruct};
use serde_json::{Map, Value};
use uuid::Uuid;

pub use self::{
    file::Attachment,
    search::{Found, SearchQuery},
    team::{Audited, Invitation, Person, ResetLink, TeamEmoji, Usage},
};
pub(crate) use self::{file::FileQuota, team::Preferences};
use crate::ClientError;

/// A message's recipient: a user or a channel.
#[derive(Clone, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub enum Target {
    /// A direct conversation with this user, written `@name`.
    User(String),
    /// A channel, written `#name`.
    Channel(String),
}

impl Target {
    /// The path of the conversation under `/v1`.
    pub(crate) fn path(&self) -> [&str; 2] {
        match self {
            Self::User(name) => ["direct", name],
            Self::Channel(name) => ["channels", name],
        }
    }
}

impl fmt::Display for Target {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::User(name) => write!(f, "@{name}"),
            Self::Channel(name) => write!(f, "#{name}"),
        }
    }
}

impl FromStr for Target {
    type Err = ClientError;

    fn from_str(text: &str) -> Result<Self, ClientError> {
        let text = chat::plain::word(text);
        if let Some(name) = text.strip_prefix('@') {
            return checked_name(name).map(Self::User);
        }
        if let Some(name) = text.strip_prefix('#') {
            return checked_name(name).map(Self::Channel);
        }
        let name = if chat::limits::name(text).is_ok() { text } else { "name" };
        Err(ClientError::usage_hint(
            format!("{text:?} is neither a user nor a channel"),
            format!("write @{name} for a user and '#{name}', quoted, for a channel"),
        ))
    }
}

/// Validates a name and converts it to lowercase.
pub(crate) fn checked_name(name: &str) -> Result<String, ClientError> {
    chat::limits::name(name).map_err(|_invalid| {
        let place = chat::plain::invalid_name_character(name).map_or(String::new(), |it| format!(": {it}"));
        ClientError::usage_hint(
            format!("{name:?} is not a valid name{place}"),
            "a name is 1 to 32 letters (a-z), digits, dots, underscores or hyphens, and starts with a letter \
             or digit",
        )
    })
}

/// Log indexes are encoded as decimal strings; plain numbers are accepted too.
pub(crate) mod decimal {
    use super::{Deserialize, Deserializer, Serializer};

    #[derive(Deserialize)]
    #[serde(untagged)]
    enum Either {
        Text(String),
        Number(u64),
    }

    pub(crate) fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<u64, D::Error> {
        match Either::deserialize(from)? {
            Either::Text(text) => text.parse().map_err(serde::de::Error::custom),
            Either::Number(number) => Ok(number),
        }
    }

    pub(crate) fn serialize<S: Serializer>(id: &u64, into: S) -> Result<S::Ok, S::Error> {
        into.serialize_str(&id.to_string())
    }

    pub(crate) mod option {
        use super::{Deserialize, Deserializer, Either};

        pub(crate) fn deserialize<'de, D: Deserializer<'de>>(
            from: D,
        ) -> Result<Option<u64>, D::Error> {
            match Option::<Either>::deserialize(from)? {
                None => Ok(None),
                Some(Either::Number(number)) => Ok(Some(number)),
                Some(Either::Text(text)) => {
                    text.parse().map(Some).map_err(serde::de::Error::custom)
                }
            }
        }
    }
}

/// The rule for registering new accounts.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize, clap::ValueEnum)]
#[serde(rename_all = "lowercase")]
pub enum Registration {
    /// Everyone.
    Open,
    /// People with an invite.
    Invite,
    /// No one.
    Closed,
}

impl fmt::Display for Registration {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Open => "open",
            Self::Invite => "invite",
            Self::Closed => "closed",
        })
    }
}

/// Cluster-wide settings.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct Settings {
    /// The rule for registering new accounts.
    pub registration: Registration,
    /// Deadline in seconds for erasing a deleted message's body from all files.
    pub erase_within: u64,
}

/// A message as its reader sees it.
#[derive(Clone, Debug, Deserialize, PartialEq)]
pub struct Message {
    /// Its log index: unique and increasing across the cluster.
    #[serde(deserialize_with = "decimal::deserialize")]
    pub id: u64,
    /// `#channel`, or `@user` for the other participant of a direct conversation.
    pub conversation: String,
    /// Its gapless sequence number in the conversation.
    pub seq: u64,
    /// The author's username, or `deleted user`. Empty if both the account and the message are deleted. 0.1.0 nodes
    /// omit it for deleted messages.
    #[serde(default)]
    pub author: String,
    /// The author's display name, if set.
    #[serde(default)]
    pub author_name: Option<String>,
    /// The timestamp, in RFC 3339 with microseconds. 0.1.0 nodes omit it for deleted messages.
    #[serde(default)]
    pub time: String,
    /// The message body; `None` if deleted.
    #[serde(default)]
    pub text: Option<String>,
    /// Whether the text was changed after it was sent.
    #[serde(default)]
    pub edited: bool,
    /// Whether it was deleted.
    #[serde(default)]
    pub deleted: bool,
    /// The message it replies to.
    #[serde(default, deserialize_with = "decimal::option::deserialize")]
    pub reply_to: Option<u64>,
    /// The reactions, each with the users who added it.
    #[serde(default)]
    pub reactions: BTreeMap<String, Vec<String>>,
    /// The mentioned usernames; `all` means everyone.
    #[serde(default)]
    pub mentions: Vec<String>,
    /// The number of direct and indirect replies.
    #[serde(default)]
    pub replies: u64,
    /// The sequence number of its thread's root message.
    #[serde(default)]
    pub thread: Option<u64>,
    /// Whether it is pinned to its conversation.
    #[serde(default)]
    pub pinned: bool,
    /// The attachments.
    #[serde(default)]
    pub files: Vec<Attachment>,
    /// The number of expired attachments.
    #[serde(default)]
    pub files_gone: u64,
    /// The request id; present only in the response to a send.
    #[serde(default)]
    pub request_id: Option<Uuid>,
}

impl Serialize for Message {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut out = serializer.serialize_struct("Message", 17)?;
        out.serialize_field("id", &self.id.to_string())?;
        out.serialize_field("conversation", &self.conversation)?;
        out.serialize_field("seq", &self.seq)?;
        if self.deleted {
            for (key, value) in [("author", &self.author), ("time", &self.time)] {
                if !value.is_empty() {
                    out.serialize_field(key, value)?;
                }
            }
            out.serialize_field("deleted", &true)?;
            out.serialize_field("text", &None::<String>)?;
            if self.replies > 0 {
                out.serialize_field("replies", &self.replies)?;
            }
            return out.end();
        }
        out.serialize_field("author", &self.author)?;
        if let Some(name) = &self.author_name {
            out.serialize_field("author_name", name)?;
        }
        out.serialize_field("time", &self.time)?;
        out.serialize_field("text", &self.text)?;
        out.serialize_field("edited", &self.edited)?;
        out.serialize_field("reply_to", &self.reply_to.map(|id| id.to_string()))?;
        out.serialize_field("reactions", &self.reactions)?;
        if !self.mentions.is_empty() {
            out.serialize_field("mentions", &self.mentions)?;
        }
        if self.replies > 0 {
            out.serialize_field("replies", &self.replies)?;
        }
        if let Some(thread) = self.thread {
            out.serialize_field("thread", &thread)?;
        }
        if self.pinned {
            out.serialize_field("pinned", &true)?;
        }
        if !self.files.is_empty() {
            out.serialize_field("files", &self.files)?;
        }
        if self.files_gone > 0 {
            out.serialize_field("files_gone", &self.files_gone)?;
        }
        if let Some(request_id) = &self.request_id {
            out.serialize_field("request_id", request_id)?;
        }
        out.end()
    }
}

/// An account as others see it.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
pub struct User {
    /// The name.
    pub name: String,
    /// `owner`, `admin` or `member`.
    #[serde(default)]
    pub role: String,
    /// Whether the account was deleted.
    #[serde(default)]
    pub deleted: bool,
}

/// The response to a registration or login. Its `Debug` output hides the token.
#[derive(Clone, Deserialize, PartialEq)]
pub struct LoginResponse {
    /// The logged-in user.
    pub user: User,
    /// The bearer token.
    pub token: String,
    /// The session's expiry time.
    #[serde(default)]
    pub expires: Option<String>,
    /// Unread messages at login.
    #[serde(default)]
    pub unread: Option<u64>,
}

impl fmt::Debug for LoginResponse {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("LoginResponse")
            .field("user", &self.user)
            .field("expires", &self.expires)
            .field("unread", &self.unread)
            .finish_non_exhaustive()
    }
}

/// The current user's account.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
pub struct Me {
    /// The name.
    pub name: String,
    /// `owner`, `admin` or `member`.
    pub role: String,
    /// Unread messages.
    #[serde(default)]
    pub unread: u64,
    /// Additional fields.
    #[serde(flatten)]
    pub more: Map<String, Value>,
}

/// A session of the current user.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
pub struct Login {
    /// Its id.
    #[serde(deserialize_with = "decimal::deserialize", serialize_with = "decimal::serialize")]
    pub id: u64,
    /// The login time.
    #[serde(default)]
    pub opened: String,
    /// The expiry time.
    #[serde(default)]
    pub expires: String,
    /// Whether this is the requesting session.
    #[serde(default)]
    pub current: bool,
}

/// One page of a list.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
pub struct Page<T> {
    /// The items of this page.
    pub items: Vec<T>,
    /// The cursor of the next page (pass it as `after`), or `None` at the end.
    #[serde(default)]
    pub next: Option<String>,
}

/// A channel.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
pub struct Channel {
    /// The name, without `#`.
    pub name: String,
    /// Whether only its members can see it.
    #[serde(default)]
    pub private: bool,
    /// The topic.
    #[serde(default)]
    pub topic: Option<String>,
    /// Additional fields.
    #[serde(flatten)]
    pub more: Map<String, Value>,
}

/// A conversation in the inbox.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
pub struct Conversation {
    /// `#channel` or `@user`.
    pub conversation: String,
    /// Unread messages from other users.
    #[serde(default)]
    pub unread: u64,
    /// Unread messages that mention the reader.
    #[serde(default)]
    pub mentions: u64,
    /// The newest message.
    #[serde(default)]
    pub last: Option<Message>,
    /// The `seq` up to which it was read.
    #[serde(default)]
    pub read_upto: u64,
    /// Additional fields, such as its id and the participants of a group DM.
    #[serde(flatten)]
    pub more: Map<String, Value>,
}

/// A page of a conversation, in ascending `seq` order.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
pub struct History {
    /// The messages.
    pub items: Vec<Message>,
    /// The `seq` of the first item.
    #[serde(default)]
    pub first: Option<u64>,
    /// The `seq` of the last item.
    #[serde(default)]
    pub last: Option<u64>,
    /// Whether older ones exist.
    #[serde(default)]
    pub more_before: bool,
    /// Whether newer ones exist.
    #[serde(default)]
    pub more_after: bool,
}

/// The cluster as one of its nodes sees it.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
pub struct ClusterStatus {
    /// The cluster's name.
    pub cluster: String,
    /// The leader's id, when one is known.
    #[serde(default)]
    pub leader: Option<u64>,
    /// The newest term.
    #[serde(default)]
    pub term: u64,
    /// `majority`, `pair`, `armed`, `fenced` or `solo`.
    #[serde(default)]
    pub mode: String,
    /// The feature level that all nodes support; `None` if the node does not report it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub level: Option<u16>,
    /// The maximal sets of voters whose simultaneous failure is currently tolerated.
    #[serde(default)]
    pub survives: Vec<Vec<u64>>,
    /// Every node of the config.
    #[serde(default)]
    pub nodes: Vec<NodeStatus>,
    /// Additional fields.
    #[serde(flatten)]
    pub more: Map<String, Value>,
}

/// One node of [`ClusterStatus`]. Fields may be `None` for an unreachable node.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
pub struct NodeStatus {
    /// Its id.
    pub id: u64,
    /// `leader`, `follower`, `candidate`, `learner` or `absent`.
    #[serde(default)]
    pub role: String,
    /// Whether the responding node can reach it.
    #[serde(default)]
    pub reachable: bool,
    /// Its commit index.
    #[serde(default)]
    pub commit: Option<u64>,
    /// The last index applied to its state.
    #[serde(default)]
    pub applied: Option<u64>,
    /// The last entry on its disk.
    #[serde(default)]
    pub durable: Option<u64>,
    /// Entries behind the leader.
    #[serde(default)]
    pub lag: Option<u64>,
    /// Its software version.
    #[serde(default)]
    pub version: Option<String>,
    /// The public address of its API.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub client: Option<String>,
    /// Additional fields.
    #[serde(flatten)]
    pub more: Map<String, Value>,
}

/// The state of one node at one index.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
pub struct StateHash {
    /// The index.
    pub index: u64,
    /// The running hash of the state as of that index, in hex.
    pub hash: String,
}

/// The `error` object of an error response.
#[derive(Clone, Debug, Default, Deserialize, PartialEq, Serialize)]
pub struct FailureBody {
    /// The stable code.
    pub code: String,
    /// The error message.
    #[serde(default)]
    pub message: String,
    /// The suggested fix.
    #[serde(default)]
    pub hint: Option<String>,
}

impl FailureBody {
    /// Converts to a [`ClientError`]; the status is 0 for a WebSocket frame.
    pub(crate) fn refusal(self, status: u16) -> ClientError {
        let message = if self.message.is_empty() { self.code.clone() } else { self.message };
        ClientError::Refused { status, code: self.code, message, hint: self.hint }
    }
}

/// The type of a WebSocket frame.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq)]
#[serde(rename_all = "lowercase")]
pub enum EventKind {
    /// The subscription is established, starting at the cursor.
    Ready,
    /// A new message.
    Message,
    /// A message was edited.
    Edited,
    /// A message was deleted.
    Deleted,
    /// A reaction was added or removed.
    Reaction,
    /// A read marker moved.
    Read,
    /// A membership changed.
    Member,
    /// A channel changed.
    Channel,
    /// An account was deleted.
    Account,
    /// The cluster changed.
    Cluster,
    /// Events other than messages may have been missed.
    Resync,
    /// A send was acknowledged.
    Sent,
    /// A send failed.
    Failed,
    /// The node is closing the connection with an error.
    Error,
    /// A frame type that this version does not know.
    #[serde(other)]
    Other,
}

/// One frame from a node.
#[derive(Clone, Debug, Deserialize, PartialEq)]
pub struct Event {
    /// The frame type.
    #[serde(rename = "type")]
    pub kind: EventKind,
    /// The cursor from which a subscription resumes after this event.
    #[serde(default, deserialize_with = "decimal::option::deserialize")]
    pub cursor: Option<u64>,
    /// The affected message.
    #[serde(default)]
    pub message: Option<Message>,
    /// For `account`: the username.
    #[serde(default)]
    pub user: Option<String>,
    /// For `account`: whether its messages were erased.
    #[serde(default)]
    pub erased: bool,
    /// For `sent` and `failed`: the send's request id.
    #[serde(default)]
    pub request_id: Option<Uuid>,
    /// For `failed` and `error`: the reason.
    #[serde(default)]
    pub error: Option<FailureBody>,
    /// For `failed`: whether to retry with the same id.
    #[serde(default)]
    pub retry: bool,
    /// Additional fields.
    #[serde(flatten)]
    pub more: Map<String, Value>,
}
