//! Validates `node.toml`. Errors name the file, line and key.

use std::{
    net::SocketAddr,
    path::{Path, PathBuf},
    time::Duration,
};

use election::NodeId;
use toml::Spanned;

use super::{
    CLUSTER_NAME_ALLOWED, CLUSTER_NODES_MAX, ClientUrl, Cluster, ClusterNode, Config, HostPort,
    LISTEN_NAMES_MAX, Listen, Log, LogFormat, LogLevel, METRICS_TOKEN_FILE, Metrics, NODE_ID_MAX,
    Node, SEGMENT_ALIGN_BYTES, Storage, Timing, Tls, TlsClient, acme, backup, email,
    error::{ConfigError, Source},
    is_cluster_name, ldap, limits, network, numeric_settings, push,
    raw::{RawClusterNode, RawConfig, RawLog, RawMetrics, RawStorage, RawTiming, RawTlsClient},
    sso,
};
use crate::program_name::PROGRAM;

pub(super) fn check(source: &Source<'_>, raw: &RawConfig) -> Result<Config, ConfigError> {
    let base_dir = source.file.parent().unwrap_or_else(|| Path::new(""));
    let config = Config {
        file: source.file.to_path_buf(),
        node: Node {
            id: node_id(source, "node.id", &raw.node.id)?,
            data_dir: path(source, "node.data_dir", &raw.node.data_dir, base_dir)?,
        },
        cluster: cluster(source, raw, base_dir)?,
        listen: Listen {
            peer: listen(source, "listen.peer", raw.listen.peer.as_ref(), 7410)?,
            client: listen(source, "listen.client", raw.listen.client.as_ref(), 7411)?,
            names: names(source, raw.listen.names.as_ref())?,
            trusted_proxies: network::trusted_proxies(source, raw.listen.trusted_proxies.as_ref())?,
            metrics: listen_metrics(source, raw.listen.metrics.as_ref())?,
        },
        tls: Tls {
            ca: path(source, "tls.ca", &raw.tls.ca, base_dir)?,
            cert: path(source, "tls.cert", &raw.tls.cert, base_dir)?,
            key: path(source, "tls.key", &raw.tls.key, base_dir)?,
            client: tls_client(source, raw, base_dir)?,
        },
        acme: acme::check(source, &raw.acme, base_dir)?,
        outbound: network::outbound(source, &raw.outbound, base_dir)?,
        previews: network::allow_list(source, "previews.allow", raw.previews.allow.as_ref())?,
        sso: raw.sso.as_ref().map(|raw| sso::check(source, raw, base_dir)).transpose()?,
        ldap: ldap::check(source, raw, base_dir)?,
        email: raw.email.as_ref().map(|raw| email::check(source, raw, base_dir)).transpose()?,
        push: push::check(source, &raw.push)?,
        backup: backup::check(source, &raw.backup, base_dir)?,
        timing: timing(source, &raw.timing)?,
        storage: storage(source, &raw.storage)?,
        limits: limits::check(source, &raw.limits)?,
        metrics: metrics(source, &raw.metrics, base_dir)?,
        log: log(source, &raw.log)?,
    };
    own_node_listed(source, raw, &config)?;
    check_plaintext(source, raw, &config)?;
    acme::check_public(source, raw, &config)?;
    Ok(config)
}

