//! `import`: history from Slack or Mattermost.
//!
//! The `importer` crate plans the steps without a cluster. This module compares the plan with the team, asks for
//! confirmation, and sends the steps.

mod download;
mod guests;
mod report;
mod survey;
mod transfer;
mod uploads;

use std::{
    io::{self, IsTerminal as _},
    panic,
    path::{Path, PathBuf},
    time::Duration,
};

use chat::limits::FILE_BYTES_DEFAULT;
use clap::{Args, Subcommand};
use importer::{
    archive::{Archive, Export as _, Format},
    error::ImportError,
    mapping::Mapping,
    plan::{Options, Plan},
};
use indicatif::ProgressBar;
use jiff::Timestamp;
use serde_json::json;

use self::{
    download::{Downloader, Origin},
    survey::Survey,
};
use crate::{
    ClientError, Finding, ImportState, app::App, confirm::confirm_yes, output::visible_line,
};

pub(super) const HELP: &str = "\
Example:
  chatctl import slack export.zip --dry-run
  chatctl import slack export.zip --download-files
  chatctl import mattermost export.zip

If an import is interrupted, the same command resumes it. A later export continues an earlier one.";

const RESUME_HINT: &str =
    "run the same command again to resume the import, or `chatctl import abandon` to end it";

const DECISION_HINT: &str = "\
under each of these entries in the mapping, which --dry-run writes, add `same_as = \"NAME\"` or \
`not_same_as = [\"NAME\"]`. If the export is from another server, add --separate instead";

#[derive(Debug, Subcommand)]
pub(crate) enum ImportCommand {
    /// Import a Slack export, or an export of Holdfast
    #[command(
        after_help = "Example:\n  chatctl import slack export.zip --dry-run\n  chatctl import slack export.zip --download-files"
    )]
    Slack(ArchiveArgs),
    /// Import a Mattermost bulk export
    #[command(after_help = "Example:\n  chatctl import mattermost export.zip --dry-run")]
    Mattermost(ArchiveArgs),
    /// Show the unfinished import, if there is one
    #[command(after_help = "Example:\n  chatctl import status")]
    Status,
    /// End the unfinished import and unlock its channels; everything imported so far stays
    #[command(after_help = "Example:\n  chatctl import abandon")]
    Abandon,
}

#[derive(Args, Debug)]
pub(crate) struct ArchiveArgs {
    /// The export: a zip file, an unpacked directory, or Mattermost's JSONL file
    archive: PathBuf,
    /// Report what would be imported, and write the mapping; needs no cluster
    #[arg(long)]
    dry_run: bool,
    /// The mapping of names; defaults to NAME.mapping.toml in the current directory, for an archive NAME.zip
    #[arg(long, value_name = "FILE")]
    map: Option<PathBuf>,
    /// Download the files that a Slack export links to, with the token in `SLACK_TOKEN` if it is set
    #[arg(long)]
    download_files: bool,
    /// Download from this mirror instead of Slack's file host; HTTPS, or HTTP on loopback
    #[arg(long, value_name = "URL", requires = "download_files")]
    file_origin: Option<Origin>,
    /// Leave out a file that is too large, or cannot be read or downloaded, instead of stopping
    #[arg(long)]
    skip_failed_files: bool,
    /// Import it as another workspace, instead of continuing an earlier import
    #[arg(long)]
    separate: bool,
    /// List every entry of the report, not only the first ones
    #[arg(long)]
    list_all: bool,
    /// Do not ask for confirmation
    #[arg(long)]
    yes: bool,
}

pub(super) async fn run(app: &App, command: ImportCommand) -> Result<(), ClientError> {
    let (format, args) = match command {
        ImportCommand::Slack(args) => (Format::Slack, args),
        ImportCommand::Mattermost(args) => (Format::Mattermost, args),
        ImportCommand::Status => return status(app).await,
        ImportCommand::Abandon => return abandon(app).await,
    };
    if args.dry_run { dry_run(app, format, &args).await } else { import(app, format, &args).await }
}

async fn status(app: &App) -> Result<(), ClientError> {
    let Some(state) = app.client()?.import_status().await? else {
        return app.output.item(&json!({"import": null}), "no import is unfinished");
    };
    let text = format!("{} is unfinished after {} steps", describe(app, &state), state.next_step);
    app.output.item(&json!({"import": state}), &text)
}

async fn abandon(app: &App) -> Result<(), ClientError> {
    app.client()?.abandon_import().await?;
    let text =
        "abandoned the import: its channels are unlocked, and everything imported so far stays";
    app.output.done(&json!({"abandoned": true}), text)
}

