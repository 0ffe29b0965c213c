//! `admin settings`: shows or changes the team settings.

use clap::Args;
use serde::Serialize;
use serde_json::json;

use super::without_nulls;
use crate::{
    ClientError, Registration, Settings,
    app::App,
    args::{RetentionPeriod, whole_seconds},
    output::{format_retention, format_seconds, visible_line},
};

// The field names are the request's JSON keys.
#[derive(Args, Debug, Serialize)]
pub(crate) struct SettingsArgs {
    /// The team's name; an empty name resets it to the cluster's
    #[arg(long, value_name = "NAME")]
    name: Option<String>,
    /// Registration: for everyone (open), for people with an invite, or for no one (closed)
    #[arg(long, value_name = "WHO")]
    registration: Option<Registration>,
    /// Deadline for erasing deleted messages from every node's disk: 5s to 365d
    #[arg(long, value_name = "TIME", value_parser = whole_seconds)]
    erase_within: Option<u64>,
    /// Message retention, unless a channel overrides it: 5s to 36500d, or forever
    #[arg(long, value_name = "TIME")]
    retention: Option<RetentionPeriod>,
}

pub(super) const HELP: &str = "\
Example:
 chatctl admin settings
 chatctl admin settings --name 'Acme Inc.'
 chatctl admin settings --registration closed
 chatctl admin settings --erase-within 12h
 chatctl admin settings --retention 365d

A shorter --erase-within causes more checkpoints, and so more disk writes, while messages are being
deleted. Backups and offline nodes keep their copies.";

pub(super) async fn settings(app: &App, args: &SettingsArgs) -> Result<(), ClientError> {
    let (client, change) = (app.client()?, without_nulls(json!(args)));
    let is_query = change.is_empty();
    let current = if is_query {
        client.team_settings().await?
    } else {
        client.change_team_settings(change.into()).await?
    };
    if !is_query && !app.output.confirms() {
        return Ok(());
    }
    let name =
        current.name.as_deref().map(|name| format!("\nname          {}", visible_line(name)));
    app.output
        .item(&current, &(text(&current.basic, current.retention) + &name.unwrap_or_default()))?;
    if let Some(notice) = current.notice.filter(|_| !app.output.is_json()) {
        app.output.note(&format!("note: {}", visible_line(&notice)));
    }
    Ok(())
}

fn text(settings: &Settings, retention: Option<u64>) -> String {
    let Settings { registration, erase_within } = settings;
    let (within, retention) = (format_seconds(*erase_within), format_retention(retention));
    format!("registration  {registration}\nerase-within  {within}\nretention     {retention}")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Registration;

    #[test]
    fn only_the_given_settings_are_changed() {
        let retention = "1d".parse().ok();
        let args = SettingsArgs {
            name: None,
            registration: Some(Registration::Closed),
            erase_within: None,
            retention,
        };
        assert_eq!(
            json!(without_nulls(json!(args))),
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
