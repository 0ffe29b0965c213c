//! The in-memory view of the log: terms, configurations, the durable index and the most recent entries.
//!
//! Invariants:
//! - indexes are contiguous from `first` to `last`, and terms never decrease. Entries before `first` are committed,
//!   and the term of the last of them is known;
//! - the active configuration is the last one in the log, committed or not;
//! - a faulty entry counts as held, but its term is reported only if it is known for certain;
//! - the tail is a contiguous suffix of the log, and contains everything that is not yet durable;
//! - `durable` is derived from tickets, not indexes: an index that is written, truncated and rewritten counts only
//!   when the second write is durable (trap 9).

use std::collections::VecDeque;

use election::{EntryId, Index, Term, Ticket};
use wal::{Entry, Faulty, FaultyRange};

use crate::{ClusterConfig, ENTRY_OVERHEAD_BYTES, Lineage};

mod epochs;
mod faulty;

#[derive(Debug)]
pub(crate) struct Log {
    first: Index,
    last: EntryId,
    /// The first index and the term of each run, both ascending. A faulty entry of unknown term counts with its
    /// lowest possible term.
    runs: Vec<(Index, Term)>,
    /// The genesis at index 0, and the configuration entries after it.
    configs: Vec<(Index, ClusterConfig)>,
    lineage: Lineage,
    /// Up to this index the lineage is complete even where entries are lost.
    lineage_checkpoint: Index,
    faulty: Faulty,
    /// The highest term of any entry that may be missing from the end of the log.
    doubt_term: Term,
    /// The newest entry missing from the end of the log that can have been committed, if known.
    loss_max: Option<EntryId>,
    tail: VecDeque<Entry>,
    tail_bytes: usize,
    tail_bytes_max: usize,
    durable: Index,
    /// Appends that are not durable yet: the ticket, and the last index it writes.
    unsynced: VecDeque<(Ticket, Index)>,
}

/// The size of an entry for the purpose of byte limits.
pub(crate) fn size_bytes(entry: &Entry) -> usize {
    entry.payload.len() + ENTRY_OVERHEAD_BYTES
}

pub(crate) fn id(entry: &Entry) -> EntryId {
    EntryId { term: Term(entry.term), index: Index(entry.index) }
}

impl Log {
    /// Creates the view of the log at startup: fully durable, with no entries in memory.
    pub(crate) fn new(
        first: Index,
        last: EntryId,
        runs: Vec<(Index, Term)>,
        configs: Vec<(Index, ClusterConfig)>,
        tail_bytes_max: usize,
    ) -> Self {
        assert!(first >= Index(1), "the first entry has index 1");
        assert!(!configs.is_empty(), "the genesis is a configuration");
        assert!(runs.is_sorted_by(|a, b| a.0 < b.0 && a.1 < b.1), "terms increase along the log");
        assert_eq!(
            runs.last().map_or(Term(0), |run| run.1),
            last.term,
            "the last run has the last entry's term"
        );
        Self {
            first,
            last,
            runs,
            configs,
            lineage: Lineage::default(),
            lineage_checkpoint: Index(0),
            faulty: Faulty::default(),
            doubt_term: Term(0),
            loss_max: None,
            tail: VecDeque::new(),
            tail_bytes: 0,
            tail_bytes_max,
            durable: last.index,
            unsynced: VecDeque::new(),
        }
    }

    /// Marks these ranges as faulty. `term` is the newest term that this node has seen.
    pub(crate) fn with_faulty(mut self, ranges: Vec<FaultyRange>, term: Term) -> Self {
        for range in ranges {
            self.faulty.mark(range);
        }
        self.doubt_term = term;
        self
    }

    pub(crate) const fn first(&self) -> Index {
        self.first
    }

    pub(crate) const fn last(&self) -> EntryId {
        self.last
    }

    pub(crate) const fn durable(&self) -> Index {
        self.durable
    }

    pub(crate) fn config(&self) -> &ClusterConfig {
        &self.configs[self.configs.len() - 1].1
    }

    /// Every configuration in the log, the genesis first.
    pub(crate) fn configs(&self) -> impl DoubleEndedIterator<Item = &(Index, ClusterConfig)> {
        self.configs.iter()
    }

    /// The configuration that is active at `index`, and its own index.
    pub(crate) fn config_at(&self, index: Index) -> (Index, &ClusterConfig) {
        let above = self.configs.partition_point(|(at, _)| *at <= index);
        let (at, config) = &self.configs[above.max(1) - 1];
        (*at, config)
    }

    pub(crate) fn config_index(&self) -> Index {
        self.configs[self.configs.len() - 1].0
    }

    /// The term at `index`; `None` if it is past the end, purged or lost.
    pub(crate) fn term_of(&self, index: Index) -> Option<Term> {
        if index == Index(0) {
            return Some(Term(0));
        }
        if index.0 < self.first.0 - 1 || index > self.last.index {
            return None;
        }
        match self.faulty.get(index.0) {
            Some(range) => range.term().map(Term),
            None => Some(self.run_term(index)),
        }
    }

    /// The lowest term that the entry at an index can have.
    fn run_term(&self, index: Index) -> Term {
        let run = self.runs.partition_point(|(start, _)| *start <= index);
        self.runs[..run].last().map_or(Term(0), |(_, term)| *term)
    }

