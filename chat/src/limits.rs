//! Every bound of the chat, with its unit, and the one place where names and texts are judged.
//!
//! The fold judges by the same functions as the node does before it proposes, so a bound cannot be
//! passed by a faulty node. Changing a bound changes outcomes: it needs a new feature level.

use alloc::string::String;

use crate::{
    command::{KeepFiles, NewFile, SetFileLimits, Status},
    rejection::Rejection,
};

/// Microseconds in a second.
pub const SECOND_US: u64 = 1_000_000;
/// Microseconds in a day.
pub const DAY_US: u64 = 86_400 * SECOND_US;

/// Bytes of an account's or a channel's name; each is one character.
pub const NAME_BYTES_MAX: usize = 32;
/// Characters of the shortest password.
pub const PASSWORD_CHARS_MIN: usize = 8;
/// Characters of the longest password.
pub const PASSWORD_CHARS_MAX: usize = 128;
/// Bytes of an argon2 PHC string.
pub const PASSWORD_HASH_BYTES_MAX: usize = 256;
/// Bytes of a message's text, in UTF-8.
pub const TEXT_BYTES_MAX: usize = 16 << 10;
/// Bytes of a channel's topic, in UTF-8.
pub const TOPIC_BYTES_MAX: usize = 1 << 10;
/// Bytes of a pattern for names.
pub const GLOB_BYTES_MAX: usize = 64;
/// What people call an account, in bytes of UTF-8.
pub const DISPLAY_NAME_BYTES_MAX: usize = 64;
/// What somebody says to be up to, in bytes of UTF-8.
pub const STATUS_BYTES_MAX: usize = 128;
/// Bytes of an emoji, in UTF-8: the longest have a family with its colours.
pub const EMOJI_BYTES_MAX: usize = 64;
/// An encoded command, in bytes.
pub const COMMAND_BYTES_MAX: usize = 20 << 10;
/// Bytes of a file that one command brings: all but the last bring as many.
pub const PIECE_BYTES_MAX: usize = 60 << 10;
/// An encoded command that brings a piece of a file, in bytes.
pub const PIECE_COMMAND_BYTES_MAX: usize = PIECE_BYTES_MAX + 128;
/// Bytes of a file's name, in UTF-8: as many as file systems take.
pub const FILE_NAME_BYTES_MAX: usize = 255;
/// Bytes of the metadata that a client stores with an upload.
pub const UPLOAD_METADATA_BYTES_MAX: usize = 4 << 10;
/// Bytes of a file's type.
pub const FILE_KIND_BYTES_MAX: usize = 127;

