//! Crash recovery tests for the WAL and the archive.
//!
//! Labels such as `F16` and `trap 11` refer to the rules in `docs/internals/pitfalls.md`.

mod archive_corruption;
mod archive_crash;
mod archive_golden;
mod wal_bursts;
mod wal_crash;
mod wal_damage;
mod wal_exhaustive_states;
mod wal_failing_calls;
mod wal_faults;
mod wal_faulty_ranges;
mod wal_footers;
mod wal_golden;
mod wal_io_order;
mod wal_large_sectors;
mod wal_limits;
mod wal_metadata_slots;
mod wal_purge;
mod wal_regressions;
mod wal_repair;
mod wal_rule_coverage;
mod wal_sectors;

/// Tracks allocations, to catch a corrupt length being used as an allocation size.
#[global_allocator]
static ALLOCATOR: simulator::crash::Allocations = simulator::crash::Allocations;
