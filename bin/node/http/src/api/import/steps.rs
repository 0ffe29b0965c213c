//! The JSON form of an import's steps.

use chat::{
    AccountId, ConversationId, FileId,
    bots::cards::{Card, CardField, Span},
    import::{ConversationKind, NewAccount, NewConversation, NewMessage, Step},
};
use engine::clock::utc::from_rfc3339;
use serde::Deserialize;

#[cfg(test)]
use crate::schema;
use crate::{json::Object, wire::Id};

/// One step of an import.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(tag = "type", rename_all = "lowercase", deny_unknown_fields)]
pub(super) enum ImportStep {
    /// Create an account with the member role and no password, or select an existing one.
    Account {
        /// In lowercase. A taken name gets a suffix such as `-2`.
        #[cfg_attr(test, schema(value_type = schema::Name))]
        name: String,
        #[serde(default)]
        #[cfg_attr(test, schema(value_type = schema::ShortDisplayName))]
        display_name: String,
        /// Select the existing account of this name instead, and leave it unchanged.
        #[serde(default)]
        merge: bool,
        #[serde(default)]
        suspended: bool,
        /// Create a bot, which you then manage.
        #[serde(default)]
        bot: bool,
    },
    /// Create a locked conversation, or lock an empty one.
    Conversation {
        #[cfg_attr(test, schema(inline))]
        kind: Kind,
        /// In lowercase. A direct conversation needs one too, in case it becomes a private channel.
        #[cfg_attr(test, schema(value_type = schema::Name))]
        name: String,
        #[serde(default)]
        #[cfg_attr(test, schema(value_type = schema::Topic))]
        topic: String,
        #[cfg_attr(test, schema(value_type = schema::Time))]
        created: Time,
        #[serde(default)]
        archived: bool,
        /// Take the place of the public channel of this name. It is reused if empty, and otherwise renamed to
        /// `NAME-old`.
        #[serde(default)]
        replace: bool,
        #[serde(default)]
        #[cfg_attr(test, schema(value_type = schema::StepAccounts))]
        members: Vec<Id>,
    },
    /// Add more members to a locked channel.
    Members {
        #[cfg_attr(test, schema(value_type = schema::DecimalId))]
        conversation: Id,
        #[cfg_attr(test, schema(value_type = schema::StepAccounts))]
        accounts: Vec<Id>,
    },
    /// Append a message to a locked conversation. Without text and files, it is a deleted message.
    Message {
        #[cfg_attr(test, schema(value_type = schema::DecimalId))]
        conversation: Id,
        /// The conversation's next sequence number.
        #[cfg_attr(test, schema(value_type = schema::Seq))]
        seq: u64,
        #[cfg_attr(test, schema(value_type = schema::DecimalId))]
        author: Id,
        /// After the time of the conversation's previous message, and not in the future.
        #[cfg_attr(test, schema(value_type = schema::Time))]
        time: Time,
        #[serde(default)]
        #[cfg_attr(test, schema(value_type = schema::Caption))]
        text: String,
        #[serde(default)]
        #[cfg_attr(test, schema(value_type = Vec<ImportedCard>))]
        cards: Vec<Object<ImportedCard>>,
        /// The sequence number of the message that this one replies to.
        #[cfg_attr(test, schema(value_type = Option<schema::Seq>))]
        reply_to_seq: Option<u64>,
        #[serde(default)]
        thread_only: bool,
        #[serde(default)]
        edited: bool,
        #[serde(default)]
        pinned: bool,
        /// Your complete uploads. They are then counted against the author.
        #[serde(default)]
        #[cfg_attr(test, schema(value_type = schema::Attachments))]
        files: Vec<Id>,
    },
    /// Add reactions with one emoji to a message of a locked conversation.
    Reactions {
        #[cfg_attr(test, schema(value_type = schema::DecimalId))]
        conversation: Id,
        #[cfg_attr(test, schema(value_type = schema::Seq))]
        seq: u64,
        #[cfg_attr(test, schema(value_type = schema::Emoji))]
        emoji: String,
        #[cfg_attr(test, schema(value_type = schema::StepAccounts))]
        accounts: Vec<Id>,
    },
    /// Unlock a conversation.
    Unlock {
        #[cfg_attr(test, schema(value_type = schema::DecimalId))]
        conversation: Id,
    },
    /// End the import, and unlock its remaining conversations.
    // The braces make serde reject unknown fields.
    Finish {},
}

#[derive(Clone, Copy, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(rename_all = "lowercase")]
pub(super) enum Kind {
    Public,
    Private,
    Group,
    Direct,
}

