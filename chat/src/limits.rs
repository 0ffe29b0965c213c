//! Input validation, feature levels, and the limits that several features share. A limit of one feature is defined
//! in that feature's module; the released ones are re-exported here.
//!
//! The fold validates with the same functions that a node uses before proposing, so a faulty node cannot bypass a
//! limit. Changing a limit changes outcomes, and needs a new feature level.

use alloc::string::String;

pub use crate::{
    accounts::ACCOUNTS_MAX,
    audit::{AUDIT_MAX, AUDIT_PER_MEMBER_MAX},
    channels::{
        CHANNELS_MAX, MEMBERS_MAX,
        capacity::{ALL_MEMBERS_MAX, GROUP_DMS_MAX},
        deletion::TOMBSTONE_MEMBERS_MAX,
        group_dm::GROUP_MAX,
        quota::{CHANNELS_PER_CREATOR_MAX, DIRECTS_RESERVED, MEMBERSHIPS_PER_ADDER_MAX},
        settings::DEFAULT_CHANNELS_MAX,
    },
    conversations::CONVERSATIONS_PER_ACCOUNT_MAX,
    emoji::{CUSTOM_EMOJI_MAX, EMOJI_PER_ACCOUNT_MAX},
    erasure::ERASE_WITHIN_US_DEFAULT,
    files::{
        ALL_FILES_BYTES_DEFAULT, EARLY_FILES_MAX, FILE_BYTES_DEFAULT, FILE_SHARES, FILES_MAX,
        FILES_PER_MESSAGE_MAX, TICK_FILES_MAX, UPLOAD_LIFETIME_US, UPLOADS_MAX,
    },
    invites::{INVITE_CHANNELS_MAX, INVITES_MAX, INVITES_PER_ADMIN_MAX},
    mentions::MENTIONS_MAX,
    messages::HIDDEN_MAX,
    password_resets::{RESET_LIFETIME_US, RESETS_MAX},
    pins::PINS_MAX,
    preferences::PREFERENCES_MAX,
    reactions::{REACTION_KINDS_MAX, REACTION_KINDS_PER_ACCOUNT_MAX, REACTIONS_MAX},
    retention::TICK_MESSAGES_MAX,
    saved::SAVED_MAX,
    sessions::{
        ACCESS_TOKEN_LIFETIME_US, ACCESS_TOKENS_MAX, SESSION_LIFETIME_US, SESSIONS_MAX,
        TOKENS_PER_SESSION_MAX, devices::DEVICE_BYTES_MAX,
    },
    team::TEAM_NAME_CHARS_MAX,
    threads::{FOLLOWS_MAX, REPLIERS_MAX},
};
use crate::{
    files::command::{FileRetention, NewFile, SetFileLimits},
    profiles::Status,
    rejection::Rejection,
};

/// Microseconds in a second.
pub const SECOND_US: u64 = 1_000_000;
/// Microseconds in a day.
pub const DAY_US: u64 = 86_400 * SECOND_US;
/// The most by which a time that an owner confirms may differ from the time that they were shown.
pub const SHOWN_TIME_TOLERANCE_US: u64 = 300 * SECOND_US;

