//! Formats sizes for people.

/// Formats a size in binary units with at most one decimal, such as "25 MB" or "1.5 KB".
pub fn format_size(bytes: u64) -> String {
    let units = [(1 << 40, "TB"), (1 << 30, "GB"), (1 << 20, "MB"), (1 << 10, "KB")];
    let Some((unit, name)) = units.into_iter().find(|(unit, _)| bytes >= *unit) else {
        return format!("{bytes} bytes");
    };
    match (bytes / unit, bytes % unit * 10 / unit) {
        (whole, 0) => format!("{whole} {name}"),
        (whole, tenths) => format!("{whole}.{tenths} {name}"),
    }
}
/// Formats a time roughly, in its largest unit that gives at least two, such as "90 s" or "3 h".
#[must_use]
pub fn format_duration(seconds: u64) -> String {
    let mut units = [(86_400, "days"), (3_600, "h"), (60, "min")].into_iter();
    let (size, name) = units.find(|(size, _)| seconds >= 2 * size).unwrap_or((1, "s"));
    format!("{} {name}", seconds / size)
}
