//! `export FILE` and `account export FILE`: download and verify a zip in Slack's export format.
//!
//! The final path holds either a complete, verified export or what it held before. A stream cannot be read back, so only
//! its end is checked.

use std::{
    fs::File,
    io::{self, BufReader},
    path::{Path, PathBuf},
};

use chat::export::INCOMPLETE_COMMENT;
use clap::Args;
use indicatif::{ProgressBar, ProgressStyle};
use serde_json::json;
use tokio::task::spawn_blocking;
use zip::{ZipArchive, result::ZipResult};

use super::search::parse_time;
use crate::{
    ClientError, Download, ExportOptions, Finding,
    app::App,
    args::{ChannelName, Name},
    output::format_size,
    sink::Sink,
};

/// Maximum download attempts, each on the next node.
const ATTEMPTS_MAX: usize = 3;
/// The record with which a zip ends, apart from its comment.
const END_SIGNATURE: &[u8] = b"PK\x05\x06";
const END_BYTES: usize = 22;

pub(super) const HELP: &str = "\
Example:
 chatctl export team.zip
 chatctl export everything.zip --include-private
 chatctl export march.zip --from bob --after 2027-03-01 --before 2027-04-01 --include-private --include-deleted

The zip is in Slack's export format, with the files. It holds the public channels and your own
conversations. Every export is recorded in the audit log. To be able to restore the cluster, use
`chatctl backup` instead.";

pub(super) const PERSONAL_HELP: &str = "\
Example:
 chatctl account export my-data.zip

The zip is in Slack's export format, with the files. It holds your profile, your direct messages,
group DMs and private channels, and your own messages in public channels.";

#[derive(Args, Debug)]
pub(crate) struct ExportArgs {
    #[command(flatten)]
    destination: Destination,
    /// Include other people's private channels, group DMs and direct messages
    #[arg(long)]
    include_private: bool,
    /// Add what a legal hold keeps, and deleted channels in their undo period
    #[arg(long)]
    include_deleted: bool,
    /// Only messages from this user; can be repeated
    #[arg(long, value_name = "USER")]
    from: Vec<Name>,
    /// Only messages in this channel; can be repeated
    #[arg(long, value_name = "NAME")]
    channel: Vec<ChannelName>,
    /// Only messages sent on or after this date or time
    #[arg(long, value_name = "DATE", value_parser = parse_time)]
    after: Option<String>,
    /// Only messages sent before this date or time
    #[arg(long, value_name = "DATE", value_parser = parse_time)]
    before: Option<String>,
}

#[derive(Args, Debug)]
pub(crate) struct Destination {
    /// The zip file to write, or - for standard output
    file: PathBuf,
    /// Replace an existing file, once the export is complete
    #[arg(long)]
    force: bool,
}

/// The size of an export.
struct Summary {
    /// The number of verified entries, unless it went to a stream.
    entries: Option<usize>,
    bytes: u64,
    is_incomplete: bool,
}

pub(super) async fn team(app: &App, args: ExportArgs) -> Result<(), ClientError> {
    let options = ExportOptions {
        private: args.include_private,
        from: args.from.into_iter().map(|name| name.0).collect(),
        channels: args.channel.into_iter().map(|name| name.0).collect(),
        after: args.after,
        before: args.before,
        include_deleted: args.include_deleted,
    };
    save(app, &args.destination, Some(&options)).await
}

pub(super) async fn personal(app: &App, destination: Destination) -> Result<(), ClientError> {
    save(app, &destination, None).await
}

/// Saves a team export with these options, or for `None` a personal one.
async fn save(
    app: &App,
    destination: &Destination,
    options: Option<&ExportOptions>,
) -> Result<(), ClientError> {
    let path = destination.file.as_path();
    let client = app.client()?;
    let mut sink = Sink::open(path)?;
    if !destination.force && sink.partial_path().is_some() && path.symlink_metadata().is_ok() {
        let message =
            format!("{} already exists: choose another name, or add --force", path.display());
        return Err(ClientError::usage(message));
    }
    let open = async || match options {
        Some(options) => client.export_selected(options).await,
        None => client.export_personal().await,
    };
    let Summary { entries, bytes, is_incomplete } =
        sink.download(app, "export", ATTEMPTS_MAX, open, receive).await?;
    let saved = sink.commit(is_incomplete.then_some("incomplete"))?;
    if is_incomplete {
        return Err(ClientError::Found {
            finding: Finding::Damaged,
            message: "the export is incomplete: the server cannot read what unreadable.json lists"
                .to_owned(),
            hint: Some(format!(
                "it is {}; exports are complete again once that content is repaired or deleted",
                saved.place()
            )),
        });
    }
    let (shown, size) = (path.display().to_string(), format_size(bytes));
    let text = match entries {
        Some(entries) => format!("{shown}: verified export, {entries} entries, {size}"),
        None => format!("{shown}: complete export, {size}"),
    };
    saved.report(app, &json!({"file": shown, "entries": entries, "bytes": bytes}), &text)
}