/// Maximum length of a username or channel name. Names are ASCII.
pub const NAME_BYTES_MAX: usize = 32;
/// Minimum password length, in characters.
pub const PASSWORD_CHARS_MIN: usize = 8;
/// Maximum password length, in characters.
pub const PASSWORD_CHARS_MAX: usize = 128;
/// Maximum size of an argon2 PHC string.
pub const PASSWORD_HASH_BYTES_MAX: usize = 256;
/// Maximum size of a message body, in UTF-8.
pub const TEXT_BYTES_MAX: usize = 16 << 10;
/// Maximum size of a channel topic, in UTF-8.
pub const TOPIC_BYTES_MAX: usize = 1 << 10;
/// Maximum size of a glob pattern.
pub const GLOB_BYTES_MAX: usize = 64;
/// Maximum size of a display name, in UTF-8.
pub const DISPLAY_NAME_BYTES_MAX: usize = 64;
/// The length of a person's display name from [`LEVEL_18`] on, so that all scripts get the same space.
pub const DISPLAY_NAME_CHARS_MAX: usize = 100;
/// Maximum size of a status text, in UTF-8.
pub const STATUS_BYTES_MAX: usize = 128;
/// Maximum size of an emoji, in UTF-8. The longest are families with skin tones.
pub const EMOJI_BYTES_MAX: usize = 64;
/// Maximum size of the stored reason why a mail or a recheck has failed.
pub const REASON_BYTES_MAX: usize = 512;
/// Maximum size of an encoded command.
pub const COMMAND_BYTES_MAX: usize = 20 << 10;
/// Size of a file chunk. Only the last chunk may be shorter.
pub const CHUNK_BYTES_MAX: usize = 60 << 10;
/// Maximum size of an encoded command that carries a file chunk, or a bot's blocks.
pub const CHUNK_COMMAND_BYTES_MAX: usize = CHUNK_BYTES_MAX + 128;
/// Maximum size of a file name, in UTF-8. Matches common file systems.
pub const FILE_NAME_BYTES_MAX: usize = 255;
/// Bytes of the metadata that a client stores with an upload.
pub const UPLOAD_METADATA_BYTES_MAX: usize = 4 << 10;
/// Maximum size of a media type.
pub const FILE_KIND_BYTES_MAX: usize = 127;

/// Uses per invite.
pub const INVITE_USES_MAX: u32 = 10_000;

/// Maximum size of a preference key.
pub const PREFERENCE_KEY_BYTES_MAX: usize = 64;
/// Maximum size of a preference value, in UTF-8.
pub const PREFERENCE_BYTES_MAX: usize = 256;

/// The highest file size limit that an admin can set.
pub const FILE_BYTES_MAX: u64 = 1 << 30;
/// The same below [`LEVEL_15`].
pub const EARLY_FILE_BYTES_MAX: u64 = 100 << 20;
/// The highest storage limit that an admin can set.
pub const ALL_FILES_BYTES_MAX: u64 = 4 << 40;
/// The same below [`LEVEL_15`].
pub const EARLY_ALL_FILES_BYTES_MAX: u64 = 50 << 30;

/// Remembered requests of an account.
pub const REQUESTS_MAX: usize = shrinkable(65_536);
/// Expired requests that one entry may sweep.
pub const SWEPT_REQUESTS_MAX: usize = 16;
/// Sweeping runs on one in this many entries, because touching an idle account causes cache misses.
pub const SWEEP_EVERY: u64 = 8;

/// Maximum page size.
pub const PAGE_MAX: usize = 200;
/// Default page size.
pub const PAGE_DEFAULT: usize = 50;
/// Names scanned for one page of a glob listing.
pub const NAMES_SCANNED_MAX: usize = 10_000;

/// Minimum lifetime of an invite.
pub const INVITE_LIFETIME_US_MIN: u64 = 60 * SECOND_US;
/// Maximum lifetime of an invite.
pub const INVITE_LIFETIME_US_MAX: u64 = 365 * DAY_US;

