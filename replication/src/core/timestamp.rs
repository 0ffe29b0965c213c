//! Leader timestamps. A timestamp is the median of the voters' wall clocks, so a minority of wrong clocks,
//! including the leader's, cannot move log time.
//!
//! A new leader issues no timestamp until it knows the clocks of a majority, and treats unknown clocks as slow. So
//! a timestamp is never ahead of all correct clocks. This matters because log time cannot be turned back.
//!
//! It can be behind all correct clocks, though, if the known ones disagree and the unknown ones would decide. Such a
//! timestamp is *disputed*. It is not published as the cluster's time, and a command of the application marks
//! its use in the log.

use election::Micros;

use super::Core;
use crate::{CLOCK_TOLERANCE_US, MEMBERS_MAX, Now};

/// The offset of a wall clock from this node's monotonic clock, in microseconds. The local wall clock cannot be the
/// base, because it may be set between a response and a timestamp.
pub(crate) fn offset(wall: Micros, monotonic: Micros) -> i64 {
    let ahead = i128::from(wall.0) - i128::from(monotonic.0);
    i64::try_from(ahead).unwrap_or(if ahead > 0 { i64::MAX } else { i64::MIN })
}

/// The number of clocks needed to outvote a wrong one.
const CLOCKS_MIN: usize = 3;

#[derive(Clone, Copy, Debug)]
pub(crate) struct Timestamp {
    pub(crate) us: u64,
    pub(crate) is_disputed: bool,
}

impl Core {
    /// The median clock, if at least three voters (or all, if there are fewer) responded recently. Nodes store it,
    /// and use it when fewer voters remain.
    pub(crate) fn reliable_median(&self, now: Now) -> Option<u64> {
        let peers = self.lead.iter().flat_map(|lead| &lead.peers);
        let others = peers.filter(|(node, peer)| {
            self.electorate.contains(**node)
                && peer.wall_offset.is_some()
                && peer.last_response.is_some_and(|last_response| {
                    now.monotonic.since(last_response) < self.timing.quorum_timeout
                })
        });
        let enough = others.count() + 1 >= CLOCKS_MIN.min(self.electorate.voters().len());
        // A learner that leads would pass off the clock of a sole voter as confirmed, even one that is in doubt.
        let votes = self.electorate.contains(self.me.node);
        self.timestamp(now).filter(|it| enough && votes && !it.is_disputed).map(|it| it.us)
    }

    /// The median of the voters' clocks, or the lower median for an even number. `None` until a majority is known.
    pub(crate) fn timestamp(&self, now: Now) -> Option<Timestamp> {
        let peers = self.lead.iter().flat_map(|lead| &lead.peers);
        let voters = peers.filter(|(node, _)| self.electorate.contains(**node));
        let own = self.electorate.contains(self.me.node).then(|| offset(now.wall, now.monotonic));
        // This runs for every batch of proposals, so it allocates nothing.
        let (mut slots, mut count) = ([0; MEMBERS_MAX], 0);
        for known in voters.filter_map(|(_, peer)| peer.wall_offset).chain(own) {
            slots[count] = known;
            count += 1;
        }
        let offsets = &mut slots[..count];
        offsets.sort_unstable();
        let majority = self.electorate.voters().len() / 2 + 1;
        let middle = offsets.len().checked_sub(majority)?;
        let is_disputed = count < self.electorate.voters().len()
            && offsets[majority - 1].abs_diff(offsets[middle]) >= CLOCK_TOLERANCE_US;
        Some(Timestamp { us: now.monotonic.0.saturating_add_signed(offsets[middle]), is_disputed })
    }
}
