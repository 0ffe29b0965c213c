//! `backup FILE`: downloads and verifies a full backup.
//!
//! Invariants:
//! - The final path holds either a complete, synced backup or the previous file.
//! - A backup that fails the node's check or lacks content gets another name, so it never replaces a good one.
//! - An unfinished backup is a `.part` file in the same directory, readable only by its owner.

use std::path::{Path, PathBuf};

use clap::Args;
use indicatif::{ProgressBar, ProgressStyle};
use jiff::Timestamp;
use serde_json::json;

use crate::{
    BackupSummary, BackupVerdict, BackupVerifier, ClientError, Download, Finding,
    app::App,
    output::{format_size, visible_line},
    sink::{Saved, Sink},
};

/// Maximum download attempts, each on the next node.
const ATTEMPTS_MAX: usize = 5;
/// The longest verdict that may follow a backup.
const VERDICT_BYTES_MAX: usize = 16 << 10;
const TRAILING_DATA: &str = "unexpected data after the end of the backup";

pub(super) const HELP: &str = "\
Example:
 chatctl backup friday.backup
 chatctl backup - | gzip > friday.gz
 chatctl backup messages.backup --without-files
 node restore friday.backup --dir chat --nodes a.example.org,b.example.org,c.example.org

The backup is a snapshot of accounts, channels, messages, attachments and settings, verified as it
downloads. Keep it private: it contains plaintext messages and password hashes. Anything deleted
later remains in the backup.

\"Verified\" means that the node has loaded the backup's state as `restore` would. If that fails, the
backup is saved as FILE.unverified, FILE is unchanged, and the exit code is 4. Likewise, a backup
that lacks content because of a damaged disk is saved as FILE.incomplete.";

#[derive(Args, Debug)]
pub(crate) struct BackupArgs {
    /// Output file, or - for standard output; an existing file is replaced only once the backup is complete
    file: PathBuf,
    /// Omit attachments; after a restore, their messages show them as unavailable
    #[arg(long)]
    without_files: bool,
}

pub(super) async fn backup(app: &App, args: BackupArgs) -> Result<(), ClientError> {
    let BackupArgs { file, without_files } = args;
    let path = file.as_path();
    let client = app.client()?;
    let mut sink = Sink::open(path)?;
    let open = async || client.backup_with_verdict(!without_files).await;
    let (summary, verdict) = sink.download(app, "backup", ATTEMPTS_MAX, open, receive).await?;
    let (extension, problem, consequence) = match (&verdict.error, &verdict.lacks) {
        (None, None) => return report(app, path, &sink.commit(None)?, &summary, verdict.verified),
        (Some(error), _) => {
            ("unverified", format!("failed its check: {error}"), "but may not restore")
        }
        (None, Some(lost)) => (
            "incomplete",
            format!("lacks {lost}, which no running node can read"),
            "and restores everything else; `chatctl doctor` shows the way out",
        ),
    };
    let place = sink.commit(Some(extension))?.place();
    Err(ClientError::Found {
        finding: Finding::Damaged,
        message: format!("the backup {}", visible_line(&problem)),
        hint: Some(format!("it is {place}, {consequence}; keep your older backups")),
    })
}

/// Writes the download to the sink. The inner error means that the download failed and can be retried.
async fn receive(
    app: &App,
    mut download: Download,
    sink: &mut Sink,
) -> Result<Result<(BackupSummary, BackupVerdict), String>, ClientError> {
    let progress = progress(app);
    let (mut verifier, mut verdict) = (BackupVerifier::default(), Vec::new());
    let result = loop {
        let bytes = match download.next().await {
            Ok(Some(bytes)) => bytes,
            Ok(None) => break verifier.end(),
            Err(reason) => break Err(reason),
        };
        let bytes = bytes.as_ref();
        match verifier.push_to_end(bytes) {
            Ok(rest) if verdict.len() + rest.len() <= VERDICT_BYTES_MAX => {
                sink.write(&bytes[..bytes.len() - rest.len()])?;
                verdict.extend_from_slice(rest);
            }
            Ok(_) => break Err(TRAILING_DATA.to_owned()),
            Err(reason) => break Err(reason),
        }
        let (done, all) = verifier.progress();
        progress.set_length(all.unwrap_or(0));
        progress.set_position(done);
        progress.set_message(format_size(verifier.bytes()));
    };
    progress.finish_and_clear();
    let verdict = if verdict.is_empty() {
        Ok(BackupVerdict::default())
    } else {
        serde_json::from_slice(&verdict)
    };
    Ok(result.and_then(|summary| Ok((summary, verdict.or(Err(TRAILING_DATA))?))))
}

fn progress(app: &App) -> ProgressBar {
    if !app.output.shows_progress() {
        return ProgressBar::hidden();
    }
    let template = "{bar:30} {human_pos}/{human_len} messages and file chunks, {msg}, {elapsed}";
    let style = ProgressStyle::with_template(template)
        .unwrap_or_else(|_template| ProgressStyle::default_bar());
    ProgressBar::new(0).with_style(style)
}

fn report(
    app: &App,
    path: &Path,
    saved: &Saved,
    summary: &BackupSummary,
    is_verified: bool,
) -> Result<(), ClientError> {
    let BackupSummary { index, time_us, entries, bytes, digest, .. } = *summary;
    let time = i64::try_from(time_us).ok().and_then(|us| Timestamp::from_microsecond(us).ok());
    let time = time.unwrap_or_default().to_string();
    let digest = hex::encode(digest);
    let shown = path.display().to_string();
    let object = json!({
        "file": &shown, "index": index.to_string(), "time": &time, "texts": entries, "bytes": bytes,
        "sha256": digest, "verified": is_verified,
    });
    let size = format_size(bytes);
    let when = app.output.time(&time);
    let (kind, caveat) = if is_verified {
        ("verified", "")
    } else {
        ("complete", "; the node did not check that it restores")
    };
    let text = format!(
        "{shown}: {kind} backup up to index {index} ({when}), {entries} messages and file chunks, {size}{caveat}"
    );
    saved.report(app, &object, &text)
}
