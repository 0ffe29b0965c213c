//! The class of a command: its feature level, and the rules that apply before and after its own.
//!
//! Each enum of commands has one exhaustive table, `class`, with a row per variant. A row lists what is allowed or
//! needed, so a command without flags needs a member's login session and free disk space.
//!
//! The fold depends on every flag but [`RESERVE`] and [`QUICK`], so those are frozen once a command is released.

/// A set of the flags below.
pub(crate) type Flags = u8;

pub(crate) const NONE: Flags = 0;
/// An API token may send it. Managing credentials and administering the team need a login session, whatever the
/// account's role, so a leaked token can neither outlive its revocation nor use an admin's powers.
pub(crate) const TOKEN: Flags = 1;
/// A guest may send it. Any other action is rejected before it looks up a name.
pub(crate) const GUEST: Flags = 1 << 1;
/// It may use the reserve of a full disk, because it signs in, ends access or deletes content, or is the nodes' own
/// bookkeeping.
pub(crate) const RESERVE: Flags = 1 << 2;
/// A session may send it before its account has the required second factor.
pub(crate) const UNENROLLED: Flags = 1 << 3;
/// It needs an erasure deadline, because it can replace or remove a text such as a topic, a name or a preference. If
/// it is rejected, its own text is the one to erase. Deletions of messages, files and accounts set their own deadline.
pub(crate) const ERASES: Flags = 1 << 4;
/// Its retry makes a new token or link valid.
pub(crate) const SECRET: Flags = 1 << 5;
/// It is frequent and changes one message or marker, so the thread that sends the heartbeats may apply it.
pub(crate) const QUICK: Flags = 1 << 6;

/// The feature level that introduced a command, and its flags.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) struct Class(pub(crate) u16, pub(crate) Flags);

impl Class {
    pub(crate) const fn level(self) -> u16 {
        self.0
    }

    pub(crate) const fn has(self, flag: Flags) -> bool {
        self.1 & flag != 0
    }
}
