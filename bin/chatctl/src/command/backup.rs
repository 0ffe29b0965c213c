//! `backup FILE`: downloads and verifies a full backup.
//!
//! Invariants:
//! - The final path holds either a complete, synced backup or the previous file.
//! - An incomplete backup is a `.part` file in the same directory, readable only by its owner.

use std::path::{Path, PathBuf};

use clap::Args;
use indicatif::{ProgressBar, ProgressStyle};
use jiff::Timestamp;
use serde_json::json;

use crate::{
    BackupSummary, BackupVerifier, ClientError, Download, app::App, output::format_size,
    partial_file::PartialFile,
};

/// Maximum download attempts, each on the next node.
const ATTEMPTS_MAX: usize = 5;

pub(super) const HELP: &str = "\
Example:
 chatctl backup friday.backup
 chatctl backup messages.backup --without-files
 node restore friday.backup --dir chat --nodes a.example.org,b.example.org,c.example.org

The backup is a snapshot of accounts, channels, messages, attachments and settings, verified as it
downloads. Keep it private: it contains plaintext messages and password hashes. Anything deleted
later remains in the backup.";

#[derive(Args, Debug)]
pub(crate) struct BackupArgs {
    /// Output file; an existing file is replaced only once the backup is complete
    file: PathBuf,
    /// Omit attachments; after a restore, their messages show them as unavailable
    #[arg(long)]
    without_files: bool,
}

pub(super) async fn backup(app: &App, args: BackupArgs) -> Result<(), ClientError> {
    let BackupArgs { file, without_files } = args;
    let path = file.as_path();
    let client = app.client()?;
    let part = PartialFile::create(path)?;
    let open = async || {
        if without_files { client.backup_without_files().await } else { client.backup().await }
    };
    let summary = part.download(app, ("backup", path), ATTEMPTS_MAX, open, receive).await?;
    report(app, path, &summary)
}

/// Writes the download to the partial file. The inner error means that the download failed and can be retried.
async fn receive(
    app: &App,
    mut download: Download,
    part: &PartialFile,
) -> Result<Result<BackupSummary, String>, ClientError> {
    let progress = progress(app);
    let mut verifier = BackupVerifier::default();
    part.truncate()?;
    let result = loop {
        let bytes = match download.next().await {
            Ok(Some(bytes)) => bytes,
            Ok(None) => break verifier.end(),
            Err(reason) => break Err(reason),
        };
        if let Err(reason) = verifier.push(bytes.as_ref()) {
            break Err(reason);
        }
        part.write(bytes.as_ref())?;
        let (done, all) = verifier.progress();
        progress.set_length(all.unwrap_or(0));
        progress.set_position(done);
        progress.set_message(format_size(verifier.bytes()));
    };
    progress.finish_and_clear();
    Ok(result)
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

fn report(app: &App, path: &Path, summary: &BackupSummary) -> Result<(), ClientError> {
    let BackupSummary { index, time_us, entries, bytes, digest } = *summary;
    let time = i64::try_from(time_us).ok().and_then(|us| Timestamp::from_microsecond(us).ok());
    let time = time.unwrap_or_default().to_string();
    let digest = hex::encode(digest);
    let shown = path.display().to_string();
    let object = json!({
        "file": &shown, "index": index.to_string(), "time": &time, "texts": entries, "bytes": bytes,
        "sha256": digest,
    });
    let size = format_size(bytes);
    let when = app.output.time(&time);
    let text = format!(
        "{shown}: verified backup up to index {index} ({when}), {entries} messages and file chunks, {size}"
    );
    app.output.done(&object, &text)
}
