//! The JSON types of requests and responses, which are the public API contract. Ids are decimal strings, and times
//! are RFC 3339 with microseconds. A request with an unknown field is rejected.

mod avatar_emoji;
mod cluster;
mod file;
mod message;
mod search;
mod settings;
mod team;

use chat::{AccountPage, AccountView, ChannelView, FileId, MemberPage, MessageId};
use serde::{Deserialize, Serialize};
#[cfg(test)]
use utoipa::{IntoParams, ToSchema};

pub(super) use self::{
    avatar_emoji::*, cluster::*, file::*, message::*, search::*, settings::*, team::*,
};
#[cfg(test)]
use super::schema::{
    Attachments, Caption, DecimalId, Glob, Label, Limit, Name, Password, Role, Seq, Target, Text,
    Time, Token, Topic, Uuid7,
};
pub(super) use crate::clock::utc::rfc3339;
use crate::service::{self, Account, Draft, HistoryPage};

/// The request body of `POST /v1/register`.
#[derive(Deserialize)]
#[cfg_attr(test, derive(ToSchema))]
#[serde(deny_unknown_fields)]
pub(super) struct Register {
    #[cfg_attr(test, schema(value_type = Name))]
    pub(super) name: String,
    #[cfg_attr(test, schema(value_type = Password))]
    pub(super) password: String,
    #[cfg_attr(test, schema(value_type = Option<Token>))]
    pub(super) invite: Option<String>,
}

/// The request body of `POST /v1/login`.
#[derive(Deserialize)]
#[cfg_attr(test, derive(ToSchema))]
#[serde(deny_unknown_fields)]
pub(super) struct Login {
    #[cfg_attr(test, schema(value_type = Name))]
    pub(super) name: String,
    #[cfg_attr(test, schema(value_type = Password))]
    pub(super) password: String,
}

/// The request body of `DELETE /v1/me`.
#[derive(Deserialize)]
#[cfg_attr(test, derive(ToSchema))]
#[serde(deny_unknown_fields)]
pub(super) struct DeleteAccount {
    #[cfg_attr(test, schema(value_type = Password))]
    pub(super) password: String,
    #[serde(default)]
    pub(super) erase_messages: bool,
}

/// The request body of `PUT /v1/me/password`.
#[derive(Deserialize)]
#[cfg_attr(test, derive(ToSchema))]
#[serde(deny_unknown_fields)]
pub(super) struct SetPassword {
    #[cfg_attr(test, schema(value_type = Password))]
    pub(super) password: String,
    #[cfg_attr(test, schema(value_type = Password))]
    pub(super) new_password: String,
}

/// The request body of `POST /v1/channels`.
#[derive(Deserialize)]
#[cfg_attr(test, derive(ToSchema))]
#[serde(deny_unknown_fields)]
pub(super) struct CreateChannel {
    #[cfg_attr(test, schema(value_type = Name))]
    pub(super) name: String,
    #[serde(default)]
    pub(super) private: bool,
    #[serde(default)]
    #[cfg_attr(test, schema(value_type = Topic))]
    pub(super) topic: String,
}

/// The request body of `POST /v1/channels/{name}/invites`.
#[derive(Deserialize)]
#[cfg_attr(test, derive(ToSchema))]
#[serde(deny_unknown_fields)]
pub(super) struct Invite {
    #[cfg_attr(test, schema(value_type = Name))]
    pub(super) user: String,
}

/// The request body of `POST /v1/messages`.
#[derive(Deserialize)]
#[cfg_attr(test, derive(ToSchema))]
#[serde(deny_unknown_fields)]
pub(super) struct SendMessage {
    #[cfg_attr(test, schema(value_type = Target))]
    pub(super) to: String,
    #[cfg_attr(test, schema(value_type = Caption))]
    pub(super) text: String,
    #[cfg_attr(test, schema(value_type = Option<DecimalId>))]
    pub(super) reply_to: Option<Id>,
    #[cfg_attr(test, schema(value_type = Option<Uuid7>))]
    pub(super) after_request: Option<String>,
    /// The ids of the attached files. With attachments, the text may be empty.
    #[serde(default)]
    #[cfg_attr(test, schema(value_type = Attachments))]
    pub(super) files: Vec<Id>,
}

/// The request body of `PATCH /v1/messages/{id}`.
#[derive(Deserialize)]
#[cfg_attr(test, derive(ToSchema))]
#[serde(deny_unknown_fields)]
pub(super) struct EditMessage {
    #[cfg_attr(test, schema(value_type = Text))]
    pub(super) text: String,
}

/// The request body for marking a conversation as read.
#[derive(Deserialize)]
#[cfg_attr(test, derive(ToSchema))]
#[serde(deny_unknown_fields)]
#[cfg_attr(test, schema(as = Mark))]
pub(super) struct MarkRead {
    #[cfg_attr(test, schema(value_type = Seq))]
    pub(super) upto: u64,
}

