//! Parses and validates `node.toml`.
//!
//! `file -> RawConfig` (serde, unknown keys rejected) `-> Config` (ranges, addresses, paths). Errors name the file,
//! line, key and allowed values; nothing is guessed or clamped. Every [`Config`] is valid: its paths are resolved
//! against the file's directory, and every number is within its [`NumericSetting`].

mod acme;
mod address;
mod backup;
mod check;
mod email;
mod error;
mod ldap;
mod limits;
mod network;
mod push;
mod raw;
mod sso;
#[cfg(test)]
mod tests;

use std::{
    net::SocketAddr,
    path::{Path, PathBuf},
};

use election::NodeId;
pub use ipnet::IpNet;

pub use self::{
    acme::{ACME_TEXT_BYTES_MAX, Acme, LETS_ENCRYPT},
    address::{ClientUrl, HostPort, PEER_PORT_DEFAULT},
    backup::{Backup, parse_days},
    email::Email,
    error::ConfigError,
    ldap::Ldap,
    limits::{Limits, size},
    network::{AllowList, NETWORKS_MAX, Outbound, parse_network},
    push::Push,
    sso::Sso,
};

/// A validated configuration.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Config {
    /// The path of the configuration file.
    pub file: PathBuf,
    /// This node's id and data directory.
    pub node: Node,
    /// The cluster and its nodes.
    pub cluster: Cluster,
    /// Listen addresses.
    pub listen: Listen,
    /// Certificates and keys.
    pub tls: Tls,
    /// The authority that issues the public certificate.
    pub acme: Acme,
    /// Requests to other servers.
    pub outbound: Outbound,
    /// `[previews]`
    pub previews: AllowList,
    /// The single sign-on provider.
    pub sso: Option<Sso>,
    /// The LDAP directory. A node has either this or `sso`.
    pub ldap: Option<Ldap>,
    /// The SMTP relay, if there is one.
    pub email: Option<Email>,
    /// Web Push.
    pub push: Push,
    /// Scheduled backups.
    pub backup: Backup,
    /// Timers.
    pub timing: Timing,
    /// The log on disk.
    pub storage: Storage,
    /// Resource limits for clients.
    pub limits: Limits,
    /// Access to the metrics.
    pub metrics: Metrics,
    /// Logging to stderr.
    pub log: Log,
}

/// `[node]`
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Node {
    /// The node id.
    pub id: NodeId,
    /// The data directory.
    pub data_dir: PathBuf,
}

/// `[cluster]`
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Cluster {
    /// The cluster's human-readable name.
    pub name: String,
    /// `[[cluster.nodes]]`, ascending by id, this node among them.
    pub nodes: Vec<ClusterNode>,
    /// The fence command, which powers off the node whose id it receives. Used when two voters remain.
    pub fence: Option<String>,
    /// The time after which the fence command is killed. If it is set, the last two nodes take turns to fence.
    pub fence_timeout_ms: Option<u64>,
    /// The node that continues alone if it is one of the last two.
    pub preferred_survivor: Option<NodeId>,
    /// The team's public URL, whose host name resolves to all nodes.
    pub public: Option<ClientUrl>,
}

/// One of `[[cluster.nodes]]`: addresses for bootstrap and peer discovery.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct ClusterNode {
    /// The node id.
    pub id: NodeId,
    /// The peer address (QUIC, UDP).
    pub peer: HostPort,
    /// The client URL.
    pub client: ClientUrl,
    /// The node's data directory, if it runs on this host. Its liveness lock shows whether it is down.
    pub data_dir: Option<PathBuf>,
}

/// `[listen]`
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Listen {
    /// For peers (QUIC, UDP).
    pub peer: SocketAddr,
    /// For clients (HTTP, TCP).
    pub client: SocketAddr,
    /// Host names under which clients reach this node, besides those of the client URLs.
    pub names: Vec<String>,
    /// Reverse proxies, which may use plain HTTP and supply the client's address.
    pub trusted_proxies: Vec<IpNet>,
    /// The metrics-only loopback listener, if enabled.
    pub metrics: Option<SocketAddr>,
}

/// `[tls]`
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Tls {
    /// The cluster's CA certificate.
    pub ca: PathBuf,
    /// This node's certificate.
    pub cert: PathBuf,
    /// Its private key.
    pub key: PathBuf,
    /// The certificate for the client port.
    pub client: TlsClient,
}

