//! Favorites and notification preferences.

use chat::{notifications::KEYWORDS_PREFERENCE, push::due::DEFAULT_LEVEL_PREFERENCE};
use clap::Args;
use jiff::ZonedDateTime;
use serde_json::json;

use crate::{ClientError, Target, app::App, args::when, command::inbox, output::visible_line};

#[derive(Args, Debug)]
pub(crate) struct FavoriteArgs {
    /// @user or '#channel'
    to: Target,
    /// Remove it from your favorites
    #[arg(long)]
    undo: bool,
}

pub(super) async fn favorite(app: &App, args: FavoriteArgs) -> Result<(), ClientError> {
    let FavoriteArgs { to, undo } = args;
    let key = format!("favourite:{}", conversation_id(app, &to).await?);
    app.client()?.set_preference(&key, if undo { "" } else { "1" }).await?;
    let text = if undo { "is no longer a favorite" } else { "is now a favorite" };
    app.output
        .done(&json!({"conversation": to.to_string(), "favourite": !undo}), &format!("{to} {text}"))
}

#[derive(Args, Debug)]
pub(crate) struct NotifyArgs {
    /// @user or '#channel'
    to: Target,
    /// With default, a channel follows `account notify-default`, and a DM notifies of all messages
    #[arg(value_parser = ["all", "mentions", "none", "default"])]
    about: String,
}

pub(super) async fn notify(app: &App, args: NotifyArgs) -> Result<(), ClientError> {
    let NotifyArgs { to, about } = args;
    let key = format!("notify:{}", conversation_id(app, &to).await?);
    app.client()?.set_preference(&key, if about == "default" { "" } else { &about }).await?;
    let object = json!({"conversation": to.to_string(), "notify": about});
    app.output.done(&object, &format!("notifications for {to}: {about}"))
}

#[derive(Args, Debug)]
pub(crate) struct NotifyDefaultArgs {
    /// The level of the channels that have none of their own
    #[arg(value_parser = ["all", "mentions", "none"])]
    level: String,
}

pub(super) async fn notify_default(app: &App, args: NotifyDefaultArgs) -> Result<(), ClientError> {
    let NotifyDefaultArgs { level } = args;
    app.client()?.set_preference(DEFAULT_LEVEL_PREFERENCE, &level).await?;
    app.output.done(&json!({"notify": level}), &format!("default for channels: {level}"))
}

#[derive(Args, Debug)]
pub(crate) struct QuietArgs {
    /// Local time range such as 22:00-07:00, all-day or off; with --day, also default
    hours: String,
    /// Set other hours for these days, from midnight to midnight
    #[arg(long, value_delimiter = ',', value_parser = ["mon", "tue", "wed", "thu", "fri", "sat", "sun"])]
    day: Vec<String>,
}

pub(super) async fn quiet(app: &App, args: QuietArgs) -> Result<(), ClientError> {
    let hours = match (args.hours.as_str(), args.day.is_empty()) {
        ("off", true) | ("default", false) => "",
        ("all-day", _) => "00:00-24:00",
        (hours, _) if hours.is_empty() || hours == "off" || is_time_range(hours) => hours,
        (hours, _) => {
            let hint = "use a range of two different times such as 22:00-07:00, all-day or off";
            return Err(ClientError::usage_hint(format!("{hours:?} is not a time range"), hint));
        }
    };
    if args.day.is_empty() {
        app.client()?.set_preference("quiet", hours).await?;
    } else {
        let days = args.day.iter().map(|day| (format!("quiet:{day}"), hours.to_owned()));
        app.client()?.set_preferences(&days.collect()).await?;
    }
    if !matches!(hours, "" | "off") {
        store_time_zone(app).await;
    }
    if !args.day.is_empty() {
        let text = format!("quiet hours on {}: {}", args.day.join(", "), args.hours);
        return app.output.done(&json!({"quiet": hours, "days": args.day}), &text);
    }
    let text = if hours.is_empty() {
        "quiet hours are off".into()
    } else {
        format!("quiet hours: {hours}")
    };
    app.output.done(&json!({"quiet": hours}), &text)
}

