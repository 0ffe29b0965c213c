//! Rotates the backups of this team's former disks, which would otherwise keep deleted messages for ever.
//!
//! They count as older than all of this node's own, so one goes for each verified backup beyond `keep`.
//!
//! Invariants:
//! - nothing is deleted before this node has a complete backup of its own;
//! - the files of another cluster and of another member stay;
//! - so do those of a team that has lost all its disks, and was started again from the same genesis. It has the same
//!   cluster id, but its backups are older than anything in the present team.

use std::{collections::BTreeSet, fs, path::Path};

use super::{
    ScheduledError,
    directory::{BackupFile, Directory, file_names},
    pieces::Inventory,
    unfinished,
};
use crate::{
    backup::Source,
    durable_fs::{self, Access},
};

/// The file among a former disk's pieces which records that they are this team's, once no backup shows that any more.
const MARKER: &str = "FORMER";

/// The facts by which a former disk is recognized.
#[derive(Clone, Debug)]
pub(super) struct Team {
    /// The start of the names of this cluster's files, up to the node's id.
    pub(super) prefix: String,
    /// The other members, and the highest id that any member has had.
    pub(super) others: Vec<u64>,
    pub(super) highest_id: u64,
    /// A time at which the team existed.
    pub(super) since_us: u64,
}

pub(super) fn rotate(
    own: &Directory,
    team: &Team,
    is_cancelled: &dyn Fn() -> bool,
) -> Result<(), ScheduledError> {
    let kept = own.backups()?;
    if !kept.iter().any(BackupFile::is_complete) {
        return Ok(());
    }
    let (disks, mut backups) = (disks(own, team)?, Vec::new());
    for disk in &disks {
        let pieces = disk.path.join(disk.pieces_name());
        if pieces.exists() && !pieces.join(MARKER).exists() {
            durable_fs::create_file(&pieces.join(MARKER), b"", Access::Private)?;
        }
        backups.extend(disk.backups()?);
    }
    backups.sort_by_key(|it| (it.time_s, it.sequence));
    for old in backups.iter().rev().skip(own.keep.saturating_sub(kept.len())) {
        durable_fs::remove_file(&old.path)?;
    }
    for disk in &disks {
        disk.remove_unfinished()?;
        unfinished::end(disk);
        let inventory = Inventory::take(disk, None, is_cancelled)?;
        inventory.clean(disk, is_cancelled)?;
        if disk.backups()?.is_empty() {
            disk.remove_unverified()?;
        }
        if file_names(&inventory.path).is_ok_and(|names| names == [MARKER]) {
            // An empty directory that stays does no harm.
            drop(fs::remove_dir_all(&inventory.path));
        }
    }
    Ok(())
}

/// The former disks that have files in the directory.
fn disks(own: &Directory, team: &Team) -> Result<Vec<Directory>, ScheduledError> {
    let prefix_of = |name: &str| {
        let (node, rest) = name.strip_prefix(&team.prefix)?.split_once('-')?;
        let (id, (store, _)) = (node.parse().ok()?, rest.split_once('-')?);
        (id <= team.highest_id && !team.others.contains(&id))
            .then(|| format!("{}{node}-{store}-", team.prefix))
    };
    let names = file_names(&own.path)?;
    let prefixes = BTreeSet::from_iter(names.iter().filter_map(|name| prefix_of(name.to_str()?)));
    let mut disks = Vec::new();
    for prefix in prefixes.into_iter().filter(|prefix| *prefix != own.prefix) {
        let disk = Directory { path: own.path.clone(), prefix, ..*own };
        let is_recent =
            |path: &Path| Source::open(path).is_ok_and(|it| it.head().time_us >= team.since_us);
        let backups = disk.backups()?;
        // The marker may be that of an earlier team with the same genesis, so it never decides about a backup.
        let is_marked = disk.path.join(disk.pieces_name()).join(MARKER).exists();
        if backups.iter().rev().any(|it| is_recent(&it.path)) || (backups.is_empty() && is_marked) {
            disks.push(disk);
        }
    }
    Ok(disks)
}
