//! The chat state machine: `State` × `Command` → `Outcome`. Applying the log to the state is called the fold.
//!
//! The crate is deterministic: it uses no clock, randomness, I/O or hash iteration order. Nodes that apply the same
//! entries hold identical states and have the same running hash.
//!
//! ```text
//!   log entry ──decode──► Command ──State::apply(index, stamp)──► Applied { outcome, event }
//!                                        │                             │         └─► live subscribers
//!                                        ▼                             └─► the response to the sender
//!          a checkpoint ◄──────────► State ◄── queries (history, inbox, accounts, unread ..)
//! ```
//!
//! Invariants:
//! - `apply` is total: any command in any state gives an outcome, possibly a rejection, and never panics. Only a
//!   gap in the indexes, which is a bug in the caller, is asserted.
//! - A request id takes effect at most once per account (see [`request`]).
//! - Log time increases strictly with every command, and a conversation's `seq` has no gaps.
//! - The state holds no message bodies. A body is stored only in the log, at the index that is the message's id.
//!   Commands never contain plaintext passwords or tokens.

#![no_std]

extern crate alloc;
#[cfg(test)]
extern crate std;

mod id;
pub mod request;

mod command;
mod outcome;
mod rejection;

pub mod limits;
pub mod permissions;
pub mod plain;

mod name;
mod persistent_map;

mod account;
mod annotations;
mod conversation;
mod erasure;
mod files;
mod images;
mod level;
mod mentions;
mod message;
mod quota;
mod reactions;
mod session;
mod setting;
mod state;
mod team;
mod threads;
mod tombstone;

mod apply;
mod checkpoint;
mod live;

mod glob;
mod hash;
mod query;

#[cfg(test)]
mod tests;

pub use account::{PasswordHash, Registration, Role};
pub use checkpoint::CheckpointError;
pub use command::{
    Action, Body, Bytes, Command, CommandV1, DecodeError, FileAction, FileTick, ImageAction, Keep,
    KeepFiles, Login, MessageAction, NewFile, Picture, Piece, Place, Posting, Register, Reset,
    SetChannel, SetFileLimits, SetProfile, Status, Target, TeamAction, Tick,
};
pub use files::FileLimits;
pub use id::{AccountId, ConversationId, FileId, InviteId, MessageId, SessionId, TokenHash};
pub use outcome::{Accepted, Applied, Change, CommandResponse, Concern, Event, Outcome};
pub use query::{
    AccountPage, AccountView, AuditView, ChannelPage, ChannelView, Content, DELETED_USER, Details,
    EmojiView, FileSource, FileUsage, FileView, History, InboxItem, InboxPage, InviteView,
    LargeFile, MemberPage, MessageFilter, MessageScan, MessageView, Posted, ScannedMessage,
    SessionView, StateStats, UploadView, Usage, Window,
};
pub use rejection::{Kind, Rejection};
pub use request::RequestId;
pub use setting::{Setting, Settings};
pub use state::{Genesis, State};
pub use team::AuditAction;
