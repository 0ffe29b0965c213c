//! Digests as clients see them: the current values of the entries that have changed.

use std::collections::{BTreeMap, BTreeSet};

use chat::{AccountId, AccountView, MessageId, State};

use super::Subscription;
use crate::{
    fold::{
        MissedDigests,
        digests::{Change, Digest, Topic},
    },
    service::{ServiceError, display_emoji},
};

/// Emoji with their usernames, in the order of first use.
pub type Reactors = Vec<(String, BTreeSet<String>)>;

/// Coalesced events. They look the same to all recipients, except that guests get only the people they know.
#[derive(Clone, Debug)]
pub enum DigestView {
    /// Reactions to a message were added or removed.
    Reactions {
        /// `#channel`.
        conversation: String,
        /// The message.
        id: MessageId,
        /// Its sequence number in the conversation.
        seq: u64,
        /// The changed reactions that exist now.
        added: Reactors,
        /// The changed reactions that do not exist now.
        removed: Reactors,
    },
    /// Users joined or left a channel.
    Members {
        /// `#channel`.
        conversation: String,
        /// Those who are members now.
        joined: Vec<String>,
        /// Those who are not members now.
        left: Vec<String>,
        /// The current number of members.
        count: usize,
    },
    /// Accounts were created or changed.
    People {
        /// The accounts.
        people: Vec<AccountView>,
        /// The names of those that were created.
        registered: Vec<String>,
    },
}

/// Identifies a digest as of one state, for caching.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub struct DigestVersion {
    /// The position among this node's digests.
    pub number: u64,
    applied: u64,
}

/// The form in which a digest is delivered to one subscriber.
#[derive(Clone, Debug)]
pub enum DigestDelivery<T> {
    /// Digests were evicted before the subscriber read them, so the client must reload its state.
    Missed,
    /// The gateway's cached rendering of the digest.
    Cached(T),
    /// A digest that the gateway must render.
    View {
        /// The digest.
        view: DigestView,
        /// The index up to which the client has all events with this digest, deferred or not.
        settled: u64,
        /// The key under which the rendering can be cached, unless it is for this subscriber alone.
        version: Option<DigestVersion>,
    },
}

impl Subscription {
    /// Returns the next pending digest that the account may see. All events that were handed out must have been
    /// written. `cached` looks up the gateway's cached rendering.
    ///
    /// # Errors
    /// The session has ended.
    pub fn next_digest<T>(
        &mut self,
        cached: impl Fn(DigestVersion) -> Option<T>,
    ) -> Result<Option<DigestDelivery<T>>, ServiceError> {
        let reader = self.caller.account;
        loop {
            let digest = match self.context.service.inner.fold.poll_digest(&mut self.subscriber) {
                Ok(Some(digest)) => digest,
                Ok(None) => return Ok(None),
                Err(MissedDigests) => return self.read_state(|_| Some(DigestDelivery::Missed)),
            };
            let delivery = self.read_state(|state| {
                is_visible(state, reader, digest.topic).then_some(())?;
                let version = DigestVersion { number: digest.number, applied: state.applied() };
                let is_hidden = self.caller.is_guest && digest.topic == Topic::People;
                let version = (!is_hidden).then_some(version);
                version.and_then(&cached).map(DigestDelivery::Cached).or_else(|| {
                    let view = view(state, reader, &digest)?;
                    Some(DigestDelivery::View { view, settled: digest.settled, version })
                })
            })?;
            if delivery.is_some() {
                return Ok(delivery);
            }
        }
    }
}

fn is_visible(state: &State, reader: AccountId, topic: Topic) -> bool {
    match topic {
        Topic::Reactions { conversation, seq } => state.can_read(reader, conversation, seq),
        Topic::Members(conversation) => state.is_member(reader, conversation),
        Topic::People => true,
    }
}

fn view(state: &State, reader: AccountId, digest: &Digest) -> Option<DigestView> {
    // The deletion of an account has its own event, which is never deferred.
    let changes = digest.changes.iter().filter(|change| !state.is_deleted(change.account));
    Some(match digest.topic {
        Topic::Reactions { conversation, seq } => {
            let (mut added, mut removed) = (BTreeMap::new(), BTreeMap::new());
            for Change { account, emoji } in changes {
                let exists = state.has_reacted(*account, conversation, seq, emoji);
                let reactors = if exists { &mut added } else { &mut removed };
                let users: &mut BTreeSet<_> =
                    reactors.entry(display_emoji(emoji).to_owned()).or_default();
                users.extend(state.name(*account));
            }
            let order = state.reaction_order(conversation, seq);
            let (mut added, removed) = (Reactors::from_iter(added), Reactors::from_iter(removed));
            added.sort_by_cached_key(|(emoji, _)| {
                order.iter().position(|it| display_emoji(it) == emoji)
            });
            let id = state.message_at(reader, conversation, seq)?.id;
            let conversation = state.label(reader, conversation)?;
            DigestView::Reactions { conversation, id, seq, added, removed }
        }
        Topic::Members(channel) => {
            let (mut joined, mut left) = (Vec::new(), Vec::new());
            for Change { account, .. } in changes {
                let users =
                    if state.is_member(*account, channel) { &mut joined } else { &mut left };
                users.extend(state.name(*account));
            }
            let conversation = state.label(reader, channel)?;
            DigestView::Members { conversation, joined, left, count: state.member_count(channel) }
        }
        Topic::People => {
            let people: Vec<_> =
                changes.filter_map(|it| state.account_for(reader, it.account)).collect();
            (!people.is_empty() || !state.is_guest(reader)).then_some(())?;
            // An account's id is the index of the entry that created it.
            let new = people.iter().filter(|person| person.id.0 >= digest.first);
            DigestView::People { registered: new.map(|it| it.name.clone()).collect(), people }
        }
    })
}
