//! `node setup NEW --move`: gives this host's node a new address.
//!
//! The command changes only this host's files. The node then has the cluster store the address, and the other nodes'
//! `node.toml` need no change. `node.toml` is written last, so repeating the command finishes an interrupted one.

use std::net::SocketAddr;

use engine::{
    config::{ClientUrl, ClusterNode, Config, HostPort},
    datadir::pending_move::PendingMove,
    durable_fs::Access,
    genesis::Genesis,
};

use super::{host::Host, new_node};
use crate::{
    NodeError,
    certs::ca_key_path,
    cli::{certs, init::PlannedNode, node_files::Owner},
};

/// Rewrites the node's files, and returns the output.
pub(super) fn prepare(host: &Host, to: &HostPort) -> Result<String, NodeError> {
    let Some(old) = host.node()? else {
        return Err(NodeError::Usage(format!("{} has no node to move", host.etc().display())));
    };
    new_node::check_address(to, old.cluster.public.as_ref())?;
    let text = node_toml(&old, to)?;
    let new = Config::parse(&old.file, &text)?;
    let (own, data_dir) = (new.own(), &new.node.data_dir);
    let has_name = certs::read(&new.tls.cert)?.hosts.contains(&to.host);
    if !has_name && !ca_key_path(&new).exists() {
        return Err(NodeError::Usage(format!(
            "this node's certificate is not for {}, and the CA's key is not on this host: first renew it, as \
             /help/operations/moving#with-an-offline-ca describes; nothing was changed",
            to.host
        )));
    }
    host.stop(&old)?;
    // A node that has yet to join gets its address from `invite`.
    if Genesis::path(data_dir).exists() {
        let earlier = PendingMove::read(data_dir).ok().flatten();
        let mut from = earlier.clone().map(|it| it.from).unwrap_or_default();
        if old.own().peer != *to && earlier.is_none_or(|it| !it.from.is_empty()) {
            from.push(old.own().peer.to_string());
        }
        let pending = PendingMove { from, peer: to.to_string(), client: own.client.to_string() };
        Owner::of(data_dir)?.write(
            &PendingMove::path(data_dir),
            pending.encode().as_bytes(),
            Access::Private,
        )?;
    }
    if !has_name {
        certs::renew_nodes(host.etc(), std::slice::from_ref(&new))?;
    }
    add_endpoint(host, &old.own().client, &own.client)?;
    Owner::of(&old.file)?.write(&old.file, text.as_bytes(), Access::Public)?;
    Ok(format!(
        "Node {} is now at {}. The other nodes and signed-in clients learn that once it runs. If all hosts have \
         moved, they cannot find each other: then also correct [[cluster.nodes]] in each node.toml.\n",
        own.id, own.client
    ))
}

/// Replaces each part of the node's addresses that has followed from its old peer address.
fn node_toml(old: &Config, to: &HostPort) -> Result<String, NodeError> {
    let ClusterNode { id, peer: from, client, .. } = old.own();
    let port = |port: u16| if port.checked_sub(1) == Some(from.port) { to.port + 1 } else { port };
    let mut client = client.clone();
    if client.at.host == from.host {
        client.at = HostPort { host: to.host.clone(), port: port(client.at.port) };
    }
    let [before, after] = [from, to].map(|at| PlannedNode::public(*id, at.clone()).listen);
    let ip = |listen: SocketAddr| match listen.ip() {
        ip if ip == before => after,
        ip if Some(ip) == from.ip() => to.ip().unwrap_or(after),
        ip => ip,
    };
    let (peer, clients) = (old.listen.peer, old.listen.client);
    let peer_port = if peer.port() == from.port { to.port } else { peer.port() };
    let listen =
        [SocketAddr::new(ip(peer), peer_port), SocketAddr::new(ip(clients), port(clients.port()))];
    Ok(old.with_addresses(&ClusterNode { peer: to.clone(), client, ..old.own().clone() }, listen)?)
}

/// Lists the new URL in this host's `chatctl.toml`. The old one stays, because `chatctl` finds its session by it.
fn add_endpoint(host: &Host, old: &ClientUrl, new: &ClientUrl) -> Result<(), NodeError> {
    let (file, [old, new]) =
        (host.etc().join("chatctl.toml"), [old, new].map(|url| format!("\"{url}\"")));
    match bounded_read::text_file(&file) {
        Ok(text) if !text.contains(&new) => {
            let text = text.replacen(&old, &format!("{new},\n  {old}"), 1);
            Owner::of(&file)?.write(&file, text.as_bytes(), Access::Public)
        }
        Ok(_) | Err(_) => Ok(()),
    }
}
