//! The Holdfast client library and the `chatctl` CLI built on it.
//!
//! [`Client`] holds the list of nodes and fails over automatically.
//!
//! Invariants:
//! - Every write keeps one request id across all attempts, so it takes effect at most once.
//! - [`ClientError::Unavailable`] ("nothing was done") is returned only if no attempt can have taken effect.
//!   Otherwise the error is [`ClientError::Unknown`], and the write can be retried with the same id.
//! - A pipelined stream ([`Client::stream_send`]) is acknowledged in input order, and can be resumed with its id
//!   ([`Client::stream_resume`]).
//! - A subscription ([`Client::follow`]) neither repeats nor skips an event across reconnects.
//! - Passwords and tokens are sent only over TLS or loopback.
//!
//! `Backed`, `Check` and `Signed` are former names, kept as aliases for compatibility.

mod client;
mod error;
mod file_contents;
mod types;

mod args;
mod command;
mod config;
mod output;
mod session;

pub use client::{
    BackupSummary as Backed, BackupSummary, BackupVerifier, BackupVerifier as Check, Client,
    Consistency, Download, Ended, Endpoint, FileBytes, Follow, HistoryQuery, Load, LoadEvent,
    Options, Outgoing, Probe, ProbeAnswer, Stop, StreamSummary,
};
pub use command::main;
pub use error::{ClientError, Finding};
pub use types::{
    Attachment, Audited, Channel, ClusterStatus, Conversation, Event, EventKind, FailureBody,
    Found, History, Invitation, Login, LoginResponse, LoginResponse as Signed, Me, Message,
    NodeStatus, Page, Person, Registration, ResetLink, SearchQuery, Settings, StateHash, Target,
    TeamEmoji, Usage, User,
};
