//! `node restore`: a new cluster that begins with a backup.
//!
//! ```text
//! node restore: backup ──checked──► DIR as `node init` makes it, and in each data directory the backup
//! first start:  data/backup ──checked again──► checkpoint and history; the log begins behind them
//! ```
//!
//! What always holds: nothing is made of a backup that is not whole. The genesis names it, so all nodes begin with
//! the same one, and a folder that was copied in part founds nothing. Identities of disks are drawn at the first
//! start, as always, so a folder that is started twice is found out.

use std::path::Path;

use election::NodeId;
use replication::{CheckpointHead, Settings, Timing};
use wal::{Archive, Entry};

use crate::{
    NodeError,
    args::RestoreArgs,
    backup::contents::{Contents, open, refused},
    config::{CLUSTER_NAME_ALLOWED, HostPort, is_cluster_name},
    durable,
    errors::FileError,
    genesis::Genesis,
    init::{self, Layout, Plan, PlannedNode, Restored},
    systemd,
};

/// The name of the backup in a data directory that is yet to be started.
pub(crate) const BACKUP_FILE: &str = "backup";
/// Bytes of entries that are added to the history at a time.
const LOT_BYTES: usize = 1 << 20;

/// Run `node restore`; the answer is for stdout.
pub(crate) fn command(args: &RestoreArgs) -> Result<String, NodeError> {
    let Contents { head, settings, digest, .. } = Contents::of(&args.file)?;
    let name = args.name.as_ref().unwrap_or(&head.cluster_name).clone();
    if !is_cluster_name(&name) {
        return Err(NodeError::Usage(format!(
            "the backup is of a cluster \"{}\": give --name, of {CLUSTER_NAME_ALLOWED}",
            name.escape_debug()
        )));
    }
    let nodes = (1..).zip(&args.nodes);
    let node = |(id, at): (u64, &HostPort)| PlannedNode {
        public: args.public.clone(),
        ..PlannedNode::public(NodeId(id), at.clone())
    };
    let nodes = nodes.map(node).collect();
    // The backup says who may register.
    let plan = Plan { name, nodes, registration: chat::Registration::Open };
    let layout = Layout::new(&args.dir);
    let (settings, notices) = adapt_settings(settings, plan.nodes.len());
    let restored = Restored { file: &args.file, name: BACKUP_FILE, digest, settings };
    init::restore(&layout, &plan, &restored)?;
    let (dir, entries) = (args.dir.display(), head.entries);
    Ok(format!(
        "Made cluster \"{}\" of {} node{} in {dir}, with all up to entry {} of the old one ({entries} \
         texts and pieces of files).\n\n{notices}{}\
         Sign in as before:              chatctl --config {dir}/chatctl.toml login NAME\n\n{}",
        plan.name,
        plan.nodes.len(),
        if plan.nodes.len() == 1 { "" } else { "s" },
        head.index,
        init::how_to_start(&args.dir, &plan),
        init::about_the_ca(&args.dir),
    ))
}

/// Adapts a backup's cluster settings to a new cluster of `nodes` nodes. Returns them with a notice for each change.
fn adapt_settings(settings: Option<Settings>, nodes: usize) -> (Option<Settings>, String) {
    let Some(mut settings) = settings else {
        let notice = "This backup has no cluster settings, so the defaults apply, with min_copies 1. \
                      Check them with `chatctl cluster settings`.\n\n";
        return (None, notice.to_owned());
    };
    let mut notices = String::new();
    if usize::from(settings.min_copies) > nodes {
        notices.push_str(&format!(
            "min_copies was {copies} and is now 1, because a single node would refuse every write. After adding \
             nodes, run `chatctl cluster set min_copies {copies}`.\n\n",
            copies = settings.min_copies
        ));
        settings.min_copies = 1;
    }
    let (defaults, least) = (Settings::default(), Settings::min_delay(Timing::default().heartbeat));
    for (name, delay, default) in [
        ("dead_after", &mut settings.dead_after, defaults.dead_after),
        ("solo_after", &mut settings.solo_after, defaults.solo_after),
    ] {
        if *delay < least {
            notices.push_str(&format!(
                "{name} was {} ms, which is too short for the default heartbeat, and is now {} ms.\n\n",
                delay.0 / 1_000,
                default.0 / 1_000
            ));
            *delay = default;
        }
    }
    (Some(settings), notices)
}

