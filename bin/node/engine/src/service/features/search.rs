//! Message search across all conversations that the caller can read.
//!
//! Invariants:
//! - a message matches by its current body and file names, or those when the search began, and only for users who
//!   may read it;
//! - the points at which a request may pause depend only on the caller's own messages, and whether it pauses depends
//!   only on its duration, which the caller sees anyway. So the pagination cursor reveals nothing about other
//!   conversations;
//! - searches read on the blocking pool in small steps, taking turns.

use std::{collections::VecDeque, io, path::PathBuf, sync::Arc, time::Duration};

use chat::{
    MessageId, MessageScan, MessageView, ScannedMessage, limits::DAY_US,
    notifications::KEYWORDS_PREFERENCE,
};
use replication::DiskSpace;
use tokio::{
    task::spawn_blocking,
    time::{Instant, timeout_at},
};

use crate::{
    file_error::chain,
    fold::bodies_at,
    history::{History, Store},
    markdown,
    search::{CandidateFilter, Filters, IndexThread, Query, QueryError, Sources, Words, excerpt},
    service::{
        Caller, ReadError, RequestContext, Service, ServiceError,
        admission::{
            concurrency::ConcurrencyLimit,
            shares::{FairGuard, FairLock},
            text_pool::text_bytes,
        },
        context::page_size,
        error::Kind,
    },
};

/// Maximum searches that are running or queued.
pub(crate) const WAITING_MAX: usize = 64;
/// Log entries between two points at which a request may pause, plus one step. The next request continues from there.
const PAUSE_ENTRIES: u64 = 1 << 19;
/// A request pauses at the first such point after it has run for this long.
const PAUSE_AFTER: Duration = Duration::from_millis(250);
/// A search starts further steps for this long before it lets another one run.
const TURN: Duration = Duration::from_millis(3);
/// Log entries scanned in the first step, which is often enough.
const STEP_ENTRIES_MIN: u64 = 16_384;
/// Maximum log entries scanned per step.
const STEP_ENTRIES_MAX: u64 = 131_072;
/// Message bodies read in the first step, which is often enough.
const STEP_BODIES_MIN: usize = 128;
/// Maximum message bodies read per step.
const STEP_BODIES_MAX: usize = 2_048;
/// The text that a step should read. After long messages it reads fewer bodies, because other searches wait for it.
const STEP_BYTES: usize = 1 << 20;

/// The age of the oldest keyword match that is listed. The index cannot narrow the search for an emoji or a sign.
const KEYWORD_MATCH_AGE_US_MAX: u64 = 14 * DAY_US;

/// A search request.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Search {
    /// The query: words, phrases and optional filters.
    pub text: String,
    /// Only in this conversation: `#channel` or `@user`.
    pub to: Option<String>,
    /// Only messages by this user.
    pub author: Option<String>,
    /// Only messages sent before this date or time.
    pub before: Option<String>,
    /// Only messages sent at or after this date or time.
    pub after: Option<String>,
    /// The maximum number of results.
    pub limit: Option<usize>,
    /// The pagination cursor: only messages older than this one.
    pub next: Option<MessageId>,
    /// Whether excerpts leave out Markdown syntax.
    pub without_markup: bool,
}

/// A search result.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct SearchHit {
    /// The message as its reader sees it.
    pub message: MessageView,
    /// An excerpt, as strings that alternate between context and match. It is made from a file name if the body
    /// contains none of the words.
    pub excerpt: Vec<String>,
}

/// Concurrency limits for searches.
#[derive(Debug)]
pub(crate) struct Searches {
    queue: ConcurrencyLimit,
    /// Only one search reads at a time, which leaves a two-core machine one core for other requests.
    step_lock: FairLock,
}

impl Searches {
    pub(crate) fn new() -> Self {
        Self { queue: ConcurrencyLimit::new(WAITING_MAX), step_lock: FairLock::default() }
    }
}

impl From<QueryError> for ServiceError {
    fn from(error: QueryError) -> Self {
        let malformed =
            Self::new(Kind::Malformed, "search_malformed", error.to_string(), error.hint());
        Self { details: error.term().map(|term| ("term", term)).into_iter().collect(), ..malformed }
    }
}

impl Search {
    fn query(&self) -> Result<Query, QueryError> {
        let Self { to, author, before, after, .. } = self;
        let [to, author, before, after] = [to, author, before, after].map(Option::as_deref);
        Query::parse(&self.text, Filters { to, author, before, after, on: None })
    }

