//! The preferences `quiet` and `quiet:<day>`, read as the web client's `kept.js` reads them, and the clock changes that
//! its `clock_change.js` writes.

use chat::{AccountId, State, limits::SECOND_US};

const MINUTES_PER_DAY: i128 = 24 * 60;
/// The days of the week, from 1970-01-01.
const DAYS: [&str; 7] = ["thu", "fri", "sat", "sun", "mon", "tue", "wed"];

/// Whether the account has paused its notifications, or is in its quiet hours. A day's own hours replace the daily
/// ones from midnight to midnight.
#[must_use]
pub fn is_quiet(state: &State, account: AccountId, now_us: u64, utc_offset_minutes: i16) -> bool {
    let change = |offset| state.preference(account, format!("clock-change:{offset}"));
    let utc_offset_minutes = current_offset(utc_offset_minutes, now_us, change);
    let day = local_minutes(now_us, utc_offset_minutes).div_euclid(MINUTES_PER_DAY).rem_euclid(7);
    let keys =
        [format!("quiet:{}", DAYS[usize::try_from(day).unwrap_or_default()]), "quiet".to_owned()];
    let hours =
        keys.into_iter().find_map(|key| state.preference(account, key)).and_then(QuietHours::parse);
    state.paused_until_us(account) > Some(now_us)
        || hours.is_some_and(|it| it.contains(now_us, utc_offset_minutes))
}

/// Follows the clock changes since a device reported its offset. `change` returns the preference for an offset, such as
/// `1806195600 120`: the time of the next change in seconds since 1970, and the offset after it.
fn current_offset<'a>(
    mut offset: i16,
    now_us: u64,
    change: impl Fn(i16) -> Option<&'a str>,
) -> i16 {
    let parse = |value: &str| {
        let (seconds, offset) = value.split_once(' ')?;
        Some((seconds.parse::<u64>().ok()?, offset.parse().ok()?))
    };
    let mut since = 0;
    while let Some(next) =
        change(offset).and_then(parse).filter(|(at, _)| since < *at && *at <= now_us / SECOND_US)
    {
        (since, offset) = next;
    }
    offset
}

fn local_minutes(time_us: u64, utc_offset_minutes: i16) -> i128 {
    i128::from(time_us / (60 * SECOND_US)) + i128::from(utc_offset_minutes)
}

/// A daily period without notifications, in minutes after local midnight. It may span midnight.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct QuietHours {
    from: u16,
    to: u16,
}

impl QuietHours {
    /// Parses the value of the `quiet` preference, such as `22:00-07:00`.
    #[must_use]
    pub fn parse(value: &str) -> Option<Self> {
        let (from, to) = value.split_once('-')?;
        Some(Self { from: parse_time(from)?, to: parse_time(to)? })
    }

    /// Whether `time_us`, in microseconds since 1970, is in the period in a zone that is this far east of UTC.
    #[must_use]
    pub fn contains(self, time_us: u64, utc_offset_minutes: i16) -> bool {
        let now = local_minutes(time_us, utc_offset_minutes).rem_euclid(MINUTES_PER_DAY);
        let (from, to) = (i128::from(self.from), i128::from(self.to));
        if from <= to { from <= now && now < to } else { from <= now || now < to }
    }
}

fn parse_time(text: &str) -> Option<u16> {
    let two_digits = |text: &str| match text.as_bytes() {
        [tens @ b'0'..=b'9', ones @ b'0'..=b'9'] => {
            Some(u16::from((tens - b'0') * 10 + (ones - b'0')))
        }
        _ => None,
    };
    let (hours, minutes) = text.split_once(':')?;
    let (hours, minutes) = (two_digits(hours)?, two_digits(minutes)?);
    (hours <= 24 && minutes < 60).then_some(hours * 60 + minutes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quiet_hours_are_in_local_time_and_may_span_midnight() {
        let is_quiet = |value, hour: u64, offset| {
            QuietHours::parse(value).unwrap().contains(hour * 3_600 * SECOND_US, offset)
        };
        assert_eq!(
            [21, 22, 0, 6, 7].map(|hour| is_quiet("22:00-07:00", hour, 0)),
            [false, true, true, true, false]
        );
        assert_eq!(
            [8, 9, 16, 17].map(|hour| is_quiet("09:00-17:00", hour, 0)),
            [false, true, true, false]
        );
        assert!(is_quiet("22:00-23:00", 20, 150) && is_quiet("22:00-23:00", 0, -90));
        assert!(!is_quiet("09:00-09:00", 9, 0));
    }

    #[test]
    fn a_device_follows_the_clock_changes_that_it_has_missed() {
        let change = |offset| {
            [(60, "100 120"), (120, "200 60"), (0, "soon")]
                .into_iter()
                .find(|it| it.0 == offset)
                .map(|it| it.1)
        };
        assert_eq!(
            [99, 100, 199, 200].map(|now| current_offset(60, now * SECOND_US, change)),
            [60, 120, 120, 60]
        );
        assert_eq!(current_offset(0, u64::MAX, change), 0);
    }

    #[test]
    fn invalid_values_are_ignored() {
        for value in
            ["", "22:00", "9:00-17:00", "22:00-07:60", "25:00-07:00", "+1:00-07:00", "22:00-07:00 "]
        {
            assert_eq!(QuietHours::parse(value), None, "{value}");
        }
    }
}
