//! `node restore`: creates a new cluster from a backup.
//!
//! ```text
//! node restore: backup ──verified──► DIR as from `node init`, with the backup in each data directory
//! first start:  data/backup ──verified again──► checkpoint and history; the log starts after them
//! ```
//!
//! Invariants:
//! - nothing is created from an invalid backup;
//! - the genesis holds the backup's digest, so all nodes start from the same one and a partly copied directory
//!   cannot bootstrap;
//! - store ids are generated at the first start, as usual, so a directory that is started twice is detected.

use std::path::Path;

use engine::{
    backup::{Source, contents::Contents, copy_reduced},
    config::{CLUSTER_NAME_ALLOWED, is_cluster_name},
    durable_fs, feature_level,
    file_error::FileError,
    genesis::Genesis,
    program_name::PROGRAM,
};
use replicated_log::datadir::level_hold;
use replication::{CheckpointHeader, Settings, Timing};
use wal::{Archive, Entry};

use crate::{
    NodeError,
    cli::{
        args::RestoreArgs,
        certs::SHARED_SECTIONS_NOTICE,
        init,
        init::{Layout, Plan, Restored},
        manifests::Platform,
        restored_access, seal, second_factor,
    },
    run::systemd,
};

/// The name of the backup in a data directory that is yet to be started.
pub(crate) const BACKUP_FILE: &str = "backup";
/// Bytes of entries that are added to the history at a time.
const BATCH_BYTES: usize = 1 << 20;

/// Runs `node restore` and returns its output.
pub(crate) fn command(args: &RestoreArgs) -> Result<String, NodeError> {
    if args.containers.platform == Some(Platform::Kubernetes) {
        return Err(NodeError::Usage(
            "--for kubernetes cannot restore, because a backup does not fit in a Secret: restore with --for \
             compose, or to hosts"
                .to_owned(),
        ));
    }
    let contents = Contents::of(&args.file)?;
    let mut access = restored_access::notice(&contents);
    let level = level_notice(contents.level, false);
    let Contents { head, settings, is_point, digest, seal_keys, second_factors, .. } = contents;
    let name = args.name.as_ref().unwrap_or(&head.cluster_name).clone();
    if !is_cluster_name(&name) {
        return Err(NodeError::Usage(format!(
            "the backup's cluster name \"{}\" is invalid: pass --name with {CLUSTER_NAME_ALLOWED}",
            name.escape_debug()
        )));
    }
    let nodes = args.containers.nodes(&name, &args.nodes, args.public.check()?)?;
    let seal_key = seal::key_for_restore(args, &seal_keys)?;
    // The backup contains the sign-up policy.
    let plan = Plan { name, nodes, registration: chat::Registration::Open, seal_key };
    let layout = Layout::new(&args.dir);
    let (settings, notices) = adapt_settings(settings, plan.nodes.len());
    let restored = Restored { file: &args.file, name: BACKUP_FILE, digest, settings };
    init::prepare_dir(&layout, &plan)?;
    let forgets_sealed = !seal_keys.is_empty() && !seal_keys.contains(&plan.seal_key.id());
    let factors = second_factor::restore_notice(second_factors, !forgets_sealed);
    // A data directory gets a single file, so that it does not depend on the pieces of a restore point.
    if is_point || forgets_sealed || args.drop_invites || args.hold_scheduled {
        let copy = args.dir.join(BACKUP_FILE);
        copy_reduced(&args.file, &copy, |state| {
            let state = if forgets_sealed { state.without_sealed() } else { state };
            let state = if args.hold_scheduled { state.with_scheduled_held() } else { state };
            if args.drop_invites { state.without_invites() } else { state }
        })?;
        let kept = Contents::of(&copy)?;
        access = restored_access::notice(&kept);
        let digest = kept.digest;
        init::restore(&layout, &plan, &Restored { file: &copy, digest, ..restored })?;
        durable_fs::remove_file(&copy)?;
    } else {
        init::restore(&layout, &plan, &restored)?;
    }
    let start = args.containers.write(&layout, &plan)?;
    let (dir, entries) = (args.dir.display(), head.entries);
    Ok(format!(
        "Created cluster \"{}\" of {} node{} in {dir}, with the old cluster's data up to entry {} ({entries} \
         messages and attachment chunks).\n\n{level}{notices}{factors}{access}{SHARED_SECTIONS_NOTICE}{}\
         Sign in as before:              chatctl --config {dir}/chatctl.toml login NAME\n\n{}",
        plan.name,
        plan.nodes.len(),
        if plan.nodes.len() == 1 { "" } else { "s" },
        head.index,
        start.unwrap_or_else(|| init::start_instructions(&args.dir, &plan)),
        init::ca_warning(&args.dir),
    ))
}

