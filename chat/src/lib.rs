//! The chat as a fold over the log: `State` × `Command` → `Outcome`, and nothing else.
//!
//! The crate contains no clock, no randomness, no I/O and no hash order: two nodes that apply the same entries
//! hold equal states, byte for byte, and their running hashes say so.
//!
//! ```text
//!   log entry ──decode──► Command ──State::apply(index, stamp)──► Applied { outcome, event }
//!                                        │                             │         └─► live subscribers
//!                                        ▼                             └─► the answer to the sender
//!          a checkpoint ◄──────────► State ◄── queries (history, inbox, accounts, unread ..)
//! ```
//!
//! What always holds:
//! - `apply` is total: any command in any state gives an outcome and never panics; a refusal is an
//!   outcome too. Only a gap in the indexes, which is a fault of the caller, is asserted.
//! - A request id takes effect at most once per account (see [`request`]).
//! - Log time rises strictly with every command; `seq` of a conversation has no gaps.
//! - The state holds no bodies: a text stands in the log alone, at the index which is the message's
//!   id. No password and no token in clear is ever part of a command.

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
pub mod plain;
pub mod rights;

mod map;
mod name;

mod account;
mod conversation;
mod erasure;
mod extras;
mod faces;
mod files;
mod level;
mod message;
mod quota;
mod session;
mod setting;
mod state;
mod team;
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
    Action, Body, Bytes, Command, CommandV1, DecodeError, FaceAct, FileAct, FileTick, Keep,
    KeepFiles, Login, NewFile, Picture, Piece, Place, Posting, Register, Reset, SetChannel,
    SetFileLimits, SetProfile, Status, TalkAct, Target, TeamAct, Tick,
};
pub use files::FileLimits;
pub use id::{AccountId, ConversationId, FileId, InviteId, MessageId, SessionId, TokenHash};
pub use outcome::{Accepted, Answer, Applied, Change, Concern, Event, Outcome};
pub use query::{
    AccountPage, AccountView, AuditView, Census, ChannelPage, ChannelView, Content, DELETED_USER,
    Details, EmojiView, FileSource, FileUsage, FileView, History, InboxItem, InboxPage, InviteView,
    LargeFile, MemberPage, MessageView, Passed, Posted, SessionView, UploadView, Usage, Walk,
    Wanted, Window,
};
pub use rejection::{Kind, Rejection};
pub use request::RequestId;
pub use setting::{Setting, Settings};
pub use state::{Genesis, State};
pub use team::Deed;
