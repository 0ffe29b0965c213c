//! `[acme]`: the authority that issues the public certificate.

use std::path::{Path, PathBuf};

use serde::Deserialize;
use toml::Spanned;

use super::{
    ClientUrl, Config, ConfigError, NumericSetting, TlsClient,
    check::{number, path},
    error::Source,
    raw::RawConfig,
    setting,
};

/// The default of `acme.directory`.
pub const LETS_ENCRYPT: &str = "https://acme-v02.api.letsencrypt.org/directory";
/// The longest `acme.directory` and `acme.contact`.
pub const ACME_TEXT_BYTES_MAX: usize = 256;

pub(super) const RETRY_S: NumericSetting = setting("acme.retry_s", 120, 1, 3_600, "seconds");

/// `[acme]`, which applies if `tls.client` is `"acme"`.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Acme {
    /// The authority's directory URL.
    pub directory: String,
    /// An e-mail address for the authority's notices.
    pub contact: Option<String>,
    /// Additional root certificates for connecting to the authority, in PEM.
    pub ca_file: Option<PathBuf>,
    /// The delay after the first failed attempt. Later delays are multiples of it.
    pub retry_s: u64,
}

#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct RawAcme {
    directory: Option<Spanned<String>>,
    contact: Option<Spanned<String>>,
    pub(super) ca_file: Option<Spanned<String>>,
    retry_s: Option<Spanned<u64>>,
}

impl Acme {
    /// A description of valid directory URLs, for errors.
    pub const DIRECTORY_ALLOWED: &'static str = "an https:// URL of at most 256 characters";
    /// A description of valid contacts, for errors.
    pub const CONTACT_ALLOWED: &'static str = "one e-mail address, such as ops@example.org";

    /// Whether `url` can be a directory URL.
    #[must_use]
    pub fn is_directory(url: &str) -> bool {
        let rest = url.strip_prefix("https://").unwrap_or_default();
        let authority = rest.split('/').next().unwrap_or_default();
        is_word(url) && format!("https://{authority}").parse::<ClientUrl>().is_ok()
    }

    /// Whether `address` can be a contact.
    #[must_use]
    pub fn is_contact(address: &str) -> bool {
        let is_part = |part: &str| !part.is_empty() && !part.contains(['@', ',', '?', ':']);
        is_word(address)
            && address.split_once('@').is_some_and(|(user, host)| is_part(user) && is_part(host))
    }

    /// Explains why the authority at `directory` cannot issue a certificate for `public`, if it cannot.
    #[must_use]
    pub fn problem_with(public: &ClientUrl, directory: &str) -> Option<String> {
        if public.at.ip().is_some() {
            Some(format!("{public} has an IP address, but an ACME certificate needs a DNS name"))
        } else if public.at.port != 443 && directory == LETS_ENCRYPT {
            Some(format!("{public} is not on port 443, where Let's Encrypt validates the name"))
        } else {
            None
        }
    }
}

fn is_word(text: &str) -> bool {
    text.len() <= ACME_TEXT_BYTES_MAX && text.bytes().all(|byte| byte.is_ascii_graphic())
}

pub(super) fn check(
    source: &Source<'_>,
    raw: &RawAcme,
    base_dir: &Path,
) -> Result<Acme, ConfigError> {
    let text = |key, value: &Option<Spanned<String>>, is_valid: fn(&str) -> bool, allowed| {
        let Some(value) = value else { return Ok(None) };
        if is_valid(value.get_ref()) {
            return Ok(Some(value.get_ref().clone()));
        }
        Err(source.at(value, key, format!("{:?} is not valid", value.get_ref()), allowed))
    };
    let directory =
        text("acme.directory", &raw.directory, Acme::is_directory, Acme::DIRECTORY_ALLOWED)?;
    let ca_file = raw.ca_file.as_ref().map(|file| path(source, "acme.ca_file", file, base_dir));
    Ok(Acme {
        directory: directory.unwrap_or_else(|| LETS_ENCRYPT.to_owned()),
        contact: text("acme.contact", &raw.contact, Acme::is_contact, Acme::CONTACT_ALLOWED)?,
        ca_file: ca_file.transpose()?,
        retry_s: number(source, RETRY_S.key, raw.retry_s.as_ref())?,
    })
}

/// Checks that the authority can issue a certificate for `cluster.public`.
pub(super) fn check_public(
    source: &Source<'_>,
    raw: &RawConfig,
    config: &Config,
) -> Result<(), ConfigError> {
    if config.tls.client != TlsClient::Acme {
        return Ok(());
    }
    let allowed = "cluster.public with a DNS name, such as \"https://chat.example.org\"";
    let (Some(public), Some(raw_value)) = (&config.cluster.public, &raw.cluster.public) else {
        let span = raw.tls.client.as_ref().map(Spanned::span);
        return Err(source.error_at(span, "tls.client", "\"acme\" needs cluster.public", allowed));
    };
    match Acme::problem_with(public, &config.acme.directory) {
        Some(problem) => Err(source.at(raw_value, "cluster.public", problem, allowed)),
        None => Ok(()),
    }
}