/// Stores this machine's time zone, in which quiet hours apply to e-mail. A failure is only a warning.
pub(super) async fn store_time_zone(app: &App) {
    for (key, value) in time_zone_preferences(&when::now()) {
        if let Err(error) = app.anonymous().set_preference(&key, &value).await {
            let warning = format!("warning: cannot store your time zone: {error}");
            return app.output.note(&visible_line(&warning));
        }
    }
}

/// The offset from UTC in minutes, and its next change.
fn time_zone_preferences(now: &ZonedDateTime) -> Vec<(String, String)> {
    if now.time_zone().is_unknown() {
        return Vec::new();
    }
    let offset = now.offset().seconds() / 60;
    let change = now.time_zone().following(now.timestamp()).next().map(|change| {
        let value =
            format!("{} {}", change.timestamp().as_second(), change.offset().seconds() / 60);
        (format!("clock-change:{offset}"), value)
    });
    [("utc-offset".to_owned(), offset.to_string())].into_iter().chain(change).collect()
}

pub(super) async fn pause(app: &App, until: &str) -> Result<(), ClientError> {
    let now = when::now();
    let end = (until != "off").then(|| when::at_or_after(until, &now)).transpose();
    let end = end
        .map_err(|problem| {
            ClientError::usage_hint(problem, "or use a duration such as 1h, or off")
        })?
        .map(|end| format!("{end:.3}"));
    app.client()?.pause_notifications(end.as_deref()).await?;
    let state = end.as_ref().map_or_else(
        || "on".to_owned(),
        |end| format!("paused until {}", app.output.time_with_offset(end)),
    );
    app.output.done(&json!({"paused_until": end}), &format!("notifications are {state}"))
}

#[derive(Args, Debug)]
pub(crate) struct KeywordsArgs {
    /// Up to 20 words or phrases
    words: Vec<String>,
    /// Remove all keywords
    #[arg(long, conflicts_with = "words")]
    clear: bool,
}

pub(super) async fn keywords(
    app: &App,
    KeywordsArgs { words, clear }: KeywordsArgs,
) -> Result<(), ClientError> {
    if clear || !words.is_empty() {
        app.client()?.set_keywords(&words).await?;
    }
    let list = app.client()?.preferences().await?.remove(KEYWORDS_PREFERENCE).unwrap_or_default();
    let words: Vec<_> = list.split_terminator(',').collect();
    let text =
        if words.is_empty() { "no keywords".to_owned() } else { visible_line(&words.join(", ")) };
    app.output.item(&json!({"keywords": words}), &text)
}

fn is_time_range(hours: &str) -> bool {
    let is_time = |text: &str| {
        let number = |text: Option<&str>| text.filter(|text| text.len() == 2)?.parse::<u8>().ok();
        let (hour, minute) = (number(text.get(..2)), number(text.get(3..)));
        text.get(2..3) == Some(":")
            && hour < Some(24)
            && minute < Some(60)
            && hour.min(minute).is_some()
    };
    hours.split_once('-').is_some_and(|(from, to)| is_time(from) && is_time(to) && from != to)
}

/// The conversation's id, which is stable across renames.
async fn conversation_id(app: &App, to: &Target) -> Result<String, ClientError> {
    let id = inbox::conversation(app, to).await?.map(|known| known.id);
    id.ok_or_else(|| {
        ClientError::usage_hint(
            format!("{to} is not one of your conversations"),
            "`chatctl inbox` lists your conversations",
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_time_zone_is_stored_with_its_next_clock_change() {
        let berlin = jiff::tz::TimeZone::posix("CET-1CEST,M3.5.0,M10.5.0/3").unwrap();
        let now = "2027-01-01T00:00Z".parse::<jiff::Timestamp>().unwrap().to_zoned_datetime(berlin);
        let expected = json!([["utc-offset", "60"], ["clock-change:60", "1806195600 120"]]);
        assert_eq!(json!(time_zone_preferences(&now)), expected);
    }

    #[test]
    fn quiet_hours_are_a_range_of_two_times() {
        assert!(is_time_range("22:00-07:00") && is_time_range("00:00-23:59"));
        for wrong in
            ["22-7", "00:00-00:00", "24:00-07:00", "22:60-07:00", "22:00", "22:00-07:0\u{e4}", "-"]
        {
            assert!(!is_time_range(wrong), "{wrong}");
        }
    }
}
