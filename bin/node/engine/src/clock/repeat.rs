//! The times of a repeating reminder, from the host's time zone data.

use chat::scheduled::{Every, Repeat};
use jiff::{Timestamp, ToSpan as _, civil::Weekday, tz::TimeZone};

/// Whether this host knows the time zone with this name.
pub(crate) fn is_known_zone(name: &str) -> bool {
    TimeZone::get(name).is_ok_and(|zone| !zone.is_unknown())
}

/// Returns the first time after `after_us` at which a reminder comes again. `first_us` is the time that its author chose.
pub(crate) fn next_us(
    Repeat { every, zone }: &Repeat,
    first_us: u64,
    after_us: u64,
) -> Option<u64> {
    let zone = TimeZone::get(zone).unwrap_or_else(|_unknown| {
        tracing::warn!(
            zone,
            "a reminder repeats in UTC, because its time zone is unknown here: install tzdata"
        );
        TimeZone::UTC
    });
    let time = |us| Timestamp::from_microsecond(i64::try_from(us).ok()?).ok();
    next_time(*every, &zone, time(first_us)?, time(after_us)?)?.as_microsecond().try_into().ok()
}

/// A time that a clock change skips moves forward by that change. Of one that it repeats, only the first counts.
fn next_time(
    every: Every,
    zone: &TimeZone,
    first: Timestamp,
    after: Timestamp,
) -> Option<Timestamp> {
    let first = zone.to_datetime(first);
    let days = zone.to_datetime(after).date().series(1.day()).take(8).filter(|day| match every {
        Every::Day => true,
        Every::Weekday => !matches!(day.weekday(), Weekday::Saturday | Weekday::Sunday),
        Every::Week => day.weekday() == first.weekday(),
    });
    days.filter_map(|day| zone.to_timestamp(day.to_datetime(first.time())).ok())
        .find(|time| *time > after)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reminder_keeps_its_local_time_through_clock_changes() {
        let berlin = TimeZone::posix("CET-1CEST,M3.5.0,M10.5.0/3").unwrap();
        let time = |text: &str| format!("2027-{text}Z").parse::<Timestamp>().unwrap();
        for (every, first, following) in [
            (Every::Day, "03-27T08:00", ["03-28T07:00", "03-29T07:00"]),
            (Every::Day, "03-27T01:30", ["03-28T01:30", "03-29T00:30"]),
            (Every::Day, "10-30T00:30", ["10-31T00:30", "11-01T01:30"]),
            (Every::Weekday, "03-25T23:30", ["03-28T22:30", "03-29T22:30"]),
            (Every::Week, "10-22T13:00", ["10-29T13:00", "11-05T14:00"]),
        ] {
            let next = |after| next_time(every, &berlin, time(first), after).unwrap();
            let second = next(time(first));
            assert_eq!([second, next(second)], following.map(time), "{every:?} from {first}");
        }
        let after_an_outage =
            next_time(Every::Week, &berlin, time("01-04T08:00"), time("07-01T00:00"));
        assert_eq!(after_an_outage, Some(time("07-05T07:00")));
    }
}
