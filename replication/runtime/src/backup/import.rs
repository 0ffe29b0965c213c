//! Imports the backup in a restored data directory, as the node's first checkpoint and history.
//!
//! A piece is unlinked once its entries are durable in the history, and the next start continues there after a crash.
//! No file is changed: after a restore by 0.5.0, the backup can be a hard link to the operator's only copy.

use std::{fs, ops::Range, path::Path};

use replication::CheckpointHeader;
use wal::{Archive, CheckpointId, IndexSet, Staging};

use super::{Progress, Source, parts};
use crate::{boot::Disk, datadir::level_hold, error::StartError, file_error::FileError};

/// Bytes of entries that are added to the history at a time.
const BATCH_BYTES: usize = 1 << 20;

/// The facts about a backup that only the application's loader can provide.
#[derive(Debug)]
pub struct Seed {
    pub id: CheckpointId,
    pub live: IndexSet,
    pub level: u16,
}

/// Imports the backup, unless that is already done. `read` returns `None` for another backup than the cluster's.
/// `origin` names the command or call that has made the directory.
pub fn import(
    data_dir: &Path,
    disk: &Disk,
    archive: &Archive,
    origin: &str,
    read: impl FnOnce(&Path) -> Result<Option<Seed>, StartError>,
) -> Result<(), StartError> {
    if disk.recovery.last.0 == 0 && archive.checkpoints().is_empty() {
        tracing::info!("importing the backup");
        let path = data_dir.join(parts::POINT);
        let seed = path.exists().then(|| read(&path)).transpose()?;
        let seed = seed.flatten().ok_or_else(|| missing(&path, origin))?;
        level_hold::record_restored_level(data_dir, seed.level)?;
        let (mut source, mut staging) = (Source::open(&path)?, archive.stage(seed.id)?);
        stage_state(&mut source, &mut staging)?;
        stage_entries(&mut source, &mut staging, &seed.live, origin)?;
        if !staging.adopt()? {
            return Err(missing(&path, origin));
        }
        tracing::info!(index = seed.id.index, "restored");
    }
    Ok(parts::remove(data_dir)?)
}

fn missing(path: &Path, origin: &str) -> StartError {
    let problem = format!(
        "the backup that this cluster was restored from is missing or different: copy this node's whole directory \
         again from the output of `{origin}`"
    );
    FileError::Damaged { path: path.to_path_buf(), problem }.into()
}

fn stage_state(source: &mut Source, staging: &mut Staging) -> Result<(), StartError> {
    // The part that an earlier attempt wrote before a crash is not written again.
    let mut skipped = staging.checkpoint_bytes();
    let mut write = |bytes: &[u8]| {
        let already_written = usize::try_from(skipped).unwrap_or(usize::MAX).min(bytes.len());
        skipped -= already_written as u64;
        staging.write_checkpoint(&bytes[already_written..])
    };
    write(&CheckpointHeader::default().encode())?;
    while let Some(bytes) = source.state()? {
        write(&bytes)?;
    }
    Ok(())
}

fn stage_entries(
    source: &mut Source,
    staging: &mut Staging,
    live: &IndexSet,
    origin: &str,
) -> Result<(), StartError> {
    let head = source.head().clone();
    let resumed_at = staging.durable_upto();
    let mut imported = source.skip_pieces_upto(resumed_at);
    unlink(source, 0..imported)?;
    let mut needed = (imported..).map_while(|number| source.piece_path(number));
    if let Some(path) = needed.find(|path| !path.exists()) {
        return Err(missing(&path, origin));
    }
    let mut progress = Progress::new(head.entries);
    progress.advance(live.count(0, resumed_at));
    let (mut batch, mut batch_bytes) = (Vec::new(), 0);
    while let Some(entry) = source.entry()? {
        let index = entry.index;
        if let Some(percent) = progress.advance(u64::from(index > resumed_at)) {
            tracing::info!(percent, "importing the backup");
        }
        batch_bytes += entry.payload.len();
        batch.push(entry);
        if batch_bytes >= BATCH_BYTES {
            staging.add(live, std::mem::take(&mut batch), index)?;
            let durable = source.skip_pieces_upto(staging.durable_upto());
            unlink(source, imported..durable)?;
            (imported, batch_bytes) = (durable, 0);
        }
    }
    Ok(staging.add(live, batch, head.index)?)
}

/// Unlinks these pieces. That needs no sync, because the next start unlinks any that return.
fn unlink(source: &Source, pieces: Range<usize>) -> Result<(), FileError> {
    let mut paths = pieces.filter_map(|it| source.piece_path(it)).filter(|path| path.exists());
    paths.try_for_each(|path| fs::remove_file(&path).map_err(FileError::io("remove", path)))
}
