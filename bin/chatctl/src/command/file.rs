//! Attachments: `send --file`, `file get` and `admin files`.

use std::{
    fs::{self, File, OpenOptions},
    io::{self, Write},
    os::unix::fs::FileTypeExt as _,
    path::{Path, PathBuf},
};

use clap::Args;
use indicatif::{HumanBytes, ProgressBar, ProgressStyle};
use serde_json::json;
use uuid::Uuid;

use super::{app::App, settings::format_retention};
use crate::{
    Attachment, Client, ClientError, FileBytes,
    args::{RetentionPeriod, size},
    client::given,
    file_contents::FileContents,
    output::visible_line,
    types::FileQuota,
};

#[derive(Args, Debug)]
pub(crate) struct FilesArgs {
    /// Maximum size of one file, up to 100MiB
    #[arg(long, value_name = "SIZE", value_parser = size)]
    each: Option<u64>,
    /// Storage quota for all files, up to 50GiB
    #[arg(long, value_name = "SIZE", value_parser = size)]
    all: Option<u64>,
    /// File retention, even if the messages are kept longer: 5s to 36500d, or forever
    #[arg(long, value_name = "TIME")]
    retention: Option<RetentionPeriod>,
}

/// Maximum download attempts, each on the next node.
const ATTEMPTS_MAX: usize = 5;
/// Media types by file extension. Anything else is sent as `application/octet-stream`.
const TYPES: [(&str, &str); 9] = [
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

/// Uploads a message's attachments and returns their ids.
pub(super) async fn upload(
    app: &App,
    paths: &[PathBuf],
    message: Uuid,
) -> Result<Vec<u64>, ClientError> {
    // Open all files first, so that a wrong path fails before any upload.
    let opened = paths.iter().map(|path| open(path)).collect::<Result<Vec<_>, _>>()?;
    let mut files = Vec::new();
    for ((path, file), number) in paths.iter().zip(&opened).zip(1..) {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        let end = path.extension().unwrap_or_default().to_string_lossy().to_lowercase();
        let kind = TYPES.iter().find(|(known, _)| *known == end);
        let kind = kind.map_or("application/octet-stream", |(_, kind)| *kind);
        let contents = FileContents::read(file).map_err(|source| read_error(path, source))?;
        if contents.has_location() {
            let path = visible_line(&path.display().to_string());
            app.output.note(&format!(
                "warning: {path} contains a GPS position, and is uploaded unchanged \
                 (`exiftool '-gps*=' FILE` removes it)"
            ));
        }
        let progress = progress(app, &name, contents.size());
        let id = Client::file_request_id(message, number);
        let report = |sent| progress.set_position(sent);
        let sent = app.client()?.upload_contents(&contents, (&name, kind), id, report);
        files.push(sent.await.map_err(|error| about(path, error))?.id);
        progress.finish_and_clear();
    }
    Ok(files)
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
pub(super) async fn get(app: &App, id: u64, path: Option<&Path>) -> Result<(), ClientError> {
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
    app.output.done(&object, &format!("{}: {}", visible_line(&shown), HumanBytes(done)))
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
    let all = download.bytes;
    let progress = progress(app, shown, all.unwrap_or(0));
    let (mut done, mut reasons) = (0, Vec::new());
    loop {
        match download.next().await {
            Ok(Some(bytes)) => {
                out.write_all(bytes.as_ref()).map_err(failed)?;
                done += bytes.as_ref().len() as u64;
                progress.set_position(done);
            }
            Ok(None) if all.is_none_or(|all| done >= all) => break,
            ended => {
                reasons
                    .push(ended.err().unwrap_or_else(|| "the download was truncated".to_owned()));
                if reasons.len() == ATTEMPTS_MAX {
                    return Err(ClientError::Unavailable { detail: reasons.join("; ") });
                }
                client.pass_over_preferred();
                download = client.file(id, done).await?;
            }
        }
    }
    out.flush().map_err(failed)?;
    progress.finish_and_clear();
    Ok(done)
}

/// Applies any changes and shows the attachment quota and usage.
pub(super) async fn quota(app: &App, args: &FilesArgs) -> Result<(), ClientError> {
    let FilesArgs { each, all, retention } = args;
    let change = given(json!({"file_bytes": each, "all_bytes": all, "retention": retention}));
    let is_asked = change.is_empty();
    let quota = app.client()?.file_quota(change).await?;
    if !is_asked && !app.output.confirms() {
        return Ok(());
    }
    app.output.item(&quota, &quota_text(&quota))?;
    if let Some(warning) = quota.warning.filter(|_| !app.output.is_json()) {
        app.output.note(&format!("note: {}", visible_line(&warning)));
    }
    Ok(())
}

fn quota_text(quota: &FileQuota) -> String {
    let FileQuota { file_bytes, all_bytes, files, bytes, retention, largest, .. } = quota;
    let [each, all, bytes] = [*file_bytes, *all_bytes, *bytes].map(HumanBytes);
    let kept = format_retention(*retention);
    let mut text =
        format!("in use     {files} files, {bytes} of {all}\neach       {each}\nretention  {kept}");
    for file in largest {
        let name = file.name.as_deref().map_or_else(|| "(no access)".to_owned(), visible_line);
        let size = HumanBytes(file.bytes).to_string();
        text.push_str(&format!("\n{size:>10} {} {name}", visible_line(&file.user)));
    }
    text
}

/// Sanitizes an untrusted file name: no path traversal, hidden files or control characters.
fn safe_file_name(id: u64, reported: Option<&str>) -> PathBuf {
    let name = reported.and_then(|name| name.rsplit(['/', '\\']).next()).unwrap_or_default();
    let name = visible_line(name).replace('\\', "_");
    let name = name.trim_start_matches(['.', '-', ' ']);
    if name.is_empty() { format!("file-{id}").into() } else { name.into() }
}

fn create(path: &Path) -> Result<File, ClientError> {
    let made = OpenOptions::new().write(true).create_new(true).open(path);
    made.map_err(|source| {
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
    let style = ProgressStyle::with_template("{msg} {bar:30} {bytes}/{total_bytes}, {eta}")
        .unwrap_or_else(|_template| ProgressStyle::default_bar());
    ProgressBar::new(bytes).with_style(style).with_message(visible_line(name))
}

/// Prefixes a rejection with the file's path.
pub(super) fn about(path: &Path, error: ClientError) -> ClientError {
    let ClientError::Refused { status, code, message, hint } = error else { return error };
    let message = if status == 401 { message } else { format!("{}: {message}", path.display()) };
    ClientError::Refused { status, code, message, hint }
}

/// Formats a message's attachments for display.
pub(crate) fn listed(files: &[Attachment]) -> String {
    let one = |file: &Attachment| {
        format!(" [file {}: {}, {}]", file.id, visible_line(&file.name), HumanBytes(file.bytes))
    };
    files.iter().map(one).collect()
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
