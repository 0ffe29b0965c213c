//! Lists of hosts and networks: `listen.trusted_proxies` and `[outbound]`.

use std::{
    net::IpAddr,
    path::{Path, PathBuf},
};

use ipnet::IpNet;
use serde::Deserialize;
use toml::Spanned;

use super::{ClientUrl, ConfigError, HostPort, check::path, error::Source};

/// Maximum number of entries in `listen.trusted_proxies` and in `outbound.allow`.
pub const NETWORKS_MAX: usize = 64;

/// `[outbound]`
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Outbound {
    /// The networks in `allow`, which may be called although they are private.
    pub allowed_networks: Vec<IpNet>,
    /// The host names in `allow`, in lowercase.
    pub allowed_hosts: Vec<String>,
    /// The HTTP proxy for all outbound requests.
    pub proxy: Option<ClientUrl>,
    /// Additional root certificates, in PEM.
    pub ca_file: Option<PathBuf>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct RawOutbound {
    allow: Option<Spanned<Vec<String>>>,
    proxy: Option<Spanned<String>>,
    pub(super) ca_file: Option<Spanned<String>>,
}

/// Parses a network in CIDR notation, or a single address.
#[must_use]
pub fn parse_network(text: &str) -> Option<IpNet> {
    let single = || text.parse::<IpAddr>().ok().map(|ip| ip.to_canonical().into());
    text.parse().ok().or_else(single)
}

pub(super) fn trusted_proxies(
    source: &Source<'_>,
    raw_value: Option<&Spanned<Vec<String>>>,
) -> Result<Vec<IpNet>, ConfigError> {
    let allowed = "the IP addresses or networks of your proxies, such as \"10.0.0.0/8\"";
    list(source, "listen.trusted_proxies", raw_value, allowed, |text| match parse_network(text) {
        Some(network) if network.prefix_len() > 0 => Ok(network),
        Some(_) => Err("would let every client choose its own address"),
        None => Err("is not an IP address or network"),
    })
}

pub(super) fn outbound(
    source: &Source<'_>,
    raw: &RawOutbound,
    base_dir: &Path,
) -> Result<Outbound, ConfigError> {
    let mut outbound = Outbound::default();
    let allowed = "host names, IP addresses or networks, without scheme and port";
    list(source, "outbound.allow", raw.allow.as_ref(), allowed, |text| {
        if let Some(network) = parse_network(text) {
            outbound.allowed_networks.push(network);
            return Ok(());
        }
        let name = HostPort::parse_or_port(text, 1).filter(|_| !text.contains(':'));
        outbound.allowed_hosts.push(name.ok_or("is not a host name, IP address or network")?.host);
        Ok(())
    })?;
    let proxy = raw.proxy.as_ref().map(|proxy| {
        // The value is not repeated in the error, because it may contain a password.
        let allowed = "http://HOST:PORT or https://HOST:PORT, without credentials";
        let invalid = |()| source.at(proxy, "outbound.proxy", "is not a valid URL", allowed);
        proxy.get_ref().parse().map_err(invalid)
    });
    let ca_file = raw.ca_file.as_ref().map(|file| path(source, "outbound.ca_file", file, base_dir));
    Ok(Outbound { proxy: proxy.transpose()?, ca_file: ca_file.transpose()?, ..outbound })
}

fn list<T>(
    source: &Source<'_>,
    key: &str,
    raw_value: Option<&Spanned<Vec<String>>>,
    allowed: &str,
    mut parse: impl FnMut(&str) -> Result<T, &'static str>,
) -> Result<Vec<T>, ConfigError> {
    let Some(raw_value) = raw_value else { return Ok(Vec::new()) };
    let entries = raw_value.get_ref();
    if entries.len() > NETWORKS_MAX {
        let problem = format!("{} entries are listed", entries.len());
        return Err(source.at(raw_value, key, problem, &format!("0 to {NETWORKS_MAX}")));
    }
    let entry = |text: &String| {
        parse(text)
            .map_err(|problem| source.at(raw_value, key, format!("{text:?} {problem}"), allowed))
    };
    entries.iter().map(entry).collect()
}
