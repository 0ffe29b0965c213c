//! Checkpoint sections for reactions, mentions, threads, pins and saved messages (feature level 5).

use alloc::{string::String, sync::Arc, vec::Vec};
use core::iter;

use crate::{
    checkpoint::section::{Section, all, item},
    conversation::Conversation,
    id::{AccountId, ConversationId, MessageId},
    limits::{self, PINS_MAX},
    mentions::EVERYONE,
    reactions::Reaction,
    state::State,
};

/// Maximum number of small values batched into one item.
const BATCH_MAX: usize = 256;

/// The emoji in use. Precedes the reactions, which refer to them.
pub(super) const EMOJI: Section = Section {
    tag: 14,
    items: |state| {
        all(conversations(state).flat_map(|(id, conversation)| {
            conversation.annotations.reactions.emoji().map(move |(number, text)| (id, number, text))
        }))
    },
    take: |state, bytes| {
        let (id, number, text) = item::<(ConversationId, u32, String)>(bytes)?;
        limits::reaction(&text).ok()?;
        conversation_mut(state, id)?.annotations.reactions.name(number, text).then_some(())
    },
};

pub(super) const REACTIONS: Section = Section {
    tag: 15,
    items: |state| {
        all(conversations(state).flat_map(|(id, conversation)| {
            batched(conversation.annotations.reactions.iter()).map(move |part| (id, part))
        }))
    },
    take: |state, bytes| {
        let (id, part) = item::<(ConversationId, Vec<Reaction>)>(bytes)?;
        for reaction @ (seq, _, ordinal) in part {
            state.accounts.author(ordinal)?;
            let conversation = conversation_mut(state, id)?;
            conversation.posts.get(seq)?.text?;
            conversation.annotations.reactions.put(reaction).then_some(())?;
        }
        Some(())
    },
};

pub(super) const MENTIONS: Section = Section {
    tag: 16,
    items: |state| {
        all(conversations(state).flat_map(|(id, conversation)| {
            batched(conversation.annotations.mentions.from(0)).map(move |part| (id, part))
        }))
    },
    take: |state, bytes| {
        let (id, part) = item::<(ConversationId, Vec<(u64, u32)>)>(bytes)?;
        let is_known = |who| who == EVERYONE || state.accounts.author(who).is_some();
        part.iter().all(|(_, who)| is_known(*who)).then_some(())?;
        let conversation = conversation_mut(state, id)?;
        conversation.posts.have_texts(part.iter().map(|(seq, _)| *seq)).then_some(())?;
        for (seq, who) in part {
            conversation.annotations.mentions.add(seq, who).then_some(())?;
        }
        Some(())
    },
};

/// The thread of every reply. It cannot be derived from the messages, because a deleted reply loses its parent.
pub(super) const THREADS: Section = Section {
    tag: 17,
    items: |state| {
        all(conversations(state).flat_map(|(id, conversation)| {
            batched(conversation.annotations.threads.iter()).map(move |part| (id, part))
        }))
    },
    take: |state, bytes| {
        let (id, part) = item::<(ConversationId, Vec<(u64, u64)>)>(bytes)?;
        let conversation = conversation_mut(state, id)?;
        for (&(seq, first), author) in
            part.iter().zip(conversation.posts.authors(part.iter().map(|it| it.0)))
        {
            (0 < first && first < seq).then_some(())?;
            conversation.annotations.threads.put(seq, first, author?).then_some(())?;
        }
        Some(())
    },
};

pub(super) const PINS: Section = Section {
    tag: 18,
    items: |state| {
        all(conversations(state).flat_map(|(id, conversation)| {
            conversation.annotations.pins.keys().map(move |seq| (id, *seq))
        }))
    },
    take: |state, bytes| {
        let (id, seq) = item::<(ConversationId, u64)>(bytes)?;
        let conversation = conversation_mut(state, id)?;
        conversation.posts.get(seq)?.text?;
        (conversation.annotations.pins.len() < PINS_MAX).then_some(())?;
        conversation.annotations.pins.push(seq, ()).ok()
    },
};

pub(super) const SAVED: Section = Section {
    tag: 19,
    items: |state| all(state.team.saved.iter()),
    take: |state, bytes| {
        let ((account, message), id) = item::<((AccountId, MessageId), ConversationId)>(bytes)?;
        let is_living = state.accounts.get(account).is_some_and(|account| !account.deleted);
        let is_sent = match state.conversations.get(&id) {
            Some(conversation) => conversation.posts.find(message).is_some(),
            // The channel was deleted.
            None => id.0 < message.0 && message.0 < state.applied(),
        };
        (is_living && is_sent).then_some(())?;
        state.team.saved.push((account, message), id).ok()
    },
};

pub(super) fn conversations(
    state: &State,
) -> impl Iterator<Item = (ConversationId, &Conversation)> {
    state.conversations.iter().map(|(id, conversation)| (*id, &**conversation))
}

fn conversation_mut(state: &mut State, id: ConversationId) -> Option<&mut Conversation> {
    state.conversations.get_mut(&id).map(Arc::make_mut)
}

/// Batches small values into items.
pub(super) fn batched<T>(mut things: impl Iterator<Item = T>) -> impl Iterator<Item = Vec<T>> {
    iter::from_fn(move || {
        let part: Vec<T> = things.by_ref().take(BATCH_MAX).collect();
        (!part.is_empty()).then_some(part)
    })
}