    /// The entry id at `index` with its lowest possible term. A purged entry gets the term of the base.
    pub(crate) fn id_at_least(&self, index: Index) -> EntryId {
        let known = index.max(Index(self.first.0 - 1));
        EntryId { term: self.run_term(known), index }
    }

    pub(crate) fn id_of(&self, index: Index) -> Option<EntryId> {
        self.term_of(index).map(|term| EntryId { term, index })
    }

    pub(crate) fn holds(&self, id: EntryId) -> bool {
        self.term_of(id.index) == Some(id.term)
    }

    /// The last entry at or below `at.index` whose term is not above `at.term`. No later entry up to `at` can match
    /// the other log (Raft §5.3, fast log backtracking).
    pub(crate) fn last_not_above(&self, at: EntryId) -> EntryId {
        let mut index = at.index.min(self.last.index);
        loop {
            let run =
                self.runs.partition_point(|(start, term)| *start <= index && *term <= at.term);
            let Some((_, term)) = self.runs[..run].last() else { return EntryId::default() };
            let end = self.runs.get(run).map_or(index, |(next, _)| Index(next.0 - 1).min(index));
            match self.faulty.get(end.0) {
                Some(lost) if lost.term().is_none() => index = Index(lost.first - 1),
                Some(_) | None => return EntryId { term: *term, index: end },
            }
        }
    }

    /// Appends entries, and the configurations among them. `ticket` makes them durable.
    pub(crate) fn append(
        &mut self,
        ticket: Ticket,
        entries: impl IntoIterator<Item = Entry>,
        configs: Vec<(Index, ClusterConfig)>,
    ) {
        for entry in entries {
            let id = id(&entry);
            assert_eq!(id.index, self.last.index.next(), "indexes are contiguous");
            assert!(id.term >= self.last.term && id.term > Term(0), "terms never decrease");
            if id.term > self.last.term {
                self.runs.push((id.index, id.term));
            }
            self.last = id;
            self.lineage.record(&entry);
            self.tail_bytes += size_bytes(&entry);
            self.tail.push_back(entry);
        }
        self.configs.extend(configs);
        self.unsynced.pop_back_if(|(written, _)| *written == ticket);
        self.unsynced.push_back((ticket, self.last.index));
        self.trim_tail();
    }

    /// Drops the entries up to `base`. Configurations are kept, because they record the removed identities.
    pub(crate) fn purge(&mut self, base: EntryId) {
        assert!(base.index <= self.last.index, "cannot purge past the end of the log");
        if base.index < self.first {
            return;
        }
        self.first = base.index.next();
        self.runs.retain(|(start, _)| *start > base.index);
        self.runs.insert(0, (base.index, base.term));
        self.runs.dedup_by_key(|run| run.1);
        let mut faulty = Faulty::default();
        for range in self.faulty.list().into_iter().filter(|range| range.last > base.index.0) {
            faulty.mark(FaultyRange { first: range.first.max(self.first.0), ..range });
        }
        self.faulty = faulty;
        while let Some(entry) = self.tail.pop_front_if(|entry| entry.index <= base.index.0) {
            self.tail_bytes -= size_bytes(&entry);
        }
    }

    /// Drops all entries after `index`. Returns whether that removed a configuration.
    pub(crate) fn truncate_after(&mut self, index: Index) -> bool {
        assert!(index < self.last.index, "a truncation removes at least one entry");
        assert!(index.next() >= self.first, "purged entries cannot be truncated");
        self.last = EntryId { term: self.run_term(index), index };
        self.faulty.truncate_after(index.0);
        self.lineage.truncate_after(index);
        self.runs.retain(|(start, _)| *start <= index);
        while let Some(entry) = self.tail.pop_back_if(|entry| entry.index > index.0) {
            self.tail_bytes -= size_bytes(&entry);
        }
        self.durable = self.durable.min(index);
        for (_, end) in &mut self.unsynced {
            *end = (*end).min(index);
        }
        let configs = self.configs.len();
        self.configs.retain(|(at, _)| *at <= index);
        self.configs.len() < configs
    }

    /// Records that everything up to `ticket` is durable.
    pub(crate) fn durable_up_to(&mut self, ticket: Ticket) {
        while let Some((_, end)) = self.unsynced.pop_front_if(|(written, _)| *written <= ticket) {
            self.durable = self.durable.max(end);
        }
        assert!(
            self.durable <= self.last.index,
            "the durable index must not exceed the last index"
        );
        self.trim_tail();
    }

    /// The in-memory entries from `index` on; `None` if that entry is not in memory.
    pub(crate) fn recent(&self, index: Index) -> Option<impl Iterator<Item = &Entry> + Clone> {
        let skip = usize::try_from(index.0.checked_sub(self.tail.front()?.index)?).ok()?;
        (skip < self.tail.len()).then(|| self.tail.range(skip..))
    }

    /// The first index in memory, or the index after the end if there is none.
    pub(crate) fn recent_first(&self) -> Index {
        self.tail.front().map_or_else(|| self.last.index.next(), |entry| Index(entry.index))
    }

    fn trim_tail(&mut self) {
        while self.tail_bytes > self.tail_bytes_max {
            let durable = self.durable;
            let Some(entry) = self.tail.pop_front_if(|entry| entry.index <= durable.0) else {
                return;
            };
            self.tail_bytes -= size_bytes(&entry);
        }
    }
}