/// Checks that the files and directories in the configuration exist.
pub(super) fn files_present(
    source: &Source<'_>,
    raw: &RawConfig,
    config: &Config,
) -> Result<(), ConfigError> {
    let tls = [
        ("tls.ca", &raw.tls.ca, &config.tls.ca),
        ("tls.cert", &raw.tls.cert, &config.tls.cert),
        ("tls.key", &raw.tls.key, &config.tls.key),
    ];
    let optional = [
        ("acme.ca_file", &raw.acme.ca_file, &config.acme.ca_file),
        ("outbound.ca_file", &raw.outbound.ca_file, &config.outbound.ca_file),
    ];
    let optional = optional
        .into_iter()
        .filter_map(|(key, raw_value, path)| Some((key, raw_value.as_ref()?, path.as_ref()?)));
    for (key, raw_value, path) in tls.into_iter().chain(optional) {
        if !path.is_file() {
            return Err(source.at(
                raw_value,
                key,
                no_file(path),
                "a PEM file, relative to this one",
            ));
        }
    }
    if let (TlsClient::Files { cert, key }, Some(raw_value)) = (&config.tls.client, &raw.tls.client)
    {
        for path in [cert, key] {
            if !path.is_file() {
                let allowed = "PEM files, relative to this one";
                return Err(source.at(raw_value, "tls.client", no_file(path), allowed));
            }
        }
    }
    if let Some(raw_value) = &raw.metrics.token_file {
        let file = &config.metrics.token_file;
        if !file.is_file() {
            let allowed = "a file whose content is the token, relative to this one";
            return Err(source.at(raw_value, "metrics.token_file", no_file(file), allowed));
        }
    }
    let present = |key, file: Option<(&Spanned<String>, &PathBuf)>| match file {
        Some((raw_value, path)) if !path.is_file() => {
            Err(source.at(raw_value, key, no_file(path), "a file, relative to this one"))
        }
        _ => Ok(()),
    };
    if let (Some(raw), Some(email)) = (&raw.email, &config.email) {
        present(
            "email.credentials_file",
            raw.credentials_file.as_ref().zip(email.credentials_file.as_ref()),
        )?;
        present("email.ca", raw.ca.as_ref().zip(email.ca.as_ref()))?;
    }
    if let (Some(raw), Some(sso)) = (&raw.sso, &config.sso) {
        sso::check_file(source, raw, sso)?;
    }
    if let (Some(raw), Some(ldap)) = (&raw.ldap, &config.ldap) {
        present(
            "ldap.bind_password_file",
            Some((&raw.bind_password_file, &ldap.bind_password_file)),
        )?;
        present("ldap.ca", raw.ca.as_ref().zip(ldap.ca.as_ref()))?;
    }
    if !config.node.data_dir.is_dir() {
        let problem = format!("there is no directory {}", config.node.data_dir.display());
        let allowed = format!(
            "the data directory created by `{PROGRAM} init` or `{PROGRAM} certs issue`. If its disk is not \
             mounted, mount it; if its data is lost, create it empty and start the node, whose log then names the next steps"
        );
        return Err(source.at(&raw.node.data_dir, "node.data_dir", problem, &allowed));
    }
    backup::check_dir(source, &raw.backup, config)
}

fn no_file(path: &Path) -> String {
    format!("there is no file {}", path.display())
}

fn node_id(source: &Source<'_>, key: &str, id: &Spanned<u64>) -> Result<NodeId, ConfigError> {
    if (1..=NODE_ID_MAX).contains(id.get_ref()) {
        Ok(NodeId(*id.get_ref()))
    } else {
        let problem = format!("{} is out of bounds", id.get_ref());
        Err(source.at(id, key, problem, &format!("1 to {NODE_ID_MAX}")))
    }
}

pub(super) fn path(
    source: &Source<'_>,
    key: &str,
    raw_value: &Spanned<String>,
    base_dir: &Path,
) -> Result<PathBuf, ConfigError> {
    if raw_value.get_ref().is_empty() {
        return Err(source.at(raw_value, key, "is empty", "a path, relative to this file"));
    }
    Ok(base_dir.join(raw_value.get_ref()))
}

