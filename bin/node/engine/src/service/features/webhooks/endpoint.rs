//! A bot's URL with its signing key, and signatures by the Standard Webhooks specification and by Slack's.

use base64::{
    Engine as _,
    engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD},
};
use chat::{Rejection, limits::SECOND_US, sealed::Sealed};
use ring::hmac;

use super::client::{HttpRequest, Traffic};
use crate::{
    seal::{Purpose, SealError},
    service::{Kind, Service, ServiceError},
};

/// Maximum size of a bot's URL.
pub const URL_BYTES_MAX: usize = 2_048;
const KEY_BYTES: usize = 32;

/// A URL and its signing key. The sealed form is the key followed by the URL.
pub(crate) struct Endpoint {
    key: [u8; KEY_BYTES],
    url: String,
}

impl Endpoint {
    /// Whether it has no URL, because the bot gets its requests on a socket.
    pub(crate) const fn is_socket(&self) -> bool {
        self.url.is_empty()
    }

    /// The signing key in the form that Standard Webhooks libraries take.
    pub(crate) fn secret(&self) -> String {
        format!("whsec_{}", STANDARD.encode(self.key))
    }

    /// The value of Slack's `token` field. It travels in every request, so it must not reveal the signing key.
    pub(crate) fn token(&self) -> String {
        URL_SAFE_NO_PAD.encode(self.mac(b"slash command token"))
    }

    /// Builds a signed request.
    pub(crate) fn request(
        &self,
        traffic: Traffic,
        id: String,
        now_us: u64,
        body: String,
    ) -> HttpRequest {
        let content_type = match traffic {
            Traffic::Webhook => "application/json",
            Traffic::Command => "application/x-www-form-urlencoded",
        };
        let timestamp = now_us / SECOND_US;
        let signature = STANDARD.encode(self.mac(format!("{id}.{timestamp}.{body}").as_bytes()));
        let mut headers = vec![
            ("content-type", content_type.to_owned()),
            ("webhook-id", id),
            ("webhook-timestamp", timestamp.to_string()),
            ("webhook-signature", format!("v1,{signature}")),
        ];
        if traffic == Traffic::Command {
            // Slack's libraries take the secret's text as the key.
            let key = hmac::Key::new(hmac::HMAC_SHA256, self.secret().as_bytes());
            let tag = hmac::sign(&key, format!("v0:{timestamp}:{body}").as_bytes());
            let hex = hex::encode(tag);
            headers.push(("x-slack-request-timestamp", timestamp.to_string()));
            headers.push(("x-slack-signature", format!("v0={hex}")));
        }
        HttpRequest { traffic, url: self.url.clone(), headers, body: body.into() }
    }

    fn mac(&self, content: &[u8]) -> hmac::Tag {
        hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, &self.key), content)
    }
}

impl Service {
    /// Validates a URL and seals it with a new signing key.
    pub(crate) fn seal_endpoint(
        &self,
        purpose: Purpose,
        url: &str,
    ) -> Result<Sealed, ServiceError> {
        let refused = |message: String| {
            let hint = "use a public https:// URL, or ask the operator to change outbound.allow";
            ServiceError::new(Kind::OutOfBounds, "url_not_allowed", message, hint)
        };
        if url.len() > URL_BYTES_MAX {
            return Err(refused(format!("the URL is longer than {URL_BYTES_MAX} bytes")));
        }
        self.http_client()?.check(url).map_err(refused)?;
        self.seal_unchecked(purpose, url)
    }

    pub(crate) fn seal_unchecked(
        &self,
        purpose: Purpose,
        url: &str,
    ) -> Result<Sealed, ServiceError> {
        let mut key = [0; KEY_BYTES];
        getrandom::fill(&mut key).expect("the kernel provides random bytes");
        Ok(self.seal(purpose, &[&key, url.as_bytes()].concat())?)
    }

    pub(crate) fn open_endpoint(
        &self,
        purpose: Purpose,
        sealed: &Sealed,
    ) -> Result<Endpoint, SealError> {
        let bytes = self.unseal(purpose, sealed)?;
        let (key, url) = bytes.split_first_chunk().ok_or(SealError::NotAuthentic)?;
        let url = str::from_utf8(url).or(Err(SealError::NotAuthentic))?;
        Ok(Endpoint { key: *key, url: url.to_owned() })
    }

    /// Opens the endpoint that a request has just stored. After a retry that is the first attempt's, with its key.
    /// The fold cannot compare sealed URLs, so a request id that is reused for another URL is detected here.
    pub(crate) fn open_stored_endpoint(
        &self,
        purpose: Purpose,
        sealed: &Sealed,
        url: &str,
    ) -> Result<Endpoint, ServiceError> {
        let endpoint = self.open_endpoint(purpose, sealed)?;
        if endpoint.url == url { Ok(endpoint) } else { Err(Rejection::RequestIdConflict.into()) }
    }
}

impl From<SealError> for ServiceError {
    fn from(error: SealError) -> Self {
        let hint = "ask the operator to run `chatctl doctor`";
        Self::new(Kind::Conflict, "no_seal_key", error.to_string(), hint)
    }
}
