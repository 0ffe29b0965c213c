//! The first start of a joining node, which has a certificate and an empty data directory.
//!
//! The node requests the genesis from the peers in its configuration, and from any member that dials it. The genesis
//! must match the cluster in the node's certificate, and is made durable first. The node then starts normally, as a
//! non-member, and waits to be added. An empty directory never bootstraps a cluster, and a directory with a log but no
//! genesis is not empty.

use std::{collections::BTreeMap, fs, path::Path, sync::Arc, time::Duration};

use election::NodeId;
use engine::{
    config::Config,
    durable_fs,
    durable_fs::Access,
    genesis::{ClusterId, Genesis},
    metrics::Metrics,
    site::site,
};
use replication::{Lane, LinkEvent, codec::Packet, quic::Event};
use tokio::{
    sync::watch,
    time::{Instant, Interval, MissedTickBehavior, interval_at},
};

use super::{SignalAction, Signals, boot, http_options};
use crate::{certs, certs::NodeCertificate, error::NodeError, run::systemd};

/// Interval at which a waiting node logs a reminder and retries.
pub(super) const REMINDER_INTERVAL: Duration = Duration::from_secs(5);
/// The temporary file that remains after a crash while storing the genesis.
const STAGED_FILE: &str = "genesis.new";

/// The times at which a node logs what it waits for. One that `invite` has admitted waits only for a moment, and its
/// operator need not know.
pub(super) fn reminder() -> Interval {
    let delay = if site().can_invite { REMINDER_INTERVAL } else { Duration::ZERO };
    let mut reminder = interval_at(Instant::now() + delay, REMINDER_INTERVAL);
    reminder.set_missed_tick_behavior(MissedTickBehavior::Delay);
    reminder
}

/// The command that admits this node.
pub(super) fn admission(config: &Config) -> String {
    let own = config.own();
    format!("chatctl cluster add {} --peer {} --client {}", own.id, own.peer, own.client)
}

/// Fetches and stores the genesis if it is missing. Returns false if a stop signal arrived.
pub(super) async fn fetch(config: &Config, signals: &mut Signals) -> Result<bool, NodeError> {
    let data_dir = &config.node.data_dir;
    if Genesis::load(data_dir)?.is_some() {
        return Ok(true);
    }
    if !is_empty(data_dir)? || config.cluster.nodes.len() < 2 {
        return Err(NodeError::NoGenesis(data_dir.clone()));
    }
    let certificate = certs::check_node_certificate(config, None)?;
    let waiting: Arc<str> = format!(
        "node {} is waiting for node {}: its data directory is empty, so it must join a running cluster. If \
         its disk was lost, start the other nodes: their status shows the next step",
        config.node.id,
        others(config).map(|(node, _)| node.to_string()).collect::<Vec<_>>().join(" or "),
    )
    .into();
    let request = request_genesis(config, &certificate, &waiting, signals);
    let Some(genesis) = serve_not_ready(config, &waiting, request).await? else {
        return Ok(false);
    };
    let path = Genesis::path(data_dir);
    durable_fs::replace_file(&path, &genesis.encode(), Access::Private)?;
    tracing::info!(cluster = %genesis.cluster, "the genesis of the cluster is stored");
    Ok(true)
}

/// Serves the not-ready message to clients until `wait` completes.
pub(super) async fn serve_not_ready<T>(
    config: &Config,
    waiting: &Arc<str>,
    wait: impl Future<Output = Result<T, NodeError>>,
) -> Result<T, NodeError> {
    let (close, closed) = watch::channel(false);
    let clients = Metrics::new().clients;
    let listener = http_options::bind(config)?;
    let server =
        tokio::spawn(http_api::serve_not_ready(listener, clients, Arc::clone(waiting), closed));
    systemd::notify(systemd::READY);
    let result = wait.await;
    close.send_replace(true);
    // The server has ended before this returns, so the port is free again.
    drop(server.await);
    result
}

/// Requests the genesis until a valid one or a stop signal arrives.
async fn request_genesis(
    config: &Config,
    certificate: &NodeCertificate,
    waiting: &str,
    signals: &mut Signals,
) -> Result<Option<Genesis>, NodeError> {
    let (transport, mut peer_events) = boot::deployment(config)?.dial(
        config.node.id,
        certificate.cluster.0,
        others(config).collect(),
    )?;
    let mut up = BTreeMap::new();
    let mut reminder = reminder();
    loop {
        tokio::select! {
                    Some(event) = peer_events.recv() => match event {
                        Event::Link { peer: _, event: LinkEvent::Up(voter) } => {
                            up.insert(voter.node, voter);
                            transport.send(voter, Lane::Bulk, Packet::GenesisRequest);
                        }
                        Event::Link { peer, event: LinkEvent::Lost | LinkEvent::SteppedDown } => {
                            up.remove(&peer);
                        }
                        Event::Genesis { from, bytes } => match adopt_genesis(config, certificate.cluster, &bytes) {
                            Ok(genesis) => return Ok(Some(genesis)),
                            Err(problem) => {
                                tracing::warn!(peer = %from.node, problem, "rejected a peer's genesis");
                            }
                        },
                        Event::Message { .. }
                        | Event::Report { .. }
                        | Event::Presence { .. }
                        | Event::GenesisRequest { .. }
                        | Event::TransferRequest { .. }
        | Event::DuplicateProcess { .. }
                        | Event::TransferResponse { .. } => {}
                    },
                    _ = reminder.tick() => {
                        tracing::warn!("{waiting}");
                        for voter in up.values() {
                            transport.send(*voter, Lane::Bulk, Packet::GenesisRequest);
                        }
                    }
                    action = signals.next() => match action {
                        SignalAction::Stop => return Ok(None),
                        SignalAction::Reload => {}
                    },
                }
    }
}

