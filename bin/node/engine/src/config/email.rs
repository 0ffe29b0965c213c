//! `[email]`: the SMTP relay.

use std::{
    ops::RangeInclusive,
    path::{Path, PathBuf},
    time::Duration,
};

use serde::Deserialize;
use smtp::{Security, Sender};
use toml::Spanned;

use super::{
    ConfigError,
    check::path,
    error::Source,
    push::{parse_duration, parse_host},
};

const DELAY_DEFAULT: Duration = Duration::from_mins(15);
const DELAY: RangeInclusive<Duration> = Duration::from_millis(100)..=Duration::from_hours(24);

/// `[email]`
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Email {
    /// The relay and the sender.
    pub relay: smtp::Settings,
    /// The file that holds `USER:PASSWORD`.
    pub credentials_file: Option<PathBuf>,
    /// The roots to trust in addition to the system's.
    pub ca: Option<PathBuf>,
    /// The time for which a message must stay unread before it is announced.
    pub delay: Duration,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct RawEmail {
    host: Spanned<String>,
    port: Option<Spanned<u64>>,
    security: Option<Spanned<String>>,
    from: Spanned<String>,
    pub(super) credentials_file: Option<Spanned<String>>,
    pub(super) ca: Option<Spanned<String>>,
    delay: Option<Spanned<String>>,
}

pub(super) fn check(
    source: &Source<'_>,
    raw: &RawEmail,
    base_dir: &Path,
) -> Result<Email, ConfigError> {
    let invalid = |value: &Spanned<String>, key, allowed| {
        source.at(value, key, format!("{:?} is not valid", value.get_ref()), allowed)
    };
    let host = parse_host(raw.host.get_ref()).filter(|host| !host.starts_with('*'));
    let host = host.ok_or_else(|| {
        invalid(&raw.host, "email.host", "a host name or IP address, without scheme and port")
    })?;
    let (security, usual_port) = match &raw.security {
        Some(value) if value.get_ref() == "tls" => (Security::Tls, 465),
        Some(value) if value.get_ref() != "starttls" => {
            return Err(invalid(
                value,
                "email.security",
                "\"starttls\" or \"tls\"; mail is never sent unencrypted",
            ));
        }
        Some(_) | None => (Security::StartTls, 587),
    };
    let port = raw.port.as_ref().map(|port| {
        let number = u16::try_from(*port.get_ref()).ok().filter(|number| *number > 0);
        number.ok_or_else(|| source.at(port, "email.port", "is not valid", "1 to 65535"))
    });
    let from = Sender::parse(raw.from.get_ref());
    let from = from.ok_or_else(|| {
        invalid(&raw.from, "email.from", "\"chat@example.org\" or \"Acme Chat <chat@example.org>\"")
    })?;
    let delay = raw.delay.as_ref().map(|delay| {
        parse_duration(delay.get_ref(), &DELAY)
            .ok_or_else(|| invalid(delay, "email.delay", "\"100ms\" to \"24h\", such as \"15m\""))
    });
    let file = |key, value: &Option<Spanned<String>>| {
        value.as_ref().map(|it| path(source, key, it, base_dir)).transpose()
    };
    Ok(Email {
        relay: smtp::Settings {
            host,
            port: port.transpose()?.unwrap_or(usual_port),
            security,
            from,
        },
        credentials_file: file("email.credentials_file", &raw.credentials_file)?,
        ca: file("email.ca", &raw.ca)?,
        delay: delay.transpose()?.unwrap_or(DELAY_DEFAULT),
    })
}
