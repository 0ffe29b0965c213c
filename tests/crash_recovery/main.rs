//! Crash recovery tests for the WAL and the archive.

#![expect(clippy::unwrap_used, reason = "a test fails by panicking")]

mod archive_crash;
mod archive_golden;
mod archive_rot;
mod wal_bounds;
mod wal_crash;
mod wal_damage;
mod wal_every_call;
mod wal_faults;
mod wal_footers;
mod wal_found;
mod wal_golden;
mod wal_listed;
mod wal_model;
mod wal_protocol;
mod wal_purge;
mod wal_repair;
mod wal_rules;
mod wal_sectors;
mod wal_slots;
mod wal_states;

/// Tracks allocations, to catch a corrupt length being used as an allocation size.
#[global_allocator]
static ALLOCATOR: tests::crash::Allocations = tests::crash::Allocations;
