//! Two invisible characters with which a converter writes exact Markdown.
//!
//! Backslashes stay as typed in chat, so they cannot be escapes. These are deprecated format characters: no keyboard
//! has them, and a client that does not know them draws nothing.

use alloc::string::String;

/// Makes the next character ordinary text.
pub const ESCAPE: char = '\u{206e}';
/// Ends a URL or a name, and lets emphasis begin or end next to any character.
pub const BOUNDARY: char = '\u{206f}';
/// Both marks.
pub const MARKS: [char; 2] = [ESCAPE, BOUNDARY];

/// Removes the marks from a text that is not shown as Markdown.
#[must_use]
pub fn strip(text: &str) -> String {
    text.replace(MARKS, "")
}
