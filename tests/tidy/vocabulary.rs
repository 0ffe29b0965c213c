//! Rust sources and the manual use the field's terms, not the project's former private vocabulary.

use super::{all_sources, manual};

/// Each banned word or phrase, with what to write instead.
const BANNED: [(&str, &str); 12] = [
    ("anew", "again"),
    ("folder", "directory"),
    ("for good", "permanently"),
    ("in clear", "in plaintext"),
    ("judge", "validate, check"),
    ("judged", "validated, checked"),
    ("mend", "repair, fix"),
    ("mended", "repaired, fixed"),
    ("planted bug", "mutant"),
    ("processor", "CPU"),
    ("put back", "restore, repair"),
    ("what always holds", "invariants"),
];

/// Released keys and function names that contain a banned word, and cannot change.
const FROZEN: [&str; 3] = ["\"folder\"", "\"mend\"", "put_back"];

/// Returns the banned entries in a line. Parts of snake-case names count as words.
fn banned_in(line: &str) -> Vec<(&'static str, &'static str)> {
    let line = FROZEN.iter().fold(line.to_owned(), |line, name| line.replace(name, ""));
    let words = line.to_lowercase().replace(|c: char| !c.is_alphanumeric(), " ");
    let words = format!(" {words} ");
    BANNED.into_iter().filter(|(word, _)| words.contains(&format!(" {word} "))).collect()
}

#[test]
fn banned_words_are_not_used() {
    let mut found = Vec::new();
    let sources = all_sources().into_iter().filter(|(path, _)| path != file!());
    for (path, text) in sources.chain(manual()) {
        for (number, line) in (1..).zip(text.lines()) {
            for (word, instead) in banned_in(line) {
                found.push(format!("{path}:{number}: `{word}`: write {instead}"));
            }
        }
    }
    assert!(found.is_empty(), "{found:#?}");
}

#[test]
fn only_whole_words_are_banned() {
    assert_eq!(banned_in("/// Mend it for good.").len(), 2);
    assert_eq!(banned_in("fn starts_anew() {}").len(), 1);
    assert_eq!(banned_in("// We recommend it for goodness' sake."), []);
}
