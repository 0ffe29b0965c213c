//! Tickets: the state of a sign-in between two requests, sealed and held by the client.
//!
//! A ticket is the base64url of a sealed value. Its content is versioned by appending enum variants.

use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD};
use chat::{AccountId, RequestId, SessionId, TokenHash, limits::SECOND_US, sealed::Sealed};
use ring::hmac;
use serde::{Deserialize, Serialize};

use crate::seal::{Purpose, SealError, SealKey};

/// Time allowed for signing in at the provider.
pub(super) const REDIRECT_LIFETIME_US: u64 = 600 * SECOND_US;
/// Time allowed for entering the second factor.
pub(super) const SECOND_FACTOR_LIFETIME_US: u64 = 300 * SECOND_US;
/// Maximum length of a ticket. A real one has about 500 characters, without a refresh token.
const TICKET_BYTES_MAX: usize = 5_000;

/// The content of a ticket. It does not implement `Debug`, because it holds secrets.
#[derive(Deserialize, Serialize)]
pub(super) struct Ticket {
    pub(super) expires_us: u64,
    /// The id of the command that the ticket leads to, so that it takes effect once.
    pub(super) request: RequestId,
    /// The key from which the session token is derived.
    pub(super) secret: [u8; 32],
    pub(super) step: Step,
}

/// The step that a ticket waits for.
#[derive(Deserialize, Serialize)]
pub(super) enum Step {
    /// The provider's redirect.
    Callback { attempt: oidc::Attempt, goal: Goal },
    /// A code, after the provider has authenticated the person.
    SecondFactor(PendingLogin),
    /// The same, with the sealed refresh token of that sign-in.
    RecheckedSecondFactor(PendingLogin, Sealed),
}

/// The effect of a sign-in at the provider.
#[derive(Clone, Copy, Deserialize, Serialize)]
pub(super) enum Goal {
    /// Open a session. `link` is the hash of an invite or password-reset token.
    Login { link: Option<TokenHash> },
    /// Link the identity to the account.
    Link { account: AccountId, session: SessionId, password_generation: u32 },
    /// Confirm the session.
    Confirm { account: AccountId, session: SessionId },
}

/// A verified identity whose account has a second factor.
#[derive(Clone, Copy, Deserialize, Serialize)]
pub(super) struct PendingLogin {
    pub(super) identity: TokenHash,
    pub(super) link: Option<TokenHash>,
    pub(super) account: AccountId,
    /// The nonce of the factor's sealed seed, which identifies the factor.
    pub(super) factor: [u8; 12],
}

impl Ticket {
    pub(super) fn seal(&self, key: &SealKey) -> Result<String, SealError> {
        let sealed = key.seal(Purpose::SsoTicket, &encode(self))?;
        Ok(URL_SAFE_NO_PAD.encode(encode(&sealed)))
    }

    /// Returns `None` unless the ticket is authentic and has not expired.
    pub(super) fn open(text: &str, key: &SealKey, now_us: u64) -> Option<Self> {
        let text = Some(text).filter(|text| text.len() <= TICKET_BYTES_MAX)?;
        let sealed: Sealed = postcard::from_bytes(&URL_SAFE_NO_PAD.decode(text).ok()?).ok()?;
        let ticket: Self =
            postcard::from_bytes(&key.open(Purpose::SsoTicket, &sealed).ok()?).ok()?;
        (now_us < ticket.expires_us).then_some(ticket)
    }

    /// Derives the token of the session that a request opens. Any node can thus answer an exact retry, although the
    /// code is used up.
    pub(super) fn session_token(&self, idempotency_key: RequestId, code: &str) -> String {
        let key = hmac::Key::new(hmac::HMAC_SHA256, &self.secret);
        let message = [&idempotency_key.bytes(), code.as_bytes()].concat();
        URL_SAFE_NO_PAD.encode(hmac::sign(&key, &message))
    }
}

/// Whether `text` is a ticket that was sealed with `key`, expired or not. For fuzzing.
#[must_use]
pub fn is_ticket(text: &str, key: &SealKey) -> bool {
    Ticket::open(text, key, 0).is_some()
}

fn encode(value: &impl Serialize) -> Vec<u8> {
    postcard::to_vec(value).expect("a ticket has only types that postcard supports")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ticket(redirect_uri: String) -> Ticket {
        let [state, nonce, verifier] = ["s", "n", "v"].map(|letter| letter.repeat(43));
        let attempt = oidc::Attempt {
            state,
            nonce,
            verifier,
            redirect_uri,
            started_us: 0,
            is_fresh_login: false,
        };
        let step = Step::Callback { attempt, goal: Goal::Login { link: Some([1; 32]) } };
        Ticket { expires_us: 100, request: RequestId::new(1, 1), secret: [2; 32], step }
    }

    #[test]
    fn ticket_opens_only_unchanged_with_its_key_and_in_time() {
        let key = SealKey::generate();
        let text = ticket("https://chat.test/sso/callback".to_owned()).seal(&key).unwrap();
        assert!(Ticket::open(&text, &key, 99).is_some());
        assert!(Ticket::open(&text, &key, 100).is_none());
        assert!(!is_ticket(&text, &SealKey::generate()));
        let bytes = URL_SAFE_NO_PAD.decode(&text).unwrap();
        for at in 0..bytes.len() {
            let mut changed = bytes.clone();
            changed[at] ^= 1;
            assert!(!is_ticket(&URL_SAFE_NO_PAD.encode(changed), &key), "byte {at}");
        }
    }

    #[test]
    fn value_sealed_for_another_purpose_is_no_ticket() {
        let key = SealKey::generate();
        let sealed = key.seal(Purpose::VapidKey, &encode(&ticket(String::new()))).unwrap();
        assert!(!is_ticket(&URL_SAFE_NO_PAD.encode(encode(&sealed)), &key));
    }

    #[test]
    fn size_limit_allows_the_longest_host_name_and_refresh_token() {
        let key = SealKey::generate();
        assert!(is_ticket(&ticket("a".repeat(300)).seal(&key).unwrap(), &key));
        let of_limit = "a".repeat(TICKET_BYTES_MAX * 3 / 4);
        assert!(!is_ticket(&ticket(of_limit).seal(&key).unwrap(), &key));
        let login = PendingLogin {
            identity: [1; 32],
            link: Some([1; 32]),
            account: AccountId(u64::MAX),
            factor: [1; 12],
        };
        let token =
            key.seal(Purpose::RefreshToken, &[0; chat::sso::REFRESH_TOKEN_BYTES_MAX]).unwrap();
        let step = Step::RecheckedSecondFactor(login, token);
        assert!(is_ticket(&Ticket { step, ..ticket(String::new()) }.seal(&key).unwrap(), &key));
    }

    #[test]
    fn session_token_depends_on_ticket_key_and_code() {
        let (one, other) =
            (ticket(String::new()), Ticket { secret: [3; 32], ..ticket(String::new()) });
        let key = RequestId::new(1, 2);
        let token = one.session_token(key, "code");
        assert_eq!(token, one.session_token(key, "code"));
        assert_ne!(token, other.session_token(key, "code"));
        assert_ne!(token, one.session_token(RequestId::new(1, 3), "code"));
        assert_ne!(token, one.session_token(key, "other"));
    }
}
