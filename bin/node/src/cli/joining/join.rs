//! `node join`: reads a token, waits for the call of `invite`, stores the node's files and starts it.

use std::{
    io::{self, BufRead as _, BufReader, IsTerminal as _, Read},
    net::SocketAddr,
    path::Path,
    time::{Duration, SystemTime},
};

use advice::{Action, On, When};
use chat::limits::LEVEL_19;
use clap::Args;
use election::{NodeId, StoreId};
use engine::{
    config::Config,
    durable_fs::{self, Access},
    feature_level,
    genesis::{random_u128, token_hash},
    joining::{
        message::{self, NodeFiles, Request, Requirements, Response},
        token::{self, Token, TokenError},
    },
    program_name::PROGRAM,
};
use futures_util::{StreamExt as _, future::join_all, stream::FuturesUnordered};
use quinn::{Connection, ConnectionError, Endpoint};
use tokio::time::{Instant, sleep_until, timeout};

use super::{
    channel,
    host::{Durability, Host, check_client_port},
    new_node, readmit,
};
use crate::{
    NodeError,
    certs::{format_time, trusts_authority, unix_seconds},
    cli::{init::PlannedNode, install::check_stopped, output::note},
};

/// The time within which `invite` must call.
const CALL_TIMEOUT: Duration = Duration::from_secs(30);
/// The largest difference between the clocks of the two hosts.
pub(super) const CLOCK_SKEW_S_MAX: u64 = 60;
/// The handshakes in progress. Further callers are ignored, and try again.
pub(super) const HANDSHAKES_MAX: usize = 64;
/// The file beside `node.toml` with the hash of the last token that was used. Repeating that one only starts the node.
const USED_TOKEN: &str = "used-token";

/// `node join`
#[derive(Args, Clone, Debug)]
#[command(after_help = format!("The token is read from standard input, because other users can see a command's arguments. With \
    --dir, the node runs in the foreground. Without a token, it starts the node that the host has. After an \
    interruption, repeat `invite` and `join`.\n\n\
    If the host has a stopped node of the cluster, a new token readmits it: its data directory is renamed, and it copies \
    the data again. The node deletes the old directory one erasure deadline after it votes.\n\n\
    Examples:\n  sudo {PROGRAM} join\n  {PROGRAM} join --dir team\n\nExit codes: 0 success, 1 failure, 2 invalid token or an \
    unsuitable host, 3 the cluster is unreachable."))]
pub(crate) struct JoinArgs {
    #[command(flatten)]
    host: Host,
    #[command(flatten)]
    durability: Durability,
}

/// Runs the command.
pub(crate) fn command(JoinArgs { host, durability }: &JoinArgs) -> Result<(), NodeError> {
    let existing = host.node()?;
    let token = read_token(existing.is_some())?;
    if let Some(config) = &existing {
        if let Some(token) = &token {
            check_existing(host, config, token)?;
        } else if host.is_disabled() {
            // It may be from before a restore, and two such nodes would resume the old cluster.
            return Err(host.occupied(config, "is disabled, and no token was entered"));
        }
        if token.as_ref().is_none_or(|token| was_used(token, host)) {
            let (id, name) = (config.node.id, &config.cluster.name);
            return host.start(&format!(
                "This host already has node {id} of cluster \"{name}\", and keeps it.\n"
            ));
        }
        check_stopped(&config.node.data_dir)?;
        note(&format!(
            "This token readmits the host with an empty data directory. To start node {} as it is, enter no token.",
            config.node.id
        ));
    }
    let token = token.ok_or_else(|| {
        NodeError::Usage(format!(
            "no token was entered: run `{PROGRAM} invite HOST` on a host of the cluster"
        ))
    })?;
    durability.check(&existing.map_or_else(|| host.state().join("data"), |it| it.node.data_dir))?;
    note(&format!("Waiting for the cluster to call {}.", token.address));
    channel::block_on(receive(&token, host, CALL_TIMEOUT))?;
    let config = Config::read(&host.etc().join("node.toml"))?;
    let (id, name, url) = (config.node.id, &config.cluster.name, &config.own().client);
    host.start(&format!(
        "Joined cluster \"{name}\" as node {id}, at {url}. `invite` reports when it votes.\n"
    ))
}

