//! The core's private limits and delays. A test fails if the core departs from one.

use election::Micros;

/// The time that a sole voter waits at startup for peers to report a rollback.
pub(super) const STARTUP_WAIT: Micros = Micros::from_millis(1_000);
/// The minimum time as leader before a transfer because of a full disk.
pub(super) const COOL_DOWN: Micros = Micros::from_millis(10_000);
/// The delay after a failed transfer.
pub(super) const TRANSFER_RETRY_DELAY: Micros = Micros::from_millis(1_000);
/// The grace period of a leaderless node in a fork, in election timeouts.
pub(super) const GRACE_ELECTIONS: u64 = 20;
/// The messages from one peer that are buffered while lineages are compared.
pub(super) const BUFFERED_MAX: usize = 16;
/// The commands of one forwarded batch.
pub(super) const BATCH_BYTES_MAX: usize = 64 * 1024;