/// The TLS mode of the client port.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum TlsClient {
    /// The node's own certificate, under the cluster's CA.
    Cluster,
    /// Plain HTTP; only on a loopback address or for trusted proxies.
    Off,
    /// A certificate for `cluster.public` that the cluster obtains by ACME.
    Acme,
    /// An external certificate.
    Files {
        /// The certificate chain, PEM.
        cert: PathBuf,
        /// Its private key, PEM.
        key: PathBuf,
    },
}

/// `[timing]`
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Timing {
    /// The leader's heartbeat interval.
    pub heartbeat_ms: u64,
    /// The minimum election timeout.
    pub election_ms: u64,
    /// Timeout of a client request, after which its outcome is reported as unknown.
    pub request_ms: u64,
    /// Timeout for leadership transfer and draining after SIGTERM.
    pub drain_ms: u64,
    /// Timeout of a client's TLS handshake.
    pub handshake_ms: u64,
    /// Timeout for receiving request headers, and for idle connections.
    pub head_ms: u64,
    /// Timeout for receiving a request body.
    pub body_ms: u64,
    /// Timeout for a WebSocket's first frame.
    pub hello_ms: u64,
    /// The longest downtime that counts for retention without an owner's confirmation.
    pub trusted_downtime: std::time::Duration,
}

/// `[storage]`
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Storage {
    /// Size of a log segment.
    pub segment_bytes: u64,
    /// Number of preallocated segments.
    pub spare_segments: u64,
    /// Writes are refused while the disk has less free space than this.
    pub reserve_bytes: u64,
    /// Rate at which sealed segments are re-read to find corruption; 0 disables the scrub.
    pub scrub_bytes_per_s: u64,
    /// Log bytes between checkpoints.
    pub checkpoint_bytes: u64,
    /// Whether new checkpoints and backups are loaded before the node relies on them.
    pub verify_checkpoints: bool,
}

/// `[metrics]`
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Metrics {
    /// The file that holds the metrics token. If the file is missing, token access is disabled.
    pub token_file: PathBuf,
}

/// `[log]`
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Log {
    /// The minimum level that is logged.
    pub level: LogLevel,
    /// The output format.
    pub format: LogFormat,
}

/// A log level.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum LogLevel {
    /// Failures.
    Error,
    /// Problems that need an operator's attention.
    Warn,
    /// Changes of role, term and connections.
    Info,
    /// Each step.
    Debug,
    /// Each message.
    Trace,
}

/// A log format.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum LogFormat {
    /// Human-readable text.
    Text,
    /// One JSON object per line.
    Json,
}

/// A numeric setting with its default, inclusive range and unit.
#[derive(Clone, Copy, Debug)]
pub struct NumericSetting {
    /// `section.key` in `node.toml`.
    pub key: &'static str,
    /// The default value.
    pub default: u64,
    /// The minimum.
    pub min: u64,
    /// The maximum.
    pub max: u64,
    /// The unit.
    pub unit: &'static str,
}

/// Returns every numeric setting of `node.toml` that has a default.
pub fn numeric_settings() -> impl Iterator<Item = &'static NumericSetting> {
    NUMERIC_SETTINGS.into_iter().chain(limits::TABLE)
}

const NUMERIC_SETTINGS: [&NumericSetting; 15] = [
    &acme::RETRY_S,
    &backup::KEEP,
    &HEARTBEAT_MS,
    &ELECTION_MS,
    &REQUEST_MS,
    &DRAIN_MS,
    &HANDSHAKE_MS,
    &HEAD_MS,
    &BODY_MS,
    &HELLO_MS,
    &SEGMENT_BYTES,
    &SPARE_SEGMENTS,
    &RESERVE_BYTES,
    &SCRUB_BYTES_PER_S,
    &CHECKPOINT_BYTES,
];

const HEARTBEAT_MS: NumericSetting = setting("timing.heartbeat_ms", 50, 5, 5_000, "milliseconds");
const ELECTION_MS: NumericSetting = setting("timing.election_ms", 150, 10, 60_000, "milliseconds");
const REQUEST_MS: NumericSetting =
    setting("timing.request_ms", 10_000, 100, 600_000, "milliseconds");
const DRAIN_MS: NumericSetting = setting("timing.drain_ms", 5_000, 100, 600_000, "milliseconds");
const HANDSHAKE_MS: NumericSetting =
    setting("timing.handshake_ms", 5_000, 100, 600_000, "milliseconds");
