//! Attachments: uploads for `send --file`, avatars and emoji, and downloads with `file get`.

mod gps;

use std::{
    fmt,
    fs::{self, File, OpenOptions},
    io::{self, Write},
    os::unix::fs::FileTypeExt as _,
    path::{Path, PathBuf},
};

use clap::Subcommand;
use indicatif::{ProgressBar, ProgressState, ProgressStyle};
use serde_json::json;
use uuid::Uuid;

use crate::{
    Client, ClientError, FileBytes, Finding, UploadSource,
    app::App,
    output::{format_size, visible_line},
};

#[derive(Debug, Subcommand)]
pub(crate) enum FileCommand {
    /// Download an attachment
    #[command(
        after_help = "Example:\n  chatctl file get 4711\n  chatctl file get 4711 plan.pdf\n  chatctl file get 4711 - | less"
    )]
    Get {
        /// File id, as shown with the message
        id: u64,
        /// Output path, or - for stdout; defaults to the file's name in the current directory
        path: Option<PathBuf>,
    },
}

/// Maximum download attempts, each on the next node.
const ATTEMPTS_MAX: usize = 5;
/// Media types by file extension. Anything else is sent as `application/octet-stream`.
const MEDIA_TYPES: [(&str, &str); 9] = [
    ("avif", "image/avif"),
    ("gif", "image/gif"),
    ("jpeg", "image/jpeg"),
    ("jpg", "image/jpeg"),
    ("pdf", "application/pdf"),
    ("png", "image/png"),
    ("txt", "text/plain"),
    ("webp", "image/webp"),
    ("zip", "application/zip"),
];

pub(super) async fn run(app: &App, command: FileCommand) -> Result<(), ClientError> {
    match command {
        FileCommand::Get { id, path } => get(app, id, path.as_deref()).await,
    }
}

/// Uploads a message's attachments and returns their ids. An image with a GPS position needs `keeps_location`.
pub(super) async fn upload(
    app: &App,
    paths: &[PathBuf],
    message: Uuid,
    keeps_location: bool,
) -> Result<Vec<u64>, ClientError> {
    // Open all files first, so that a wrong path fails before any upload.
    let opened = paths.iter().map(|path| open(path)).collect::<Result<Vec<_>, _>>()?;
    let mut files = Vec::new();
    for ((path, file), number) in paths.iter().zip(&opened).zip(1..) {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        let contents = UploadSource::open(file).map_err(|source| read_error(path, source))?;
        if !keeps_location && gps::has_location(contents.head()) {
            return Err(ClientError::usage_hint(
                format!("{} contains a GPS position, and was not uploaded", path.display()),
                "remove it with `exiftool '-gps*=' FILE`; to share it in a message, use `chatctl send \
                 --keep-location`",
            ));
        }
        let progress = progress(app, &name, contents.size());
        let id = Client::file_request_id(message, number);
        let report = |sent| progress.set_position(sent);
        let kind = chat::ImageFormat::of_content(contents.head())
            .map_or_else(|| media_type(path), chat::ImageFormat::kind);
        let sent = app.client()?.upload_source(&contents, (&name, kind), id, report);
        files.push(sent.await.map_err(|error| with_path(path, error))?.id);
        progress.finish_and_clear();
    }
    Ok(files)
}

/// Guesses a file's media type from its extension.
pub(super) fn media_type(path: &Path) -> &'static str {
    let extension = path.extension().unwrap_or_default().to_string_lossy().to_lowercase();
    let kind = MEDIA_TYPES.iter().find(|(known, _)| *known == extension);
    kind.map_or("application/octet-stream", |(_, kind)| *kind)
}

/// Uploads an image and passes its id to the callback. Discards the upload if that request is rejected.
pub(super) async fn upload_and_apply<T>(
    app: &App,
    path: &Path,
    apply: impl AsyncFn(u64) -> Result<T, ClientError>,
) -> Result<T, ClientError> {
    let client = app.client()?;
    let files = upload(app, &[path.to_path_buf()], client.synced_request_id().await, false).await?;
    let [id] = *files else { return Err(ClientError::usage("expected exactly one image")) };
    let done = apply(id).await;
    if matches!(done, Err(ClientError::Refused { .. })) {
        // Ignore a failure to discard it: an unused upload expires within a day anyway.
        let _ignored = client.drop_file(id).await;
    }
    done.map_err(|error| with_path(path, error))
}

fn read_error(path: &Path, source: io::Error) -> ClientError {
    ClientError::Io { action: format!("reading {}", path.display()), source }
}

fn open(path: &Path) -> Result<File, ClientError> {
    let failed = |source| read_error(path, source);
    let file = File::open(path).map_err(failed)?;
    let kind = file.metadata().map_err(failed)?.file_type();
    if kind.is_file() || kind.is_fifo() {
        return Ok(file);
    }
    Err(ClientError::usage_hint(
        format!("{} is not a regular file", path.display()),
        "to send a directory, archive it first: tar -czf DIR.tar.gz DIR",
    ))
}

