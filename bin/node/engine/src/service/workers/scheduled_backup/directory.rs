//! This node's files in `backup.dir`: their names, their rotation, and the free space that they leave.
//!
//! ```text
//! team-5f3a09c2-node1-c81d4e7b-000042-20270131T020000Z.backup
//! name, cluster id, node, store id, sequence number, time
//! ```
//!
//! A restore point has the same name with `.point`, and its pieces are in `team-5f3a09c2-node1-c81d4e7b-pieces`. Both
//! kinds share the sequence numbers and the rotation, so a node can change between them.
//!
//! The newest backup whose state failed its check is `team-5f3a09c2-node1-c81d4e7b-unverified.backup`, or `.point`. It is
//! outside the rotation, and is deleted once a backup passes.
//!
//! A backup that lacks unreadable entries has `.incomplete` before its suffix.
//!
//! Invariants:
//! - the newest complete backup is never deleted;
//! - only files with this cluster's, node's and store's id are deleted here, so the directory can be shared. `former`
//!   deletes those of earlier stores;
//! - the sequence number orders the files, so a wrong clock never makes the newest backup look old.

use std::{
    ffi::OsString,
    fs, io,
    os::unix::fs::MetadataExt as _,
    path::{Path, PathBuf},
};

use election::StoreId;
use jiff::{Timestamp, civil::DateTime, tz::Offset};
use replicated_log::{datadir::free_space::FreeSpace, threads::platform::file_system};

use super::ScheduledError;
use crate::{
    backup::{Source, Verdict},
    config::{Config, Storage, size},
    durable_fs,
    file_error::FileError,
    genesis::{Genesis, random_u128},
};

/// Backups leave this much space free on any file system.
pub(super) const FREE_BYTES_MIN: u64 = 64 << 20;
/// The `statfs` magic numbers of btrfs and ZFS. Their subvolumes have separate device numbers, but share free space.
const POOLED_FILE_SYSTEMS: [i128; 2] = [0x9123_683e, 0x2fc1_2fc1];
const TIME_FORMAT: &str = "%Y%m%dT%H%M%SZ";
pub(super) const BACKUP_SUFFIX: &str = ".backup";
pub(super) const POINT_SUFFIX: &str = ".point";
const INCOMPLETE_MARK: &str = ".incomplete";
const TEMPORARY_SUFFIX: &str = ".tmp";

/// The backup directory, as one node uses it.
#[derive(Debug)]
pub(super) struct Directory {
    pub(super) path: PathBuf,
    /// The start of the names of this node's files.
    pub(super) prefix: String,
    pub(super) keep: usize,
    /// The free space that a backup must leave.
    pub(super) floor_bytes: u64,
}

/// A verified backup.
#[derive(Debug)]
pub(super) struct BackupFile {
    pub(super) path: PathBuf,
    pub(super) sequence: u64,
    /// The time of its snapshot, in seconds since 1970.
    pub(super) time_s: i64,
    /// Its size, which [`Directory::newest`] gives with the pieces of a restore point.
    pub(super) bytes: u64,
}

impl BackupFile {
    pub(super) fn is_complete(&self) -> bool {
        !self.path.with_extension("").to_string_lossy().ends_with(INCOMPLETE_MARK)
    }
}

impl Directory {
    /// Opens the directory and deletes this node's unfinished files. It is never created: if a mount is missing,
    /// backups would silently go to the disk below it.
    pub(super) fn open(
        path: PathBuf,
        config: &Config,
        store: StoreId,
    ) -> Result<Self, ScheduledError> {
        if fs::metadata(&path).is_err_and(|error| error.kind() == io::ErrorKind::NotFound) {
            return Err(ScheduledError::NoDirectory(path));
        }
        let data_dir = &config.node.data_dir;
        let resolve = |path: &Path| path.canonicalize().map_err(FileError::io("open", path));
        if resolve(&path)?.starts_with(resolve(data_dir)?) {
            return Err(ScheduledError::InsideDataDir);
        }
        let genesis = Genesis::load(data_dir)?.ok_or_else(|| {
            FileError::io("open", Genesis::path(data_dir))(io::ErrorKind::NotFound.into())
        })?;
        let is_shared = shares_space(&path, data_dir).map_err(FileError::io("open", &path))?;
        let (free_bytes, total_bytes) = measure(data_dir)?;
        let directory = Self {
            path,
            prefix: format!(
                "{}{}-{:08x}-",
                cluster_prefix(&genesis),
                config.node.id,
                store.0 >> 96
            ),
            keep: size(config.backup.keep),
            floor_bytes: if is_shared {
                data_disk_floor(&config.storage, free_bytes, total_bytes)
            } else {
                FREE_BYTES_MIN
            },
        };
        directory.remove_unfinished()?;
        Ok(directory)
    }