const HEAD_MS: NumericSetting = setting("timing.head_ms", 30_000, 100, 600_000, "milliseconds");
const BODY_MS: NumericSetting = setting("timing.body_ms", 10_000, 100, 600_000, "milliseconds");
const HELLO_MS: NumericSetting = setting("timing.hello_ms", 5_000, 100, 600_000, "milliseconds");
const SEGMENT_BYTES: NumericSetting =
    setting("storage.segment_bytes", 64 << 20, 1 << 20, 1 << 30, "bytes");
const SPARE_SEGMENTS: NumericSetting = setting("storage.spare_segments", 2, 0, 8, "segments");
const RESERVE_BYTES: NumericSetting =
    setting("storage.reserve_bytes", 256 << 20, 0, 1 << 40, "bytes");
const SCRUB_BYTES_PER_S: NumericSetting =
    setting("storage.scrub_bytes_per_s", 8 << 20, 0, 1 << 34, "bytes per second");
// The default is smaller than a segment: each checkpoint starts a new segment, so segments rarely fill up.
const CHECKPOINT_BYTES: NumericSetting =
    setting("storage.checkpoint_bytes", 48 << 20, 64 << 10, 1 << 40, "bytes");

// With free space between half the reserve and all of it, the leader rejects writes but followers still accept
// them, so their spare segments must fit in the upper half. The lower half must hold what the leader accepted
// before it noticed: a full queue (32 MiB), plus the writes of the one second between checks.
const _: () = assert!(SPARE_SEGMENTS.default * SEGMENT_BYTES.default <= RESERVE_BYTES.default / 2);
const _: () = assert!((32 << 20) + (64 << 20) <= RESERVE_BYTES.default / 2);
const _: () = assert!(wal::SEGMENT_BYTES_MIN <= SEGMENT_BYTES.min);
const _: () = assert!(SEGMENT_BYTES.max <= wal::SEGMENT_BYTES_MAX);

/// The default of `metrics.token_file`. Unlike a configured file, it may be missing.
pub const METRICS_TOKEN_FILE: &str = "metrics.token";
/// Minimum length of the metrics token, in bytes.
pub const METRICS_TOKEN_BYTES_MIN: usize = 16;
/// Maximum length of the metrics token, in bytes.
pub const METRICS_TOKEN_BYTES_MAX: usize = 256;
/// The segment size must be a multiple of this.
pub const SEGMENT_ALIGN_BYTES: u64 = 4_096;
/// The largest `node.toml` that is read.
pub const FILE_BYTES_MAX: u64 = 1 << 20;
/// The largest node id.
pub const NODE_ID_MAX: u64 = 65_535;
/// Maximum number of `[[cluster.nodes]]` entries.
pub const CLUSTER_NODES_MAX: usize = replication::MEMBERS_MAX;
/// Maximum number of names in `listen.names`.
pub const LISTEN_NAMES_MAX: usize = 16;
/// The longest cluster name.
pub const CLUSTER_NAME_BYTES_MAX: usize = 32;

const fn setting(
    key: &'static str,
    default: u64,
    min: u64,
    max: u64,
    unit: &'static str,
) -> NumericSetting {
    assert!(min <= default && default <= max);
    NumericSetting { key, default, min, max, unit }
}

impl Config {
    /// The client URLs that lead through a proxy or a port mapping. They override those in the log, which may date
    /// from before it was set up.
    #[must_use]
    pub fn forwarded_client_urls(&self) -> Vec<(NodeId, String)> {
        let is_proxied = !self.listen.trusted_proxies.is_empty();
        let nodes = self.cluster.nodes.iter();
        let nodes =
            nodes.filter(|node| is_proxied || self.cluster.public.as_ref() == Some(&node.client));
        nodes.map(|node| (node.id, node.client.to_string())).collect()
    }

    /// Reads and validates `file`, and checks that the files it refers to exist.
    ///
    /// # Errors
    /// Names the file, line, key and allowed values.
    pub fn load(file: &Path) -> Result<Self, ConfigError> {
        let text = read_bounded(file).map_err(|problem| ConfigError::unreadable(file, problem))?;
        let (config, raw) = Self::parse_raw(file, &text)?;
        check::files_present(&error::Source::new(file, &text), &raw, &config)?;
        Ok(config)
    }

    /// Reads a configuration without checking that the files it refers to exist, for tools that do not run the node.
    ///
    /// # Errors
    /// As [`Config::load`].
    pub fn read(file: &Path) -> Result<Self, ConfigError> {
        let text = read_bounded(file).map_err(|problem| ConfigError::unreadable(file, problem))?;
        Self::parse(file, &text)
    }

