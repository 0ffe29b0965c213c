//! `join` on a host that already has a node of the cluster: wiped, forked, rolled back, damaged or removed.
//!
//! The host keeps its own settings and files, and gets an empty data directory. A removed one also gets a new id.
//!
//! Invariants:
//! - the old data directory is only renamed and marked. The node deletes it later, when it votes again;
//! - nothing changes before `invite` has admitted the host;
//! - the id in `node.toml` changes only when the old data is out of the way.

use std::{
    fs,
    os::unix::fs::MetadataExt as _,
    path::{Path, PathBuf},
};

use election::StoreId;
use engine::{
    config::Config,
    datadir::old_data,
    durable_fs::{self, Access},
    genesis::{ClusterId, Genesis},
    joining::{message::NodeFiles, token::Token},
};

use super::{host::Host, new_node};
use crate::{
    NodeError,
    certs::check_node_certificate,
    cli::{
        install::check_stopped,
        node_files::{self, Owner, set_key},
        output::note,
    },
};

/// Checks that the node of `old` can become that of `new`. `running` has the ids of the running members.
pub(super) fn check(
    host: &Host,
    old: &Config,
    new: &Config,
    running: &[u64],
) -> Result<(), NodeError> {
    // A member that is running elsewhere has only had the same id. One that is down may be this very node.
    let others = new.cluster.nodes.iter().filter(|it| it.id != new.node.id);
    if let Some(member) =
        others.filter(|it| !running.contains(&it.id.0)).find(|it| it.id == old.node.id)
    {
        let difference = format!("the cluster still has as a member at {}", member.peer);
        return Err(host.occupied(old, &difference));
    }
    let Some(data) = used_dir(&old.node.data_dir)? else { return Ok(()) };
    let device = |path: &Path| fs::metadata(path).map(|it| it.dev()).ok();
    if device(&data) != data.parent().and_then(device) {
        return Err(NodeError::Usage(format!(
            "{} is a mount point, which cannot be renamed: set node.data_dir in {} to a new directory inside it; \
             nothing was changed",
            data.display(),
            old.file.display()
        )));
    }
    Ok(())
}

/// Gives the node of `old` the id in `files`, and a new store.
pub(super) fn install(
    old: &Config,
    files: &NodeFiles,
    token: &Token,
    host: &Host,
    store: StoreId,
) -> Result<(), NodeError> {
    let staging = host.stage_readmission()?;
    new_node::write(files, token, host, &staging.path())?;
    let new = Config::read(&staging.path().join("node.toml"))?;
    let text = node_toml(old, &new)?;
    let (config, owner) = (Config::parse(&old.file, &text)?, Owner::of(host.state())?);
    let genesis = new_node::genesis(files, &config)?;
    for file in node_files::shared(&config).into_iter().filter(|file| !file.path.exists()) {
        if let Some(contents) = files.shared.get(file.name) {
            owner.write(&file.path, &contents.0, Access::Private)?;
        }
    }
    if check_node_certificate(&config, None).is_err() {
        owner.write(&config.tls.key, &node_files::read(&new.tls.key)?, Access::Private)?;
        owner.write(&config.tls.cert, &node_files::read(&new.tls.cert)?, Access::Public)?;
    }
    set_data_aside(&config.node.data_dir, ClusterId(files.cluster), owner)?;
    if config != *old {
        Owner::of(&old.file)?.write(&old.file, text.as_bytes(), Access::Public)?;
    }
    if let Some(genesis) = genesis {
        new_node::create_store(&config, &genesis, store)?;
    }
    owner.apply_as_root(&config.node.data_dir)
}

/// The host's `node.toml`, with the new id and members if it needs them. Only then does it lose its comments.
fn node_toml(old: &Config, new: &Config) -> Result<String, NodeError> {
    // An empty node joins only if it lists another.
    if old.node.id == new.node.id && old.cluster.nodes.len() > 1 {
        return Ok(String::from_utf8_lossy(&node_files::read(&old.file)?).into_owned());
    }
    let mut table = old.table()?;
    set_key(&mut table, "node.id", new.node.id.0.cast_signed());
    let nodes = Vec::from_iter(new.cluster.nodes.iter().map(node_files::listed));
    set_key(&mut table, "cluster.nodes", nodes);
    Ok(table.to_string())
}

/// Leaves an empty directory at `dir`, and its former contents beside it.
fn set_data_aside(dir: &Path, cluster: ClusterId, owner: Owner) -> Result<(), NodeError> {
    let used = used_dir(dir)?;
    if let Some(used) = &used {
        let kept = node_files::set_aside(used)?;
        note(&format!(
            "The old data is now in {}. {}",
            kept.display(),
            mark(&kept, cluster, owner)
        ));
    }
    let dir = used.as_deref().unwrap_or(dir);
    if !dir.exists() {
        durable_fs::create_dir(dir)?;
    }
    owner.apply_as_root(dir)
}

/// Marks the old data for deletion, and describes what happens to it.
fn mark(kept: &Path, cluster: ClusterId, owner: Owner) -> String {
    let is_foreign = Genesis::load(kept).is_ok_and(|it| it.is_some_and(|it| it.cluster != cluster));
    let (marker, text) = (old_data::marker_path(kept), old_data::marker_text(cluster.0));
    // A damaged directory must not stop the readmission. The node reports one without a marker.
    if is_foreign || owner.write(&marker, text.as_bytes(), Access::Private).is_err() {
        return "Deleted messages stay in it, so delete it when you no longer need it.".to_owned();
    }
    let fork = if old_data::is_unsalvaged(kept) {
        " and you have salvaged its forked history"
    } else {
        ""
    };
    format!(
        "The node deletes it one erasure deadline (by default 24 hours) after it votes again{fork}. To keep it, delete {}.",
        marker.display()
    )
}

/// The real path of a stopped node's data directory, unless that is missing or empty.
fn used_dir(dir: &Path) -> Result<Option<PathBuf>, NodeError> {
    if !dir.exists() || fs::read_dir(dir).map_err(NodeError::io("read", dir))?.next().is_none() {
        return Ok(None);
    }
    check_stopped(dir)?;
    dir.canonicalize().map(Some).map_err(NodeError::io("find", dir))
}
