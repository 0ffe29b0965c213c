//! Invites, roles, suspension, password resets, the audit log, profiles, preferences and group DMs.

use std::time::Duration;

use clap::Args;
use comfy_table::{Table, presets};
use jiff::Timestamp;
use serde_json::{Value, json};

use super::{
    account::{Notify, welcome},
    app::{App, Pagination},
    password,
    read::all_conversations,
};
use crate::{
    ClientError, Target,
    args::{ChannelName, Name, PasswordArgs, long_time},
    output::{columns, visible_line},
    types::Audited,
};

#[derive(Args, Debug)]
pub(crate) struct InviteArgs {
    /// Maximum number of uses (1 if omitted)
    #[arg(long, value_name = "N")]
    uses: Option<u32>,
    /// Time until the invite expires, such as 12h (7d if omitted)
    #[arg(long, value_name = "TIME", value_parser = long_time)]
    expires: Option<u64>,
    /// Add invited users to this channel; repeat for several channels
    #[arg(long, value_name = "NAME")]
    channel: Vec<ChannelName>,
    /// Revoke this invite instead of creating one
    #[arg(long, value_name = "ID", conflicts_with_all = ["uses", "expires", "channel"])]
    revoke: Option<u64>,
}

pub(super) async fn invite(app: &App, args: &InviteArgs) -> Result<(), ClientError> {
    let client = app.client()?;
    if let Some(id) = args.revoke {
        client.revoke_invite(id).await?;
        let text = format!("revoked invite {id}");
        return app.output.done(&json!({"id": id.to_string(), "revoked": true}), &text);
    }
    let channels: Vec<String> = args.channel.iter().map(|name| name.0.clone()).collect();
    let made = client.make_invite(args.uses, args.expires, &channels).await?;
    app.output.item(&made, &visible_line(made.link.as_deref().unwrap_or_default()))?;
    let people = if made.uses == 1 { "one person".into() } else { format!("{} people", made.uses) };
    app.output.note(&format!("valid for {people}, until {}", app.output.time(&made.expires)));
    Ok(())
}

pub(super) async fn invites(app: &App) -> Result<(), ClientError> {
    let invites = app.client()?.invites().await?;
    if app.output.is_json() {
        return invites.iter().try_for_each(|invite| app.output.item(invite, ""));
    }
    let mut table = Table::new();
    table.load_style(presets::NOTHING).set_header(["id", "used", "until", "by", "channels"]);
    for invite in &invites {
        let by = invite.more.get("by").and_then(Value::as_str).unwrap_or_default();
        let channels: Vec<_> = invite.channels.iter().map(|name| format!("#{name}")).collect();
        table.add_row([
            invite.id.to_string(),
            format!("{} of {}", invite.used, invite.uses),
            app.output.time(&invite.expires),
            visible_line(by),
            visible_line(&channels.join(" ")),
        ]);
    }
    app.output.line(&columns(&table))
}

pub(super) async fn role(app: &App, user: &str, role: &str) -> Result<(), ClientError> {
    let changed = app.client()?.change_user(user, json!({"role": role})).await?;
    app.output.done(&changed, &format!("{user} now has the role {role}"))
}

pub(super) async fn suspend(app: &App, user: &str, undo: bool) -> Result<(), ClientError> {
    let changed = app.client()?.change_user(user, json!({"suspended": !undo})).await?;
    let text = if undo {
        format!("{user} can log in again")
    } else {
        format!("{user} is suspended: logged out everywhere and unable to log in")
    };
    app.output.done(&changed, &text)
}

pub(super) async fn open_reset(app: &App, user: &str) -> Result<(), ClientError> {
    let link = app.client()?.open_reset(user).await?;
    app.output.item(&link, &visible_line(&link.link))?;
    let until = app.output.time(&link.expires);
    app.output.note(&format!(
        "single-use link for {user}, valid until {until}; using it logs out their other sessions"
    ));
    Ok(())
}

pub(super) async fn revoke_reset(app: &App, user: &str) -> Result<(), ClientError> {
    app.client()?.revoke_reset(user).await?;
    let text = format!("revoked the password-reset link for {user}");
    app.output.done(&serde_json::json!({"user": user, "revoked": true}), &text)
}

pub(super) async fn reset(
    app: &mut App,
    link: &str,
    args: &PasswordArgs,
) -> Result<(), ClientError> {
    let password = password::obtain(app, args, "this account", true)?;
    let response = app.anonymous().reset_password(link, &password).await?;
    welcome(app, &response, "password changed; logged in").await
}

pub(super) async fn audit(app: &App, pagination: Pagination) -> Result<(), ClientError> {
    let client = app.client()?;
    let fetch = async |before: Option<&str>, limit| client.audit_log(before, limit).await;
    app.list(pagination, fetch, |done| line(app, done)).await
}