/// Writes the download to the sink and verifies it. The inner error means that the export can be retried.
async fn receive(
    app: &App,
    mut download: Download,
    sink: &mut Sink,
) -> Result<Result<Summary, String>, ClientError> {
    let progress = progress(app);
    let (mut bytes, mut tail) = (0, Vec::new());
    loop {
        match download.next().await {
            Ok(Some(chunk)) => {
                sink.write(chunk.as_ref())?;
                tail.extend_from_slice(chunk.as_ref());
                tail.drain(..tail.len().saturating_sub(END_BYTES + INCOMPLETE_COMMENT.len()));
                bytes += chunk.as_ref().len() as u64;
                progress.set_message(format!("downloading: {}", format_size(bytes)));
            }
            Ok(None) => break,
            Err(reason) => return Ok(Err(reason)),
        }
    }
    progress.set_message(format!("verifying {}", format_size(bytes)));
    let uncommented = tail.strip_suffix(INCOMPLETE_COMMENT.as_bytes());
    let summary = Summary { entries: None, bytes, is_incomplete: uncommented.is_some() };
    let Some(path) = sink.partial_path().map(Path::to_owned) else {
        let end = uncommented.unwrap_or(&tail).last_chunk::<END_BYTES>();
        let is_whole = end.is_some_and(|end| end.starts_with(END_SIGNATURE));
        return Ok(if is_whole { Ok(summary) } else { Err("the zip has no end".to_owned()) });
    };
    let verified = spawn_blocking(move || verify(&path)).await;
    let entries = verified.unwrap_or_else(|panic| Err(io::Error::from(panic).into()));
    Ok(entries
        .map(|entries| Summary { entries: Some(entries), ..summary })
        .map_err(|error| format!("the zip is invalid: {error}")))
}

/// Checks the checksum of every entry, and returns their number.
fn verify(path: &Path) -> ZipResult<usize> {
    let mut zip = ZipArchive::new(BufReader::new(File::open(path)?))?;
    for index in 0..zip.len() {
        io::copy(&mut zip.by_index(index)?, &mut io::sink())?;
    }
    // An attachment may be a zip too, and a reader finds its directory in a download that ends after it.
    if zip.offset() != 0 {
        return Err(io::Error::from(io::ErrorKind::UnexpectedEof).into());
    }
    Ok(zip.len())
}

/// Returns a progress line that is cleared when it is dropped. The total size is not known in advance.
fn progress(app: &App) -> ProgressBar {
    if !app.output.shows_progress() {
        return ProgressBar::hidden();
    }
    let style = ProgressStyle::with_template("{spinner} {msg}, {elapsed}");
    ProgressBar::new_spinner()
        .with_style(style.unwrap_or_else(|_template| ProgressStyle::default_spinner()))
}

#[cfg(test)]
mod tests {
    use std::io::{Cursor, Write as _};

    use zip::{CompressionMethod, ZipWriter, write::SimpleFileOptions};

    use super::*;

    fn zip_of(content: &[u8]) -> Vec<u8> {
        let mut zip = ZipWriter::new(Cursor::new(Vec::new()));
        let stored = SimpleFileOptions::DEFAULT.compression_method(CompressionMethod::Stored);
        zip.start_file("entry", stored).unwrap();
        zip.write_all(content).unwrap();
        zip.finish().unwrap().into_inner()
    }

    #[test]
    fn a_truncated_or_corrupt_zip_fails_verification() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let verified = |bytes: &[u8]| {
            std::fs::write(file.path(), bytes).unwrap();
            verify(file.path()).ok()
        };
        let mut zip = zip_of(&zip_of(b"an attachment that is a zip"));
        assert_eq!(verified(&zip), Some(1));
        for length in 0..zip.len() {
            assert_eq!(verified(&zip[..length]), None, "{length} bytes");
        }
        zip[80] ^= 1;
        assert_eq!(verified(&zip), None);
    }
}
