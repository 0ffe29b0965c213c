//! Gives the service its SMTP, LDAP and HTTP clients. The last share the settings of `[outbound]`, and each has its own request limit.

use std::{
    fmt::Display,
    io,
    path::{Path, PathBuf},
    sync::Arc,
};

use engine::{
    config::{ClientUrl, Config, Ldap},
    service::Service,
};
use outbound::Client;

use super::{
    bot_client::BotClient, preview_client::LinkedSites, push_client::PushServices, sso_client,
};
use crate::error::NodeError;

/// Validates `[outbound]` and creates a client, which also trusts the roots in `acme_ca`.
pub(crate) fn build(config: &Config, acme_ca: Option<&PathBuf>) -> Result<Client, NodeError> {
    let keys = if acme_ca.is_some() { "acme.ca_file and [outbound]" } else { "[outbound]" };
    Client::new(&options(config, acme_ca)?).map_err(|error| invalid(config, keys, &error))
}

fn invalid(config: &Config, keys: &str, problem: &dyn Display) -> NodeError {
    NodeError::Usage(format!("{}: check {keys}: {problem}", config.file.display()))
}

/// The settings of such a client.
pub(crate) fn options(
    config: &Config,
    acme_ca: Option<&PathBuf>,
) -> Result<outbound::Options, NodeError> {
    let credentials = config.outbound.proxy_credentials_file.as_ref().map(|file| {
        read_credentials(file).map_err(|error| {
            invalid(
                config,
                "outbound.proxy_credentials_file",
                &format!("{}: {error}", file.display()),
            )
        })
    });
    Ok(outbound::Options {
        allowed_networks: config.outbound.allowed_networks.clone(),
        allowed_hosts: config.outbound.allowed_hosts.clone(),
        proxy: config.outbound.proxy.as_ref().map(ClientUrl::to_string),
        no_proxy: config.outbound.no_proxy.clone(),
        proxy_credentials: credentials.transpose()?,
        ca_files: config.outbound.ca_file.iter().chain(acme_ca).cloned().collect(),
    })
}

fn read_credentials(file: &Path) -> io::Result<(String, String)> {
    let line = sso_client::read_secret(file)?;
    let (user, password) = line
        .split_once(':')
        .ok_or_else(|| io::Error::other("the file must contain USER:PASSWORD"))?;
    Ok((user.to_owned(), password.to_owned()))
}

pub(super) fn install(client: Client, config: &Config, service: &Service) -> Result<(), NodeError> {
    service.set_http_client(Arc::new(BotClient::new(&client)));
    service.set_push_client(Arc::new(PushServices::new(&client, &config.push)));
    let mut for_links = config.clone();
    for_links.outbound.allowed_networks.clone_from(&config.previews.networks);
    for_links.outbound.allowed_hosts.clone_from(&config.previews.hosts);
    service.set_preview_client(Arc::new(LinkedSites::new(build(&for_links, None)?)));
    if let Some(email) = &config.email {
        service.configure_email(email.relay.from.address(), Arc::new(relay(config, email)?));
    }
    if let Some(ldap) = &config.ldap {
        configure_ldap(config, ldap, service)?;
    }
    sso_client::configure(client, config, service)
}

/// Creates the client for `[ldap]`. The directory is not contacted, so it may be down.
fn configure_ldap(config: &Config, ldap: &Ldap, service: &Service) -> Result<(), NodeError> {
    let invalid = |key: &str, problem: String| invalid(config, key, &problem);
    let password = sso_client::read_secret(&ldap.bind_password_file)
        .map_err(|error| invalid("ldap.bind_password_file", error.to_string()))?;
    let ca = ldap.ca.as_deref().map(tls_common::read_pem).transpose();
    let ca = ca.map_err(|error| invalid("ldap.ca", error.to_string()))?;
    service
        .configure_ldap(ldap, password, ca.as_deref())
        .map_err(|problem| invalid("ldap.ca", problem))
}

/// Creates the client for `[email]`. The relay is not contacted, so it may be down.
fn relay(config: &Config, email: &engine::config::Email) -> Result<smtp::Relay, NodeError> {
    let invalid = |key: &str, file: Option<&PathBuf>, problem: String| {
        let file = file.map(|file| format!("{}: ", file.display())).unwrap_or_default();
        NodeError::Usage(format!("{}: check {key}: {file}{problem}", config.file.display()))
    };
    let (credentials_file, ca_file) = (email.credentials_file.as_ref(), email.ca.as_ref());
    let credentials = credentials_file.map(|file| read_credentials(file)).transpose();
    let credentials = credentials
        .map_err(|error| invalid("email.credentials_file", credentials_file, error.to_string()))?;
    let ca = ca_file
        .map(|file| tls_common::read_pem(file))
        .transpose()
        .map_err(|error| invalid("email.ca", ca_file, error.to_string()))?;
    smtp::Relay::new(email.relay.clone(), credentials, ca.as_deref())
        .map_err(|problem| invalid("email.ca", ca_file, problem))
}
