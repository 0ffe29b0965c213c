//! Derives the identity, username and display name from a provider's claims.

use chat::{TokenHash, limits::DISPLAY_NAME_BYTES_MAX};
use oidc::Person;
use sha2::{Digest as _, Sha256};

/// Hashes issuer and subject. The length prefix makes the encoding unambiguous. This is part of the data format.
pub(super) fn identity(issuer: &str, subject: impl AsRef<[u8]>) -> TokenHash {
    let length = (issuer.len() as u64).to_be_bytes();
    Sha256::new_with_prefix(length).chain_update(issuer).chain_update(subject).finalize().into()
}

/// Returns a valid username from the first claim that yields one.
#[must_use]
pub fn username(person: &Person) -> String {
    // Some providers use the e-mail address as the preferred username.
    let addresses = [&person.preferred_username, &person.email].into_iter().flatten();
    let local_parts = addresses.filter_map(|address| address.split('@').next());
    let name = local_parts.chain(person.name.as_deref()).find_map(words::transliterated);
    name.as_deref().unwrap_or("user").trim_end_matches(words::is_name_punctuation).to_owned()
}

/// Returns a display name that is valid at every feature level. It may be empty.
#[must_use]
pub fn display_name(person: &Person) -> String {
    let mut line = super::entry::full_name(person);
    line.truncate(line.floor_char_boundary(DISPLAY_NAME_BYTES_MAX));
    line.trim_end().to_owned()
}

#[cfg(test)]
mod tests {
    use chat::limits::{self, NAME_BYTES_MAX};
    use proptest::{option, proptest};

    use super::*;

    fn person(claims: [&str; 3]) -> Person {
        let [preferred_username, email, name] =
            claims.map(|claim| (!claim.is_empty()).then(|| claim.to_owned()));
        Person { preferred_username, email, name, ..Person::default() }
    }

    #[test]
    fn username_comes_from_the_first_usable_claim() {
        for (claims, expected) in [
            (["Ann.Lee", "a@example.org", "A"], "ann.lee"),
            (["ann@example.org", "", ""], "ann"),
            (["", "bob+chat@example.org", "B"], "bob-chat"),
            (["иванов", "", ""], "ivanov"),
            (["søren.weiß", "", ""], "soren.weiss"),
            (["?", "@example.org", "Zoë  Groß"], "zoe-gross"),
            (["_-x-_", "", ""], "x"),
            (["", "", "李"], "li"),
            (["", "", "?"], "user"),
            (["", "", ""], "user"),
            ([&"a".repeat(NAME_BYTES_MAX + 1), "", ""], &"a".repeat(NAME_BYTES_MAX)),
        ] {
            assert_eq!(username(&person(claims)), expected);
        }
    }

    #[test]
    fn display_name_is_one_truncated_line() {
        assert_eq!(display_name(&person(["", "", " Ann\n\u{1b}Lee\t"])), "Ann Lee");
        let fits = "a".repeat(DISPLAY_NAME_BYTES_MAX - 2);
        assert_eq!(display_name(&person(["", "", &format!("{fits} é")])), fits);
    }

    #[test]
    fn identity_is_stable_and_separates_issuer_from_subject() {
        let expected: TokenHash = Sha256::digest(b"\0\0\0\0\0\0\0\x09https://abc").into();
        assert_eq!(identity("https://a", "bc"), expected);
        assert_ne!(identity("https://ab", "c"), expected);
    }

    proptest! {
        #[test]
        fn derived_names_are_valid(preferred_username in option::of(".{0,80}"), name in option::of("(?s).{0,80}")) {
            let person = Person { preferred_username, name, ..Person::default() };
            assert!(limits::is_name(&username(&person)));
            limits::display_name(&display_name(&person)).unwrap();
        }
    }
}
