//! `--at` and `--in`: a time in the future, in the user's time zone.

use std::{env, fs};

use clap::Args;
use jiff::{
    Span, Timestamp, ZonedDateTime,
    civil::{Date, DateTime, Time, Weekday, time},
    tz::{AmbiguousOffset, TimeZone},
};

/// The time of day for a date without one.
const MORNING: Time = time(9, 0, 0, 0);

#[derive(Args, Clone, Copy, Debug, Default)]
#[group(id = "when", multiple = false)]
pub(crate) struct When {
    /// A local time such as 14:30, 'tomorrow 9:00' or '2027-03-01 14:30', or an RFC 3339 time
    #[arg(long, value_name = "TIME", value_parser = |text: &str| at(text, &now()))]
    at: Option<Timestamp>,
    /// A duration from now, such as 10m, 2h or 3d
    #[arg(long = "in", value_name = "DURATION", value_parser = |text: &str| after(text, &now()))]
    after: Option<Timestamp>,
}

impl When {
    pub(crate) fn rfc3339(self) -> Option<String> {
        self.at.or(self.after).map(|time| format!("{time:.3}"))
    }

    /// Moves a time on a Saturday or Sunday to the same time on Monday.
    pub(crate) fn on_a_weekday(self, zone: &TimeZone) -> Self {
        let time = self.at.or(self.after).map(|time| time.to_zoned_datetime(zone.clone()));
        let weekend =
            time.filter(|time| matches!(time.weekday(), Weekday::Saturday | Weekday::Sunday));
        let monday = weekend.and_then(|time| time.nth_weekday(1, Weekday::Monday).ok());
        monday.map_or(self, |monday| Self { at: Some(monday.timestamp()), after: None })
    }
}

/// The user's time zone. It is UTC on a host that sets none, and [unknown](TimeZone::unknown) if the one that is set
/// cannot be loaded.
pub(crate) fn zone() -> TimeZone {
    TimeZone::try_system().unwrap_or_else(|_missing| {
        let is_set = env::var_os("TZ").is_some() || fs::symlink_metadata("/etc/localtime").is_ok();
        if is_set { TimeZone::unknown() } else { TimeZone::UTC }
    })
}

pub(crate) fn now() -> ZonedDateTime {
    Timestamp::now().to_zoned_datetime(zone())
}

/// Refuses to interpret a local time in an unknown zone, which would act as UTC.
pub(crate) fn check_zone(zone: &TimeZone) -> Result<(), String> {
    if !zone.is_unknown() {
        return Ok(());
    }
    let setting = env::var_os("TZ").map_or_else(
        || "/etc/localtime".to_owned(),
        |name| format!("TZ={:?}", name.to_string_lossy()),
    );
    Err(format!(
        "the time zone in {setting} is unknown: correct it, install the tzdata package, or give a time with an \
         offset, such as 2027-03-01T14:30:00+01:00"
    ))
}

pub(crate) fn after(text: &str, now: &ZonedDateTime) -> Result<Timestamp, String> {
    let end = text.parse::<Span>().and_then(|span| now.checked_add(span));
    end.map(|end| end.timestamp())
        .map_err(|_invalid| "use a duration such as 10m, 2h or 3d".to_owned())
}

/// Reads a time or a duration. `14:30:00` could be either, and is a time of day like `14:30`.
pub(crate) fn at_or_after(text: &str, now: &ZonedDateTime) -> Result<Timestamp, String> {
    if text.contains(':') { at(text, now) } else { after(text, now).or_else(|_| at(text, now)) }
}