/// Validates a peer's genesis and converts it to this node's.
pub(crate) fn adopt_genesis(
    config: &Config,
    cluster: ClusterId,
    bytes: &[u8],
) -> Result<Genesis, String> {
    let genesis = Genesis::decode(bytes).map_err(|error| error.to_string())?;
    if genesis.cluster != cluster {
        return Err(format!("it belongs to cluster {}", genesis.cluster));
    }
    if genesis.cluster_name != config.cluster.name {
        return Err(format!(
            "the cluster's name is \"{}\", but node.toml has \"{}\"",
            genesis.cluster_name, config.cluster.name
        ));
    }
    Ok(Genesis { node: config.node.id, joined: true, ..genesis })
}

/// The other nodes in `node.toml`, with their addresses.
pub(super) fn others(config: &Config) -> impl Iterator<Item = (NodeId, String)> {
    let nodes = config.cluster.nodes.iter().filter(|known| known.id != config.node.id);
    nodes.map(|known| (known.id, known.peer.to_string()))
}

/// Whether the directory is empty, apart from leftovers of an interrupted start.
fn is_empty(data_dir: &Path) -> Result<bool, NodeError> {
    let failed = || NodeError::io("read", data_dir);
    for entry in fs::read_dir(data_dir).map_err(failed())? {
        if entry.map_err(failed())?.file_name() != STAGED_FILE {
            return Ok(false);
        }
    }
    Ok(true)
}

#[cfg(test)]
mod tests {
    use election::NodeId;
    use engine::config::HostPort;

    use super::*;
    use crate::cli::{
        args::{CertsCommand, InitArgs},
        init,
        init::Layout,
    };

    fn joiner(dir: &Path) -> (Config, Genesis) {
        let host = |text: &str| HostPort::parse_or_port(text, 7410).unwrap();
        let args =
            InitArgs::for_test(&dir.join("team"), "--nodes a.example.org,b.example.org").unwrap();
        init::command(&args).unwrap();
        let dir = dir.join("team");
        let at = host("c.example.org");
        crate::cli::certs::command(&CertsCommand::Issue { dir: dir.clone(), node: 3, at }).unwrap();
        let node_dir = |node| Layout::new(&dir).node(NodeId(node)).join("node.toml");
        let founder = Config::load(&node_dir(1)).unwrap();
        let genesis = Genesis::load(&founder.node.data_dir).unwrap().unwrap();
        (Config::load(&node_dir(3)).unwrap(), genesis)
    }

    #[test]
    fn only_the_genesis_of_its_own_cluster_is_accepted() {
        let dir = tempfile::tempdir().unwrap();
        let (config, genesis) = joiner(dir.path());
        let certificate = certs::check_node_certificate(&config, None).unwrap();
        let accepted = adopt_genesis(&config, certificate.cluster, &genesis.encode()).unwrap();
        assert_eq!(accepted, Genesis { node: NodeId(3), joined: true, ..genesis.clone() });
        assert!(!genesis.joined, "this one was there from the beginning");
        let actual = adopt_genesis(&config, certificate.cluster, &accepted.encode()).unwrap();
        assert!(actual.joined, "regardless of which peer sent it");
        assert_eq!(
            Genesis::decode(&accepted.encode()).unwrap(),
            accepted,
            "it can be stored and read"
        );
        assert_eq!(accepted.config(), genesis.config(), "joining does not make it a voter");

        let foreign = Genesis { cluster: ClusterId(7), ..genesis.clone() };
        let problem = adopt_genesis(&config, certificate.cluster, &foreign.encode()).unwrap_err();
        assert!(problem.starts_with("it belongs to cluster 0000"), "{problem}");
        let renamed = Genesis { cluster_name: "other".to_owned(), ..genesis.clone() };
        adopt_genesis(&config, certificate.cluster, &renamed.encode()).unwrap_err();
        let bytes = genesis.encode();
        adopt_genesis(&config, certificate.cluster, &bytes[..bytes.len() - 1]).unwrap_err();
    }

    /// A log without a genesis is corruption, not a new node.
    #[test]
    fn only_an_empty_directory_joins() {
        let dir = tempfile::tempdir().unwrap();
        assert!(is_empty(dir.path()).unwrap());
        fs::write(dir.path().join(STAGED_FILE), "half").unwrap();
        assert!(is_empty(dir.path()).unwrap());
        fs::write(dir.path().join("seg-0001.wal"), "").unwrap();
        assert!(!is_empty(dir.path()).unwrap());
    }

    #[test]
    fn the_add_command_is_printed_exactly() {
        let dir = tempfile::tempdir().unwrap();
        let actual = admission(&joiner(dir.path()).0);
        let expected =
            "chatctl cluster add 3 --peer c.example.org:7410 --client https://c.example.org:7411";
        assert_eq!(actual, expected);
    }
}
