//! Finds bare URLs in text, and decides which URLs may be links.

use std::{mem, net::Ipv6Addr, ops::Range};

use chat::normalize::marks::MARKS;
use linkify::{LinkFinder, LinkKind};
use unicode_normalization::char::is_combining_mark;

use super::is_unspaced;

const WEB_SCHEMES: [&str; 2] = ["https://", "http://"];
/// The non-ASCII punctuation that ends a clause, or encloses a quotation. It often follows a URL without a space.
const CLAUSE_ENDS: &str =
    "、。，．！？：；…‥（）［］｛｝＜＞「」『』【】《》〈〉〔〕“”„‘‚«»‹›،؛؟।॥。｡､｢｣";
/// Maximum host names in a row with only `:` or brackets between them. The library reads from each to the last.
const JOINED_HOSTS_MAX: usize = 8;

/// Whether a labelled link may lead to this URL.
pub(super) fn is_allowed(url: &str) -> bool {
    let rest = WEB_SCHEMES.into_iter().chain(["mailto:"]).find_map(|scheme| strip(url, scheme));
    rest.is_some_and(|rest| rest.starts_with(|c: char| c.is_alphanumeric() || c == '['))
}

/// Returns the URL that a range from [`find`] leads to.
pub(super) fn target(typed: &str) -> String {
    if strip(typed, "www.").is_some() { format!("https://{typed}") } else { typed.to_owned() }
}

/// Returns the byte ranges of the URLs that begin with `http://`, `https://` or `www.`.
pub(super) fn find(text: &str) -> Vec<Range<usize>> {
    if !text.contains("://") && !text.contains("w.") && !text.contains("W.") {
        return Vec::new();
    }
    let mut finder = LinkFinder::new();
    finder.url_must_have_scheme(false).kinds(&[LinkKind::Url]);
    finder
        .links(&split_joined_hosts(&masked(text)))
        .map(|link| link.start()..link.end())
        .filter_map(|link| Some(web_url_start(text, link.clone())?..link.end))
        .collect()
}

/// The part of a URL that a scan has reached.
#[derive(Clone, Copy, Eq, PartialEq)]
enum Position {
    Outside,
    Host,
    /// The path, the query or the fragment.
    Path,
}

/// Returns a copy of the same length in which the library finds the right ends. It would take non-ASCII punctuation
/// into a URL and the Chinese words after a host name into the host, and it knows neither `|` nor IPv6 addresses.
fn masked(text: &str) -> String {
    let (mut copy, mut position, mut previous) =
        (String::with_capacity(text.len()), Position::Outside, ' ');
    // Slack writes a labelled link as `<URL|label>`.
    let mut is_in_brackets = false;
    while let Some((before, rest)) = text.split_at_checked(copy.len()) {
        let Some(c) = rest.chars().next() else { break };
        if let Some(length) = ipv6_length(rest).filter(|_| before.ends_with("://")) {
            copy.push_str(&"a".repeat(length));
            previous = 'a';
            continue;
        }
        let is_letter = c.is_alphanumeric() || is_combining_mark(c);
        let continues = match position {
            Position::Path if c == '|' => !is_in_brackets && continues_path(c, rest),
            _ if c.is_ascii() => !c.is_whitespace(),
            Position::Path => is_letter || continues_path(c, rest),
            Position::Host => is_letter && !(is_unspaced(c) && previous.is_ascii_alphanumeric()),
            Position::Outside => is_letter,
        };
        match c {
            _ if !continues => copy.push_str(&" ".repeat(c.len_utf8())),
            '|' if position == Position::Path => copy.push('a'),
            _ => copy.push(c),
        }
        let before = text.get(..copy.len()).unwrap_or_default();
        position = match (position, c) {
            _ if !continues => Position::Outside,
            (Position::Path, _) => Position::Path,
            (_, '/') if before.ends_with("://") => Position::Host,
            (Position::Host, '/' | '?' | '#') => Position::Path,
            (_, '.')
                if before
                    .get(before.len().saturating_sub(4)..)
                    .and_then(|it| strip(it, "www."))
                    .is_some() =>
            {
                Position::Host
            }
            (position, _) => position,
        };
        is_in_brackets = c == '<' || (is_in_brackets && continues && c != '>');
        previous = c;
    }
    copy
}