/// An outcome is remembered until its request id is this old.
pub const REQUEST_REMEMBERED_US: u64 = DAY_US;
/// A request id may be this far ahead of log time, and further while the clocks are behind that.
pub const REQUEST_AHEAD_US_MAX: u64 = 10 * SECOND_US;
/// The feature level that checks request ids against the clocks instead of log time.
pub const LEVEL_2: u16 = 2;
/// The feature level that adds invites, roles, display names and channel moderation.
pub const LEVEL_4: u16 = 4;
/// The feature level that adds reactions, mentions, threads and pins.
pub const LEVEL_5: u16 = 5;
/// The feature level that adds attachments, avatars and custom emoji.
pub const LEVEL_6: u16 = 6;
/// The feature level of release 0.3.0. It adds channel deletion and per-account quotas, and revokes links together
/// with the permission behind them.
pub const LEVEL_7: u16 = 7;
/// The feature level from which reactions ignore the emoji variation selector, U+FE0F.
pub const LEVEL_8: u16 = 8;
/// The feature level that adds thread-only replies, followed threads, marking everything as read, the team's name,
/// the devices of sessions, and invites for existing accounts.
pub const LEVEL_9: u16 = 9;
/// The level that adds the ACME record, delivery cursors, and backups in the audit log.
pub const LEVEL_10: u16 = 10;
/// The level that adds bots, API tokens, webhooks and slash commands.
pub const LEVEL_11: u16 = 11;
/// The level that adds two-factor authentication, single sign-on and Web Push.
pub const LEVEL_12: u16 = 12;
/// The level that adds imports, claim links, and exports in the audit log.
pub const LEVEL_13: u16 = 13;
/// The level of release 0.4.0. It adds:
/// - records of channel renames, dropping unreadable secrets, and revoking unmanaged hooks;
/// - password resets that revoke the account's links;
/// - read markers without a remembered request, and access tokens outside the log;
/// - channel titles, notices, and the order of reactions;
/// - imports that continue an earlier one, and the sender names of bot messages;
/// - user groups, announcement channels, pauses, keywords and scheduled messages.
pub const LEVEL_14: u16 = 14;
/// The level of release 0.5.0. It adds:
/// - holding scheduled messages when their session is revoked;
/// - erasure of replaced texts, and audits of a channel's retention period;
/// - higher file limits, and files that are stored apart from messages;
/// - guests, e-mail, and rechecks at the single sign-on provider;
/// - bots' sockets, buttons, and edits that carry cards.
pub const LEVEL_15: u16 = 15;
/// The level of release 0.6.0. A guest returns from an undo without the moderator role, and periods of uncertain
/// timestamps postpone expiry. Group DMs have their own limit, and suspended accounts do not fill a channel.
/// Unlinked guests keep their passwords, an address has one invited role, and bots' blocks are stored.
pub const LEVEL_16: u16 = 16;
/// The level of release 0.7.0. Periods count the cluster's uptime, and a list of changes applies whole or not at all.
/// The images of link previews have their own storage budget.
pub const LEVEL_17: u16 = 17;
/// The level of release 0.8.0. The state keeps the highest node id, and a channel that is made private leaves all
/// invites.
pub const LEVEL_18: u16 = 18;
/// The level of release 0.9.0. There is an undo period by default, and it covers a channel whose last member leaves.
/// Removing a person from a private channel takes it off all invites, and only owners receive reset links.
pub const LEVEL_19: u16 = 19;
/// The newest feature level, and so the one that a node of this build understands.
pub const NEWEST_LEVEL: u16 = LEVEL_19;

/// Minimum retention period.
pub const RETENTION_US_MIN: u64 = 5 * SECOND_US;
/// Maximum retention period, other than forever.
pub const RETENTION_US_MAX: u64 = 36_500 * DAY_US;

/// Minimum erasure deadline.
pub const ERASE_WITHIN_US_MIN: u64 = 5 * SECOND_US;
/// Maximum erasure deadline.
pub const ERASE_WITHIN_US_MAX: u64 = 365 * DAY_US;
/// The end of the year 9999. Timestamps are capped here, so that every time can be formatted.
pub const STAMP_US_MAX: u64 = 253_402_300_799_999_999;

/// Whether this is the fold generator's build, in which short runs reach the large limits. No node may use it.
pub const ARE_SHRUNK: bool = cfg!(feature = "small-limits");

/// Returns `limit`, unless the limits [are shrunk](ARE_SHRUNK). The square root keeps their order.
pub(crate) const fn shrinkable(limit: usize) -> usize {
    if ARE_SHRUNK { limit.isqrt() } else { limit }
}

const _: () = assert!(
    TEXT_BYTES_MAX + MENTIONS_MAX * 10 + 1024 <= COMMAND_BYTES_MAX,
    "the longest message fits a command, with its names, ids and mentions"
);
const _: () = assert!(
    NAME_BYTES_MAX + PASSWORD_HASH_BYTES_MAX + 1024 <= COMMAND_BYTES_MAX,
    "the longest registration fits a command"
);
const _: () = assert!(ACCOUNTS_MAX <= u32::MAX as usize, "an author's ordinal fits in 32 bits");
const _: () =
    assert!(SWEPT_REQUESTS_MAX as u64 >= 2 * SWEEP_EVERY, "sweeping keeps up with new requests");
