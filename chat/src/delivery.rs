//! Delivery cursors: how far the leader has delivered each stream of side effects to the outside.
//!
//! The fold sends nothing. It only keeps the cursors from which a new leader continues.

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use crate::{
    apply::Entry,
    checkpoint::section::{Section, all, item},
    state::State,
};

/// Maximum number of streams with a stored cursor.
pub const DELIVERY_STREAMS_MAX: usize = 256;

/// An ordered stream of deliveries to one receiver: the index of the entry that created it.
#[derive(Clone, Copy, Debug, Deserialize, Eq, Ord, PartialEq, PartialOrd, Serialize)]
pub struct StreamId(pub u64);

/// A leader's report of its progress.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct Delivered {
    /// The leader's applied index. Streams up to this index that are not listed have ended.
    pub as_of: u64,
    /// Every stream, with the index up to which it is delivered.
    pub cursors: Vec<(StreamId, u64)>,
}

impl State {
    /// Cursors only rise, because a deposed leader's report may arrive after its successor's.
    pub(crate) fn record_delivered(&mut self, entry: Entry, delivered: &Delivered) {
        let is_listed = |stream| delivered.cursors.iter().any(|(listed, _)| *listed == stream);
        let streams = self.delivery_cursors.iter().map(|(stream, _)| *stream);
        let ended: Vec<StreamId> =
            streams.filter(|stream| stream.0 <= delivered.as_of && !is_listed(*stream)).collect();
        for stream in ended {
            self.delivery_cursors.remove(&stream);
        }
        for &(stream, upto) in &delivered.cursors {
            let has_space = self.delivery_cursors.len() < DELIVERY_STREAMS_MAX
                || self.delivery_cursors.get(&stream).is_some();
            if has_space && upto > self.delivery_cursor(stream) && upto < entry.index {
                self.delivery_cursors.insert(stream, upto);
            }
        }
    }

    /// The index up to which a stream is known to be delivered. A stream starts at the entry that created it.
    #[must_use]
    pub fn delivery_cursor(&self, stream: StreamId) -> u64 {
        self.delivery_cursors.get(&stream).copied().unwrap_or(stream.0)
    }
}

pub(crate) const DELIVERY_CURSORS: Section = Section {
    tag: 39,
    name: "delivery_cursors",
    items: |state| all(state.delivery_cursors.iter()),
    load: |state, bytes| {
        let (stream, upto) = item::<(StreamId, u64)>(bytes)?;
        state.delivery_cursors.push(stream, upto).ok()
    },
    check: |state, policy| {
        policy.limit(state.delivery_cursors.len(), DELIVERY_STREAMS_MAX);
        for (stream, &upto) in state.delivery_cursors.iter() {
            policy.require(stream.0, "invalid_cursor", stream.0 < upto && upto < state.applied());
        }
    },
};
