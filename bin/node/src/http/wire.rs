//! What stands in requests and answers: the JSON of the outside contract, field by field.
//! Ids are decimal text, times RFC 3339 with microseconds. A request with an unknown field is
//! refused.

mod cluster;
mod face;
mod file;
mod message;
mod search;
mod settings;
mod team;

use chat::{AccountPage, AccountView, ChannelView, FileId, MemberPage, MessageId};
use serde::{Deserialize, Serialize};
#[cfg(test)]
use utoipa::{IntoParams, ToSchema};

pub(super) use self::{cluster::*, face::*, file::*, message::*, search::*, settings::*, team::*};
#[cfg(test)]
use super::schema::{
    Attachments, Caption, DecimalId, Glob, Label, Limit, Name, Password, Role, Seq, Target, Text,
    Time, Token, Topic, Uuid7,
};
pub(super) use crate::clock::utc::rfc3339;
use crate::service::{self, Account, Draft, HistoryPage};

/// `POST /v1/register`.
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

/// `POST /v1/login`.
#[derive(Deserialize)]
#[cfg_attr(test, derive(ToSchema))]
#[serde(deny_unknown_fields)]
pub(super) struct Login {
    #[cfg_attr(test, schema(value_type = Name))]
    pub(super) name: String,
    #[cfg_attr(test, schema(value_type = Password))]
    pub(super) password: String,
}

/// `DELETE /v1/me`.
#[derive(Deserialize)]
#[cfg_attr(test, derive(ToSchema))]
#[serde(deny_unknown_fields)]
pub(super) struct DeleteAccount {
    #[cfg_attr(test, schema(value_type = Password))]
    pub(super) password: String,
    #[serde(default)]
    pub(super) erase_messages: bool,
}

/// `PUT /v1/me/password`.
#[derive(Deserialize)]
#[cfg_attr(test, derive(ToSchema))]
#[serde(deny_unknown_fields)]
pub(super) struct SetPassword {
    #[cfg_attr(test, schema(value_type = Password))]
    pub(super) password: String,
    #[cfg_attr(test, schema(value_type = Password))]
    pub(super) new_password: String,
}

/// `POST /v1/channels`.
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

/// `POST /v1/channels/{name}/invites`.
#[derive(Deserialize)]
#[cfg_attr(test, derive(ToSchema))]
#[serde(deny_unknown_fields)]
pub(super) struct Invite {
    #[cfg_attr(test, schema(value_type = Name))]
    pub(super) user: String,
}

/// `POST /v1/messages`.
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
    /// The files that it brings: with one, the text may be empty.
    #[serde(default)]
    #[cfg_attr(test, schema(value_type = Attachments))]
    pub(super) files: Vec<Id>,
}

/// `PATCH /v1/messages/{id}`.
#[derive(Deserialize)]
#[cfg_attr(test, derive(ToSchema))]
#[serde(deny_unknown_fields)]
pub(super) struct EditMessage {
    #[cfg_attr(test, schema(value_type = Text))]
    pub(super) text: String,
}

/// `POST …/read`.
#[derive(Deserialize)]
#[cfg_attr(test, derive(ToSchema))]
#[serde(deny_unknown_fields)]
pub(super) struct Mark {
    #[cfg_attr(test, schema(value_type = Seq))]
    pub(super) upto: u64,
}

/// The query of a listing by name.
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
    /// The pattern asked for, or the one that every name matches.
    pub(super) fn pattern(&self) -> &str {
        self.glob.as_deref().unwrap_or("*")
    }
}

/// The query of a listing without a pattern.
#[derive(Deserialize)]
#[cfg_attr(test, derive(IntoParams))]
#[serde(deny_unknown_fields)]
#[cfg_attr(test, into_params(parameter_in = Query))]
pub(super) struct Paging {
    /// Names after this one.
    #[cfg_attr(test, param(value_type = Option<Name>))]
    pub(super) after: Option<String>,
    #[cfg_attr(test, param(value_type = Option<Limit>))]
    pub(super) limit: Option<usize>,
    #[cfg_attr(test, param(ignore))]
    #[serde(rename = "consistency")]
    _consistency: Option<String>,
}

