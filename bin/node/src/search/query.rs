//! What people type to find something: words, "phrases", and where, by whom and when.
//!
//! ```text
//! Größe "nächste Woche" from:ann in:#general after:2026-01-31
//! ```
//!
//! What always holds: a text is found when it has every word; a word is found at the beginning of others, and from
//! [`INSIDE_CHARS_MIN`] letters on inside them too; whatever cannot be meant is refused with what to write.

use std::ops::Range;

use chat::{Target, Wanted, limits};

use super::folded::{Class, Folded, Origin, class, fold};
use crate::clock::utc::from_rfc3339;

/// Bytes of a query.
pub(crate) const QUERY_BYTES_MAX: usize = 1 << 10;
/// Words and phrases in a query.
pub(crate) const WORDS_MAX: usize = 16;
/// A word of so many letters is found inside others too.
const INSIDE_CHARS_MIN: usize = 4;

/// What somebody looks for.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(crate) struct Query {
    pub(crate) words: Words,
    /// Where, by whom and when.
    pub(crate) wanted: Wanted,
}

/// What a text must have. None is in every text.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(crate) struct Words(Vec<Needles>);

/// The ways to write one word or phrase: it is looked for in folded texts.
type Needles = Vec<String>;

/// What stands beside the words of a query, as the client gave it.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Filters<'a> {
    pub(crate) to: Option<&'a str>,
    pub(crate) author: Option<&'a str>,
    pub(crate) before: Option<&'a str>,
    pub(crate) after: Option<&'a str>,
}