fn describe(app: &App, state: &ImportState) -> String {
    format!(
        "the import that {} began at {}",
        visible_line(&state.by),
        app.output.time(&state.began)
    )
}

async fn dry_run(app: &App, format: Format, args: &ArchiveArgs) -> Result<(), ClientError> {
    let path = mapping_path(args);
    let exists = path.exists();
    let (archive, plan) = read(app, format, args, exists.then(|| path.clone())).await?;
    let counts = plan.counts(FILE_BYTES_DEFAULT);
    app.output.item(&counts, &report::dry_run(&plan, &counts, args))?;
    if exists {
        return Ok(());
    }
    let shown = visible_line(&path.display().to_string());
    match Mapping::write_default(archive.directory(), &path) {
        Ok(()) => app.output.note(&format!("wrote {shown}: edit it to rename, merge or skip")),
        Err(source) if args.map.is_some() => {
            return Err(ClientError::Io { action: format!("writing {shown}"), source });
        }
        Err(error) => app.output.note(&format!(
            "warning: cannot write {shown}: {error}; choose another path with --map"
        )),
    }
    Ok(())
}

async fn import(app: &App, format: Format, args: &ArchiveArgs) -> Result<(), ClientError> {
    let client = app.client()?;
    // This fails for anybody but an owner, before the archive is read.
    let running = client.import_status().await?;
    if !args.yes && (app.no_input || !io::stdin().is_terminal()) {
        return Err(ClientError::usage_hint(
            "an import cannot be undone, and chatctl cannot prompt for confirmation",
            "check the archive with --dry-run, then add --yes to confirm",
        ));
    }
    let downloader = args.download_files.then(|| Downloader::new(args.file_origin.clone()));
    let downloader = downloader.transpose()?;
    let path = Some(mapping_path(args)).filter(|path| args.map.is_some() || path.exists());
    let (archive, mut plan) = read(app, format, args, path).await?;
    let owner = running.as_ref().map_or_else(|| app.user(), |state| Ok(&state.by))?;
    let applied_steps = running.as_ref().map_or(0, |state| state.next_step);
    plan.continue_after(
        &client.earlier_imports().await?,
        archive.directory(),
        owner,
        applied_steps,
    )
    .map_err(archive_error)?;
    let survey = Survey::take(client, &plan, owner).await?;
    let preview = match &running {
        Some(state) => check_resumable(app, state, &plan)?,
        None => review(args, &mut plan, &survey)?,
    };
    let state = match client.begin_import(plan.digest()).await {
        Err(error) if error.code() == chat::Rejection::AlreadyImported.code() => {
            let text = "this archive was already imported completely; nothing was changed";
            return app.output.done(&plan.counts(survey.quota.file_bytes), text);
        }
        state => state?,
    };
    if let Some(preview) = preview {
        app.output.note(&preview);
    }
    let guest_steps = guests::prerequisites(&survey);
    let job = transfer::Job {
        archive,
        path: args.archive.clone(),
        plan,
        survey,
        downloader,
        skip_failed_files: args.skip_failed_files,
    };
    let outcome = tokio::select! {
        outcome = Box::pin(transfer::run(app, job, &state)) => outcome.map_err(explain_stop)?,
        Ok(()) = tokio::signal::ctrl_c() => return Err(unfinished("the import was interrupted".to_owned())),
    };
    app.output.done(&outcome, &report::finished(&outcome, &guest_steps))
}

/// Checks that the unfinished import is this one, and returns the note to print when it resumes.
fn check_resumable(
    app: &App,
    state: &ImportState,
    plan: &Plan,
) -> Result<Option<String>, ClientError> {
    let import = describe(app, state);
    if state.digest == hex::encode(plan.digest()) {
        return Ok(Some(format!("resuming {import}, at step {}", state.next_step)));
    }
    Err(ClientError::Refused {
        status: 409,
        code: chat::Rejection::ImportRunning.code().to_owned(),
        message: format!("{import} is unfinished, and it is not this one"),
        hint: Some(
            "resume it with the same archive, mapping, flags and version of chatctl. Or end it with \
             `chatctl import abandon` and run this command again, which continues from what was imported"
                .to_owned(),
        ),
    })
}

