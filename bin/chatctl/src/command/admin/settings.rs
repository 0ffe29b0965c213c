//! `admin settings`: shows or changes the team settings.

use clap::Args;
use serde::Serialize;
use serde_json::json;

use super::{
    undo::{format_period, note_pending},
    without_nulls,
};
use crate::{
    ClientError, Registration, TeamSettings,
    app::App,
    args::{RetentionPeriod, Switch, whole_seconds},
    output::{format_retention, format_seconds, visible_line},
};

// The field names are the request's JSON keys.
#[derive(Args, Debug, Default, Serialize)]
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
    /// Period in which deleting a channel or shortening a retention can be undone: 0 to 90d, 7d by default
    #[arg(long, value_name = "TIME", value_parser = seconds_or_zero)]
    undo_within: Option<u64>,
    /// Send push notifications to phones and closed browsers
    #[arg(long, value_name = "SWITCH")]
    push: Option<Switch>,
    /// Include the message's text in push notifications
    #[arg(long, value_name = "SWITCH")]
    push_text: Option<Switch>,
    /// Send e-mail; a restore turns it off, and mails wait while it is off
    #[arg(long, value_name = "SWITCH")]
    email: Option<Switch>,
    /// Include the message's text in e-mail notifications
    #[arg(long, value_name = "SWITCH")]
    email_text: Option<Switch>,
    /// Require two-factor authentication; turning it on logs out everyone who has not set it up
    #[arg(long = "require-2fa", value_name = "SWITCH")]
    require_second_factor: Option<Switch>,
    /// Allow logins with a password; when off, members and admins must use single sign-on
    #[arg(long, value_name = "SWITCH")]
    password_login: Option<Switch>,
    /// Create an account for anyone who signs in at the single sign-on provider
    #[arg(long, value_name = "SWITCH")]
    sso_signup: Option<Switch>,
    /// Limit --sso-signup to this group at the provider; an empty name removes the limit
    #[arg(long, value_name = "NAME")]
    sso_group: Option<String>,
    /// Show previews of links in public channels, or in all conversations; the leader visits those links
    #[arg(long, value_name = "WHERE", value_parser = ["off", "public", "all"])]
    link_previews: Option<String>,
    /// The link that the call button posts, with {room} for a random name; an empty URL removes the button
    #[arg(long, value_name = "URL")]
    call_url: Option<String>,
    /// Let web clients keep recent messages on their devices, so that they open without a network
    #[arg(long = "snapshots", value_name = "SWITCH")]
    device_snapshots: Option<Switch>,
    /// Do not ask before a change that locks people out
    #[arg(long)]
    #[serde(skip)]
    yes: bool,
}

fn seconds_or_zero(text: &str) -> Result<u64, String> {
    if text == "0" { Ok(0) } else { whole_seconds(text) }
}

pub(super) const HELP: &str = "\
Example:
  chatctl admin settings
  chatctl admin settings --name 'Acme Inc.'
  chatctl admin settings --registration closed
  chatctl admin settings --erase-within 12h
  chatctl admin settings --undo-within 30d --retention 365d
  chatctl admin settings --push on --require-2fa on
  chatctl admin settings --link-previews public --call-url 'https://meet.example.org/{room}'
  chatctl admin settings --sso-signup on --sso-group staff --password-login off

A shorter --erase-within causes more checkpoints, and so more disk writes, while messages are being
deleted. Backups and offline nodes keep their copies.";

pub(super) async fn settings(app: &App, args: &SettingsArgs) -> Result<(), ClientError> {
    let (client, change) = (app.client()?, without_nulls(json!(args)));
    let is_query = change.is_empty();
    super::lockout::warn(app, &change, args.yes).await?;
    let current = if is_query {
        client.team_settings().await?
    } else {
        client.change_team_settings(change.into()).await?
    };
    if !is_query && !app.output.confirms() {
        return Ok(());
    }
    app.output.item(&current, &text(&current))?;
    if let Some(notice) = current.notice.filter(|_| !app.output.is_json()) {
        app.output.note(&format!("note: {}", visible_line(&notice)));
    }
    if args.undo_within.is_some() {
        note_pending(app, "undo_within", None).await;
    }
    if args.retention.as_ref().is_some_and(RetentionPeriod::may_delete) {
        note_pending(app, "retention", None).await;
    }
    Ok(())
}

/// Lists the settings under the names of their flags, without those that the node did not send.
fn text(settings: &TeamSettings) -> String {
    let TeamSettings { registration, erase_within, .. } = *settings;
    let switch = |is_on: bool| Some(if is_on { "on" } else { "off" }.to_owned());
    let rows = [
        ("registration", Some(registration.to_string())),
        ("erase-within", Some(format_seconds(erase_within))),
        ("retention", Some(format_retention(settings.retention))),
        ("undo-within", Some(format_period(settings.undo_within))),
        (
            "legal-hold",
            settings.legal_hold.then(|| "on, so nothing expires or is erased".to_owned()),
        ),
        ("name", Some(visible_line(&settings.name))),
        ("push", switch(settings.push)),
        ("push-text", switch(settings.push_text)),
        ("email", settings.email.and_then(switch)),
        ("email-text", settings.email_text.and_then(switch)),
        ("require-2fa", switch(settings.require_second_factor)),
        ("password-login", switch(settings.password_login)),
        ("sso-signup", switch(settings.sso_signup)),
        ("sso-group", settings.sso_group.as_deref().map(visible_line)),
        ("link-previews", Some(visible_line(&settings.link_previews))),
        ("call-url", Some(&*settings.call_url).filter(|it| !it.is_empty()).map(visible_line)),
        ("snapshots", switch(settings.device_snapshots)),
    ];
    let lines = rows.into_iter().filter_map(|(flag, value)| Some(format!("{flag:16}{}", value?)));
    lines.collect::<Vec<_>>().join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Registration;

    #[test]
    fn only_the_given_settings_are_changed() {
        let retention = "1d".parse().ok();
        let args = SettingsArgs {
            registration: Some(Registration::Closed),
            retention,
            push: Some(Switch::Off),
            ..SettingsArgs::default()
        };
        assert_eq!(
            json!(without_nulls(json!(args))),
            json!({"registration": "closed", "retention": "86400", "push": false})
        );
    }

    #[test]
    fn settings_are_shown_in_their_input_format() {
        assert_eq!(whole_seconds(&format_seconds(694_861)), Ok(694_861));
        let settings = json!({
            "name": "Acme", "registration": "invite", "erase_within": 5400, "retention": 86_400, "undo_within": 0, "push": true,
            "push_text": true, "require_second_factor": false, "password_login": false, "sso_signup": false,
            "link_previews": "off", "call_url": "", "device_snapshots": true,
        });
        let text = text(&serde_json::from_value(settings).unwrap());
        assert!(
            text.starts_with(
                "registration    invite\nerase-within    1 hour 30 minutes\nretention       1 day\n"
            ),
            "{text}"
        );
        assert!(
            text.contains("\npassword-login  off\n")
                && !text.contains("email")
                && !text.contains("call-url"),
            "{text}"
        );
    }
}
