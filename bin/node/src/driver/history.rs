//! Schedules checkpoints and tracks the start of the log.

use std::time::{Duration, Instant};

use election::{EntryId, Index, Term};
use replication::{Input, Role};
use wal::Reader;

use super::Driver;
use crate::fold::Urgency;

/// Time after which an unfulfilled checkpoint request is repeated.
const PATIENCE: Duration = Duration::from_secs(1);

/// The last checkpoint request and log start that were passed to the core.
#[derive(Debug)]
pub(super) struct Past {
    /// The first entry that the log can hold.
    first: u64,
    /// The newest checkpoint at the time of the last request, and that time.
    asked: Option<(u64, Instant)>,
    /// The last log index at that time, or before this node became leader. The fold may still reach a checkpoint
    /// entry up to here.
    upto: u64,
}

impl Past {
    pub(super) fn new(reader: &Reader) -> Self {
        let (first, upto) = reader.bounds();
        Self { first, asked: None, upto }
    }
}

impl Driver {
    /// Requests a checkpoint if one is due, and reports log purges to the core.
    pub(super) fn look_at_history(&mut self) {
        let last = self.parts.reader.bounds().1;
        let urgency = self.parts.fold.urgency();
        let asked = self.past.asked.filter(|(before, _)| *before == urgency.last);
        let has_asked = asked.is_some_and(|(_, when)| when.elapsed() < PATIENCE);
        if self.view.role != Role::Leader {
            self.past.upto = last;
        } else if !has_asked && self.parts.fold.applied() >= self.past.upto && self.is_due(urgency)
        {
            (self.past.asked, self.past.upto) = (Some((urgency.last, Instant::now())), last);
            self.give(Input::Checkpoint);
        }
        let first = self.parts.reader.bounds().0;
        if first > self.past.first
            && let Some(term) = self.parts.reader.term_of(first - 1)
        {
            self.past.first = first;
            let base = EntryId { term: Term(term), index: Index(first - 1) };
            self.give(Input::Purged { base });
        }
    }

    /// Large checkpoints are taken less often, so that they never cause more writes than the log does.
    fn is_due(&self, Urgency { log_bytes, due_us, .. }: Urgency) -> bool {
        let enough = self.parts.checkpoint_bytes.max(self.parts.history.checkpoint_bytes());
        log_bytes >= enough || due_us.is_some_and(|due| due <= self.parts.clock.right_us())
    }
}
