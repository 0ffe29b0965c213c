//! `admin files`: attachment limits and storage usage.

use clap::Args;
use serde_json::json;

use super::without_nulls;
use crate::{
    ClientError, FileQuota,
    app::App,
    args::{RetentionPeriod, size},
    output::{format_retention, format_size, visible_line},
};

#[derive(Args, Debug)]
pub(crate) struct FilesArgs {
    /// Maximum size of one file, up to 1GiB
    #[arg(long, value_name = "SIZE", value_parser = size)]
    each: Option<u64>,
    /// Storage quota for all files, up to 4TiB
    #[arg(long, value_name = "SIZE", value_parser = size)]
    all: Option<u64>,
    /// File retention, even if the messages are kept longer: 5s to 36500d, or forever
    #[arg(long, value_name = "TIME")]
    retention: Option<RetentionPeriod>,
}

/// Applies any changes and shows the attachment quota and usage.
pub(super) async fn quota(app: &App, args: &FilesArgs) -> Result<(), ClientError> {
    let FilesArgs { each, all, retention } = args;
    let change =
        without_nulls(json!({"file_bytes": each, "all_bytes": all, "retention": retention}));
    let (client, is_query) = (app.client()?, change.is_empty());
    let quota = if is_query {
        client.file_quota().await?
    } else {
        client.change_file_quota(change.into()).await?
    };
    if let Some(node) = quota.node_lacking_space.filter(|_| all.is_some()) {
        app.output.note(&format!(
            "warning: node {node} lacks the disk space for {} of files; enlarge its disk, or uploads fail when it \
             is full",
            format_size(quota.all_bytes)
        ));
    }
    if !is_query && !app.output.confirms() {
        return Ok(());
    }
    app.output.item(&quota, &quota_text(&quota))?;
    if let Some(warning) = quota.warning.filter(|_| !app.output.is_json()) {
        app.output.note(&format!("note: {}", visible_line(&warning)));
    }
    if retention.as_ref().is_some_and(RetentionPeriod::may_delete) {
        super::undo::note_pending(app, "file_retention", None).await;
    }
    Ok(())
}

fn quota_text(quota: &FileQuota) -> String {
    let FileQuota { file_bytes, all_bytes, files, bytes, retention, largest, .. } = quota;
    let [each, all, bytes] = [*file_bytes, *all_bytes, *bytes].map(format_size);
    let retention = format_retention(*retention);
    let mut text = format!(
        "in use     {files} files, {bytes} of {all}\neach       {each}\nretention  {retention}"
    );
    for file in largest {
        let name = file.name.as_deref().map_or_else(|| "(no access)".to_owned(), visible_line);
        let size = format_size(file.bytes);
        text.push_str(&format!("\n{size:>10} {} {name}", visible_line(&file.user)));
    }
    text
}
