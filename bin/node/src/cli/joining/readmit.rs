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
use replicated_log::datadir::{fork_marker, peer_watermarks};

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
        // A repeated command would not find the directory once it is renamed.
        let is_marked = mark(used, cluster, owner);
        let kept = node_files::set_aside(used, is_marked)?;
        note(&format!("The old data is now in {}. {}", kept.display(), fate(&kept, is_marked)));
    }
    let dir = used.as_deref().unwrap_or(dir);
    if !dir.exists() {
        durable_fs::create_dir(dir)?;
    }
    owner.apply_as_root(dir)
}

/// Marks the old data for deletion, unless it may be the only copy of a history. Returns whether it is marked.
fn mark(dir: &Path, cluster: ClusterId, owner: Owner) -> bool {
    let is_foreign = Genesis::load(dir).is_ok_and(|it| it.is_some_and(|it| it.cluster != cluster));
    // A node that kept serving its own history has no fork marker, so nothing records that it was salvaged.
    let has_served_fork = !fork_marker::path(dir).exists()
        && peer_watermarks::read_stopped(dir).forks().next().is_some();
    let (marker, text) = (old_data::marker_path(dir), old_data::marker_text(cluster.0));
    // A damaged directory must not stop the readmission. The node reports one without a marker.
    !is_foreign
        && !has_served_fork
        && owner.write(&marker, text.as_bytes(), Access::Private).is_ok()
}

/// Describes what happens to the old data.
fn fate(kept: &Path, is_marked: bool) -> String {
    if !is_marked {
        return "Deleted messages stay in it, so delete it when you no longer need it.".to_owned();
    }
    let fork = if old_data::is_unsalvaged(kept) {
        " and you have salvaged its forked history"
    } else {
        ""
    };
    format!(
        "The node deletes it one erasure deadline (by default 24 hours) after it votes again{fork}. To keep it, delete {}.",
        old_data::marker_path(kept).display()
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

#[cfg(test)]
mod tests {
    use election::{Index, NodeId, VoterId};

    use super::*;

    #[test]
    fn a_history_that_was_served_beside_another_is_not_marked_for_deletion() {
        let dir = tempfile::tempdir().unwrap();
        let mark = || mark(dir.path(), ClusterId(1), Owner::of(dir.path()).unwrap());
        let (mut file, mut seen) = peer_watermarks::WatermarkFile::open(dir.path()).unwrap();
        seen.set_fork(VoterId { node: NodeId(2), store: StoreId(2) }, Some(Index(9)));
        file.write(&seen).unwrap();
        assert!(!mark() && !old_data::marker_path(dir.path()).exists());
        fs::write(fork_marker::path(dir.path()), "").unwrap();
        assert!(mark() && old_data::is_unsalvaged(dir.path()));
    }
}
