//! Finds the messages of earlier imports in an export, by their times.

use std::{
    collections::{BTreeMap, BTreeSet},
    io,
};

use chat::import::Earlier;

use crate::{
    error::ImportError,
    model::{ConversationIndex, Message, UserIndex},
    plan::intake::Messages,
};

/// The export's messages at the times that earlier imports have recorded.
pub(super) struct Timeline<'a> {
    /// The times of each conversation's first and last message.
    pub(super) periods: &'a [Option<(u64, u64)>],
    /// The time of the oldest message.
    start_us: u64,
    /// The precision of the export's times. An import moves equal times apart by less.
    unit_us: u64,
    found: BTreeMap<u64, BTreeSet<(ConversationIndex, UserIndex)>>,
}

/// A conversation of the export that has the first or the last imported message of an earlier one.
#[derive(Clone, Copy, Debug)]
pub(super) struct Overlap {
    /// It begins with the same message, or has both. That is no coincidence, even among millions of messages.
    pub(super) is_certain: bool,
    /// It is certain, or it has the last message and the export begins after the first.
    pub(super) is_likely: bool,
}

impl<'a> Timeline<'a> {
    pub(super) fn read(
        messages: &'a Messages,
        earlier: &[Earlier],
        in_milliseconds: bool,
    ) -> Result<Self, ImportError> {
        let mut timeline = Self {
            periods: &messages.periods,
            start_us: messages.periods.iter().flatten().map(|it| it.0).min().unwrap_or(u64::MAX),
            unit_us: if in_milliseconds { 1_000 } else { 1 },
            found: BTreeMap::new(),
        };
        for old in earlier {
            for time_us in timeline.ends(old).into_iter().flat_map(<[u64; 2]>::from) {
                timeline.found.entry(time_us).or_default();
            }
        }
        if timeline.found.is_empty() {
            return Ok(timeline);
        }
        let mut merge = messages.sorted.merge().map_err(ImportError::Sort)?;
        while let Some(([time_us, ..], record)) = merge.next_record().map_err(ImportError::Sort)? {
            let Some(found) = timeline.found.get_mut(&time_us) else { continue };
            let message: Message = postcard::from_bytes(record)
                .map_err(|error| ImportError::Sort(io::Error::other(error)))?;
            if !message.deleted && message.time_us == time_us {
                found.insert((message.conversation, message.author));
            }
        }
        Ok(timeline)
    }

    /// The times of the first and the last imported message. Those of an account are not rounded, because a message
    /// that was moved apart would then be taken for its neighbor, which may have another author.
    fn ends(&self, old: &Earlier) -> Option<(u64, u64)> {
        let Some(progress) = old.progress else { return old.evidence.as_ref()?.period_us };
        let round = |time_us| time_us - time_us % self.unit_us;
        (progress.messages > 0).then(|| (round(progress.first_us), round(progress.watermark_us)))
    }

    fn at(&self, time_us: u64) -> impl Iterator<Item = (ConversationIndex, UserIndex)> {
        self.found.get(&time_us).into_iter().flatten().copied()
    }

    /// The users who wrote an account's first and its last message, for each of those that the export has.
    pub(super) fn authors(&self, old: &Earlier) -> Vec<BTreeSet<UserIndex>> {
        let times = self.ends(old).into_iter().flat_map(<[u64; 2]>::from);
        let authors = times.map(|time_us| self.at(time_us).map(|it| it.1).collect::<BTreeSet<_>>());
        authors.filter(|it| !it.is_empty()).collect()
    }

    /// Whether the export goes back far enough to have imported messages of this conversation.
    pub(super) fn covers(&self, old: &Earlier) -> bool {
        self.ends(old).is_some_and(|(_, last_us)| self.start_us <= last_us)
    }

    /// The conversations of the export that share messages with an earlier one.
    pub(super) fn overlaps(&self, old: &Earlier) -> BTreeMap<ConversationIndex, Overlap> {
        let Some((first_us, last_us)) = self.ends(old).filter(|_| old.progress.is_some()) else {
            return BTreeMap::new();
        };
        let overlap = |(at, _): (ConversationIndex, UserIndex)| {
            let [has_first, has_last] =
                [first_us, last_us].map(|time_us| self.at(time_us).any(|it| it.0 == at));
            let begins_alike = self.periods[at].is_some_and(|it| it.0 == first_us);
            let is_certain = begins_alike || (has_first && has_last && first_us != last_us);
            let is_likely = is_certain || (has_last && first_us < self.start_us);
            (at, Overlap { is_certain, is_likely })
        };
        self.at(first_us).chain(self.at(last_us)).map(overlap).collect()
    }
}
