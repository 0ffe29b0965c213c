//! Normalization of user input (message bodies, names, files) before it becomes a command.
//!
//! Nodes and clients use this module. The fold never does, because commands already hold normalized text, so these
//! rules can change without a feature level.

pub mod marks;

use alloc::{
    borrow::{Cow, ToOwned},
    format,
    string::String,
};

use crate::limits::has_byte;

/// The byte order mark (BOM), which some programs put at the start of a text file.
pub const BYTE_ORDER_MARK: char = '\u{feff}';

const ESCAPE: char = '\u{1b}';

/// Converts all line and page breaks to `\n` (CRLF, CR, NEL, and the U+000B and U+000C of slides and PDFs), and
/// strips ANSI colour codes. Other input is returned unchanged.
#[must_use]
pub fn text(input: &str) -> Cow<'_, str> {
    // Fast path: each of those characters starts with one of these bytes.
    let may_be_odd = |byte| matches!(byte, 0x0b..=0x0d | 0x1b | 0xc2);
    if !has_byte(input, may_be_odd) || !input.contains(|c| ends_line(c) || c == ESCAPE) {
        return Cow::Borrowed(input);
    }
    let one_end = without_colours(input).replace("\r\n", "\n");
    Cow::Owned(one_end.replace(ends_line, "\n"))
}

/// Strips `ESC [ … m`. Other escape sequences stay, and fail validation later.
fn without_colours(input: &str) -> String {
    let mut parts = input.split(ESCAPE);
    let mut text = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let code = part.strip_prefix('[').map(|code| {
            code.trim_start_matches(|c: char| c.is_ascii_digit() || matches!(c, ';' | ':'))
        });
        if let Some(rest) = code.and_then(|code| code.strip_prefix('m')) {
            text.push_str(rest);
        } else {
            text.push(ESCAPE);
            text.push_str(part);
        }
    }
    text
}

/// Strips the byte order mark from a stored message body. The log keeps the body as received, so that a retry is
/// still the same request.
#[must_use]
pub fn strip_bom(stored: String) -> String {
    match stored.strip_prefix(BYTE_ORDER_MARK) {
        Some(bare) if !bare.is_empty() => bare.to_owned(),
        Some(_) | None => stored,
    }
}

/// Strips the byte order mark and any leading and trailing line breaks.
#[must_use]
pub fn line(input: &str) -> Cow<'_, str> {
    let bare = input.strip_prefix(BYTE_ORDER_MARK).unwrap_or(input);
    text(bare.trim_matches(|c| c == '\n' || ends_line(c)))
}

/// Strips surrounding whitespace and a leading `sign` (`@` or `#`). Does not validate the name.
#[must_use]
pub fn name(input: &str, sign: char) -> &str {
    let bare = word(input);
    bare.strip_prefix(sign).unwrap_or(bare)
}

/// Strips surrounding whitespace and byte order marks, as left by files and copy-paste.
#[must_use]
pub fn word(input: &str) -> &str {
    input.trim_matches(|c: char| c.is_whitespace() || c == BYTE_ORDER_MARK)
}

/// Whether `c` is a pictographic character. Reactions and search share this list.
#[must_use]
pub const fn is_pictographic(c: char) -> bool {
    matches!(c,
        '\u{a9}' | '\u{ae}' | '\u{203c}' | '\u{2049}' | '\u{2122}' | '\u{2139}' | '\u{24c2}'
        | '\u{2190}'..='\u{21ff}' | '\u{2300}'..='\u{23ff}' | '\u{25a0}'..='\u{27bf}'
        | '\u{2900}'..='\u{297f}' | '\u{2b00}'..='\u{2bff}' | '\u{3030}' | '\u{303d}'
        | '\u{3297}' | '\u{3299}' | '\u{1f000}'..='\u{1faff}')
}

/// Describes the first character that is not allowed in a name, if any.
#[must_use]
pub fn invalid_name_character(name: &str) -> Option<String> {
    let is_wrong = |c: char| !c.is_ascii_alphanumeric() && !matches!(c, '.' | '_' | '-');
    let (at, found) = name.chars().enumerate().find(|(_, c)| is_wrong(*c))?;
    Some(match found {
        ' ' => "spaces are not allowed".to_owned(),
        '\n' | '\r' => "line breaks are not allowed".to_owned(),
        _ if is_invisible(found) => format!(
            "the invisible character U+{:04X} at position {} is not allowed",
            u32::from(found),
            at.saturating_add(1)
        ),
        _ => format!("'{found}' is not allowed"),
    })
}

/// Whether `c` has no glyph of its own, so that an error message must name its code point.
fn is_invisible(c: char) -> bool {
    c.is_control() || c.is_whitespace() || c.escape_debug().nth(1) == Some('u')
}

/// Describes the first control character that is not allowed in a message, with its position.
#[must_use]
pub fn control(text: &str) -> Option<String> {
    let (at, found) = text.char_indices().find(|(_, c)| crate::limits::is_forbidden_control(*c))?;
    let before = text.get(..at).unwrap_or_default();
    let lines = before.matches('\n').count().saturating_add(1);
    let column = before.chars().rev().take_while(|c| *c != '\n').count().saturating_add(1);
    let line = if text.contains('\n') { format!(" of line {lines}") } else { String::new() };
    Some(format!("character {column}{line} is the control character U+{:04X}", u32::from(found)))
}

