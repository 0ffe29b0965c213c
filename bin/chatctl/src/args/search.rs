//! Arguments of `chatctl search`.

use clap::Args;
use jiff::{Timestamp, civil::Date, tz::TimeZone};

use super::Name;
use crate::Target;

pub(crate) const SEARCH_HELP: &str = "\
Examples:
 chatctl search lunch
 chatctl search '\"next week\" from:alice in:#general'
 chatctl search budget --in '#finance' --after 2026-01-31

Searches your conversations and all public channels, newest first. A term matches the start of a
word; a term of four or more letters also matches inside a word. Use double quotes for a phrase.";

#[derive(Args, Debug)]
pub(crate) struct SearchArgs {
    /// Search terms, and the filters from:USER, in:TO, before:DATE and after:DATE
    #[arg(required_unless_present_any = ["to", "from", "before", "after"])]
    pub(crate) query: Vec<String>,
    /// Only in this conversation: @user or '#channel'
    #[arg(long = "in", value_name = "TO")]
    pub(crate) to: Option<Target>,
    /// Only messages from this user
    #[arg(long, value_name = "USER")]
    pub(crate) from: Option<Name>,
    /// Only messages sent before this date or time
    #[arg(long, value_name = "DATE", value_parser = moment)]
    pub(crate) before: Option<String>,
    /// Only messages sent on or after this date or time
    #[arg(long, value_name = "DATE", value_parser = moment)]
    pub(crate) after: Option<String>,
    /// Maximum number of results
    #[arg(long, value_name = "N", default_value = "20", value_parser = clap::value_parser!(u64).range(1..))]
    pub(crate) limit: u64,
}

impl SearchArgs {
    /// Returns the query to send, with dates converted to local midnight.
    pub(crate) fn text(&self) -> String {
        let text = self.query.join(" ");
        let words = text.split(' ').map(|word| {
            let (name, day) = word.split_once(':').unwrap_or_default();
            let is_time = ["before", "after"].iter().any(|known| name.eq_ignore_ascii_case(known));
            match first_moment(day).filter(|_| is_time) {
                Some(moment) => format!("{name}:{moment}"),
                None => word.to_owned(),
            }
        });
        words.collect::<Vec<_>>().join(" ")
    }
}

/// Returns local midnight of a date.
fn first_moment(day: &str) -> Option<Timestamp> {
    let day: Date = day.parse().ok().filter(|_| day.len() == "2026-01-31".len())?;
    Some(day.to_zoned(TimeZone::system()).ok()?.timestamp())
}

/// Parses a date like `2026-01-31` or a timestamp like `2026-01-31T12:00:00Z` into RFC 3339.
fn moment(text: &str) -> Result<String, String> {
    let moment = first_moment(text).or_else(|| text.parse().ok());
    moment.map(|moment| moment.to_string()).ok_or_else(|| {
        format!("{text:?} is not a date like 2026-01-31 or a time like 2026-01-31T12:00:00Z")
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dates_start_at_local_midnight() {
        let begins = first_moment("2026-01-31").unwrap();
        assert_eq!(moment("2026-01-31"), Ok(begins.to_string()));
        assert_eq!(moment("2026-01-31T12:00:00+01:00").as_deref(), Ok("2026-01-31T11:00:00Z"));
        moment("soon").unwrap_err();
        let words = ["after:2026-01-31", "\"next  week\" from:ann", "10:30"].map(str::to_owned);
        let args = SearchArgs {
            query: words.to_vec(),
            to: None,
            from: None,
            before: None,
            after: None,
            limit: 1,
        };
        assert_eq!(args.text(), format!("after:{begins} \"next  week\" from:ann 10:30"));
    }
}