/// Accounts, deleted ones included.
pub const ACCOUNTS_MAX: usize = 1_000_000;
/// Channels.
pub const CHANNELS_MAX: usize = 65_536;
/// Existing channels and group DMs that one account created: its share of [`CHANNELS_MAX`].
pub const CHANNELS_PER_CREATOR_MAX: usize = 4_096;
/// Members of a channel.
pub const MEMBERS_MAX: usize = 10_000;
/// Conversations that one account is in.
pub const CONVERSATIONS_PER_ACCOUNT_MAX: usize = 16_384;
/// An account's channels and group DMs to which one other account added it: that account's share of
/// [`CONVERSATIONS_PER_ACCOUNT_MAX`].
pub const MEMBERSHIPS_PER_ADDER_MAX: usize = 4_096;
/// Direct conversations that an account can always have, even if channels have used up
/// [`CONVERSATIONS_PER_ACCOUNT_MAX`].
pub const DIRECTS_RESERVED: usize = 4_096;
/// Former members remembered across all deleted channels, so that they receive the deletion event. The oldest are
/// dropped first.
pub const TOMBSTONE_MEMBERS_MAX: usize = 65_536;
/// Sessions of an account that have not ended.
pub const SESSIONS_MAX: usize = 256;
/// Tokens that open one session: the newest ones of a log-in repeated under one request id.
pub const TOKENS_PER_SESSION_MAX: usize = 8;
/// Access tokens of one session: the newest ones.
pub const ACCESS_TOKENS_MAX: usize = 8;
/// Invitations that can still be used.
pub const INVITES_MAX: usize = 1_024;
/// Active invitations of one admin: their share of [`INVITES_MAX`]. Owners are exempt.
pub const INVITES_PER_ADMIN_MAX: usize = 512;
/// How many people may register by one invitation.
pub const INVITE_USES_MAX: u32 = 10_000;
/// Channels that one invitation leads into.
pub const INVITE_CHANNELS_MAX: usize = 16;
/// Links to a new password that can still be used.
pub const RESETS_MAX: usize = 1_024;
/// Channels that whoever registers is in from the start.
pub const NEWCOMER_CHANNELS_MAX: usize = 16;
/// Things done by owners and admins that are remembered: the newest.
pub const AUDIT_MAX: usize = 10_000;
/// Channel moderation entries of one account with the member role: its share of [`AUDIT_MAX`].
pub const AUDIT_PER_MEMBER_MAX: usize = 1_000;
/// Things that an account keeps for its own devices.
pub const PREFERENCES_MAX: usize = 256;
/// What such a thing is called, in bytes.
pub const PREFERENCE_KEY_BYTES_MAX: usize = 64;
/// What it is, in bytes of UTF-8.
pub const PREFERENCE_BYTES_MAX: usize = 256;
/// People in a group when it is made; with fewer than three it is a direct conversation.
pub const GROUP_MAX: usize = 16;
/// Messages of others that an account may delete for itself.
pub const HIDDEN_MAX: usize = 16_384;
/// Different emoji with which people react to one message.
pub const REACTION_KINDS_MAX: usize = 20;
/// An account with this many reactions on a message cannot add a new emoji to it: its share of
/// [`REACTION_KINDS_MAX`]. It can still join the reactions of others.
pub const REACTION_KINDS_PER_ACCOUNT_MAX: usize = 15;
/// Reactions to one message.
pub const REACTIONS_MAX: usize = 1_000;
/// People whom one message mentions, beside everybody at once.
pub const MENTIONS_MAX: usize = 50;
/// Messages that are pinned to one conversation.
pub const PINS_MAX: usize = 100;
/// Messages on the list that an account has of them.
pub const SAVED_MAX: usize = 1_000;
/// Files, those that are on their way included.
pub const FILES_MAX: usize = 262_144;
/// Files of one account: its share of [`FILES_MAX`].
#[expect(clippy::cast_possible_truncation, reason = "the number of shares is small")]
pub const FILES_OF_ONE_MAX: usize = FILES_MAX / FILE_SHARES as usize;
/// Files that one message brings.
pub const FILES_PER_MESSAGE_MAX: usize = 10;
/// Files of an account that are in no message yet.
pub const UPLOADS_MAX: usize = 100;
/// Of all that fits, one account may have one part of so many.
pub const FILE_SHARES: u64 = 4;
/// Bytes of a file, until an admin says otherwise.
pub const FILE_BYTES_DEFAULT: u64 = 25 << 20;
/// The most that an admin can say.
pub const FILE_BYTES_MAX: u64 = 100 << 20;
/// Bytes of all files, until an admin says otherwise.
pub const ALL_FILES_BYTES_DEFAULT: u64 = 10 << 30;
/// The most that an admin can say.
pub const ALL_FILES_BYTES_MAX: u64 = 50 << 30;
/// Remembered requests of an account.
pub const REQUESTS_MAX: usize = 65_536;
/// Requests of one account that one entry may drop from memory because they are too old.
pub const SWEPT_REQUESTS_MAX: usize = 16;
/// Only one in this many entries drops old requests, since accounts last seen long ago have to be read from memory
/// for it.
pub const SWEEP_EVERY: u64 = 8;
/// The team's own emoji.
pub const TEAM_EMOJI_MAX: usize = 1_000;
/// Custom emoji that one account added: its share of [`TEAM_EMOJI_MAX`]. Owners are exempt.
pub const EMOJI_PER_ACCOUNT_MAX: usize = 500;
/// Items of the longest page.
pub const PAGE_MAX: usize = 200;
/// Items of a page when the reader asks for no number.
pub const PAGE_DEFAULT: usize = 50;
/// Names looked at for one page of a listing by pattern.
pub const NAMES_SCANNED_MAX: usize = 10_000;