const _: () = assert!(MEMBERS_MAX <= TOMBSTONE_MEMBERS_MAX, "the newest tombstone is complete");
const _: () = assert!(PAGE_DEFAULT <= PAGE_MAX, "the default page is allowed");
const _: () =
    assert!(REQUEST_AHEAD_US_MAX < REQUEST_REMEMBERED_US, "ids are remembered for a while");
const _: () = assert!(
    STAMP_US_MAX + SESSION_LIFETIME_US + ERASE_WITHIN_US_MAX < u64::MAX / 2,
    "no sum of times overflows, for longer than any log lives"
);
const _: () = assert!(NAME_BYTES_MAX <= GLOB_BYTES_MAX, "every name is a valid pattern");

/// Validates a name and returns it in lowercase.
///
/// # Errors
/// [`Rejection::NameInvalid`].
pub fn name(text: &str) -> Result<String, Rejection> {
    if text.len() > NAME_BYTES_MAX {
        return Err(Rejection::NameInvalid);
    }
    let folded = text.to_ascii_lowercase();
    if is_name(&folded) { Ok(folded) } else { Err(Rejection::NameInvalid) }
}

/// Whether `text` is a valid lowercase name.
#[must_use]
pub fn is_name(text: &str) -> bool {
    let alphanumeric = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit();
    let allowed = |byte: u8| alphanumeric(byte) || matches!(byte, b'.' | b'_' | b'-');
    text.len() <= NAME_BYTES_MAX
        && text.bytes().next().is_some_and(alphanumeric)
        && text.bytes().all(allowed)
}

/// Whether this lowercase name is reserved for mentioning everyone in a conversation.
#[must_use]
pub fn is_everyone(name: &str) -> bool {
    matches!(name, "all" | "here" | "channel" | "everyone")
}

/// Validates a password's length. Hashing happens outside this crate.
///
/// # Errors
/// [`Rejection::PasswordInvalid`].
pub fn password(text: &str) -> Result<(), Rejection> {
    // Stop counting just past the limit.
    let chars = text.chars().take(PASSWORD_CHARS_MAX + 1).count();
    if (PASSWORD_CHARS_MIN..=PASSWORD_CHARS_MAX).contains(&chars) {
        Ok(())
    } else {
        Err(Rejection::PasswordInvalid)
    }
}

/// Validates a message body.
///
/// # Errors
/// [`Rejection::TextEmpty`], [`Rejection::TextTooLong`] or [`Rejection::TextControl`].
pub fn text(text: &str) -> Result<(), Rejection> {
    if text.is_empty() {
        return Err(Rejection::TextEmpty);
    }
    if text.len() > TEXT_BYTES_MAX {
        return Err(Rejection::TextTooLong);
    }
    // Every control character begins with one of these bytes.
    let may_be_control = |byte| matches!(byte, 0..=0x08 | 0x0b..=0x1f | 0x7f | 0xc2);
    if has_byte(text, may_be_control) && text.chars().any(is_forbidden_control) {
        return Err(Rejection::TextControl);
    }
    Ok(())
}

/// Whether `c` is a control character that a message cannot contain: any but a line feed or a tab.
#[must_use]
pub fn is_forbidden_control(c: char) -> bool {
    c.is_control() && c != '\n' && c != '\t'
}

/// Whether any byte matches. There is no early exit, so that the loop can be vectorized.
pub(crate) fn has_byte(text: &str, is_wanted: impl Fn(u8) -> bool) -> bool {
    text.bytes().fold(0, |found, byte| found | u8::from(is_wanted(byte))) != 0
}

/// Validates the body of a message with attachments, which may be empty.
///
/// # Errors
/// As [`text`].
pub fn caption(caption: &str) -> Result<(), Rejection> {
    if caption.is_empty() { Ok(()) } else { text(caption) }
}

