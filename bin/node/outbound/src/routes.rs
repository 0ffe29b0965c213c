//! The connection pools. They are rebuilt daily, because a node may run for longer than its root certificates last.

use std::{
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant},
};

use rustls::ClientConfig;
use tokio::task::spawn_blocking;
use url::Url;

use crate::{
    CONNECT_TIMEOUT, Error, Options, Resolver,
    policy::{self, Policy, Scope},
    resolver::CheckedResolver,
    tls,
};

/// The age at which the root certificates are loaded again.
pub(crate) const RELOAD_INTERVAL: Duration = Duration::from_hours(24);
const IDLE_CONNECTIONS_PER_HOST_MAX: usize = 2;
const IDLE_TIMEOUT: Duration = Duration::from_secs(30);
const USER_AGENT: &str = concat!("holdfast/", env!("CARGO_PKG_VERSION"));

/// The policy and the connections for requests with a proxy, or for those without.
#[derive(Clone, Debug)]
pub(crate) struct Route {
    pub(crate) policy: Arc<Policy>,
    /// One connection pool for each [`Scope`].
    pub(crate) any: reqwest::Client,
    pub(crate) public: reqwest::Client,
    pub(crate) listed: reqwest::Client,
}

pub(crate) struct Routes {
    options: Options,
    resolver: Arc<dyn Resolver>,
    current: Mutex<Current>,
}

#[derive(Debug)]
struct Current {
    direct: Route,
    proxied: Option<Route>,
    loaded: Instant,
}

/// Omits the options, which hold a password.
impl std::fmt::Debug for Routes {
    fn fmt(&self, to: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.current.fmt(to)
    }
}

impl Routes {
    pub(crate) fn new(options: &Options, resolver: Arc<dyn Resolver>) -> Result<Self, Error> {
        // A host without root certificates can still use `ca_files`, and may never make a request.
        let tls = tls::client_config(tls::host_roots().unwrap_or_default(), &options.ca_files)?;
        let current = Mutex::new(Current::new(options, &resolver, &tls, Instant::now())?);
        Ok(Self { options: options.clone(), resolver, current })
    }

    pub(crate) fn select(&self, url: &Url) -> Route {
        let current = self.current();
        let proxied = current.proxied.as_ref();
        proxied
            .filter(|_| !policy::is_listed(url, &self.options.no_proxy))
            .unwrap_or(&current.direct)
            .clone()
    }

    /// Loads the root certificates again if that is due. Other requests use the old ones meanwhile.
    pub(crate) async fn reload_if_due(self: &Arc<Self>, now: Instant) {
        {
            let mut current = self.current();
            if now.saturating_duration_since(current.loaded) < RELOAD_INTERVAL {
                return;
            }
            current.loaded = now;
        }
        let routes = Arc::clone(self);
        if let Ok(Err(error)) = spawn_blocking(move || routes.reload(now)).await {
            tracing::warn!(%error, "cannot reload the root certificates; keeping the old ones");
        }
    }

    fn reload(&self, now: Instant) -> Result<(), Error> {
        let tls = tls::client_config(tls::host_roots()?, &self.options.ca_files)?;
        let new = Current::new(&self.options, &self.resolver, &tls, now)?;
        *self.current() = new;
        Ok(())
    }

    fn current(&self) -> MutexGuard<'_, Current> {
        self.current.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Current {
    fn new(
        options: &Options,
        resolver: &Arc<dyn Resolver>,
        tls: &ClientConfig,
        loaded: Instant,
    ) -> Result<Self, Error> {
        let route = |options: &Options| {
            let policy = Arc::new(Policy::new(options));
            let proxy = options
                .proxy
                .as_deref()
                .map(|url| parse_proxy(url, options.proxy_credentials.as_ref()))
                .transpose()?;
            let pool = |scope| {
                // With a proxy, the only name that is resolved here is the proxy's, which the operator chose.
                let scope = if proxy.is_some() { Scope::Any } else { scope };
                let (resolver, policy) = (Arc::clone(resolver), Arc::clone(&policy));
                let mut builder = reqwest::Client::builder()
                    .tls_backend_preconfigured(tls.clone())
                    .dns_resolver(CheckedResolver { resolver, policy, scope })
                    .redirect(reqwest::redirect::Policy::none())
                    .no_proxy()
                    .user_agent(USER_AGENT)
                    .connect_timeout(CONNECT_TIMEOUT)
                    .pool_idle_timeout(IDLE_TIMEOUT)
                    .pool_max_idle_per_host(IDLE_CONNECTIONS_PER_HOST_MAX);
                if let Some(proxy) = &proxy {
                    builder = builder.proxy(proxy.clone());
                }
                builder.build().map_err(|error| Error::Setup { problem: error.to_string() })
            };
            Ok::<_, Error>(Route {
                any: pool(Scope::Any)?,
                public: pool(Scope::Public)?,
                listed: pool(Scope::Listed)?,
                policy,
            })
        };
        Ok(Self {
            direct: route(&Options { proxy: None, ..options.clone() })?,
            proxied: options.proxy.as_ref().map(|_| route(options)).transpose()?,
            loaded,
        })
    }
}

fn parse_proxy(
    text: &str,
    credentials: Option<&(String, String)>,
) -> Result<reqwest::Proxy, Error> {
    let url = Url::parse(text).ok().filter(|url| matches!(url.scheme(), "http" | "https"));
    let proxy = url.and_then(|url| reqwest::Proxy::all(url).ok()).ok_or(Error::InvalidProxy)?;
    Ok(match credentials {
        // The library stores them in the URL, and decodes them later.
        Some((user, password)) => {
            proxy.basic_auth(&user.replace('%', "%25"), &password.replace('%', "%25"))
        }
        None => proxy,
    })
}