    pub(super) fn newest(&self) -> Result<Option<BackupFile>, ScheduledError> {
        Ok(self.backups()?.pop().map(|file| {
            let source = Source::open(&file.path).ok();
            let pieces = source.iter().filter_map(Source::piece_list).flat_map(|list| &list.pieces);
            BackupFile { bytes: file.bytes + pieces.map(|piece| piece.bytes).sum::<u64>(), ..file }
        }))
    }

    pub(super) fn next_sequence(&self) -> Result<u64, FileError> {
        Ok(self.backups()?.last().map_or(1, |newest| newest.sequence.saturating_add(1)))
    }

    /// The name of the directory with this node's pieces.
    pub(super) fn pieces_name(&self) -> String {
        format!("{}pieces", self.prefix)
    }

    /// The names of all restore points that may list this node's pieces. They include those that an operator has
    /// copied or renamed to keep them, but not the scheduled ones of other nodes.
    pub(super) fn point_names(&self) -> Result<Vec<OsString>, FileError> {
        let mut names = file_names(&self.path)?;
        names.retain(|name| {
            let name = name.to_string_lossy();
            let is_scheduled = name
                .rmatch_indices('-')
                .nth(1)
                .is_some_and(|(at, _)| name.get(at + 1..).and_then(parse_name).is_some());
            name.ends_with(POINT_SUFFIX) && (name.contains(&self.prefix) || !is_scheduled)
        });
        Ok(names)
    }

    /// Fails unless `bytes` can be written without going below the floor.
    pub(super) fn check_space(&self, bytes: u64) -> Result<(), ScheduledError> {
        let (free, _) = measure(&self.path)?;
        if free < self.floor_bytes.saturating_add(bytes) {
            return Err(ScheduledError::NoSpace { free, floor: self.floor_bytes });
        }
        Ok(())
    }

    pub(super) fn temporary_path(&self) -> PathBuf {
        self.path.join(format!("{}{:032x}{TEMPORARY_SUFFIX}", self.prefix, random_u128()))
    }

    /// Gives a complete file its final name, durably.
    pub(super) fn publish(
        &self,
        temporary: &Path,
        (suffix, is_complete): (&str, bool),
        verdict: Verdict,
        time_s: i64,
        bytes: u64,
    ) -> Result<BackupFile, ScheduledError> {
        let rename = |path: &Path| {
            fs::rename(temporary, path).map_err(FileError::io("create", path))?;
            sync_directory(&self.path)
        };
        if let Verdict::Failed(error) = verdict {
            rename(&self.unverified(suffix))?;
            return Err(ScheduledError::Unverified(self.unverified(suffix), error));
        }
        let sequence = self.next_sequence()?;
        let time = Timestamp::from_second(time_s).unwrap_or(Timestamp::MAX).strftime(TIME_FORMAT);
        let mark = if is_complete { "" } else { INCOMPLETE_MARK };
        let path = self.path.join(format!("{}{sequence:06}-{time}{mark}{suffix}", self.prefix));
        rename(&path)?;
        self.remove_unverified()?;
        Ok(BackupFile { path, sequence, time_s, bytes })
    }

    fn unverified(&self, suffix: &str) -> PathBuf {
        self.path.join(format!("{}unverified{suffix}", self.prefix))
    }

    pub(super) fn remove_unverified(&self) -> Result<(), FileError> {
        let paths = [BACKUP_SUFFIX, POINT_SUFFIX].map(|suffix| self.unverified(suffix));
        paths.iter().filter(|path| path.exists()).try_for_each(|path| durable_fs::remove_file(path))
    }

    /// Deletes all but the newest `keep` backups and the newest complete one.
    pub(super) fn rotate(&self) -> Result<(), ScheduledError> {
        let backups = self.backups()?;
        let complete = backups.iter().rfind(|it| it.is_complete()).map(|it| &it.path);
        for old in backups.iter().rev().skip(self.keep).filter(|it| Some(&it.path) != complete) {
            durable_fs::remove_file(&old.path)?;
        }
        Ok(())
    }

