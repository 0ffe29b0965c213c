//! Derives a username or channel name from any text, for imports, sign-ins and channel titles.
//!
//! A repeated import must derive the same names, so the results cannot change.

use chat::limits::{self, NAME_BYTES_MAX};
use unicode_normalization::{UnicodeNormalization as _, char::is_combining_mark};

/// The valid name that is closest to `original`, unless none of its characters can be used.
#[must_use]
pub fn closest_name(original: &str) -> Option<String> {
    if let Ok(name) = limits::name(original) {
        return Some(name);
    }
    let mut name = String::new();
    for c in original.nfkd().filter(|c| !is_combining_mark(*c)).flat_map(char::to_lowercase) {
        match c {
            'a'..='z' | '0'..='9' => name.push(c),
            'ß' => name.push_str("ss"),
            'æ' => name.push_str("ae"),
            'œ' => name.push_str("oe"),
            'þ' => name.push_str("th"),
            'ø' => name.push('o'),
            'ł' => name.push('l'),
            'đ' | 'ð' => name.push('d'),
            'ı' => name.push('i'),
            _ if name.is_empty() => {}
            '.' | '_' => name.push(c),
            _ if name.ends_with('-') => {}
            _ => name.push('-'),
        }
    }
    name.truncate(NAME_BYTES_MAX);
    // A final dot would be taken for the end of a sentence in a mention.
    Some(name.trim_end_matches(['-', '.']).to_owned()).filter(|name| !name.is_empty())
}

/// Like [`closest_name`], but other scripts are transliterated.
#[must_use]
pub fn transliterated(original: &str) -> Option<String> {
    closest_name(&deunicode::deunicode(&original.nfkc().collect::<String>()).replace('\'', ""))
}

#[cfg(test)]
mod tests {
    use proptest::proptest;

    use super::*;

    #[test]
    fn other_scripts_are_transliterated() {
        for (original, expected) in [
            ("иванов", Some("ivanov")),
            ("søren.weiß", Some("soren.weiss")),
            ("Ann’s Café!", Some("anns-cafe")),
            ("!!!", None),
        ] {
            assert_eq!(transliterated(original).as_deref(), expected, "{original}");
        }
    }

    proptest! {
        #[test]
        fn a_derived_name_is_valid(text in "(?s).{0,80}") {
            assert!(transliterated(&text).is_none_or(|name| limits::is_name(&name)));
        }
    }
}
