//! The HTTP client for all requests from a node to other servers.
//!
//! A URL that a user supplies must not give that user access to the node's private network (server-side request
//! forgery). Each request therefore states its [`Source`], which selects the address policy.
//!
//! Invariants:
//! - The addresses that are checked are the addresses that are connected to: a name is resolved only once.
//! - A pooled connection is reused only under the policy that allowed it.
//! - Redirects are returned to the caller, and proxy variables in the environment are ignored.
//! - An error never contains a URL's path, query or credentials, because webhook URLs are secrets.

mod address;
mod error;
mod policy;
mod resolver;
mod routes;
mod tls;
mod transfer;

#[cfg(test)]
mod tests;

use std::{path::PathBuf, sync::Arc, time::Duration};

use bytes::{Bytes, BytesMut};
pub use error::{OutboundError as Error, Refusal};
use ipnet::IpNet;
use policy::Scope;
use resolver::SystemResolver;
pub use resolver::{Lookup, Resolver};
use routes::Routes;
use tokio::{
    sync::Semaphore,
    time::{Instant, timeout_at},
};
pub use transfer::Transfer;

/// Time allowed for the DNS lookup, the TCP connection and the TLS handshake together.
pub const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// Time allowed for a whole request, from the call to the last byte of the response.
pub const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
/// Maximum size of a response body.
pub const RESPONSE_BYTES_MAX: usize = 64 * 1024;
/// The same for the operator's URLs. A single sign-on provider may list thousands of groups.
pub const OPERATOR_RESPONSE_BYTES_MAX: usize = 1024 * 1024;
/// The bytes that are read of a linked page. Some sites have long scripts before their title.
pub const LINK_BYTES_MAX: usize = 1024 * 1024;
/// Default limit on concurrent requests. The operator's requests are counted separately, so that slow webhooks
/// cannot delay a certificate renewal.
pub const REQUESTS_MAX: usize = 32;
/// Maximum length of a URL.
pub const URL_BYTES_MAX: usize = 4096;

/// The operator's settings for outbound requests.
#[derive(Clone, Default)]
#[expect(missing_debug_implementations, reason = "it holds a password")]
pub struct Options {
    /// Networks that users' URLs may point to, even if they are private or the URL is plain HTTP.
    pub allowed_networks: Vec<IpNet>,
    /// Host names with the same exemption, whatever they resolve to.
    pub allowed_hosts: Vec<String>,
    /// The URL of an HTTP proxy. The proxy resolves names, so their addresses are not checked.
    pub proxy: Option<String>,
    /// Host names, `*.DOMAIN` and networks that bypass the proxy. A network matches only IP literals.
    pub no_proxy: Vec<String>,
    /// The proxy's user name and password.
    pub proxy_credentials: Option<(String, String)>,
    /// PEM files with root certificates to trust in addition to the host's.
    pub ca_files: Vec<PathBuf>,
}

/// The party that supplied a URL.
#[derive(Clone, Debug)]
pub enum Source {
    /// `node.toml`, or a server named there. Every address is allowed.
    Operator,
    /// A team admin. The URL needs HTTPS and a public address, unless [`Options`] exempts it.
    Admin,
    /// A link in a message. It may use plain HTTP, and its response may be [`Truncated`].
    Link,
    /// Any member. The rules for admins apply, and the host must also be listed.
    Member {
        /// Host names and IP addresses. `*.example.org` matches every subdomain of `example.org`.
        hosts: Arc<[String]>,
    },
}

/// The extension of a link's response whose body exceeds [`LINK_BYTES_MAX`], ends early, or is unfinished at the
/// deadline. The response has the bytes that arrived.
#[derive(Clone, Copy, Debug)]
pub struct Truncated;

/// An HTTP client that enforces the address policy. Clones share their connections and limits.
#[derive(Clone, Debug)]
pub struct Client {
    inner: Arc<Inner>,
    user_permits: Arc<Semaphore>,
    user_requests_max: usize,
}

#[derive(Debug)]
struct Inner {
    routes: Arc<Routes>,
    operator_permits: Semaphore,
}

impl Client {
    /// Creates a client that uses the host's resolver and root certificates.
    ///
    /// # Errors
    /// A CA file or the proxy URL is unusable.
    pub fn new(options: &Options) -> Result<Self, Error> {
        Self::with_resolver(options, Arc::new(SystemResolver))
    }

