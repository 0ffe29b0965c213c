//! Lists of hosts and networks: `listen.trusted_proxies`, `[outbound]` and `[previews]`.

use std::{
    net::IpAddr,
    path::{Path, PathBuf},
};

use ipnet::{IpNet, Ipv4Net};
use serde::Deserialize;
use toml::Spanned;

use super::{ClientUrl, ConfigError, HostPort, check::path, error::Source, push::parse_host};

/// Maximum number of entries in a list of hosts, networks or audiences.
pub const NETWORKS_MAX: usize = 64;

const HOSTS_FORM: &str = "host names, IP addresses or networks, without scheme and port";

/// The hosts and networks that may be called although they are private.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct AllowList {
    /// The networks.
    pub networks: Vec<IpNet>,
    /// The host names, in lowercase.
    pub hosts: Vec<String>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct RawPreviews {
    pub(super) allow: Option<Spanned<Vec<String>>>,
}

/// `[outbound]`
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Outbound {
    /// The networks in `allow`, which may be called although they are private.
    pub allowed_networks: Vec<IpNet>,
    /// The host names in `allow`, in lowercase.
    pub allowed_hosts: Vec<String>,
    /// The HTTP proxy.
    pub proxy: Option<ClientUrl>,
    /// The hosts and networks that bypass it.
    pub no_proxy: Vec<String>,
    /// The file with the proxy's `USER:PASSWORD`.
    pub proxy_credentials_file: Option<PathBuf>,
    /// Additional root certificates, in PEM.
    pub ca_file: Option<PathBuf>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct RawOutbound {
    allow: Option<Spanned<Vec<String>>>,
    proxy: Option<Spanned<String>>,
    no_proxy: Option<Spanned<Vec<String>>>,
    proxy_credentials_file: Option<Spanned<String>>,
    pub(super) ca_file: Option<Spanned<String>>,
}

/// Parses a network in CIDR notation, or a single address. IPv4-mapped networks are converted to IPv4, because
/// addresses are compared in that form.
#[must_use]
pub fn parse_network(text: &str) -> Option<IpNet> {
    let single = || text.parse::<IpAddr>().ok().map(IpNet::from);
    let network = text.parse().ok().or_else(single)?;
    if let IpNet::V6(mapped) = network
        && let Some(address) = mapped.addr().to_ipv4_mapped()
    {
        return Ipv4Net::new(address, mapped.prefix_len().checked_sub(96)?).ok().map(IpNet::V4);
    }
    Some(network)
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

pub(super) fn allow_list(
    source: &Source<'_>,
    key: &'static str,
    raw: Option<&Spanned<Vec<String>>>,
) -> Result<AllowList, ConfigError> {
    let mut allowed = AllowList::default();
    list(source, key, raw, HOSTS_FORM, |text| {
        if let Some(network) = parse_network(text) {
            allowed.networks.push(network);
            return Ok(());
        }
        let name = HostPort::parse_or_port(text, 1).filter(|_| !text.contains(':'));
        allowed.hosts.push(name.ok_or("is not a host name, IP address or network")?.host);
        Ok(())
    })?;
    Ok(allowed)
}

pub(super) fn outbound(
    source: &Source<'_>,
    raw: &RawOutbound,
    base_dir: &Path,
) -> Result<Outbound, ConfigError> {
    let AllowList { networks, hosts } = allow_list(source, "outbound.allow", raw.allow.as_ref())?;
    let mut outbound =
        Outbound { allowed_networks: networks, allowed_hosts: hosts, ..Outbound::default() };
    outbound.no_proxy =
        list(source, "outbound.no_proxy", raw.no_proxy.as_ref(), HOSTS_FORM, |text| {
            let network = parse_network(text).map(|it| it.to_string());
            network.or_else(|| parse_host(text)).ok_or("is not a host name, IP address or network")
        })?;
    if let Some(file) = &raw.proxy_credentials_file {
        outbound.proxy_credentials_file =
            Some(path(source, "outbound.proxy_credentials_file", file, base_dir)?);
    }
    let proxy = raw.proxy.as_ref().map(|proxy| {
        // The value is not repeated in the error, because it may contain a password.
        let allowed = "http://HOST:PORT or https://HOST:PORT, without credentials: see proxy_credentials_file";
        let invalid = |()| source.at(proxy, "outbound.proxy", "is not a valid URL", allowed);
        proxy.get_ref().parse().map_err(invalid)
    });
    let ca_file = raw.ca_file.as_ref().map(|file| path(source, "outbound.ca_file", file, base_dir));
    Ok(Outbound { proxy: proxy.transpose()?, ca_file: ca_file.transpose()?, ..outbound })
}

pub(super) fn list<T>(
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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::Config;

    const BASE: &str = r#"node = { id = 1, data_dir = "data" }
[cluster]
name = "team"
nodes = [{ id = 1, peer = "chat1.test:7410", client = "https://chat1.test:7411" }]
[tls]
ca = "ca.pem"
cert = "node.pem"
key = "node.key"
"#;

    fn parse(lines: &str) -> Result<Config, String> {
        let path = Path::new("/etc/holdfast/node.toml");
        Config::parse(path, &format!("{BASE}{lines}\n")).map_err(|error| error.to_string())
    }

    fn parse_key(key: &str, value: &str) -> Result<Config, String> {
        let (section, name) = key.split_once('.').unwrap();
        parse(&format!("[{section}]\n{name} = {value}"))
    }

    #[test]
    fn addresses_and_networks_are_normalized() {
        let list = r#"["10.0.0.1", "fd00::/8", "::ffff:10.0.0.2", "::ffff:10.1.0.0/112"]"#;
        let proxies = parse_key("listen.trusted_proxies", list).unwrap().listen.trusted_proxies;
        assert_eq!(format!("{proxies:?}"), "[10.0.0.1/32, fd00::/8, 10.0.0.2/32, 10.1.0.0/16]");

        let lines = "[outbound]\nallow = ['CI.test', '::1']\nproxy = 'http://proxy.test:3128'\nca_file = 'o.pem'\n\
                     no_proxy = ['*.Team.test', '10.0.0.1']\nproxy_credentials_file = 'p'";
        let expected = Outbound {
            allowed_networks: vec!["::1/128".parse().unwrap()],
            allowed_hosts: vec!["ci.test".to_owned()],
            proxy: Some("http://proxy.test:3128".parse().unwrap()),
            ca_file: Some("/etc/holdfast/o.pem".into()),
            no_proxy: vec!["*.team.test".into(), "10.0.0.1/32".into()],
            proxy_credentials_file: Some("/etc/holdfast/p".into()),
        };
        assert_eq!(parse(lines).unwrap().outbound, expected);
    }

    #[test]
    fn errors_name_the_key_and_the_fix() {
        for (key, value, expected) in [
            ("listen.trusted_proxies", "['proxy.test']", "such as \"10.0.0.0/8\""),
            ("listen.trusted_proxies", "['10.0.0.0/33']", "is not an IP address or network"),
            ("listen.trusted_proxies", "['0.0.0.0/0']", "choose its own address"),
            ("listen.trusted_proxies", "['::ffff:0:0/96']", "choose its own address"),
            ("outbound.allow", "['https://ci.test']", "without scheme and port"),
            ("outbound.allow", "['ci.test:8443']", "without scheme and port"),
            ("outbound.allow", "['*.ci.test']", "is not a host name"),
            ("outbound.proxy", "'proxy.test:3128'", "http://HOST:PORT"),
            ("outbound.proxy", "'http://ann:secret@proxy.test'", "without credentials"),
        ] {
            let message = parse_key(key, value).unwrap_err();
            assert!(message.contains(&format!(":10: {key}: ")), "{message}");
            assert!(message.contains(expected) && !message.contains("secret"), "{message}");
        }
    }

    #[test]
    fn list_lengths_are_limited() {
        let list = |count| format!("{:?}", vec!["10.0.0.1"; count]);
        for key in
            ["listen.trusted_proxies", "outbound.allow", "outbound.no_proxy", "previews.allow"]
        {
            parse_key(key, &list(NETWORKS_MAX)).unwrap();
            let message = parse_key(key, &list(NETWORKS_MAX + 1)).unwrap_err();
            assert!(message.contains(key) && message.contains("0 to 64"), "{message}");
        }
    }

    #[test]
    fn plain_http_outside_loopback_needs_a_trusted_proxy() {
        let plain = "client = 'off'\n[listen]\nclient = '0.0.0.0:7411'\n";
        assert!(parse(plain).unwrap_err().contains("listen.trusted_proxies"));
        parse(&format!("{plain}trusted_proxies = ['10.0.0.1']")).unwrap();
    }
}
