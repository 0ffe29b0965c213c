//! Value parsers for names, durations and sizes.

use std::time::Duration;

use chat::normalize;
use serde::Serialize;

use crate::{ClientError, parse_name};

const TIMEOUT_MAX: Duration = Duration::from_secs(3600);

/// A username; a leading `@` is allowed.
#[derive(Clone, Debug)]
pub(crate) struct Name(pub(crate) String);

impl std::str::FromStr for Name {
    type Err = ClientError;

    fn from_str(text: &str) -> Result<Self, ClientError> {
        parse_name(normalize::name(text, '@')).map(Self)
    }
}

/// A channel name; a leading `#` is allowed.
#[derive(Clone, Debug)]
pub(crate) struct ChannelName(pub(crate) String);

impl std::str::FromStr for ChannelName {
    type Err = ClientError;

    fn from_str(text: &str) -> Result<Self, ClientError> {
        parse_name(normalize::name(text, '#')).map(Self)
    }
}

/// The name of a slash command; a leading `/` is allowed.
#[derive(Clone, Debug)]
pub(crate) struct CommandName(pub(crate) String);

impl std::str::FromStr for CommandName {
    type Err = ClientError;

    fn from_str(text: &str) -> Result<Self, ClientError> {
        parse_name(normalize::name(text, '/')).map(Self)
    }
}

/// Parses a duration such as `500ms`, `10s` or `2m`.
pub(crate) fn duration(text: &str) -> Result<Duration, String> {
    let allowed = || format!("{text:?} is not a duration from 1ms to 1h, such as 500ms, 10s or 2m");
    let span: jiff::SignedDuration = text.parse().map_err(|_invalid| allowed())?;
    let time = Duration::try_from(span).map_err(|_negative| allowed())?;
    if time.is_zero() || time > TIMEOUT_MAX { Err(allowed()) } else { Ok(time) }
}

/// Parses a duration such as `90s`, `12h` or `7d` into whole seconds.
pub(crate) fn whole_seconds(text: &str) -> Result<u64, String> {
    let wrong = || format!("{text:?} is not a duration in whole seconds, such as 90s, 12h or 7d");
    let span: jiff::Span = text.parse().map_err(|_invalid| wrong())?;
    let time = span.to_duration(jiff::SpanRelativeTo::days_are_24_hours());
    let time = time.map_err(|_months| wrong())?;
    let whole = (time.subsec_nanos() == 0).then_some(time.as_secs());
    whole.and_then(|seconds| u64::try_from(seconds).ok()).ok_or_else(wrong)
}

/// Parses a size such as `500KiB` or `1.5 GB`; a bare number is in bytes. As in the output, a KB has 1,024 bytes.
pub(crate) fn size(text: &str) -> Result<u64, String> {
    let (number, unit) = text.split_at(text.find(char::is_alphabetic).unwrap_or(text.len()));
    let (whole, fraction) = number.trim().split_once('.').unwrap_or_else(|| (number.trim(), ""));
    let parse = || {
        let shift = match unit.to_ascii_lowercase().as_str() {
            "" | "b" | "bytes" if fraction.is_empty() => 0,
            "kb" | "kib" => 10,
            "mb" | "mib" => 20,
            "gb" | "gib" => 30,
            "tb" | "tib" => 40,
            _ => return None,
        };
        let scaled = format!("{whole}{fraction}").parse::<u64>().ok()?.checked_mul(1 << shift)?;
        Some(scaled / 10_u64.checked_pow(u32::try_from(fraction.len()).ok()?)?)
    };
    parse().ok_or_else(|| format!("{text:?} is not a size, such as 500KB, 25MB or 1.5GB"))
}

/// A retention period in the API's format: seconds, `forever` or `default`.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct RetentionPeriod(pub(crate) String);

impl RetentionPeriod {
    pub(crate) fn may_delete(&self) -> bool {
        self.0 != "forever"
    }
}

impl std::str::FromStr for RetentionPeriod {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        match text {
            "forever" | "default" => Ok(Self(text.to_owned())),
            time => Ok(Self(whole_seconds(time)?.to_string())),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_printed_size_is_accepted() {
        for bytes in [7, 1_536, 100 << 20, 3 << 29] {
            assert_eq!(size(&crate::output::format_size(bytes)), Ok(bytes));
        }
        assert_eq!((size("100MB"), size("100MiB")), (Ok(100 << 20), Ok(100 << 20)));
    }

    #[test]
    fn long_durations_are_whole_seconds() {
        let times =
            [("5s", 5), ("90m", 5400), ("1h 30m", 5400), ("7d", 604_800), ("2w", 1_209_600)];
        for (text, seconds) in times {
            assert_eq!(whole_seconds(text), Ok(seconds), "{text}");
        }
        for wrong in ["", "5", "-1s", "1500ms", "a day", "1 month"] {
            assert!(whole_seconds(wrong).is_err(), "{wrong:?}");
        }
    }

    #[test]
    fn sizes_accept_binary_units_or_bytes() {
        let sizes = [
            ("7", 7),
            ("500KiB", 500 << 10),
            ("25 MiB", 25 << 20),
            ("10GiB", 10 << 30),
            ("4TB", 4 << 40),
        ];
        for (text, bytes) in sizes {
            assert_eq!(size(text), Ok(bytes), "{text}");
        }
        for wrong in ["", "MiB", "-1", "1.5", "1,5MB", "1PB", "99999999999GiB"] {
            assert!(size(wrong).is_err(), "{wrong:?}");
        }
    }

    #[test]
    fn durations_are_range_checked() {
        assert_eq!(duration("10s"), Ok(Duration::from_secs(10)));
        assert_eq!(duration("1h"), Ok(TIMEOUT_MAX));
        for wrong in ["", "0s", "-1s", "3601s", "ten"] {
            assert!(duration(wrong).is_err(), "{wrong:?}");
        }
    }
}