/// Query parameters for listing by name, with an optional pattern.
#[derive(Deserialize)]
#[cfg_attr(test, derive(IntoParams))]
#[serde(deny_unknown_fields)]
#[cfg_attr(test, into_params(parameter_in = Query))]
pub(super) struct Listing {
    #[serde(rename = "match")]
    #[cfg_attr(test, param(value_type = Option<Glob>))]
    pub(super) glob: Option<String>,
    #[cfg_attr(test, param(value_type = Option<Name>))]
    pub(super) after: Option<String>,
    #[cfg_attr(test, param(value_type = Option<Limit>))]
    pub(super) limit: Option<usize>,
    #[serde(rename = "consistency")]
    #[cfg_attr(test, param(ignore))]
    _consistency: Option<String>,
}

impl Listing {
    /// Returns the requested pattern, or `*`.
    pub(super) fn pattern(&self) -> &str {
        self.glob.as_deref().unwrap_or("*")
    }
}

/// Pagination parameters for listing by name.
#[derive(Deserialize)]
#[cfg_attr(test, derive(IntoParams))]
#[serde(deny_unknown_fields)]
#[cfg_attr(test, into_params(parameter_in = Query))]
pub(super) struct Paging {
    /// Return only names after this one.
    #[cfg_attr(test, param(value_type = Option<Name>))]
    pub(super) after: Option<String>,
    #[cfg_attr(test, param(value_type = Option<Limit>))]
    pub(super) limit: Option<usize>,
    #[cfg_attr(test, param(ignore))]
    #[serde(rename = "consistency")]
    _consistency: Option<String>,
}

/// The query of a read that accepts only `consistency`.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct ReadQuery {
    #[serde(rename = "consistency")]
    _consistency: Option<String>,
}

/// The query of a route that accepts no parameters.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct EmptyQuery {}

/// Pagination parameters for conversations and saved messages.
#[derive(Deserialize)]
#[cfg_attr(test, derive(IntoParams))]
#[serde(deny_unknown_fields)]
#[cfg_attr(test, into_params(parameter_in = Query))]
pub(super) struct InboxQuery {
    #[cfg_attr(test, param(value_type = Option<DecimalId>))]
    pub(super) after: Option<u64>,
    #[cfg_attr(test, param(value_type = Option<Limit>))]
    pub(super) limit: Option<usize>,
    #[serde(rename = "consistency")]
    #[cfg_attr(test, param(ignore))]
    _consistency: Option<String>,
}

/// Query parameters for a conversation's history.
#[derive(Deserialize)]
#[cfg_attr(test, derive(IntoParams))]
#[serde(deny_unknown_fields)]
#[cfg_attr(test, into_params(parameter_in = Query))]
pub(super) struct HistoryQuery {
    /// Return messages before this `seq`. Use only one of `before`, `after` and `around`.
    #[cfg_attr(test, param(value_type = Option<Seq>))]
    pub(super) before: Option<u64>,
    /// Return messages after this `seq`. Use only one of `before`, `after` and `around`.
    #[cfg_attr(test, param(value_type = Option<Seq>))]
    pub(super) after: Option<u64>,
    /// Return the message with this `seq` and its neighbours. Use only one of `before`, `after` and `around`.
    #[cfg_attr(test, param(value_type = Option<Seq>))]
    pub(super) around: Option<u64>,
    /// Return only the thread that contains this `seq`: its first message and all direct and nested replies.
    /// Deleted replies are omitted.
    #[cfg_attr(test, param(value_type = Option<Seq>))]
    pub(super) thread: Option<u64>,
    #[cfg_attr(test, param(value_type = Option<Limit>))]
    pub(super) limit: Option<usize>,
    #[serde(rename = "consistency")]
    #[cfg_attr(test, param(ignore))]
    _consistency: Option<String>,
}

/// Subscription options for a client that authenticates by header instead of `Hello`.
#[derive(Deserialize)]
#[cfg_attr(test, derive(IntoParams))]
#[serde(deny_unknown_fields)]
#[cfg_attr(test, into_params(parameter_in = Query))]
pub(super) struct EventsQuery {
    #[cfg_attr(test, param(value_type = Option<DecimalId>))]
    pub(super) after: Option<Id>,
    /// Also send the cluster status whenever it changes.
    #[serde(default)]
    pub(super) cluster: bool,
}

/// An id in a request: a decimal string.
#[derive(Clone, Copy, Debug, Deserialize, PartialEq, Eq)]
#[serde(try_from = "IdText")]
pub(super) struct Id(pub(super) u64);

#[derive(Deserialize)]
#[serde(untagged)]
enum IdText {
    Text(String),
    // A JSON number is accepted too, because scripts write `"after": 0`.
    Number(u64),
}