/// Validates a file's description: a single-line name without path separators, and a media type.
///
/// # Errors
/// [`Rejection::FileInvalid`].
pub fn file(NewFile { name, kind, size, .. }: &NewFile) -> Result<(), Rejection> {
    let is_name = (1..=FILE_NAME_BYTES_MAX).contains(&name.len())
        && !name.chars().any(|c| c.is_control() || matches!(c, '/' | '\\'))
        && name.trim() == name
        && !matches!(name.as_str(), "." | "..");
    let is_size = size.is_none_or(|(width, height)| width > 0 && height > 0);
    if is_name && is_file_kind(kind) && is_size { Ok(()) } else { Err(Rejection::FileInvalid) }
}

/// Validates the metadata of an upload: printable ASCII, and not empty.
///
/// # Errors
/// [`Rejection::FileInvalid`].
pub fn upload_metadata(text: &str) -> Result<(), Rejection> {
    let is_valid = (1..=UPLOAD_METADATA_BYTES_MAX).contains(&text.len())
        && text.bytes().all(|byte| byte.is_ascii_graphic() || matches!(byte, b' ' | b'\t'));
    if is_valid { Ok(()) } else { Err(Rejection::FileInvalid) }
}

/// Whether `kind` is a media (MIME) type without parameters.
#[must_use]
pub fn is_file_kind(kind: &str) -> bool {
    let is_token = |part: &str| {
        let allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"!#$&-^_.+".contains(&byte);
        !part.is_empty() && part.bytes().all(allowed)
    };
    kind.len() <= FILE_KIND_BYTES_MAX
        && kind.split_once('/').is_some_and(|(of, what)| is_token(of) && is_token(what))
}

/// Validates file limits and file retention at a feature level.
///
/// # Errors
/// [`Rejection::FileLimitsInvalid`].
pub fn file_limits(limits: &SetFileLimits, level: u16) -> Result<(), Rejection> {
    let (each_max, all_max) = if level < LEVEL_15 {
        (EARLY_FILE_BYTES_MAX, EARLY_ALL_FILES_BYTES_MAX)
    } else {
        (FILE_BYTES_MAX, ALL_FILES_BYTES_MAX)
    };
    let is_valid = limits.file_bytes.is_none_or(|bytes| bytes <= each_max)
        && limits.all_bytes.is_none_or(|bytes| bytes <= all_max)
        && match limits.keep {
            Some(FileRetention::For { within_us }) => retention(within_us).is_ok(),
            Some(FileRetention::AsMessages) | None => true,
        };
    if is_valid { Ok(()) } else { Err(Rejection::FileLimitsInvalid) }
}

/// Validates a channel's topic: one line, or empty.
///
/// # Errors
/// [`Rejection::TopicInvalid`].
pub fn topic(text: &str) -> Result<(), Rejection> {
    if text.len() <= TOPIC_BYTES_MAX && !text.chars().any(char::is_control) {
        Ok(())
    } else {
        Err(Rejection::TopicInvalid)
    }
}

/// Validates a display name: one line, or empty.
///
/// # Errors
/// [`Rejection::ProfileInvalid`].
pub fn display_name(text: &str) -> Result<(), Rejection> {
    line(text, DISPLAY_NAME_BYTES_MAX)
}

/// Validates a person's display name from [`LEVEL_18`] on: one line, or empty.
///
/// # Errors
/// [`Rejection::ProfileInvalid`].
pub fn full_name(text: &str) -> Result<(), Rejection> {
    let fits = text.chars().nth(DISPLAY_NAME_CHARS_MAX).is_none();
    if fits { line(text, usize::MAX) } else { Err(Rejection::ProfileInvalid) }
}

/// Validates a status: one line, or empty.
///
/// # Errors
/// [`Rejection::ProfileInvalid`].
pub fn status(status: &Status) -> Result<(), Rejection> {
    let has_valid_expiry = status.until_us.is_none_or(|until_us| until_us <= STAMP_US_MAX);
    if has_valid_expiry {
        line(&status.text, STATUS_BYTES_MAX)
    } else {
        Err(Rejection::ProfileInvalid)
    }
}

/// Rejects surrounding whitespace, which would make different names look alike.
pub(crate) fn line(text: &str, bytes_max: usize) -> Result<(), Rejection> {
    let is_line = text.len() <= bytes_max && !text.chars().any(char::is_control);
    if is_line && text.trim() == text { Ok(()) } else { Err(Rejection::ProfileInvalid) }
}