/// Why a query cannot be meant.
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
pub(crate) enum Mistake {
    /// It has neither a word nor anything else.
    #[error("the search is empty")]
    Empty,
    /// It has nothing that is looked for.
    #[error("`{0}` has no letter and no digit")]
    NoLetter(String),
    /// It is too long.
    #[error("the search is longer than {QUERY_BYTES_MAX} bytes")]
    TooLong,
    /// It has too many words.
    #[error("the search has more than {WORDS_MAX} words and phrases")]
    TooMany,
    /// Nothing follows `from:` or another such word.
    #[error("nothing stands behind `{0}:`")]
    Missing(&'static str),
    /// Something is said twice.
    #[error("`{0}:` is said twice")]
    Twice(&'static str),
    /// No account can be called so.
    #[error("`from:{0}` names nobody")]
    Author(String),
    /// No conversation can be called so.
    #[error("`in:{0}` names no conversation")]
    Place(String),
    /// That is no day and no time.
    #[error("`{0}:{1}` is no date")]
    Date(&'static str, String),
}

impl Mistake {
    /// What to do.
    pub(crate) fn hint(&self) -> &'static str {
        match self {
            Self::Empty | Self::NoLetter(_) => {
                "give a word, or `from:`, `in:`, `before:` or `after:`"
            }
            Self::TooLong | Self::TooMany => "look for less at a time",
            Self::Missing("from") | Self::Author(_) => "write `from:alice`",
            Self::Missing("in") | Self::Place(_) => "write `in:#general` or `in:@alice`",
            Self::Missing(_) | Self::Date(..) => {
                "write a day like 2026-01-31, or a time like 2026-01-31T12:00:00Z"
            }
            Self::Twice(_) => "say it once",
        }
    }
}

/// A part of a query as it was typed.
#[derive(Debug, Eq, PartialEq)]
enum Part<'a> {
    Word(&'a str),
    /// What stands in quotes.
    Phrase(&'a str),
    /// The quote that ends it is not typed yet.
    Begun(&'a str),
}

const fn is_quote(c: char) -> bool {
    matches!(c, '"' | '\u{201c}'..='\u{201f}' | '\u{ab}' | '\u{bb}')
}

/// Take the next part off the text.
fn next_part<'a>(text: &mut &'a str) -> Option<Part<'a>> {
    let rest = text.trim_start();
    let first = rest.chars().next()?;
    let is_end: fn(char) -> bool = if is_quote(first) { is_quote } else { char::is_whitespace };
    let body = if is_quote(first) { rest.split_at(first.len_utf8()).1 } else { rest };
    let found = body.char_indices().find(|(_, c)| is_end(*c) || is_quote(*c));
    let (inside, behind) = body.split_at(found.map_or(body.len(), |(at, _)| at));
    if !is_quote(first) {
        *text = behind;
        return Some(Part::Word(inside));
    }
    *text = found.map_or("", |(_, end)| behind.split_at(end.len_utf8()).1);
    Some(if found.is_some() { Part::Phrase(inside) } else { Part::Begun(inside) })
}

impl Query {
    /// Read a query, and what was said beside it.
    pub(crate) fn parse(text: &str, beside: Filters<'_>) -> Result<Self, Mistake> {
        if text.len() > QUERY_BYTES_MAX {
            return Err(Mistake::TooLong);
        }
        let mut filters = beside;
        let mut words = Words::default();
        let (mut rest, mut has_part, mut has_filter) = (text, false, false);
        while let Some(part) = next_part(&mut rest) {
            if let Part::Word(word) = part
                && let Some((name, value)) = filter_of(word)
            {
                filters.set(name, value)?;
                continue;
            }
            has_part = true;
            words.add(&part);
            if words.0.len() > WORDS_MAX {
                return Err(Mistake::TooMany);
            }
        }
        let wanted = filters.wanted()?;
        has_filter |= wanted != Wanted::default();
        match (words.0.is_empty(), has_part, has_filter) {
            (true, true, _) => Err(Mistake::NoLetter(text.trim().to_owned())),
            (true, false, false) => Err(Mistake::Empty),
            _ => Ok(Self { words, wanted }),
        }
    }
}

/// The name and the value, when the word says where, by whom or when.
fn filter_of(word: &str) -> Option<(&'static str, &str)> {
    let (name, value) = word.split_once(':')?;
    let known = ["in", "from", "before", "after"];
    Some((known.into_iter().find(|known| name.eq_ignore_ascii_case(known))?, value))
}

impl<'a> Filters<'a> {
    fn set(&mut self, name: &'static str, value: &'a str) -> Result<(), Mistake> {
        let place = match name {
            "in" => &mut self.to,
            "from" => &mut self.author,
            "before" => &mut self.before,
            _ => &mut self.after,
        };
        if place.replace(value).is_some() { Err(Mistake::Twice(name)) } else { Ok(()) }
    }

    fn wanted(self) -> Result<Wanted, Mistake> {
        let given = |name, value: Option<&'a str>| match value.map(str::trim) {
            Some("") => Err(Mistake::Missing(name)),
            value => Ok(value),
        };
        let author = given("from", self.author)?.map(|name| {
            let bare = chat::plain::name(name, '@');
            limits::name(bare).map_err(|_invalid| Mistake::Author(name.to_owned()))
        });
        let to = given("in", self.to)?.map(|to| {
            let is_bare = !to.starts_with(['@', '#']);
            let target = if is_bare { Target::parse(&format!("#{to}")) } else { Target::parse(to) };
            target.map_err(|_invalid| Mistake::Place(to.to_owned()))
        });
        let date = |name, value| given(name, value)?.map(|value| date(name, value)).transpose();
        Ok(Wanted {
            to: to.transpose()?,
            author: author.transpose()?,
            from_us: date("after", self.after)?.unwrap_or(0),
            until_us: date("before", self.before)?.unwrap_or(u64::MAX),
        })
    }
}

/// The first microsecond of a day in UTC, or a moment.
fn date(name: &'static str, value: &str) -> Result<u64, Mistake> {
    let moment = from_rfc3339(value).or_else(|| from_rfc3339(&format!("{value}T00:00:00Z")));
    moment.ok_or_else(|| Mistake::Date(name, value.to_owned()))
}

impl Words {
    /// What has no letter adds nothing.
    fn add(&mut self, part: &Part<'_>) {
        let (Part::Word(text) | Part::Phrase(text) | Part::Begun(text)) = *part;
        let mut needles: Needles =
            Folded::of(text).each().filter_map(|folded| needle(part, folded)).collect();
        needles.dedup();
        if !needles.is_empty() && !self.0.contains(&needles) {
            self.0.push(needles);
        }
    }

    /// The ways to write each word or phrase, as they stand in folded texts.
    pub(super) fn needles(&self) -> impl Iterator<Item = &[String]> {
        self.0.iter().map(Vec::as_slice)
    }

    /// Is no word looked for?
    pub(crate) const fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Are they all in this text?
    pub(crate) fn are_in(&self, text: &str) -> bool {
        if self.0.is_empty() {
            return true;
        }
        let folded = Folded::of(text);
        let is_in = |needle: &String| folded.each().any(|text| text.contains(needle.as_str()));
        self.0.iter().all(|needles| needles.iter().any(is_in))
    }

