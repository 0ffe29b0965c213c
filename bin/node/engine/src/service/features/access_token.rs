//! Access tokens: short-lived stand-ins for a session's login token.
//!
//! Every open page renews one all day, so they stay out of the log where possible. A *sealed* token is the login token
//! and an expiry, encrypted under the seal key. Without a seal key on every node, a random token's hash is logged.
//!
//! A *download ticket* is sealed in the same way, but opens only for one file. It goes into a URL, because a browser
//! cannot add a header to a download.
//!
//! Other *tickets* are for the URLs of Slack's API. Each holds a token, and opens only for its purpose.
//!
//! Invariants:
//! - every use looks up the login token, so an access token ends with its session;
//! - the state has only the login token's hash, so the seal key and a copy of the data cannot make a token.

use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD};
use chat::{Action, CommandResponse, FileId, RequestId, TokenHash, limits::SECOND_US};
use replicated_log::Pace;
use ring::aead::{Aad, NONCE_LEN, Nonce};

use super::session::{generate_token, random};
use crate::{
    genesis::token_hash,
    seal::SealKey,
    service::{
        Caller, NewSession, RequestContext, Service, ServiceError, context::unexpected_result,
    },
};

const PREFIX: &str = "hfa_";
const SALT_BYTES: usize = 16;
/// The time within which a download must start, or resume after an interruption.
const TICKET_LIFETIME_US: u64 = 600 * SECOND_US;

impl Service {
    /// Returns the hash under which the state knows a bearer token.
    #[must_use]
    pub fn bearer_hash(&self, token: &str) -> TokenHash {
        token_hash(self.login_token_in(token).as_deref().unwrap_or(token))
    }

    fn login_token_in(&self, token: &str) -> Option<String> {
        let sealed = token.strip_prefix(PREFIX)?;
        open(&self.seal_key().ok()?, sealed, "", self.clock_us())
    }

    /// Returns the hash of the token in a download ticket for this file, unless the ticket is invalid or has expired.
    #[must_use]
    pub fn ticket_hash(&self, ticket: &str, file: FileId) -> Option<TokenHash> {
        Some(token_hash(&self.open_ticket(&download_purpose(file), ticket)?))
    }

    /// Seals `content` for a URL that works on every node. `purpose` must not be empty, as that of access tokens is.
    ///
    /// # Errors
    /// This node has no seal key.
    pub fn seal_ticket(
        &self,
        purpose: &str,
        content: &str,
        lifetime_us: u64,
    ) -> Result<String, ServiceError> {
        Ok(seal(
            &self.seal_key()?,
            random()?,
            content,
            purpose,
            self.clock_us().saturating_add(lifetime_us),
        ))
    }

    /// Returns the content of a ticket for this purpose, unless the ticket is invalid or has expired.
    #[must_use]
    pub fn open_ticket(&self, purpose: &str, ticket: &str) -> Option<String> {
        open(&self.seal_key().ok()?, ticket, purpose, self.clock_us())
    }

    /// Returns the key for a new token, if the other nodes can open it. A renewal does not need every voter's report:
    /// the client would get a logged token because one node is down, and could then renew only through the log.
    fn access_token_key(&self, is_renewal: bool) -> Option<SealKey> {
        let key = if is_renewal { self.seal_key() } else { self.agreed_key() }.ok()?;
        (!self.inner.reports.disputes_key_id(key.id())).then_some(key)
    }
}

impl RequestContext {
    /// Creates an access token for the caller, who has authenticated with `token`.
    ///
    /// # Errors
    /// The session has ended, or the request timed out.
    pub async fn create_token(
        &self,
        caller: Caller,
        request: RequestId,
        token: &str,
    ) -> Result<NewSession, ServiceError> {
        let (token, expires_us) = match self.sealed_token(token).await? {
            Some(sealed) => sealed,
            None => self.logged_token(caller, request).await?,
        };
        Ok(self.new_session(self.account(caller.account)?, token, expires_us))
    }

    /// Creates a download ticket for the caller, who has authenticated with `token`. Returns it with its expiry.
    ///
    /// # Errors
    /// The caller cannot read the file, or this node has no seal key.
    pub fn create_ticket(
        &self,
        caller: Caller,
        file: FileId,
        token: &str,
    ) -> Result<(String, u64), ServiceError> {
        self.file(caller, file)?;
        let (key, inner) = (self.service.seal_key()?, self.service.login_token_in(token));
        let expires_us = self.service.clock_us().saturating_add(TICKET_LIFETIME_US);
        let token = inner.as_deref().unwrap_or(token);
        Ok((seal(&key, random()?, token, &download_purpose(file), expires_us), expires_us))
    }

