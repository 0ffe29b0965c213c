//! A comment names its subject: it can be read without the comment before it.

use super::{all_sources, scripts};

/// Beginnings that leave the subject to be guessed.
const VAGUE: [&str; 3] = ["The same", "Who ", "Who."];

/// What begins a line of a comment, in Rust and in JavaScript; the longer mark first.
const MARKS: [&str; 6] = ["//!", "///", "//", "/**", "/*", "* "];

/// The numbers of the lines on which a comment begins vaguely.
fn vague_lines(text: &str) -> Vec<usize> {
    let mut found = Vec::new();
    let mut is_begun = false;
    for (number, line) in text.lines().map(str::trim).enumerate() {
        let said = MARKS.into_iter().find_map(|mark| line.strip_prefix(mark));
        match said.map(str::trim) {
            Some("") => {}
            Some(said) => {
                if !is_begun && VAGUE.into_iter().any(|vague| said.starts_with(vague)) {
                    found.push(number + 1);
                }
                is_begun = !said.ends_with("*/");
            }
            // A lone star is an empty line of a block.
            None => is_begun &= line == "*",
        }
    }
    found
}

#[test]
fn a_comment_begins_with_its_subject() {
    let mut wrong = Vec::new();
    for (path, text) in all_sources().into_iter().chain(scripts()) {
        wrong.extend(vague_lines(&text).into_iter().map(|line| format!("{path}:{line}")));
    }
    assert!(wrong.is_empty(), "name the subject, and begin with none of {VAGUE:?}: {wrong:#?}");
}

#[test]
fn only_the_beginning_of_a_comment_counts() {
    for (text, expected) in [
        ("//! Who leads.\n\n    /// The same, twice.", vec![1, 3]),
        ("/// A name.\nname: String,\n// Who.", vec![3]),
        ("/** A name. */\n/** Who leads. */", vec![2]),
        ("/**\n * The same.\n */", vec![2]),
        ("/// A name.\n///\n/// The same on every node.", vec![]),
        ("/**\n * A name.\n *\n * The same on every node.\n */", vec![]),
        ("// Whole lines.", vec![]),
    ] {
        assert_eq!(vague_lines(text), expected, "{text}");
    }
}
