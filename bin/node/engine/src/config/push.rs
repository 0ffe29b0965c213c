//! `[push]`: Web Push.

use std::{net::IpAddr, ops::RangeInclusive, time::Duration};

use jiff::SignedDuration;
use serde::Deserialize;
use toml::Spanned;

use super::{ConfigError, HostPort, error::Source, network::list};

/// The push services of Chrome, its non-stable channels, Safari, Firefox and Edge.
const BROWSER_HOSTS: [&str; 5] = [
    "fcm.googleapis.com",
    "jmt17.google.com",
    "*.push.apple.com",
    "*.push.services.mozilla.com",
    "*.notify.windows.com",
];
const CONTACT_BYTES_MAX: usize = 256;
const DELAY_DEFAULT: Duration = Duration::from_secs(20);
const DELAY: RangeInclusive<Duration> = Duration::from_millis(100)..=Duration::from_mins(5);

/// `[push]`
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Push {
    /// The push services that members may use: those of the browsers, and then `hosts`.
    pub hosts: Vec<String>,
    /// The time for which a message must stay unread, and the minimum interval between a conversation's pushes.
    pub delay: Duration,
    /// The operator's `mailto:` or `https:` URL.
    pub contact: Option<String>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct RawPush {
    hosts: Option<Spanned<Vec<String>>>,
    delay: Option<Spanned<String>>,
    contact: Option<Spanned<String>>,
}

pub(super) fn check(source: &Source<'_>, raw: &RawPush) -> Result<Push, ConfigError> {
    let allowed = "host names, \"*.DOMAIN\" or IP addresses, without scheme and port";
    let added = list(source, "push.hosts", raw.hosts.as_ref(), allowed, |text| {
        parse_host(text).ok_or("is not a host name or IP address")
    })?;
    let delay = raw.delay.as_ref().map(|delay| {
        parse_duration(delay.get_ref(), &DELAY).ok_or_else(|| {
            let problem = format!("{:?} is not a valid delay", delay.get_ref());
            source.at(delay, "push.delay", problem, "\"100ms\" to \"5m\", such as \"20s\"")
        })
    });
    let contact = raw.contact.as_ref().map(|contact| {
        parse_contact(contact.get_ref()).ok_or_else(|| {
            source.at(
                contact,
                "push.contact",
                "is not valid",
                "an email address or an https:// URL",
            )
        })
    });
    Ok(Push {
        contact: contact.transpose()?,
        hosts: BROWSER_HOSTS.map(str::to_owned).into_iter().chain(added).collect(),
        delay: delay.transpose()?.unwrap_or(DELAY_DEFAULT),
    })
}

fn parse_contact(text: &str) -> Option<String> {
    if text.len() > CONTACT_BYTES_MAX || !text.bytes().all(|byte| byte.is_ascii_graphic()) {
        return None;
    }
    if let Some(host) = text.strip_prefix("https://") {
        return host.contains('.').then(|| text.to_owned());
    }
    let (user, domain) = text.trim_start_matches("mailto:").split_once('@')?;
    (!user.is_empty() && domain.contains('.')).then(|| format!("mailto:{user}@{domain}"))
}

pub(super) fn parse_host(text: &str) -> Option<String> {
    if let Ok(address) = text.parse::<IpAddr>() {
        return Some(address.to_string());
    }
    let name = text.strip_prefix("*.").unwrap_or(text);
    (!name.contains(':') && HostPort::parse_or_port(name, 1).is_some())
        .then(|| text.to_ascii_lowercase())
}

pub(super) fn parse_duration(text: &str, range: &RangeInclusive<Duration>) -> Option<Duration> {
    Duration::try_from(text.parse::<SignedDuration>().ok()?)
        .ok()
        .filter(|delay| range.contains(delay))
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;
    use crate::config::{Config, NETWORKS_MAX};

    const NODE: &str = "[node]\nid = 1\ndata_dir = 'data'\n[cluster]\nname = 'team'\n[[cluster.nodes]]\n\
        id = 1\npeer = 'a.test:7410'\nclient = 'https://a.test:7411'\n[tls]\nca = 'a'\ncert = 'a'\nkey = 'a'";

    fn parse(line: &str) -> Result<Push, String> {
        let config = Config::parse(Path::new("node.toml"), &format!("{NODE}\n[push]\n{line}\n"));
        config.map(|config| config.push).map_err(|error| error.to_string())
    }

    #[test]
    fn hosts_are_added_to_those_of_the_browsers() {
        let hosts = parse("hosts = ['Push.test', '*.example.org', '0::1']").unwrap().hosts;
        assert_eq!(hosts, [&BROWSER_HOSTS[..], &["push.test", "*.example.org", "::1"]].concat());
    }

    #[test]
    fn values_are_accepted_up_to_their_limits() {
        let hosts = |count| format!("hosts = {:?}", vec!["push.test"; count]);
        parse(&hosts(NETWORKS_MAX)).unwrap();
        assert_eq!(parse("").unwrap().delay, DELAY_DEFAULT);
        assert_eq!(parse("delay = '100ms'").unwrap().delay, *DELAY.start());
        assert_eq!(parse("delay = '5m'").unwrap().delay, *DELAY.end());
        let contact = |bytes| format!("contact = '{:a>bytes$}'", "@b.test");
        assert_eq!(parse(&contact(8)).unwrap().contact.unwrap(), "mailto:a@b.test");
        parse(&contact(CONTACT_BYTES_MAX)).unwrap();
        for line in [
            &contact(CONTACT_BYTES_MAX + 1),
            "contact = 'ops@localhost'",
            &hosts(NETWORKS_MAX + 1),
            "hosts = ['*']",
            "hosts = ['https://push.test']",
            "hosts = ['push.test:443']",
            "delay = '99ms'",
            "delay = '5m 1s'",
            "delay = 'soon'",
        ] {
            let (error, key) = (parse(line).unwrap_err(), line.split(' ').next().unwrap());
            assert!(error.contains(&format!("push.{key}")) && error.contains("allowed"), "{error}");
        }
    }
}