/// At a start, before the state is read: make checkpoint and history of the backup that this cluster begins
/// with, unless that is done. `is_new` says that the log was never written to.
pub(crate) fn take_up(
    data_dir: &Path,
    (genesis, is_new): (&Genesis, bool),
    archive: &Archive,
) -> Result<(), NodeError> {
    let Some(digest) = genesis.backup.filter(|_| !genesis.joined) else { return Ok(()) };
    let path = data_dir.join(BACKUP_FILE);
    let is_done = !archive.checkpoints().is_empty() || !is_new;
    if !path.exists() {
        return if is_done { Ok(()) } else { Err(missing(&path)) };
    }
    if !is_done {
        tracing::info!("making checkpoint and history of the backup");
        systemd::notify(systemd::MORE_TIME);
        let contents = Contents::of(&path)?;
        if contents.digest != digest {
            return Err(missing(&path));
        }
        fill(archive, &contents, &path)?;
        tracing::info!(index = contents.head.index, "restored");
    }
    Ok(durable::remove_file(&path)?)
}

fn missing(path: &Path) -> NodeError {
    FileError::Damaged {
        path: path.to_path_buf(),
        problem: "the cluster was restored from a backup, and this is not it or not there: copy the whole \
                  folder of this node again from where `node restore` made it"
            .to_owned(),
    }
    .into()
}

fn fill(archive: &Archive, contents: &Contents, path: &Path) -> Result<(), NodeError> {
    let Contents { id, live, .. } = contents;
    let mut reader = open(path)?;
    let mut staging = archive.stage(*id)?;
    // The part that an earlier attempt wrote before a crash is not written again.
    let mut skipped = staging.checkpoint_bytes();
    let mut write = |bytes: &[u8]| {
        let known = usize::try_from(skipped).unwrap_or(usize::MAX).min(bytes.len());
        skipped -= known as u64;
        staging.write_checkpoint(&bytes[known..])
    };
    write(&CheckpointHead::default().encode())?;
    while let Some(bytes) = reader.state().map_err(refused(path))? {
        write(&bytes)?;
    }
    let (mut lot, mut lot_bytes) = (Vec::new(), 0);
    while let Some(entry) = reader.entry().map_err(refused(path))? {
        let Entry { index, ref payload, .. } = entry;
        lot_bytes += payload.len();
        lot.push(entry);
        if lot_bytes >= LOT_BYTES {
            staging.add(live, std::mem::take(&mut lot), index)?;
            lot_bytes = 0;
        }
    }
    staging.add(live, lot, id.index)?;
    if staging.adopt()? {
        return Ok(());
    }
    let problem = "it changed while it was read".to_owned();
    Err(FileError::Damaged { path: path.to_path_buf(), problem }.into())
}

#[cfg(test)]
mod tests {
    use election::Micros;

    use super::*;

    #[test]
    fn settings_change_only_where_the_new_cluster_cannot_use_them() {
        let stored =
            Settings { min_copies: 2, dead_after: Micros::from_millis(200), ..Settings::default() };
        assert_eq!(adapt_settings(Some(stored), 2), (Some(stored), String::new()));
        let (single, notice) = adapt_settings(Some(stored), 1);
        assert_eq!(single, Some(Settings { min_copies: 1, ..stored }));
        assert!(notice.starts_with("min_copies was 2 and is now 1"), "{notice}");

        let hasty = Settings { dead_after: Micros::from_millis(1), ..Settings::default() };
        let (adapted, notice) = adapt_settings(Some(hasty), 3);
        assert_eq!(adapted, Some(Settings::default()));
        assert!(notice.starts_with("dead_after was 1 ms"), "{notice}");
        assert!(adapt_settings(None, 3).1.contains("no cluster settings"));
    }
}
