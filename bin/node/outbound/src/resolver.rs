//! DNS lookups, and the filter that applies the address policy to their results.

use std::{
    fmt::Debug,
    io,
    net::{IpAddr, SocketAddr},
    pin::Pin,
    sync::Arc,
};

use reqwest::dns::{Addrs, Name, Resolve, Resolving};

use crate::{
    Error,
    policy::{Policy, Scope},
};

/// A pending DNS lookup.
pub type Lookup = Pin<Box<dyn Future<Output = io::Result<Vec<IpAddr>>> + Send>>;

/// A DNS resolver.
pub trait Resolver: Debug + Send + Sync {
    /// Looks up the addresses of a host name.
    fn resolve(&self, name: &str) -> Lookup;
}

/// The host's resolver, `getaddrinfo`.
#[derive(Debug)]
pub(crate) struct SystemResolver;

impl Resolver for SystemResolver {
    fn resolve(&self, name: &str) -> Lookup {
        let lookup = tokio::net::lookup_host((name.to_owned(), 0));
        Box::pin(async { Ok(lookup.await?.map(|address| address.ip()).collect()) })
    }
}

/// A resolver that returns only addresses in `scope`.
pub(crate) struct CheckedResolver {
    pub(crate) resolver: Arc<dyn Resolver>,
    pub(crate) policy: Arc<Policy>,
    pub(crate) scope: Scope,
}

impl Resolve for CheckedResolver {
    fn resolve(&self, name: Name) -> Resolving {
        let lookup = self.resolver.resolve(name.as_str());
        let (policy, scope) = (Arc::clone(&self.policy), self.scope);
        let host = name.as_str().trim_end_matches('.').to_owned();
        Box::pin(async move {
            let allowed = match lookup.await {
                Err(error) => Err(Error::Dns { host, cause: error.to_string() }),
                Ok(addresses) if addresses.is_empty() => {
                    Err(Error::Dns { host, cause: "it has no addresses".to_owned() })
                }
                Ok(addresses) => policy
                    .filter(scope, addresses)
                    .map_err(|reason| Error::Refused { host, reason }),
            };
            // The client replaces port 0 with the URL's port.
            let addresses: Addrs = Box::new(allowed?.into_iter().map(|ip| SocketAddr::new(ip, 0)));
            Ok(addresses)
        })
    }
}