/// Describes the first typographic quote, space or hyphen in a configuration line, as inserted by word processing
/// software or web pages. Quoted strings and comments are not checked.
#[must_use]
pub fn typographic_character(line: &str) -> Option<String> {
    let mut quote = None;
    for (at, c) in line.chars().enumerate() {
        match quote {
            Some(open) if open == c => quote = None,
            Some(_) => {}
            None if matches!(c, '"' | '\'') => quote = Some(c),
            None if c == '#' => return None,
            None => {
                let plain = match c {
                    '\u{201c}'..='\u{201f}' | '\u{ab}' | '\u{bb}' => "a plain \"",
                    '\u{2018}'..='\u{201b}' => "a plain '",
                    '\u{2010}'..='\u{2015}' | '\u{2212}' => "a plain -",
                    '\u{200b}'..='\u{200f}' | BYTE_ORDER_MARK if at > 0 => "nothing",
                    _ if !c.is_ascii() && c.is_whitespace() => "a plain space",
                    _ => continue,
                };
                let column = at.saturating_add(1);
                let code = if is_invisible(c) {
                    format!(" (U+{:04X})", u32::from(c))
                } else {
                    String::new()
                };
                return Some(format!("character {column} is {c}{code}: write {plain} there"));
            }
        }
    }
    None
}

const fn ends_line(c: char) -> bool {
    matches!(c, '\r' | '\u{b}' | '\u{c}' | '\u{85}')
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;

    #[test]
    fn line_breaks_and_colours_are_normalized() {
        for input in ["one\r\ntwo", "one\rtwo", "one\u{b}two", "one\u{c}two", "one\u{85}two"] {
            assert_eq!(text(input), "one\ntwo", "{input:?}");
        }
        // Input that was always accepted stays unchanged, so that a retry is still the same request.
        for stored in ["", "  one\n\ttwo \n", "\u{feff}one"] {
            assert_matches!(text(stored), Cow::Borrowed(same) if same == stored, "{stored:?}");
        }
        assert_eq!(text("\u{1b}[1;31mred\u{1b}[0m \u{1b}[mplain"), "red plain");
        for obeyed in ["\u{1b}[2J", "a\u{1b}", "\u{1b}]0;title\u{7}"] {
            assert_eq!(text(obeyed), obeyed, "left for validation to reject");
        }
    }

    #[test]
    fn the_byte_order_mark_is_stripped() {
        for (stored, expected) in [("\u{feff}one", "one"), ("one", "one"), ("\u{feff}", "\u{feff}")]
        {
            assert_eq!(strip_bom(stored.to_owned()), expected);
        }
    }

    #[test]
    fn a_line_is_trimmed_of_line_breaks() {
        for input in ["one", "one\r\n", "\u{feff}one\n", "\u{c}one", "one\r"] {
            assert_eq!(line(input), "one", "{input:?}");
        }
        assert_eq!(line("  a\u{b}b "), "  a\nb ");
        assert_eq!(line("\u{feff}\r\n"), "");
    }

    #[test]
    fn names_are_trimmed_and_invalid_characters_reported() {
        for input in ["general", "#general", " #general\r\n", "\u{feff}general", "\u{a0}general"] {
            assert_eq!(name(input, '#'), "general", "{input:?}");
        }
        assert_eq!(name("@general", '#'), "@general");
        for (invalid, expected) in [
            ("Zo\u{eb}", "'\u{eb}' is not allowed"),
            ("a b", "spaces are not allowed"),
            ("a\n", "line breaks are not allowed"),
            ("car\u{200b}l", "the invisible character U+200B at position 4 is not allowed"),
        ] {
            assert_eq!(invalid_name_character(invalid).as_deref(), Some(expected));
        }
        assert_eq!(invalid_name_character("-a.b_C"), None);
        assert_eq!(name("##general", '#'), "#general");
    }

    #[test]
    fn typographic_characters_are_located() {
        for (line, expected) in [
            ("name = \u{201c}team\u{201d}", "character 8 is \u{201c}: write a plain \""),
            ("name = \u{2018}team\u{2019}", "character 8 is \u{2018}: write a plain '"),
            ("id\u{a0}= 1", "character 3 is \u{a0} (U+00A0): write a plain space"),
        ] {
            assert!(
                typographic_character(line).unwrap().starts_with(expected),
                "{line}: {:?}",
                typographic_character(line)
            );
        }
        for fine in
            ["topic = \"\u{201c}x\u{201d}\"", "id = 1 # \u{201c}one\u{201d}", "\u{feff}id = 1"]
        {
            assert_eq!(typographic_character(fine), None, "{fine}");
        }
    }

    #[test]
    fn a_control_character_is_reported_with_its_position() {
        assert_eq!(control("one\n\ttwo"), None);
        let expected = |text| control(text).unwrap();
        assert_eq!(expected("a\u{1b}[2J"), "character 2 is the control character U+001B");
        assert_eq!(
            expected("a\nb\n\u{e4}\u{7}"),
            "character 2 of line 3 is the control character U+0007"
        );
    }
}