fn cluster(source: &Source<'_>, raw: &RawConfig, base_dir: &Path) -> Result<Cluster, ConfigError> {
    let name = &raw.cluster.name;
    if !is_cluster_name(name.get_ref()) {
        let problem = format!("{:?} is not a valid cluster name", name.get_ref());
        return Err(source.at(name, "cluster.name", problem, CLUSTER_NAME_ALLOWED));
    }
    let raw_value = raw.cluster.nodes.get_ref();
    if !(1..=CLUSTER_NODES_MAX).contains(&raw_value.len()) {
        let problem = format!("{} nodes are listed", raw_value.len());
        let allowed = format!("1 to {CLUSTER_NODES_MAX}");
        return Err(source.at(&raw.cluster.nodes, "cluster.nodes", problem, &allowed));
    }
    let mut nodes: Vec<ClusterNode> = Vec::with_capacity(raw_value.len());
    for entry in raw_value {
        let node = cluster_node(source, entry, base_dir)?;
        if nodes.iter().any(|other| other.id == node.id) {
            let problem = format!("node {} is listed twice", node.id);
            return Err(source.at(&entry.id, "cluster.nodes.id", problem, "each id once"));
        }
        if nodes.iter().any(|other| other.peer == node.peer) {
            let problem = format!("{} is listed twice", node.peer);
            return Err(source.at(&entry.peer, "cluster.nodes.peer", problem, "each address once"));
        }
        nodes.push(node);
    }
    nodes.sort_by_key(|node| node.id);
    let fence = raw.cluster.fence.as_ref().map(|raw_value| {
        let command = raw_value.get_ref().trim();
        if command.is_empty() {
            let allowed = "a command that powers off the node whose id it receives";
            return Err(source.at(raw_value, "cluster.fence", "is empty", allowed));
        }
        Ok(command.to_owned())
    });
    let public = raw.cluster.public.as_ref().map(|raw_value| {
        raw_value.get_ref().parse().map_err(|()| {
            let problem = format!("{:?} is not a valid URL", raw_value.get_ref());
            source.at(raw_value, "cluster.public", problem, ClientUrl::ALLOWED)
        })
    });
    let (fence, public) = (fence.transpose()?, public.transpose()?);
    let fence_timeout_ms = fence_timeout_ms(source, raw.cluster.fence_timeout_ms.as_ref())?;
    let survivor = raw.cluster.preferred_survivor.as_ref();
    let preferred_survivor =
        survivor.map(|id| node_id(source, "cluster.preferred_survivor", id)).transpose()?;
    Ok(Cluster {
        name: name.get_ref().clone(),
        nodes,
        fence,
        fence_timeout_ms,
        preferred_survivor,
        public,
    })
}

fn fence_timeout_ms(
    source: &Source<'_>,
    raw_value: Option<&Spanned<u64>>,
) -> Result<Option<u64>, ConfigError> {
    const MIN: u64 = 100;
    const MAX: u64 = 600_000;
    match raw_value {
        Some(raw_value) if !(MIN..=MAX).contains(raw_value.get_ref()) => {
            let problem = format!("{} is out of bounds", raw_value.get_ref());
            let allowed = format!("{MIN} to {MAX} milliseconds");
            Err(source.at(raw_value, "cluster.fence_timeout_ms", problem, &allowed))
        }
        raw_value => Ok(raw_value.map(|raw_value| *raw_value.get_ref())),
    }
}

fn cluster_node(
    source: &Source<'_>,
    raw: &RawClusterNode,
    base_dir: &Path,
) -> Result<ClusterNode, ConfigError> {
    let peer = raw.peer.get_ref().parse().map_err(|()| {
        let problem = format!("{:?} is not a valid address", raw.peer.get_ref());
        source.at(&raw.peer, "cluster.nodes.peer", problem, HostPort::ALLOWED)
    })?;
    let client = raw.client.get_ref().parse().map_err(|()| {
        let problem = format!("{:?} is not a valid client URL", raw.client.get_ref());
        source.at(&raw.client, "cluster.nodes.client", problem, ClientUrl::ALLOWED)
    })?;
    let raw_value = raw.data_dir.as_ref();
    let data_dir =
        raw_value.map(|raw_value| path(source, "cluster.nodes.data_dir", raw_value, base_dir));
    let id = node_id(source, "cluster.nodes.id", &raw.id)?;
    Ok(ClusterNode { id, peer, client, data_dir: data_dir.transpose()? })
}

