//! Normalizes messages and queries to lowercase words without accents, each surrounded by single spaces.
//!
//! ```text
//! "Größe: 3 Äpfel, 会议!"  ──►  " grosse 3 apfel 会议 "    and, spelled out,  " groesse 3 aepfel 会议 "
//! ```
//!
//! Invariants:
//! - the result starts and ends with a space, and never has two in a row;
//! - runs of characters from scripts without word spacing stay together, separated from letters;
//! - composed, decomposed and full-width forms normalize identically.

use unicode_normalization::char::{compose, decompose_canonical, decompose_compatible};

use crate::{Class, class};

/// A normalized text.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Normalized {
    /// The text with accents removed.
    pub plain: String,
    /// The text with `ä`, `ö` and `ü` as `ae`, `oe` and `ue`, or `None` if it has none of them.
    pub spelled: Option<String>,
}

/// Maps offset `at` in the normalized text to the range `start..end` of the original.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Origin {
    /// The offset in the normalized text.
    pub at: usize,
    /// The start of the character in the original.
    pub start: usize,
    /// Its end.
    pub end: usize,
}

impl Normalized {
    /// Normalizes a text.
    #[must_use]
    pub fn of(text: &str) -> Self {
        if text.is_ascii() {
            return Self { plain: normalize_ascii(text), spelled: None };
        }
        let (plain, has_variant) = normalize(text, false, |_| {});
        Self { plain, spelled: has_variant.then(|| normalize(text, true, |_| {}).0) }
    }

    /// Returns the one or two spellings.
    pub fn spellings(&self) -> impl Iterator<Item = &str> {
        [Some(self.plain.as_str()), self.spelled.as_deref()].into_iter().flatten()
    }
}

/// Normalizes ASCII text, ten times as fast as [`normalize`].
fn normalize_ascii(text: &str) -> String {
    let mut out = vec![b' '; text.len() + 2];
    // The iterations are independent, so the loop vectorizes.
    for (slot, byte) in out[1..].iter_mut().zip(text.bytes()) {
        let lowercase = byte | 0x20;
        let is_letter = lowercase.wrapping_sub(b'a') < 26 || byte.wrapping_sub(b'0') < 10;
        *slot = if is_letter { lowercase } else { b' ' };
    }
    out.dedup_by(|next, last| (*next == b' ') & (*last == b' '));
    String::from_utf8(out).unwrap_or_default()
}

/// Returns the normalized text, and whether its `spelled` variant differs. Calls `on_origin` with the origin of each
/// character, in order.
pub fn normalize(text: &str, spelled: bool, on_origin: impl FnMut(Origin)) -> (String, bool) {
    let out = String::with_capacity(text.len() + 2);
    let mut normalizer =
        Normalizer { out, last: Class::Separator, spelled, has_variant: false, on_origin };
    normalizer.out.push(' ');
    // The pending character, which a following accent may combine with.
    let mut pending: Option<(char, usize, usize)> = None;
    for (start, c) in text.char_indices() {
        let end = start + c.len_utf8();
        if skips_decomposition(c) {
            if let Some((before, start, end)) = pending.replace((c, start, end)) {
                normalizer.push(before, start, end);
            }
            continue;
        }
        decompose_compatible(c, |part| {
            if let Some((before, first, _)) = pending
                && let Some(joined) = compose(before, part)
            {
                pending = Some((joined, first, end));
            } else if let Some((before, start, end)) = pending.replace((part, start, end)) {
                normalizer.push(before, start, end);
            }
        });
    }
    if let Some((last, start, end)) = pending {
        normalizer.push(last, start, end);
    }
    if normalizer.last != Class::Separator {
        normalizer.out.push(' ');
    }
    (normalizer.out, normalizer.has_variant)
}

/// Whether the character needs no decomposition. `‼` and `⁉` are emoji that would decompose into nothing
/// searchable, and `™` would add its letters to the word before it.
const fn skips_decomposition(c: char) -> bool {
    matches!(c,
        '\0'..='\x7f' | '‼' | '⁉' | '™' | '℠' | '\u{3041}'..='\u{3096}' | '\u{30a1}'..='\u{30fa}'
        | '\u{4e00}'..='\u{9fff}' | '\u{ac00}'..='\u{d7a3}')
}

/// Converts a digit of the Arabic, Persian, Indic and Southeast Asian scripts to its ASCII digit.
fn ascii_digit(c: char) -> Option<char> {
    const ZEROS: [u32; 15] = [
        0x660, 0x6f0, 0x966, 0x9e6, 0xa66, 0xae6, 0xb66, 0xbe6, 0xc66, 0xce6, 0xd66, 0xe50, 0xed0,
        0x1040, 0x17e0,
    ];
    matches!(c, '\u{660}'..='\u{17e9}').then_some(())?;
    ZEROS.iter().find_map(|zero| char::from_digit(u32::from(c).checked_sub(*zero)?, 10))
}

/// Unifies the letters that Arabic, Persian and Urdu keyboards write with different code points.
const fn arabic_form(c: char) -> char {
    match c {
        '\u{6a9}' | '\u{6aa}' => '\u{643}',             // Kaf.
        '\u{649}' | '\u{6cc}' | '\u{6d2}' => '\u{64a}', // Yeh.
        '\u{629}' | '\u{6be}' | '\u{6c1}' | '\u{6c3}' | '\u{6d5}' => '\u{647}', // Heh.
        '\u{671}' => '\u{627}',                         // Alef.
        _ => c,
    }
}

