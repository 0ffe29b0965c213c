//! Addresses, and lists of them as people paste them.

use std::fmt;

use lettre::message::Mailbox;
use url::Host;

/// Maximum size of an address, from RFC 5321.
pub const ADDRESS_BYTES_MAX: usize = 254;

/// A recipient. It is ASCII, so that every relay accepts it.
#[derive(Clone, Eq, PartialEq)]
pub struct Address(pub(crate) lettre::Address);

/// The sender of all mails, with an optional name.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Sender(pub(crate) Mailbox);

impl Address {
    /// Parses `ann@example.org`, `mailto:ann@example.org` or `Ann <ann@example.org>`. An international domain becomes
    /// Punycode.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        let text = text.trim_matches(is_blank);
        let text = match text.strip_suffix('>').and_then(|it| it.rsplit_once('<')) {
            // An address in place of the name would be a second recipient, unless it is quoted or repeats the first.
            Some((name, inner))
                if !name.contains('@') || is_quoted(name.trim()) || name.trim() == inner =>
            {
                inner
            }
            Some(_) => return None,
            None => text,
        };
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

/// Splits a pasted list at commas, semicolons, tabs and line ends, and between bare addresses at spaces. Every piece
/// of the text is in one item, so that none is dropped in silence.
#[must_use]
pub fn split_list(text: &str) -> Vec<&str> {
    let mut in_quotes = false;
    let is_separator = |c: char| {
        in_quotes = (in_quotes != (c == '"')) && !matches!(c, '\n' | '\r');
        !in_quotes && matches!(c, ',' | ';' | '\t' | '\n' | '\r' | '，' | '；')
    };
    let mut items = Vec::new();
    for piece in text.split(is_separator).map(|piece| piece.trim_matches(is_blank)) {
        let words = || piece.split(is_blank).filter(|word| !word.is_empty());
        if !piece.contains('<') && words().all(|word| word.contains('@')) {
            items.extend(words());
        } else {
            items.push(piece);
        }
    }
    items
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
    fn anything_else_is_reported_and_never_guessed() {
        let long = format!("{}@{}.org", "a".repeat(64), ["b".repeat(62).as_str(); 3].join("."));
        for text in [
            "Ann",
            "Ann ann@example.org",
            "a@example.org <b@example.org>",
            "A <a@example.org> B <b@example.org>",
            "a@localhost",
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