fn listen(
    source: &Source<'_>,
    key: &str,
    raw_value: Option<&Spanned<String>>,
    port_default: u16,
) -> Result<SocketAddr, ConfigError> {
    let Some(raw_value) = raw_value else {
        return Ok(SocketAddr::from(([0, 0, 0, 0], port_default)));
    };
    match raw_value.get_ref().parse::<SocketAddr>() {
        Ok(address) if address.port() != 0 => Ok(address),
        Ok(_) | Err(_) => {
            let problem = format!("{:?} is not a valid listen address", raw_value.get_ref());
            let allowed = "IP:PORT such as 0.0.0.0:7410 or [::]:7410, port 1 to 65535";
            Err(source.at(raw_value, key, problem, allowed))
        }
    }
}

fn names(
    source: &Source<'_>,
    raw_value: Option<&Spanned<Vec<String>>>,
) -> Result<Vec<String>, ConfigError> {
    let Some(raw_value) = raw_value else { return Ok(Vec::new()) };
    let key = "listen.names";
    let allowed = format!("0 to {LISTEN_NAMES_MAX} host names, without scheme and port");
    if raw_value.get_ref().len() > LISTEN_NAMES_MAX {
        let problem = format!("{} names are listed", raw_value.get_ref().len());
        return Err(source.at(raw_value, key, problem, &allowed));
    }
    let name = |text: &String| {
        let parsed = HostPort::parse_or_port(text, 1).filter(|_| !text.contains(':'));
        parsed.map(|at| at.host).ok_or_else(|| {
            source.at(raw_value, key, format!("{text:?} is not a valid host name"), &allowed)
        })
    };
    raw_value.get_ref().iter().map(name).collect()
}

/// This listener has no authentication, so it must be on loopback.
fn listen_metrics(
    source: &Source<'_>,
    raw_value: Option<&Spanned<String>>,
) -> Result<Option<SocketAddr>, ConfigError> {
    let Some(raw_value) = raw_value.filter(|raw_value| raw_value.get_ref() != "off") else {
        return Ok(None);
    };
    match raw_value.get_ref().parse::<SocketAddr>() {
        Ok(address) if address.port() != 0 && address.ip().is_loopback() => Ok(Some(address)),
        Ok(_) | Err(_) => {
            let problem =
                format!("{:?} is not a loopback address with a port", raw_value.get_ref());
            let allowed = "\"off\", or IP:PORT such as 127.0.0.1:7412 or [::1]:7412";
            Err(source.at(raw_value, "listen.metrics", problem, allowed))
        }
    }
}

fn metrics(source: &Source<'_>, raw: &RawMetrics, base_dir: &Path) -> Result<Metrics, ConfigError> {
    let token_file = match &raw.token_file {
        Some(raw_value) => path(source, "metrics.token_file", raw_value, base_dir)?,
        None => base_dir.join(METRICS_TOKEN_FILE),
    };
    Ok(Metrics { token_file })
}

fn tls_client(
    source: &Source<'_>,
    raw: &RawConfig,
    base_dir: &Path,
) -> Result<TlsClient, ConfigError> {
    let Some(raw_value) = &raw.tls.client else {
        return Ok(TlsClient::Cluster);
    };
    match raw_value.get_ref() {
        RawTlsClient::Files(files) => Ok(TlsClient::Files {
            cert: base_dir.join(&files.cert),
            key: base_dir.join(&files.key),
        }),
        RawTlsClient::Keyword(keyword) if keyword == "cluster" => Ok(TlsClient::Cluster),
        RawTlsClient::Keyword(keyword) if keyword == "acme" => Ok(TlsClient::Acme),
        RawTlsClient::Keyword(keyword) if keyword == "off" => Ok(TlsClient::Off),
        RawTlsClient::Keyword(keyword) => {
            let allowed = "\"cluster\", \"acme\", \"off\" or { cert = FILE, key = FILE }";
            Err(source.at(raw_value, "tls.client", format!("{keyword:?} is unknown"), allowed))
        }
    }
}

