//! Cards: the layout of an alert, with a linked title, fields and a colour bar.
//!
//! A card holds no text of its own. It points into its message's text, which is complete without it. Search, mentions
//! and erasure therefore need not know about cards, and every client shows the same words.

use alloc::{string::String, vec::Vec};

use serde::{Deserialize, Serialize};

use crate::{
    apply::{Entry, ExecResult},
    command::Target,
    id::{AccountId, ConversationId},
    limits::{COMMAND_BYTES_MAX, MENTIONS_MAX, TEXT_BYTES_MAX},
    mentions::Recipients,
    messages::Draft,
    rejection::Rejection,
    state::State,
};

/// Cards of one message.
pub const CARDS_MAX: usize = 20;
/// Fields of all cards of one message.
pub const CARD_FIELDS_MAX: usize = 100;

const SPAN_BYTES_MAX: usize = 6;
/// The encoded size of a card without its fields.
pub(super) const CARD_BYTES_MAX: usize = 5 * SPAN_BYTES_MAX + 5;
const _: () = assert!(TEXT_BYTES_MAX <= u16::MAX as usize, "a span can point anywhere in a text");
const _: () = assert!(
    TEXT_BYTES_MAX
        + MENTIONS_MAX * 10
        + CARDS_MAX * CARD_BYTES_MAX
        + CARD_FIELDS_MAX * (2 * SPAN_BYTES_MAX + 1)
        + 1024
        <= COMMAND_BYTES_MAX,
    "the longest message with cards fits a command"
);

/// A range of bytes in a message's text. It is empty for an absent part.
#[derive(Clone, Copy, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
pub struct Span {
    /// The offset of its first byte.
    pub start: u16,
    /// The offset after its last byte.
    pub end: u16,
}

impl Span {
    /// The part of `text` that it covers, or `None` if it does not fit.
    #[must_use]
    pub fn of(self, text: &str) -> Option<&str> {
        text.get(self.start.into()..self.end.into())
    }
}

/// A card. A client that shows a message's cards does not show its text, so together they cover all of its words.
#[derive(Clone, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
pub struct Card {
    /// Markdown above the card.
    pub pretext: Span,
    /// The title, in plain text.
    pub title: Span,
    /// The URL that the title links to.
    pub link: Span,
    /// The body, in Markdown.
    pub text: Span,
    /// The fields below the body.
    pub fields: Vec<CardField>,
    /// Markdown in small print at the bottom.
    pub footer: Span,
    /// The bar's colour: red, green and blue.
    pub color: Option<[u8; 3]>,
}

/// A labelled value in a card.
#[derive(Clone, Copy, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
pub struct CardField {
    /// The label, in plain text.
    pub title: Span,
    /// The value, in Markdown.
    pub value: Span,
    /// Whether it fits next to another field.
    pub short: bool,
}

/// A bot's message from an incoming webhook or a slash command.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct BotPost {
    /// The conversation. An id, unlike a name, survives a rename.
    pub conversation: ConversationId,
    /// The message body.
    pub text: String,
    /// The cards, if any.
    pub cards: Vec<Card>,
    /// The mentioned accounts.
    pub mentions: Vec<AccountId>,
    /// Everybody in the conversation is mentioned.
    pub everyone: bool,
}

/// The details that are shown beside a bot's name.
#[derive(Clone, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
pub struct Byline {
    /// The name under which the message was posted: a display name, or empty.
    pub sender: String,
    /// For the reply to a slash command, the account that ran it and the command's name.
    pub command: Option<(AccountId, String)>,
}

/// Whether `cards` are within the limits and point into `text`.
#[must_use]
pub fn are_valid(cards: &[Card], text: &str) -> bool {
    are_valid_within(cards, text, CARDS_MAX)
}

pub(super) fn are_valid_within(cards: &[Card], text: &str, cards_max: usize) -> bool {
    let fields = || cards.iter().flat_map(|card| &card.fields);
    let spans = cards.iter().flat_map(|it| [it.pretext, it.title, it.link, it.text, it.footer]);
    let mut spans = spans.chain(fields().flat_map(|field| [field.title, field.value]));
    cards.len() <= cards_max
        && fields().count() <= CARD_FIELDS_MAX
        && spans.all(|span| span.of(text).is_some())
}

impl State {
    pub(crate) fn post_as_bot(
        &mut self,
        entry: Entry,
        bot: AccountId,
        post: &BotPost,
    ) -> ExecResult {
        let BotPost { conversation, text, cards, mentions, everyone } = post;
        if !self.is_bot(bot) || !are_valid(cards, text) {
            return Err(Rejection::Malformed);
        }
        let to = Target::parse(&self.label(bot, *conversation).ok_or(Rejection::NoSuchChannel)?)?;
        // `check_bot_may_start` has applied the rule for announcement channels.
        let sent = self.send(entry, bot, &to, Draft { text, reply_to: None, is_exempt: true })?;
        let recipients = Recipients { mentions, everyone: *everyone, ..Recipients::default() };
        Ok(self.record_mentions(bot, sent, recipients))
    }
}
