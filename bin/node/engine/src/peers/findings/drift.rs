//! Drift: settings, secret files and seal keys that should be the same on all nodes, but differ.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    path::PathBuf,
};

use advice::nodes;
use ring::hmac;
use sha2::{Digest as _, Sha256};

use super::{Code, NodeFinding};
use crate::{
    config::{Acme, Config, Email, Ldap, TlsClient},
    peers::{ClusterView, NodeView},
    seal::SealKey,
};

const CHECKSUM_BYTES: usize = 8;
/// The only key that is compared on its own, and names no file.
const SURVIVOR_KEY: &str = "cluster.preferred_survivor";

/// The hashes of the settings and files that a node has started with. The name of a file's entry is its key in
/// `node.toml`, and only its content counts: `join` stores copies under other paths.
#[derive(Default)]
pub(crate) struct SettingHashes(Vec<(&'static str, String)>);

/// A hash without a key would let its reader guess a password.
impl fmt::Debug for SettingHashes {
    fn fmt(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        to.debug_struct("SettingHashes").finish_non_exhaustive()
    }
}

impl SettingHashes {
    pub(crate) fn read(config: &Config) -> Self {
        let Config { email, ldap, previews, outbound, .. } = config;
        let acme = (config.tls.client == TlsClient::Acme).then_some(&config.acme);
        let relay = email.as_ref().map(|Email { relay, credentials_file, ca, delay }| {
            let smtp::Settings { host, port, security, from } = relay;
            let (from, delay) = (from.address(), delay.as_millis());
            let (has_login, has_ca) = (credentials_file.is_some(), ca.is_some());
            format!("{host} {port} {security:?} {from} {delay} {has_login} {has_ca}")
        });
        let authority = acme.map(|Acme { directory, contact, ca_file, retry_s }| {
            let contact = contact.as_deref().unwrap_or_default();
            format!("{directory} {contact} {retry_s} {}", ca_file.is_some())
        });
        let networks = previews.networks.iter().map(ToString::to_string);
        let allowed: BTreeSet<_> = networks.chain(previews.hosts.iter().cloned()).collect();
        let sections = [
            (
                SURVIVOR_KEY,
                config.cluster.preferred_survivor.map(|id| id.to_string()).unwrap_or_default(),
            ),
            ("email", relay.unwrap_or_default()),
            ("acme", authority.unwrap_or_default()),
            ("ldap", ldap.as_ref().map(describe_ldap).unwrap_or_default()),
            ("previews", Vec::from_iter(allowed).join(" ")),
        ];
        let files: [(_, Option<&PathBuf>); 9] = [
            ("acme.ca_file", acme.and_then(|it| it.ca_file.as_ref())),
            ("email.ca", email.as_ref().and_then(|it| it.ca.as_ref())),
            ("email.credentials_file", email.as_ref().and_then(|it| it.credentials_file.as_ref())),
            ("ldap.bind_password_file", ldap.as_ref().map(|it| &it.bind_password_file)),
            ("ldap.ca", ldap.as_ref().and_then(|it| it.ca.as_ref())),
            ("metrics.token_file", Some(&config.metrics.token_file)),
            ("outbound.ca_file", outbound.ca_file.as_ref()),
            ("outbound.proxy_credentials_file", outbound.proxy_credentials_file.as_ref()),
            ("sso.client_secret_file", config.sso.as_ref().map(|it| &it.client_secret_file)),
        ];
        let files = files.into_iter().filter_map(|(name, path)| {
            Some((name, bounded_read::text_file(path?).unwrap_or_default()))
        });
        let hash = |text: &str| hex::encode(Sha256::digest(chat::normalize::word(text)));
        Self(sections.into_iter().chain(files).map(|(name, text)| (name, hash(&text))).collect())
    }

    /// The checksums to publish. They are keyed, because members can read them.
    pub(crate) fn checksums(&self, key: &SealKey) -> BTreeMap<String, String> {
        let key = key.drift_key();
        let checksum = |(name, hash): &(&str, String)| {
            let tag = hmac::sign(&key, format!("{name} {hash}").as_bytes());
            ((*name).to_owned(), hex::encode(&tag.as_ref()[..CHECKSUM_BYTES]))
        };
        self.0.iter().map(checksum).collect()
    }
}

/// Leaves out the servers, because each host may prefer its nearest.
fn describe_ldap(Ldap { directory, recheck, .. }: &Ldap) -> String {
    let ldap::Settings { bind_dn, base_dn, filter, login_attribute, id_attribute, .. } = directory;
    let (filter, recheck) = (filter.as_str(), recheck.as_millis());
    format!("{bind_dn}\n{base_dn}\n{filter} {login_attribute} {id_attribute} {recheck}")
}

pub(crate) fn find(view: &ClusterView) -> Vec<NodeFinding> {
    let mut settings = BTreeMap::<&str, BTreeMap<&str, Vec<u64>>>::new();
    for node in &view.nodes {
        for (name, checksum) in node.config.iter().flatten() {
            settings.entry(name).or_default().entry(checksum).or_default().push(node.id);
        }
    }
    let drift =
        settings.into_iter().filter(|(_, groups)| groups.len() > 1).map(|(name, groups)| {
            // The largest group counts as right, or else the one with the first node.
            let mut groups = Vec::from_iter(groups.into_values());
            groups.sort_by(|a, b| b.len().cmp(&a.len()).then(a.cmp(b)));
            let (usual, odd) = (nodes(&groups[0], "and"), nodes(&groups[1..].concat(), "and"));
            let what = if name == SURVIVOR_KEY {
                name.to_owned()
            } else if name.contains('.') {
                format!("the file in {name}")
            } else {
                format!("[{name}]")
            };
            Code::ConfigDrift.finding(
                format!("{what} differs on {odd} from {usual}"),
                "make it the same on every host, and restart each node where you changed it",
            )
        });
    seal_keys(view).into_iter().chain(drift).collect()
}

/// A cluster without any key needs none.
fn seal_keys(view: &ClusterView) -> Vec<NodeFinding> {
    let running = || view.nodes.iter().filter(|node| node.reachable);
    let has = |node: &NodeView, key: &String| node.seal_key.as_ref() == Some(key);
    let holders = |key: &&String| running().filter(|node| has(node, key)).count();
    // Of equally common keys, `max_by_key` returns the last, so this prefers the first node's.
    let common = running().rev().filter_map(|node| node.seal_key.as_ref()).max_by_key(holders);
    let needed = view.seal_keys.iter().rev().max_by_key(holders);
    let Some(expected) = needed.or(common) else { return Vec::new() };
    let source = running().find(|node| has(node, expected));
    let source =
        source.map_or_else(|| "your copy of the keys".to_owned(), |it| format!("node {}", it.id));
    let reason = match needed {
        Some(_) => format!("the cluster's secrets need key {expected}"),
        None => format!("{source} has key {expected}"),
    };
    let differing = running().filter(|node| !has(node, expected)).map(|node| {
        let own = node.seal_key.as_ref();
        let own = own.map_or_else(|| "no seal key".to_owned(), |key| format!("seal key {key}"));
        let detail = format!("node {} has {own}, but {reason}", node.id);
        let fix = format!("copy seal.key from {source} into the directory of this node's node.key");
        Code::SealKeyDiffers.finding(detail, fix).on(node.id).failed_if(needed.is_some())
    });
    let missing = view.seal_keys.iter().filter(|key| holders(key) == 0).map(|key| {
        let detail = format!("some secrets need seal key {key}, which no running node has");
        let fix = "if that key is lost or was replaced, run `chatctl cluster drop-secrets`";
        Code::SealKeyMissing.finding(detail, fix).failed_if(true)
    });
    differing.chain(missing).collect()
}
