//! Reads live message bodies from the log and the history files: by index, for pagination and subscriber replay, or
//! everything after a cursor, for backups.
//!
//! Invariant: a live body is either returned or reported as lost. Reads by index report it to the archiver,
//! which repairs it from other nodes. Full scans return an error, or leave that to their caller.

use chat::{Command, State};
use replicated_log::{
    backup::{LiveError, LiveReader},
    history::LiveEntries,
};

use super::{Fold, command_of};
use crate::history::{History, StateError, Store};

/// Selects the kinds of live entry to read.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum BodySelection {
    /// Message bodies, attachments, avatars and custom emoji.
    All,
    /// Message bodies, avatars and custom emoji. The state is returned without attachments.
    WithoutFiles,
    /// Only the message bodies after this index. Their count in a log range never grows, whereas an old upload can
    /// become an avatar.
    MessagesAfter(u64),
}

/// Returns the commands that contain the message bodies at `indexes`, omitting any that were just deleted or have
/// not been repaired in time.
pub(crate) fn bodies_at(
    store: &Store,
    history: &History,
    indexes: Vec<u64>,
) -> Result<Vec<(u64, Command)>, StateError> {
    let LiveEntries { entries, damaged } = history.read_live(store, indexes)?;
    if let Some((_, error)) = damaged.filter(|(indexes, _)| !history.gives_up_on(indexes)) {
        return Err(error.into());
    }
    let commands = entries.iter().filter(|entry| entry.kind == wal::EntryKind::Command);
    commands.map(|entry| Ok((entry.index, command_of(entry)?.1))).collect()
}

impl Fold {
    /// Returns the current state and a reader for its live entries after `cursor`. Visits every message, so it must
    /// not run on a thread that serves clients.
    pub(crate) fn bodies_after(
        &self,
        store: &Store,
        cursor: u64,
        selection: BodySelection,
    ) -> Result<(State, LiveReader), LiveError> {
        let take = || {
            let state = self.state().clone();
            let state = if selection == BodySelection::WithoutFiles {
                state.without_files()
            } else {
                state
            };
            (state.applied(), state)
        };
        LiveReader::pin(store, cursor, take, |state| match selection {
            BodySelection::All | BodySelection::WithoutFiles => state.live().collect(),
            BodySelection::MessagesAfter(index) => state.texts_after(index).collect(),
        })
    }
}

#[cfg(test)]
mod tests {
    use std::{assert_matches, sync::Arc};

    use chat::{AccountId, Action, Body, Register, RequestId, SessionId, Target};
    use election::Index;
    use tempfile::TempDir;
    use wal::{Entry, EntryKind, Log, Op, RetainFilter};

    use super::*;
    use crate::{clock::Clock, fold::fold_into, test_log};

    const CHECKPOINT: u64 = 7;

    /// Builds a chat with messages at 3, 4 (deleted), 5, 8 and 9. The log starts after the checkpoint, and the
    /// history holds the entries in `in_history`.
    fn chat(in_history: &[u64]) -> (Fold, Store, Log, TempDir) {
        let dir = tempfile::tempdir().unwrap();
        let mut log = test_log::create(dir.path(), test_log::options());
        let store = test_log::store(dir.path(), &log);
        let clock = Arc::new(Clock::start());
        let register = Register {
            name: "ann".to_owned(),
            password_hash: "$argon2id$".to_owned(),
            invite: None,
            token_hash: [1; 32],
        };
        let act = |action| Body::Act { account: AccountId(1), session: SessionId(1), action };
        let general = || "general".to_owned();
        let send = |text: &str| {
            let (to, text) = (Target::Channel(general()), text.to_owned());
            act(Action::Send { to, text, reply_to: None, after_request: None })
        };
        let bodies = [
            Some(Body::Register(register)),
            Some(act(Action::CreateChannel { name: general(), private: false, topic: "".into() })),
            Some(send("three")),
            Some(send("four")),
            Some(send("five")),
            Some(act(Action::Delete { message: chat::MessageId(4) })),
            None,
            Some(send("eight")),
            Some(send("nine")),
        ];
        let mut state = State::new(chat::Genesis::default());
        for (index, body) in (1..).zip(bodies) {
            let now_us = clock.client_us();
            let entry = match body {
                None => Entry::new(index, 1, EntryKind::Checkpoint, bytes::Bytes::new()),
                Some(body) => {
                    let id = RequestId::new(now_us / 1_000, index.into());
                    let command = Command::new(id, body).encode();
                    let payload = [&now_us.to_le_bytes()[..], &command].concat();
                    Entry::new(index, 1, EntryKind::Command, payload.into())
                }
            };
            fold_into(&mut state, std::slice::from_ref(&entry)).unwrap();
            log.stage(index, Op::Append(vec![entry]));
            log.write().unwrap();
        }
        log.sync().unwrap();
        let live = Arc::new(in_history.iter().copied().collect());
        let filter = RetainFilter { live, live_at: CHECKPOINT, upto: CHECKPOINT, erases: true };
        let mut compaction = store.archive.compact(&store.reader, filter);
        while compaction.step(1 << 20).unwrap() {}
        assert_eq!(log.purge(CHECKPOINT).unwrap(), CHECKPOINT + 1);
        (test_log::fold_at(state), store, log, dir)
    }

    #[test]
    fn bodies_after_a_cursor_come_from_history_and_log() {
        let (fold, store, _log, _dir) = chat(&[3, 5]);
        for cursor in 0..=10 {
            let (state, mut bodies) =
                fold.bodies_after(&store, cursor, BodySelection::All).unwrap();
            assert_eq!((state.applied(), bodies.at().index), (9, Index(9)));
            let expected: Vec<u64> = [3, 5, 8, 9].into_iter().filter(|at| *at > cursor).collect();
            assert_eq!(bodies.remaining(), expected.len() as u64);
            let mut returned = Vec::new();
            loop {
                let next = bodies.next(1).unwrap();
                if next.is_empty() {
                    break;
                }
                returned.extend(next.iter().map(|entry| entry.index));
            }
            assert_eq!(returned, expected, "after {cursor}");
        }
    }

    #[test]
    fn missing_body_is_an_error() {
        let (fold, store, _log, _dir) = chat(&[3]);
        let (_, mut bodies) = fold.bodies_after(&store, 0, BodySelection::All).unwrap();
        let error = loop {
            match bodies.next(1) {
                Ok(next) => assert!(!next.is_empty(), "the reader ended without an error"),
                Err(error) => break error,
            }
        };
        assert_matches!(error, LiveError::Missing(5));
    }

    #[test]
    fn bodies_by_index_come_from_history_and_log() {
        let (_fold, store, _log, _dir) = chat(&[3, 5]);
        let found = bodies_at(&store, &History::default(), vec![9, 3, 4]).unwrap();
        let indexes: Vec<u64> = found.iter().map(|(index, _)| *index).collect();
        assert_eq!(indexes, [3, 9], "4 was deleted");
    }
}