    /// Parses and validates `text` as the contents of `file`, without disk access.
    ///
    /// # Errors
    /// As [`Config::load`].
    pub fn parse(file: &Path, text: &str) -> Result<Self, ConfigError> {
        Ok(Self::parse_raw(file, text)?.0)
    }

    /// This node's entry in `[[cluster.nodes]]`.
    ///
    /// # Panics
    /// Never for a validated configuration, which lists its own node.
    #[must_use]
    pub fn own(&self) -> &ClusterNode {
        let own = self.cluster.nodes.iter().find(|node| node.id == self.node.id);
        own.expect("a checked configuration lists its own node")
    }

    /// Returns the file as a TOML table, from which a new configuration can be derived.
    pub fn table(&self) -> Result<toml::Table, ConfigError> {
        let read = read_bounded(&self.file);
        let table = read.and_then(|text| text.parse().map_err(|error| format!("{error}")));
        table.map_err(|problem| ConfigError::unreadable(&self.file, problem))
    }

    /// Returns the file's text with only this node's addresses and listen addresses replaced.
    pub fn with_addresses(
        &self,
        own: &ClusterNode,
        [peer, client]: [SocketAddr; 2],
    ) -> Result<String, ConfigError> {
        let unreadable = |problem| ConfigError::unreadable(&self.file, problem);
        let mut text = read_bounded(&self.file).map_err(unreadable)?;
        let raw = Self::parse_raw(&self.file, &text)?.1;
        let entry = raw.cluster.nodes.get_ref().iter().find(|it| *it.id.get_ref() == own.id.0);
        let mut edits = Vec::new();
        for (value, new, is_changed) in [
            (entry.map(|it| &it.peer), own.peer.to_string(), true),
            (entry.map(|it| &it.client), own.client.to_string(), true),
            (raw.listen.peer.as_ref(), peer.to_string(), peer != self.listen.peer),
            (raw.listen.client.as_ref(), client.to_string(), client != self.listen.client),
        ] {
            if is_changed {
                let missing = || {
                    unreadable(format!("add the keys `peer` and `client` to [listen], for {new}"))
                };
                edits.push((value.ok_or_else(missing)?.span(), toml::Value::from(new).to_string()));
            }
        }
        edits.sort_by_key(|(span, _)| span.start);
        edits.into_iter().rev().for_each(|(span, new)| text.replace_range(span, &new));
        Ok(text)
    }

    /// Returns the file's text with only `data_dir` replaced.
    pub fn with_data_dir(&self, data_dir: &Path) -> Result<String, ConfigError> {
        let unreadable = |problem| ConfigError::unreadable(&self.file, problem);
        let mut text = read_bounded(&self.file).map_err(unreadable)?;
        let span = Self::parse_raw(&self.file, &text)?.1.node.data_dir.span();
        text.replace_range(span, &toml::Value::from(data_dir.display().to_string()).to_string());
        Ok(text)
    }

    fn parse_raw(file: &Path, text: &str) -> Result<(Self, raw::RawConfig), ConfigError> {
        let source = error::Source::new(file, text);
        let raw: raw::RawConfig =
            toml::from_str(text).map_err(|error| source.parse_error(&error))?;
        let config = check::check(&source, &raw)?;
        Ok((config, raw))
    }
}

impl LogLevel {
    /// The levels by their names in `node.toml`.
    pub const NAMES: [(&'static str, Self); 5] = [
        ("error", Self::Error),
        ("warn", Self::Warn),
        ("info", Self::Info),
        ("debug", Self::Debug),
        ("trace", Self::Trace),
    ];
}

impl LogFormat {
    /// The formats by their names in `node.toml`.
    pub const NAMES: [(&'static str, Self); 2] = [("text", Self::Text), ("json", Self::Json)];
}

/// Whether `name` is a valid cluster name.
#[must_use]
pub fn is_cluster_name(name: &str) -> bool {
    let allowed =
        |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || b"._-".contains(&byte);
    (1..=CLUSTER_NAME_BYTES_MAX).contains(&name.len())
        && name.bytes().all(allowed)
        && name.starts_with(|first: char| first.is_ascii_alphanumeric())
}

/// A description of valid cluster names, for errors.
pub const CLUSTER_NAME_ALLOWED: &str =
    "1 to 32 of a-z, 0-9, '.', '_' and '-', starting with a letter or digit";

fn read_bounded(file: &Path) -> Result<String, String> {
    words::decode(&bounded_read::file_up_to(file, FILE_BYTES_MAX).map_err(|it| it.to_string())?)
}
