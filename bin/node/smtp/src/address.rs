//! Addresses, and lists of them as people paste them.

use std::fmt;

use lettre::message::Mailbox;
use url::Host;

/// Maximum size of an address, from RFC 5321.
pub const ADDRESS_BYTES_MAX: usize = 254;
const BRACKETS: [char; 6] = ['<', '>', '(', ')', '[', ']'];

/// A recipient. It is ASCII, so that every relay accepts it.
#[derive(Clone, Eq, PartialEq)]
pub struct Address(pub(crate) lettre::Address);

/// The sender of all mails, with an optional name.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Sender(pub(crate) Mailbox);

impl Address {
    /// Parses `ann@example.org`, `mailto:ann@example.org` or `Ann <ann@example.org>`. An international domain becomes
    /// Punycode. The text may repeat the address, as in `ann@example.org<mailto:ann@example.org>`, but have no other.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        let text = text.trim_matches(is_blank);
        let text = match text.rfind('<').map(|at| text.split_at(at)) {
            // A quoted name is a name, whatever it looks like.
            Some((name, rest)) if is_quoted(name.trim()) => rest,
            Some(_) | None => text,
        };
        let (mut found, mut previous): (Option<Self>, _) = (None, "");
        for part in text.split_inclusive(BRACKETS) {
            if part.contains('@') {
                // Otherwise a bracket within an address would leave a part of it, which is somebody else's.
                let is_whole = previous.is_empty()
                    || (previous.ends_with(['<', '(', '[']) && part.ends_with(BRACKETS));
                let address =
                    Self::parse_bare(part.trim_end_matches(BRACKETS).trim_matches(is_blank))?;
                (is_whole && found.is_none_or(|it| it.normalized() == address.normalized()))
                    .then_some(())?;
                found = Some(address);
            }
            previous = part;
        }
        found.filter(|_| text.ends_with(['>', ')', ']']) || !text.contains(BRACKETS))
    }

    fn parse_bare(text: &str) -> Option<Self> {
        let text = if is_quoted(text) { text.trim_matches(['"', '\'']) } else { text };
        let (user, domain) = text.strip_prefix("mailto:").unwrap_or(text).split_once('@')?;
        // `%` and `!` would let a relay forward the mail to another mailbox than the one that the limits count.
        let is_plain = user.bytes().all(|byte| byte.is_ascii_graphic() && !b"\"%!".contains(&byte));
        let Ok(Host::Domain(domain)) = Host::parse(domain) else { return None };
        let address = lettre::Address::new(user, &domain)
            .ok()
            .filter(|_| is_plain && domain.contains('.'))?;
        (user.len() + 1 + domain.len() <= ADDRESS_BYTES_MAX).then_some(Self(address))
    }

    /// The address.
    #[must_use]
    pub fn as_str(&self) -> &str {
        self.0.as_ref()
    }

    /// The form in which two spellings of one address are equal.
    #[must_use]
    pub fn normalized(&self) -> String {
        self.as_str().to_ascii_lowercase()
    }

    /// The form in which addresses are equal if they probably reach one mailbox: without a `+tag`, and without dots.
    #[must_use]
    pub fn mailbox(&self) -> String {
        let user = self.0.user().split('+').next().unwrap_or_default().replace('.', "");
        format!("{user}@{}", self.0.domain()).to_ascii_lowercase()
    }
}

/// Omits the address, so that it is never logged.
impl fmt::Debug for Address {
    fn fmt(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        to.write_str("an address")
    }
}

impl Sender {
    /// Parses `chat@example.org` or `Acme Chat <chat@example.org>`.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        let Address(email) = Address::parse(text).filter(|_| !text.contains(char::is_control))?;
        let name = text.rsplit_once('<').map(|(name, _)| name.trim().trim_matches('"').to_owned());
        Some(Self(Mailbox::new(name.filter(|name| !name.is_empty()), email)))
    }

    /// The address.
    #[must_use]
    pub fn address(&self) -> &str {
        self.0.email.as_ref()
    }
}

fn is_blank(c: char) -> bool {
    c.is_whitespace() || matches!(c, '\u{feff}' | '\u{200b}')
}

fn is_quoted(text: &str) -> bool {
    text.len() > 1
        && ['"', '\''].into_iter().any(|quote| text.starts_with(quote) && text.ends_with(quote))
}

