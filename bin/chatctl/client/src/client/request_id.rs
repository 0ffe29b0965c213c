//! Request ids: increasing version 7 UUIDs, timestamped with the cluster's clock.
//!
//! A node rejects ids that are too far from log time. The clock offset comes from the `Holdfast-Time` header of any
//! response, so ids are valid even if the local clock is off by years.

use std::sync::{Mutex, MutexGuard, PoisonError};

use jiff::Timestamp;
use uuid::{ContextV7, Uuid};

/// If the clock steps back further than this, ids restart from the new time. Otherwise they keep increasing.
const STEP_BACK_US_MAX: i64 = 2_000_000;

/// Request id generator.
#[derive(Debug)]
pub(crate) struct RequestIds {
    state: Mutex<State>,
}

#[derive(Debug)]
struct State {
    /// Node's clock minus this machine's.
    offset_us: Option<i64>,
    context: ContextV7,
}

impl RequestIds {
    pub(crate) fn new() -> Self {
        Self { state: Mutex::new(State { offset_us: None, context: ContextV7::new() }) }
    }

    /// Updates the clock offset from a `Holdfast-Time` header.
    pub(crate) fn update_clock(&self, header: &str) {
        let Ok(node_time) = header.parse::<Timestamp>() else { return };
        let offset_us =
            node_time.as_microsecond().saturating_sub(Timestamp::now().as_microsecond());
        let mut state = self.lock();
        let before_us = state.offset_us.replace(offset_us).unwrap_or_default();
        if offset_us < before_us.saturating_sub(STEP_BACK_US_MAX) {
            state.context = ContextV7::new();
        }
    }

    /// Whether the clock offset is known.
    pub(crate) fn has_clock_offset(&self) -> bool {
        self.lock().offset_us.is_some()
    }

    /// The node's time, if the clock offset is known.
    pub(crate) fn node_time(&self) -> Option<Timestamp> {
        let now_us = Timestamp::now().as_microsecond().saturating_add(self.lock().offset_us?);
        Timestamp::from_microsecond(now_us).ok()
    }

    /// Returns an id greater than all earlier ones.
    pub(crate) fn next(&self) -> Uuid {
        let state = self.lock();
        let now_us = Timestamp::now()
            .as_microsecond()
            .saturating_add(state.offset_us.unwrap_or_default())
            .max(0)
            .unsigned_abs();
        let nanos = u32::try_from(now_us % 1_000_000 * 1_000).unwrap_or_default();
        Uuid::new_v7(uuid::Timestamp::from_unix(&state.context, now_us / 1_000_000, nanos))
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        // A panic cannot leave the state inconsistent.
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn time_ms(id: Uuid) -> u64 {
        let (seconds, nanos) = id.get_timestamp().unwrap().to_unix();
        seconds * 1000 + u64::from(nanos) / 1_000_000
    }

    #[test]
    fn ids_increase() {
        let ids = RequestIds::new();
        let generated: Vec<_> = (0..10_000).map(|_| ids.next()).collect();
        assert!(generated.is_sorted_by(|a, b| a < b));
    }

    #[test]
    fn ids_follow_the_cluster_clock_in_both_directions() {
        let ids = RequestIds::new();
        assert!(!ids.has_clock_offset());
        ids.update_clock("2031-01-01T00:00:00.000000Z");
        assert!(ids.has_clock_offset());
        let ahead = ids.next();
        ids.update_clock("2021-01-01T00:00:00.000000Z");
        let behind = ids.next();
        let at = |text: &str| {
            u64::try_from(text.parse::<Timestamp>().unwrap().as_millisecond()).unwrap()
        };
        assert!(time_ms(ahead).abs_diff(at("2031-01-01T00:00:00Z")) < 10_000);
        assert!(time_ms(behind).abs_diff(at("2021-01-01T00:00:00Z")) < 10_000);
        ids.update_clock("nonsense");
        assert!(ids.next() > behind);
    }
}
