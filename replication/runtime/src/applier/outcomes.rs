//! Brings the outcomes of applied commands to their proposers.

use std::collections::{BTreeMap, VecDeque};

use tokio::sync::oneshot;

use super::{ProposeFailure, Submitted, deliver};

/// Number of outcomes that are kept for forwarded proposals, whose index can be learned after they are applied.
const UNCLAIMED_OUTCOMES_MAX: usize = 16_384;

/// The response channel of a proposal. Dropping it means that the outcome is unknown.
pub type Responder<O> = oneshot::Sender<Result<Submitted<O>, ProposeFailure>>;

/// The index of an entry, and the proposers of the entries from there on.
pub type Responders<O> = (u64, VecDeque<Proposers<O>>);

/// The responders of one entry's commands, in order.
#[derive(Debug)]
pub enum Proposers<O> {
    One(Responder<O>),
    Many(Vec<Responder<O>>),
}

impl<O> Proposers<O> {
    pub(crate) const fn count(&self) -> usize {
        match self {
            Self::One(_) => 1,
            Self::Many(all) => all.len(),
        }
    }

    pub(crate) fn into_responders(self) -> impl Iterator<Item = Responder<O>> {
        let (one, many) = match self {
            Self::One(responder) => (Some(responder), Vec::new()),
            Self::Many(all) => (None, all),
        };
        one.into_iter().chain(many)
    }
}

/// The proposals that wait for their entries, and the outcomes that wait for their proposals.
pub(super) struct Outcomes<O> {
    /// Ascending, and all after the applied index.
    responders: VecDeque<Responders<O>>,
    /// A local proposal without a known index may be any entry after this one.
    claimable_after: u64,
    /// The outcomes of such entries, by their index and their position in it.
    unclaimed: BTreeMap<(u64, usize), O>,
}

impl<O> Outcomes<O> {
    pub(super) const fn new() -> Self {
        Self { responders: VecDeque::new(), claimable_after: u64::MAX, unclaimed: BTreeMap::new() }
    }

    /// Responds for the entries up to `applied`, and keeps the other proposers.
    pub(super) fn add(&mut self, (mut index, mut entries): Responders<O>, applied: u64) {
        while let Some(proposers) = entries.pop_front_if(|_| index <= applied) {
            for (position, responder) in proposers.into_responders().enumerate() {
                if let Some(outcome) = self.unclaimed.remove(&(index, position)) {
                    deliver(responder, Ok(Submitted { index, outcome }));
                }
            }
            index += 1;
        }
        if !entries.is_empty() {
            let at = self.responders.partition_point(|(first, _)| *first < index);
            self.responders.insert(at, (index, entries));
        }
    }

    pub(super) fn set_claimable_after(&mut self, index: u64) {
        self.claimable_after = index;
        self.unclaimed = self.unclaimed.split_off(&(index.saturating_add(1), 0));
    }

    /// The proposals that wait have an unknown outcome.
    pub(super) fn drop_proposers(&mut self) {
        self.responders.clear();
    }

    /// Takes the outcomes of the next entry, and adds those that have a proposer to `responses`.
    pub(super) fn pair(
        &mut self,
        index: u64,
        outcomes: impl Iterator<Item = O>,
        responses: &mut Vec<(Responder<O>, Submitted<O>)>,
    ) {
        let mut responders = self.take(index).into_iter().flat_map(Proposers::into_responders);
        for (position, outcome) in outcomes.enumerate() {
            if let Some(responder) = responders.next() {
                responses.push((responder, Submitted { index, outcome }));
            } else if index > self.claimable_after {
                if self.unclaimed.len() == UNCLAIMED_OUTCOMES_MAX {
                    self.unclaimed.pop_first();
                }
                self.unclaimed.insert((index, position), outcome);
            }
        }
    }

    /// Call this for each index in turn. If a leader has given one index to two proposals, one is dropped.
    fn take(&mut self, index: u64) -> Option<Proposers<O>> {
        let mut proposers = None;
        for (next, batch) in self.responders.iter_mut().take_while(|(next, _)| *next <= index) {
            (*next, proposers) = (index + 1, batch.pop_front().or(proposers));
        }
        while self.responders.pop_front_if(|(_, batch)| batch.is_empty()).is_some() {}
        proposers
    }
}
