//! Holdfast's ids and times in Slack's form, as exports and Slack's API have them.

use std::fmt;

use chat::{AccountId, ConversationId, FileId, import::ConversationKind, limits::SECOND_US};
use serde::{Serialize, Serializer};

const DIGITS_MIN: usize = 10;
const FRACTION_DIGITS: usize = 6;

/// An id in Slack's form: a letter for the type, then Holdfast's id.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Id(pub char, pub u64);

impl Id {
    /// The id of an account.
    #[must_use]
    pub const fn user(account: AccountId) -> Self {
        Self('U', account.0)
    }

    /// The second id that Slack gives a bot.
    #[must_use]
    pub const fn bot(account: AccountId) -> Self {
        Self('B', account.0)
    }

    /// The id of a file.
    #[must_use]
    pub const fn file(file: FileId) -> Self {
        Self('F', file.0)
    }

    /// The id of a conversation.
    #[must_use]
    pub const fn conversation(conversation: ConversationId, kind: ConversationKind) -> Self {
        let letter = match kind {
            ConversationKind::Public | ConversationKind::Private => 'C',
            ConversationKind::Group => 'G',
            ConversationKind::Direct => 'D',
        };
        Self(letter, conversation.0)
    }

    /// Returns the number of an id that begins with one of `letters`.
    #[must_use]
    pub fn parse(text: &str, letters: &[char]) -> Option<u64> {
        number(text.strip_prefix(letters).filter(|digits| digits.len() >= DIGITS_MIN)?)
    }
}

impl fmt::Display for Id {
    fn fmt(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(to, "{}{:0DIGITS_MIN$}", self.0, self.1)
    }
}

impl Serialize for Id {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

/// Formats a message's time, which is also its id within the conversation.
#[must_use]
pub fn ts(time_us: u64) -> String {
    format!("{}.{:0FRACTION_DIGITS$}", time_us / SECOND_US, time_us % SECOND_US)
}

/// Parses seconds with an optional fraction, of which digits beyond the microseconds are dropped. A float would not
/// hold all of them.
#[must_use]
pub fn parse_ts(text: &str) -> Option<u64> {
    let (seconds, fraction) = text.split_once('.').unwrap_or((text, ""));
    let padded = format!("{fraction:0<FRACTION_DIGITS$}");
    let (micros, rest) = padded.split_at_checked(FRACTION_DIGITS)?;
    rest.bytes().all(|byte| byte.is_ascii_digit()).then_some(())?;
    number(seconds)?.checked_mul(SECOND_US)?.checked_add(number(micros)?)
}

fn number(digits: &str) -> Option<u64> {
    digits.parse().ok().filter(|_| digits.bytes().all(|byte| byte.is_ascii_digit()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn timestamps_keep_every_microsecond() {
        assert_eq!(ts(1_700_000_000_000_042), "1700000000.000042");
        for (text, time_us) in [
            ("9007199254.740993", Some(9_007_199_254_740_993)),
            ("12", Some(12_000_000)),
            ("12.5", Some(12_500_000)),
            ("12.0000019", Some(12_000_001)),
            ("", None),
            ("+12", None),
            ("1.7e9", None),
            ("1.00000é", None),
            ("18446744073710", None),
        ] {
            assert_eq!(parse_ts(text), time_us, "{text}");
        }
    }
}