    /// Where they are in this text: by bytes, ascending, apart from each other.
    pub(crate) fn places(&self, text: &str) -> Vec<Range<usize>> {
        let mut places = Vec::new();
        for spelled in [false, true] {
            let mut origins = Vec::new();
            let (folded, has_other) = fold(text, spelled, |origin| origins.push(origin));
            let found =
                self.0.iter().flatten().flat_map(|needle| folded.match_indices(needle.as_str()));
            places.extend(found.filter_map(|(at, found)| place(&origins, at, found)));
            if !has_other {
                break;
            }
        }
        places.sort_unstable_by_key(|place| (place.start, place.end));
        let mut apart: Vec<Range<usize>> = Vec::new();
        for place in places {
            match apart.last_mut().filter(|last| place.start <= last.end) {
                Some(last) => last.end = last.end.max(place.end),
                None => apart.push(place),
            }
        }
        apart
    }
}

/// What must stand in a folded text so that it has this part; none for what has no letter.
fn needle(part: &Part<'_>, folded: &str) -> Option<String> {
    let bare = folded.trim();
    let (first, last) = (bare.chars().next()?, bare.chars().next_back()?);
    let is_free = |c| class(c) == Class::Free;
    let is_inside = matches!(part, Part::Word(_))
        && !bare.contains(' ')
        && bare.chars().count() >= INSIDE_CHARS_MIN;
    let before = if is_free(first) || is_inside { "" } else { " " };
    let behind = if is_free(last) || !matches!(part, Part::Phrase(_)) { "" } else { " " };
    Some(format!("{before}{bare}{behind}"))
}

/// Where something that was found in a folded text stands in the text itself.
fn place(origins: &[Origin], at: usize, found: &str) -> Option<Range<usize>> {
    let first = at + (found.len() - found.trim_start().len());
    let end = at + found.trim_end().len();
    let origin = |at| origins.get(origins.partition_point(|it| it.at <= at).checked_sub(1)?);
    Some(origin(first)?.start..origin(end.checked_sub(1)?)?.end)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn parse(text: &str) -> Result<Query, Mistake> {
        Query::parse(text, Filters::default())
    }

    fn finds(query: &str, text: &str) -> bool {
        parse(query).unwrap().words.are_in(text)
    }

    #[test]
    fn whatever_is_an_emoji_is_found() {
        for emoji in ["‼", "⁉", "〰", "〽"] {
            assert!(finds(emoji, &format!("so{emoji}\u{fe0f} it is")), "{emoji}");
            assert!(!finds(emoji, "so!! it is!?"), "{emoji}");
        }
        assert!(finds("\"acme widget\"", "Acme® Widget") && finds("Acme©", "acme"));
        // These stand among the pictures, and are punctuation.
        let all = ('\0'..=char::MAX).filter(|c| !matches!(c, '©' | '®' | '\u{2329}' | '\u{232a}'));
        for picture in all.filter(|c| chat::plain::is_picture(*c)) {
            assert!(finds(&picture.to_string(), &format!("so {picture} it is")), "{picture}");
        }
    }

    #[test]
    fn words_find_what_a_person_expects() {
        for (query, text) in [
            ("hello", "Hello, World!"),
            ("wor hel", "Hello, World!"),
            ("maschine", "Die Spülmaschine ist kaputt"),
            ("spuelmaschine", "Die Spülmaschine ist kaputt"),
            ("spulmaschine", "Die Spülmaschine ist kaputt"),
            ("Müller", "Frau Mueller kommt"),
            ("strasse", "Hauptstraße 3"),
            ("STRAẞE", "Hauptstrasse 3"),
            ("cafe", "Treffen im Café"),
            ("café", "meet at the cafe"),
            ("会", "明天开会吗"),
            ("开会", "明天开会吗"),
            ("ガイド", "旅行ｶﾞｲﾄﾞ"),
            ("회의", "오늘회의가 있어요"),
            ("\"nächste Woche\"", "Bis nächste Woche!"),
            ("“next week”", "see you next week."),
            ("\"next we", "see you next week."),
            ("node.toml", "look at node.toml, please"),
            ("用rust", "我们用Rust写的"),
            ("🎉", "done 🎉"),
            ("v1.2", "released v1.2.3"),
        ] {
            assert!(finds(query, text), "{query} is in {text}");
        }
        for (query, text) in [
            ("ello", "yelp"),
            ("ell", "Hello"),
            ("hello there", "Hello, World!"),
            ("\"next week\"", "next weekend"),
            ("\"week next\"", "next week"),
            ("会议", "开会，议事"),
            ("node.toml", "the node has a toml"),
        ] {
            assert!(!finds(query, text), "{query} is not in {text}");
        }
    }

    #[test]
    fn where_by_whom_and_when_stand_among_the_words() {
        let query =
            parse("from:@Ann lunch IN:general after:2026-01-31 before:2026-02-01T12:00:00+01:00");
        let Query { words, wanted } = query.unwrap();
        assert_eq!(words, parse("lunch").unwrap().words);
        assert_eq!(wanted.author.as_deref(), Some("ann"));
        assert_eq!(wanted.to, Some(Target::channel("general")));
        assert_eq!(wanted.from_us, from_rfc3339("2026-01-31T00:00:00Z").unwrap());
        assert_eq!(wanted.until_us, from_rfc3339("2026-02-01T11:00:00Z").unwrap());
        let beside = Filters { to: Some("@bob"), ..Filters::default() };
        assert_eq!(Query::parse("", beside).unwrap().wanted.to, Some(Target::user("bob")));
        // What looks like it and is something else is a word.
        assert_eq!(parse("https://example.org").unwrap().wanted, Wanted::default());
    }

    #[test]
    fn what_cannot_be_meant_is_told() {
        let many: String = (0..=WORDS_MAX).map(|at| format!("word{at} ")).collect();
        for (query, told) in [
            ("", "the search is empty"),
            (" ", "the search is empty"),
            ("?!", "`?!` has no letter and no digit"),
            ("\"\"", "`\"\"` has no letter and no digit"),
            ("from:", "nothing stands behind `from:`"),
            ("from:ann from:bob", "`from:` is said twice"),
            ("from:a/b", "`from:a/b` names nobody"),
            ("in:@", "`in:@` names no conversation"),
            ("before:yesterday", "`before:yesterday` is no date"),
            ("after:2026-02-30", "`after:2026-02-30` is no date"),
            (&"a".repeat(QUERY_BYTES_MAX + 1), "the search is longer than 1024 bytes"),
            (&many, "the search has more than 16 words and phrases"),
        ] {
            let mistake = parse(query).unwrap_err();
            assert_eq!(mistake.to_string(), told);
            assert!(!mistake.hint().is_empty());
        }
        let beside = Filters { author: Some("ann"), ..Filters::default() };
        assert_eq!(Query::parse("from:bob", beside), Err(Mistake::Twice("from")));
    }

    #[test]
    fn what_is_found_is_marked() {
        for (query, text, marked) in [
            ("hel wor", "Hello, world", "[Hel]lo, [wor]ld"),
            ("grosse", "Die Größe", "Die [Größe]"),
            ("mueller", "Müller, Mueller", "[Müller], [Mueller]"),
            ("\"next week\"", "the next  week", "the [next  week]"),
            ("会", "开会会", "开[会会]"),
            ("strasse", "Hauptstraße", "Haupt[straße]"),
            ("an ann", "Ann", "[Ann]"),
        ] {
            let places = parse(query).unwrap().words.places(text);
            let mut shown = text.to_owned();
            for place in places.iter().rev() {
                shown.insert(place.end, ']');
                shown.insert(place.start, '[');
            }
            assert_eq!(shown, marked, "{query}");
        }
    }

    proptest! {
        /// Whatever is typed and written: nothing panics, and what is found has its place.
        #[test]
        fn a_text_that_is_found_has_marks(
            query in "[a-cäüß\" 会议]{0,6}|\\PC{0,12}",
            text in "[a-cÄuüße\u{308} 会议]{0,12}|\\PC{0,40}",
        ) {
            let Ok(Query { words, .. }) = parse(&query) else { return Ok(()) };
            let places = words.places(&text);
            prop_assert!(places.iter().all(|place| text.get(place.clone()).is_some_and(|it| !it.is_empty())));
            if words.are_in(&text) && !words.0.is_empty() {
                prop_assert!(!places.is_empty());
            }
        }

        /// A text is found by each of its words, and by itself as a phrase.
        #[test]
        fn a_text_is_found_by_its_own_words(text in "[a-zA-ZäÖüß0-9., ]{1,40}|\\PC{1,20}") {
            for word in text.split_whitespace().filter(|word| filter_of(word).is_none()) {
                if let Ok(query) = parse(word) {
                    prop_assert!(query.words.are_in(&text), "{word}");
                }
            }
            let text = text.replace(is_quote, " ");
            if let Ok(query) = parse(&format!("\"{text}\"")) {
                prop_assert!(query.words.are_in(&text));
            }
        }
    }
}