    async fn sealed_token(&self, token: &str) -> Result<Option<(String, u64)>, ServiceError> {
        let renewed = self.service.login_token_in(token);
        let Some(key) = self.service.access_token_key(renewed.is_some()) else { return Ok(None) };
        let login_token = renewed.as_deref().unwrap_or(token);
        let expiry = || {
            let now_us = self.service.clock_us();
            self.read_untracked(|state| state.access_expires_us(&token_hash(login_token), now_us))
        };
        if expiry().is_none() {
            return Ok(None);
        }
        // The session may have just ended at another node.
        let pace = if renewed.is_some() { self.background_pace() } else { Pace::Now };
        self.service.paced_barrier(self.deadline, pace).await?;
        let expires_us = expiry().ok_or_else(ServiceError::session_ended)?;
        let sealed = seal(&key, random()?, login_token, "", expires_us);
        Ok(Some((format!("{PREFIX}{sealed}"), expires_us)))
    }

    async fn logged_token(
        &self,
        caller: Caller,
        request: RequestId,
    ) -> Result<(String, u64), ServiceError> {
        let (token, token_hash) = generate_token()?;
        let accepted = self.execute(caller, request, Action::OpenToken { token_hash }).await?;
        let CommandResponse::TokenOpened { expires_us, .. } = accepted.response else {
            return Err(unexpected_result(&accepted));
        };
        Ok((token, expires_us))
    }
}

/// Each token has a key of its own, so the nonce can be constant.
fn nonce() -> Nonce {
    Nonce::assume_unique_for_key([0; NONCE_LEN])
}

/// Binds a ticket to its file, so that it opens neither for another one nor as an access token.
fn download_purpose(file: FileId) -> String {
    format!("file:{}", file.0)
}

fn seal(
    key: &SealKey,
    salt: [u8; SALT_BYTES],
    login_token: &str,
    purpose: &str,
    expires_us: u64,
) -> String {
    let mut bytes = [&expires_us.to_be_bytes(), login_token.as_bytes()].concat();
    let sealed = key.access_token_key(&salt).seal_in_place_append_tag(
        nonce(),
        Aad::from(purpose),
        &mut bytes,
    );
    sealed.expect("a token is far below the cipher's size limit");
    URL_SAFE_NO_PAD.encode([&salt[..], &bytes].concat())
}

fn open(key: &SealKey, sealed: &str, purpose: &str, now_us: u64) -> Option<String> {
    let mut bytes = URL_SAFE_NO_PAD.decode(sealed).ok()?;
    let (salt, ciphertext) = bytes.split_at_mut_checked(SALT_BYTES)?;
    let plaintext =
        key.access_token_key(salt).open_in_place(nonce(), Aad::from(purpose), ciphertext).ok()?;
    let (expires_us, login_token) = plaintext.split_first_chunk()?;
    (now_us < u64::from_be_bytes(*expires_us)).then_some(())?;
    String::from_utf8(login_token.to_vec()).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_token_opens_only_unchanged_with_its_key_and_before_its_expiry() {
        let key = SealKey::generate();
        let sealed = seal(&key, [7; SALT_BYTES], "login", "", 100);
        assert_eq!(open(&key, &sealed, "", 99).as_deref(), Some("login"));
        assert_eq!(open(&key, &sealed, "", 100), None);
        assert_eq!(open(&SealKey::generate(), &sealed, "", 0), None);
        for at in 0..sealed.len() {
            let (head, tail) = sealed.split_at(at);
            let other = if tail.starts_with('A') { 'B' } else { 'A' };
            assert_eq!(open(&key, head, "", 0), None);
            assert_eq!(open(&key, &format!("{head}{other}{}", tail.split_at(1).1), "", 0), None);
        }
    }

    #[test]
    fn a_ticket_opens_only_for_its_file() {
        let (key, file) = (SealKey::generate(), "file:7");
        let ticket = seal(&key, [7; SALT_BYTES], "login", file, 100);
        assert_eq!(open(&key, &ticket, file, 99).as_deref(), Some("login"));
        for (other, now_us) in [(file, 100), ("file:8", 0), ("", 0)] {
            assert_eq!(open(&key, &ticket, other, now_us), None);
        }
    }
}
