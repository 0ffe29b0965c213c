//! Renders the prompt as one row that scrolls sideways. It can therefore be erased without knowing how the terminal
//! has wrapped it, also after a resize.

use console::{measure_text_width, truncate_str};
use unicode_segmentation::UnicodeSegmentation as _;

use crate::output::{Output, visible};

const SAVE_CURSOR: &str = "\x1b7";
const RESTORE_CURSOR: &str = "\x1b8";

/// Returns the row, which leaves the cursor between the two halves of the draft. `label` must be escaped.
pub(super) fn row(
    output: &Output,
    label: &str,
    (head, tail): (&str, &str),
    columns: usize,
) -> String {
    let label = truncate_str(label, (columns * 2 / 3).max(1), "…");
    // The last column stays free for the cursor.
    let room = columns.saturating_sub(measure_text_width(&label) + "> ".len() + 1);
    let (_, reserved) = fit(tail.graphemes(true), room / 3);
    let (head, used) = fit(head.graphemes(true).rev(), room - reserved);
    let (tail, _) = fit(tail.graphemes(true), room - used);
    let (head, tail) = (String::from_iter(head.into_iter().rev()), tail.concat());
    format!("{}> {head}{SAVE_CURSOR}{tail}{RESTORE_CURSOR}", output.bold(&label))
}

/// Escapes as many graphemes as fit, with an ellipsis if some are left. Also returns their width.
fn fit<'a>(graphemes: impl Iterator<Item = &'a str>, room: usize) -> (Vec<String>, usize) {
    let (mut shown, mut used) = (Vec::<String>::new(), 0);
    for grapheme in graphemes {
        let text = visible(grapheme).replace('\n', "↵").replace('\t', "→");
        let width = measure_text_width(&text);
        if used + width > room {
            while used == room
                && let Some(last) = shown.pop()
            {
                used -= measure_text_width(&last);
            }
            if used < room {
                shown.push("…".to_owned());
                used += 1;
            }
            break;
        }
        shown.push(text);
        used += width;
    }
    (shown, used)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::{super::transcript::tests::output, *};

    fn shown(label: &str, halves: (&str, &str), columns: usize) -> String {
        row(&output(), label, halves, columns).replace(SAVE_CURSOR, "|").replace(RESTORE_CURSOR, "")
    }

    #[test]
    fn a_long_draft_scrolls_to_the_cursor() {
        assert_eq!(shown("#a", ("one\ntw", "o"), 15), "#a> one↵tw|o");
        assert_eq!(shown("#a", ("0123456789", ""), 15), "#a> 0123456789|");
        assert_eq!(shown("#a", ("0123456789x", ""), 15), "#a> …23456789x|");
        assert_eq!(shown("#a", ("", "0123456789x"), 15), "#a> |012345678…");
        assert_eq!(shown("#a", ("一二三四五六", "七八九"), 15), "#a> …四五六|七…");
    }

    proptest! {
        #[test]
        fn the_row_fits_and_has_no_control_characters(
            head in "[a漢👍\n\t\x1b\u{9b}\u{202e}]{0,60}",
            tail in "[a漢👍\n\t\x1b\u{9b}\u{202e}]{0,60}",
            columns in 10_usize..90,
        ) {
            let row = shown("#general (offline)", (&head, &tail), columns);
            prop_assert!(measure_text_width(&row) <= columns, "{row}");
            prop_assert!(!row.contains(|c: char| c.is_control() || c == '\u{202e}'), "{row:?}");
        }
    }
}
