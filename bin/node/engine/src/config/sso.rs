//! `[sso]`: the OpenID Connect provider.

use std::{
    path::{Path, PathBuf},
    time::Duration,
};

use serde::Deserialize;
use toml::Spanned;

use super::{ConfigError, check::path, error::Source, network::list};

/// The longest value in `[sso]`, except the label.
const TEXT_BYTES_MAX: usize = 256;
/// The longest `sso.label`.
pub(super) const LABEL_BYTES_MAX: usize = 64;

/// `[sso]`
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Sso {
    /// The cluster's registration at the provider.
    pub client: oidc::Settings,
    /// The file that holds the client secret.
    pub client_secret_file: PathBuf,
    /// The provider's name, as in "Sign in with …".
    pub label: String,
    /// Whether a confirmation requires proof that the provider authenticated the person again.
    pub force_login: bool,
    /// The group that a person needs at every sign-in.
    pub required_group: Option<String>,
    /// The period within which access ends after the provider refuses an account. `None` turns rechecks off.
    pub recheck: Option<Duration>,
    /// Whether a request for a refresh token has `prompt=consent`.
    pub prompt_consent: bool,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct RawSso {
    issuer: Spanned<String>,
    client_id: Spanned<String>,
    client_secret_file: Spanned<String>,
    label: Option<Spanned<String>>,
    scopes: Option<Spanned<Vec<String>>>,
    groups_claim: Option<Spanned<String>>,
    force_login: Option<bool>,
    trusted_audiences: Option<Spanned<Vec<String>>>,
    required_group: Option<Spanned<String>>,
    recheck: Option<Spanned<String>>,
    prompt_consent: Option<bool>,
    quirks: Option<oidc::Quirks>,
}

pub(super) fn check(
    source: &Source<'_>,
    raw: &RawSso,
    base_dir: &Path,
) -> Result<Sso, ConfigError> {
    let text = |key, value: &Spanned<String>, is_valid: fn(&str) -> bool, allowed: &str| {
        if is_valid(value.get_ref()) {
            return Ok(value.get_ref().clone());
        }
        Err(source.at(value, key, format!("{:?} is not valid", value.get_ref()), allowed))
    };
    let word = format!("1 to {TEXT_BYTES_MAX} ASCII characters, without spaces");
    let url = format!(
        "an https:// URL of at most {TEXT_BYTES_MAX} characters, without a query; http:// only on loopback"
    );
    let line = format!("one line of 1 to {LABEL_BYTES_MAX} bytes");
    let is_issuer = |url: &str| is_word(url) && oidc::is_issuer(url);
    let groups_claim = raw.groups_claim.as_ref();
    let groups_claim = groups_claim.map(|claim| text("sso.groups_claim", claim, is_word, &word));
    let label = raw.label.as_ref().map(|label| text("sso.label", label, is_label, &line));
    let name = format!("a name of 1 to {TEXT_BYTES_MAX} bytes");
    let is_group = |text: &str| (1..=TEXT_BYTES_MAX).contains(&text.len());
    let group =
        raw.required_group.as_ref().map(|it| text("sso.required_group", it, is_group, &name));
    let trusted_audiences =
        list(source, "sso.trusted_audiences", raw.trusted_audiences.as_ref(), &word, |it| {
            is_word(it).then(|| it.to_owned()).ok_or("is not valid")
        })?;
    let recheck = raw.recheck.as_ref().map(|it| recheck(source, "sso.recheck", it));
    Ok(Sso {
        recheck: recheck.transpose()?,
        prompt_consent: raw.prompt_consent.unwrap_or_else(|| !is_entra_id(raw.issuer.get_ref())),
        client: oidc::Settings {
            issuer: text("sso.issuer", &raw.issuer, is_issuer, &url)?,
            client_id: text("sso.client_id", &raw.client_id, is_word, &word)?,
            scopes: scopes(source, raw.scopes.as_ref())?,
            groups_claim: groups_claim.transpose()?.unwrap_or_else(|| "groups".to_owned()),
            trusted_audiences,
            quirks: raw.quirks,
        },
        client_secret_file: path(
            source,
            "sso.client_secret_file",
            &raw.client_secret_file,
            base_dir,
        )?,
        label: label.transpose()?.unwrap_or_else(|| "SSO".to_owned()),
        force_login: raw.force_login.unwrap_or(true),
        required_group: group.transpose()?,
    })
}

/// Parses the period of rechecks.
pub(super) fn recheck(
    source: &Source<'_>,
    key: &str,
    raw: &Spanned<String>,
) -> Result<Duration, ConfigError> {
    let allowed = Duration::from_secs(1)..=Duration::from_hours(24);
    super::push::parse_duration(raw.get_ref(), &allowed)
        .ok_or_else(|| source.at(raw, key, "is not valid", "\"1s\" to \"24h\", such as \"15m\""))
}

/// Checks that the file with the client secret exists.
pub(super) fn check_file(source: &Source<'_>, raw: &RawSso, sso: &Sso) -> Result<(), ConfigError> {
    if sso.client_secret_file.is_file() {
        return Ok(());
    }
    let problem = format!("there is no file {}", sso.client_secret_file.display());
    let allowed = "a file whose content is the client secret, relative to this one";
    Err(source.at(&raw.client_secret_file, "sso.client_secret_file", problem, allowed))
}

/// Returns the scopes without `openid`, which is always requested.
fn scopes(
    source: &Source<'_>,
    raw: Option<&Spanned<Vec<String>>>,
) -> Result<Vec<String>, ConfigError> {
    let Some(raw) = raw else { return Ok(vec!["profile".to_owned(), "email".to_owned()]) };
    let scopes = raw.get_ref();
    if scopes.iter().all(|scope| is_word(scope)) && scopes.join(" ").len() <= TEXT_BYTES_MAX {
        return Ok(scopes.iter().filter(|scope| *scope != "openid").cloned().collect());
    }
    let allowed = format!("a list of names without spaces, {TEXT_BYTES_MAX} characters in total");
    Err(source.at(raw, "sso.scopes", "is not valid", &allowed))
}

/// Entra ID issues refresh tokens without `prompt=consent`. With it, people who may not consent themselves need an
/// admin's approval at every sign-in.
fn is_entra_id(issuer: &str) -> bool {
    let host = issuer.split('/').nth(2).unwrap_or_default().to_ascii_lowercase();
    [
        ".microsoftonline.com",
        ".microsoftonline.us",
        ".microsoftonline.cn",
        ".ciamlogin.com",
        "sts.windows.net",
    ]
    .iter()
    .any(|it| host.ends_with(it))
}

fn is_word(text: &str) -> bool {
    (1..=TEXT_BYTES_MAX).contains(&text.len()) && text.bytes().all(|byte| byte.is_ascii_graphic())
}

pub(super) fn is_label(text: &str) -> bool {
    !text.trim().is_empty() && text.len() <= LABEL_BYTES_MAX && !text.contains(char::is_control)
}

#[cfg(test)]
mod tests {
    #[test]
    fn only_microsofts_issuers_get_no_consent_prompt() {
        let issuers = [
            "https://login.microsoftonline.com/1/v2.0",
            "https://sts.windows.net/1/",
            "https://id.example.org/login.microsoftonline.com",
        ];
        assert_eq!(issuers.map(super::is_entra_id), [true, true, false]);
    }
}
