//! The raw form of `node.toml`: names and types only. Ranges are validated in `check`.

use serde::Deserialize;
use toml::Spanned;

use super::{
    acme::RawAcme,
    backup::RawBackup,
    email::RawEmail,
    ldap::RawLdap,
    limits::RawLimits,
    network::{RawOutbound, RawPreviews},
    push::RawPush,
    sso::RawSso,
};

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct RawConfig {
    pub(super) node: RawNode,
    pub(super) cluster: RawCluster,
    #[serde(default)]
    pub(super) listen: RawListen,
    pub(super) tls: RawTls,
    #[serde(default)]
    pub(super) acme: RawAcme,
    #[serde(default)]
    pub(super) outbound: RawOutbound,
    #[serde(default)]
    pub(super) previews: RawPreviews,
    #[serde(default)]
    pub(super) push: RawPush,
    pub(super) sso: Option<RawSso>,
    pub(super) ldap: Option<RawLdap>,
    pub(super) email: Option<RawEmail>,
    #[serde(default)]
    pub(super) backup: RawBackup,
    #[serde(default)]
    pub(super) timing: RawTiming,
    #[serde(default)]
    pub(super) storage: RawStorage,
    #[serde(default)]
    pub(super) limits: RawLimits,
    #[serde(default)]
    pub(super) metrics: RawMetrics,
    #[serde(default)]
    pub(super) log: RawLog,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct RawNode {
    pub(super) id: Spanned<u64>,
    pub(super) data_dir: Spanned<String>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct RawCluster {
    pub(super) name: Spanned<String>,
    pub(super) nodes: Spanned<Vec<RawClusterNode>>,
    pub(super) fence: Option<Spanned<String>>,
    pub(super) fence_timeout_ms: Option<Spanned<u64>>,
    pub(super) preferred_survivor: Option<Spanned<u64>>,
    pub(super) public: Option<Spanned<String>>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct RawClusterNode {
    pub(super) id: Spanned<u64>,
    pub(super) peer: Spanned<String>,
    pub(super) client: Spanned<String>,
    pub(super) data_dir: Option<Spanned<String>>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct RawListen {
    pub(super) peer: Option<Spanned<String>>,
    pub(super) client: Option<Spanned<String>>,
    pub(super) names: Option<Spanned<Vec<String>>>,
    pub(super) trusted_proxies: Option<Spanned<Vec<String>>>,
    pub(super) metrics: Option<Spanned<String>>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct RawTls {
    pub(super) ca: Spanned<String>,
    pub(super) cert: Spanned<String>,
    pub(super) key: Spanned<String>,
    pub(super) client: Option<Spanned<RawTlsClient>>,
}

#[derive(Debug, Deserialize)]
#[serde(
    untagged,
    expecting = "expected \"cluster\", \"acme\", \"off\" or { cert = FILE, key = FILE }"
)]
pub(super) enum RawTlsClient {
    Keyword(String),
    Files(RawTlsFiles),
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct RawTlsFiles {
    pub(super) cert: String,
    pub(super) key: String,
}

#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct RawTiming {
    pub(super) heartbeat_ms: Option<Spanned<u64>>,
    pub(super) election_ms: Option<Spanned<u64>>,
    pub(super) request_ms: Option<Spanned<u64>>,
    pub(super) drain_ms: Option<Spanned<u64>>,
    pub(super) handshake_ms: Option<Spanned<u64>>,
    pub(super) head_ms: Option<Spanned<u64>>,
    pub(super) body_ms: Option<Spanned<u64>>,
    pub(super) hello_ms: Option<Spanned<u64>>,
    pub(super) trusted_downtime: Option<Spanned<String>>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct RawStorage {
    pub(super) segment_bytes: Option<Spanned<u64>>,
    pub(super) spare_segments: Option<Spanned<u64>>,
    pub(super) reserve_bytes: Option<Spanned<u64>>,
    pub(super) scrub_bytes_per_s: Option<Spanned<u64>>,
    pub(super) checkpoint_bytes: Option<Spanned<u64>>,
    pub(super) verify_checkpoints: Option<bool>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct RawMetrics {
    pub(super) token_file: Option<Spanned<String>>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct RawLog {
    pub(super) level: Option<Spanned<String>>,
    pub(super) format: Option<Spanned<String>>,
}