/// A session ends this long after its last use.
pub const SESSION_LIFETIME_US: u64 = 30 * DAY_US;
/// An access token ends this long after it was asked for, or with its session if that is earlier.
pub const ACCESS_TOKEN_LIFETIME_US: u64 = 600 * SECOND_US;
/// The shortest life of an invitation.
pub const INVITE_LIFETIME_US_MIN: u64 = 60 * SECOND_US;
/// The longest life of an invitation.
pub const INVITE_LIFETIME_US_MAX: u64 = 365 * DAY_US;
/// A link to a new password ends this long after it was made.
pub const RESET_LIFETIME_US: u64 = DAY_US;
/// An outcome is remembered until its request id is this old.
pub const REQUEST_REMEMBERED_US: u64 = DAY_US;
/// A request id may be this far ahead of log time, and further while the clocks are behind that.
pub const REQUEST_AHEAD_US_MAX: u64 = 10 * SECOND_US;
/// The feature level from which on the clocks judge a request id, and not log time.
pub const CLOCKS_LEVEL: u16 = 2;
/// The feature level from which on a team is looked after: invitations, roles, names to show, running channels.
pub const TEAM_LEVEL: u16 = 4;
/// The feature level from which on people do more with messages than write them: reactions, mentions,
/// threads, pins.
pub const TALK_LEVEL: u16 = 5;
/// The feature level from which on messages bring files, people have pictures and the team its own emoji.
pub const FILES_LEVEL: u16 = 6;
/// The feature level of release 0.3.0. It adds channel deletion and per-account quotas, and revokes links together
/// with the permission behind them.
pub const ACCESS_LEVEL: u16 = 7;
/// The newest feature level, and so the one that a node of this build understands.
pub const NEWEST_LEVEL: u16 = ACCESS_LEVEL;
/// A file that no message brings is gone after this time.
pub const UPLOAD_LIFETIME_US: u64 = DAY_US;
/// Files that one entry removes for their age.
pub const TICK_FILES_MAX: usize = 256;
/// The shortest time for which messages are kept.
pub const RETENTION_US_MIN: u64 = 5 * SECOND_US;
/// The longest time that can be said: beyond it, for ever.
pub const RETENTION_US_MAX: u64 = 36_500 * DAY_US;
/// Messages that one entry deletes for their age.
pub const TICK_MESSAGES_MAX: usize = 1_024;
/// How soon a text that nobody can read must be gone from all files; an owner may change that.
pub const ERASE_WITHIN_US_DEFAULT: u64 = DAY_US;
/// The shortest such time.
pub const ERASE_WITHIN_US_MIN: u64 = 5 * SECOND_US;
/// The longest such time.
pub const ERASE_WITHIN_US_MAX: u64 = 365 * DAY_US;
/// The last moment of the year 9999: no stamp counts for more, so that every time can be written.
pub const STAMP_US_MAX: u64 = 253_402_300_799_999_999;

const _: () = assert!(
    TEXT_BYTES_MAX + MENTIONS_MAX * 10 + 1024 <= COMMAND_BYTES_MAX,
    "the longest message fits a command, with its names, ids and mentions"
);
const _: () = assert!(
    NAME_BYTES_MAX + PASSWORD_HASH_BYTES_MAX + 1024 <= COMMAND_BYTES_MAX,
    "the longest registration fits a command"
);
const _: () = assert!(ACCOUNTS_MAX <= u32::MAX as usize, "a message names its author in 32 bits");
const _: () =
    assert!(SWEPT_REQUESTS_MAX as u64 >= 2 * SWEEP_EVERY, "more is forgotten than entries bring");