/// Validates the team's name: one line, or empty.
///
/// # Errors
/// [`Rejection::TeamNameInvalid`].
pub fn team_name(text: &str) -> Result<(), Rejection> {
    let fits = text.chars().nth(TEAM_NAME_CHARS_MAX).is_none();
    (fits && line(text, usize::MAX).is_ok()).ok_or(Rejection::TeamNameInvalid)
}

/// Whether `text` can name a session's device: one short line.
#[must_use]
pub fn is_device(text: &str) -> bool {
    !text.is_empty() && line(text, DEVICE_BYTES_MAX).is_ok()
}

/// Validates a preference.
///
/// # Errors
/// [`Rejection::PreferenceInvalid`].
pub fn preference(key: &str, value: &str) -> Result<(), Rejection> {
    let is_key = (1..=PREFERENCE_KEY_BYTES_MAX).contains(&key.len())
        && key.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"._-:".contains(&byte));
    let is_value = value.len() <= PREFERENCE_BYTES_MAX && !value.chars().any(char::is_control);
    if is_key && is_value { Ok(()) } else { Err(Rejection::PreferenceInvalid) }
}

/// Validates the shape of a Unicode reaction. The proposing node decides which characters are emoji,
/// because that set grows.
///
/// # Errors
/// [`Rejection::EmojiInvalid`].
pub fn emoji(text: &str) -> Result<(), Rejection> {
    let is_word = |c: char| c.is_control() || c.is_whitespace() || c.is_ascii_alphabetic();
    let is_valid = (1..=EMOJI_BYTES_MAX).contains(&text.len()) && !text.contains(is_word);
    if is_valid { Ok(()) } else { Err(Rejection::EmojiInvalid) }
}

/// Extracts the name from `:name:`, the syntax for a custom emoji.
#[must_use]
pub fn custom_emoji_name(text: &str) -> Option<&str> {
    text.strip_circumfix(':', ':').filter(|name| is_name(name))
}

/// Validates a stored reaction: an [`emoji`], or a custom emoji that may since have been removed.
///
/// # Errors
/// [`Rejection::EmojiInvalid`].
pub fn reaction(text: &str) -> Result<(), Rejection> {
    if custom_emoji_name(text).is_some() { Ok(()) } else { emoji(text) }
}

/// Validates an invite's uses and lifetime.
///
/// # Errors
/// [`Rejection::InviteInvalid`].
pub fn invite(uses: u32, lifetime_us: u64) -> Result<(), Rejection> {
    let is_valid = (1..=INVITE_USES_MAX).contains(&uses)
        && (INVITE_LIFETIME_US_MIN..=INVITE_LIFETIME_US_MAX).contains(&lifetime_us);
    if is_valid { Ok(()) } else { Err(Rejection::InviteInvalid) }
}

/// Validates a retention period.
///
/// # Errors
/// [`Rejection::RetentionInvalid`].
pub fn retention(within_us: u64) -> Result<(), Rejection> {
    let is_valid = (RETENTION_US_MIN..=RETENTION_US_MAX).contains(&within_us);
    if is_valid { Ok(()) } else { Err(Rejection::RetentionInvalid) }
}

/// Validates an erasure deadline.
///
/// # Errors
/// [`Rejection::EraseWithinInvalid`].
pub fn erase_within(within_us: u64) -> Result<u64, Rejection> {
    if (ERASE_WITHIN_US_MIN..=ERASE_WITHIN_US_MAX).contains(&within_us) {
        Ok(within_us)
    } else {
        Err(Rejection::EraseWithinInvalid)
    }
}

/// Validates a page size.
///
/// # Errors
/// [`Rejection::LimitInvalid`].
pub fn page(limit: usize) -> Result<usize, Rejection> {
    if (1..=PAGE_MAX).contains(&limit) { Ok(limit) } else { Err(Rejection::LimitInvalid) }
}

/// Whether `text` looks like a PHC string.
pub(crate) fn is_password_hash(text: &str) -> bool {
    text.len() <= PASSWORD_HASH_BYTES_MAX
        && text.starts_with('$')
        && text.bytes().all(|byte| byte.is_ascii_graphic())
}
