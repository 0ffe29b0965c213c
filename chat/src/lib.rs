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
//! Each feature is one module with its command payloads, stored data, limits, effects, queries and checkpoint
//! sections. `command` lists and dispatches the commands, and `state` lists the stored fields and the sections.
//! Queries enforce visibility: anything that the reader may not see is reported as missing.
//!
//! Invariants:
//! - `apply` is total: any command in any state gives an outcome, possibly a rejection, and never panics. Only a
//!   gap in the indexes, which is a bug in the caller, is asserted.
//! - A request id takes effect at most once per account (see [`request`]).
//! - An entry's work has a named limit. A larger deletion is finished by [later entries](cleanup).
//! - Log time increases strictly with every command, and a conversation's `seq` has no gaps.
//! - The state holds no message bodies. A body is stored only in the log, at the index that is the message's id.
//!   Commands never contain plaintext passwords or tokens.

#![no_std]

extern crate alloc;
#[cfg(test)]
extern crate std;

// The frame that all features share.
mod apply;
mod assistants;
mod audience;
pub mod batch;
mod checkpoint;
mod command;
mod level;
pub mod limits;
mod outcome;
pub mod permissions;
pub mod policy;
mod rejection;
pub mod request;
mod state;
mod sweep;

// The features. They are public, so a new type or limit needs no re-export.
pub mod accounts;
pub mod acme;
pub mod activity;
pub mod api_tokens;
pub mod audit;
pub mod avatars;
mod backup;
pub mod bots;
pub mod calls;
pub mod channels;
pub mod cleanup;
mod closed_dms;
pub mod conversations;
pub mod delivery;
pub mod email;
pub mod emoji;
pub mod erasure;
pub mod export;
pub mod files;
pub mod guests;
pub mod import;
pub mod inbox;
pub mod invites;
pub mod legal_hold;
pub mod link_previews;
pub mod mentions;
pub mod messages;
pub mod moderation;
mod node_ids;
pub mod notices;
pub mod notifications;
pub mod offboarding;
pub mod offsite;
pub mod password_resets;
pub mod pins;
pub mod preferences;
pub mod problems;
pub mod profiles;
pub mod push;
pub mod reactions;
pub mod reset_notices;
pub mod retention;
pub mod revocation;
pub mod saved;
pub mod scheduled;
pub mod sealed;
pub mod second_factor;
pub mod sessions;
pub mod settings;
pub mod sso;
pub mod team;
pub mod threads;
pub mod uncertain_time;
pub mod undo;
pub mod uptime;
pub mod user_groups;

// Queries across features.
mod live;
mod point_in_time;
mod stats;
pub mod usage;

// Building blocks.
mod directory;
mod glob;
mod hash;
mod id;
mod name;
pub mod normalize;
mod packed_set;
mod persistent_map;
mod seq_index;
pub mod steps;

#[cfg(test)]
mod tests;

pub use accounts::{AccountPage, AccountView, PasswordHash, Register, Registration, Role};
pub use audit::{AuditAction, AuditView};
pub use channels::{ChannelPage, ChannelView, MemberPage, SetChannel};
pub use checkpoint::CheckpointError;
pub use command::{
    AccountAction, Action, Body, BotAction, Command, CommandV1, DecodeError, ImageAction,
    MessageAction, SystemAction, Target, TeamAction,
};
pub use emoji::EmojiView;
pub use files::{
    Bytes, ChunkList, ChunkPosition, FileAction, FileChunk, FileLimits, FileRetention, FileSource,
    FileTick, FileUsage, FileView, ImageFormat, LargeFile, NewFile, SetFileLimits, UploadView,
};
pub use id::{AccountId, ConversationId, FileId, InviteId, MessageId, SessionId, TokenHash};
pub use inbox::{InboxItem, InboxPage};
pub use invites::InviteView;
pub use messages::{
    Backlog, Content, DELETED_USER, Details, History, MessageFilter, MessageMeta, MessageScan,
    MessageView, Posting, ScannedMessage, Window,
};
pub use name::Name;
pub use outcome::{Accepted, AffectedAccounts, Applied, Change, CommandResponse, Event, Outcome};
pub use password_resets::Reset;
pub use profiles::{SetProfile, Status};
pub use rejection::{Kind, Rejection};
pub use request::RequestId;
pub use retention::{RetentionPolicy, Tick};
pub use sessions::{DeviceSignIn, FirstFactor, Login, SessionView, SignIn, VerifiedSignIn};
pub use settings::{Setting, SettingChange, Settings};
pub use state::{Genesis, State};
pub use stats::{StateStats, Usage};
pub use threads::{FollowedThread, ThreadFilter, ThreadPage, ThreadStatus};
