//! Maintains this node's pieces: verifies them and the restore points in rotation, and deletes those that nothing lists.
//!
//! Invariants:
//! - a piece is deleted only if no restore point in the directory and no unfinished attempt lists it. If a list cannot
//!   be read, nothing is deleted;
//! - a damaged file stays as it is, so that a tool that mirrors the directory keeps its good copy. Its name goes into
//!   the file `DAMAGED`, and it is verified every time until it is whole or gone.

use std::{
    collections::{BTreeMap, BTreeSet},
    ffi::OsStr,
    fs, io,
    path::{Path, PathBuf},
    time::Duration,
};

use super::{
    ScheduledError,
    directory::{Directory, file_names, sync_directory},
    unfinished,
    writer::uncached,
};
use crate::{
    backup::{Piece, Source},
    durable_fs::{self, Access},
    file_error::{FileError, chain},
};

const DAMAGED_FILE: &str = "DAMAGED";
/// Every file is verified within this time.
const SCRUB_PERIOD: Duration = Duration::from_hours(30 * 24);
/// One backup verifies at least this many bytes of older files, so a small store is verified every time.
const SCRUB_BYTES_MIN: u64 = 64 << 20;

/// The files that one backup verifies.
#[derive(Clone, Copy, Debug)]
pub(super) struct Turn {
    /// The backup's sequence number.
    pub(super) sequence: u64,
    /// The interval between backups.
    pub(super) every: Duration,
}

impl Turn {
    /// Whether the file with this name is due, in a directory with `bytes` in all. The number of turns is a power of
    /// two, so that it rarely changes while the directory grows.
    pub(super) fn includes(self, name: &str, bytes: u64) -> bool {
        let backups = SCRUB_PERIOD.as_secs() / self.every.as_secs().max(1);
        let turns = 1 << backups.min(bytes / SCRUB_BYTES_MIN).max(1).ilog2();
        u64::from(crc32fast::hash(name.as_bytes())) % turns == self.sequence % turns
    }
}

/// The pieces on the disk, and the files that are known to be damaged.
#[derive(Debug)]
pub(super) struct Inventory {
    /// The directory of the pieces.
    pub(super) path: PathBuf,
    /// The size of each piece, by its name.
    sizes: BTreeMap<String, u64>,
    damaged: BTreeSet<String>,
}

/// A restore point that cannot be restored.
#[derive(Debug)]
pub(super) struct Broken {
    pub(super) name: String,
    /// The first file that it lacks, or its own error.
    pub(super) reason: String,
}

impl Inventory {
    /// Lists the pieces. Verifies the files that were damaged, and those that are due in `turn`.
    pub(super) fn take(
        directory: &Directory,
        turn: Option<Turn>,
        is_cancelled: &dyn Fn() -> bool,
    ) -> Result<Self, ScheduledError> {
        let path = directory.path.join(directory.pieces_name());
        let mut inventory = Self { path, sizes: BTreeMap::new(), damaged: BTreeSet::new() };
        if !inventory.path.try_exists().map_err(FileError::io("open", &inventory.path))? {
            return Ok(inventory);
        }
        let size = |path: &Path| fs::metadata(path).map_or(0, |found| found.len());
        let mut files = BTreeMap::new();
        for name in file_names(&inventory.path)?.iter().map(|name| printable(name)) {
            if Piece::is_name(&name) {
                let path = inventory.path.join(&name);
                inventory.sizes.insert(name.clone(), size(&path));
                files.insert(name, path);
            }
        }
        let mut bytes: u64 = inventory.sizes.values().sum();
        for name in directory.point_names()? {
            bytes += size(&directory.path.join(&name));
            files.insert(printable(&name), directory.path.join(name));
        }

        let record = inventory.path.join(DAMAGED_FILE);
        let before = fs::read_to_string(&record).unwrap_or_default();
        let was_damaged: BTreeSet<&str> = before.lines().collect();
        for (name, path) in files {
            if is_cancelled() {
                return Err(ScheduledError::Interrupted);
            }
            let is_due = was_damaged.contains(name.as_str())
                || turn.is_some_and(|turn| turn.includes(&name, bytes));
            if is_due && uncached(&path, verify).is_err() {
                inventory.damaged.insert(name);
            }
        }
        let after: String = inventory.damaged.iter().flat_map(|name| [name, "\n"]).collect();
        // Without space for the record, the damage is found again in its next turn. Space must still be freed.
        if after != before
            && let Err(error) = write_record(&record, &after)
        {
            tracing::warn!(error = chain(&error), "cannot record which backup files are damaged");
        }
        Ok(inventory)
    }

