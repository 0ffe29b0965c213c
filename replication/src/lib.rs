//! Raft log replication, commit, membership and transport.
//!
//! ```text
//!   client's node                 leader                         followers
//!        │  Forward{body}           │                                │
//!        ├─────────────────────────►│ Persist(Append)  Append{..}    │
//!        │                          ├───────────────────────────────►│ Persist(Append)
//!        │  Forwarded{entry id}     │ own fsync          own fsync   │
//!        │◄─────────────────────────┤◄───────────────────────────────┤
//!        │                          │      Appended{matched}         │
//!        │                          │ a commit quorum holds it:      │
//!        │  Heartbeat{commit}       │ Commit                         │
//!        │◄─────────────────────────┼───────────────────────────────►│
//!   Reply{Committed}                │ Heartbeat{commit}         Commit
//! ```
//!
//! [`Replica`] is the whole consensus protocol as a sans-I/O state machine, driven through [`Input`] and
//! [`Effect`]. `election` chooses the leader, and `core` replicates the log. [`codec`] encodes messages as frames,
//! and `quic` carries them.
//!
//! The driver must:
//! 1. write [`Effect::Persist`] operations to one log, in ticket order;
//! 2. hold back an effect with `after = n` until everything up to ticket `n` is durable, and report durability with
//!    [`Input::Durable`];
//! 3. end the process on an I/O error, and never retry a failed fsync;
//! 4. greet each newly connected peer with the last known watermark of that peer's store, before it sends the peer
//!    any vote request;
//! 5. supply fresh random bits often, with [`Input::Entropy`];
//! 6. report each purge of the log with [`Input::Purged`], and newly found corruption with [`Input::Damaged`];
//! 7. sync the log before it writes a checkpoint.
//!
//! Each file in `core` lists its invariants. Together they guarantee that no node reports an entry as committed
//! unless it is durable on a commit quorum of the active configuration.

mod archive_repair;
mod base_rtt;
mod batch;
mod boot;
mod checkpoint;
pub mod codec;
mod config;
mod core;
mod effect;
mod error;
mod input;
mod lineage;
mod link_meter;
mod message;
#[cfg(feature = "quic")]
pub mod quic;
mod replica;
mod shrink_message;
mod state_transfer;
mod status;
mod steady_clock;
mod watermarks;

pub use archive_repair::{ArchiveRepair, repair_ranges};
pub use batch::{BatchInput, CommittedBatch};
pub use boot::{Boot, Limits, Timing};
pub use checkpoint::{CheckpointHeader, read_chunks};
pub use codec::ENTRY_OVERHEAD_BYTES;
pub(crate) use config::CONFIG_BYTES_MAX;
pub use config::{
    ADDRESS_BYTES_MAX, ClusterConfig, DURATION_MAX, MEMBERS_MAX, MIN_COPIES_MAX, Member, Mode,
    SETTINGS_LEVEL, Setting, Settings, SettingsV1,
};
pub use effect::{
    Effect, Effects, Halt, Lane, Outcome, ProposeError, Role, STAMP_BYTES, split_stamp,
};
pub use error::DecodeError;
pub use input::{
    Change, DiskSpace, FetchId, Input, LinkEvent, Now, ProposalId, ReadId, ReserveFilter,
};
pub use lineage::{EPOCHS_MAX, EpochId, EpochSpan, Fork, LINEAGE_LEVEL, Lineage, LineageReport};
pub use link_meter::{LinkMeter, LinkQuality, LinkSample, RttSamples};
pub use message::{Fitness, Message, NO_ROUND, TERM_MAX};
pub use replica::Replica;
pub use shrink_message::{FenceMethod, ShrinkMessage};
pub use state_transfer::{
    Committed, TRANSFER_WINDOW, Transfer, TransferRequest, TransferResponse, TransferStep,
    serve_transfer,
};
pub use status::{Awaited, LostRange, PeerStatus, RemovalReason, Status};
pub use steady_clock::{CLOCK_TOLERANCE_US, SteadyClock};
pub use watermarks::{DISKS_MAX, Watermark, Watermarks};
