//! `admin audit`: the audit log.

use clap::Args;

use crate::{
    Audited, ClientError,
    app::{App, Pagination},
    output::visible_line,
};

#[derive(Args, Debug)]
pub(crate) struct AuditArgs {
    /// Maximum number of entries
    #[arg(long, value_name = "N", default_value = "50", value_parser = clap::value_parser!(u64).range(1..))]
    limit: u64,
    /// Show entries older than this id
    #[arg(long, value_name = "ID")]
    after: Option<u64>,
}

pub(super) async fn list(app: &App, args: AuditArgs) -> Result<(), ClientError> {
    let AuditArgs { limit, after } = args;
    let pagination = Pagination { limit, after: after.map(|id| id.to_string()) };
    let client = app.client()?;
    let fetch = async |before: Option<&str>, limit| client.audit_log(before, limit).await;
    app.list(pagination, fetch, |entry| line(app, entry)).await
}

fn line(app: &App, entry: &Audited) -> String {
    let details = entry.more.iter().map(|(key, value)| {
        let value = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
        format!(" {key}={}", visible_line(&value))
    });
    // No username contains parentheses.
    let by = match entry.by.as_str() {
        "" if entry.act.contains("backup") => "(scheduled)",
        "" if entry.act == "remove_second_factor" => "(rescue-code)",
        "" if entry.act.starts_with("offsite_") || entry.act == "rescue" => "(host)",
        "" if entry.act == "sso_refused" => "(provider)",
        "" => "(automatic)",
        name => name,
    };
    let (time, by) = (app.output.time(&entry.time), visible_line(by));
    let details: String = details.collect();
    format!("{time} {by} {}{details} (entry {})", visible_line(&entry.act), entry.id)
}
