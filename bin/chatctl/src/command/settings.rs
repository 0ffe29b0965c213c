//! `admin settings`: arguments and output.

use std::time::Duration;

use clap::Args;
use jiff::SignedDuration;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::app::App;
use crate::{
    ClientError, Registration, Settings,
    args::{RetentionPeriod, long_time},
    client::given,
    output::visible_line,
};

// The field names are the request's JSON keys.
#[derive(Args, Debug, Serialize)]
pub(crate) struct SettingsArgs {
    /// Registration: for everyone (open), for people with an invite, or for no one (closed)
    #[arg(long, value_name = "WHO")]
    registration: Option<Registration>,
    /// Deadline for erasing deleted messages from every node's disk: 5s to 365d
    #[arg(long, value_name = "TIME", value_parser = long_time)]
    erase_within: Option<u64>,
    /// Message retention, unless a channel overrides it: 5s to 36500d, or forever
    #[arg(long, value_name = "TIME")]
    retention: Option<RetentionPeriod>,
}

pub(super) const SETTINGS_HELP: &str = "\
Example:
 chatctl admin settings
 chatctl admin settings --registration closed
 chatctl admin settings --erase-within 12h
 chatctl admin settings --retention 365d

A shorter --erase-within causes more checkpoints, and so more disk writes, while messages are being
deleted. Backups and offline nodes keep their copies.";

/// The settings as a node returns them.
#[derive(Debug, Deserialize, Serialize)]
pub(super) struct SettingsResponse {
    #[serde(flatten)]
    settings: Settings,
    /// The node's warning about possibly unintended effects of the settings.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) notice: Option<String>,
    /// Message retention in seconds; `None` means forever.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    retention: Option<u64>,
}

pub(super) async fn settings(app: &App, args: &SettingsArgs) -> Result<(), ClientError> {
    let (client, change) = (app.client()?, given(json!(args)));
    let is_asked = change.is_empty();
    let reported: SettingsResponse =
        if is_asked { client.settings_as().await? } else { client.change_settings(change).await? };
    if !is_asked && !app.output.confirms() {
        return Ok(());
    }
    app.output.item(&reported, &text(&reported.settings, reported.retention))?;
    if let Some(notice) = reported.notice.filter(|_| !app.output.is_json()) {
        app.output.note(&format!("note: {}", visible_line(&notice)));
    }
    Ok(())
}

fn time(seconds: u64) -> String {
    let time = SignedDuration::try_from(Duration::from_secs(seconds));
    format!("{:#}", time.unwrap_or(SignedDuration::MAX))
}

/// Formats a retention period, in days if it is a whole number of them.
pub(super) fn format_retention(retention_s: Option<u64>) -> String {
    match retention_s {
        None => "forever".to_owned(),
        Some(seconds) if seconds % 86_400 == 0 => format!("{}d", seconds / 86_400),
        Some(seconds) => time(seconds),
    }
}

fn text(settings: &Settings, retention: Option<u64>) -> String {
    let Settings { registration, erase_within } = settings;
    let (within, kept) = (time(*erase_within), format_retention(retention));
    format!("registration  {registration}\nerase-within  {within}\nretention     {kept}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_given_settings_are_changed() {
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
    fn settings_are_shown_in_their_input_format() {
        let settings = Settings { registration: Registration::Invite, erase_within: 5400 };
        let shown = "registration  invite\nerase-within  1h 30m\nretention     ";
        assert_eq!(text(&settings, None), format!("{shown}forever"));
        assert_eq!(text(&settings, Some(86_400)), format!("{shown}1d"));
    }
}
