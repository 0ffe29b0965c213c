//! Sizes, as people read them.

/// Formats a size in binary units with at most one decimal, such as "25 MB" or "1.5 KB".
#[must_use]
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sizes_are_shown_in_the_units_of_the_web_client() {
        let sizes = [1_023, 1_536, 25 << 20, (1 << 30) - 1, 10 << 30];
        assert_eq!(sizes.map(format_size), ["1023 bytes", "1.5 KB", "25 MB", "1023.9 MB", "10 GB"]);
    }
}