/// Describes the feature level of a cluster that is made from data at `level`, if that is not the newest.
pub(crate) fn level_notice(level: u16, is_held: bool) -> String {
    let newest = feature_level::supported();
    if is_held {
        format!(
            "The feature level stays held at {level}, until you run `chatctl cluster release-level`.\n\n"
        )
    } else if level < newest {
        format!(
            "The data has feature level {level}. The new cluster rises to level {newest}, which older releases cannot \
             open. To prevent that, create an empty file {} in each data directory before its first start.\n\n",
            level_hold::FILE
        )
    } else {
        String::new()
    }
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
    let (defaults, min_delay) =
        (Settings::default(), Settings::min_delay(Timing::default().heartbeat));
    for (name, delay, default) in [
        ("dead_after", &mut settings.dead_after, defaults.dead_after),
        ("solo_after", &mut settings.solo_after, defaults.solo_after),
    ] {
        if *delay < min_delay {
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

/// Imports the cluster's initial backup as a checkpoint and history, unless that is already done. Runs at startup
/// before the state is read. `is_new` means that the log has never been written.
pub(crate) fn import_backup(
    data_dir: &Path,
    genesis: &Genesis,
    is_new: bool,
    archive: &Archive,
) -> Result<(), NodeError> {
    let Some(digest) = genesis.backup.filter(|_| !genesis.joined) else { return Ok(()) };
    let path = data_dir.join(BACKUP_FILE);
    let is_done = !archive.checkpoints().is_empty() || !is_new;
    if !path.exists() {
        return if is_done { Ok(()) } else { Err(missing_backup(&path)) };
    }
    if !is_done {
        tracing::info!("importing the backup");
        systemd::notify(systemd::MORE_TIME);
        let contents = Contents::of(&path)?;
        if contents.digest != digest {
            return Err(missing_backup(&path));
        }
        level_hold::record_restored_level(data_dir, contents.level)?;
        fill_archive(archive, &contents, &path)?;
        tracing::info!(index = contents.head.index, "restored");
    }
    Ok(durable_fs::remove_file(&path)?)
}

fn missing_backup(path: &Path) -> NodeError {
    FileError::Damaged {
        path: path.to_path_buf(),
        problem: format!("the backup that this cluster was restored from is missing or different: copy this node's whole \
         directory again from the output of `{PROGRAM} restore`"),
    }
    .into()
}

fn fill_archive(archive: &Archive, contents: &Contents, path: &Path) -> Result<(), NodeError> {
    let Contents { id, live, .. } = contents;
    let mut reader = Source::open(path)?;
    let mut staging = archive.stage(*id)?;
    // The part that an earlier attempt wrote before a crash is not written again.
    let mut skipped = staging.checkpoint_bytes();
    let mut write = |bytes: &[u8]| {
        let already_written = usize::try_from(skipped).unwrap_or(usize::MAX).min(bytes.len());
        skipped -= already_written as u64;
        staging.write_checkpoint(&bytes[already_written..])
    };
    write(&CheckpointHeader::default().encode())?;
    while let Some(bytes) = reader.state()? {
        write(&bytes)?;
    }
    let (mut batch, mut batch_bytes) = (Vec::new(), 0);
    while let Some(entry) = reader.entry()? {
        let Entry { index, ref payload, .. } = entry;
        batch_bytes += payload.len();
        batch.push(entry);
        if batch_bytes >= BATCH_BYTES {
            staging.add(live, std::mem::take(&mut batch), index)?;
            batch_bytes = 0;
        }
    }
    staging.add(live, batch, id.index)?;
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

        let too_short = Settings { dead_after: Micros::from_millis(1), ..Settings::default() };
        let (adapted, notice) = adapt_settings(Some(too_short), 3);
        assert_eq!(adapted, Some(Settings::default()));
        assert!(notice.starts_with("dead_after was 1 ms"), "{notice}");
        assert!(adapt_settings(None, 3).1.contains("no cluster settings"));
    }
}