/// The query of a read that has no other.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Plain {
    #[serde(rename = "consistency")]
    _consistency: Option<String>,
}

/// The query of what takes none.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Nothing {}

/// The query of the conversations.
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

/// The query of a conversation's history.
#[derive(Deserialize)]
#[cfg_attr(test, derive(IntoParams))]
#[serde(deny_unknown_fields)]
#[cfg_attr(test, into_params(parameter_in = Query))]
pub(super) struct HistoryQuery {
    /// The messages before this one. `before`, `after` and `around` exclude each other.
    #[cfg_attr(test, param(value_type = Option<Seq>))]
    pub(super) before: Option<u64>,
    /// The messages after this one. `before`, `after` and `around` exclude each other.
    #[cfg_attr(test, param(value_type = Option<Seq>))]
    pub(super) after: Option<u64>,
    /// This message and its neighbours. `before`, `after` and `around` exclude each other.
    #[cfg_attr(test, param(value_type = Option<Seq>))]
    pub(super) around: Option<u64>,
    /// Only the thread that this message began or is in: it, what answers it, and what answers the answers.
    /// Deleted answers are left out.
    #[cfg_attr(test, param(value_type = Option<Seq>))]
    pub(super) thread: Option<u64>,
    #[cfg_attr(test, param(value_type = Option<Limit>))]
    pub(super) limit: Option<usize>,
    #[serde(rename = "consistency")]
    #[cfg_attr(test, param(ignore))]
    _consistency: Option<String>,
}

/// What a subscription is of when the token comes in the header.
#[derive(Deserialize)]
#[cfg_attr(test, derive(IntoParams))]
#[serde(deny_unknown_fields)]
#[cfg_attr(test, into_params(parameter_in = Query))]
pub(super) struct EventsQuery {
    #[cfg_attr(test, param(value_type = Option<DecimalId>))]
    pub(super) after: Option<Id>,
    /// Tell how the cluster does as well, when that changes.
    #[serde(default)]
    pub(super) cluster: bool,
}

/// An id as clients write it: decimal text.
#[derive(Clone, Copy, Debug, Deserialize, PartialEq, Eq)]
#[serde(try_from = "IdText")]
pub(super) struct Id(pub(super) u64);

#[derive(Deserialize)]
#[serde(untagged)]
enum IdText {
    Text(String),
    // A bare number is understood as well; scripts write `"after": 0`.
    Number(u64),
}

impl TryFrom<IdText> for Id {
    type Error = &'static str;

    fn try_from(text: IdText) -> Result<Self, Self::Error> {
        match text {
            IdText::Number(id) => Ok(Self(id)),
            IdText::Text(text) => {
                parse_id(&text).map(Self).ok_or("an id is a decimal number as text")
            }
        }
    }
}

pub(super) fn parse_id(text: &str) -> Option<u64> {
    (text.bytes().all(|byte| byte.is_ascii_digit())).then(|| text.parse().ok()).flatten()
}

/// An account as its owner and others see it.
#[derive(Serialize)]
#[cfg_attr(test, derive(ToSchema))]
pub(super) struct User {
    #[cfg_attr(test, schema(value_type = Name))]
    pub(super) name: String,
    #[cfg_attr(test, schema(value_type = Role))]
    pub(super) role: &'static str,
}

/// The answer to a registration or a login.
#[derive(Serialize)]
#[cfg_attr(test, derive(ToSchema))]
pub(super) struct Opened {
    pub(super) user: User,
    #[cfg_attr(test, schema(value_type = Token))]
    pub(super) token: String,
    #[cfg_attr(test, schema(value_type = Time))]
    pub(super) expires: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) unread: Option<u64>,
}

/// The answer to `POST /v1/token`.
#[derive(Serialize)]
#[cfg_attr(test, derive(ToSchema))]
pub(super) struct ShortToken {
    /// The token's account: a browser may have been given another cookie meanwhile.
    pub(super) user: User,
    #[cfg_attr(test, schema(value_type = Token))]
    pub(super) token: String,
    #[cfg_attr(test, schema(value_type = Time))]
    pub(super) expires: String,
}

/// `GET /v1/me`.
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

