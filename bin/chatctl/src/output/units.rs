//! Sizes and periods, as people read them.

/// Formats a size in binary units with at most one decimal, such as "25 MB" or "1.5 KB", as the nodes do.
pub(crate) fn format_size(bytes: u64) -> String {
    let units = [(1 << 40, "TB"), (1 << 30, "GB"), (1 << 20, "MB"), (1 << 10, "KB")];
    let Some((unit, name)) = units.into_iter().find(|(unit, _)| bytes >= *unit) else {
        return format!("{bytes} bytes");
    };
    match (bytes / unit, bytes % unit * 10 / unit) {
        (whole, 0) => format!("{whole} {name}"),
        (whole, tenths) => format!("{whole}.{tenths} {name}"),
    }
}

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
    fn sizes_are_shown_in_the_units_of_the_web_client() {
        let sizes = [1_023, 1_536, 25 << 20, (1 << 30) - 1, 10 << 30];
        assert_eq!(sizes.map(format_size), ["1023 bytes", "1.5 KB", "25 MB", "1023.9 MB", "10 GB"]);
    }

    #[test]
    fn periods_are_shown_in_words() {
        let periods = [0, 360, 86_400, 2 * 86_400 + 3_601];
        let shown = ["0 seconds", "6 minutes", "1 day", "2 days 1 hour 1 second"];
        assert_eq!(periods.map(format_seconds), shown);
    }
}