/// An RFC 3339 time, as microseconds since 1970.
#[derive(Clone, Copy, Deserialize)]
#[serde(try_from = "String")]
pub(super) struct Time(u64);

impl TryFrom<String> for Time {
    type Error = &'static str;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        from_rfc3339(&text).map(Self).ok_or("a time must be in RFC 3339, and not before 1970")
    }
}

/// A card of an imported message. Each part is a range of the message's text.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(super) struct ImportedCard {
    #[cfg_attr(test, schema(value_type = Option<TextRange>))]
    pretext: Option<Object<TextRange>>,
    #[cfg_attr(test, schema(value_type = Option<TextRange>))]
    title: Option<Object<TextRange>>,
    #[cfg_attr(test, schema(value_type = Option<TextRange>))]
    link: Option<Object<TextRange>>,
    #[cfg_attr(test, schema(value_type = Option<TextRange>))]
    text: Option<Object<TextRange>>,
    #[serde(default)]
    #[cfg_attr(test, schema(value_type = Vec<ImportedCardField>))]
    fields: Vec<Object<ImportedCardField>>,
    #[cfg_attr(test, schema(value_type = Option<TextRange>))]
    footer: Option<Object<TextRange>>,
    /// Red, green and blue, each from 0 to 255.
    #[cfg_attr(test, schema(value_type = Option<Vec<u16>>, min_items = 3, max_items = 3))]
    color: Option<[u8; 3]>,
}

/// A labelled value in a card of an imported message.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
struct ImportedCardField {
    #[cfg_attr(test, schema(value_type = Option<TextRange>))]
    title: Option<Object<TextRange>>,
    #[cfg_attr(test, schema(value_type = Option<TextRange>))]
    value: Option<Object<TextRange>>,
    #[serde(default)]
    short: bool,
}

/// A range of UTF-8 bytes in a message's text. `end` is exclusive.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
struct TextRange {
    start: u16,
    end: u16,
}

impl From<ImportStep> for Step {
    fn from(step: ImportStep) -> Self {
        match step {
            ImportStep::Account { name, display_name, merge, suspended, bot } => {
                Self::Account(NewAccount { name, display_name, merge, suspended, is_bot: bot })
            }
            ImportStep::Conversation { kind, name, topic, created, archived, replace, members } => {
                Self::Conversation(NewConversation {
                    kind: kind.into(),
                    name,
                    topic,
                    created_us: created.0,
                    archived,
                    replace,
                    members: account_ids(&members),
                })
            }
            ImportStep::Members { conversation, accounts } => Self::Members {
                conversation: ConversationId(conversation.0),
                accounts: account_ids(&accounts),
            },
            ImportStep::Message {
                conversation,
                seq,
                author,
                time,
                text,
                cards,
                reply_to_seq,
                thread_only,
                edited,
                pinned,
                files,
            } => Self::Message(NewMessage {
                conversation: ConversationId(conversation.0),
                seq,
                author: AccountId(author.0),
                time_us: time.0,
                text,
                cards: cards.into_iter().map(|Object(card)| card.into()).collect(),
                reply_to: reply_to_seq,
                thread_only,
                edited,
                pinned,
                mentions: Vec::new(),
                everyone: false,
                files: files.iter().map(|id| FileId(id.0)).collect(),
            }),
            ImportStep::Reactions { conversation, seq, emoji, accounts } => Self::Reactions {
                conversation: ConversationId(conversation.0),
                seq,
                emoji,
                accounts: account_ids(&accounts),
            },
            ImportStep::Unlock { conversation } => {
                Self::Unlock { conversation: ConversationId(conversation.0) }
            }
            ImportStep::Finish {} => Self::Finish,
        }
    }
}

impl From<Kind> for ConversationKind {
    fn from(kind: Kind) -> Self {
        match kind {
            Kind::Public => Self::Public,
            Kind::Private => Self::Private,
            Kind::Group => Self::Group,
            Kind::Direct => Self::Direct,
        }
    }
}

impl From<ImportedCard> for Card {
    fn from(card: ImportedCard) -> Self {
        let field = |Object(ImportedCardField { title, value, short })| CardField {
            title: span(title),
            value: span(value),
            short,
        };
        Self {
            pretext: span(card.pretext),
            title: span(card.title),
            link: span(card.link),
            text: span(card.text),
            fields: card.fields.into_iter().map(field).collect(),
            footer: span(card.footer),
            color: card.color,
        }
    }
}

fn span(range: Option<Object<TextRange>>) -> Span {
    range.map(|Object(TextRange { start, end })| Span { start, end }).unwrap_or_default()
}

fn account_ids(ids: &[Id]) -> Vec<AccountId> {
    ids.iter().map(|id| AccountId(id.0)).collect()
}
