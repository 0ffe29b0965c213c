//! Formats sizes and times for people.

pub use advice::format_size;

/// Formats a time roughly, in its largest unit that gives at least two, such as "90 s" or "3 h".
#[must_use]
pub fn format_duration(seconds: u64) -> String {
    let mut units = [(86_400, "days"), (3_600, "h"), (60, "min")].into_iter();
    let (size, name) = units.find(|(size, _)| seconds >= 2 * size).unwrap_or((1, "s"));
    format!("{} {name}", seconds / size)
}