    /// Validates the query.
    ///
    /// # Errors
    /// The query is invalid.
    pub fn check(&self) -> Result<(), ServiceError> {
        Ok(self.query().map(drop)?)
    }
}

/// The state of a running search.
#[derive(Debug)]
struct SearchCursor {
    scan: MessageScan,
    words: Words,
    candidates: CandidateFilter,
    limit: usize,
    pause: Pause,
    /// Log entries to scan in the next step.
    entries: u64,
    /// Candidate messages whose bodies have yet to be read, newest first.
    pending: VecDeque<ScannedMessage>,
    bodies_per_step: usize,
    matches: Vec<ScannedMessage>,
    store: Store,
    history: History,
}

/// The rule for ending a request before its page is full.
#[derive(Debug)]
struct Pause {
    not_before: Instant,
    /// The number of scanned entries at the next point at which the request may pause.
    at_entries: u64,
}

impl Pause {
    fn new(now: Instant) -> Self {
        Self { not_before: now + PAUSE_AFTER, at_entries: PAUSE_ENTRIES }
    }

    /// Whether to pause after `scanned` entries.
    fn is_due(&mut self, scanned: u64, now: Instant) -> bool {
        if scanned < self.at_entries {
            return false;
        }
        self.at_entries = scanned + PAUSE_ENTRIES;
        now >= self.not_before
    }
}

