//! The seed: the `data` directory beside a container's `node.toml`, from which an empty volume gets its genesis.
//!
//! After the loss of every volume, seeds would start the team over under its old id, with its old owner link.
//!
//! Invariants:
//! - a seed is deleted once it is in the volume. It may be read-only or a copy, so it also expires;
//! - a seed has no log and no store id. A wiped volume is therefore a new disk: its peers know the old one, and
//!   refuse the new one until `chatctl cluster replace`;
//! - a genesis with one voter is never seeded, because that voter would start a second history alone.

use std::{fs, os::unix::fs::MetadataExt as _, path::Path};

use chat::limits::SECOND_US;
use engine::{
    backup::parts,
    clock::{host_us, utc},
    config::Config,
    durable_fs::{self, Access},
    file_error::chain,
    genesis::Genesis,
};

use crate::NodeError;

/// The time that an operator has between `init` and the first start.
pub(super) const LIFETIME_S: u64 = 7 * 86_400;
/// The files that a seed has beside its genesis, and those that an interrupted seeding leaves.
const LEFTOVERS: [&str; 3] = [parts::POINT, parts::PIECES, "genesis.new"];
const HELP: &str = "/help/operations/containers#empty-volumes";

/// The value of `--seed-until` for a new cluster.
pub(crate) fn expiry() -> String {
    utc::rfc3339_seconds((host_us() / SECOND_US + LIFETIME_S).cast_signed()).unwrap_or_default()
}

/// Parses `--seed-until` into microseconds since 1970.
pub(crate) fn parse_expiry(text: &str) -> Result<u64, &'static str> {
    utc::from_rfc3339(text).ok_or("expected a time such as 2027-01-31T12:00:00Z")
}

/// Seeds the node's data directory if that is empty, and deletes a seed that has been used.
pub(super) fn apply(seed: &Path, config: &Config, until_us: Option<u64>) -> Result<(), NodeError> {
    let data_dir = &config.node.data_dir;
    if has_only_leftovers(data_dir, None)? {
        copy(seed, config, until_us)?;
    }
    // A node must also start with a read-only seed.
    if let Err(error) = remove_if_used(seed, data_dir) {
        tracing::debug!(reason = chain(&error), "the seed stays");
    }
    Ok(())
}

/// Copies the genesis, if there is a valid one that lists this node. Otherwise the node joins a running cluster.
fn copy(from: &Path, config: &Config, until_us: Option<u64>) -> Result<(), NodeError> {
    let (node, data_dir) = (config.node.id, &config.node.data_dir);
    let lists_node = |genesis: &Genesis| genesis.nodes.iter().any(|voter| voter.node == node);
    let Some(genesis) = Genesis::load(from)?.filter(lists_node) else {
        tracing::warn!(
            "the volume is empty and has no seed. If all volumes were lost, restore a backup: see {HELP}"
        );
        return Ok(());
    };
    if genesis.nodes.len() == 1 {
        return Err(NodeError::Usage(format!(
            "{} is the genesis of a single node, which would start an empty team on every empty volume: omit \
             --config to run a single node, or remove that file to join a running cluster",
            Genesis::path(from).display()
        )));
    }
    if until_us.is_none_or(|it| it < host_us()) {
        tracing::warn!(
            "the volume is empty, and its seed is used only before the time in --seed-until. If all volumes were lost, \
             restore a backup: see {HELP}. If this cluster has never run, pass --seed-until {}",
            expiry()
        );
        return Ok(());
    }
    tracing::warn!(
        "the volume is empty, so this node starts from its seed. If the cluster has run before and all volumes were \
         lost, the team starts over: restore a backup, see {HELP}"
    );
    if genesis.backup.is_some() {
        parts::link(from, data_dir)?;
    }
    // Kubernetes gives all pods the same genesis. It is written last, so it marks a complete seed.
    let genesis = Genesis { node, ..genesis };
    Ok(durable_fs::replace_file(&Genesis::path(data_dir), &genesis.encode(), Access::Private)?)
}

/// `seed` may also be somebody's data directory, or the seed of another cluster. Those stay.
fn remove_if_used(seed: &Path, data_dir: &Path) -> Result<(), NodeError> {
    let cluster = |dir| Genesis::load(dir).map(|genesis| genesis.map(|it| it.cluster));
    let inode =
        |dir| fs::metadata(dir).map(|it| (it.dev(), it.ino())).map_err(NodeError::io("open", dir));
    let (own, genesis) = (cluster(data_dir)?, Genesis::path(seed));
    if own.is_some()
        && own == cluster(seed)?
        && inode(seed)? != inode(data_dir)?
        && has_only_leftovers(seed, Some(&genesis))?
    {
        // The genesis goes last, so the next start finishes an interrupted removal.
        parts::remove(seed)?;
        durable_fs::remove_file(&genesis)?;
    }
    Ok(())
}

fn has_only_leftovers(dir: &Path, except: Option<&Path>) -> Result<bool, NodeError> {
    for entry in fs::read_dir(dir).map_err(NodeError::io("read", dir))? {
        let entry = entry.map_err(NodeError::io("read", dir))?;
        if !LEFTOVERS.iter().any(|it| entry.file_name() == *it) && except != Some(&entry.path()) {
            return Ok(false);
        }
    }
    Ok(true)
}
