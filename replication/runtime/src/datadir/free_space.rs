//! The free space of the data directory's file system, and the thresholds that divide it.
//!
//! | Free space below | Effect |
//! |---|---|
//! | four reserves, or a tenth of the disk | Pressure: the application may ration the remaining room. |
//! | the reserve | A leader refuses new content, and dead entries are compacted away at once. |
//! | half of the reserve | A follower refuses new content too. |
//! | 1/16 of the reserve | Compaction only deletes whole files. |
//! | 1/32 of the reserve | Every command is refused, so that the log can always start a segment. |
//!
//! Followers stop later than the leader, so that disks that fill at the same rate can store what it has accepted.

use replication::DiskSpace;

/// One measurement of a file system.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct FreeSpace {
    pub free_bytes: u64,
    pub total_bytes: u64,
    pub reserve_bytes: u64,
}

impl FreeSpace {
    /// The assumption for a disk that has never been measured.
    pub const UNLIMITED: Self =
        Self { free_bytes: u64::MAX, total_bytes: u64::MAX, reserve_bytes: 0 };

    pub const fn level(self) -> DiskSpace {
        if self.free_bytes >= self.reserve_bytes {
            DiskSpace::Enough
        } else if self.free_bytes >= self.reserve_bytes / 2 {
            DiskSpace::Low
        } else {
            DiskSpace::None
        }
    }

    /// The bytes above the reserve.
    pub const fn spare_bytes(self) -> u64 {
        self.free_bytes.saturating_sub(self.reserve_bytes)
    }

    /// An operator who has turned the reserve off gets no quotas either.
    pub fn is_under_pressure(self) -> bool {
        let threshold = self.reserve_bytes.saturating_mul(4).max(self.total_bytes / 10);
        self.reserve_bytes > 0 && self.free_bytes < threshold
    }

    /// The bytes that a compaction may use, if space is short.
    pub fn compaction_room(self) -> Option<u64> {
        (self.level() != DiskSpace::Enough)
            .then(|| self.free_bytes.saturating_sub(self.reserve_bytes / 16))
    }

    /// Whether commands may still use the reserve.
    pub const fn has_reserve_left(self) -> bool {
        self.free_bytes >= self.reserve_bytes / 32
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_threshold_applies_below_its_limit() {
        let of =
            |free_bytes, total_bytes| FreeSpace { free_bytes, total_bytes, reserve_bytes: 320 };
        for (threshold, total_bytes) in [(1_280, 2_000), (10_000, 100_000)] {
            assert!(!of(threshold, total_bytes).is_under_pressure());
            assert!(of(threshold - 1, total_bytes).is_under_pressure());
        }
        assert!(!FreeSpace { reserve_bytes: 0, ..of(1, 2_000) }.is_under_pressure());
        let rooms = [320, 319, 20, 0].map(|free| of(free, 2_000).compaction_room());
        assert_eq!(rooms, [None, Some(299), Some(0), Some(0)]);
        assert!(of(10, 2_000).has_reserve_left() && !of(9, 2_000).has_reserve_left());
    }
}
