//! `node restore`: creates a new cluster from a backup.
//!
//! ```text
//! node restore: backup ──verified──► DIR as from `node init`, with the backup in pieces in each data directory
//! first start:  pieces ──verified again──► checkpoint and history; the log starts after them
//! ```
//!
//! Invariants:
//! - the backup is read once, so it can come from a pipe, and it is never changed or linked;
//! - an invalid backup leaves nothing behind;
//! - the genesis holds the backup's digest, so all nodes start from the same one and a partly copied directory
//!   cannot bootstrap;
//! - store ids are generated at the first start, as usual, so a directory that is started twice is detected.

mod work_dir;

use std::{
    fs::File,
    io::{self, IsTerminal as _, Write as _},
    os::fd::AsFd as _,
    path::{Path, PathBuf},
};

use chat::State;
use engine::{
    backup::{
        Head, Source,
        contents::{Contents, Loaded, read_state},
        parts::PartsWriter,
    },
    clock::host_us,
    config::{CLUSTER_NAME_ALLOWED, is_cluster_name},
    feature_level,
    file_error::FileError,
};
use replicated_log::{backup::Progress, check::CheckError, datadir::level_hold};
use replication::{Settings, Timing};

use self::work_dir::WorkDir;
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
};

/// The flags that decide what a restore keeps.
#[derive(clap::Args, Clone, Debug, Default)]
// The derived group of a struct with a flattened field is empty.
#[group(args = ["seal_key", "forget_sealed", "accept_lossy_load"])]
pub(crate) struct RestoreOptions {
    /// The old cluster's seal.key, which opens the secrets in the backup.
    #[arg(long, value_name = "FILE")]
    pub(crate) seal_key: Option<PathBuf>,
    /// Give up the backup's sealed secrets and create a new seal.key. Second factors, the push key, outgoing
    /// webhooks and slash commands are deleted, and the cluster orders a new ACME certificate.
    #[arg(long, conflicts_with = "seal_key")]
    pub(crate) forget_sealed: bool,
    /// Go on although this version drops data when it loads the state. The new cluster lacks that data.
    #[arg(long)]
    pub(crate) accept_lossy_load: bool,
    #[command(flatten)]
    pub(crate) content: ContentOptions,
}

/// The flags that `restore` and `recover` share.
#[derive(clap::Args, Clone, Copy, Debug, Default)]
pub(crate) struct ContentOptions {
    /// Revoke all invites, because some may have been revoked or used up since. That is the default; pass
    /// --drop-invites=false for a planned move.
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    pub(crate) drop_invites: Option<bool>,
    /// Hold all scheduled messages until their authors confirm them, because some may have been cancelled since. That
    /// is the default; pass --hold-scheduled=false for a planned move.
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    pub(crate) hold_scheduled: Option<bool>,
    /// Remove all retention periods, so that messages and attachments that have expired meanwhile are kept.
    #[arg(long)]
    pub(crate) no_retention: bool,
}

impl ContentOptions {
    /// Returns the state of the new cluster, and the paragraphs on the invites and scheduled messages that it ends.
    pub(crate) fn apply(self, mut state: State) -> (State, String) {
        let mut notices = String::new();
        if self.drop_invites.unwrap_or(true) {
            if let count @ 1.. = state.open_invites(None, host_us()).len() {
                notices += &format!(
                    "All invites ({count}) are revoked, because some may have been revoked or used up since. Create new \
                     ones with `chatctl admin invite`.\n\n"
                );
            }
            state = state.without_invites();
        }
        if self.hold_scheduled.unwrap_or(true) {
            if let count @ 1.. = state.pending_messages().len() {
                notices += &format!(
                    "All scheduled messages ({count}) are held until their authors confirm them, because some may have \
                     been cancelled or posted since.\n\n"
                );
            }
            state = state.with_scheduled_held();
        }
        (if self.no_retention { state.without_retention() } else { state }, notices)
    }
}

/// A cluster that was created from a backup.
pub(crate) struct Outcome {
    pub(crate) plan: Plan,
    pub(crate) head: Head,
    /// Paragraphs on what differs from the old cluster.
    pub(crate) notices: String,
    /// The instructions for starting its containers, if it has any.
    start: Option<String>,
}

/// Runs `node restore` and returns its output.
pub(crate) fn command(args: &RestoreArgs) -> Result<String, NodeError> {
    let Outcome { plan, head, notices, start } = create(args)?;
    let dir = args.dir.display();
    Ok(format!(
        "Created cluster \"{}\" of {} node{} in {dir}, with the old cluster's data up to entry {} ({} \
         messages and attachment chunks).\n\n{notices}{SHARED_SECTIONS_NOTICE}{}\
         Sign in as before:              chatctl --config {dir}/chatctl.toml login NAME\n\n{}",
        plan.name,
        plan.nodes.len(),
        if plan.nodes.len() == 1 { "" } else { "s" },
        head.index,
        head.entries,
        start.unwrap_or_else(|| init::start_instructions(&args.dir, &plan)),
        init::ca_warning(&args.dir),
    ))
}