/// Replaces a dot by a comma after every [`JOINED_HOSTS_MAX`] hosts. A comma ends a host, but is like a dot in a path.
fn split_joined_hosts(text: &str) -> String {
    let (mut hosts, mut is_new_host) = (0, false);
    let replace = |c: char| {
        match c {
            ':' | '[' | ']' => is_new_host = true,
            '.' => hosts += usize::from(mem::take(&mut is_new_host)),
            '-' | '%' => {}
            _ if c.is_ascii() && !c.is_ascii_alphanumeric() => (hosts, is_new_host) = (0, false),
            _ => {}
        }
        if hosts <= JOINED_HOSTS_MAX {
            return c;
        }
        hosts = 0;
        ','
    };
    text.chars().map(replace).collect()
}

/// Whether the sign `c`, with which `rest` begins, belongs to the path before it.
fn continues_path(c: char, rest: &str) -> bool {
    if c.is_whitespace() || c.is_control() || MARKS.contains(&c) || CLAUSE_ENDS.contains(c) {
        return false;
    }
    // Other punctuation is part of a title, such as `スティーブ・ジョブズ`, unless it comes last.
    let is_content = |c: char| c.is_alphanumeric() || chat::normalize::is_pictographic(c);
    let next = rest.chars().nth(1);
    is_content(c)
        || next.is_some_and(|next| is_content(next) || matches!(next, '%' | '_' | '-' | '(' | '&'))
}

/// The length of the IPv6 address in brackets with which `text` begins.
fn ipv6_length(text: &str) -> Option<usize> {
    let inside = text.strip_prefix('[')?;
    let (address, after) =
        inside.split_at(inside.find(|c: char| !c.is_ascii_hexdigit() && !":.".contains(c))?);
    (after.starts_with(']') && address.parse::<Ipv6Addr>().is_ok()).then_some(address.len() + 2)
}

/// Returns where the web URL in a match begins. The library also matches other schemes and file names, and takes the
/// `see-` of `see-https://…` for part of the scheme.
fn web_url_start(text: &str, found: Range<usize>) -> Option<usize> {
    let url = text.get(found.clone())?;
    if strip(url, "www.").is_some() {
        return (!text.get(..found.start)?.ends_with(['@', '.', '/', '-'])).then_some(found.start);
    }
    let scheme = url.split_once("://")?.0;
    let skipped = scheme.trim_end_matches(|c: char| c.is_ascii_alphanumeric()).len();
    let is_web = |scheme| url.get(skipped..).and_then(|url| strip(url, scheme)).is_some();
    WEB_SCHEMES.into_iter().any(is_web).then_some(found.start + skipped)
}

/// Strips an ASCII prefix in any case.
fn strip<'a>(text: &'a str, prefix: &str) -> Option<&'a str> {
    let (head, rest) = text.split_at_checked(prefix.len())?;
    head.eq_ignore_ascii_case(prefix).then_some(rest)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn links(text: &str) -> Vec<&str> {
        find(text).into_iter().map(|range| text.get(range).unwrap()).collect()
    }

    #[test]
    fn a_sign_that_is_no_part_of_the_address_ends_it() {
        for text in [
            "<https://a.org/b|label>",
            "|https://a.org/b|",
            "https://a.org/b・",
            "‘https://a.org/b’",
        ] {
            assert_eq!(links(text), ["https://a.org/b"], "{text}");
        }
        assert_eq!(links("https://a.org👍 https://a.org|b http://[::g]/"), ["https://a.org"; 2]);
    }

    #[test]
    fn a_path_may_have_any_number_of_joined_hosts() {
        let url = format!("https://a.org/{}c", "a.b:".repeat(3 * JOINED_HOSTS_MAX));
        assert_eq!(links(&url), [&url]);
    }

    proptest! {
        #[test]
        fn an_address_is_found_whole(
            before in "(|see |見て|（|\\(|«)",
            origin in "(https://example\\.org|http://\\[::1\\]:8080|https://\\[2001:db8::7\\]|www\\.example\\.org|http://10\\.0\\.0\\.1)",
            path in "((/|/a\\?q=|/a#)(wiki|スティーブ|می|🎉|%20|Köln)((・|\u{200c}|\\||–|’|·|〜|_|-)(ジョブズ|خواهم|b|👍)){0,3}){0,2}",
            after in "(| next|。次|、|）|\\)|»|\\.|, and|？)",
        ) {
            let (url, text) = (format!("{origin}{path}"), format!("{before}{origin}{path}{after}"));
            prop_assume!(!(before == "見て" && origin.starts_with("www")));
            prop_assert_eq!(links(&text), [url]);
        }
    }
}