fn timing(source: &Source<'_>, raw: &RawTiming) -> Result<Timing, ConfigError> {
    let timing = Timing {
        heartbeat_ms: number(source, "timing.heartbeat_ms", raw.heartbeat_ms.as_ref())?,
        election_ms: number(source, "timing.election_ms", raw.election_ms.as_ref())?,
        request_ms: number(source, "timing.request_ms", raw.request_ms.as_ref())?,
        drain_ms: number(source, "timing.drain_ms", raw.drain_ms.as_ref())?,
        handshake_ms: number(source, "timing.handshake_ms", raw.handshake_ms.as_ref())?,
        head_ms: number(source, "timing.head_ms", raw.head_ms.as_ref())?,
        body_ms: number(source, "timing.body_ms", raw.body_ms.as_ref())?,
        hello_ms: number(source, "timing.hello_ms", raw.hello_ms.as_ref())?,
        trusted_downtime: trusted_downtime(source, raw)?,
    };
    let minimum = timing.heartbeat_ms * 2;
    if timing.election_ms < minimum {
        let (key, raw_value) = match &raw.election_ms {
            Some(raw_value) => ("timing.election_ms", Some(raw_value)),
            None => ("timing.heartbeat_ms", raw.heartbeat_ms.as_ref()),
        };
        let problem = format!(
            "an election timeout of {} ms is too short for heartbeats every {} ms",
            timing.election_ms, timing.heartbeat_ms
        );
        let allowed = "election_ms of at least 2 * heartbeat_ms";
        return Err(source.error_at(raw_value.map(Spanned::span), key, problem, allowed));
    }
    Ok(timing)
}

fn trusted_downtime(source: &Source<'_>, raw: &RawTiming) -> Result<Duration, ConfigError> {
    const MAX: Duration = Duration::from_hours(3_650 * 24);
    let Some(text) = raw.trusted_downtime.as_ref().filter(|it| it.get_ref() != "0") else {
        return Ok(Duration::ZERO);
    };
    backup::parse_days(text.get_ref()).filter(|it| *it <= MAX).ok_or_else(|| {
        let problem = format!("{:?} is not a valid downtime", text.get_ref());
        source.at(text, "timing.trusted_downtime", problem, "\"0s\" to \"3650d\", such as \"4d\"")
    })
}

fn storage(source: &Source<'_>, raw: &RawStorage) -> Result<Storage, ConfigError> {
    let storage = Storage {
        segment_bytes: number(source, "storage.segment_bytes", raw.segment_bytes.as_ref())?,
        spare_segments: number(source, "storage.spare_segments", raw.spare_segments.as_ref())?,
        reserve_bytes: number(source, "storage.reserve_bytes", raw.reserve_bytes.as_ref())?,
        scrub_bytes_per_s: number(
            source,
            "storage.scrub_bytes_per_s",
            raw.scrub_bytes_per_s.as_ref(),
        )?,
        checkpoint_bytes: number(
            source,
            "storage.checkpoint_bytes",
            raw.checkpoint_bytes.as_ref(),
        )?,
        verify_checkpoints: raw.verify_checkpoints.unwrap_or(true),
    };
    if !storage.segment_bytes.is_multiple_of(SEGMENT_ALIGN_BYTES) {
        let span = raw.segment_bytes.as_ref().map(Spanned::span);
        let problem = format!("{} is not aligned", storage.segment_bytes);
        let allowed = format!("a multiple of {SEGMENT_ALIGN_BYTES}");
        return Err(source.error_at(span, "storage.segment_bytes", problem, &allowed));
    }
    Ok(storage)
}

