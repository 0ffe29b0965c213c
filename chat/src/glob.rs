//! Glob patterns for names: `*`, `?`, `[a-z]` and `[!a-z]`.
//!
//! Matching backtracks only to the last `*`, so it takes at most pattern × name steps.

use alloc::{borrow::ToOwned, string::String, vec::Vec};

use crate::{limits::GLOB_BYTES_MAX, rejection::Rejection};

/// A pattern.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) struct Glob {
    parts: Vec<Part>,
    prefix: String,
}

#[derive(Clone, Debug, Eq, PartialEq)]
enum Part {
    Any,
    One,
    Char(char),
    Set { negated: bool, ranges: Vec<(char, char)> },
}

impl Glob {
    /// Parses a case-insensitive pattern.
    pub(crate) fn parse(text: &str) -> Result<Self, Rejection> {
        if text.is_empty() || text.len() > GLOB_BYTES_MAX {
            return Err(Rejection::GlobInvalid);
        }
        let text = text.to_lowercase();
        let (mut parts, chars) = (Vec::new(), Vec::from_iter(text.chars()));
        let mut rest = chars.as_slice();
        while let Some((&c, after)) = rest.split_first() {
            rest = after;
            parts.push(match c {
                '*' => Part::Any,
                '?' => Part::One,
                '[' => {
                    let (set, after) = parse_set(rest).ok_or(Rejection::GlobInvalid)?;
                    rest = after;
                    set
                }
                c => Part::Char(c),
            });
        }
        let prefix = text.split(['*', '?', '[']).next().unwrap_or_default().to_owned();
        Ok(Self { parts, prefix })
    }

    /// The literal prefix of every match.
    pub(crate) fn literal_prefix(&self) -> &str {
        &self.prefix
    }

    /// Whether it asks only for characters that a name can have.
    pub(crate) fn can_match_names(&self) -> bool {
        let is_foreign = |part: &Part| matches!(part, Part::Char(c) if !c.is_ascii_alphanumeric() && !"._-".contains(*c));
        !self.parts.iter().any(is_foreign)
    }

    pub(crate) fn matches(&self, name: &str) -> bool {
        if matches!(*self.parts, [Part::Any]) {
            return true;
        }
        let name = Vec::from_iter(name.chars());
        let (mut part, mut at) = (0, 0);
        // The part after the last `*`, and where in the name it is tried next.
        let mut retry: Option<(usize, usize)> = None;
        loop {
            match (self.parts.get(part), name.get(at)) {
                (Some(Part::Any), _) => {
                    part += 1;
                    retry = Some((part, at));
                    continue;
                }
                (Some(wanted), Some(&c)) if wanted.matches(c) => {
                    part += 1;
                    at += 1;
                    continue;
                }
                (None, None) => return true,
                (Some(_) | None, _) => {}
            }
            match retry {
                Some((after_star, tried)) if tried < name.len() => {
                    part = after_star;
                    at = tried + 1;
                    retry = Some((after_star, at));
                }
                Some(_) | None => return false,
            }
        }
    }
}

impl Part {
    fn matches(&self, c: char) -> bool {
        match self {
            Self::Any => false,
            Self::One => true,
            Self::Char(wanted) => *wanted == c,
            Self::Set { negated, ranges } => {
                ranges.iter().any(|(low, high)| (*low..=*high).contains(&c)) != *negated
            }
        }
    }
}

/// Parses a character class after its `[`, and returns the input after the `]`. A leading `]` is a member of the
/// class.
fn parse_set(text: &[char]) -> Option<(Part, &[char])> {
    let (negated, mut rest) = match text {
        ['!' | '^', rest @ ..] => (true, rest),
        rest => (false, rest),
    };
    let mut ranges = Vec::new();
    loop {
        rest = match rest {
            [']', rest @ ..] if !ranges.is_empty() => {
                return Some((Part::Set { negated, ranges }, rest));
            }
            [low, '-', high, rest @ ..] if *high != ']' => {
                ranges.push((*low, *high));
                rest
            }
            [one, rest @ ..] => {
                ranges.push((*one, *one));
                rest
            }
            [] => return None,
        };
    }
}
