//! Hides from the Markdown library the characters that are not markup in chat.
//!
//! The library parses a copy in which these characters are replaced by harmless ones. The copy has the same length, so
//! its offsets select the text from the original.

use std::{collections::BTreeMap, ops::Range};

use chat::normalize::marks::{BOUNDARY, ESCAPE, MARKS};

use super::{
    DEPTH_MAX,
    blocks::{Group, heading_marker, is_table_rule, item_marker, quote_marker, run_length},
    is_word, links,
};

/// Replaces hidden characters. Like most of them it is punctuation, so emphasis around it works the same.
const HIDDEN: u8 = b',';
const DELIMITERS: [char; 3] = ['*', '_', '~'];

/// Returns the copy of one group of lines.
pub(super) fn masked(text: &str, group: Group) -> Option<String> {
    let mut copy = Vec::with_capacity(text.len());
    for (number, line) in text.split('\n').enumerate() {
        if number > 0 {
            copy.push(b'\n');
        }
        if group == Group::Table && number == 1 && is_table_rule(line) {
            copy.extend(line.bytes());
            continue;
        }
        let (markers, content) = line.split_at(markers_length(line, group));
        copy.extend(markers.bytes());
        copy.extend(mask_content(content));
    }
    String::from_utf8(copy).ok()
}

/// Returns the length of the quote, list and heading markers that begin a line.
fn markers_length(line: &str, group: Group) -> usize {
    if matches!(group, Group::Plain | Group::Table) {
        return 0;
    }
    let mut rest = line;
    // Each marker scans the rest of the line. With one more than the limit, the line is too deep whatever follows.
    for _ in 0..=DEPTH_MAX {
        let bare = rest.trim_start_matches([' ', '\t']);
        let Some(length) = quote_marker(bare).or_else(|| item_marker(bare)) else { break };
        rest = bare.split_at(length).1;
    }
    line.len() - rest.len() + heading_marker(rest).unwrap_or(0)
}

fn mask_content(line: &str) -> Vec<u8> {
    let mut copy = line.as_bytes().to_vec();
    let mut previous = ' ';
    for (at, c) in line.char_indices() {
        // Escapes, HTML, character references, closing `#`, images, link definitions and escaped table pipes.
        if matches!(
            (previous, c),
            (_, '\\' | '<' | '&' | '#') | ('!', '[') | (']', ':') | ('\\', '|')
        ) {
            copy[at] = HIDDEN;
        }
        if MARKS.contains(&c) || (previous == ESCAPE && c.is_ascii_punctuation()) {
            copy[at..at + c.len_utf8()].fill(HIDDEN);
        }
        previous = c;
    }
    // Indentation is text, and nothing after the markers starts another block.
    let bare = line.trim_start_matches([' ', '\t']);
    let indent = line.len() - bare.len();
    let ticks = run_length(bare, '`');
    let is_open_fence = ticks >= 3 && !bare.split_at(ticks).1.contains('`');
    let may_start_block = bare.starts_with(|c: char| ">+-=:".contains(c) || c.is_ascii_digit());
    copy[..indent + if is_open_fence { ticks } else { usize::from(may_start_block) }].fill(HIDDEN);
    for Range { start, end } in links::find(line) {
        // Delimiters at the end of a URL may close emphasis that began before it.
        let url = line.get(start..end).unwrap_or_default().trim_end_matches(DELIMITERS);
        for byte in &mut copy[start..start + url.len()] {
            if DELIMITERS.contains(&char::from(*byte)) {
                *byte = HIDDEN;
            }
        }
    }
    mask_delimiters(line, &mut copy);
    copy
}

/// Hides the runs of `*`, `_` and `~` that belong to a word, a path, a glob or a sum.
fn mask_delimiters(line: &str, copy: &mut [u8]) {
    // For each delimiter, how many of its characters have opened emphasis on this line that is not closed yet.
    let (mut end, mut unclosed) = (0, BTreeMap::<char, usize>::new());
    // A converter has balanced the delimiters of such a line.
    let is_exact = line.contains(BOUNDARY);
    while let Some(found) = line.get(end..).and_then(|rest| rest.find(DELIMITERS)) {
        let start = end + found;
        let sign = char::from(line.as_bytes()[start]);
        let (before, from_run) = line.split_at(start);
        let (run, after) = from_run.split_at(run_length(from_run, sign));
        end = start + run.len();
        // `__init__` is a name, and `~/a` is a path.
        let is_delimiter =
            matches!(run, "*" | "**" | "***" | "_" | "~~") && !before.ends_with(ESCAPE);
        let unclosed = unclosed.entry(sign).or_default();
        let (opens, closes) =
            (may_open(before, after), (is_exact || *unclosed > 0) && may_close(before, after));
        if !is_delimiter || !(opens || closes) {
            copy[start..end].fill(HIDDEN);
            continue;
        }
        *unclosed = if closes { unclosed.saturating_sub(run.len()) } else { *unclosed + run.len() };
        // `CommonMark` ignores a delimiter between punctuation and a letter, as in `**重点。**内容`. Turn the
        // punctuation into letters.
        let is_punctuation =
            |c: &char| !c.is_alphanumeric() && !"*_~`[]()|".contains(*c) && !MARKS.contains(c);
        let (previous, next) = (before.chars().next_back(), after.chars().next());
        if closes && next.is_some_and(char::is_alphanumeric) {
            let length = previous.filter(is_punctuation).map_or(0, char::len_utf8);
            copy[start - length..start].fill(b'a');
        }
        if opens && previous.is_some_and(char::is_alphanumeric) {
            let length = next.filter(is_punctuation).map_or(0, char::len_utf8);
            copy[end..end + length].fill(b'a');
        }
    }
}

fn may_open(before: &str, after: &str) -> bool {
    let is_boundary = |c: char| !is_word(c) && !"/\\.=)]".contains(c);
    let starts_content = |c: char| !c.is_whitespace() && !".,;)/".contains(c);
    before.chars().next_back().is_none_or(is_boundary) && after.starts_with(starts_content)
}

fn may_close(before: &str, after: &str) -> bool {
    let ends_content = |c: char| !c.is_whitespace() && !"/\\(".contains(c);
    let is_extension = after.strip_prefix('.').is_some_and(|rest| rest.starts_with(is_word));
    before.ends_with(ends_content)
        && !after.starts_with(|c| is_word(c) || c == '/')
        && !is_extension
}
