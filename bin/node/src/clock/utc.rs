//! UTC formatting and parsing (RFC 3339).

use std::borrow::Cow;

use jiff::{
    Timestamp,
    fmt::{rfc2822, temporal::Pieces},
};

/// The last second that is shown: in every time zone its year still has four digits.
const LAST_S: i64 = 253_402_207_200;
const DAY_S: i64 = 86_400;
/// Days from 1 March of the year 0, with which a count of days begins best, to 1970.
const DAYS_TO_1970: i64 = 719_468;
/// The calendar repeats itself after 400 years.
const DAYS_OF_400_YEARS: i64 = 146_097;

/// Formats seconds since 1970 as `2026-01-31` and `12:00:00`. `None` unless the year has four digits.
pub(crate) fn day_and_time(seconds: i64) -> Option<(String, String)> {
    let text = without_zone(seconds)?;
    let (day, time) = text.split_once('T')?;
    Some((day.to_owned(), time.to_owned()))
}

/// `2026-01-31T12:00:00`. Every message that is shown has such a time, so it is written digit by digit.
fn without_zone(seconds: i64) -> Option<String> {
    if seconds > LAST_S {
        return None;
    }
    let (days, second) = (seconds.div_euclid(DAY_S) + DAYS_TO_1970, seconds.rem_euclid(DAY_S));
    let (round, day) = (days.div_euclid(DAYS_OF_400_YEARS), days.rem_euclid(DAYS_OF_400_YEARS));
    // The leap days before this day do not count: one every 4 years, but not every 100, but every 400.
    let year = (day - day / 1_460 + day / 36_524 - day / 146_096) / 365;
    let day = day - (365 * year + year / 4 - year / 100);
    // A year that begins with March has 153 days in each five months, but for its last one.
    let month = (5 * day + 2) / 153;
    let day = day - (153 * month + 2) / 5 + 1;
    let (year, month) = if month < 10 { (year, month + 3) } else { (year + 1, month - 9) };
    let year = u64::try_from(year + 400 * round).ok()?;
    let mut text = String::with_capacity("2026-01-31T12:00:00.123456Z".len());
    put(&mut text, year, 1_000);
    let parts = [
        ('-', month),
        ('-', day),
        ('T', second / 3_600),
        (':', second / 60 % 60),
        (':', second % 60),
    ];
    for (mark, part) in parts {
        text.push(mark);
        put(&mut text, part.unsigned_abs(), 10);
    }
    Some(text)
}

/// Write a number with as many digits as `unit` has.
fn put(text: &mut String, number: u64, mut unit: u64) {
    while unit > 0 {
        text.push(char::from(b'0' + u8::try_from(number / unit % 10).unwrap_or_default()));
        unit /= 10;
    }
}

/// The time as RFC 3339 writes it, to the second.
pub(crate) fn to_the_second(seconds: i64) -> Option<String> {
    without_zone(seconds).map(|text| text + "Z")
}

/// A time of the log or of a clock, as RFC 3339 writes it, with microseconds. A time that is too late to be shown
/// counts as the latest that can be.
pub(crate) fn rfc3339(time_us: u64) -> String {
    let seconds = i64::try_from(time_us / 1_000_000).unwrap_or(i64::MAX);
    let Some(mut text) = without_zone(seconds) else {
        return "9999-12-30T22:00:00.999999Z".to_owned();
    };
    text.push('.');
    put(&mut text, time_us % 1_000_000, 100_000);
    text.push('Z');
    text
}

/// Parses an RFC 3339 time with any offset into microseconds since 1970. Returns `None` for an invalid time and for
/// one before 1970.
pub(crate) fn from_rfc3339(text: &str) -> Option<u64> {
    let text = without_excess_digits(text);
    let pieces = Pieces::parse(&*text).ok()?;
    // jiff accepts offsets up to 25:59:59, RFC 3339 up to 23:59.
    let offset = pieces.to_numeric_offset().filter(|it| i64::from(it.seconds()).abs() < DAY_S)?;
    let time = offset.to_timestamp(pieces.date().to_datetime(pieces.time()?)).ok()?;
    u64::try_from(time.as_nanosecond().div_euclid(1_000)).ok()
}

/// Truncates the fraction of a second to nanoseconds: RFC 3339 allows any number of digits, jiff nine.
fn without_excess_digits(text: &str) -> Cow<'_, str> {
    let Some((whole, rest)) = text.split_once('.') else { return text.into() };
    let (digits, offset) = rest.split_at(rest.bytes().take_while(u8::is_ascii_digit).count());
    format!("{whole}.{digits:.9}{offset}").into()
}

/// Formats a time for an HTTP header, as in RFC 9110.
pub(crate) fn http_date(time_us: u64) -> Option<String> {
    let time = Timestamp::from_microsecond(i64::try_from(time_us).ok()?).ok()?;
    rfc2822::DateTimePrinter::new().timestamp_to_rfc9110_string(&time).ok()
}

#[cfg(test)]
mod tests {
    use jiff::fmt::temporal::DateTimePrinter;
    use proptest::prelude::*;

    use super::*;

    /// The first second of the year 0.
    const FIRST_S: i64 = -62_167_219_200;

    fn expected_us(time_us: u64) -> String {
        let time = i64::try_from(time_us).ok().and_then(|us| Timestamp::from_microsecond(us).ok());
        let printer = DateTimePrinter::new().precision(Some(6));
        printer.timestamp_to_string(&time.unwrap_or(Timestamp::MAX))
    }

    proptest! {
        #[test]
        fn seconds_are_formatted_as_by_jiff(seconds in FIRST_S..=LAST_S) {
            let expected = Timestamp::from_second(seconds).unwrap().to_string();
            prop_assert_eq!(to_the_second(seconds), Some(expected));
        }

        #[test]
        fn microseconds_are_formatted_as_by_jiff(
            time_us in prop_oneof![0..=253_402_207_200_999_999_u64, any::<u64>()]
        ) {
            prop_assert_eq!(rfc3339(time_us), expected_us(time_us));
        }
    }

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
    fn every_day_of_400_years_is_formatted_as_by_jiff() {
        for day in 0..DAYS_OF_400_YEARS {
            let seconds = FIRST_S + 1_600 * 365 * DAY_S + day * DAY_S;
            let expected = Timestamp::from_second(seconds).unwrap().to_string();
            assert_eq!(to_the_second(seconds), Some(expected));
        }
    }

    #[test]
    fn years_beyond_four_digits_are_not_formatted() {
        for seconds in [i64::MIN, FIRST_S - 1, LAST_S + 1, i64::MAX] {
            assert_eq!(to_the_second(seconds), None, "{seconds}");
        }
        for time_us in [0, 253_402_207_200_999_999, 253_402_207_201_000_000, u64::MAX] {
            assert_eq!(rfc3339(time_us), expected_us(time_us));
        }
    }
}
