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

/// A deletion frees space only after two checkpoints, and each is written before an older one is removed.
const RESERVED_CHECKPOINTS: u64 = 2;

/// The configured reserve with room for checkpoints of this size. A reserve that is turned off stays off.
pub const fn reserve_in_effect(configured_bytes: u64, checkpoint_bytes: u64) -> u64 {
    match configured_bytes {
        0 => 0,
        _ => configured_bytes.saturating_add(checkpoint_bytes.saturating_mul(RESERVED_CHECKPOINTS)),
    }
}

/// One measurement of a file system.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct FreeSpace {
    pub free_bytes: u64,
    pub total_bytes: u64,
    /// The [reserve in effect](reserve_in_effect).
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

    /// The free space below which pressure begins. An operator who has turned the reserve off gets no quotas either.
    pub fn pressure_bytes(self) -> u64 {
        match self.reserve_bytes {
            0 => 0,
            reserve => reserve.saturating_mul(4).max(self.total_bytes / 10),
        }
    }

    pub fn is_under_pressure(self) -> bool {
        self.free_bytes < self.pressure_bytes()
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

    /// Whether a checkpoint of this size fits, with its header, checksums and directory entry.
    pub const fn fits_checkpoint(self, bytes: u64) -> bool {
        self.free_bytes >= bytes.saturating_add(bytes / 256 + (16 << 10))
    }

    /// The space that an operator must free on the host, if deleting content cannot free any. It is rounded up to
    /// whole megabytes, so that it rarely triggers a report.
    pub fn bytes_to_free(self, checkpoint_bytes: u64) -> Option<u64> {
        let can_delete = self.has_reserve_left() && self.fits_checkpoint(checkpoint_bytes);
        (self.level() != DiskSpace::Enough && !can_delete).then(|| {
            let needed =
                self.reserve_bytes.max(checkpoint_bytes.saturating_mul(RESERVED_CHECKPOINTS));
            (needed - self.free_bytes).div_ceil(1 << 20).saturating_mul(1 << 20)
        })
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

    #[test]
    fn the_host_must_free_space_only_if_deleting_cannot() {
        let reserve_bytes = reserve_in_effect(8 << 20, 14 << 20);
        let to_free = |free_mb: u64, checkpoint_mb: u64| {
            let space =
                FreeSpace { free_bytes: free_mb << 20, total_bytes: 1 << 30, reserve_bytes };
            space.bytes_to_free(checkpoint_mb << 20).map(|bytes| bytes >> 20)
        };
        assert_eq!([36, 18, 15, 14].map(|free| to_free(free, 14)), [None, None, None, Some(22)]);
        assert_eq!(to_free(20, 30), Some(40), "the state has outgrown its last checkpoint");
        assert_eq!(to_free(1, 0), Some(35), "deletions are refused");
        assert_eq!(reserve_in_effect(0, 14 << 20), 0);
    }
}
