//! Writes the entries of an export: the lists of conversations, each conversation's days and files, then the users.
//!
//! Deleted content goes below [`DELETED_DIRECTORY`], where no importer looks for messages.

use std::{
    collections::{BTreeMap, BTreeSet},
    mem, thread,
    time::Duration,
};

use chat::{
    AccountId, AccountView, Body, Command, ConversationId, FileView, Role, State,
    export::{DELETED_AUTHOR, ExportScope, ExportedMessage},
    messages::UNREADABLE_TEXT,
};
use jiff::civil::Date;
use slack_format::{
    DELETED_DIRECTORY,
    id::{Id, ts},
};

use super::{
    Export, ExportFailed, Snapshot,
    archive::Archive,
    paths::{self, Directories},
    slack::{self, MessageBody},
};
use crate::{fold::bodies_at, history::StateError};

/// Messages that are read at a time.
const PAGE_MESSAGES: usize = 128;
/// The pause before an unreadable page is read again.
const REPAIR_PAUSE: Duration = Duration::from_millis(100);
/// File chunks that are read at a time.
const READ_CHUNKS: usize = 4;
/// A day continues in another file after this many bytes, because readers load a whole file into memory.
const DAY_BYTES_MAX: usize = 64 << 20;

struct Writer<'a> {
    export: &'a Export,
    snapshot: &'a Snapshot<'a>,
    archive: Archive<'a>,
    /// The accounts that the written entries refer to.
    accounts: BTreeSet<AccountId>,
    /// The attachments of the open daily file, each with the time of its message.
    files: Vec<(FileView, u64)>,
    /// What no node could read: the path of each file, and `PATH#TS` for each message.
    unreadable: Vec<String>,
}

/// Consecutive messages of one conversation. A deleted one has no body.
struct Page {
    messages: Vec<(ExportedMessage, Option<MessageBody>)>,
    /// The log indexes of the bodies that are placeholders.
    unreadable: Vec<u64>,
}

/// The part of a conversation that a directory holds.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum Contents {
    Messages,
    /// The versions that a legal hold keeps.
    Versions,
}

/// A daily file: its date in UTC, and its number among the files of that date.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
struct Day {
    date: Date,
    part: usize,
}

pub(super) fn write<'a>(
    snapshot: &'a Snapshot<'a>,
    archive: Archive<'a>,
) -> Result<(), ExportFailed> {
    let export = snapshot.export;
    let accounts = BTreeSet::from([export.filter.by]);
    let mut writer =
        Writer { export, snapshot, archive, accounts, files: Vec::new(), unreadable: Vec::new() };
    let directories = writer.lists()?;
    for (conversation, id, directory) in directories.iter() {
        let mut write = |contents, directory: &str| {
            writer.conversation((conversation, contents), id, directory, &directories)
        };
        if directories.is_deleted(conversation) {
            write(Contents::Messages, &format!("{DELETED_DIRECTORY}/channels/{directory}"))?;
        } else {
            write(Contents::Messages, directory)?;
        }
        if export.filter.query.includes_deleted {
            write(Contents::Versions, &format!("{DELETED_DIRECTORY}/versions/{directory}"))?;
        }
    }
    writer.users()?;
    if !writer.unreadable.is_empty() {
        writer.archive.begin_list("unreadable.json", snapshot.get()?.time_us())?;
        writer.unreadable.iter().try_for_each(|path| writer.archive.push(path))?;
        writer.archive.mark_incomplete()?;
    }
    writer.archive.finish()
}

impl Day {
    /// The file for a message of this date, given the open file and its size.
    fn next(open: Option<Self>, date: Date, bytes: usize) -> Self {
        match open.filter(|open| open.date == date) {
            Some(open) => Self { date, part: open.part + usize::from(bytes >= DAY_BYTES_MAX) },
            None => Self { date, part: 1 },
        }
    }

    /// The names sort in the order of the messages.
    fn file_name(self) -> String {
        let Self { date, part } = self;
        if part == 1 { format!("{date}.json") } else { format!("{date}_{part:04}.json") }
    }
}