/// Splits a pasted list at commas, semicolons, tabs and line ends, and between bare addresses at spaces. Names and
/// other cells beside an address are left out. A line without any address is an item, so that it is reported.
#[must_use]
pub fn split_list(text: &str) -> Vec<&str> {
    let mut items = Vec::new();
    for line in text.split(['\n', '\r']).map(|line| line.trim_matches(is_blank)) {
        if !line.contains('@') {
            items.extend(line.contains(char::is_alphanumeric).then_some(line));
            continue;
        }
        let mut in_quotes = false;
        let is_separator = |c: char| {
            in_quotes ^= c == '"';
            !in_quotes && matches!(c, ',' | ';' | '\t' | '，' | '；')
        };
        let domain = line
            .rsplit('@')
            .next()
            .and_then(|it| it.split(|c: char| !c.is_alphanumeric() && !".-".contains(c)).next());
        for cell in
            without_header_name(line).split(is_separator).map(|it| it.trim_matches(is_blank))
        {
            let words = || cell.split(is_blank).filter(|word| !word.is_empty());
            if !cell.contains(BRACKETS) && words().all(|word| word.contains('@')) {
                items.extend(words());
            } else if cell.contains(['@', '＠', '<'])
                || domain.is_some_and(|it| lacks_at_sign(cell, it))
            {
                items.push(cell);
            }
        }
    }
    items
}

/// Removes `To:`, `Cc:` or their like in any language.
fn without_header_name(line: &str) -> &str {
    let is_name = |name: &str| name.trim_end().chars().all(|c| c.is_alphabetic() || c == '-');
    line.split_once([':', '：']).filter(|(name, _)| is_name(name)).map_or(line, |(_, rest)| rest)
}

/// Whether a cell looks like a mistyped address in this domain, such as `bob.example.org`.
fn lacks_at_sign(cell: &str, domain: &str) -> bool {
    let user = cell.strip_suffix(domain).filter(|_| domain.contains('.'));
    user.is_some_and(|user| !["", "www."].contains(&user) && !user.contains('/'))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parsed(list: &str) -> Vec<String> {
        let show = |item: &str| {
            Address::parse(item).map_or_else(|| format!("invalid: {item}"), |it| it.as_str().into())
        };
        split_list(list).into_iter().map(show).collect()
    }

    #[test]
    fn a_list_is_read_as_mail_programs_and_spreadsheets_copy_it() {
        let list = "\u{feff}\"Doe, Ann\" <Ann@Example.ORG>; 'bob@example.org' <bob@example.org>,\r\n\
                    mailto:c@example.org\td@bücher.example\u{a0}e+x@example.org \n\n\"f@example.org\"\n";
        let expected = [
            "Ann@example.org",
            "bob@example.org",
            "c@example.org",
            "d@xn--bcher-kva.example",
            "e+x@example.org",
            "f@example.org",
        ];
        assert_eq!(parsed(list), expected);
    }

    #[test]
    fn names_and_cells_beside_an_address_are_no_recipients() {
        for line in [
            "Lee, Ann <ann@example.org>",
            "Lee, Ann (Sales, EU) <ann@example.org>",
            "Ann Lee (ann@example.org) <ann@example.org>",
            "Ann@example.org <ann@example.org>",
            "ann@example.org<mailto:ann@example.org>",
            "Ann <ann@example.org<mailto:ann@example.org>>",
            "Ann [mailto:ann@example.org]",
            "ann@example.org (Ann Lee)",
            "To: ann@example.org",
            "À : Lee, Ann <ann@example.org>;",
            "Ann\tLee\tann@example.org\thttps://example.org\n\t\t",
            "\"Ann\",\"Lee\",\"ann@example.org\",42\r\n,,,",
        ] {
            assert_eq!(parsed(line), ["ann@example.org"], "{line}");
        }
        let expected = ["ann@example.org", "invalid: bob.example.org", "invalid: Cy\tLee"];
        assert_eq!(parsed("ann@example.org, bob.example.org\nCy\tLee"), expected);
    }

    #[test]
    fn anything_else_is_reported_and_never_guessed() {
        let long = format!("{}@{}.org", "a".repeat(64), ["b".repeat(62).as_str(); 3].join("."));
        for text in [
            "Ann",
            "Ann ann@example.org",
            "a@example.org <b@example.org>",
            "A <a@example.org> B <b@example.org>",
            "a@localhost",
            "a(b)c@example.org",
            "a(b@example.org",
            "a@example.o(rg",
            "a@127.0.0.1",
            "a@[::1]",
            "jörg@example.org",
            "a%b.org@example.org",
            "a@b@example.org",
            "a..b@example.org",
            "a@example.org.",
            &long,
        ] {
            assert_eq!(parsed(text), [format!("invalid: {text}")]);
        }
        assert!(Address::parse("a@example.org\r\nBcc: b@example.org").is_none());
        assert!(
            Address::parse(long.get(3..).unwrap())
                .is_some_and(|it| it.as_str().len() == ADDRESS_BYTES_MAX)
        );
    }

    #[test]
    fn variants_of_a_mailbox_are_equal() {
        let mailbox = |text| Address::parse(text).unwrap().mailbox();
        assert_eq!(mailbox("A.nn+1@Example.org"), mailbox("ann@example.org"));
        assert_ne!(mailbox("anna@example.org"), mailbox("ann@example.org"));
    }
}