impl SearchCursor {
    /// Runs steps for one turn. Returns whether the search is finished.
    fn take_turn(&mut self) -> Result<bool, ReadError> {
        if self.words.accepts_none() {
            return Ok(true);
        }
        let until = Instant::now() + TURN;
        while !self.step()? {
            if Instant::now() >= until {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Runs one step. Returns whether the search is finished.
    fn step(&mut self) -> Result<bool, ReadError> {
        if self.pending.is_empty() {
            if self.pause.is_due(self.scan.passed(), Instant::now()) {
                return Ok(true);
            }
            let Self { scan, candidates, words, .. } = self;
            // The index knows only bodies. A file name with one of the words may supply what the body lacks.
            let scanned = scan.step_with_files(
                self.entries,
                |indexes| candidates.may_match(&indexes),
                |name| words.any_match(name),
            );
            self.entries = STEP_ENTRIES_MAX.min(self.entries * 2);
            let Some(scanned) = scanned else { return Ok(true) };
            self.pending = scanned.into();
        }
        let count = self.pending.len().min(self.bodies_per_step);
        let next: Vec<ScannedMessage> = self.pending.drain(..count).collect();
        let (matching, bytes) = self.matching_indexes(&next)?;
        let fitting = (STEP_BYTES * count).checked_div(bytes).unwrap_or(usize::MAX);
        self.bodies_per_step = (self.bodies_per_step * 4).min(fitting).clamp(1, STEP_BODIES_MAX);
        let remaining = self.limit - self.matches.len();
        let matches =
            next.into_iter().filter(|scanned| matching.binary_search(&scanned.body).is_ok());
        self.matches.extend(matches.take(remaining));
        Ok(self.matches.len() == self.limit)
    }

    /// Returns the indexes of the bodies whose messages match, ascending, and the bytes of text that were read.
    fn matching_indexes(&self, scanned: &[ScannedMessage]) -> Result<(Vec<u64>, usize), ReadError> {
        let mut indexes: Vec<u64> = scanned.iter().map(|scanned| scanned.body).collect();
        if self.words.accepts_all() {
            indexes.sort_unstable();
            return Ok((indexes, 0));
        }
        let bodies = bodies_at(&self.store, &self.history, indexes);
        let bodies = bodies.map_err(|error| ReadError::Log(chain(&error)))?;
        let is_match = |message: &&ScannedMessage| {
            let at = bodies.binary_search_by_key(&message.body, |(index, _)| *index).ok();
            let names: Vec<&str> = self.scan.file_names(message).collect();
            at.and_then(|at| bodies.get(at)?.1.text())
                .is_some_and(|text| self.words.matches(text, &names))
        };
        let mut matching: Vec<u64> = scanned.iter().filter(is_match).map(|it| it.body).collect();
        matching.sort_unstable();
        Ok((matching, bodies.iter().filter_map(|(_, body)| body.text()).map(str::len).sum()))
    }

    /// Returns the cursor of the next page, or `None` at the end.
    fn next(&self) -> Option<MessageId> {
        if self.matches.len() == self.limit {
            self.matches.last().map(|last| last.id)
        } else {
            self.scan.next()
        }
    }
}

impl Service {
    /// Keeps every search waiting until the result is dropped. Only tests call it.
    #[doc(hidden)]
    pub async fn pause_searches(&self) -> impl Sized + use<> {
        self.shared.searches.step_lock.lock(chat::AccountId(0)).await
    }

    /// Starts building the search index in the data directory. `log` is the log's unique id.
    pub fn start_index(&self, data_dir: PathBuf, log: u128) -> io::Result<IndexThread> {
        let core = self.inner.core.clone();
        let (fold, status) = (Arc::clone(&self.inner.fold), core.clone());
        let sources = Sources {
            data_dir,
            log,
            fold: Arc::clone(&self.inner.fold),
            store: self.inner.store.clone(),
            has_space: Box::new(move || core.borrow().disk_space == DiskSpace::Enough),
            is_ready: Box::new(move || {
                status
                    .borrow()
                    .ready_index
                    .is_some_and(|ready_index| fold.applied() >= ready_index.0)
            }),
        };
        IndexThread::start(sources, self.shared.index.clone())
    }
}

impl RequestContext {
    /// Returns matching messages, newest first, and the cursor of the next page. A page may be short or empty even
    /// if more follow.
    ///
    /// # Errors
    /// The query is invalid or names an unknown user or conversation, the node is busy or times out, or the log is
    /// unreadable.
    pub async fn search(
        &self,
        caller: Caller,
        search: &Search,
    ) -> Result<(Vec<SearchHit>, Option<MessageId>), ServiceError> {
        let mut query = search.query()?;
        query.add_other_names(&search.text, |name| {
            self.read_untracked(|state| {
                let account =
                    state.undeleted_account(name).filter(|it| state.knows(caller.account, *it));
                let names = |id| state.former_names(id).map(str::to_owned).chain(state.name(id));
                account.into_iter().flat_map(names).collect()
            })
        });
        self.run_search(caller, query, search).await
    }

    /// Returns other people's recent messages with one of the caller's keywords, paginated like a search.
    ///
    /// # Errors
    /// As for [`search`](Self::search).
    pub async fn keyword_matches(
        &self,
        caller: Caller,
        next: Option<MessageId>,
        limit: Option<usize>,
    ) -> Result<(Vec<MessageView>, Option<MessageId>), ServiceError> {
        page_size(limit)?;
        let query = self.read_state(|state| {
            let list = state.preference(caller.account, KEYWORDS_PREFERENCE.to_owned())?;
            Some(Query::for_keywords(
                list,
                state.time_us().saturating_sub(KEYWORD_MATCH_AGE_US_MAX),
            ))
        });
        let Some(query) = query else { return Ok((Vec::new(), None)) };
        let (hits, next) =
            self.run_search(caller, query, &Search { limit, next, ..Search::default() }).await?;
        Ok((hits.into_iter().map(|hit| hit.message).collect(), next))
    }

    /// Runs `query` with the pagination and the format of `search`.
    async fn run_search(
        &self,
        caller: Caller,
        query: Query,
        search: &Search,
    ) -> Result<(Vec<SearchHit>, Option<MessageId>), ServiceError> {
        let limit = page_size(search.limit)?;
        let Query { words, mut filter, is_from_caller, excludes_caller } = query;
        let name = self.read_untracked(|state| state.name(caller.account));
        if is_from_caller {
            filter.author.clone_from(&name);
        }
        filter.excluded_authors.extend(name.filter(|_| excludes_caller));
        let _slot = self.service.search_slot(caller)?;
        let queue = &self.service.shared.searches.queue;
        let _permit = queue.take().ok_or_else(|| {
            ServiceError::unavailable("busy", "too many searches are queued on this node")
        })?;
        let (context, next) = (self.clone(), search.next);
        let start = move || {
            let Service { inner, shared } = &context.service;
            Ok(SearchCursor {
                scan: context.scan(caller.account, &filter, next)?,
                candidates: shared.index.candidate_filter(&words),
                words,
                limit,
                pause: Pause::new(Instant::now()),
                entries: STEP_ENTRIES_MIN,
                pending: VecDeque::new(),
                bodies_per_step: STEP_BODIES_MIN,
                matches: Vec::new(),
                store: inner.store.clone(),
                history: inner.history.clone(),
            })
        };
        let (mut cursor, mut is_done) = self.search_turn(caller, start).await?;
        while !is_done {
            (cursor, is_done) = self.search_turn(caller, move || Ok(cursor)).await?;
        }
        let (next, SearchCursor { words, matches, .. }) = (cursor.next(), cursor);
        Ok((self.load_hits(caller, words, &matches, search.without_markup).await?, next))
    }

    /// Gets a cursor and runs one turn, both on the blocking pool. Returns whether the search is finished.
    async fn search_turn(
        &self,
        caller: Caller,
        cursor: impl FnOnce() -> Result<SearchCursor, ServiceError> + Send + 'static,
    ) -> Result<(SearchCursor, bool), ServiceError> {
        let guard = self.acquire_step_lock(caller).await?;
        let turn = spawn_blocking(move || {
            let (_guard, mut cursor) = (guard, cursor()?);
            let is_done = cursor.take_turn()?;
            Ok((cursor, is_done))
        });
        turn.await.map_err(|error| ReadError::Log(error.to_string()))?
    }

    /// Waits for the turn to run one search step.
    async fn acquire_step_lock(&self, caller: Caller) -> Result<FairGuard, ServiceError> {
        let step_lock = &self.service.shared.searches.step_lock;
        let guard = timeout_at(self.deadline, step_lock.lock(caller.account)).await;
        let guard = guard.ok().filter(|_| Instant::now() < self.deadline);
        let hint = "narrow the search to one conversation (`in:`) or a shorter period (`after:`)";
        guard.ok_or_else(|| ServiceError {
            hint: hint.to_owned(),
            ..ServiceError::unavailable("too_slow", "the search took too long")
        })
    }

    /// Loads the results and checks them again, because messages may have been edited, deleted or made inaccessible
    /// meanwhile.
    async fn load_hits(
        &self,
        caller: Caller,
        words: Words,
        matches: &[ScannedMessage],
        without_markup: bool,
    ) -> Result<Vec<SearchHit>, ServiceError> {
        let metas: Vec<_> = self.read_untracked(|state| {
            matches
                .iter()
                .filter_map(|scanned| state.scanned_message(caller.account, scanned))
                .collect()
        });
        let messages = self.messages(caller.account, &metas).await?;
        let hit = move |message| {
            Some(SearchHit { excerpt: excerpt_of(&message, &words, without_markup)?, message })
        };
        let bytes = text_bytes(&messages);
        let hits = move || messages.into_iter().filter_map(hit).collect();
        // A search that has used up its time still returns what it has found.
        Ok(self.text_share(caller.account).run(bytes, hits).await)
    }
}

/// Returns a message's excerpt, or `None` if the message does not match.
fn excerpt_of(message: &MessageView, words: &Words, without_markup: bool) -> Option<Vec<String>> {
    let text = chat::normalize::strip_bom(message.content.as_ref()?.text.clone());
    let names: Vec<&str> = message.details.files.iter().map(|file| file.name.as_str()).collect();
    words.matches(&text, &names).then_some(())?;
    let has_more_matches =
        |shown: &String| words.match_ranges(shown).len() > words.match_ranges(&text).len();
    if let Some(shown) = markdown::with_emoji(&text).filter(has_more_matches) {
        return Some(excerpt(words, &shown));
    }
    let is_in_text = words.any_match(&text);
    // Prefer a name that matches the whole query by itself.
    let matching = names.iter().filter(|name| !is_in_text && words.any_match(name));
    if let Some(name) = matching.min_by_key(|name| !words.matches("", &[name])) {
        return Some(excerpt(words, name));
    }
    let plain = without_markup.then(|| markdown::plain_text(&markdown::parse_sent(&text, &[])));
    // The match may be in hidden text, such as the URL of a labelled link.
    let shows_match =
        |plain: &String| words.matches(plain, &names) && words.any_match(plain) == is_in_text;
    Some(excerpt(words, &plain.filter(shows_match).unwrap_or(text)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_slow_request_pauses_and_only_at_fixed_points() {
        let (start, point) = (Instant::now(), PAUSE_ENTRIES);
        let (mut pause, late) = (Pause::new(start), start + PAUSE_AFTER);
        assert!(!pause.is_due(point - 1, late), "before the first point");
        assert!(!pause.is_due(point, start), "a fast request continues");
        assert!(!pause.is_due(2 * point - 1, late), "between two points");
        assert!(pause.is_due(2 * point, late));
    }
}
