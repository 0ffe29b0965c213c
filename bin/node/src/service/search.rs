//! Search: messages by their texts, in all that one can read.
//!
//! What always holds: a text is found by what it says now, or said when the search began, and by nobody who may not
//! read it; how far one search looks depends on the reader's own messages, so where it rests tells nothing of what
//! others write; it reads on threads of their own, a piece at a time, in turns with the other searches.

use std::{collections::VecDeque, io, path::PathBuf, sync::Arc};

use chat::{MessageId, MessageView, Passed, Walk};
use replication::Room;
use tokio::{
    task::spawn_blocking,
    time::{Instant, timeout_at},
};

use super::{
    Call, Caller, ReadError, Refusal, Service,
    budget::Places,
    call::page,
    refusal::Kind,
    shares::{FairGuard, FairLock},
};
use crate::{
    errors::chain,
    fold::texts_at,
    history::{History, Store},
    search::{Filters, Hints, IndexThread, Mistake, Query, Sources, Words, excerpt},
};

/// Searches that wait for their turns.
pub(super) const WAITING_MAX: usize = 64;
/// One search passes so many of the reader's messages, and a step more: the next one goes on there.
const PASSED_MAX: usize = 1 << 19;
/// Entries of the log that are passed in the first step: often that is enough.
const STEP_ENTRIES_MIN: u64 = 16_384;
/// Entries that are passed in one step.
const STEP_ENTRIES_MAX: u64 = 131_072;
/// Texts that are read in the first turn: often that is enough.
const TEXTS_MIN: usize = 128;
/// Texts that are read in one turn.
const TEXTS_MAX: usize = 2_048;

/// What somebody looks for.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Search {
    /// Words, phrases, and perhaps where, by whom and when.
    pub text: String,
    /// Only in this conversation: `#channel` or `@user`.
    pub to: Option<String>,
    /// Only what this account wrote.
    pub author: Option<String>,
    /// Only what was sent before this day or moment.
    pub before: Option<String>,
    /// Only what was sent on this day, at this moment, or later.
    pub after: Option<String>,
    /// How many at most.
    pub limit: Option<usize>,
    /// Only what is older than this message: where the search before rested.
    pub next: Option<MessageId>,
}

/// A message that was found.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Found {
    /// The message as its reader sees it.
    pub message: MessageView,
    /// A piece of its text in parts, of which every second one is a word or phrase that was looked for.
    pub excerpt: Vec<String>,
}

/// The room for searches.
#[derive(Debug)]
pub(super) struct Searches {
    line: Places,
    /// One search reads at a time, so that the other half of a small machine serves everybody else.
    turns: FairLock,
}

impl Searches {
    pub(super) fn new() -> Self {
        Self { line: Places::new(WAITING_MAX), turns: FairLock::default() }
    }
}

impl From<Mistake> for Refusal {
    fn from(mistake: Mistake) -> Self {
        Self::new(Kind::Malformed, "search_malformed", mistake.to_string(), mistake.hint())
    }
}

impl Search {
    fn query(&self) -> Result<Query, Mistake> {
        let Self { to, author, before, after, .. } = self;
        let [to, author, before, after] = [to, author, before, after].map(Option::as_deref);
        Query::parse(&self.text, Filters { to, author, before, after })
    }

    /// Can it be meant?
    ///
    /// # Errors
    /// What is wrong with it.
    pub fn check(&self) -> Result<(), Refusal> {
        Ok(self.query().map(drop)?)
    }
}

/// A search under way.
#[derive(Debug)]
struct Hunt {
    walk: Walk,
    words: Words,
    hints: Hints,
    limit: usize,
    /// Entries of the next step.
    entries: u64,
    /// Messages that were passed, and whose texts are still to be read, newest first.
    ahead: VecDeque<Passed>,
    texts: usize,
    found: Vec<Passed>,
    store: Store,
    history: History,
}

impl Hunt {
    /// Read on. Says whether that was all.
    fn step(&mut self) -> Result<bool, ReadError> {
        if self.ahead.is_empty() {
            if self.walk.passed() >= PASSED_MAX {
                return Ok(true);
            }
            let Self { walk, hints, .. } = self;
            let passed = walk.step(self.entries, |indexes| hints.may_hold(&indexes));
            self.entries = STEP_ENTRIES_MAX.min(self.entries * 2);
            let Some(passed) = passed else { return Ok(true) };
            self.ahead = passed.into();
        }
        let count = self.ahead.len().min(self.texts);
        let next: Vec<Passed> = self.ahead.drain(..count).collect();
        self.texts = TEXTS_MAX.min(self.texts * 4);
        let has_words = self.with_words(&next)?;
        let room = self.limit - self.found.len();
        let found = next.into_iter().filter(|passed| has_words.binary_search(&passed.body).is_ok());
        self.found.extend(found.take(room));
        Ok(self.found.len() == self.limit)
    }

