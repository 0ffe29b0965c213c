//! `search`: finds messages, and prints them as a table with excerpts.

use clap::Args;
use comfy_table::{Table, presets};
use jiff::{Timestamp, civil::Date};

use crate::{
    ClientError, Found, PAGE_ITEMS_MAX, SearchQuery, Target,
    app::App,
    args::{Name, when},
    output::{Output, columns, visible, visible_line},
};

pub(super) const HELP: &str = "\
Examples:
 chatctl search lunch
 chatctl search '\"next week\" from:alice in:#general'
 chatctl search budget --in '#finance' --after 2026-01-31

Searches your conversations and all public channels, newest first. A term matches the start of a
word; a term of four or more letters also matches inside a word. Use double quotes for a phrase.";

#[derive(Args, Debug)]
pub(crate) struct SearchArgs {
    /// Search terms, and the filters from:USER, in:TO, before:DATE, after:DATE, on:DATE, has:file and has:link
    #[arg(required_unless_present_any = ["to", "from", "before", "after"])]
    query: Vec<String>,
    /// Only in this conversation: @user or '#channel'
    #[arg(long = "in", value_name = "TO")]
    to: Option<Target>,
    /// Only messages from this user
    #[arg(long, value_name = "USER")]
    from: Option<Name>,
    /// Only messages sent before this date or time
    #[arg(long, value_name = "DATE", value_parser = parse_time)]
    before: Option<String>,
    /// Only messages sent on or after this date or time
    #[arg(long, value_name = "DATE", value_parser = parse_time)]
    after: Option<String>,
    /// Maximum number of results
    #[arg(long, value_name = "N", default_value = "20", value_parser = clap::value_parser!(u64).range(1..))]
    limit: u64,
}

impl SearchArgs {
    /// Returns the query to send, with dates converted to local midnight.
    fn text(&self) -> Result<String, String> {
        let text = self.query.join(" ");
        let words = text.split(' ').map(|word| {
            let (name, day) = word.split_once(':').unwrap_or_default();
            let is_time =
                ["before", "after", "on"].iter().any(|known| name.eq_ignore_ascii_case(known));
            let time = if is_time { local_midnight(day)? } else { None };
            Ok(time.map_or_else(|| word.to_owned(), |time| format!("{name}:{time}")))
        });
        Ok(words.collect::<Result<Vec<_>, String>>()?.join(" "))
    }
}

/// Returns local midnight if `day` is a date. It fails if the time zone is unknown.
fn local_midnight(day: &str) -> Result<Option<Timestamp>, String> {
    let Some(day) = day.parse::<Date>().ok().filter(|_| day.len() == "2026-01-31".len()) else {
        return Ok(None);
    };
    let zone = when::zone();
    when::check_zone(&zone)?;
    Ok(day.to_zoned_datetime(zone).ok().map(|it| it.timestamp()))
}

/// Parses a date like `2026-01-31` or a timestamp like `2026-01-31T12:00:00Z` into RFC 3339.
pub(super) fn parse_time(text: &str) -> Result<String, String> {
    let time = local_midnight(text)?.or_else(|| text.parse().ok());
    time.map(|time| time.to_string()).ok_or_else(|| {
        format!("{text:?} is not a date like 2026-01-31 or a time like 2026-01-31T12:00:00Z")
    })
}

pub(super) async fn search(app: &App, args: SearchArgs) -> Result<(), ClientError> {
    let text = args.text().map_err(ClientError::usage)?;
    let client = app.client()?;
    let SearchArgs { to, from, before, after, limit, .. } = args;
    let author = from.map(|name| name.0);
    let mut query = SearchQuery { text, to, author, before, after, ..SearchQuery::default() };
    let (mut table, mut left) = (Table::new(), limit);
    table.load_style(presets::NOTHING).set_header(["id", "time", "where", "who", "text"]);
    while left > 0 {
        query.limit = Some(left.min(PAGE_ITEMS_MAX));
        let page = client.search(&query).await?;
        left = left.saturating_sub(u64::try_from(page.items.len()).unwrap_or(u64::MAX));
        for found in &page.items {
            if app.output.is_json() {
                app.output.item(&found, "")?;
            } else {
                table.add_row(row(&app.output, found));
            }
        }
        query.next = page.next;
        if query.next.is_none() {
            break;
        }
    }
    if left == limit {
        app.output.note("nothing found");
    } else if !app.output.is_json() {
        app.output.line(&columns(&table))?;
    }
    if left == 0 && query.next.is_some() && app.output.is_terminal() {
        app.output.note(&format!("there may be more: chatctl search … --limit {}", limit * 2));
    }
    Ok(())
}

fn row(output: &Output, found: &Found) -> [String; 5] {
    let message = &found.message;
    let part = |(at, part): (usize, &String)| {
        let part = visible(part).replace(['\n', '\t'], " ");
        if at % 2 == 1 { output.bold(&part) } else { part }
    };
    [
        message.id.to_string(),
        output.time(&message.time),
        visible_line(&message.conversation),
        output.author(message),
        found.excerpt.iter().enumerate().map(part).collect(),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dates_start_at_local_midnight() {
        let midnight = local_midnight("2026-01-31").unwrap().unwrap();
        assert_eq!(parse_time("2026-01-31"), Ok(midnight.to_string()));
        assert_eq!(parse_time("2026-01-31T12:00:00+01:00").as_deref(), Ok("2026-01-31T11:00:00Z"));
        parse_time("soon").unwrap_err();
        let words = ["after:2026-01-31", "\"next  week\" from:ann", "10:30"].map(str::to_owned);
        let args = SearchArgs {
            query: words.to_vec(),
            to: None,
            from: None,
            before: None,
            after: None,
            limit: 1,
        };
        assert_eq!(args.text().unwrap(), format!("after:{midnight} \"next  week\" from:ann 10:30"));
    }
}
