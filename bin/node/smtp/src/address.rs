//! The addresses of recipients and of the sender.

use std::fmt;

use icu_properties::{
    CodePointMapData,
    props::{GeneralCategory, GeneralCategoryGroup},
};
use lettre::message::Mailbox;
use url::Host;

/// Maximum size of an address, from RFC 5321.
pub const ADDRESS_BYTES_MAX: usize = 254;
pub(crate) const BRACKETS: [char; 6] = ['<', '>', '(', ')', '[', ']'];
/// The signs that real mailboxes have before the `@`. Only `_` may come first.
const MAILBOX_SIGNS: &str = "._-+'&";

/// A recipient. It is ASCII, so that every relay accepts it.
#[derive(Clone, Eq, PartialEq)]
pub struct Address(pub(crate) lettre::Address);

/// The sender of all mails, with an optional name.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Sender(pub(crate) Mailbox);

impl Address {
    /// Parses `ann@example.org`, `mailto:ann@example.org` or `Ann <ann@example.org>`. An international domain becomes
    /// Punycode. The text may repeat the address, as in `ann@example.org<mailto:ann@example.org>`, but have no other.
    ///
    /// The standard allows more signs than real mailboxes have. Those are refused, because they come from the text
    /// around an address, and would send the mail to somebody else.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        Self::parse_with(text, is_usual)
    }

    /// Parses an address that is already in use, such as a stored one. It may have unusual signs.
    #[must_use]
    pub fn parse_known(text: &str) -> Option<Self> {
        Self::parse_with(text, |_, _| true)
    }

    fn parse_with(text: &str, accepts: fn(&Self, &str) -> bool) -> Option<Self> {
        let text = text.trim_matches(is_blank);
        let text = match text.rfind('<').map(|at| text.split_at(at)) {
            // A quoted name is a name, whatever it looks like.
            Some((name, rest)) if is_quoted(name.trim_matches(is_blank)) => rest,
            Some(_) | None => text,
        };
        let (mut found, mut previous): (Option<Self>, _) = (None, "");
        for part in text.split_inclusive(BRACKETS) {
            if part.contains('@') {
                // Otherwise a bracket within an address would leave a part of it, which is somebody else's.
                let is_whole = previous.is_empty()
                    || (previous.ends_with(['<', '(', '[']) && part.ends_with(BRACKETS));
                let bare = part.trim_end_matches(BRACKETS).trim_matches(is_blank);
                let address = Self::parse_bare(bare, accepts)?;
                (is_whole && found.is_none_or(|it| it.normalized() == address.normalized()))
                    .then_some(())?;
                found = Some(address);
            }
            previous = part;
        }
        found.filter(|_| text.ends_with(['>', ')', ']']) || !text.contains(BRACKETS))
    }

    fn parse_bare(text: &str, accepts: fn(&Self, &str) -> bool) -> Option<Self> {
        let text = if is_quoted(text) { text.trim_matches(['"', '\'']) } else { text };
        let (user, written_domain) =
            text.strip_prefix("mailto:").unwrap_or(text).split_once('@')?;
        // `%` and `!` would let a relay forward the mail to another mailbox than the one that the limits count.
        let is_plain = user.bytes().all(|byte| byte.is_ascii_graphic() && !b"\"%!".contains(&byte));
        let Ok(Host::Domain(domain)) = Host::parse(written_domain) else { return None };
        let address = lettre::Address::new(user, &domain)
            .ok()
            .filter(|_| is_plain && domain.contains('.'))?;
        let fits = user.len() + 1 + domain.len() <= ADDRESS_BYTES_MAX;
        Some(Self(address)).filter(|it| fits && accepts(it, written_domain))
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
        let Address(email) =
            Address::parse_known(text).filter(|_| !text.contains(char::is_control))?;
        let name = text.rsplit_once('<').map(|(name, _)| name.trim().trim_matches('"').to_owned());
        Some(Self(Mailbox::new(name.filter(|name| !name.is_empty()), email)))
    }

    /// The address.
    #[must_use]
    pub fn address(&self) -> &str {
        self.0.email.as_ref()
    }
}

/// Whether a real mailbox could have this address. Punycode hides the signs of a domain, so it is checked as written.
fn is_usual(Address(address): &Address, written_domain: &str) -> bool {
    let signs = GeneralCategoryGroup::Punctuation.union(GeneralCategoryGroup::Symbol);
    let top_level = address.domain().rsplit('.').next().unwrap_or_default();
    // Punycode has a further hyphen if ASCII is mixed with other letters, as when a word follows without a space.
    let is_mixed = top_level.strip_prefix("xn--").is_some_and(|it| it.contains('-'));
    address.user().starts_with(|c: char| c.is_ascii_alphanumeric() || c == '_')
        && address.user().chars().all(|c| c.is_ascii_alphanumeric() || MAILBOX_SIGNS.contains(c))
        && written_domain.chars().all(|c| ".-".contains(c) || !signs.contains(category(c)))
        && top_level.ends_with(|c: char| c.is_ascii_alphanumeric())
        && !is_mixed
}

/// White space, and invisible characters such as byte order marks and the marks of text direction.
pub(crate) fn is_blank(c: char) -> bool {
    c.is_whitespace() || category(c) == GeneralCategory::Format
}

fn category(c: char) -> GeneralCategory {
    CodePointMapData::<GeneralCategory>::new().get(c)
}

fn is_quoted(text: &str) -> bool {
    text.len() > 1
        && ['"', '\''].into_iter().any(|quote| text.starts_with(quote) && text.ends_with(quote))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unusual_address_is_not_accepted_but_stays_usable() {
        for text in
            ["-ann@example.org", "a|b@example.org", "a=b@example.org", "a@example.xn--org-nwe"]
        {
            assert_eq!(Address::parse(text), None, "{text}");
            assert_eq!(Address::parse_known(text).unwrap().as_str(), text);
            assert_eq!(Sender::parse(text).unwrap().address(), text);
        }
    }

    #[test]
    fn variants_of_a_mailbox_are_equal() {
        let mailbox = |text| Address::parse(text).unwrap().mailbox();
        assert_eq!(mailbox("A.nn+1@Example.org"), mailbox("ann@example.org"));
        assert_ne!(mailbox("anna@example.org"), mailbox("ann@example.org"));
    }
}
