//! Word wrapping for terminals.

use std::io;

use console::measure_text_width;
use unicode_segmentation::UnicodeSegmentation as _;

/// The width of a terminal that does not report one.
const COLUMNS_DEFAULT: usize = 80;

/// The width of the terminal on stdout, if there is one.
pub(crate) fn terminal_columns() -> Option<usize> {
    let columns = rustix::termios::tcgetwinsize(io::stdout()).ok()?.ws_col;
    Some(if columns == 0 { COLUMNS_DEFAULT } else { columns.into() })
}

/// Wraps text, which may have color codes, and indents every line but the first. A word that is longer than a line
/// stays whole, so that the terminal can still open a link.
pub(crate) fn wrap(text: &str, columns: usize, indent: &str) -> String {
    let mut wrapped = String::with_capacity(text.len());
    for (number, line) in text.split('\n').enumerate() {
        let mut used = 0;
        if number > 0 {
            wrapped.extend(["\n", indent]);
            used = indent.len();
        }
        for (at, mut word) in words(line).into_iter().enumerate() {
            if at > 0 && word != " " && used + measure_text_width(word) > columns {
                wrapped.extend(["\n", indent]);
                (used, word) = (indent.len(), word.trim_start_matches(' '));
            }
            wrapped.push_str(word);
            used += measure_text_width(word);
        }
    }
    wrapped
}

/// Splits before each space, and before each wide character, because Chinese and Japanese have no spaces.
fn words(line: &str) -> Vec<&str> {
    let (mut words, mut start) = (Vec::new(), 0);
    for (at, grapheme) in line.grapheme_indices(true).skip(1) {
        let word = line.get(start..at).unwrap_or_default();
        let is_wide = !grapheme.is_ascii() && measure_text_width(grapheme) > 1;
        if grapheme == " " || (is_wide && word != " ") {
            words.push(word);
            start = at;
        }
    }
    words.extend(line.get(start..));
    words
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_break_between_words_and_wide_characters() {
        for (text, wrapped) in [
            ("", ""),
            ("1234 67890", "1234 67890"),
            ("1234 678901", "1234\n  678901"),
            ("\x1b[1m1234\x1b[0m 67890", "\x1b[1m1234\x1b[0m 67890"),
            ("if a:\n   b", "if a:\n     b"),
            ("see https://example.org/a b", "see\n  https://example.org/a\n  b"),
            ("a: 本番で障害が出た", "a: 本番で\n  障害が出\n  た"),
            ("123456789 👩\u{200d}💻", "123456789\n  👩\u{200d}💻"),
            // Spaces cannot push text to the start of a row, where it would look like another message.
            ("a         b", "a        \n  b"),
        ] {
            assert_eq!(wrap(text, 10, "  "), wrapped);
        }
    }
}