const _: () = assert!(MEMBERS_MAX <= TOMBSTONE_MEMBERS_MAX, "the newest tombstone is complete");
const _: () = assert!(PAGE_DEFAULT <= PAGE_MAX, "the default page is allowed");
const _: () =
    assert!(REQUEST_AHEAD_US_MAX < REQUEST_REMEMBERED_US, "ids are remembered for a while");
const _: () = assert!(
    STAMP_US_MAX + SESSION_LIFETIME_US + ERASE_WITHIN_US_MAX < u64::MAX / 2,
    "no sum of times overflows, for longer than any log lives"
);
const _: () = assert!(NAME_BYTES_MAX <= GLOB_BYTES_MAX, "a name is a pattern");

/// Fold the case of a name as a person writes it, and judge it.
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

/// Is this a name, with its case folded?
#[must_use]
pub fn is_name(text: &str) -> bool {
    let alphanumeric = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit();
    let allowed = |byte: u8| alphanumeric(byte) || matches!(byte, b'.' | b'_' | b'-');
    text.len() <= NAME_BYTES_MAX
        && text.bytes().next().is_some_and(alphanumeric)
        && text.bytes().all(allowed)
}

/// Does this name, with its case folded, call everybody in a conversation?
#[must_use]
pub fn is_everyone(name: &str) -> bool {
    matches!(name, "all" | "here" | "channel" | "everyone")
}

/// Judge a password; it is hashed outside.
///
/// # Errors
/// [`Rejection::PasswordInvalid`].
pub fn password(text: &str) -> Result<(), Rejection> {
    // Count only as far as it matters.
    let chars = text.chars().take(PASSWORD_CHARS_MAX + 1).count();
    if (PASSWORD_CHARS_MIN..=PASSWORD_CHARS_MAX).contains(&chars) {
        Ok(())
    } else {
        Err(Rejection::PasswordInvalid)
    }
}

/// Judge a message's text.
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
    if has_byte(text, may_be_control)
        && text.chars().any(|c| c.is_control() && c != '\n' && c != '\t')
    {
        return Err(Rejection::TextControl);
    }
    Ok(())
}

/// Is one of the text's bytes wanted? The search never ends early, so the processor looks at many bytes at once.
pub(crate) fn has_byte(text: &str, is_wanted: impl Fn(u8) -> bool) -> bool {
    text.bytes().fold(0, |found, byte| found | u8::from(is_wanted(byte))) != 0
}

/// Judge the text of a message that brings files: it may be empty.
///
/// # Errors
/// As [`text`].
pub fn caption(caption: &str) -> Result<(), Rejection> {
    if caption.is_empty() { Ok(()) } else { text(caption) }
}

/// Judge how a file is described: its name is one line that leads to no folder, its type as in MIME.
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

/// Is this a type as in MIME, without parameters?
#[must_use]
pub fn is_file_kind(kind: &str) -> bool {
    let is_token = |part: &str| {
        let allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"!#$&-^_.+".contains(&byte);
        !part.is_empty() && part.bytes().all(allowed)
    };
    kind.len() <= FILE_KIND_BYTES_MAX
        && kind.split_once('/').is_some_and(|(of, what)| is_token(of) && is_token(what))
}

/// Judge how large files may be, and for how long they are kept.
///
/// # Errors
/// [`Rejection::FileLimitsInvalid`].
pub fn file_limits(limits: &SetFileLimits) -> Result<(), Rejection> {
    let is_fair = limits.file_bytes.is_none_or(|bytes| bytes <= FILE_BYTES_MAX)
        && limits.all_bytes.is_none_or(|bytes| bytes <= ALL_FILES_BYTES_MAX)
        && match limits.keep {
            Some(KeepFiles::For { within_us }) => retention(within_us).is_ok(),
            Some(KeepFiles::AsMessages) | None => true,
        };
    if is_fair { Ok(()) } else { Err(Rejection::FileLimitsInvalid) }
}

/// Judge a channel's topic: one line, or empty.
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

/// Judge what people call an account: one line, or empty.
///
/// # Errors
/// [`Rejection::ProfileInvalid`].
pub fn display_name(text: &str) -> Result<(), Rejection> {
    line(text, DISPLAY_NAME_BYTES_MAX)
}