impl Writer<'_> {
    fn lists(&mut self) -> Result<Directories, ExportFailed> {
        let state = self.snapshot.get()?;
        let all = || state.exported_conversations(&self.export.filter);
        let mut deleted = BTreeSet::new();
        let names = all().map(|it| {
            deleted.extend(it.is_deleted.then_some(it.id));
            (it.id, it.kind, it.name)
        });
        let names = names.collect();
        let has_deleted = !deleted.is_empty();
        let directories = Directories::new(names, deleted);
        for is_deleted in [false].into_iter().chain(has_deleted.then_some(true)) {
            for (list, kind) in slack::LISTS {
                let path = if is_deleted {
                    format!("{DELETED_DIRECTORY}/{list}")
                } else {
                    list.to_owned()
                };
                self.archive.begin_list(&path, state.time_us())?;
                for conversation in
                    all().filter(|it| (it.kind, it.is_deleted) == (kind, is_deleted))
                {
                    let Some((id, name)) = directories.get(conversation.id) else { continue };
                    self.archive.push(&slack::conversation(&conversation, id, name))?;
                    self.accounts.extend(conversation.members);
                }
            }
        }
        Ok(directories)
    }

    fn conversation(
        &mut self,
        conversation: (ConversationId, Contents),
        id: Id,
        directory: &str,
        directories: &Directories,
    ) -> Result<(), ExportFailed> {
        let (mut after, mut open) = ((0, 0), None);
        loop {
            let page = self.page(conversation, after)?;
            let Some((last, _)) = page.messages.last() else { return self.attachments() };
            after = (last.meta.seq, last.meta.body.unwrap_or(0));
            for (message, body) in page.messages {
                let time_us = message.meta.time_us;
                let day = Day::next(open, slack::utc(time_us).date(), self.archive.list_bytes());
                let path = || format!("{directory}/{}", day.file_name());
                if open.replace(day) != Some(day) {
                    self.attachments()?;
                    self.archive.begin_list(&path(), time_us)?;
                }
                if message.meta.body.is_some_and(|index| page.unreadable.contains(&index)) {
                    self.unreadable.push(format!("{}#{}", path(), ts(time_us)));
                }
                self.archive.push(&slack::message(&message, body.as_ref(), id, directories))?;
                self.accounts.insert(message.author);
                self.accounts.extend(message.removal.map(|it| it.by));
                self.accounts.extend(message.mentions.iter().map(|(account, _)| account));
                self.accounts.extend(message.reactions.iter().flat_map(|(_, accounts)| accounts));
                self.files.extend(message.files.into_iter().map(|file| (file, time_us)));
            }
        }
    }

    /// Reads the messages after this `seq` and body, with their bodies. A body that was just erased is missing from the log, and then from
    /// the next state too. A body that stays unreadable gets a placeholder.
    #[expect(clippy::disallowed_methods, reason = "an export runs on a blocking thread")]
    fn page(
        &self,
        (conversation, contents): (ConversationId, Contents),
        after: (u64, u64),
    ) -> Result<Page, ExportFailed> {
        loop {
            let state = self.snapshot.get()?;
            let filter = &self.export.filter;
            let messages: Vec<_> = match contents {
                Contents::Messages => state
                    .exported_messages(filter, conversation, after.0)
                    .take(PAGE_MESSAGES)
                    .collect(),
                Contents::Versions => state
                    .exported_versions(filter, conversation, after)
                    .take(PAGE_MESSAGES)
                    .collect(),
            };
            let commands =
                self.read(&Vec::from_iter(messages.iter().filter_map(|it| it.meta.body)))?;
            let mut unreadable = Vec::new();
            let with_body = |message: ExportedMessage| {
                let body = message.meta.body.map(|index| {
                    body(&state, &message, commands.get(&index)).unwrap_or_else(|| {
                        unreadable.push(index);
                        MessageBody {
                            text: UNREADABLE_TEXT.into(),
                            cards: Vec::new(),
                            sender: String::new(),
                            edited: false,
                        }
                    })
                });
                (message, body)
            };
            let messages = messages.into_iter().map(with_body).collect();
            if self.export.service.inner.history.gives_up_on(&unreadable) {
                return Ok(Page { messages, unreadable });
            }
            thread::sleep(REPAIR_PAUSE);
            self.snapshot.expire();
        }
    }

    fn attachments(&mut self) -> Result<(), ExportFailed> {
        let filter = &self.export.filter;
        for (file, time_us) in mem::take(&mut self.files) {
            self.file(&file, time_us, |state| {
                Some(state.exported_file(filter, file.id)?.iter().collect())
            })?;
        }
        Ok(())
    }

    /// Writes the users with their avatars. A personal or filtered export has only the users that it refers to, and
    /// only the exporter's avatar.
    fn users(&mut self) -> Result<(), ExportFailed> {
        let (state, filter) = (self.snapshot.get()?, &self.export.filter);
        let is_team = filter.scope != ExportScope::Personal && !filter.query.is_narrow();
        let mut avatars = Vec::new();
        self.archive.begin_list("users.json", state.time_us())?;
        for account in
            state.exported_accounts().filter(|it| is_team || self.accounts.contains(&it.id))
        {
            // A guest's export names former authors, and says nothing more about them.
            let account = if state.knows(filter.by, account.id) {
                account
            } else {
                AccountView {
                    role: Role::Member,
                    suspended: false,
                    display_name: None,
                    status: None,
                    ..account
                }
            };
            let avatar = account.avatar.filter(|_| is_team || account.id == filter.by);
            let avatar = avatar.and_then(|file| state.file(filter.by, file).ok()).map(|it| it.view);
            self.archive.push(&slack::user(&account, avatar.as_ref()))?;
            avatars.extend(avatar);
        }
        if self.accounts.contains(&DELETED_AUTHOR) {
            self.archive.push(&slack::deleted_author())?;
        }
        let time_us = state.time_us();
        drop(state);
        avatars.iter().try_for_each(|avatar| {
            self.file(avatar, time_us, |state| {
                Some(state.file(filter.by, avatar.id).ok()?.chunks.iter().collect())
            })
        })
    }

    /// Copies a file, and leaves it out if it is unreadable, or deleted before the end. `chunks` returns the log
    /// entries with its content for as long as it belongs in the export.
    fn file(
        &mut self,
        file: &FileView,
        time_us: u64,
        chunks: impl Fn(&State) -> Option<Vec<u64>>,
    ) -> Result<(), ExportFailed> {
        let Some(indexes) = chunks(&*self.snapshot.get()?) else { return Ok(()) };
        let path = paths::upload(file);
        self.archive.begin_file(&path, time_us, file.bytes)?;
        for indexes in indexes.chunks(READ_CHUNKS) {
            let commands = self.read(indexes)?;
            if commands.len() < indexes.len() {
                // An erased chunk must not be taken for a lost one.
                self.snapshot.expire();
            }
            if chunks(&*self.snapshot.get()?).is_none() {
                return self.archive.withdraw(&path);
            }
            for index in indexes {
                match commands.get(index).map(Command::body) {
                    Some(Body::FileChunk(chunk)) if chunk.file == file.id => {
                        self.archive.write(&chunk.bytes.0)?;
                    }
                    Some(_) | None => {
                        self.archive.withdraw(&path)?;
                        self.unreadable.push(path);
                        return Ok(());
                    }
                }
            }
        }
        Ok(())
    }

    /// Reads commands. A damaged one gets time for a repair, and is then left out.
    #[expect(clippy::disallowed_methods, reason = "an export runs on a blocking thread")]
    fn read(&self, indexes: &[u64]) -> Result<BTreeMap<u64, Command>, StateError> {
        let parts = &self.export.service.inner;
        loop {
            match bodies_at(&parts.store, &parts.history, indexes.to_vec()) {
                Err(StateError::Log(wal::Error::Rotten { .. } | wal::Error::Faulty { .. })) => {
                    thread::sleep(REPAIR_PAUSE);
                }
                commands => return Ok(commands?.into_iter().collect()),
            }
        }
    }
}

