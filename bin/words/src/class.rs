//! Classifies characters by their Unicode properties.

use chat::normalize::{is_pictographic, marks::MARKS};
use icu_properties::{
    CodePointMapData, CodePointSetData,
    props::{DefaultIgnorableCodePoint, Script},
};
use unicode_normalization::char::is_combining_mark;

/// The scripts without spaces between words. Korean has spaces, but writes its particles together with the word.
const UNSPACED_SCRIPTS: [Script; 14] = [
    Script::Han,
    Script::Hiragana,
    Script::Katakana,
    Script::Hangul,
    Script::Bopomofo,
    Script::Yi,
    Script::Thai,
    Script::Lao,
    Script::Khmer,
    Script::Myanmar,
    Script::TaiLe,
    Script::NewTaiLue,
    Script::TaiTham,
    Script::TaiViet,
];

/// A character's class for tokenization.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Class {
    /// A word separator.
    Separator,
    /// Part of a word.
    Letter,
    /// An emoji, or a character of a script without word spacing. It matches at any position.
    Unspaced,
    /// An accent or an invisible character, which makes no difference to the spelling.
    Ignored,
}

/// Returns a character's class.
#[must_use]
#[inline]
pub fn class(c: char) -> Class {
    match c {
        'a'..='z' | 'A'..='Z' | '0'..='9' => Class::Letter,
        _ if c.is_ascii() => Class::Separator,
        _ => non_ascii_class(c),
    }
}

fn non_ascii_class(c: char) -> Class {
    match c {
        // The common kana, Han and Hangul need no lookup. The other signs belong to no script, but only occur in
        // Japanese.
        '\u{3006}'
        | '\u{3041}'..='\u{3096}'
        | '\u{3099}'..='\u{309a}'
        | '\u{30fc}'
        | '\u{4e00}'..='\u{9fff}'
        | '\u{ac00}'..='\u{d7a3}' => Class::Unspaced,
        // These follow names in running text, and must not split a phrase. The last is an apostrophe.
        '©' | '®' | '™' | '℠' | '\u{2bc}' => Class::Separator,
        _ if MARKS.contains(&c) => Class::Separator,
        _ if is_accent(c) || CodePointSetData::new::<DefaultIgnorableCodePoint>().contains(c) => {
            Class::Ignored
        }
        _ if is_pictographic(c) => Class::Unspaced,
        _ if !c.is_alphanumeric() && !is_combining_mark(c) => Class::Separator,
        _ if UNSPACED_SCRIPTS.contains(&CodePointMapData::<Script>::new().get(c)) => {
            Class::Unspaced
        }
        _ => Class::Letter,
    }
}

/// Whether `c` is an accent, or a Hebrew or Arabic point. Writers may leave these out, unlike an Indic vowel sign.
const fn is_accent(c: char) -> bool {
    matches!(c,
        '\u{300}'..='\u{36f}' | '\u{591}'..='\u{5bd}' | '\u{5bf}' | '\u{5c1}'..='\u{5c2}' | '\u{5c4}'..='\u{5c5}'
        | '\u{5c7}' | '\u{640}' | '\u{64b}'..='\u{65f}' | '\u{670}')
}

/// Whether `c` occurs in text without spaces between words. That includes the full-width and half-width forms, which
/// normalization replaces before it classifies them.
#[must_use]
pub fn is_unspaced(c: char) -> bool {
    matches!(c, '\u{ff00}'..='\u{ffef}') || class(c) == Class::Unspaced
}

/// Whether `c` continues a word. Letters of unspaced scripts do not: markup and mentions directly follow them.
#[must_use]
pub fn is_word(c: char) -> bool {
    (class(c) == Class::Letter && !is_unspaced(c)) || is_accent(c)
}
