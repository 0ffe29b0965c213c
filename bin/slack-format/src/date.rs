//! Formats Slack's dates. A stored message has one text for all readers, so dates are absolute and in UTC.

use jiff::Timestamp;

/// Fills in a format such as `{date_short} at {time}`. Returns `None` for an invalid time or an unknown token.
pub(crate) fn format(seconds: &str, format: &str) -> Option<String> {
    let time = Timestamp::from_second(seconds.split('.').next()?.parse().ok()?).ok()?;
    let (mut text, mut rest) = (String::new(), format);
    while let Some((before, after)) = rest.split_once('{') {
        let (token, after) = after.split_once('}')?;
        let pattern = match token.trim_end_matches("_pretty") {
            "date_num" => "%Y-%m-%d",
            "date_slash" => "%d/%m/%Y",
            "date" | "date_long_full" => "%B %-d, %Y",
            "date_short" => "%b %-d, %Y",
            "date_long" | "day_divider" => "%A, %B %-d, %Y",
            "time" => "%H:%M UTC",
            "time_secs" => "%H:%M:%S UTC",
            "ago" => "%Y-%m-%d %H:%M UTC",
            _ => return None,
        };
        text.extend([before, &time.strftime(pattern).to_string()]);
        rest = after;
    }
    Some(text + rest).filter(|text| !text.is_empty())
}
