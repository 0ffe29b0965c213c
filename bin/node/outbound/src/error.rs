//! Errors of outbound requests. Each message is complete without its source, and names at most the host of a URL.

use std::{error::Error as StdError, io, iter, path::PathBuf};

use rustls::CertificateError;

use crate::{CONNECT_TIMEOUT, REQUEST_TIMEOUT};

/// The reason why the address policy refuses a URL.
#[derive(Clone, Copy, Debug, Eq, PartialEq, thiserror::Error)]
pub enum Refusal {
    /// The host is in a loopback, private or other special-purpose range.
    #[error("its address is not public; to allow it, add it to outbound.allow in node.toml")]
    NotPublic,
    /// The URL is plain HTTP.
    #[error("the URL is plain HTTP; use https://, or add the host to outbound.allow in node.toml")]
    PlainHttp,
    /// The host is not among those that members may use.
    #[error("it is not a known push service; to allow it, add it to push.hosts in node.toml")]
    HostNotListed,
}

/// A failure to create the client or to complete a request.
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
pub enum OutboundError {
    /// A file of root certificates is unusable.
    #[error("cannot use {}: {problem}; set ca_file to a PEM file with CA certificates", path.display())]
    CaFile {
        /// The file.
        path: PathBuf,
        /// The defect.
        problem: String,
    },
    /// The proxy URL is malformed.
    #[error("outbound.proxy is not a valid URL; set it to http://HOST:PORT or https://HOST:PORT")]
    InvalidProxy,
    /// The HTTP or TLS library rejected its configuration.
    #[error("cannot create the outbound HTTP client: {problem}")]
    Setup {
        /// The library's message.
        problem: String,
    },
    /// The URL is malformed.
    #[error("the URL is invalid: {problem}")]
    InvalidUrl {
        /// The defect.
        problem: String,
    },
    /// The address policy refuses the URL. No connection was made.
    #[error("requests to {host} are not allowed: {reason}")]
    Refused {
        /// The URL's host.
        host: String,
        /// The violated rule.
        reason: Refusal,
    },
    /// The DNS lookup failed.
    #[error("the DNS lookup of {host} failed: {cause}")]
    Dns {
        /// The URL's host, or the proxy's.
        host: String,
        /// The resolver's message.
        cause: String,
    },
    /// No trusted CA issued the server's certificate.
    #[error(
        "the certificate of {host} has an unknown issuer; set ca_file in node.toml to the certificate of its CA, \
         or install this host's CA certificates"
    )]
    UnknownIssuer {
        /// The URL's host.
        host: String,
    },
    /// The connection failed, or the response is not valid HTTP.
    #[error("the request to {host}{} failed: {cause}", if *has_proxy { " through outbound.proxy" } else { "" })]
    Transport {
        /// The URL's host.
        host: String,
        /// Whether the request used the proxy.
        has_proxy: bool,
        /// The root cause.
        cause: String,
    },
    /// The response did not arrive in time. The server may have processed the request.
    #[error("the request to {host} timed out after {} s", REQUEST_TIMEOUT.as_secs())]
    Timeout {
        /// The URL's host.
        host: String,
    },
    /// The response body exceeds the limit.
    #[error("the response from {host} is larger than {} KiB", bytes_max / 1024)]
    ResponseTooLarge {
        /// The URL's host.
        host: String,
        /// The response's status code.
        status: u16,
        /// The limit.
        bytes_max: usize,
    },
    /// The concurrency limit was reached for the whole timeout. Nothing was sent.
    #[error("the request to {host} was not sent, because {limit} others are in progress")]
    Busy {
        /// The URL's host.
        host: String,
        /// The concurrency limit.
        limit: usize,
    },
}

impl OutboundError {
    /// Reduces an error of the HTTP library to its root cause.
    pub(crate) fn from_transport(host: String, has_proxy: bool, error: reqwest::Error) -> Self {
        let error = error.without_url();
        let outermost: &(dyn StdError + 'static) = &error;
        let root = iter::successors(Some(outermost), |error| cause_of(*error)).last();
        let root = root.unwrap_or(outermost);
        // The resolver's errors pass through the library.
        if let Some(own) = root.downcast_ref::<Self>() {
            return own.clone();
        }
        if let Some(rustls::Error::InvalidCertificate(CertificateError::UnknownIssuer)) =
            root.downcast_ref()
        {
            return Self::UnknownIssuer { host };
        }
        let cause = if error.is_timeout() {
            format!("connecting timed out after {} s", CONNECT_TIMEOUT.as_secs())
        } else {
            root.to_string()
        };
        Self::Transport { host, has_proxy, cause }
    }
}

/// Like `source`, which for an `io::Error` skips the error that it wraps.
fn cause_of<'a>(error: &'a (dyn StdError + 'static)) -> Option<&'a (dyn StdError + 'static)> {
    match error.downcast_ref::<io::Error>().and_then(io::Error::get_ref) {
        Some(wrapped) => Some(wrapped),
        None => error.source(),
    }
}