    /// Whether the piece is there and, as far as is known, whole.
    pub(super) fn has(&self, piece: &Piece) -> bool {
        let name = piece.name();
        self.sizes.get(&name) == Some(&piece.bytes) && !self.damaged.contains(&name)
    }

    /// Deletes the pieces that no restore point lists, and returns the restore points that cannot be restored.
    pub(super) fn clean(
        &self,
        directory: &Directory,
        is_cancelled: &dyn Fn() -> bool,
    ) -> Result<Vec<Broken>, ScheduledError> {
        let mut unlisted: BTreeSet<&str> = self.sizes.keys().map(String::as_str).collect();
        for piece in unfinished::read(directory)? {
            unlisted.remove(piece.name().as_str());
        }
        let mut broken = Vec::new();
        for name in directory.point_names()? {
            let (path, name) = (directory.path.join(&name), printable(&name));
            let source = match Source::open(&path) {
                Err(error @ FileError::Damaged { .. }) => {
                    broken.push(Broken { name, reason: chain(&error) });
                    // It may list any piece, and restores again once a good copy replaces it.
                    unlisted.clear();
                    continue;
                }
                Err(FileError::Io { source, .. }) if source.kind() == io::ErrorKind::NotFound => {
                    continue;
                }
                Err(_) if self.sizes.is_empty() => continue,
                opened => opened.map_err(ScheduledError::UnreadablePoint)?,
            };
            let list = source.piece_list().filter(|list| list.directory == directory.pieces_name());
            let Some(list) = list else { continue };
            for piece in &list.pieces {
                unlisted.remove(piece.name().as_str());
            }
            let lacking = list.pieces.iter().find(|piece| !self.has(piece));
            let lacking = lacking.map(|piece| self.path.join(piece.name()));
            if let Some(path) = lacking.or_else(|| self.damaged.contains(&name).then_some(path)) {
                broken.push(Broken {
                    name,
                    reason: format!("{} is missing or damaged", path.display()),
                });
            }
        }
        for path in unlisted.iter().map(|name| self.path.join(name)) {
            // After a restart of the schedule, these may be the pieces of a backup in progress.
            if is_cancelled() {
                return Err(ScheduledError::Interrupted);
            }
            fs::remove_file(&path).map_err(FileError::io("remove", &path))?;
        }
        if !unlisted.is_empty() {
            sync_directory(&self.path)?;
        }
        Ok(broken)
    }
}

/// Verifies the checksums of a piece or a restore point.
fn verify(path: &Path) -> Result<(), FileError> {
    if path.file_name().is_some_and(|name| Piece::is_name(&printable(name))) {
        Piece::read(path).map(drop)
    } else {
        Source::open(path)?.finish().map(drop)
    }
}

fn write_record(path: &Path, names: &str) -> Result<(), FileError> {
    if names.is_empty() {
        return durable_fs::remove_file(path);
    }
    durable_fs::replace_file(path, names.as_bytes(), Access::Private)
}

/// A file name on one line. Operators choose the names of the restore points that they keep.
fn printable(name: &OsStr) -> String {
    name.to_string_lossy().replace(char::is_control, "?")
}