impl TryFrom<IdText> for Id {
    type Error = &'static str;

    fn try_from(text: IdText) -> Result<Self, Self::Error> {
        match text {
            IdText::Number(id) => Ok(Self(id)),
            IdText::Text(text) => {
                parse_id(&text).map(Self).ok_or("an id must be a decimal number in a string")
            }
        }
    }
}

pub(super) fn parse_id(text: &str) -> Option<u64> {
    (text.bytes().all(|byte| byte.is_ascii_digit())).then(|| text.parse().ok()).flatten()
}

/// A username and role.
#[derive(Serialize)]
#[cfg_attr(test, derive(ToSchema))]
pub(super) struct User {
    #[cfg_attr(test, schema(value_type = Name))]
    pub(super) name: String,
    #[cfg_attr(test, schema(value_type = Role))]
    pub(super) role: &'static str,
}

/// A new session, returned by registration, login and password reset.
#[derive(Serialize)]
#[cfg_attr(test, derive(ToSchema))]
#[cfg_attr(test, schema(as = Opened))]
pub(super) struct LoginResponse {
    pub(super) user: User,
    #[cfg_attr(test, schema(value_type = Token))]
    pub(super) token: String,
    #[cfg_attr(test, schema(value_type = Time))]
    pub(super) expires: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) unread: Option<u64>,
}

/// A short-lived token.
#[derive(Serialize)]
#[cfg_attr(test, derive(ToSchema))]
pub(super) struct ShortToken {
    /// The token's account. A browser's cookie may have changed to another account since the client loaded.
    pub(super) user: User,
    #[cfg_attr(test, schema(value_type = Token))]
    pub(super) token: String,
    #[cfg_attr(test, schema(value_type = Time))]
    pub(super) expires: String,
}

/// Your account.
#[derive(Serialize)]
#[cfg_attr(test, derive(ToSchema))]
pub(super) struct Me {
    #[cfg_attr(test, schema(value_type = Name))]
    pub(super) name: String,
    #[cfg_attr(test, schema(value_type = Role))]
    pub(super) role: &'static str,
    pub(super) unread: u64,
    #[serde(flatten)]
    pub(super) profile: Profile,
}

/// One of your sessions.
#[derive(Serialize)]
#[cfg_attr(test, derive(ToSchema))]
pub(super) struct Session {
    #[cfg_attr(test, schema(value_type = DecimalId))]
    pub(super) id: String,
    #[cfg_attr(test, schema(value_type = Time))]
    pub(super) opened: String,
    #[cfg_attr(test, schema(value_type = Time))]
    pub(super) expires: String,
    pub(super) current: bool,
}

/// One page of a list.
#[derive(Serialize)]
#[cfg_attr(test, derive(ToSchema))]
pub(super) struct Page<T> {
    pub(super) items: Vec<T>,
    pub(super) next: Option<String>,
}

/// A user.
#[derive(Debug, Serialize)]
#[cfg_attr(test, derive(ToSchema))]
pub(super) struct UserItem {
    #[cfg_attr(test, schema(value_type = Name))]
    pub(super) name: String,
    #[cfg_attr(test, schema(value_type = Role))]
    pub(super) role: &'static str,
    pub(super) deleted: bool,
    /// True if the user is suspended and cannot log in; otherwise absent.
    #[serde(skip_serializing_if = "is_false")]
    pub(super) suspended: bool,
    #[serde(flatten)]
    pub(super) profile: Profile,
}

/// A channel member.
#[derive(Debug, Serialize)]
#[cfg_attr(test, derive(ToSchema))]
pub(super) struct MemberItem {
    #[serde(flatten)]
    pub(super) user: UserItem,
    /// True if the member is a channel moderator; otherwise absent.
    #[serde(skip_serializing_if = "is_false")]
    pub(super) runs: bool,
}

/// A channel.
#[derive(Clone, Debug, Serialize)]
#[cfg_attr(test, derive(ToSchema))]
pub(super) struct Channel {
    /// The channel id, which does not change when the channel is renamed.
    #[cfg_attr(test, schema(value_type = DecimalId))]
    pub(super) id: String,
    #[cfg_attr(test, schema(value_type = Name))]
    pub(super) name: String,
    pub(super) private: bool,
    #[cfg_attr(test, schema(value_type = Topic))]
    pub(super) topic: String,
    pub(super) members: usize,
    pub(super) member: bool,
    /// True if you are a moderator of this channel; otherwise absent.
    #[serde(skip_serializing_if = "is_false")]
    pub(super) runs: bool,
    /// For a group DM, the usernames of the other members, which clients show as its title; otherwise absent.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) people: Vec<String>,
    /// True if the channel is archived (read-only); otherwise absent.
    #[serde(skip_serializing_if = "is_false")]
    pub(super) archived: bool,
    /// True for a default channel, which new users join automatically; otherwise absent.
    #[serde(skip_serializing_if = "is_false")]
    pub(super) newcomers: bool,
    #[cfg_attr(test, schema(value_type = Time))]
    pub(super) created: String,
    /// The retention period in seconds; absent if messages are kept forever.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) retention: Option<u64>,
    #[cfg_attr(test, schema(value_type = Seq))]
    pub(super) last_seq: u64,
}