/// Judge what somebody is up to: one line, or empty.
///
/// # Errors
/// [`Rejection::ProfileInvalid`].
pub fn status(status: &Status) -> Result<(), Rejection> {
    let has_fair_end = status.until_us.is_none_or(|until_us| until_us <= STAMP_US_MAX);
    if has_fair_end { line(&status.text, STATUS_BYTES_MAX) } else { Err(Rejection::ProfileInvalid) }
}

/// Spaces around it would let two look alike.
fn line(text: &str, bytes_max: usize) -> Result<(), Rejection> {
    let is_line = text.len() <= bytes_max && !text.chars().any(char::is_control);
    if is_line && text.trim() == text { Ok(()) } else { Err(Rejection::ProfileInvalid) }
}

/// Judge what somebody keeps for their own devices.
///
/// # Errors
/// [`Rejection::PreferenceInvalid`].
pub fn preference(key: &str, value: &str) -> Result<(), Rejection> {
    let is_key = (1..=PREFERENCE_KEY_BYTES_MAX).contains(&key.len())
        && key.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"._-:".contains(&byte));
    let is_value = value.len() <= PREFERENCE_BYTES_MAX && !value.chars().any(char::is_control);
    if is_key && is_value { Ok(()) } else { Err(Rejection::PreferenceInvalid) }
}

/// Judge what somebody reacts with. Which characters make an emoji is for nodes to say, by
/// [`plain::emoji`](crate::plain::emoji): there will be more.
///
/// # Errors
/// [`Rejection::EmojiInvalid`].
pub fn emoji(text: &str) -> Result<(), Rejection> {
    let is_word = |c: char| c.is_control() || c.is_whitespace() || c.is_ascii_alphabetic();
    let is_fair = (1..=EMOJI_BYTES_MAX).contains(&text.len()) && !text.contains(is_word);
    if is_fair { Ok(()) } else { Err(Rejection::EmojiInvalid) }
}

/// The name in `:name:`, by which texts and reactions have an emoji of the team.
#[must_use]
pub fn team_emoji(text: &str) -> Option<&str> {
    text.strip_prefix(':')?.strip_suffix(':').filter(|name| is_name(name))
}

/// Judge what may stand as a reaction: an [`emoji`], or one of the team, which may be gone by now.
///
/// # Errors
/// [`Rejection::EmojiInvalid`].
pub fn reaction(text: &str) -> Result<(), Rejection> {
    if team_emoji(text).is_some() { Ok(()) } else { emoji(text) }
}

/// Judge for how many and for how long an invitation is.
///
/// # Errors
/// [`Rejection::InviteInvalid`].
pub fn invite(uses: u32, lifetime_us: u64) -> Result<(), Rejection> {
    let is_fair = (1..=INVITE_USES_MAX).contains(&uses)
        && (INVITE_LIFETIME_US_MIN..=INVITE_LIFETIME_US_MAX).contains(&lifetime_us);
    if is_fair { Ok(()) } else { Err(Rejection::InviteInvalid) }
}

/// Judge for how long messages are kept.
///
/// # Errors
/// [`Rejection::RetentionInvalid`].
pub fn retention(within_us: u64) -> Result<(), Rejection> {
    let is_fair = (RETENTION_US_MIN..=RETENTION_US_MAX).contains(&within_us);
    if is_fair { Ok(()) } else { Err(Rejection::RetentionInvalid) }
}

/// Judge how soon dead texts must be gone.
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

/// Judge the limit of a page.
///
/// # Errors
/// [`Rejection::LimitInvalid`].
pub fn page(limit: usize) -> Result<usize, Rejection> {
    if (1..=PAGE_MAX).contains(&limit) { Ok(limit) } else { Err(Rejection::LimitInvalid) }
}

/// Is this something that a password verifier could have made?
pub(crate) fn is_password_hash(text: &str) -> bool {
    text.len() <= PASSWORD_HASH_BYTES_MAX
        && text.starts_with('$')
        && text.bytes().all(|byte| byte.is_ascii_graphic())
}
