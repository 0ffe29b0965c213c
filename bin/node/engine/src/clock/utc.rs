//! UTC formatting and parsing (RFC 3339).

use std::borrow::Cow;

use jiff::{
    Timestamp,
    fmt::{
        rfc2822,
        temporal::{DateTimePrinter, Pieces},
    },
    tz::Offset,
};

const DAY_S: i64 = 86_400;
/// The first second of the year 0. RFC 3339 has no negative years.
const FIRST_S: i64 = -62_167_219_200;

/// Formats seconds since 1970 as `2026-01-31` and `12:00:00`. `None` unless the year has four digits.
pub fn date_and_time(seconds: i64) -> Option<(String, String)> {
    let time = Offset::UTC.to_datetime(timestamp(seconds)?);
    Some((time.date().to_string(), time.time().to_string()))
}

/// Formats seconds since 1970 as RFC 3339. `None` unless the year has four digits.
pub fn rfc3339_seconds(seconds: i64) -> Option<String> {
    timestamp(seconds).map(|time| time.to_string())
}

fn timestamp(seconds: i64) -> Option<Timestamp> {
    Timestamp::from_second(seconds).ok().filter(|_| seconds >= FIRST_S)
}

/// Formats microseconds since 1970 as RFC 3339. A time after the year 9999 is shown as the latest supported time.
pub fn rfc3339(time_us: u64) -> String {
    const PRINTER: DateTimePrinter = DateTimePrinter::new().precision(Some(6));
    let time = i64::try_from(time_us).ok().and_then(|us| Timestamp::from_microsecond(us).ok());
    PRINTER.timestamp_to_string(&time.unwrap_or(Timestamp::MAX))
}

/// Parses an RFC 3339 time with any offset into microseconds since 1970. Returns `None` for an invalid time and for
/// one before 1970.
pub fn from_rfc3339(text: &str) -> Option<u64> {
    let text = without_excess_digits(text);
    let pieces = Pieces::parse(&*text).ok()?;
    // jiff accepts offsets up to 25:59:59, RFC 3339 up to 23:59.
    let offset = pieces.to_numeric_offset().filter(|it| i64::from(it.seconds()).abs() < DAY_S)?;
    let time = offset.to_timestamp(pieces.date().to_datetime(pieces.time()?)).ok()?;
    u64::try_from(time.as_nanosecond().div_euclid(1_000)).ok()
}

/// Parses a timestamp, or a date as midnight UTC, into microseconds.
pub(crate) fn from_date_or_rfc3339(text: &str) -> Option<u64> {
    from_rfc3339(text).or_else(|| from_rfc3339(&format!("{text}T00:00:00Z")))
}

/// Truncates the fraction of a second to nanoseconds: RFC 3339 allows any number of digits, jiff nine.
fn without_excess_digits(text: &str) -> Cow<'_, str> {
    let Some((whole, rest)) = text.split_once('.') else { return text.into() };
    let (digits, offset) = rest.split_at(rest.bytes().take_while(u8::is_ascii_digit).count());
    format!("{whole}.{digits:.9}{offset}").into()
}

/// Formats a time for an HTTP header, as in RFC 9110.
pub fn http_date(time_us: u64) -> Option<String> {
    let time = Timestamp::from_microsecond(i64::try_from(time_us).ok()?).ok()?;
    rfc2822::DateTimePrinter::new().timestamp_to_rfc9110_string(&time).ok()
}

/// Parses a `Retry-After` header, which is a number of seconds or an HTTP date, into seconds from now.
#[must_use]
pub fn parse_retry_after(value: &str, now_s: u64) -> Option<u64> {
    value.parse().ok().or_else(|| {
        let until = rfc2822::DateTimeParser::new().parse_timestamp(value).ok()?;
        u64::try_from(until.as_second()).ok()?.checked_sub(now_s)
    })
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn formatting_and_parsing_round_trip(time_us in 0..=253_402_207_200_999_999_u64) {
            prop_assert_eq!(from_rfc3339(&rfc3339(time_us)), Some(time_us));
        }

        #[test]
        fn parsing_agrees_with_jiff(
            text in "20[0-9]{2}-[01][0-9]-[0-3][0-9]T[0-2][0-9]:[0-6][0-9]:[0-5][0-9](\\.[0-9]{1,6})?(Z|[+-]0[0-9]:[0-5]0)",
        ) {
            let expected = text.parse::<Timestamp>().ok().map(Timestamp::as_microsecond);
            let read = from_rfc3339(&text).map(|time_us| i64::try_from(time_us).unwrap());
            prop_assert_eq!(read, expected, "{}", text);
        }
    }

    #[test]
    fn invalid_times_are_rejected() {
        for text in [
            "",
            "2026-12-24",
            "2026-12-24T10:00",
            "2026-12-24T10:00:00",
            "2026-12-24T10:00:00.Z",
            "2026-12-24 10:00:00Z\u{e4}",
            "1969-12-31T23:59:59Z",
            "\u{e4}026-12-24T10:00:00Z",
        ] {
            assert_eq!(from_rfc3339(text), None, "{text}");
        }
    }

    #[test]
    fn out_of_range_fields_are_rejected() {
        for time in [
            "12:00:00+99:99",
            "12:00:00+24:00",
            "12:00:00-24:00",
            "12:00:00+01:60",
            "12:00:00.+5Z",
            "12:00:00.123456xyzZ",
            "24:00:00Z",
        ] {
            assert_eq!(from_rfc3339(&format!("2026-01-31T{time}")), None, "{time}");
        }
        assert_eq!(from_rfc3339("2026-02-30T12:00:00Z"), None);
        assert_eq!(from_rfc3339("1969-12-31T23:59:59.9999999Z"), None);
    }

    #[test]
    fn every_form_of_rfc_3339_is_accepted() {
        for (text, time_us) in [
            ("1970-01-01t00:00:01z", 1_000_000),
            ("1970-01-01 00:00:01-00:00", 1_000_000),
            ("1970-01-01T23:59:00+23:59", 0),
            ("1970-01-01T00:00:00.123456789999Z", 123_456),
            ("1970-01-01T00:00:60Z", 59_000_000),
        ] {
            assert_eq!(from_rfc3339(text), Some(time_us), "{text}");
        }
    }

    #[test]
    fn times_have_a_fixed_width() {
        assert_eq!(rfc3339(0), "1970-01-01T00:00:00.000000Z");
        assert_eq!(rfc3339(1_709_208_000_120_000), "2024-02-29T12:00:00.120000Z");
        assert_eq!(rfc3339_seconds(FIRST_S).unwrap(), "0000-01-01T00:00:00Z");
        assert_eq!(date_and_time(61).unwrap(), ("1970-01-01".to_owned(), "00:01:01".to_owned()));
    }

    #[test]
    fn years_beyond_four_digits_are_not_formatted() {
        for seconds in [i64::MIN, FIRST_S - 1, 253_402_207_201, i64::MAX] {
            assert_eq!(rfc3339_seconds(seconds), None, "{seconds}");
        }
        for time_us in [253_402_207_200_999_999, 253_402_207_201_000_000, u64::MAX] {
            assert_eq!(rfc3339(time_us), "9999-12-30T22:00:00.999999Z");
        }
    }
}
