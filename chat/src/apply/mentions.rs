//! Records the mentions and the thread of a new message.

use alloc::vec::Vec;

use crate::{
    id::AccountId,
    limits::MENTIONS_MAX,
    mentions::EVERYONE,
    outcome::{CommandResponse, Event},
    state::State,
};

/// The people that a message notifies.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Recipients<'a> {
    /// A reply also notifies the participants of its thread.
    pub(super) is_reply: bool,
    pub(super) mentions: &'a [AccountId],
    pub(super) everyone: bool,
}

impl State {
    /// Records the mentions of a message that was just sent. A reply is also added to its thread, and mentions the
    /// thread's participants.
    pub(super) fn record_mentions(
        &mut self,
        author: AccountId,
        sent: (CommandResponse, Option<Event>),
        Recipients { is_reply, mentions, everyone }: Recipients<'_>,
    ) -> (CommandResponse, Option<Event>) {
        let CommandResponse::Sent { conversation: id, seq, .. } = sent.0 else { return sent };
        if !is_reply && mentions.is_empty() && !everyone {
            return sent;
        }
        let living = |id: &AccountId| self.accounts.get(*id).filter(|account| !account.deleted);
        let named = mentions.iter().filter_map(living).map(|account| account.ordinal);
        let mut people: Vec<u32> = named.take(MENTIONS_MAX).collect();
        let conversation = self.conversation_known(id);
        let answered = conversation.posts.get(seq).and_then(|post| post.answers);
        let first =
            answered.map(|seq| conversation.annotations.threads.root_of(seq).unwrap_or(seq));
        if let Some(first) = first {
            let began = conversation.posts.get(first).filter(|post| post.text.is_some());
            let answers = conversation.annotations.threads.replies(first).map(|(_, who)| who);
            for who in began.into_iter().map(|post| post.author).chain(answers) {
                if people.len() >= MENTIONS_MAX {
                    break;
                }
                let is_member = |id| conversation.members.contains_key(&id);
                if !people.contains(&who) && self.accounts.author(who).is_some_and(is_member) {
                    people.push(who);
                }
            }
        }
        people.extend(everyone.then_some(EVERYONE));
        let author = self.account_known(author).ordinal;
        let annotations = &mut self.conversation_known_mut(id).annotations;
        if let Some(first) = first {
            annotations.threads.put(seq, first, Some(author));
        }
        for who in people.into_iter().filter(|who| *who != author) {
            annotations.mentions.add(seq, who);
        }
        sent
    }
}