/// One of `GET /v1/me/sessions`.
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

/// A page of a listing.
#[derive(Serialize)]
#[cfg_attr(test, derive(ToSchema))]
pub(super) struct Page<T> {
    pub(super) items: Vec<T>,
    pub(super) next: Option<String>,
}

/// One of `GET /v1/users`.
#[derive(Debug, Serialize)]
#[cfg_attr(test, derive(ToSchema))]
pub(super) struct UserItem {
    #[cfg_attr(test, schema(value_type = Name))]
    pub(super) name: String,
    #[cfg_attr(test, schema(value_type = Role))]
    pub(super) role: &'static str,
    pub(super) deleted: bool,
    /// Nobody logs in to it; absent otherwise.
    #[serde(skip_serializing_if = "is_not")]
    pub(super) suspended: bool,
    #[serde(flatten)]
    pub(super) profile: Profile,
}

/// One of `GET /v1/channels/{name}/members`.
#[derive(Debug, Serialize)]
#[cfg_attr(test, derive(ToSchema))]
pub(super) struct MemberItem {
    #[serde(flatten)]
    pub(super) user: UserItem,
    /// Runs the channel, or is one of those who do; absent otherwise.
    #[serde(skip_serializing_if = "is_not")]
    pub(super) runs: bool,
}

/// A channel.
#[derive(Clone, Debug, Serialize)]
#[cfg_attr(test, derive(ToSchema))]
pub(super) struct Channel {
    /// The channel's id, which stays when it is renamed.
    #[cfg_attr(test, schema(value_type = DecimalId))]
    pub(super) id: String,
    #[cfg_attr(test, schema(value_type = Name))]
    pub(super) name: String,
    pub(super) private: bool,
    #[cfg_attr(test, schema(value_type = Topic))]
    pub(super) topic: String,
    pub(super) members: usize,
    pub(super) member: bool,
    /// The reader runs it, or is one of those who do; absent otherwise.
    #[serde(skip_serializing_if = "is_not")]
    pub(super) runs: bool,
    /// The other people of a group, by whose names it is shown; absent for all else.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) people: Vec<String>,
    /// Nobody writes there any more; absent otherwise.
    #[serde(skip_serializing_if = "is_not")]
    pub(super) archived: bool,
    /// New accounts are members from the start; absent otherwise.
    #[serde(skip_serializing_if = "is_not")]
    pub(super) newcomers: bool,
    #[cfg_attr(test, schema(value_type = Time))]
    pub(super) created: String,
    /// For so many seconds its messages are kept; absent for ever.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) retention: Option<u64>,
    #[cfg_attr(test, schema(value_type = Seq))]
    pub(super) last_seq: u64,
}

/// One of `GET /v1/conversations`.
#[derive(Serialize)]
#[cfg_attr(test, derive(ToSchema))]
pub(super) struct Conversation {
    /// The conversation's id, which stays when it is renamed.
    #[cfg_attr(test, schema(value_type = DecimalId))]
    pub(super) id: String,
    #[cfg_attr(test, schema(value_type = Label))]
    pub(super) conversation: String,
    /// The other people of a group, by whose names it is shown; absent for all else.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) people: Vec<String>,
    pub(super) unread: u64,
    /// Unread messages that mention the reader, or answer in a thread where the reader wrote.
    pub(super) mentions: u64,
    pub(super) last: Option<Message>,
    #[cfg_attr(test, schema(value_type = Seq))]
    pub(super) read_upto: u64,
}

/// A piece of a conversation's history.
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

/// What is not so need not be said.
#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde gives a reference")]
const fn is_not(said: &bool) -> bool {
    !*said
}

impl Opened {
    /// The answer to a registration leaves out the unread count: a new account has nothing to read.
    pub(super) fn of(opened: service::Opened, tells_unread: bool) -> Self {
        let service::Opened { account, token, expires_us, .. } = opened;
        let unread = tells_unread.then_some(account.unread);
        Self { user: account.into(), token, expires: rfc3339(expires_us), unread }
    }
}

impl From<SendMessage> for Draft {
    fn from(asked: SendMessage) -> Self {
        let SendMessage { to, text, reply_to, after_request, files } = asked;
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
