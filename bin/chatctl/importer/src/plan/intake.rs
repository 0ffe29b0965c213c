//! Reads all messages of an export, leaves out those that cannot be imported, and sorts the others by time.

use std::{collections::BTreeMap, io};

use chat::{bots::cards, import::ConversationKind, limits};

use crate::{
    archive::Export,
    error::ImportError,
    model::{FileContent, Message, Names, Skipped},
    names,
    plan::{LeftOut, Roster, sequence::Placed},
    sort::{Key, RUN_BYTES_MAX, Sorted, Sorter},
};

/// The messages of an import.
#[derive(Debug)]
pub(super) struct Messages {
    /// Encoded [`Message`]s.
    pub(super) sorted: Sorted,
    /// For each conversation, the ids of the messages that have a reply, with what each has become. This is
    /// the only state that grows with the number of messages.
    pub(super) roots: Vec<BTreeMap<u64, Option<Placed>>>,
    /// For each conversation with a message, the times of the first and the last one.
    pub(super) periods: Vec<Option<(u64, u64)>>,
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
        let mut periods = vec![None::<(u64, u64)>; roster.conversations.len()];
        let mut own = Skipped::default();
        let mut skipped = export.messages(&names, &mut |mut message| {
            repair(&mut message, &mut own);
            if let Some(reason) = reason_to_skip(&message, roster) {
                let conversation = &roster.conversations[message.conversation];
                let place = if conversation.left_out.is_some() {
                    conversation.place.clone()
                } else {
                    conversation.place_of(message.time_us)
                };
                own.add_at(reason, 1, &place);
                own.add_annotations(message.reaction_count(), message.pinned);
                return Ok(());
            }
            if let Some(root) = message.root {
                roots[message.conversation].insert(root.id, None);
            }
            if !message.deleted {
                let (period, time_us) = (&mut periods[message.conversation], key(&message)[0]);
                let (first, last) = period.unwrap_or((u64::MAX, 0));
                *period = Some((
                    first.min(message.root.map_or(time_us, |root| root.time_us)),
                    last.max(time_us),
                ));
            }
            let record = postcard::to_vec(&message).map_err(io::Error::other);
            record.and_then(|it| sorter.push(key(&message), &it)).map_err(ImportError::Sort)
        })?;
        skipped.merge(own);
        let sorted = sorter.finish().map_err(ImportError::Sort)?;
        Ok(Self { sorted, roots, periods, names, skipped })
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