struct Normalizer<F> {
    out: String,
    /// The class of the last character written.
    last: Class,
    spelled: bool,
    has_variant: bool,
    on_origin: F,
}

impl<F: FnMut(Origin)> Normalizer<F> {
    fn push(&mut self, c: char, start: usize, end: usize) {
        let c = ascii_digit(c).unwrap_or(c);
        let class = class(c);
        match class {
            Class::Ignored => return,
            Class::Separator => {
                if self.last != Class::Separator {
                    self.out.push(' ');
                    self.last = Class::Separator;
                }
                return;
            }
            Class::Letter | Class::Unspaced => {}
        }
        if self.last != Class::Separator && self.last != class {
            self.out.push(' ');
        }
        self.last = class;
        (self.on_origin)(Origin { at: self.out.len(), start, end });
        if c.is_ascii() {
            self.out.push(c.to_ascii_lowercase());
        } else if class == Class::Unspaced {
            self.out.push(c);
        } else {
            c.to_lowercase().for_each(|c| self.letter(c));
        }
    }

    fn letter(&mut self, c: char) {
        let (short, long) = match c {
            'ä' => ("a", "ae"),
            'ö' | 'ø' => ("o", "oe"),
            'ü' => ("u", "ue"),
            'å' => ("a", "aa"),
            'ß' => ("ss", "ss"),
            'æ' => ("ae", "ae"),
            'œ' => ("oe", "oe"),
            'þ' => ("th", "th"),
            'ð' | 'đ' => ("d", "d"),
            'ł' => ("l", "l"),
            'ı' => ("i", "i"),
            'ς' => ("σ", "σ"),
            // A distinct letter, not an accented one.
            'й' => ("й", "й"),
            _ => {
                decompose_canonical(c, |part| {
                    if class(part) != Class::Ignored {
                        self.out.push(arabic_form(part));
                    }
                });
                return;
            }
        };
        self.has_variant |= short != long;
        self.out.push_str(if self.spelled { long } else { short });
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn persian_and_arabic_spellings_are_equal() {
        for (persian, arabic) in [("کتاب", "كتاب"), ("علی", "علي"), ("خانۀ", "خانة")]
        {
            assert_eq!(Normalized::of(persian), Normalized::of(arabic));
        }
    }

    #[test]
    fn texts_are_normalized() {
        for (text, plain) in [
            ("", " "),
            ("  ", " "),
            ("Hello, World!", " hello world "),
            ("don't", " don t "),
            ("Crème BRÛLÉE", " creme brulee "),
            ("Cre\u{300}me", " creme "),
            ("Straße STRASSE", " strasse strasse "),
            ("Ｆｕｌｌ　ｗｉｄｔｈ", " full width "),
            ("ﬁn", " fin "),
            ("用Rust写3个", " 用 rust 写 3 个 "),
            ("会议，明天", " 会议 明天 "),
            ("ｶﾞｲﾄﾞ ガイド カ\u{3099}イト\u{3099}", " ガイド ガイド ガイド "),
            ("\u{1112}\u{1161}\u{11ab}글 한글", " 한글 한글 "),
            ("Ёлка Йод", " елка йод "),
            ("ΟΔΟΣ οδός", " οδοσ οδοσ "),
            ("שָׁלוֹם", " שלום "),
            ("done 🎉👍🏽!", " done 🎉👍🏽 "),
            ("⭐ at ⏰, ▶\u{fe0f}go", " ⭐ at ⏰ ▶ go "),
            ("Łódź", " lodz "),
            ("हिन्दी", " हिन्दी "),
        ] {
            assert_eq!(Normalized::of(text).plain, plain, "{text}");
        }
    }

    proptest! {
        #[test]
        fn ascii_fast_path_matches_the_general_path(text in "[\\x00-\\x7f]{0,40}") {
            prop_assert_eq!(normalize_ascii(&text), normalize(&text, false, |_| {}).0);
        }
    }

    #[test]
    fn umlauts_are_spelled_out_as_well() {
        let normalized = Normalized::of("Größe für Müller");
        assert_eq!(normalized.plain, " grosse fur muller ");
        assert_eq!(normalized.spelled.as_deref(), Some(" groesse fuer mueller "));
        assert_eq!(Normalized::of("Gro\u{308}\u{df}e").spelled.as_deref(), Some(" groesse "));
        assert_eq!(Normalized::of("grosse").spelled, None);
    }

    #[test]
    fn origins_map_back_to_the_original_text() {
        let text = "Ça, 会u\u{308}";
        let mut origins = Vec::new();
        let (plain, _) = normalize(text, true, |origin| origins.push(origin));
        assert_eq!(plain, " ca 会 ue ");
        let pairs = origins.iter().map(|it| (plain.get(it.at..=it.at), text.get(it.start..it.end)));
        let pairs: Vec<_> = pairs.take(2).collect();
        assert_eq!(pairs, [(Some("c"), Some("Ç")), (Some("a"), Some("a"))]);
        assert_eq!(text.get(origins[3].start..origins[3].end), Some("u\u{308}"));
    }
}
