//! Parses Slack's export format.
//!
//! ```text
//! users.json                                          the users
//! channels.json, groups.json, mpims.json, dms.json    the conversations of each kind
//! NAME or ID/2024-01-31.json                          the messages of one conversation and day
//! __uploads/ID/NAME                                   file contents, which Slack itself does not export
//! attachments/ID-NAME, also in each directory         the same, in another layout of slackdump
//! ```
//!
//! [`directory`] reads every file that [`messages`] reads, so a corrupt export fails before anything is written.

mod array;
mod conversations;
mod convert;
mod files;
mod record;
#[cfg(test)]
mod tests;
mod tokens;
mod users;
mod workspace;

use std::{collections::BTreeSet, sync::mpsc, thread};

use chat::import::ConversationKind;
use serde::de::IgnoredAny;

use self::{convert::Converter, record::Record, users::Users, workspace::Lookup};
use crate::{
    error::ImportError,
    model::{Conversation, Directory, Message, Names, Skipped},
    source::Source,
    structure::StructureLimits,
};

/// Unpacked bytes of one JSON file.
pub const FILE_BYTES_MAX: u64 = 256 << 20;
/// Bytes of one message, user or conversation in a JSON file.
pub const RECORD_BYTES_MAX: usize = 4 << 20;
/// The structure of one message, user or conversation. A channel can list [`USERS_MAX`] members.
pub const RECORD_STRUCTURE_MAX: StructureLimits =
    StructureLimits { objects: 100_000, values: 250_000 };
/// Users, including bots and unknown authors. It bounds the memory of the [`Directory`].
pub const USERS_MAX: usize = 200_000;
/// Conversations. It bounds the memory of the [`Directory`].
pub const CONVERSATIONS_MAX: usize = 200_000;
/// Records that are handed to the converter at a time. Three such batches can be in memory.
const BATCH_RECORDS: usize = 256;
/// A batch also ends when its JSON has this size, so it has at most one large record.
const BATCH_BYTES: usize = 128 << 10;

/// Reads the users and conversations, and scans the messages for bots and other authors that `users.json` lacks.
///
/// # Errors
/// The source is not a Slack export, or a file is corrupt or past a limit.
pub fn directory(source: &mut Source, skipped: &mut Skipped) -> Result<Directory, ImportError> {
    let users_path = recognize(source)?;
    skipped.add("unsafe_path", source.refused());
    let listed = conversations::read(source, skipped)?;
    for path in listed.iter().flat_map(|it| &it.days) {
        array::check_size(source, path)?;
    }
    let mut users = Users::read(source, users_path, skipped)?;
    let mut members = Vec::new();
    for conversation in &listed {
        let is_direct = conversation.kind == ConversationKind::Direct;
        let mut own = BTreeSet::new();
        for path in &conversation.days {
            array::for_each(source, path, |record: Option<Record<IgnoredAny>>, _line| {
                if let Some(record) = record.filter(|record| record.classify().is_ok()) {
                    let author = users.add_author(&record, path)?;
                    own.extend(is_direct.then_some(author));
                }
                Ok(())
            })?;
        }
        members.push(own);
    }
    // Members come after all authors, whose messages carry their names.
    let mut conversations = Vec::new();
    for (listed, mut members) in listed.iter().zip(members) {
        for id in &listed.members {
            let member =
                if listed.is_channel() { users.find(id) } else { Some(users.add_member(id)?) };
            if member.is_none() {
                skipped.add_at("unknown_member", 1, &format!("{id} in {}", listed.name));
            }
            members.extend(member);
        }
        // An app can post into the direct messages of two people.
        let is_group = listed.kind == ConversationKind::Direct && members.len() > 2;
        conversations.push(Conversation {
            key: listed.id.clone(),
            // Tools other than Slack number their ids.
            fingerprint: if listed.created_us > 0 {
                listed.created_us.to_string()
            } else {
                listed.name.clone()
            },
            title: listed.title.clone(),
            kind: if is_group { ConversationKind::Group } else { listed.kind },
            name: if listed.is_channel() { listed.name.clone() } else { String::new() },
            topic: listed.topic.clone(),
            created_us: listed.created_us,
            archived: listed.archived,
            members: members.into_iter().collect(),
            closed_team: None,
        });
    }
    let mut directory =
        Directory { users: users.into_list(), conversations, keys_are_names: false };
    convert_topics(&mut directory);
    Ok(directory)
}