/// Creates the cluster's directory.
pub(crate) fn create(args: &RestoreArgs) -> Result<Outcome, NodeError> {
    let options = &args.options;
    if args.containers.platform == Some(Platform::Kubernetes) {
        return Err(NodeError::Usage(
            "--for kubernetes cannot restore, because a backup does not fit in a Secret: restore with --for \
             compose, or to hosts"
                .to_owned(),
        ));
    }
    let mut source = open(&args.file)?;
    let head = source.head().clone();
    let Loaded { state, is_lossy, .. } = read_state(&mut source)?;
    source.is_lossy = is_lossy;
    let loss = loss_notice(&source.path, source.is_lossy, options.accept_lossy_load)?;
    let seal_keys = state.seal_keys();
    let name = args.name.as_ref().unwrap_or(&head.cluster_name).clone();
    if !is_cluster_name(&name) {
        return Err(NodeError::Usage(format!(
            "the backup's cluster name \"{}\" is invalid: pass --name with {CLUSTER_NAME_ALLOWED}",
            name.escape_debug()
        )));
    }
    let nodes = args.containers.nodes(&name, &args.nodes, args.public.check()?)?;
    let seal_key = seal::key_for_restore(options, &seal_keys)?;
    // The backup contains the sign-up policy.
    let plan = Plan { name, nodes, registration: chat::Registration::Open, seal_key };
    let layout = Layout::new(&args.dir);
    let (settings, notices) = adapt_settings(source.settings(), plan.nodes.len());
    init::check_plan(&plan)?;
    let forgets_sealed = !seal_keys.is_empty() && !seal_keys.contains(&plan.seal_key.id());
    let factors = second_factor::restore_notice(state.second_factor_count(), !forgets_sealed);
    let retention = retention_notice(&state, options.content.no_retention);
    let state = if forgets_sealed { state.without_sealed() } else { state };
    let (state, ended) = options.content.apply(state);

    let work = WorkDir::open(&args.dir)?;
    let contents = write_pieces(source, state, &work.path(), &retention)?;
    let restored = Restored { dir: &work.path(), digest: contents.digest, settings };
    init::restore(&layout, &plan, &restored)?;
    let start = args.containers.write(&layout, &plan)?;
    work.finish()?;
    let (level, access) = (level_notice(contents.level, false), restored_access::notice(&contents));
    let notices = format!("{loss}{retention}{level}{notices}{factors}{ended}{access}");
    Ok(Outcome { plan, head: contents.head, notices, start })
}

/// Refuses a lossy load of the data at `path`, or returns a warning if the operator has accepted it.
pub(crate) fn loss_notice(
    path: &Path,
    is_lossy: bool,
    is_accepted: bool,
) -> Result<String, FileError> {
    if !is_lossy {
        return Ok(String::new());
    }
    if !is_accepted {
        let problem =
            format!("{}. To go on without that data, add --accept-lossy-load", CheckError::Lossy);
        return Err(FileError::Other { path: path.to_owned(), problem });
    }
    Ok("Warning: this version has dropped data while it loaded the state. Keep the source, so that a corrected version \
        can read all of it.\n\n".to_owned())
}

/// Opens a backup, or standard input for `-`.
pub(crate) fn open(path: &Path) -> Result<Source, NodeError> {
    if path != Path::new("-") {
        return Ok(Source::open(path)?);
    }
    let usage = |problem: &str| Err(NodeError::Usage(format!("standard input is {problem}")));
    if io::stdin().is_terminal() {
        return usage("a terminal: pipe a backup into this command, or name a file");
    }
    let name = Path::new("standard input");
    let input = io::stdin().as_fd().try_clone_to_owned().map_err(NodeError::io("read", name))?;
    let source = Source::of_file(File::from(input), name)?;
    if source.piece_list().is_some() {
        return usage("a restore point: name its file instead, so that its pieces are found");
    }
    Ok(source)
}

/// Copies the rest of a backup into `dir`, with `state`. A long copy shows `warning` early, so that nobody has to wait
/// for the end before they start again with other flags.
fn write_pieces(
    mut source: Source,
    state: State,
    dir: &Path,
    mut warning: &str,
) -> Result<Contents, NodeError> {
    let (live, settings) = (machine::live_set(&state), source.settings());
    let head = Head { entries: live.count(0, state.applied()), ..source.head().clone() };
    let (mut writer, mut progress) = (PartsWriter::new(dir)?, Progress::new(head.entries));
    source.read_entries(&live, |entry| {
        if let Some(percent) = progress.advance(1) {
            let warning = std::mem::take(&mut warning);
            // A closed standard error must not end the restore.
            drop(writeln!(io::stderr(), "{warning}Verified and copied {percent} % of the backup."));
        }
        writer.add(entry)
    })?;
    source.finish()?;
    let point = writer.finish(&head, settings, |mut out| state.write_checkpoint(&mut out))?;
    drop(state);
    Ok(Contents::without_pieces(&point)?)
}

/// Says what retention deletes once a cluster starts from this state, unless it `is_removed`.
pub(crate) fn retention_notice(state: &State, is_removed: bool) -> String {
    if !state.has_retention() {
        return String::new();
    }
    if is_removed {
        return "All retention periods are removed, so nothing expires until you set them again.\n\n".to_owned();
    }
    let (messages, files) = state.expired_at(host_us().max(state.time_us()));
    format!(
        "Warning: retention resumes in the new cluster, and permanently deletes expired content. The time since this \
         data was saved counts only after `chatctl cluster confirm-time --date DATE`, or within `timing.trusted_downtime` (messages \
         that have expired by now: {messages}; attachments: {files}). To keep it all, discard that cluster, and run \
         this command with --no-retention.\n\n"
    )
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