/// One of your conversations.
#[derive(Serialize)]
#[cfg_attr(test, derive(ToSchema))]
pub(super) struct Conversation {
    /// The conversation id, which does not change when a channel is renamed.
    #[cfg_attr(test, schema(value_type = DecimalId))]
    pub(super) id: String,
    #[cfg_attr(test, schema(value_type = Label))]
    pub(super) conversation: String,
    /// For a group DM, the usernames of the other members, which clients show as its title; otherwise absent.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) people: Vec<String>,
    pub(super) unread: u64,
    /// The number of unread messages that mention you or reply in a thread you wrote in.
    pub(super) mentions: u64,
    pub(super) last: Option<Message>,
    #[cfg_attr(test, schema(value_type = Seq))]
    pub(super) read_upto: u64,
}

/// A page of a conversation's history.
#[derive(Serialize)]
#[cfg_attr(test, derive(ToSchema))]
pub(super) struct History {
    pub(super) items: Vec<Message>,
    #[cfg_attr(test, schema(value_type = Seq))]
    pub(super) first: u64,
    #[cfg_attr(test, schema(value_type = Seq))]
    pub(super) last: u64,
    pub(super) more_before: bool,
    pub(super) more_after: bool,
}

impl From<Account> for Me {
    fn from(account: Account) -> Self {
        let Account { name, role, unread, display_name, status, picture } = account;
        let profile = Profile::of(display_name, status, picture);
        Self { name, role: role.as_str(), unread, profile }
    }
}

/// Predicate for omitting false fields.
#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde passes a reference")]
const fn is_false(value: &bool) -> bool {
    !*value
}

impl LoginResponse {
    /// Builds the response. Registration omits the unread count, because a new account has nothing to read.
    pub(super) fn of(opened: service::NewSession, include_unread: bool) -> Self {
        let service::NewSession { account, token, expires_us, .. } = opened;
        let unread = include_unread.then_some(account.unread);
        Self { user: account.into(), token, expires: rfc3339(expires_us), unread }
    }
}

impl From<SendMessage> for Draft {
    fn from(params: SendMessage) -> Self {
        let SendMessage { to, text, reply_to, after_request, files } = params;
        let files = files.into_iter().map(|id| FileId(id.0)).collect();
        Self { to, text, reply_to: reply_to.map(|id| MessageId(id.0)), after_request, files }
    }
}

impl From<service::Conversation> for Conversation {
    fn from(item: service::Conversation) -> Self {
        Self {
            id: item.id.to_string(),
            conversation: item.label,
            people: item.people,
            unread: item.unread,
            mentions: item.mentions,
            last: item.last.map(Message::from),
            read_upto: item.read_upto,
        }
    }
}

impl From<HistoryPage> for History {
    fn from(page: HistoryPage) -> Self {
        Self {
            items: page.items.into_iter().map(Message::from).collect(),
            first: page.first,
            last: page.last,
            more_before: page.more_before,
            more_after: page.more_after,
        }
    }
}

impl From<Account> for User {
    fn from(account: Account) -> Self {
        Self { name: account.name, role: account.role.as_str() }
    }
}

impl From<AccountPage> for Page<UserItem> {
    fn from(page: AccountPage) -> Self {
        Self { items: page.items.into_iter().map(UserItem::from).collect(), next: page.next }
    }
}

impl From<MemberPage> for Page<MemberItem> {
    fn from(page: MemberPage) -> Self {
        let item = |(user, runs): (AccountView, _)| MemberItem { user: user.into(), runs };
        Self { items: page.items.into_iter().map(item).collect(), next: page.next }
    }
}

impl From<ChannelView> for Channel {
    fn from(view: ChannelView) -> Self {
        Self {
            id: view.id.to_string(),
            name: view.name,
            private: view.private,
            topic: view.topic,
            members: view.members,
            member: view.joined,
            runs: view.runs,
            people: view.people,
            archived: view.archived,
            newcomers: view.for_newcomers,
            created: rfc3339(view.created_us),
            retention: view.retention_us.map(|us| us / chat::limits::SECOND_US),
            last_seq: view.last_seq,
        }
    }
}

impl From<AccountView> for UserItem {
    fn from(view: AccountView) -> Self {
        Self {
            name: view.name,
            role: view.role.as_str(),
            deleted: view.deleted,
            suspended: view.suspended,
            profile: Profile::of(view.display_name, view.status, view.picture),
        }
    }
}