/// Converts every message and passes it to `emit`, by conversation and day.
///
/// # Errors
/// As [`directory`], or the first error of `emit`.
pub fn messages(
    source: &mut Source,
    directory: &Directory,
    names: &Names,
    skipped: &mut Skipped,
    emit: &mut dyn FnMut(Message) -> Result<(), ImportError>,
) -> Result<(), ImportError> {
    // `directory` has counted what these two leave out.
    let users = Users::read(source, recognize(source)?, &mut Skipped::default())?;
    let listed = conversations::read(source, &mut Skipped::default())?;
    let lookup = Lookup::new(directory, names).with_bots(users.bots());
    let converter = Converter { lookup, uploads: files::Uploads::of(source) };
    // Unpacking and parsing take about as long as the rest, so they get a thread of their own.
    thread::scope(|scope| {
        let (batches, received) = mpsc::sync_channel(1);
        let listed = &listed;
        scope.spawn(move || {
            let (mut batch, mut batch_bytes) = (Vec::new(), 0);
            // The receiver is gone only after an error of its own, which is the one that is reported.
            let mut is_wanted = true;
            let mut days = listed.iter().flat_map(|it| it.days.iter().map(move |path| (it, path)));
            let read = days.try_for_each(|(conversation, path)| {
                if !is_wanted {
                    return Ok(());
                }
                array::for_each_with_size(source, path, |record, line, bytes| {
                    batch.push((conversation, path, line, record));
                    batch_bytes += bytes;
                    if batch.len() == BATCH_RECORDS || batch_bytes >= BATCH_BYTES {
                        batch_bytes = 0;
                        is_wanted = batches.send(Ok(std::mem::take(&mut batch))).is_ok();
                    }
                    Ok(())
                })
            });
            drop(batches.send(read.map(|()| batch)));
        });
        for batch in received {
            for (conversation, path, line, record) in batch? {
                skipped.move_to(path, line);
                skipped.add(record::INVALID, Option::is_none(&record).into());
                record
                    .and_then(|it| converter.message(it, conversation, skipped))
                    .map_or(Ok(()), &mut *emit)?;
            }
        }
        Ok(())
    })
}

/// Converts the topics to plain text. The final names are not known yet, so mentions keep the original ones.
fn convert_topics(directory: &mut Directory) {
    let names = Names {
        users: directory.users.iter().map(|user| user.name.clone()).collect(),
        conversations: directory.conversations.iter().map(|it| Some(it.name.clone())).collect(),
    };
    let lookup = Lookup::new(directory, &names);
    let plain = |it: &Conversation| slack_format::history::plain(&it.topic, &lookup);
    let topics: Vec<_> = directory.conversations.iter().map(plain).collect();
    for (conversation, topic) in directory.conversations.iter_mut().zip(topics) {
        conversation.topic = topic;
    }
}

/// Returns the path of the list of users, or an error that names the kind of the source.
fn recognize(source: &Source) -> Result<&'static str, ImportError> {
    let has = |path: &str| source.size(path).is_some();
    let has_suffix = |suffix| source.paths().any(|path| path.ends_with(suffix));
    let users = ["users.json", "org_users.json"].into_iter().find(|path| has(path));
    let has_list = conversations::LISTS.iter().any(|(path, _)| has(path));
    let (found, fix) = match users {
        _ if source.paths_under("teams/").any(|path| path.ends_with("/channels.json")) => (
            "an Enterprise Grid export of several workspaces",
            "Unpack it, and import one directory in `teams`",
        ),
        Some(users) if has_list => return Ok(users),
        _ if has_suffix("/channels.json") => (
            "a directory with other files next to a Slack export",
            "Import the directory that contains channels.json",
        ),
        _ if has_suffix(".jsonl") => ("a Mattermost export", "Use `chatctl import mattermost`"),
        None if has_list => ("a Slack export without users.json", "Import the complete export"),
        Some(_) => ("a Slack export without channels.json", "Import the complete export"),
        None if has_suffix(".zip") => {
            ("a wrapper around a zip archive", "Import the zip archive that is inside it")
        }
        None => ("not a Slack export", "A Slack export contains users.json and channels.json"),
    };
    Err(ImportError::WrongKind { path: source.name().to_owned(), found, fix })
}
