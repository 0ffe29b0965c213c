//! Helpers for HTTP requests to servers other than the nodes.

use std::{error::Error, iter, net::IpAddr, sync::Arc};

use reqwest::Url;
use rustls::{ClientConfig, RootCertStore};

use crate::ClientError;

/// Trusts the system's root certificates. The cluster's own CA has no part in this.
pub(crate) fn tls_config() -> Result<ClientConfig, ClientError> {
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
    let builder = ClientConfig::builder_with_provider(Arc::new(tls_common::crypto_provider()))
        .with_safe_default_protocol_versions()
        .map_err(|error| ClientError::usage(format!("cannot configure TLS: {error}")))?;
    Ok(builder.with_root_certificates(roots).with_no_client_auth())
}

pub(crate) fn is_loopback(url: &Url) -> bool {
    let host = url.host_str().unwrap_or_default().trim_matches(['[', ']']);
    host == "localhost" || host.parse::<IpAddr>().is_ok_and(|address| address.is_loopback())
}

/// Returns the innermost cause, without the URL, which can contain a secret.
pub(crate) fn root_cause(error: reqwest::Error) -> String {
    let error = error.without_url();
    let causes = iter::successors(Some(&error as &dyn Error), |error| (*error).source());
    causes.last().map(ToString::to_string).unwrap_or_default()
}
