//! Search query syntax: words, "phrases", alternatives, exclusions, and filters on conversation, author, time and
//! content.
//!
//! ```text
//! Größe OR size "nächste Woche" -staging has:link from:ann in:#general after:2026-01-31
//! ```
//!
//! Invariants:
//! - a message matches if it contains every word, or one of its `OR` alternatives, and no excluded word;
//! - each word or phrase may be in the body or in the name of any attachment;
//! - an emoji and its shortcode match each other;
//! - a word matches as a prefix, and also as a substring if it has at least `SUBSTRING_CHARS_MIN` letters;
//! - an invalid query is rejected with a hint on the correct syntax.

mod operators;

use std::{collections::BTreeSet, iter, ops::Range};

use chat::{MessageFilter, Target, limits};
use words::{Class, Normalized, Origin, class, normalize};

use self::operators::Term;
use crate::{clock::utc::from_date_or_rfc3339, markdown};

/// Maximum query length.
pub const QUERY_BYTES_MAX: usize = 1 << 10;
/// Maximum number of words and phrases in a query.
pub(crate) const WORDS_MAX: usize = 16;
/// Minimum length for substring matching.
const SUBSTRING_CHARS_MIN: usize = 4;

/// The Arabic definite article, alone and after the particles that are written together with it.
const ARABIC_ARTICLES: [&str; 6] = ["ال", "وال", "بال", "فال", "كال", "لل"];

/// A parsed search query.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Query {
    pub(crate) words: Words,
    /// Filters on conversation, author and time.
    pub(crate) filter: MessageFilter,
    /// The query has `from:me`, so the author is the caller.
    pub(crate) is_from_caller: bool,
    /// The query has `-from:me`.
    pub(crate) excludes_caller: bool,
}

/// The conditions on a message's text and file names. Without any, every message matches.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Words {
    /// The text must contain one needle of each list.
    required: Vec<Vec<Needle>>,
    /// The text must contain none of these.
    excluded: Vec<Needle>,
    /// Whether the text must have a link, or must have none.
    has_link: Option<bool>,
    /// The text must contain one of these keywords, which have commas between them.
    keywords: Option<KeywordList>,
}

/// A list of keywords with its matcher.
#[derive(Clone, Debug)]
struct KeywordList(String, words::Keywords<()>);

impl PartialEq for KeywordList {
    fn eq(&self, other: &Self) -> bool {
        self.0 == other.0
    }
}

impl Eq for KeywordList {}

/// One spelling of a word or phrase.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(super) struct Needle {
    /// The substring to find in normalized text.
    pub(super) normalized: String,
    /// A lowercase name such as `c++`, which must also occur as typed, because normalization drops its signs.
    literal: Option<String>,
}

/// Unparsed filter values.
#[derive(Clone, Copy, Debug, Default)]
pub struct Filters<'a> {
    pub(crate) to: Option<&'a str>,
    pub(crate) author: Option<&'a str>,
    pub(crate) before: Option<&'a str>,
    pub(crate) after: Option<&'a str>,
    pub(crate) on: Option<&'a str>,
}