/// Downloads a file to `path`, or to its original name. Never overwrites a file or leaves a partial one.
async fn get(app: &App, id: u64, path: Option<&Path>) -> Result<(), ClientError> {
    let client = app.client()?;
    let download = client.file(id, 0).await?;
    let path = path.map_or_else(|| safe_file_name(id, download.name.as_deref()), Path::to_path_buf);
    let shown = path.display().to_string();
    if path == Path::new("-") {
        return copy(app, id, download, &shown, io::stdout()).await.map(drop);
    }
    let copied = copy(app, id, download, &shown, create(&path)?).await;
    // The download error is more useful than a failure to clean up.
    let done = copied.inspect_err(|_| drop(fs::remove_file(&path)))?;
    let object = json!({"id": id.to_string(), "file": &shown, "bytes": done});
    app.output.done(&object, &format!("{}: {}", visible_line(&shown), format_size(done)))
}

/// Copies the download to `out`, resuming on another node after a failure. Returns its size.
async fn copy(
    app: &App,
    id: u64,
    mut download: FileBytes,
    shown: &str,
    mut out: impl Write,
) -> Result<u64, ClientError> {
    let client = app.client()?;
    let failed = |source| ClientError::Io { action: format!("writing {shown}"), source };
    let total = download.bytes;
    let progress = progress(app, shown, total.unwrap_or(0));
    let (mut done, mut resumed_at, mut reasons) = (0, 0, Vec::new());
    loop {
        match download.next().await {
            Ok(Some(bytes)) => {
                out.write_all(bytes.as_ref()).map_err(failed)?;
                done += bytes.as_ref().len() as u64;
                progress.set_position(done);
            }
            Ok(None) if total.is_none_or(|total| done >= total) => break,
            ended => {
                reasons
                    .push(ended.err().unwrap_or_else(|| "the download was truncated".to_owned()));
                if reasons.len() == ATTEMPTS_MAX && done == resumed_at {
                    return Err(stuck(id, done));
                } else if reasons.len() == ATTEMPTS_MAX {
                    return Err(ClientError::Unavailable { detail: reasons.join("; ") });
                }
                client.pass_over_preferred();
                resumed_at = done;
                download = client.file(id, done).await?;
            }
        }
    }
    out.flush().map_err(failed)?;
    progress.finish_and_clear();
    Ok(done)
}

/// The error for a download that the nodes accept, but do not continue.
fn stuck(id: u64, done: u64) -> ClientError {
    ClientError::Found {
        finding: Finding::Incomplete,
        message: format!("the nodes respond, but deliver only {done} bytes of file {id}"),
        hint: Some(
            "if this persists, the file is damaged on the server: ask its author to send it again"
                .to_owned(),
        ),
    }
}

/// Sanitizes an untrusted file name: no path traversal, hidden files or control characters.
fn safe_file_name(id: u64, reported: Option<&str>) -> PathBuf {
    let name = reported.and_then(|name| name.rsplit(['/', '\\']).next()).unwrap_or_default();
    let name = visible_line(name).replace('\\', "_");
    let name = name.trim_start_matches(['.', '-', ' ']);
    if name.is_empty() { format!("file-{id}").into() } else { name.into() }
}

fn create(path: &Path) -> Result<File, ClientError> {
    let created = OpenOptions::new().write(true).create_new(true).open(path);
    created.map_err(|source| {
        if source.kind() == io::ErrorKind::AlreadyExists {
            let message = format!("{} already exists", path.display());
            return ClientError::usage_hint(
                message,
                "specify another output path after the file id",
            );
        }
        ClientError::Io { action: format!("creating {}", path.display()), source }
    })
}

fn progress(app: &App, name: &str, bytes: u64) -> ProgressBar {
    if !app.output.shows_progress() {
        return ProgressBar::hidden();
    }
    let sizes = move |state: &ProgressState, out: &mut dyn fmt::Write| {
        write!(out, "{}/{}", format_size(state.pos()), format_size(bytes)).unwrap_or_default();
    };
    let style = ProgressStyle::with_template("{msg} {bar:30} {sizes}, {eta}")
        .unwrap_or_else(|_template| ProgressStyle::default_bar())
        .with_key("sizes", sizes);
    ProgressBar::new(bytes).with_style(style).with_message(visible_line(name))
}

/// Prefixes a rejection with the file's path.
fn with_path(path: &Path, error: ClientError) -> ClientError {
    let ClientError::Refused { status, code, message, hint } = error else { return error };
    let message = if status == 401 { message } else { format!("{}: {message}", path.display()) };
    ClientError::Refused { status, code, message, hint }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn untrusted_file_names_stay_in_the_current_directory() {
        for (reported, own) in [
            ("notes.txt", "notes.txt"),
            ("../../.ssh/authorized_keys", "authorized_keys"),
            ("C:\\a\\b.exe", "b.exe"),
            (".bashrc", "bashrc"),
            ("-rf", "rf"),
            ("a\x1b[2J\nb", "a_x1b[2J_nb"),
            ("..", "file-7"),
            ("", "file-7"),
        ] {
            assert_eq!(safe_file_name(7, Some(reported)), Path::new(own), "{reported:?}");
        }
        assert_eq!(safe_file_name(7, None), Path::new("file-7"));
    }
}
