//! Dispatches actions on messages: reactions, pins, saved messages, mark unread, and posts with mentions.

use alloc::vec::Vec;

use crate::{
    apply::{Done, Entry},
    command::{Posting, TalkAct},
    extras::EVERYONE,
    id::{AccountId, ConversationId, MessageId},
    limits::{MENTIONS_MAX, PINS_MAX, SAVED_MAX},
    message::Post,
    outcome::{Answer, Event},
    rejection::Rejection,
    state::State,
};

/// The people that a message notifies.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Calls<'a> {
    /// A reply also notifies the participants of its thread.
    pub(super) is_answer: bool,
    pub(super) mentions: &'a [AccountId],
    pub(super) everyone: bool,
}

impl State {
    pub(super) fn act_in_talk(&mut self, entry: Entry, account: AccountId, act: &TalkAct) -> Done {
        match act {
            TalkAct::React { message, emoji, given } => {
                self.react(entry, account, *message, (emoji, *given))
            }
            TalkAct::Pin { message, pinned } => self.pin(entry, account, *message, *pinned),
            TalkAct::Save { message, saved } => self.save(entry, account, *message, *saved),
            TalkAct::Unread { message } => self.mark_back(entry, account, *message),
            TalkAct::Post(posting) => {
                let Posting { to, text, reply_to, after_request, mentions, everyone } = posting;
                self.check_order(entry, account, *after_request)?;
                let sent = self.send(entry, account, to, (text, *reply_to))?;
                let (is_answer, everyone) = (reply_to.is_some(), *everyone);
                Ok(self.address(account, sent, Calls { is_answer, mentions, everyone }))
            }
        }
    }

    /// Records the mentions of a message that was just sent. A reply is also added to its thread, and mentions the
    /// thread's participants.
    pub(super) fn address(
        &mut self,
        author: AccountId,
        sent: (Answer, Option<Event>),
        Calls { is_answer, mentions, everyone }: Calls<'_>,
    ) -> (Answer, Option<Event>) {
        let Answer::Sent { conversation: id, seq, .. } = sent.0 else { return sent };
        if !is_answer && mentions.is_empty() && !everyone {
            return sent;
        }
        let living = |id: &AccountId| self.accounts.get(*id).filter(|account| !account.deleted);
        let named = mentions.iter().filter_map(living).map(|account| account.ordinal);
        let mut people: Vec<u32> = named.take(MENTIONS_MAX).collect();
        let talk = self.conversation_known(id);
        let answered = talk.posts.get(seq).and_then(|post| post.answers);
        let first = answered.map(|seq| talk.extras.threads.first_of(seq).unwrap_or(seq));
        if let Some(first) = first {
            let began = talk.posts.get(first).filter(|post| post.text.is_some());
            let answers = talk.extras.threads.answers(first).map(|(_, who)| who);
            for who in began.into_iter().map(|post| post.author).chain(answers) {
                if people.len() >= MENTIONS_MAX {
                    break;
                }
                let is_member = |id| talk.members.contains_key(&id);
                if !people.contains(&who) && self.accounts.author(who).is_some_and(is_member) {
                    people.push(who);
                }
            }
        }
        people.extend(everyone.then_some(EVERYONE));
        let author = self.account_known(author).ordinal;
        let extras = &mut self.conversation_known_mut(id).extras;
        if let Some(first) = first {
            extras.threads.put(seq, first, Some(author));
        }
        for who in people.into_iter().filter(|who| *who != author) {
            extras.mentions.add(seq, who);
        }
        sent
    }

    fn pin(&mut self, entry: Entry, account: AccountId, message: MessageId, pinned: bool) -> Done {
        let (id, post) = self.find_written(account, message)?;
        let pins = &mut self.conversation_known_mut(id).extras.pins;
        let is_changed = pins.contains_key(&post.seq) != pinned;
        if is_changed && pinned && pins.len() >= PINS_MAX {
            return Err(Rejection::TooManyPins);
        }
        if pinned {
            pins.insert(post.seq, ());
        } else {
            pins.remove(&post.seq);
        }
        let event = Event::Pins { index: entry.index, conversation: id };
        let answer = Answer::Changed { conversation: id, seq: post.seq, id: message };
        Ok((answer, is_changed.then_some(event)))
    }

    fn save(&mut self, entry: Entry, account: AccountId, message: MessageId, saved: bool) -> Done {
        let place = (account, message);
        let is_changed = if saved {
            let (id, post) = self.find(account, message).ok_or(Rejection::NoSuchMessage)?;
            if post.text.is_none() {
                return Err(Rejection::MessageDeleted);
            }
            let is_new = !self.team.saved.contains_key(&place);
            if is_new && self.team.saved_by(account).count() >= SAVED_MAX {
                self.drop_unreadable(account)?;
            }
            self.team.saved.insert(place, id).is_none()
        } else {
            self.team.saved.remove(&place).is_some()
        };
        let event = Event::Saved { index: entry.index, account };
        Ok((Answer::SettingChanged, is_changed.then_some(event)))
    }

    /// Frees slots in a saved list by dropping the messages that the account can no longer read.
    fn drop_unreadable(&mut self, account: AccountId) -> Result<(), Rejection> {
        let all = self.team.saved_by(account);
        let lost = all.filter(|(message, id)| self.saved_place(account, *message, *id).is_none());
        let lost: Vec<MessageId> = lost.map(|(message, _)| message).collect();
        for message in &lost {
            self.team.saved.remove(&(account, *message));
        }
        if lost.is_empty() { Err(Rejection::TooManySaved) } else { Ok(()) }
    }

    fn mark_back(&mut self, entry: Entry, account: AccountId, message: MessageId) -> Done {
        let (id, post) = self.find(account, message).ok_or(Rejection::NoSuchMessage)?;
        let ordinal = self.account_known(account).ordinal;
        let marked = self.conversation_known_mut(id).mark_back(account, ordinal, post.seq - 1);
        let (upto, moved) = marked.ok_or(Rejection::NotAMember)?;
        let event = Event::Read { index: entry.index, account, conversation: id, upto };
        Ok((Answer::Marked { conversation: id, upto }, moved.then_some(event)))
    }

    fn react(
        &mut self,
        entry: Entry,
        account: AccountId,
        message: MessageId,
        (emoji, given): (&str, bool),
    ) -> Done {
        self.check_reaction(emoji, given)?;
        let (id, post) = self.find_written(account, message)?;
        let who = self.account_known(account).ordinal;
        if given {
            self.check_reaction_quota(who, (id, post.seq), emoji)?;
        }
        let reactions = &mut self.conversation_known_mut(id).extras.reactions;
        let is_changed = if given {
            reactions.give(post.seq, emoji, who)?
        } else {
            reactions.take_back(post.seq, emoji, who)
        };
        let seq = post.seq;
        let event = Event::Reaction { index: entry.index, conversation: id, seq, account };
        let answer = Answer::Changed { conversation: id, seq, id: message };
        Ok((answer, is_changed.then_some(event)))
    }

    /// Finds a message that is not deleted, in a conversation that the account can write to.
    fn find_written(
        &self,
        account: AccountId,
        message: MessageId,
    ) -> Result<(ConversationId, Post), Rejection> {
        let (id, post) = self.find(account, message).ok_or(Rejection::NoSuchMessage)?;
        if post.text.is_none() {
            return Err(Rejection::MessageDeleted);
        }
        if self.conversation_known(id).is_archived() {
            return Err(Rejection::ChannelArchived);
        }
        Ok((id, post))
    }
}
