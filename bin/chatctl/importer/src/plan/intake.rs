//! Reads all messages of an export, leaves out those that cannot be imported, and sorts the others by time.

use std::{collections::BTreeMap, io};

use chat::{bots::cards, import::ConversationKind, limits};

use crate::{
    archive::Export,
    error::ImportError,
    model::{FileContent, Message, Names, Skipped},
    names,
    plan::{LeftOut, Roster},
    sort::{Key, RUN_BYTES_MAX, Sorted, Sorter},
};

/// The messages of an import.
#[derive(Debug)]
pub(super) struct Messages {
    /// Encoded [`Message`]s.
    pub(super) sorted: Sorted,
    /// For each conversation, the ids of the messages that have a reply, with the `seq` that each is given. This is
    /// the only state that grows with the number of messages.
    pub(super) roots: Vec<BTreeMap<u64, u64>>,
    /// For each conversation, whether it has a message.
    pub(super) is_used: Vec<bool>,
    /// The names that mentions and channel links were converted to.
    pub(super) names: Names,
    pub(super) skipped: Skipped,
}

impl Messages {
    pub(super) fn read(
        export: &mut dyn Export,
        roster: &Roster,
        names: Names,
    ) -> Result<Self, ImportError> {
        let mut sorter = Sorter::new(RUN_BYTES_MAX).map_err(ImportError::Sort)?;
        let mut roots = vec![BTreeMap::new(); roster.conversations.len()];
        let mut is_used = vec![false; roster.conversations.len()];
        let mut own = Skipped::default();
        let mut skipped = export.messages(&names, &mut |mut message| {
            repair(&mut message, &mut own);
            if let Some(reason) = reason_to_skip(&message, roster) {
                own.add(reason, 1);
                own.add_annotations(message.reaction_count(), message.pinned);
                return Ok(());
            }
            if let Some(root) = message.root {
                roots[message.conversation].insert(root.id, 0);
            }
            is_used[message.conversation] |= !message.deleted;
            let record = postcard::to_allocvec(&message).map_err(io::Error::other);
            record.and_then(|it| sorter.push(key(&message), &it)).map_err(ImportError::Sort)
        })?;
        own.iter().for_each(|(reason, count)| skipped.add(reason, count));
        let sorted = sorter.finish().map_err(ImportError::Sort)?;
        Ok(Self { sorted, roots, is_used, names, skipped })
    }
}

/// Orders by time, except that a reply never comes before its root. Only copies of one message have equal keys.
fn key(message: &Message) -> Key {
    let (time_us, reply_order) = match message.root {
        Some(root) => (message.time_us.max(root.time_us), message.time_us.saturating_add(1)),
        None => (message.time_us, 0),
    };
    [time_us, reply_order, message.conversation as u64, message.id]
}

fn reason_to_skip(message: &Message, roster: &Roster) -> Option<&'static str> {
    let conversation = &roster.conversations[message.conversation];
    let is_outsider = conversation.kind == ConversationKind::Direct
        && !conversation.members.contains(&message.author);
    match conversation.left_out {
        Some(LeftOut::ByMapping) => Some("skipped_by_mapping"),
        Some(LeftOut::NoMembers) => Some("no_members"),
        Some(LeftOut::Empty) => Some("deleted_message"),
        None if is_outsider => Some("invalid_record"),
        None if message.deleted => message.root.map(|_| "deleted_message"),
        None => (message.text.is_empty() && message.files.is_empty()).then_some("empty_message"),
    }
}

/// Removes everything for which a node would reject the message, because a rejected step blocks the import.
fn repair(message: &mut Message, skipped: &mut Skipped) {
    if message.deleted {
        skipped.add_annotations(message.reaction_count(), message.pinned);
        let Message { conversation, id, author, time_us, root, deleted, .. } = *message;
        *message =
            Message { conversation, id, author, time_us, root, deleted, ..Message::default() };
    }
    if limits::caption(&message.text).is_err() {
        message.text.retain(|c| !limits::is_forbidden_control(c));
        message.cards.clear();
    }
    if message.text.trim().is_empty() {
        message.text.clear();
    }
    if !cards::are_valid(&message.cards, &message.text) {
        message.cards.clear();
    }
    message.root = message.root.filter(|root| root.id != message.id);
    message.thread_only &= message.root.is_some();
    message.reactions.retain(|reaction| {
        let is_valid = limits::reaction(&reaction.emoji).is_ok();
        skipped.add("invalid_reaction", if is_valid { 0 } else { reaction.users.len() as u64 });
        is_valid
    });
    for file in &mut message.files {
        file.name = names::file_name(&file.name);
        if !limits::is_file_kind(&file.media_type) {
            file.media_type.clear();
        }
        if file.content == FileContent::Missing {
            file.bytes = None;
        }
    }
}
