//! The notice of `node restore` about second factors.

/// Describes what becomes of a backup's `count` second factors in a cluster that starts from it.
pub(crate) fn restore_notice(count: usize, has_seal_key: bool) -> String {
    match (count, has_seal_key) {
        (0, _) => String::new(),
        (_, true) => format!(
            "Second factors ({count}) are as they were at that entry: recovery codes that were used or replaced \
             since work again.\n\n"
        ),
        (_, false) => format!(
            "All second factors ({count}) were deleted. These accounts sign in without a code until they set up \
             two-factor authentication again.\n\n"
        ),
    }
}
