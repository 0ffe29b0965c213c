//! `admin audit`: the audit log.

use clap::Args;

use super::offboarding::counted;
use crate::{
    Audited, ClientError,
    app::{App, Pagination},
    output::{format_seconds, visible_line},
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
    let meaning = meaning(entry).map(|it| format!(": {it}")).unwrap_or_default();
    format!("{time} {by} {}{details}{meaning} (entry {})", visible_line(&entry.act), entry.id)
}

/// Explains an entry whose names do not say what happened.
fn meaning(entry: &Audited) -> Option<String> {
    let detail = |key| entry.more.get(key);
    let text = match entry.act.as_str() {
        "legal_hold" if detail("enabled")? == false => {
            "asked to end the hold after the undo period"
        }
        "delete_account" => "asked to delete the account after the undo period",
        "readmit" => "ended the suspension",
        "reset" => "created a link that resets the password",
        "usergroup_bot" => "changed which bot may edit the user group",
        "offboard" => {
            return Some(format!("transferred {}", counted(detail("count")?.as_u64()?, "bot")));
        }
        _ => {
            let seconds = ["retention", "undo_within", "erase_within"].into_iter().find_map(detail);
            return seconds?.as_u64().map(format_seconds);
        }
    };
    Some(text.to_owned())
}
