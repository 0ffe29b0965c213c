//! The entry that a backup has in place of one that no disk could read.
//!
//! The message keeps its author, conversation and time, and can be deleted. An attachment can no longer be downloaded.

use chat::{AccountId, Action, Body, Command, RequestId, SessionId, Target};
use replication::STAMP_BYTES;
use wal::{Entry, EntryKind};

const TEXT: &str =
    "[This text is lost: the disk that the cluster was recovered from could not read it.]";
/// No leader gives an entry this timestamp.
const NO_STAMP: [u8; STAMP_BYTES] = [0; STAMP_BYTES];

/// Builds the placeholder for an entry by this author.
#[must_use]
pub fn entry(index: u64, term: u64, account: AccountId) -> Entry {
    let (to, text) = (Target::Neither, TEXT.to_owned());
    let action = Action::Send { to, text, reply_to: None, after_request: None };
    let body = Body::Act { account, session: SessionId::default(), action };
    let command = Command::new(RequestId::new(0, 0), body);
    Entry::new(index, term, EntryKind::Command, [&NO_STAMP[..], &command.encode()].concat().into())
}

/// Whether [`entry`] has built this entry.
#[must_use]
pub fn is_placeholder(entry: &Entry) -> bool {
    entry.payload.starts_with(&NO_STAMP)
}