/// Checks a new import against the team and asks for confirmation. With `--yes` it returns the preview instead, to be
/// printed only if the archive turns out not to be imported already.
fn review(
    args: &ArchiveArgs,
    plan: &mut Plan,
    survey: &Survey,
) -> Result<Option<String>, ClientError> {
    if let Some(files) = report::importable_oversized(plan, survey, args) {
        return Err(ClientError::usage_hint(
            format!("nothing was imported, because files would be lost.\n{files}"),
            "raise the limit, or add --skip-failed-files to leave them out",
        ));
    }
    survey.check(plan)?;
    let preview = report::preview(plan, survey, args);
    let warning = report::retention_warning(survey.expiring_messages(plan, now_us())?);
    if args.yes {
        return Ok(Some(preview + &warning.map_or_else(String::new, |it| format!("\n{it}"))));
    }
    let is_confirmed = confirm_yes(&format!("{preview}\nImport? This cannot be undone."))?
        && warning.map_or(Ok(true), |it| confirm_yes(&format!("{it}\nImport anyway?")))?;
    if !is_confirmed {
        return Err(ClientError::usage("the import was not confirmed; nothing was done"));
    }
    Ok(None)
}

/// The file given with `--map`, or else one in the current directory that is named after the archive.
fn mapping_path(args: &ArchiveArgs) -> PathBuf {
    args.map.clone().unwrap_or_else(|| {
        let archive = std::path::absolute(&args.archive).unwrap_or_default();
        let name = if archive.is_dir() { archive.file_name() } else { archive.file_stem() };
        let mut name = name.unwrap_or_else(|| "export".as_ref()).to_owned();
        name.push(".mapping.toml");
        name.into()
    })
}

/// Reads the mapping and the whole archive.
async fn read(
    app: &App,
    format: Format,
    args: &ArchiveArgs,
    mapping: Option<PathBuf>,
) -> Result<(Archive, Plan), ClientError> {
    let shown = |path: &Path| visible_line(&path.display().to_string());
    if let Some(path) = &mapping {
        app.output.note(&format!("using the mapping in {}", shown(path)));
    }
    let mapping = mapping.as_deref().map(Mapping::read).transpose().map_err(archive_error)?;
    let spinner = if app.output.shows_progress() {
        ProgressBar::new_spinner()
    } else {
        ProgressBar::hidden()
    };
    spinner.set_message(format!("reading {}", shown(&args.archive)));
    spinner.enable_steady_tick(Duration::from_millis(100));
    let options =
        Options { download_files: args.download_files, separate: args.separate, now_us: now_us() };
    let path = args.archive.clone();
    let read = blocking(move || {
        let mut archive = Archive::open(format, &path)?;
        let plan = Plan::new(&mut archive, &mapping.unwrap_or_default(), options)?;
        Ok((archive, plan))
    })
    .await;
    spinner.finish_and_clear();
    read
}

/// Starts work of the `importer` crate on a blocking thread at once, and returns a future of its result.
fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, ImportError> + Send + 'static,
) -> impl Future<Output = Result<T, ClientError>> {
    let task = tokio::task::spawn_blocking(work);
    async {
        let result = task.await.unwrap_or_else(|error| panic::resume_unwind(error.into_panic()));
        result.map_err(archive_error)
    }
}

fn archive_error(error: ImportError) -> ClientError {
    if let ImportError::Ambiguous { questions } = &error {
        let lines: Vec<_> = questions.iter().map(|it| visible_line(it)).collect();
        let message = format!(
            "the import needs your decision on what continues the earlier import:\n  {}",
            lines.join("\n  ")
        );
        return ClientError::usage_hint(message, DECISION_HINT);
    }
    let message = error.to_string();
    if matches!(error, ImportError::Mapping { .. }) {
        // A TOML error has several lines.
        return ClientError::usage(message);
    }
    ClientError::usage(visible_line(&message))
}

fn now_us() -> u64 {
    u64::try_from(Timestamp::now().as_microsecond()).unwrap_or(0)
}

fn unfinished(message: String) -> ClientError {
    ClientError::Found { finding: Finding::Incomplete, message, hint: Some(RESUME_HINT.to_owned()) }
}

/// Adds the way to resume to an error that stopped a running import.
fn explain_stop(error: ClientError) -> ClientError {
    let then_resume = |hint: Option<String>| {
        Some(hint.map_or_else(|| RESUME_HINT.to_owned(), |hint| format!("{hint}\n{RESUME_HINT}")))
    };
    match error {
        ClientError::Refused { ref code, .. } if code == chat::Rejection::NoSuchImport.code() => {
            error
        }
        ClientError::Refused { status, code, message, hint } => {
            ClientError::Refused { status, code, message, hint: then_resume(hint) }
        }
        ClientError::Usage { message, hint } => {
            ClientError::Usage { message, hint: then_resume(hint) }
        }
        ClientError::Unavailable { detail } | ClientError::Unknown { detail, .. } => unfinished(
            format!("the import stopped, because the cluster does not respond: {detail}"),
        ),
        ClientError::Found { .. }
        | ClientError::Protocol { .. }
        | ClientError::Interrupted { .. }
        | ClientError::Io { .. } => unfinished(format!("the import stopped: {error}")),
    }
}
