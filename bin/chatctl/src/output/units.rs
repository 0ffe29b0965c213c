//! Sizes and periods, as people read them.

pub(crate) use advice::format_size;

/// Formats a period in words, such as "1 hour 30 minutes". "6m" would read like six months.
pub(crate) fn format_seconds(seconds: u64) -> String {
    let units = [
        (seconds / 86_400, "day"),
        (seconds / 3_600 % 24, "hour"),
        (seconds / 60 % 60, "minute"),
        (seconds % 60, "second"),
    ];
    let used = units.into_iter().filter(|(count, _)| *count > 0);
    let words =
        used.map(|(count, unit)| format!("{count} {unit}{}", if count == 1 { "" } else { "s" }));
    words.reduce(|all, next| format!("{all} {next}")).unwrap_or_else(|| "0 seconds".to_owned())
}

/// Formats a retention period.
pub(crate) fn format_retention(retention_s: Option<u64>) -> String {
    retention_s.map_or_else(|| "forever".to_owned(), format_seconds)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn periods_are_shown_in_words() {
        let periods = [0, 360, 86_400, 2 * 86_400 + 3_601];
        let shown = ["0 seconds", "6 minutes", "1 day", "2 days 1 hour 1 second"];
        assert_eq!(periods.map(format_seconds), shown);
    }
}
