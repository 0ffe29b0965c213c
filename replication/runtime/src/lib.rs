//! A replicated log for your own state machine. Implement [`StateMachine`], then start with `ReplicatedLog`.
//!
#![cfg_attr(feature = "tokio", doc = include_str!("../README.md"))]

mod command_id;
#[cfg(feature = "tokio")]
#[doc = include_str!("../GUIDE.md")]
pub mod guide {}
mod machine;
#[cfg(feature = "tokio")]
mod replicated_log;
mod sessions;
pub mod testing;

// The modules below are public for the Holdfast node and its simulator. They are not part of the stable API.

// The step machines. They have no threads or sockets, and get the time from a `TimeSource`.
#[doc(hidden)]
pub mod addresses;
#[doc(hidden)]
pub mod app;
#[doc(hidden)]
pub mod applier;
#[doc(hidden)]
pub mod archiver;
#[doc(hidden)]
pub mod boot;
#[doc(hidden)]
pub mod node;
#[doc(hidden)]
pub mod scrub;

// The state that they share.
#[doc(hidden)]
pub mod check;
#[doc(hidden)]
pub mod clock;
#[doc(hidden)]
pub mod database;
#[doc(hidden)]
pub mod error;
#[doc(hidden)]
pub mod history;
#[doc(hidden)]
pub mod notice;
#[doc(hidden)]
pub mod peers;
#[doc(hidden)]
pub mod setup;
#[doc(hidden)]
pub mod shared_entry;
#[doc(hidden)]
pub mod start;

// The operating system.
#[doc(hidden)]
#[cfg(feature = "tokio")]
pub mod backup;
#[doc(hidden)]
#[cfg(feature = "tokio")]
pub mod certificates;
#[doc(hidden)]
pub mod datadir;
#[doc(hidden)]
pub mod durable_fs;
#[doc(hidden)]
pub mod file_error;
#[doc(hidden)]
#[cfg(feature = "tokio")]
pub mod threads;

#[cfg(test)]
mod testkit;

pub use election::{Micros, NodeId, StoreId};
pub use replication::{Change, Member, ProposeError, Role, Setting};
pub use wal::IndexSet;

#[cfg(feature = "tokio")]
#[doc(inline)]
pub use self::app::Replicated;
#[doc(inline)]
pub use self::app::{App, CallError, Cause, Context, Data, VALUE_BYTES_MAX};
#[cfg(feature = "tokio")]
pub use self::replicated_log::{
    BATCH_BYTES_MAX, BATCH_COMMANDS_MAX, BackupInfo, COMMAND_BYTES_MAX, ChangeError, Command,
    Consistency, Error, ErrorKind, LEVEL_MIN, MemberStatus, Metrics, Options, Proposal, ReadError,
    ReplicatedLog, Status, Stopped, Subscription, backup_directory, backup_directory_lossy,
    backup_directory_without, create_cluster, create_node, member, renew_node, restore_cluster,
    restore_cluster_lossy,
};
#[doc(hidden)]
#[cfg(feature = "tokio")]
pub use self::replicated_log::{Internals, Launch, Opening};
pub use self::{
    applier::{AppliedEntry, Batch, Observer, ProposeFailure, StateGuard, Submitted},
    check::CheckpointFailure,
    command_id::{CommandId, ParseCommandIdError},
    machine::{Applied, CheckpointError, Chunks, Marker, Sink, StateMachine, Times, Unsupported},
    node::Pace,
    sessions::{SessionError, Sessions},
};

/// A failure of the log's files, or of a checkpoint.
pub type LogError = wal::Error;
