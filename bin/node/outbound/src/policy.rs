//! The address policy, as pure functions of a URL and the addresses that its host resolves to.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use ipnet::IpNet;
use url::{Host, Url};

use crate::{Error, Options, Refusal, Source, URL_BYTES_MAX, address::is_public};

/// Domains that exist only in private networks. Behind a proxy, names are all that can be checked.
const PRIVATE_DOMAINS: [&str; 7] =
    ["localhost", "localdomain", "local", "internal", "lan", "home.arpa", "svc"];

/// The set of addresses that a request may connect to.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Scope {
    /// Every address.
    Any,
    /// Public addresses and the allowed networks.
    Public,
    /// Only the allowed networks. This is the scope of plain HTTP.
    Listed,
}

#[derive(Debug)]
pub(crate) struct Policy {
    networks: Vec<IpNet>,
    hosts: Vec<String>,
    pub(crate) has_proxy: bool,
}

/// Parses a URL. The parser normalizes names, and IPv4 literals in decimal, octal and hexadecimal notation.
pub(crate) fn parse(text: &str) -> Result<Url, Error> {
    let invalid = |problem: String| Err(Error::InvalidUrl { problem });
    if text.len() > URL_BYTES_MAX {
        return invalid(format!("it is longer than {URL_BYTES_MAX} bytes"));
    }
    match Url::parse(text) {
        Err(error) => invalid(error.to_string()),
        Ok(url) if !matches!(url.scheme(), "http" | "https") => {
            invalid("it must start with https://".to_owned())
        }
        Ok(url) if !url.username().is_empty() || url.password().is_some() => {
            invalid("it must not contain a user name or password".to_owned())
        }
        // `Client::send` takes an `http::Uri`, so a URL that is saved must be convertible to one.
        Ok(url) => match text.parse::<http::Uri>() {
            Ok(_) => Ok(url),
            Err(error) => invalid(error.to_string()),
        },
    }
}

/// Returns a URL's host in the form that `outbound.allow` takes.
pub(crate) fn host_of(url: &Url) -> &str {
    bare(url.host_str().unwrap_or_default())
}

/// Removes the brackets of an IPv6 address and the trailing dot of a fully qualified name.
fn bare(host: &str) -> &str {
    host.trim_matches(['[', ']']).trim_end_matches('.')
}

fn is_subdomain(name: &str, domain: &str) -> bool {
    name.strip_suffix(domain).is_some_and(|prefix| prefix.ends_with('.'))
}

fn is_within(name: &str, domain: &str) -> bool {
    name == domain || is_subdomain(name, domain)
}

fn matches_pattern(host: &str, pattern: &str) -> bool {
    let pattern = bare(pattern).to_ascii_lowercase();
    pattern.strip_prefix("*.").map_or(host == pattern, |domain| is_subdomain(host, domain))
}

/// Whether a URL's host matches a host pattern, or is an IP literal in a network.
pub(crate) fn is_listed(url: &Url, entries: &[String]) -> bool {
    let host = host_of(url);
    entries.iter().any(|entry| match (entry.parse::<IpNet>(), host.parse::<IpAddr>()) {
        (Ok(network), Ok(address)) => network.contains(&address.to_canonical()),
        _ => matches_pattern(host, entry),
    })
}

impl Policy {
    pub(crate) fn new(options: &Options) -> Self {
        let hosts = options.allowed_hosts.iter().map(|host| bare(host).to_ascii_lowercase());
        Self {
            networks: options.allowed_networks.clone(),
            hosts: hosts.collect(),
            has_proxy: options.proxy.is_some(),
        }
    }

    /// Checks a URL without DNS, and returns the scope that the addresses of its host must be in.
    pub(crate) fn check(&self, source: &Source, url: &Url) -> Result<Scope, Error> {
        let host = host_of(url);
        let refused = |reason| Error::Refused { host: host.to_owned(), reason };
        match source {
            Source::Operator => return Ok(Scope::Any),
            Source::Member { hosts } if !hosts.iter().any(|each| matches_pattern(host, each)) => {
                return Err(refused(Refusal::HostNotListed));
            }
            Source::Link | Source::Admin | Source::Member { .. } => {}
        }
        if self.hosts.iter().any(|allowed| allowed == host) {
            return Ok(Scope::Any);
        }
        let scope = if url.scheme() == "https" || matches!(source, Source::Link) {
            Scope::Public
        } else {
            Scope::Listed
        };
        // IP literals never reach the resolver.
        let checked = match url.host() {
            Some(Host::Ipv4(address)) => self.filter(scope, vec![address.into()]).map(drop),
            Some(Host::Ipv6(address)) => self.filter(scope, vec![address.into()]).map(drop),
            Some(Host::Domain(_)) | None => self.check_name(scope, host),
        };
        checked.map(|()| scope).map_err(refused)
    }

    fn check_name(&self, scope: Scope, name: &str) -> Result<(), Refusal> {
        if self.has_proxy {
            if !name.contains('.') || PRIVATE_DOMAINS.iter().any(|domain| is_within(name, domain)) {
                return Err(Refusal::NotPublic);
            }
        } else if is_within(name, "localhost") {
            self.filter(scope, vec![Ipv4Addr::LOCALHOST.into(), Ipv6Addr::LOCALHOST.into()])?;
        }
        let may_resolve_to_listed = !self.has_proxy && !self.networks.is_empty();
        if scope == Scope::Listed && !may_resolve_to_listed {
            return Err(Refusal::PlainHttp);
        }
        Ok(())
    }

    /// Returns those of a host's addresses that are in `scope`, or a refusal if there are none.
    pub(crate) fn filter(
        &self,
        scope: Scope,
        mut addresses: Vec<IpAddr>,
    ) -> Result<Vec<IpAddr>, Refusal> {
        let has_public = addresses.iter().copied().any(is_public);
        addresses.retain(|address| {
            let is_listed = self.networks.iter().any(|each| each.contains(&address.to_canonical()));
            match scope {
                Scope::Any => true,
                Scope::Public => is_listed || is_public(*address),
                Scope::Listed => is_listed,
            }
        });
        match (addresses.is_empty(), has_public) {
            (false, _) => Ok(addresses),
            (true, true) => Err(Refusal::PlainHttp),
            (true, false) => Err(Refusal::NotPublic),
        }
    }
}
