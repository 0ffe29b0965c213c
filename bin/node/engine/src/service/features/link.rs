//! Links that carry a secret token, for invites, password resets and claiming imported accounts.

use std::fmt;

use chat::normalize;

use crate::service::Service;

/// The part of a claim link before its token.
const CLAIM_FRAGMENT: &str = "#/claim/";

/// An invite, password reset or claim link. It cannot be retrieved again.
#[derive(Clone, Eq, PartialEq)]
pub struct Link {
    /// The secret token.
    pub token: String,
    /// The URL to open in a browser.
    pub url: String,
    /// The expiry time, in microseconds since 1970.
    pub expires_us: u64,
}

/// Omits the secret, so that it is never logged.
impl fmt::Debug for Link {
    fn fmt(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(to, "a link until {}", self.expires_us)
    }
}

impl Service {
    /// Builds a link with the token in the URL fragment, which never reaches a server's log.
    pub(crate) fn link(&self, kind: &str, token: String, expires_us: u64) -> Link {
        let url = format!("{}/#{kind}={token}", self.address().trim_end_matches('/'));
        Link { token, url, expires_us }
    }

    /// Builds a claim link, which also has its token in the URL fragment.
    pub(crate) fn claim_link(&self, token: String, expires_us: u64) -> Link {
        let url = format!("{}/{CLAIM_FRAGMENT}{token}", self.address().trim_end_matches('/'));
        Link { token, url, expires_us }
    }

    /// Returns the team's public URL, or this node's if there is none.
    #[must_use]
    pub fn address(&self) -> String {
        if let Some(public) = &self.inner.public {
            return public.clone();
        }
        let me = self.inner.me;
        let core = self.inner.core.borrow();
        core.config.member(me).map(|member| self.client_url(me, &member.client)).unwrap_or_default()
    }
}

/// Extracts the token from a link, or returns the input if it is not a link.
pub(crate) fn extract_token(link: &str) -> &str {
    let link = normalize::word(link);
    let parts = link.split_once(CLAIM_FRAGMENT).or_else(|| link.split_once('#')?.1.split_once('='));
    parts.map_or(link, |(_, token)| token)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn link_and_bare_token_are_equivalent() {
        for input in [
            "abc_-1",
            " abc_-1\n",
            "https://chat.example.org/#invite=abc_-1",
            "https://chat.example.org/#/claim/abc_-1",
        ] {
            assert_eq!(extract_token(input), "abc_-1");
        }
    }
}