/// Returns the body in `command`, if that belongs to the message.
fn body(
    state: &State,
    message: &ExportedMessage,
    command: Option<&Command>,
) -> Option<MessageBody> {
    let (meta, command) = (&message.meta, command?);
    let text = state.body_text(meta, command)?.to_owned();
    let edited = meta.body != Some(meta.id.0)
        || command.body().imported_message().is_some_and(|imported| imported.edited);
    Some(MessageBody {
        text,
        cards: command.cards().to_vec(),
        sender: command.byline().sender,
        edited,
    })
}

#[cfg(test)]
mod tests {
    use jiff::civil::date;

    use super::*;

    #[test]
    fn a_full_day_continues_in_a_file_that_sorts_after_it() {
        let first = Day::next(None, date(2024, 2, 29), 0);
        assert_eq!(Day::next(Some(first), first.date, DAY_BYTES_MAX - 1), first);
        let second = Day::next(Some(first), first.date, DAY_BYTES_MAX);
        let third = Day::next(Some(second), date(2024, 3, 1), DAY_BYTES_MAX);
        let names = [first, second, third].map(Day::file_name);
        assert_eq!(names, ["2024-02-29.json", "2024-02-29_0002.json", "2024-03-01.json"]);
        assert!(names.is_sorted());
    }
}