    /// The indexes of the texts that have all words, ascending.
    fn with_words(&self, passed: &[Passed]) -> Result<Vec<u64>, ReadError> {
        let mut indexes: Vec<u64> = passed.iter().map(|passed| passed.body).collect();
        if self.words.is_empty() {
            indexes.sort_unstable();
            return Ok(indexes);
        }
        let texts = texts_at(&self.store, &self.history, indexes);
        let texts = texts.map_err(|error| ReadError::Log(chain(&error)))?;
        let found = texts
            .iter()
            .filter(|(_, command)| command.text().is_some_and(|text| self.words.are_in(text)));
        Ok(found.map(|(index, _)| *index).collect())
    }

    /// Where the next search goes on; none when there is nothing more.
    fn next(&self) -> Option<MessageId> {
        if self.found.len() == self.limit {
            self.found.last().map(|last| last.id)
        } else {
            self.walk.next()
        }
    }
}

impl Service {
    /// Keeps every search waiting until the result is dropped.
    #[cfg(test)]
    pub(crate) async fn pause_searches(&self) -> impl Sized + use<> {
        self.shared.searches.turns.lock(chat::AccountId(0)).await
    }

    /// Have an index of all texts made in the data directory, of a log that this number tells from others.
    pub(crate) fn start_index(&self, data_dir: PathBuf, log: u128) -> io::Result<IndexThread> {
        let core = self.inner.core.clone();
        let (fold, goals) = (Arc::clone(&self.inner.fold), core.clone());
        let sources = Sources {
            data_dir,
            log,
            fold: Arc::clone(&self.inner.fold),
            store: self.inner.store.clone(),
            has_room: Box::new(move || core.borrow().room == Room::Enough),
            is_ready: Box::new(move || {
                goals.borrow().goal.is_some_and(|goal| fold.applied() >= goal.0)
            }),
        };
        IndexThread::start(sources, self.shared.index.clone())
    }
}

impl Call {
    /// Messages that have what is looked for, newest first, and where the next page begins: before this message. It
    /// may have fewer than asked for, or none, and still be followed by others.
    ///
    /// # Errors
    /// The search cannot be meant, names nobody or no place that the caller may know of, or this node has no room or
    /// time for it, or cannot read its log.
    pub async fn search(
        &self,
        caller: Caller,
        asked: &Search,
    ) -> Result<(Vec<Found>, Option<MessageId>), Refusal> {
        let limit = page(asked.limit)?;
        let Query { words, wanted } = asked.query()?;
        let _slot = self.service.search_slot(caller)?;
        let line = &self.service.shared.searches.line;
        let _place = line
            .take()
            .ok_or_else(|| Refusal::unavailable("busy", "too many searches wait on this node"))?;
        let walk = self.scan(caller.account, &wanted, asked.next)?;
        let mut hunt = Hunt {
            walk,
            hints: self.service.shared.index.hints(&words),
            words: words.clone(),
            limit,
            entries: STEP_ENTRIES_MIN,
            ahead: VecDeque::new(),
            texts: TEXTS_MIN,
            found: Vec::new(),
            store: self.service.inner.store.clone(),
            history: self.service.inner.history.clone(),
        };
        loop {
            let turn = self.turn(caller).await?;
            let step = spawn_blocking(move || {
                let is_over = hunt.step();
                drop(turn);
                (hunt, is_over)
            });
            let (after, is_over) = step.await.map_err(|error| ReadError::Log(error.to_string()))?;
            hunt = after;
            if is_over? {
                break;
            }
        }
        Ok((self.found(caller, &words, &hunt.found).await?, hunt.next()))
    }

    /// The right to read for a search, for a moment.
    async fn turn(&self, caller: Caller) -> Result<FairGuard, Refusal> {
        let turns = &self.service.shared.searches.turns;
        let turn = timeout_at(self.deadline, turns.lock(caller.account)).await;
        let turn = turn.ok().filter(|_| Instant::now() < self.deadline);
        let hint = "look for less: in one conversation (`in:`), or in a shorter time (`after:`)";
        turn.ok_or_else(|| Refusal {
            hint: hint.to_owned(),
            ..Refusal::unavailable("too_slow", "the search did not end in time")
        })
    }

    /// The messages as they are now: what was edited, deleted or closed to the reader meanwhile is judged again.
    async fn found(
        &self,
        caller: Caller,
        words: &Words,
        found: &[Passed],
    ) -> Result<Vec<Found>, Refusal> {
        let places: Vec<_> = self.peek(|state| {
            found.iter().filter_map(|passed| state.place_of(caller.account, passed)).collect()
        });
        let messages = self.messages(caller.account, &places).await?;
        let found = messages.into_iter().filter_map(|message| {
            let text = &message.content.as_ref()?.text;
            let text = chat::plain::without_mark(text.clone());
            words.are_in(&text).then(|| Found { excerpt: excerpt(words, &text), message })
        });
        Ok(found.collect())
    }
}