/// Returns `None` for an empty line, and at the end of the input.
fn read_token(has_node: bool) -> Result<Option<Token>, NodeError> {
    if io::stdin().is_terminal() {
        let or_start =
            if has_node { ", or just press Enter to start this host's node" } else { "" };
        note(&format!("Enter the token from `{PROGRAM} invite`{or_start}:"));
    }
    read_token_lines(io::stdin().lock(), has_node)
}

/// Reads lines until they form a token, because it may have been wrapped or pasted after an empty line.
pub(super) fn read_token_lines(
    input: impl Read,
    has_node: bool,
) -> Result<Option<Token>, NodeError> {
    let mut input = BufReader::new(input.take(token::BYTES_MAX as u64 + 1));
    let mut text = Vec::new();
    loop {
        let start = text.len();
        let read = input.read_until(b'\n', &mut text);
        let count =
            read.map_err(|source| NodeError::System { action: "read the token", source })?;
        let token =
            (!text.trim_ascii().is_empty()).then(|| Token::parse(&String::from_utf8_lossy(&text)));
        let is_last = input.buffer().is_empty();
        let is_only_enter = is_last && text[start..].trim_ascii().is_empty();
        match token {
            None if count > 0 && !(has_node && is_only_enter) => {}
            Some(Err(TokenError::Damaged)) if !is_only_enter => {
                if is_last && io::stdin().is_terminal() {
                    note("Enter the rest of the token, or just press Enter if there is no more:");
                }
            }
            None | Some(_) => {
                let usage = |error| NodeError::Usage(format!("{error}; nothing was changed"));
                return token.transpose().map_err(usage);
            }
        }
    }
}

fn check_existing(host: &Host, config: &Config, token: &Token) -> Result<(), NodeError> {
    if !trusts_authority(config, token.authority).unwrap_or(false) {
        return Err(host.occupied(config, "does not trust the CA of the token's cluster"));
    }
    if config.own().peer != token.address {
        return Err(host.elsewhere(config, &format!("is not the invited {}", token.address)));
    }
    Ok(())
}

fn was_used(token: &Token, host: &Host) -> bool {
    bounded_read::file(host.etc().join(USED_TOKEN))
        .is_ok_and(|hash| hash == token_hash(&token.encode()))
}

fn install(files: &NodeFiles, token: &Token, host: &Host, store: StoreId) -> Result<(), NodeError> {
    if let Some(existing) = host.node()? {
        readmit::install(&existing, files, token, host, store)?;
    } else {
        let staging = host.stage(None)?;
        let dir = staging.path();
        new_node::write(files, token, host, &dir)?;
        let config = Config::read(&dir.join("node.toml"))?;
        if let Some(genesis) = new_node::genesis(files, &config)? {
            new_node::create_store(&config, &genesis, store)?;
        }
        staging.install(&dir, None)?;
    }
    let hash = token_hash(&token.encode());
    Ok(durable_fs::replace_file(&host.etc().join(USED_TOKEN), &hash, Access::Private)?)
}

/// Serves `invite` until the node's files are durable.
pub(super) async fn receive(
    token: &Token,
    host: &Host,
    call_timeout: Duration,
) -> Result<(), NodeError> {
    let listen = PlannedNode::public(NodeId(0), token.address.clone()).listen;
    let endpoint = channel::open(token, Some(SocketAddr::new(listen, token.address.port)))?;
    let store = StoreId(random_u128());
    loop {
        let connection = match accept(&endpoint, token, call_timeout).await {
            Err(NodeError::NotReady(silence)) => {
                let port = token.address.port;
                let how =
                    format!("check that UDP port {port} is open, and repeat `invite` and `join`");
                let repair = Action::RepairNetwork(how).on(On::Here);
                let advice = match host.node()? {
                    Some(_) => host.if_moved().or(When::Otherwise, repair),
                    None => repair,
                };
                return Err(NodeError::NotReady(advice.after(silence)));
            }
            accepted => accepted?,
        };
        while let Ok((mut send, mut receive)) = connection.accept_bi().await
            && let Ok(bytes) = receive.read_to_end(message::BYTES_MAX).await
        {
            let request = message::decode(&bytes);
            let result = match &request {
                Some(Request::Check(requirements)) => {
                    // An `invite` of release 0.8.0 would not understand the id.
                    let named = (requirements.level >= LEVEL_19).then_some(store.0);
                    check(requirements, host, &endpoint).await.map(|()| named)
                }
                Some(Request::Install(files)) => install(files, token, host, store).map(|()| None),
                Some(Request::Abort(failure)) => {
                    Err(channel::remote_error("`invite` has failed", failure))
                }
                None => Err(channel::not_understood()),
            };
            let response: Response = result.as_ref().copied().map_err(channel::failure);
            // Without the response, `invite` calls again, or sees the node run.
            drop(send.write_all(&message::encode(&response)).await);
            drop(send);
            if result.is_err() || matches!(request, Some(Request::Install(_))) {
                drop(timeout(channel::CLOSE_TIMEOUT, connection.closed()).await);
                return result.map(drop);
            }
        }
    }
}