/// A time of day means its next occurrence. Of a time that a clock change repeats, the first one ahead counts.
pub(crate) fn at(text: &str, now: &ZonedDateTime) -> Result<Timestamp, String> {
    if let Ok(exact) = text.parse() {
        return Ok(exact);
    }
    let local = local(text.trim(), now.datetime())
        .ok_or("use a time such as 14:30, 'tomorrow 9:00' or '2027-03-01 14:30'")?;
    check_zone(now.time_zone())?;
    let zoned = now.time_zone().to_ambiguous_timestamp(local);
    if matches!(zoned.offset(), AmbiguousOffset::Gap { .. }) {
        return Err("a clock change skips this time in your time zone".to_owned());
    }
    let is_ahead = zoned.earlier().is_ok_and(|first| first > now.timestamp());
    if is_ahead { zoned.earlier() } else { zoned.later() }.map_err(|error| error.to_string())
}

fn local(text: &str, now: DateTime) -> Option<DateTime> {
    let clock =
        |text| ["%H:%M", "%H:%M:%S"].iter().find_map(|format| Time::strptime(format, text).ok());
    let tomorrow = now.date().tomorrow().ok()?;
    if let Some(time) = clock(text) {
        return Some(if time > now.time() { now.date() } else { tomorrow }.to_datetime(time));
    }
    let (day, time) = text
        .split_once(|c| c == ' ' || (matches!(c, 'T' | 't') && text.starts_with(char::is_numeric)))
        .map_or((text, Some(MORNING)), |(day, time)| (day, clock(time)));
    let date = match day {
        "today" => now.date(),
        "tomorrow" => tomorrow,
        // The parser also accepts a date with a time, and drops the time.
        date => date
            .parse::<Date>()
            .ok()
            .filter(|_| date.bytes().all(|it| it.is_ascii_digit() || it == b'-'))?,
    };
    Some(date.to_datetime(time?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_local_and_follow_clock_changes() {
        let berlin = TimeZone::posix("CET-1CEST,M3.5.0,M10.5.0/3").unwrap();
        let now = "2027-03-27T11:00Z".parse::<Timestamp>().unwrap().to_zoned_datetime(berlin);
        for (text, utc) in [
            ("14:30", "03-27T13:30"),
            ("8:00", "03-28T06:00"),
            ("tomorrow", "03-28T07:00"),
            ("2027-10-31 02:30", "10-31T00:30"),
            ("2027-04-01T10:00-05:00", "04-01T15:00"),
        ] {
            assert_eq!(at(text, &now).unwrap().to_string(), format!("2027-{utc}:00Z"));
        }
        assert_eq!(after("1d", &now).unwrap().to_string(), "2027-03-28T10:00:00Z");
        assert!(at("tomorrow 2:30", &now).unwrap_err().contains("skips"));
        assert_eq!(at_or_after("14:30:00", &now), at("14:30", &now));
        let saturday = When { at: Some(now.timestamp()), after: None };
        assert_eq!(
            saturday.on_a_weekday(now.time_zone()).rfc3339().unwrap(),
            "2027-03-29T10:00:00.000Z"
        );
        for wrong in ["", "25:00", "2027-02-30", "soon", "tomorrow 9"] {
            assert!(at(wrong, &now).unwrap_err().contains("such as"), "{wrong}");
        }
    }

    #[test]
    fn every_combination_of_parts_is_read_exactly_or_refused() {
        let now =
            "2027-02-28T11:00Z".parse::<Timestamp>().unwrap().to_zoned_datetime(TimeZone::UTC);
        let mut understood = 0;
        for day in ["2027-03-01", "20270301", "tomorrow", "Tomorrow", "2027-3-1", "01.03.2027"] {
            for separator in [" ", "T", "t", "  ", "_", ", ", " at "] {
                for clock in
                    ["14:30", "14:30:00", "1430", "14.30", "2:30pm", "2:30 p.m.", "14:30 Uhr"]
                {
                    for zone in ["", "Z", "z", "+00:00", "[UTC]", " UTC"] {
                        let text = [day, separator, clock, zone].concat();
                        let Ok(time) = at(&text, &now) else { continue };
                        assert_eq!(time.to_string(), "2027-03-01T14:30:00Z", "{text}");
                        understood += 1;
                    }
                }
            }
        }
        assert!(understood > 20 && at("2027-03-01t14:30", &now).is_ok());
    }
}
