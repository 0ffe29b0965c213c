//! Matches the beginning of a person's name, for autocompletion. Case and accents are ignored.

use chat::{accounts::AccountName, normalize};
use unicode_normalization::{UnicodeNormalization as _, char::is_combining_mark};
use words::is_unspaced;

/// The text that a user has typed so far.
#[derive(Debug)]
pub(super) struct NameQuery {
    folded: String,
    /// Whether the text may match inside a word, because its script does not separate words.
    matches_anywhere: bool,
}

impl NameQuery {
    pub(super) fn new(text: &str) -> Self {
        let folded = fold(normalize::name(text, '@'));
        Self { matches_anywhere: folded.starts_with(is_unspaced), folded }
    }

    pub(super) fn matches(&self, AccountName { username, display_name }: AccountName<'_>) -> bool {
        if username.starts_with(&self.folded) {
            return true;
        }
        let name = fold(display_name);
        let mut is_in_word = false;
        name.char_indices().any(|(at, c)| {
            let is_start = self.matches_anywhere || !is_in_word;
            is_in_word = c.is_alphanumeric() && !is_unspaced(c);
            is_start && name.get(at..).is_some_and(|rest| rest.starts_with(&self.folded))
        })
    }
}

/// Lowercases a text and removes its accents.
fn fold(text: &str) -> String {
    let mut folded = String::with_capacity(text.len());
    for c in text.nfkd().flat_map(char::to_lowercase).filter(|c| !is_combining_mark(*c)) {
        // Unicode does not decompose these letters.
        match c {
            'ß' => folded.push_str("ss"),
            'æ' => folded.push_str("ae"),
            'œ' => folded.push_str("oe"),
            'ø' => folded.push('o'),
            'ł' => folded.push('l'),
            'đ' => folded.push('d'),
            'ı' => folded.push('i'),
            'ς' => folded.push('σ'),
            _ => folded.push(c),
        }
    }
    folded
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_beginning_of_any_word_matches_in_any_script() {
        for (text, display_name, expected) in [
            ("@U", "", true),
            ("mul", "Zoë Müller", true),
            ("ZOE MÜ", "Zoë Müller", true),
            ("ller", "Zoë Müller", false),
            ("luc", "Jean-Luc", true),
            ("lukasz", "Łukasz", true),
            ("ива", "Пётр Иванов", true),
            ("ванов", "Пётр Иванов", false),
            ("ΝΙΚΟΣ", "Νίκος", true),
            ("محم", "مُحَمَّد علي", true),
            ("太郎", "山田太郎", true),
            ("민수", "김민수", true),
            ("ชาย", "สมชาย", true),
            ("花", "山田太郎", false),
        ] {
            let name = AccountName { username: "user", display_name };
            assert_eq!(NameQuery::new(text).matches(name), expected, "{text} in {display_name}");
        }
    }
}
