//! Imports the backup in a restored data directory, as the node's first checkpoint and history.
//!
//! A piece is unlinked once its entries are durable in the history, and the next start continues there after a crash.
//! No file is changed: after a restore by 0.5.0, the backup can be a hard link to the operator's only copy.

use std::{fs, ops::Range, path::Path};

use engine::{
    backup::{Source, contents::Contents, parts},
    file_error::FileError,
    genesis::Genesis,
    program_name::PROGRAM,
};
use replicated_log::datadir::level_hold;
use replication::CheckpointHeader;
use wal::{Archive, Staging};

use super::progress::Progress;
use crate::NodeError;

/// Bytes of entries that are added to the history at a time.
const BATCH_BYTES: usize = 1 << 20;

/// Imports the backup, unless that is already done. `is_new` means that the log has never been written.
pub(crate) fn import_backup(
    data_dir: &Path,
    genesis: &Genesis,
    is_new: bool,
    archive: &Archive,
) -> Result<(), NodeError> {
    let Some(digest) = genesis.backup.filter(|_| !genesis.joined) else { return Ok(()) };
    if is_new && archive.checkpoints().is_empty() {
        tracing::info!("importing the backup");
        let path = data_dir.join(parts::POINT);
        let contents = path.exists().then(|| Contents::without_pieces(&path)).transpose()?;
        let contents = contents.filter(|it| it.digest == digest).ok_or_else(|| missing(&path))?;
        level_hold::record_restored_level(data_dir, contents.level)?;
        let (mut source, mut staging) = (Source::open(&path)?, archive.stage(contents.id)?);
        stage_state(&mut source, &mut staging)?;
        stage_entries(&mut source, &mut staging, &contents)?;
        if !staging.adopt()? {
            return Err(missing(&path));
        }
        tracing::info!(index = contents.head.index, "restored");
    }
    Ok(parts::remove(data_dir)?)
}

fn missing(path: &Path) -> NodeError {
    let problem = format!(
        "the backup that this cluster was restored from is missing or different: copy this node's whole directory \
         again from the output of `{PROGRAM} restore`"
    );
    FileError::Damaged { path: path.to_path_buf(), problem }.into()
}

fn stage_state(source: &mut Source, staging: &mut Staging) -> Result<(), NodeError> {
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
    Contents { head, live, .. }: &Contents,
) -> Result<(), NodeError> {
    let resumed_at = staging.durable_upto();
    let mut imported = source.skip_pieces_upto(resumed_at);
    unlink(source, 0..imported)?;
    let mut needed = (imported..).map_while(|number| source.piece_path(number));
    if let Some(path) = needed.find(|path| !path.exists()) {
        return Err(missing(&path));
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
fn unlink(source: &Source, pieces: Range<usize>) -> Result<(), NodeError> {
    let mut paths = pieces.filter_map(|it| source.piece_path(it)).filter(|path| path.exists());
    paths.try_for_each(|path| fs::remove_file(&path).map_err(NodeError::io("remove", path)))
}