/// The reason why a query is invalid.
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
pub enum QueryError {
    /// It has no words and no filters.
    #[error("the search is empty")]
    Empty,
    /// It has no searchable characters.
    #[error("`{0}` contains no letters or digits")]
    NoLetter(String),
    /// It is too long.
    #[error("the search is longer than {QUERY_BYTES_MAX} bytes")]
    TooLong,
    /// It has too many words.
    #[error("the search has more than {WORDS_MAX} words and phrases")]
    TooMany,
    /// A filter such as `from:` has no value.
    #[error("`{0}:` needs a value")]
    Missing(&'static str),
    /// A filter is repeated.
    #[error("`{0}:` is used twice")]
    Twice(&'static str),
    /// The author is not a valid username.
    #[error("`from:{0}` is not a valid username")]
    Author(String),
    /// The conversation name is invalid.
    #[error("`in:{0}` is not a valid conversation")]
    Conversation(String),
    /// `has:` has an unknown value.
    #[error("`has:{0}` is not a known filter")]
    Has(String),
    /// The filter exists in other chat services only.
    #[error("`{0}` is not a known filter")]
    Unknown(String),
    /// The value is neither a date nor a timestamp.
    #[error("`{0}:{1}` is not a valid date")]
    Date(&'static str, String),
    /// An operator is used in a way that the search cannot follow.
    #[error("`{0}` cannot be used this way")]
    Operator(String),
}

impl QueryError {
    /// The part of the search that is wrong.
    pub(crate) fn term(&self) -> Option<String> {
        Some(match self {
            Self::Empty | Self::TooLong | Self::TooMany => return None,
            Self::NoLetter(term) | Self::Unknown(term) | Self::Operator(term) => term.clone(),
            Self::Missing(filter) | Self::Twice(filter) => format!("{filter}:"),
            Self::Author(name) => format!("from:{name}"),
            Self::Conversation(name) => format!("in:{name}"),
            Self::Has(kind) => format!("has:{kind}"),
            Self::Date(filter, date) => format!("{filter}:{date}"),
        })
    }

    /// Returns advice on fixing the query.
    pub(crate) fn hint(&self) -> &'static str {
        match self {
            Self::Empty | Self::NoLetter(_) => {
                "enter a word, or `from:`, `in:`, `before:` or `after:`"
            }
            Self::TooLong | Self::TooMany => "use a shorter search",
            Self::Missing("from") | Self::Author(_) => "write `from:alice`",
            Self::Missing("in") | Self::Conversation(_) => "write `in:#general` or `in:@alice`",
            Self::Missing("has") | Self::Has(_) => "write `has:file` or `has:link`",
            Self::Missing(_) | Self::Date(..) => {
                "write a day like 2026-01-31, or a time like 2026-01-31T12:00:00Z"
            }
            Self::Unknown(_) => {
                "use `from:`, `in:`, `before:`, `after:`, `on:` or `has:`, or put the text in quotes"
            }
            Self::Twice(_) => "use each filter only once",
            Self::Operator(_) => {
                "`OR` joins single words or phrases, and `-` excludes one word, phrase, author, conversation or `has:`"
            }
        }
    }
}

/// A token of the raw query.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum Token<'a> {
    Word(&'a str),
    /// Quoted text.
    Phrase(&'a str),
    /// A phrase without its closing quote.
    OpenPhrase(&'a str),
}

const fn is_quote(c: char) -> bool {
    matches!(c, '"' | '\u{201c}'..='\u{201f}' | '\u{ab}' | '\u{bb}')
}

/// Consumes the next token.
fn next_token<'a>(text: &mut &'a str) -> Option<Token<'a>> {
    let rest = text.trim_start();
    let first = rest.chars().next()?;
    let is_end: fn(char) -> bool = if is_quote(first) { is_quote } else { char::is_whitespace };
    let body = if is_quote(first) { rest.split_at(first.len_utf8()).1 } else { rest };
    let found = body.char_indices().find(|(_, c)| is_end(*c) || is_quote(*c));
    let (inside, after) = body.split_at(found.map_or(body.len(), |(at, _)| at));
    if !is_quote(first) {
        *text = after;
        return Some(Token::Word(inside));
    }
    *text = found.map_or("", |(_, end)| after.split_at(end.len_utf8()).1);
    Some(if found.is_some() { Token::Phrase(inside) } else { Token::OpenPhrase(inside) })
}

impl Query {
    /// Parses a query together with filters that were given as separate parameters.
    pub(crate) fn parse(text: &str, parameters: Filters<'_>) -> Result<Self, QueryError> {
        if text.len() > QUERY_BYTES_MAX {
            return Err(QueryError::TooLong);
        }
        let (mut filters, mut words, mut filter) =
            (parameters, Words::default(), MessageFilter::default());
        let (mut terms, mut excludes_caller) = (Vec::new(), false);
        for (token, is_excluded) in operators::terms(text)? {
            let Token::Word(word) = token else {
                terms.push((token, is_excluded));
                continue;
            };
            match filter_of(word) {
                None if is_foreign_filter(word) => {
                    return Err(QueryError::Unknown(word.to_owned()));
                }
                None => terms.push((token, is_excluded)),
                Some((name, "")) => return Err(QueryError::Missing(name)),
                Some(("has", what)) => {
                    let slot = match &*what.to_ascii_lowercase() {
                        "file" => &mut filter.has_file,
                        "link" => &mut words.has_link,
                        _ => return Err(QueryError::Has(what.to_owned())),
                    };
                    if slot.replace(!is_excluded) == Some(is_excluded) {
                        return Err(QueryError::Twice("has"));
                    }
                }
                Some((name, value)) if !is_excluded => filters.set(name, value)?,
                Some(("from", name)) if name.eq_ignore_ascii_case("me") => excludes_caller = true,
                Some(("from", name)) => filter.excluded_authors.push(author(name)?),
                Some(("in", to)) => filter.excluded_conversations.push(conversation(to)?),
                Some(_) => return Err(QueryError::Operator(format!("-{word}"))),
            }
        }
        let is_from_caller =
            filters.author.take_if(|name| name.eq_ignore_ascii_case("me")).is_some();
        let filter = filters.added_to(filter)?;
        let has_filter = filter != MessageFilter::default()
            || is_from_caller
            || excludes_caller
            || words.has_link.is_some();
        // Exclusions alone would match nearly everything, so `-verbose` alone searches for that word.
        let is_required =
            |(token, is_excluded): &Term<'_>| !is_excluded && !needles(token).is_empty();
        if !has_filter && !terms.iter().any(is_required) {
            terms.iter_mut().for_each(|(_, is_excluded)| *is_excluded = false);
        }
        if words.add_all(&terms) > WORDS_MAX {
            return Err(QueryError::TooMany);
        }
        match (words.required.is_empty() && words.excluded.is_empty(), terms.is_empty()) {
            (true, false) => Err(QueryError::NoLetter(text.trim().to_owned())),
            (true, true) if !has_filter => Err(QueryError::Empty),
            _ => Ok(Self { words, filter, is_from_caller, excludes_caller }),
        }
    }

    /// Lets each `@name` in the query's `text` also match mentions of that person under the other `names`.
    pub(crate) fn add_other_names(&mut self, text: &str, names: impl Fn(&str) -> Vec<String>) {
        let words = text.split_whitespace().map(|it| it.trim_start_matches('-'));
        for word in BTreeSet::from_iter(words.filter(|it| it.starts_with('@'))) {
            let (Ok(name), own) = (author(word), needles(&Token::Word(word))) else { continue };
            let mention = |name: String| {
                let literal = Some(format!("@{name}"));
                let spellings = needles(&Token::Phrase(&name)).into_iter();
                Vec::from_iter(spellings.map(|it| Needle { literal: literal.clone(), ..it }))
            };
            let others =
                Vec::from_iter(names(&name).into_iter().filter(|it| *it != name).flat_map(mention));
            let lists = self.words.required.iter_mut().chain([&mut self.words.excluded]);
            for list in lists.filter(|list| own.first().is_some_and(|it| list.contains(it))) {
                list.extend(others.iter().cloned());
            }
        }
    }

    /// The query for other people's messages with one of these keywords, in the caller's conversations.
    pub(crate) fn for_keywords(list: &str, from_us: u64) -> Self {
        // The index has each message as typed, where markup may stand between two words.
        let longest_word = |keyword: &str| {
            let plain = Normalized::of(&keyword.replace(chat::normalize::is_pictographic, " "));
            let longest = plain
                .spellings()
                .map(|it| it.split_ascii_whitespace().max_by_key(|word| word.len()));
            longest.map(|word| Some(needles(&Token::Phrase(word?)))).collect::<Option<Vec<_>>>()
        };
        let needles: Option<Vec<_>> = words::split_keywords(list).map(longest_word).collect();
        let words = Words {
            required: needles.iter().map(|needles| needles.concat().concat()).collect(),
            keywords: Some(KeywordList(list.to_owned(), words::Keywords::from_list(list))),
            ..Words::default()
        };
        let filter = MessageFilter { from_us, is_joined: true, ..MessageFilter::default() };
        Self { words, filter, is_from_caller: false, excludes_caller: true }
    }
}

/// Whether a word is a filter of Slack, Mattermost or Zulip. Other words with a colon, such as `error:42`, are text.
fn is_foreign_filter(word: &str) -> bool {
    let names = ["is", "to", "with", "during", "hasmy", "ext", "sender", "channel"];
    let (name, value) = word.split_once([':', '：']).unwrap_or_default();
    let has_value = !value.is_empty() && !value.starts_with(':');
    has_value && names.iter().any(|known| name.eq_ignore_ascii_case(known))
}

/// Splits a word into filter name and value, if it is a filter.
fn filter_of(word: &str) -> Option<(&'static str, &str)> {
    let (name, value) = word.split_once([':', '：'])?;
    let known = ["in", "from", "before", "after", "on", "has"];
    Some((known.into_iter().find(|known| name.eq_ignore_ascii_case(known))?, value))
}

impl<'a> Filters<'a> {
    fn set(&mut self, name: &'static str, value: &'a str) -> Result<(), QueryError> {
        let slot = match name {
            "in" => &mut self.to,
            "from" => &mut self.author,
            "before" => &mut self.before,
            "on" => &mut self.on,
            _ => &mut self.after,
        };
        if slot.replace(value).is_some() { Err(QueryError::Twice(name)) } else { Ok(()) }
    }

    fn added_to(self, filter: MessageFilter) -> Result<MessageFilter, QueryError> {
        let non_empty = |name, value: Option<&'a str>| match value.map(str::trim) {
            Some("") => Err(QueryError::Missing(name)),
            value => Ok(value),
        };
        let author = non_empty("from", self.author)?.map(author);
        let to = non_empty("in", self.to)?.map(conversation);
        let date = |name, value| non_empty(name, value)?.map(|value| date(name, value)).transpose();
        let day = date("on", self.on)?;
        let day_end = day.map_or(u64::MAX, |day| day.saturating_add(limits::DAY_US));
        Ok(MessageFilter {
            to: to.transpose()?,
            author: author.transpose()?,
            from_us: date("after", self.after)?.max(day).unwrap_or(0),
            until_us: date("before", self.before)?.unwrap_or(u64::MAX).min(day_end),
            ..filter
        })
    }
}

fn author(name: &str) -> Result<String, QueryError> {
    let bare = chat::normalize::name(name, '@');
    limits::name(bare).map_err(|_invalid| QueryError::Author(name.to_owned()))
}

fn conversation(to: &str) -> Result<Target, QueryError> {
    let is_bare = !to.starts_with(['@', '#']);
    let target = if is_bare { Target::parse(&format!("#{to}")) } else { Target::parse(to) };
    target.map_err(|_invalid| QueryError::Conversation(to.to_owned()))
}

fn date(name: &'static str, value: &str) -> Result<u64, QueryError> {
    from_date_or_rfc3339(value).ok_or_else(|| QueryError::Date(name, value.to_owned()))
}

impl Words {
    /// Adds the terms that have searchable characters, and returns how many were new.
    fn add_all(&mut self, terms: &[Term<'_>]) -> usize {
        let (mut count, mut is_alternative) = (0, false);
        // Whether the last list in `required` belongs to the current chain of `OR` terms.
        let mut has_list = false;
        for (at, (token, is_excluded)) in terms.iter().enumerate() {
            let is_required =
                |at: usize| terms.get(at).is_some_and(|(_, is_excluded)| !is_excluded);
            let is_between = at > 0 && [at - 1, at, at + 1].into_iter().all(is_required);
            if *token == Token::Word("OR") && is_between && !is_alternative {
                is_alternative = true;
                continue;
            }
            let needles = needles(token);
            count += usize::from(!needles.is_empty() && !self.required.contains(&needles));
            let extends_list = is_alternative && has_list;
            has_list = extends_list || !needles.is_empty();
            match self.required.last_mut() {
                Some(last) if extends_list => last.extend(needles),
                Some(_) | None if *is_excluded => self.excluded.extend(needles),
                Some(_) | None if needles.is_empty() => {}
                Some(_) | None => self.required.push(needles),
            }
            is_alternative = false;
        }
        count
    }

    /// Returns the alternative needles of each required word or phrase.
    pub(super) fn needles(&self) -> impl Iterator<Item = &[Needle]> {
        self.required.iter().map(Vec::as_slice)
    }

    /// Whether the text must have a link.
    pub(super) fn requires_link(&self) -> bool {
        self.has_link == Some(true)
    }

    /// Whether an exclusion rules out a required word, as in `the -t`. The index cannot see that nothing matches.
    pub(crate) fn accepts_none(&self) -> bool {
        let is_excluded = |needle: &Needle| {
            let mut excluded = self.excluded.iter().filter(|it| it.literal.is_none());
            excluded.any(|it| needle.normalized.contains(&it.normalized))
        };
        self.required.iter().any(|needles| !needles.is_empty() && needles.iter().all(is_excluded))
    }

    const fn has_required(&self) -> bool {
        !self.required.is_empty()
    }

    /// Whether every text matches.
    pub(crate) const fn accepts_all(&self) -> bool {
        !self.has_required()
            && self.excluded.is_empty()
            && self.has_link.is_none()
            && self.keywords.is_none()
    }

    /// Whether a message without attachments meets all conditions.
    #[cfg(test)]
    pub(crate) fn all_match(&self, text: &str) -> bool {
        self.matches(text, &[])
    }

    /// Whether `text` contains at least one required word.
    pub(crate) fn any_match(&self, text: &str) -> bool {
        self.has_required() && {
            let normalized = Normalized::of(text);
            self.required.iter().flatten().any(|needle| needle.is_in(text, &normalized))
        }
    }

    /// Whether a message with this body and these attachments meets all conditions.
    pub(crate) fn matches(&self, text: &str, file_names: &[&str]) -> bool {
        if self.accepts_all() {
            return true;
        }
        let shown = markdown::with_emoji(text);
        let texts = iter::once(text).chain(shown.as_deref()).chain(file_names.iter().copied());
        let texts: Vec<_> = texts.map(|text| (text, Normalized::of(text))).collect();
        let is_in =
            |needle: &Needle| texts.iter().any(|(text, normalized)| needle.is_in(text, normalized));
        self.required.iter().all(|needles| needles.iter().any(is_in))
            && !self.excluded.iter().any(is_in)
            && self.has_link.is_none_or(|is_wanted| markdown::has_link(text) == is_wanted)
            && self.keywords.as_ref().is_none_or(|KeywordList(_, keywords)| {
                markdown::readings(text).iter().any(|text| !keywords.owners_in(text).is_empty())
            })
    }

    /// Returns the byte ranges of the matches in `text`, sorted and disjoint.
    pub(crate) fn match_ranges(&self, text: &str) -> Vec<Range<usize>> {
        let mut match_ranges = Vec::new();
        for spelled in [false, true] {
            let mut origins = Vec::new();
            let (normalized, has_variant) = normalize(text, spelled, |origin| origins.push(origin));
            let found = self
                .required
                .iter()
                .flatten()
                .flat_map(|needle| normalized.match_indices(&needle.normalized));
            match_ranges
                .extend(found.filter_map(|(at, found)| original_range(&origins, at, found)));
            if !has_variant {
                break;
            }
        }
        match_ranges.sort_unstable_by_key(|range| (range.start, range.end));
        let mut merged: Vec<Range<usize>> = Vec::new();
        for range in match_ranges {
            match merged.last_mut().filter(|last| range.start <= last.end) {
                Some(last) => last.end = last.end.max(range.end),
                None => merged.push(range),
            }
        }
        merged
    }
}

impl Needle {
    fn is_in(&self, text: &str, normalized: &Normalized) -> bool {
        normalized.spellings().any(|spelling| spelling.contains(&self.normalized))
            && self.literal.as_ref().is_none_or(|literal| has_word(text, literal))
    }
}

/// Returns the spellings of a word or phrase, or none if it has no searchable characters.
fn needles(token: &Token<'_>) -> Vec<Needle> {
    let (Token::Word(text) | Token::Phrase(text) | Token::OpenPhrase(text)) = *token;
    let name = text.strip_suffix("++").or_else(|| text.strip_suffix('#'));
    if let Some(name) =
        name.filter(|name| !name.is_empty() && name.chars().all(|c| c.is_ascii_alphabetic()))
    {
        let normalized = format!(" {} ", name.to_ascii_lowercase());
        return vec![Needle { normalized, literal: Some(text.to_ascii_lowercase()) }];
    }
    let normalized = Normalized::of(text);
    let mut all: Vec<_> = normalized.spellings().filter_map(|text| needle(token, text)).collect();
    all.dedup();
    // A longer word also matches inside words, and so after its article.
    let first = all.first().and_then(|first| first.strip_prefix(' ')).map(str::to_owned);
    if let (Token::Word(_), Some(word)) = (token, first)
        && word.starts_with(|c| matches!(c, '\u{621}'..='\u{64a}'))
    {
        all.extend(ARABIC_ARTICLES.map(|article| format!(" {article}{word}")));
    }
    if let Some(shown) = markdown::with_emoji(text).filter(|shown| shown != text) {
        all.extend(Normalized::of(&shown).spellings().filter_map(|text| needle(token, text)));
    }
    all.into_iter().map(|normalized| Needle { normalized, literal: None }).collect()
}

/// Whether a word of `text` begins with this lowercase ASCII text.
fn has_word(text: &str, literal: &str) -> bool {
    let text = text.to_ascii_lowercase();
    let mut starts = text.match_indices(literal).map(|(at, _)| text.split_at(at).0);
    starts.any(|before| !before.ends_with(|c: char| c.is_ascii_alphanumeric()))
}

/// Returns the substring to find in normalized text, or `None` if the token has no searchable characters.
fn needle(token: &Token<'_>, normalized: &str) -> Option<String> {
    let bare = normalized.trim();
    let (first, last) = (bare.chars().next()?, bare.chars().next_back()?);
    let is_unspaced = |c| class(c) == Class::Unspaced;
    // A version or a date may follow a letter, as in `v2.14.1`.
    let is_substring = matches!(token, Token::Word(_))
        && (!bare.contains(' ') || first.is_ascii_digit())
        && bare.chars().count() >= SUBSTRING_CHARS_MIN;
    let before = if is_unspaced(first) || is_substring { "" } else { " " };
    let after = if is_unspaced(last) || !matches!(token, Token::Phrase(_)) { "" } else { " " };
    Some(format!("{before}{bare}{after}"))
}

/// Maps a match in the normalized text to its range in the original.
fn original_range(origins: &[Origin], at: usize, found: &str) -> Option<Range<usize>> {
    let first = at + (found.len() - found.trim_start().len());
    let end = at + found.trim_end().len();
    let origin = |at| origins.get(origins.partition_point(|it| it.at <= at).checked_sub(1)?);
    Some(origin(first)?.start..origin(end.checked_sub(1)?)?.end)
}

#[cfg(test)]
mod tests;