/// Waits for a caller who has the token. Members that still dial a lost node fail their handshakes meanwhile.
async fn accept(
    endpoint: &Endpoint,
    token: &Token,
    call_timeout: Duration,
) -> Result<Connection, NodeError> {
    let deadline = Instant::now() + call_timeout;
    let (mut handshakes, mut is_foreign) = (FuturesUnordered::new(), false);
    loop {
        tokio::select! {
            Some(incoming) = endpoint.accept() => {
                if handshakes.len() < HANDSHAKES_MAX {
                    handshakes.push(timeout(channel::HANDSHAKE_TIMEOUT, incoming));
                } else {
                    incoming.ignore();
                }
            }
            Some(ended) = handshakes.next() => match ended {
                Ok(Ok(connection)) => return Ok(connection),
                Ok(Err(ConnectionError::ConnectionClosed(close))) => is_foreign |= is_tls_alert(close.error_code.into()),
                Ok(Err(_)) | Err(_) => {}
            },
            () = sleep_until(deadline) => break,
        }
    }
    Err(if is_foreign {
        NodeError::Usage(
            "the token is from an earlier invitation or another cluster: use that of the `invite` that is running; \
             nothing was changed"
                .to_owned(),
        )
    } else {
        NodeError::NotReady(format!(
            "`invite` has not called within {} s: either the token is used or its `invite` has ended, or UDP port {} \
             is blocked, or {} is not this host; nothing was changed",
            call_timeout.as_secs(),
            token.address.port,
            token.address.host
        ))
    })
}

/// Whether the caller has refused our certificate (RFC 9000, section 20.1).
const fn is_tls_alert(error_code: u64) -> bool {
    matches!(error_code, 0x100..0x200)
}

/// Checks that this host could run the node, and leaves nothing behind.
async fn check(
    requirements: &Requirements,
    host: &Host,
    endpoint: &Endpoint,
) -> Result<(), NodeError> {
    let Requirements { version, level, time_s, config, running } = requirements;
    let too_old = |problem: String| {
        NodeError::Usage(format!(
            "the new host's version {} {problem}: install version {} there; nothing was changed",
            env!("CARGO_PKG_VERSION"),
            version.escape_debug()
        ))
    };
    if *level > feature_level::supported() {
        return Err(too_old(format!("is too old for the cluster's feature level {level}")));
    }
    let config = Config::parse(Path::new("node.toml"), config);
    let config =
        config.map_err(|error| too_old(format!("cannot read the cluster's settings ({error})")))?;
    let now_s = unix_seconds(SystemTime::now());
    if now_s.abs_diff(*time_s) > CLOCK_SKEW_S_MAX {
        return Err(NodeError::Usage(format!(
            "the new host's clock shows {}, and the inviting host's {}: correct the wrong one, for example with \
             `timedatectl set-ntp true`; nothing was changed",
            format_time(now_s),
            format_time(*time_s)
        )));
    }
    let existing = host.node()?;
    match &existing {
        Some(existing) => readmit::check(host, existing, &config, running)?,
        None => drop(host.stage(None)?),
    }
    check_client_port(existing.as_ref().unwrap_or(&config).listen.client)?;
    let members = config
        .cluster
        .nodes
        .iter()
        .filter(|node| running.contains(&node.id.0) && node.id != config.node.id);
    let probes = members.map(async |node| {
        let error = channel::probe(endpoint, &node.peer).await.err()?;
        Some(format!("node {} at {}, because {error}", node.id, node.peer))
    });
    let unreachable: Vec<_> = join_all(probes).await.into_iter().flatten().collect();
    if !unreachable.is_empty() {
        return Err(NodeError::NotReady(format!(
            "the new host cannot reach {}: check DNS and the firewalls; nothing was changed",
            unreachable.join(", nor ")
        )));
    }
    Ok(())
}