    /// Creates a client that looks up names with `resolver`.
    ///
    /// # Errors
    /// A CA file or the proxy URL is unusable.
    pub fn with_resolver(options: &Options, resolver: Arc<dyn Resolver>) -> Result<Self, Error> {
        let inner = Inner {
            routes: Arc::new(Routes::new(options, resolver)?),
            operator_permits: Semaphore::new(REQUESTS_MAX),
        };
        let user_permits = Arc::new(Semaphore::new(REQUESTS_MAX));
        Ok(Self { inner: Arc::new(inner), user_permits, user_requests_max: REQUESTS_MAX })
    }

    /// Returns a client with the same policy and connections, and a separate concurrency limit for users' URLs.
    #[must_use]
    pub fn with_own_limit(&self, user_requests_max: usize) -> Self {
        let user_permits = Arc::new(Semaphore::new(user_requests_max));
        Self { inner: Arc::clone(&self.inner), user_permits, user_requests_max }
    }

    /// Validates a URL as far as is possible without DNS. Call it when a user saves the URL.
    ///
    /// # Errors
    /// The URL is invalid, or the policy refuses it.
    pub fn check(&self, source: &Source, url: &str) -> Result<(), Error> {
        let url = policy::parse(url)?;
        self.inner.routes.select(&url).policy.check(source, &url).map(drop)
    }

    /// Sends a request and reads the whole response. A response with any status code is a success.
    ///
    /// # Errors
    /// The policy refuses the URL, the server cannot be reached, or a limit is exceeded.
    pub async fn send(
        &self,
        source: &Source,
        request: http::Request<Bytes>,
    ) -> Result<http::Response<Bytes>, Error> {
        self.send_until(source, request, Instant::now() + REQUEST_TIMEOUT).await
    }

    /// Like [`send`](Self::send), for one of several requests that share a [`REQUEST_TIMEOUT`].
    ///
    /// # Errors
    /// As [`send`](Self::send).
    pub async fn send_until(
        &self,
        source: &Source,
        request: http::Request<Bytes>,
        deadline: Instant,
    ) -> Result<http::Response<Bytes>, Error> {
        let inner = &*self.inner;
        let (parts, body) = request.into_parts();
        let url = policy::parse(&parts.uri.to_string())?;
        inner.routes.reload_if_due(Instant::now().into_std()).await;
        let route = inner.routes.select(&url);
        let pool = match route.policy.check(source, &url)? {
            Scope::Any => &route.any,
            Scope::Public => &route.public,
            Scope::Listed => &route.listed,
        };
        let (permits, limit, bytes_max) = match source {
            Source::Operator => {
                (&inner.operator_permits, REQUESTS_MAX, OPERATOR_RESPONSE_BYTES_MAX)
            }
            Source::Link => (&*self.user_permits, self.user_requests_max, LINK_BYTES_MAX),
            Source::Admin | Source::Member { .. } => {
                (&*self.user_permits, self.user_requests_max, RESPONSE_BYTES_MAX)
            }
        };
        let host = policy::host_of(&url).to_owned();
        let Ok(Ok(_permit)) = timeout_at(deadline, permits.acquire()).await else {
            return Err(Error::Busy { host, limit });
        };
        let request = pool.request(parts.method, url).headers(parts.headers).body(body);
        let timed_out = |_elapsed| Error::Timeout { host: host.clone() };
        let failed = |error| Error::from_transport(host.clone(), route.policy.has_proxy, error);
        let mut incoming =
            timeout_at(deadline, request.send()).await.map_err(timed_out)?.map_err(failed)?;
        let (status, mut body) = (incoming.status(), BytesMut::new());
        let read = timeout_at(deadline, read_body(&mut incoming, &mut body, bytes_max)).await;
        let mut response = http::Response::new(body.freeze());
        *response.status_mut() = status;
        *response.headers_mut() = std::mem::take(incoming.headers_mut());
        if matches!(source, Source::Link) && !matches!(read, Ok(Ok(true))) {
            response.extensions_mut().insert(Truncated);
        } else if !read.map_err(timed_out)?.map_err(failed)? {
            return Err(Error::ResponseTooLarge { host, status: status.as_u16(), bytes_max });
        }
        Ok(response)
    }
}

/// Reads at most `bytes_max` of a response into `body`, and returns whether that was all.
async fn read_body(
    incoming: &mut reqwest::Response,
    body: &mut BytesMut,
    bytes_max: usize,
) -> Result<bool, reqwest::Error> {
    while let Some(chunk) = incoming.chunk().await? {
        let free = bytes_max - body.len();
        body.extend_from_slice(&chunk[..chunk.len().min(free)]);
        if chunk.len() > free {
            return Ok(false);
        }
    }
    Ok(true)
}
