//! The HTTP client and the client secret for the single sign-on provider.

use std::{io, path::Path};

use bytes::Bytes;
use engine::{
    config::Config,
    service::{Service, sso::HttpClient},
};
use futures_util::future::BoxFuture;
use outbound::{Client, Source};

use crate::error::NodeError;

/// Maximum size of the file with the client secret.
const SECRET_BYTES_MAX: usize = 4_096;

/// Calls the provider. URLs from `node.toml` have their own limit, so a provider that hangs delays no bot or push.
struct SsoClient(Client);

/// Turns single sign-on on if `[sso]` is set. The provider is not contacted, so it may be down.
pub(super) fn configure(
    client: Client,
    config: &Config,
    service: &Service,
) -> Result<(), NodeError> {
    let Some(sso) = &config.sso else { return Ok(()) };
    let invalid = |key: &str, problem: String| {
        NodeError::Usage(format!("{}: check {key}: {problem}", config.file.display()))
    };
    let file = &sso.client_secret_file;
    let secret = read_secret(file).map_err(|error| {
        invalid("sso.client_secret_file", format!("{}: {error}", file.display()))
    })?;
    service
        .configure_sso(sso, secret, Box::new(SsoClient(client)))
        .map_err(|error| invalid("[sso]", error.to_string()))
}

pub(super) fn read_secret(file: &Path) -> io::Result<String> {
    let text = bounded_read::text_file(file)?;
    let secret = chat::normalize::word(&text);
    if secret.is_empty() || text.len() > SECRET_BYTES_MAX || secret.contains(char::is_control) {
        let problem = format!("the file must have one line of 1 to {SECRET_BYTES_MAX} bytes");
        return Err(io::Error::other(problem));
    }
    Ok(secret.to_owned())
}

impl HttpClient for SsoClient {
    fn send(
        &self,
        request: http::Request<Vec<u8>>,
    ) -> BoxFuture<'static, Result<http::Response<Vec<u8>>, String>> {
        let client = self.0.clone();
        Box::pin(async move {
            let response = client.send(&Source::Operator, request.map(Bytes::from)).await;
            Ok(response.map_err(|error| error.to_string())?.map(Vec::from))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn secret_is_one_bounded_line() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let read = |text: &str| {
            std::fs::write(&file, text).unwrap();
            read_secret(file.path()).ok()
        };
        assert_eq!(read("\u{feff}s3cret\r\n").as_deref(), Some("s3cret"));
        assert!(read(&"s".repeat(SECRET_BYTES_MAX)).is_some());
        for text in ["", "\n", "id\nsecret", &"s".repeat(SECRET_BYTES_MAX + 1)] {
            assert_eq!(read(text), None);
        }
    }
}
