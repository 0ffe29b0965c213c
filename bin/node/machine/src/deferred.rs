//! Decides which events are coalesced into digests. That depends only on the replicated state.

use chat::{AccountId, Action, Command, ConversationId, Event, MessageAction, State};

/// Events for more accounts than this are deferred. Nodes must agree on it: a client that resumes on a node with a
/// higher value would miss the events that its previous node had deferred.
pub const SMALL_AUDIENCE_MAX: usize = 100;

/// The subject of a digest.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub enum Topic {
    /// The reactions to a message.
    Reactions {
        /// Its conversation.
        conversation: ConversationId,
        /// Its sequence number there.
        seq: u64,
    },
    /// The members of a channel.
    Members(ConversationId),
    /// The profiles and roles of all accounts.
    People,
}

/// An entry of a topic that has changed.
#[derive(Clone, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub struct Change {
    /// The account that reacted, joined, left or changed. Its own devices get the event without delay.
    pub account: AccountId,
    /// The emoji of a reaction, and otherwise empty.
    pub emoji: String,
}

/// Returns the topic and change of an event that is to be deferred. `state` must be the one right after the event.
pub(crate) fn deferred(state: &State, command: &Command, event: &Event) -> Option<(Topic, Change)> {
    let is_large = |conversation| state.member_count(conversation) > SMALL_AUDIENCE_MAX;
    let (topic, account, emoji) = if let Event::Reaction { conversation, seq, account, .. } = *event
        && is_large(conversation)
        && let (_, Action::Message(MessageAction::React { emoji, .. })) = command.body().action()?
    {
        (Topic::Reactions { conversation, seq }, account, emoji.clone())
    } else if let Event::Member { conversation, account, .. } = *event
        && is_large(conversation)
        // A digest would not reach the bots that leave with their manager.
        && state.bot_departures(event).next().is_none()
    {
        (Topic::Members(conversation), account, String::new())
    } else if let Event::AccountChanged { account, .. } = *event
        && state.account_count() > SMALL_AUDIENCE_MAX
    {
        (Topic::People, account, String::new())
    } else {
        return None;
    };
    Some((topic, Change { account, emoji }))
}
