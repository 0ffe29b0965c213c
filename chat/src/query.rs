//! Read-only queries. They enforce visibility: anything that the reader may not see is reported as missing.

pub(crate) mod access;
pub(crate) mod body;
pub(crate) mod census;
pub(crate) mod directory;
pub(crate) mod face;
pub(crate) mod file;
pub(crate) mod history;
pub(crate) mod inbox;
pub(crate) mod point_in_time;
pub(crate) mod talk;
pub(crate) mod team;
pub(crate) mod upload;
pub(crate) mod walk;

pub use access::SessionView;
pub use census::{Census, Usage};
pub use directory::{AccountPage, AccountView, ChannelPage, ChannelView, MemberPage};
pub use face::EmojiView;
pub use file::{FileSource, FileUsage, FileView, LargeFile};
pub use history::{Content, DELETED_USER, History, MessageView, Posted, Window};
pub use inbox::{InboxItem, InboxPage};
pub use talk::Details;
pub use team::{AuditView, InviteView};
pub use upload::UploadView;
pub use walk::{Passed, Walk, Wanted};