pub(super) async fn usage(app: &App) -> Result<(), ClientError> {
    let all = app.client()?.usage().await?;
    all.iter().try_for_each(|one| {
        let what = visible_line(&one.what);
        app.output.item(one, &format!("{what}: {} of {}", one.used, one.limit))
    })
}

fn line(app: &App, done: &Audited) -> String {
    let reported = done.more.iter().map(|(key, value)| {
        let value = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
        format!(" {key}={}", visible_line(&value))
    });
    let (time, by) = (app.output.time(&done.time), visible_line(&done.by));
    format!("{time} {by} {}{}", visible_line(&done.act), reported.collect::<String>())
}

pub(super) async fn name(app: &App, name: &str) -> Result<(), ClientError> {
    let me = app.client()?.set_profile(json!({"display_name": name})).await?;
    let text = if name.trim().is_empty() {
        format!("display name reset to {}", visible_line(&me.name))
    } else {
        format!("display name set to {}", visible_line(name))
    };
    app.output.done(&me, &text)
}

pub(super) async fn favourite(app: &App, to: &Target, undo: bool) -> Result<(), ClientError> {
    let key = format!("favourite:{}", id_of(app, to).await?);
    app.client()?.set_preference(&key, if undo { "" } else { "1" }).await?;
    let text = if undo { "is no longer a favorite" } else { "is now a favorite" };
    app.output
        .done(&json!({"conversation": to.to_string(), "favourite": !undo}), &format!("{to} {text}"))
}

pub(super) async fn notify(app: &App, to: &Target, about: Notify) -> Result<(), ClientError> {
    let key = format!("notify:{}", id_of(app, to).await?);
    let about = about.as_str();
    app.client()?.set_preference(&key, about).await?;
    let object = json!({"conversation": to.to_string(), "notify": about});
    app.output.done(&object, &format!("notifications for {to}: {about}"))
}

pub(super) async fn quiet(app: &App, hours: &str) -> Result<(), ClientError> {
    let hours = if hours == "off" { "" } else { hours };
    if !hours.is_empty() && !is_span(hours) {
        let hint = "use a range such as 22:00-07:00, or off";
        return Err(ClientError::usage_hint(format!("{hours:?} is not a time range"), hint));
    }
    app.client()?.set_preference("quiet", hours).await?;
    let text = if hours.is_empty() {
        "quiet hours are off".into()
    } else {
        format!("quiet hours: {hours}")
    };
    app.output.done(&json!({"quiet": hours}), &text)
}

fn is_span(hours: &str) -> bool {
    let is_time = |text: &str| {
        let number = |text: Option<&str>| text.filter(|text| text.len() == 2)?.parse::<u8>().ok();
        let (hour, minute) = (number(text.get(..2)), number(text.get(3..)));
        text.get(2..3) == Some(":")
            && hour < Some(24)
            && minute < Some(60)
            && hour.min(minute).is_some()
    };
    hours.split_once('-').is_some_and(|(from, to)| is_time(from) && is_time(to))
}

/// The conversation's id, which is stable across renames.
async fn id_of(app: &App, to: &Target) -> Result<String, ClientError> {
    let label = to.to_string();
    let all = all_conversations(app.client()?).await?;
    let found = all.into_iter().find(|known| known.conversation == label);
    let id = found.and_then(|known| Some(known.more.get("id")?.as_str()?.to_owned()));
    id.ok_or_else(|| {
        ClientError::usage_hint(
            format!("{label} is not one of your conversations"),
            "`chatctl inbox` lists your conversations",
        )
    })
}

pub(super) async fn group(app: &App, users: &[Name]) -> Result<(), ClientError> {
    let users: Vec<String> = users.iter().map(|user| user.0.clone()).collect();
    let group = app.client()?.open_group(&users).await?;
    let name = visible_line(&group.name);
    app.output.item(&group, &format!("#{name}"))?;
    app.output.note(&format!("send a message with: chatctl send '#{name}' 'hello'"));
    Ok(())
}

pub(super) async fn status(app: &App, text: &str, lasts_s: Option<u64>) -> Result<(), ClientError> {
    let mut status = json!({"status": text});
    if let Some(seconds) = lasts_s {
        let until = Timestamp::now().checked_add(Duration::from_secs(seconds));
        let until =
            until.map_err(|_beyond| ClientError::usage("the duration in --lasts is too long"))?;
        status["status_until"] = until.to_string().into();
    }
    let me = app.client()?.set_profile(status).await?;
    let confirmation = if text.trim().is_empty() { "status cleared" } else { "status updated" };
    app.output.done(&me, confirmation)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quiet_hours_are_a_range_of_two_times() {
        assert!(is_span("22:00-07:00") && is_span("00:00-23:59"));
        for wrong in ["22-7", "24:00-07:00", "22:60-07:00", "22:00", "22:00-07:0\u{e4}", "-"] {
            assert!(!is_span(wrong), "{wrong}");
        }
    }
}