    pub(super) fn remove_unfinished(&self) -> Result<(), FileError> {
        for (rest, path) in self.own_files()? {
            let id = rest.strip_suffix(TEMPORARY_SUFFIX);
            if id.is_some_and(|id| u128::from_str_radix(id, 16).is_ok()) {
                durable_fs::remove_file(&path)?;
            }
        }
        Ok(())
    }

    /// This node's backups, oldest first.
    pub(super) fn backups(&self) -> Result<Vec<BackupFile>, FileError> {
        let parse = |(rest, path): (String, PathBuf)| {
            let (sequence, time_s) = parse_name(&rest)?;
            let bytes = fs::symlink_metadata(&path).ok().filter(fs::Metadata::is_file)?.len();
            Some(BackupFile { path, sequence, time_s, bytes })
        };
        let mut backups: Vec<_> = self.own_files()?.into_iter().filter_map(parse).collect();
        backups.sort_by_key(|backup| backup.sequence);
        Ok(backups)
    }

    /// The files whose names have this node's prefix, each with the rest of its name.
    fn own_files(&self) -> Result<Vec<(String, PathBuf)>, FileError> {
        let own = |name: &OsString| {
            Some((name.to_str()?.strip_prefix(&self.prefix)?.to_owned(), self.path.join(name)))
        };
        Ok(file_names(&self.path)?.iter().filter_map(own).collect())
    }
}

/// The start of the names of a cluster's files, up to the node's id.
pub(super) fn cluster_prefix(genesis: &Genesis) -> String {
    format!("{}-{:08x}-node", genesis.cluster_name, genesis.cluster.0 >> 96)
}

/// Parses the part of a backup's name that follows the prefix into its sequence number and time.
fn parse_name(rest: &str) -> Option<(u64, i64)> {
    let stem = rest.strip_suffix(BACKUP_SUFFIX).or_else(|| rest.strip_suffix(POINT_SUFFIX))?;
    let (sequence, time) = stem.strip_suffix(INCOMPLETE_MARK).unwrap_or(stem).split_once('-')?;
    let time = Offset::UTC.to_timestamp(DateTime::strptime(TIME_FORMAT, time).ok()?).ok()?;
    Some((sequence.parse().ok()?, time.as_second()))
}

/// The names in a directory, sorted.
pub(super) fn file_names(path: &Path) -> Result<Vec<OsString>, FileError> {
    let names = fs::read_dir(path).and_then(|entries| {
        entries.map(|entry| Ok(entry?.file_name())).collect::<io::Result<Vec<_>>>()
    });
    let mut names = names.map_err(FileError::io("list", path))?;
    names.sort();
    Ok(names)
}

pub(super) fn sync_directory(path: &Path) -> Result<(), FileError> {
    let synced = fs::File::open(path).and_then(|directory| directory.sync_all());
    synced.map_err(FileError::io("fsync", path))
}

/// The free space that backups leave on the data disk. The log can still grow by a whole reserve and a segment before
/// the accounts get daily quotas.
pub(super) fn data_disk_floor(storage: &Storage, free_bytes: u64, total_bytes: u64) -> u64 {
    let Storage { reserve_bytes, segment_bytes, .. } = *storage;
    let mut space = FreeSpace { free_bytes, total_bytes, reserve_bytes };
    // If other files have started the quotas on a large disk, going without backups would not end them.
    if space.is_under_pressure() {
        space.total_bytes = 0;
    }
    (space.pressure_bytes() + reserve_bytes + segment_bytes).max(FREE_BYTES_MIN)
}

/// The free and the total bytes of a directory's file system.
fn measure(path: &Path) -> Result<(u64, u64), FileError> {
    let found = rustix::fs::statvfs(path).map_err(io::Error::from);
    let found = found.map_err(FileError::io("measure the free space of", path))?;
    Ok((
        found.f_bavail.saturating_mul(found.f_frsize),
        found.f_blocks.saturating_mul(found.f_frsize),
    ))
}

/// Whether writing to one directory may reduce the free space of the other.
pub(super) fn shares_space(one: &Path, other: &Path) -> io::Result<bool> {
    let may_share_pool = file_system(one).is_some_and(|kind| {
        POOLED_FILE_SYSTEMS.contains(&kind) && file_system(other) == Some(kind)
    });
    Ok(may_share_pool || fs::metadata(one)?.dev() == fs::metadata(other)?.dev())
}
