//! The HTTP client for push services.

use std::sync::Arc;

use bytes::Bytes;
use engine::{
    config::Push,
    service::push::{PushClient, PushResponse, REQUESTS_MAX},
};
use futures_util::future::BoxFuture;
use outbound::{Client, Error, Source};

/// Calls the hosts of `[push]` under the policy of `[outbound]`. It has permits of its own, so push services and bots
/// cannot delay each other.
#[derive(Clone, Debug)]
pub(super) struct PushServices {
    client: Client,
    source: Source,
    contact: Option<String>,
}

impl PushServices {
    pub(super) fn new(client: &Client, config: &Push) -> Self {
        Self {
            client: client.with_own_limit(REQUESTS_MAX),
            source: Source::Member { hosts: Arc::from(config.hosts.as_slice()) },
            contact: config.contact.clone(),
        }
    }
}

impl PushClient for PushServices {
    fn check(&self, endpoint: &str) -> Result<(), String> {
        self.client.check(&self.source, endpoint).map_err(|error| error.to_string())
    }

    fn contact(&self) -> Option<String> {
        self.contact.clone()
    }

    fn send(
        &self,
        request: http::Request<Bytes>,
    ) -> BoxFuture<'static, Result<PushResponse, String>> {
        let Self { client, source, .. } = self.clone();
        Box::pin(async move {
            match client.send(&source, request).await {
                Ok(response) => {
                    let retry_after = response.headers().get(http::header::RETRY_AFTER);
                    let retry_after =
                        retry_after.and_then(|it| it.to_str().ok()).map(str::to_owned);
                    Ok(PushResponse {
                        status: response.status().as_u16(),
                        retry_after,
                        body: response.into_body(),
                    })
                }
                Err(Error::ResponseTooLarge { status, .. }) => {
                    Ok(PushResponse { status, retry_after: None, body: Bytes::new() })
                }
                Err(error) => Err(error.to_string()),
            }
        })
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use engine::config::Config;

    use super::*;

    /// `check` resolves no name and opens no connection.
    #[test]
    fn only_the_push_services_of_browsers_are_allowed_by_default() {
        let config =
            Config::parse(Path::new("node.toml"), include_str!("../../node.example.toml")).unwrap();
        let services =
            PushServices::new(&Client::new(&outbound::Options::default()).unwrap(), &config.push);
        for (origin, is_allowed) in [
            ("https://fcm.googleapis.com", true),
            ("https://jmt17.google.com", true),
            ("https://web.push.apple.com", true),
            ("https://updates.push.services.mozilla.com", true),
            ("https://wns2-par02p.notify.windows.com", true),
            ("http://fcm.googleapis.com", false),
            ("https://fcm.googleapis.com.example.org", false),
            ("https://notpush.apple.com", false),
            ("https://127.0.0.1", false),
        ] {
            let result = services.check(&format!("{origin}/secret"));
            assert_eq!(result.is_ok(), is_allowed, "{origin}");
            assert!(!result.is_err_and(|reason| reason.contains("secret")), "{origin}");
        }
    }
}
