//! Faults of the operating system: disks, clocks and networks. `cargo test-root` runs these tests. They need root,
//! `strace` and libfaketime.
//!
//! - `addresses`: failing DNS, both address families, and an address that is assigned late
//! - `backup_sync_order`: backups and their rotation sync in an order that survives a power cut
//! - `backups`: scheduled backups stop before the disk is full
//! - `clock_corrections`: a restart with a wrong or a corrected clock deletes and posts nothing early
//! - `clock_gaps`: a clock that jumps by months deletes nothing until it is confirmed
//! - `clocks`: clock jumps and a wrong first start lose no message
//! - `confirmed_time`: downtime counts for retention only if an owner confirms or trusts it
//! - `daylight_saving`: a repeating reminder keeps its local time
//! - `failed_disk`: a failed write or fsync stops the node with a clear error and loses no message
//! - `full_disk`: a full disk rejects only writes, and recovery is automatic
//! - `namespaces`: five hosts in network namespaces, partitioned and healed
//! - `released`: sessions and links of earlier releases work on the day on which they were made
//! - `restore`: a restore fits on the disk of the original, also if it is killed
//! - `stalled_disk`: `doctor` and the leader's log name a follower's disk that hangs
//! - `startup`: an old clock, files of another user, and a start that takes long
//! - `uptime`: no wrong clock shortens a period, and no downtime pauses one
//! - `wal_corruption`: corruption hidden by the page cache is found
//! - `wal_full_disk`: a full disk is reported in time, and the log recovers
//! - `wal_kill9`: `kill -9` on a full disk loses nothing acknowledged
//! - `wal_large_sectors`: on a disk with 4,096-byte sectors, appends are direct and rewrite no sector
//! - `wal_syscall_faults`: a failed write or sync ends the process, and a restart loses nothing acknowledged
//!
//! Labels such as `F16` refer to the rules in `tests/crash_recovery/wal_rule_coverage.rs`.

mod addresses;
mod backup_sync_order;
mod backups;
mod clock_corrections;
mod clock_gaps;
mod clock_team;
mod clocks;
mod confirmed_time;
mod daylight_saving;
mod disk_pressure;
mod failed_disk;
mod full_disk;
mod namespaces;
mod released;
mod restore;
mod stalled_disk;
mod startup;
mod uptime;
mod wal_corruption;
mod wal_full_disk;
mod wal_kill9;
mod wal_large_sectors;
mod wal_syscall_faults;

use tests::cluster::Programs;

const PROGRAMS: Programs = Programs { node: env!("CARGO_BIN_EXE_test_tool") };
