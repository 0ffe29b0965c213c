//! The end of a name in a message, on which the node's Markdown parser and the importer must agree.

use std::iter;

use crate::is_word;

/// Whether `c` is punctuation that a name can contain.
#[must_use]
pub const fn is_name_punctuation(c: char) -> bool {
    matches!(c, '.' | '_' | '-')
}

/// The names that `text`, which follows an `@` or `#`, can begin with, longest first.
///
/// Only trailing punctuation may be left out: `@bob.` may be Bob, but `@bob.smyth` and `@all-hands` are other names,
/// and `@here/maps` is a package.
pub fn leading_names(text: &str) -> impl Iterator<Item = &str> {
    let is_part = |c: char| c.is_ascii_alphanumeric() || is_name_punctuation(c);
    let (name, after) = text.split_at(text.find(|c| !is_part(c)).unwrap_or(text.len()));
    let continues = after.strip_prefix(['/', '@']).unwrap_or(after).starts_with(is_word);
    // An ellipsis ends the name even if a word follows.
    let longest = match name.split_once("..") {
        Some((head, _)) => Some(head),
        None => (!continues).then_some(name),
    };
    iter::successors(longest, |name| name.strip_suffix(is_name_punctuation))
        .take_while(|name| !name.is_empty())
}
