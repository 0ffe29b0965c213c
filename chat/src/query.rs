//! Read-only queries. They enforce visibility: anything that the reader may not see is reported as missing.

pub(crate) mod access;
pub(crate) mod body;
pub(crate) mod details;
pub(crate) mod directory;
pub(crate) mod emoji;
pub(crate) mod file;
pub(crate) mod history;
pub(crate) mod inbox;
pub(crate) mod mentions;
pub(crate) mod pins;
pub(crate) mod point_in_time;
pub(crate) mod saved;
pub(crate) mod scan;
pub(crate) mod stats;
pub(crate) mod team;
pub(crate) mod threads;
pub(crate) mod upload;

pub use access::SessionView;
pub use details::Details;
pub use directory::{AccountPage, AccountView, ChannelPage, ChannelView, MemberPage};
pub use emoji::EmojiView;
pub use file::{FileSource, FileUsage, FileView, LargeFile};
pub use history::{Content, DELETED_USER, History, MessageView, Posted, Window};
pub use inbox::{InboxItem, InboxPage};
pub use scan::{MessageFilter, MessageScan, ScannedMessage};
pub use stats::{StateStats, Usage};
pub use team::{AuditView, InviteView};
pub use upload::UploadView;
