//! `[ldap]`: the directory that checks people's passwords.

use std::{
    path::{Path, PathBuf},
    time::Duration,
};

use ldap::{FILTER_BYTES_MAX, FILTER_TERMS_MAX, Filter, Server};
use serde::Deserialize;
use toml::Spanned;

use super::{ConfigError, check::path, error::Source, network::list, raw::RawConfig, sso};

/// The most entries in `ldap.urls`.
const URLS_MAX: usize = 8;
/// The longest distinguished name.
const DN_BYTES_MAX: usize = 1_024;
const RECHECK_DEFAULT: Duration = Duration::from_mins(15);

/// `[ldap]`
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Ldap {
    /// The servers, and the way to find people.
    pub directory: ldap::Settings,
    /// The file that holds the password of `bind_dn`.
    pub bind_password_file: PathBuf,
    /// Certificates to trust in addition to the system's.
    pub ca: Option<PathBuf>,
    /// The directory's name, as in "Sign in with …".
    pub label: String,
    /// The period within which access ends after an entry stops matching the filter.
    pub recheck: Duration,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct RawLdap {
    urls: Spanned<Vec<String>>,
    bind_dn: Spanned<String>,
    pub(super) bind_password_file: Spanned<String>,
    base_dn: Spanned<String>,
    filter: Spanned<String>,
    pub(super) ca: Option<Spanned<String>>,
    label: Option<Spanned<String>>,
    login_attribute: Option<Spanned<String>>,
    id_attribute: Option<Spanned<String>>,
    recheck: Option<Spanned<String>>,
    plaintext: Option<bool>,
}

pub(super) fn check(
    source: &Source<'_>,
    config: &RawConfig,
    base_dir: &Path,
) -> Result<Option<Ldap>, ConfigError> {
    let Some(raw) = &config.ldap else { return Ok(None) };
    if config.sso.is_some() {
        return Err(source.at(&raw.urls, "ldap", "[sso] is set too", "either [ldap] or [sso]"));
    }
    let text = |key, value: &Spanned<String>, is_valid: fn(&str) -> bool, allowed: &str| {
        let invalid = || source.at(value, key, "is not valid", allowed);
        is_valid(value.get_ref()).then(|| value.get_ref().clone()).ok_or_else(invalid)
    };
    let attribute = |key, value: Option<&Spanned<String>>, default: &str| match value {
        Some(value) => text(key, value, ldap::is_attribute, "the name of an attribute"),
        None => Ok(default.to_owned()),
    };
    let url = format!("1 to {URLS_MAX} URLs such as \"ldaps://HOST\" or \"ldap://HOST:PORT\"");
    let servers = list(source, "ldap.urls", Some(&raw.urls), &url, |it| {
        Server::parse(it).ok_or("is not valid")
    })?;
    if !(1..=URLS_MAX).contains(&servers.len()) {
        let problem = format!("{} entries are listed", servers.len());
        return Err(source.at(&raw.urls, "ldap.urls", problem, &url));
    }
    let filter = Filter::parse(raw.filter.get_ref()).map_err(|problem| {
        let allowed = format!(
            "an LDAP filter such as \"(objectClass=person)\", of at most {FILTER_BYTES_MAX} bytes and {FILTER_TERMS_MAX} terms"
        );
        source.at(&raw.filter, "ldap.filter", problem, &allowed)
    })?;
    let dn = format!("a distinguished name of 1 to {DN_BYTES_MAX} bytes");
    let line = format!("one line of 1 to {} bytes", sso::LABEL_BYTES_MAX);
    let label = raw.label.as_ref().map(|it| text("ldap.label", it, sso::is_label, &line));
    let recheck = raw.recheck.as_ref().map(|it| sso::recheck(source, "ldap.recheck", it));
    let password_file = &raw.bind_password_file;
    Ok(Some(Ldap {
        directory: ldap::Settings {
            servers,
            plaintext: raw.plaintext.unwrap_or(false),
            bind_dn: text("ldap.bind_dn", &raw.bind_dn, is_dn, &dn)?,
            base_dn: text("ldap.base_dn", &raw.base_dn, is_dn, &dn)?,
            filter,
            login_attribute: attribute(
                "ldap.login_attribute",
                raw.login_attribute.as_ref(),
                "uid",
            )?,
            id_attribute: attribute("ldap.id_attribute", raw.id_attribute.as_ref(), "entryUUID")?,
        },
        bind_password_file: path(source, "ldap.bind_password_file", password_file, base_dir)?,
        ca: raw.ca.as_ref().map(|it| path(source, "ldap.ca", it, base_dir)).transpose()?,
        label: label.transpose()?.unwrap_or_else(|| "LDAP".to_owned()),
        recheck: recheck.transpose()?.unwrap_or(RECHECK_DEFAULT),
    }))
}

/// Only the directory knows its syntax. Active Directory also takes `NAME@DOMAIN` for a bind.
fn is_dn(text: &str) -> bool {
    !text.trim().is_empty() && text.len() <= DN_BYTES_MAX && !text.contains(char::is_control)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::tests::{EXAMPLE, MINIMAL, message, parse};

    /// The keys of the example's section. The first five are required.
    fn example() -> Vec<&'static str> {
        let section = EXAMPLE.split_once("# [ldap]\n").unwrap().1.lines();
        let lines = section.map_while(|line| line.strip_prefix("# "));
        lines.filter(|line| line.contains(" = ")).collect()
    }

    fn file(keys: &[&str]) -> String {
        format!("{MINIMAL}[ldap]\n{}\n", keys.join("\n"))
    }

    #[test]
    fn the_example_shows_the_defaults() {
        let keys = example();
        let ldap = |keys: &[&str]| parse(&file(keys)).unwrap().ldap.unwrap();
        assert_eq!(Ldap { ca: None, ..ldap(&keys) }, ldap(&keys[..5]));
    }

    #[test]
    fn values_are_checked() {
        let with = |key: &str, value: &str| {
            let mut keys = example();
            keys.retain(|line| !line.starts_with(&format!("{key} ")));
            format!("{}{key} = {value}", file(&keys))
        };
        let urls = |count| format!("{:?}", vec!["ldap://a.test"; count]);
        let dn = |size| format!("{:?}", "a".repeat(size));
        parse(&with("urls", &urls(URLS_MAX))).unwrap();
        parse(&with("base_dn", &dn(DN_BYTES_MAX))).unwrap();
        for (key, value) in [
            ("urls", "[]"),
            ("urls", "['a.test']"),
            ("urls", &urls(URLS_MAX + 1)),
            ("bind_dn", "''"),
            ("base_dn", &dn(DN_BYTES_MAX + 1)),
            ("filter", "'(a=b'"),
            ("login_attribute", "'a)(b'"),
            ("id_attribute", "''"),
            ("label", "''"),
            ("recheck", "'25h'"),
        ] {
            assert!(message(&with(key, value)).contains(&format!(" ldap.{key}: ")), "{key}");
        }
        let sso = "[sso]\nissuer = 'https://id.test'\nclient_id = 'c'\nclient_secret_file = 's'";
        assert!(message(&(file(&example()) + sso)).contains("either [ldap] or [sso]"));
    }
}
