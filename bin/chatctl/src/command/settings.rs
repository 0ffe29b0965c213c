//! `admin settings`: its flags, what a node tells, and how that is shown.

use std::time::Duration;

use clap::Args;
use jiff::SignedDuration;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::app::App;
use crate::{
    ClientError, Registration, Settings,
    args::{KeepTime, long_time},
    client::given,
    output::visible_line,
};

// The fields are named as the keys of the request.
#[derive(Args, Debug, Serialize)]
pub(crate) struct SettingsArgs {
    /// Registration: for everyone (open), for people with an invite, or for no one (closed)
    #[arg(long, value_name = "WHO")]
    registration: Option<Registration>,
    /// How soon the text of a deleted message is gone from all files of all nodes, at the latest: 5s to 365d
    #[arg(long, value_name = "TIME", value_parser = long_time)]
    erase_within: Option<u64>,
    /// How long messages are kept where a channel says nothing else: 5s to 36500d, or forever
    #[arg(long, value_name = "TIME")]
    retention: Option<KeepTime>,
}

pub(super) const SETTINGS_HELP: &str = "\
Example:
  chatctl admin settings
  chatctl admin settings --registration closed
  chatctl admin settings --erase-within 12h
  chatctl admin settings --retention 365d

Erasing sooner means more checkpoints, and so more writing, while messages are deleted. Backups and the
disks of nodes that are away keep what they have.";

/// Settings as a node tells them.
#[derive(Debug, Deserialize, Serialize)]
pub(super) struct ToldSettings {
    #[serde(flatten)]
    settings: Settings,
    /// A warning from the node about consequences of the settings that may not be meant.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) notice: Option<String>,
    /// For so many seconds messages are kept; none for ever.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    retention: Option<u64>,
}

pub(super) async fn settings(app: &App, args: &SettingsArgs) -> Result<(), ClientError> {
    let (client, change) = (app.client()?, given(json!(args)));
    let is_asked = change.is_empty();
    let told: ToldSettings =
        if is_asked { client.settings_as().await? } else { client.change_settings(change).await? };
    if !is_asked && !app.output.confirms() {
        return Ok(());
    }
    app.output.item(&told, &text(&told.settings, told.retention))?;
    if let Some(notice) = told.notice.filter(|_| !app.output.is_json()) {
        app.output.note(&format!("note: {}", visible_line(&notice)));
    }
    Ok(())
}

fn time(seconds: u64) -> String {
    let time = SignedDuration::try_from(Duration::from_secs(seconds));
    format!("{:#}", time.unwrap_or(SignedDuration::MAX))
}

/// How long messages are kept, in whole days where that says it.
pub(super) fn kept_for(retention_s: Option<u64>) -> String {
    match retention_s {
        None => "forever".to_owned(),
        Some(seconds) if seconds % 86_400 == 0 => format!("{}d", seconds / 86_400),
        Some(seconds) => time(seconds),
    }
}

fn text(settings: &Settings, retention: Option<u64>) -> String {
    let Settings { registration, erase_within } = settings;
    let (within, kept) = (time(*erase_within), kept_for(retention));
    format!("registration  {registration}\nerase-within  {within}\nretention     {kept}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_is_said_is_changed() {
        let retention = "1d".parse().ok();
        let args = SettingsArgs {
            registration: Some(Registration::Closed),
            erase_within: None,
            retention,
        };
        assert_eq!(
            json!(given(json!(args))),
            json!({"registration": "closed", "retention": "86400"})
        );
    }

    #[test]
    fn settings_are_shown_as_they_are_given() {
        let settings = Settings { registration: Registration::Invite, erase_within: 5400 };
        let shown = "registration  invite\nerase-within  1h 30m\nretention     ";
        assert_eq!(text(&settings, None), format!("{shown}forever"));
        assert_eq!(text(&settings, Some(86_400)), format!("{shown}1d"));
    }
}
