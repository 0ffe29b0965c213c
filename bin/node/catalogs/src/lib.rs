//! The texts for members. Each language is one flat JSON file in `bin/node/assets/lang`, which the web client, its
//! service worker, push notifications and mails share.
//!
//! A text that a catalog lacks is taken from the English one.

use std::{collections::BTreeMap, sync::LazyLock};

/// The code and the JSON of each catalog. English is the first.
static SOURCES: &[(&str, &str)] = include!(concat!(env!("OUT_DIR"), "/sources.rs"));

static TEXTS: LazyLock<Vec<BTreeMap<String, String>>> = LazyLock::new(|| {
    let parse = |(code, source): &(&str, &str)| {
        serde_json::from_str(source).unwrap_or_else(|error| panic!("lang/{code}.json: {error}"))
    };
    SOURCES.iter().map(parse).collect()
});

/// A language that has a catalog. The default is English.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub struct Language(usize);

impl Language {
    /// Returns all languages, English first.
    pub fn all() -> impl Iterator<Item = Self> {
        (0..SOURCES.len()).map(Self)
    }

    /// Returns the language of a tag such as `de-AT`: that of its region if there is one, and English for an unknown tag.
    #[must_use]
    pub fn of(tag: &str) -> Self {
        let base = |tag: &str| tag.split('-').next().unwrap_or(tag).to_ascii_lowercase();
        let exact = Self::all().find(|it| it.code().eq_ignore_ascii_case(tag));
        exact.or_else(|| Self::all().find(|it| base(it.code()) == base(tag))).unwrap_or_default()
    }

    /// Its BCP 47 tag, which is the name of its file.
    #[must_use]
    pub fn code(self) -> &'static str {
        SOURCES[self.0].0
    }

    /// The JSON of its catalog.
    #[must_use]
    pub fn source(self) -> &'static str {
        SOURCES[self.0].1
    }

    /// Returns a text with its placeholders replaced. A placeholder within a value stays as it is.
    ///
    /// # Panics
    /// The English catalog lacks the key.
    #[must_use]
    pub fn text(self, key: &str, values: &[(&str, &str)]) -> String {
        let own = TEXTS[self.0].get(key).filter(|text| !text.is_empty());
        let mut parts = own.unwrap_or_else(|| &TEXTS[0][key]).split('{');
        let mut text = parts.next().unwrap_or_default().to_owned();
        for part in parts {
            let filled = part.split_once('}').and_then(|(name, rest)| {
                values.iter().find(|(known, _)| *known == name).map(|(_, value)| [*value, rest])
            });
            text.extend(filled.unwrap_or(["{", part]));
        }
        text
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_tag_selects_its_language_whatever_the_region() {
        let codes = ["de-AT", "PT", "pt-br", "xx", ""].map(|tag| Language::of(tag).code());
        assert_eq!(codes, ["de", "pt-BR", "pt-BR", "en", "en"]);
    }

    #[test]
    fn values_are_inserted_once_in_every_language() {
        for language in Language::all() {
            let text = language.text("notice.in", &[("name", "{place}"), ("place", "#ops")]);
            assert_eq!(
                (text.matches("{place}").count(), text.matches("#ops").count()),
                (1, 1),
                "{text}"
            );
        }
    }
}