fn log(source: &Source<'_>, raw: &RawLog) -> Result<Log, ConfigError> {
    Ok(Log {
        level: keyword(source, "log.level", raw.level.as_ref(), &LogLevel::NAMES)?
            .unwrap_or(LogLevel::Info),
        format: keyword(source, "log.format", raw.format.as_ref(), &LogFormat::NAMES)?
            .unwrap_or(LogFormat::Text),
    })
}

pub(super) fn number(
    source: &Source<'_>,
    key: &'static str,
    raw_value: Option<&Spanned<u64>>,
) -> Result<u64, ConfigError> {
    let setting = numeric_settings()
        .find(|setting| setting.key == key)
        .expect("every number of the file has its bounds in the table");
    let Some(raw_value) = raw_value else {
        return Ok(setting.default);
    };
    let value = *raw_value.get_ref();
    if (setting.min..=setting.max).contains(&value) {
        return Ok(value);
    }
    let allowed = format!(
        "{} to {} {} (default {})",
        setting.min, setting.max, setting.unit, setting.default
    );
    Err(source.at(raw_value, key, format!("{value} is out of bounds"), &allowed))
}

fn keyword<T: Copy>(
    source: &Source<'_>,
    key: &str,
    raw_value: Option<&Spanned<String>>,
    names: &[(&str, T)],
) -> Result<Option<T>, ConfigError> {
    let Some(raw_value) = raw_value else {
        return Ok(None);
    };
    match names.iter().find(|(name, _)| name == raw_value.get_ref()) {
        Some((_, value)) => Ok(Some(*value)),
        None => {
            let allowed: Vec<String> = names.iter().map(|(name, _)| format!("{name:?}")).collect();
            let problem = format!("{:?} is unknown", raw_value.get_ref());
            Err(source.at(raw_value, key, problem, &allowed.join(", ")))
        }
    }
}

fn own_node_listed(
    source: &Source<'_>,
    raw: &RawConfig,
    config: &Config,
) -> Result<(), ConfigError> {
    if config.cluster.nodes.iter().any(|node| node.id == config.node.id) {
        return Ok(());
    }
    let listed: Vec<String> = config.cluster.nodes.iter().map(|node| node.id.to_string()).collect();
    let problem = format!("node {} is not among [[cluster.nodes]]", config.node.id);
    Err(source.at(&raw.node.id, "node.id", problem, &format!("one of {}", listed.join(", "))))
}

/// Passwords and tokens cross a network in plaintext only from a proxy that the operator has named.
fn check_plaintext(
    source: &Source<'_>,
    raw: &RawConfig,
    config: &Config,
) -> Result<(), ConfigError> {
    let off = config.tls.client == TlsClient::Off;
    if off && !config.listen.client.ip().is_loopback() && config.listen.trusted_proxies.is_empty() {
        let span = raw.tls.client.as_ref().map(Spanned::span);
        let problem = format!("clients of {} would be served without TLS", config.listen.client);
        let allowed = "\"off\" with listen.client on 127.0.0.1 or [::1], or with listen.trusted_proxies; \
                       else \"cluster\", \"acme\" or { cert = FILE, key = FILE }";
        return Err(source.error_at(span, "tls.client", problem, allowed));
    }
    let raw_value =
        raw.cluster.nodes.get_ref().iter().find(|entry| *entry.id.get_ref() == config.node.id.0);
    let own = config.own();
    // A TLS proxy may front a node that serves plaintext.
    if !own.client.https && !off {
        let problem = format!("{} does not match tls.client", own.client);
        let allowed = "https://, or http:// with tls.client = \"off\"";
        let span = raw_value.map(|entry| entry.client.span());
        return Err(source.error_at(span, "cluster.nodes.client", problem, allowed));
    }
    if let Some(public) = config.cluster.public.as_ref().filter(|public| !public.https && !off) {
        let problem = format!("{public} does not match tls.client");
        let allowed = "https://, or http:// with tls.client = \"off\"";
        let span = raw.cluster.public.as_ref().map(Spanned::span);
        return Err(source.error_at(span, "cluster.public", problem, allowed));
    }
    Ok(())
}
