//! Opens the client port, with options from the configuration.

use std::{
    path::Path,
    time::{Duration, SystemTime},
};

use engine::{
    config::{Config, METRICS_TOKEN_BYTES_MAX, METRICS_TOKEN_BYTES_MIN, TlsClient},
    file_error::chain,
    genesis::token_hash,
    joining::signature::RequestKey,
};

use super::nofile_limit;
use crate::{certs, cli::node_files, error::NodeError};

pub(super) fn bind(config: &Config) -> Result<http_api::Listener, NodeError> {
    let listener = http_api::bind(&build(config)?)?;
    load_own_certificate(config, &listener.certificate())?;
    Ok(listener)
}

pub(super) fn load_own_certificate(
    config: &Config,
    clients: &http_api::Reload,
) -> Result<(), NodeError> {
    let substitute =
        certs::client_port::substitute(config, SystemTime::now()).unwrap_or_else(|error| {
            tracing::warn!(
                reason = chain(&error),
                "serving the node's long-lived certificate, which Safari refuses"
            );
            None
        });
    Ok(clients.reload_file(&config.tls.cert, substitute.as_ref())?)
}

fn build(config: &Config) -> Result<http_api::Options, NodeError> {
    // The listener would report a reversed chain as a key mismatch. It reports unreadable files itself.
    if let TlsClient::Files { cert, .. } = &config.tls.client
        && let Ok(chain) = certs::read_certificates(cert)
    {
        certs::check_order(cert, &chain)?;
    }
    let tls = match &config.tls.client {
        TlsClient::Off => http_api::Tls::Off,
        TlsClient::Cluster | TlsClient::Acme => {
            http_api::Tls::Files { cert: config.tls.cert.clone(), key: config.tls.key.clone() }
        }
        TlsClient::Files { cert, key } if config.cluster.public.is_some() => {
            let own =
                http_api::Identity { cert: config.tls.cert.clone(), key: config.tls.key.clone() };
            http_api::Tls::ByName([
                http_api::Identity { cert: cert.clone(), key: key.clone() },
                own,
            ])
        }
        TlsClient::Files { cert, key } => {
            http_api::Tls::Files { cert: cert.clone(), key: key.clone() }
        }
    };
    let millis = Duration::from_millis;
    let timing = &config.timing;
    Ok(http_api::Options {
        names: [&config.own().client.at.host]
            .into_iter()
            .chain(&config.listen.names)
            .cloned()
            .collect(),
        trusted_proxies: config.listen.trusted_proxies.clone(),
        public: config.cluster.public.clone(),
        allows_private_receivers: !config.outbound.allowed_hosts.is_empty()
            || !config.outbound.allowed_networks.is_empty(),
        metrics_token: metrics_token(&config.metrics.token_file)?,
        request_key: Some(RequestKey::derive(&node_files::read(&config.tls.key)?)),
        manual: Some(help::respond),
        metrics_listen: config.listen.metrics,
        limits: nofile_limit::fit(config.limits),
        request_timeout: millis(timing.request_ms),
        drain_timeout: millis(timing.drain_ms),
        timeouts: http_api::Timeouts {
            handshake: millis(timing.handshake_ms),
            headers: millis(timing.head_ms),
            body: millis(timing.body_ms),
            hello: millis(timing.hello_ms),
        },
        ..http_api::Options::new(config.listen.client, tls)
    })
}

/// The hash of the token in this file, if the file exists.
fn metrics_token(file: &Path) -> Result<Option<chat::TokenHash>, NodeError> {
    if !file.is_file() {
        return Ok(None);
    }
    let text = bounded_read::text_file(file).map_err(NodeError::io("read", file))?;
    let token = chat::normalize::word(&text);
    let sizes = METRICS_TOKEN_BYTES_MIN..=METRICS_TOKEN_BYTES_MAX;
    if sizes.contains(&token.len()) && token.bytes().all(|byte| byte.is_ascii_graphic()) {
        return Ok(Some(token_hash(token)));
    }
    Err(NodeError::Certificate {
        path: file.to_path_buf(),
        problem: format!(
            "a metrics token must have {METRICS_TOKEN_BYTES_MIN} to {METRICS_TOKEN_BYTES_MAX} characters and \
             no spaces: generate one with `head -c 32 /dev/urandom | base64`"
        ),
    })
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn metrics_token_length_and_characters_are_validated() {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("metrics.token");
        assert_eq!(metrics_token(&file).unwrap(), None, "there is none");
        let read = |text: &str| {
            fs::write(&file, text).unwrap();
            metrics_token(&file)
        };
        for bytes in [METRICS_TOKEN_BYTES_MIN, METRICS_TOKEN_BYTES_MAX] {
            let token = "t".repeat(bytes);
            let hash = Some(token_hash(&token));
            assert_eq!(read(&format!("{token}\n")).unwrap(), hash);
        }
        let [short, long] = [METRICS_TOKEN_BYTES_MIN - 1, METRICS_TOKEN_BYTES_MAX + 1];
        let spaced = format!("{0} {0}", "t".repeat(short));
        for invalid in ["".to_owned(), "t".repeat(short), "t".repeat(long), spaced] {
            let error = read(&invalid).unwrap_err();
            assert_eq!(error.exit_code(), 2);
            assert!(!error.to_string().contains("tt"), "errors must not contain the token");
        }
    }
}
