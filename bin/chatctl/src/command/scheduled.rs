//! `remind`, `scheduled` and `channel repeating`.

use chat::Rejection;
use clap::{Args, Subcommand};
use serde_json::json;

use crate::{
    ClientError, RepeatingMessage, Scheduled,
    app::{App, Pagination},
    args::when::{self, When},
    output::visible_line,
};

#[derive(Args, Debug)]
#[command(mut_group("when", |group| group.required(true)))]
pub(crate) struct RemindArgs {
    /// The reminder's text
    #[arg(required_unless_present = "message")]
    text: Option<String>,
    #[command(flatten)]
    when: When,
    /// Remind of the message with this id
    #[arg(long, value_name = "ID")]
    message: Option<u64>,
    #[command(flatten)]
    every: Every,
}

#[derive(Args, Debug)]
pub(crate) struct Every {
    /// Repeat it at the same local time. A weekday is Monday to Friday
    #[arg(long, value_name = "DAYS", value_parser = ["day", "weekday", "week"], requires = "when")]
    every: Option<String>,
}

/// The first time of an item, and for one that repeats its days and its time zone.
pub(super) struct Schedule {
    pub(super) at: String,
    rule: Option<(String, String)>,
}

impl Every {
    /// Returns nothing if there is no time.
    pub(super) fn starting(self, when: When) -> Result<Option<Schedule>, ClientError> {
        let Some(every) = self.every else {
            return Ok(when.rfc3339().map(|at| Schedule { at, rule: None }));
        };
        let zone = when::zone();
        let when = if every == "weekday" { when.on_a_weekday(&zone) } else { when };
        let zone = zone.iana_name().ok_or_else(|| {
            ClientError::usage_hint(
                "your time zone has no name",
                "set TZ to a name such as Europe/Berlin",
            )
        })?;
        Ok(when.rfc3339().map(|at| Schedule { at, rule: Some((every, zone.to_owned())) }))
    }
}

impl Schedule {
    pub(super) fn rule(&self) -> Option<(&str, &str)> {
        self.rule.as_ref().map(|(every, zone)| (every.as_str(), zone.as_str()))
    }

    pub(super) fn confirm(&self, app: &App, id: u64) -> Result<(), ClientError> {
        let mut object = json!({"id": id.to_string(), "at": self.at});
        let mut text = format!("id {id} scheduled for {}", app.output.time_with_offset(&self.at));
        if let Some((every, zone)) = self.rule() {
            (object["every"], object["zone"]) = (every.into(), zone.into());
            text = format!("{text}, then every {every} in {zone}");
        }
        app.output.done(&object, &text)
    }
}

#[derive(Debug, Subcommand)]
pub(crate) enum ScheduledCommand {
    /// Change an item's text or time
    #[command(after_help = "Example:\n  chatctl scheduled edit 4711 'new text' --in 1h")]
    Edit {
        id: u64,
        #[arg(required_unless_present = "when")]
        text: Option<String>,
        #[command(flatten)]
        when: When,
    },
    /// Send a scheduled message now
    #[command(after_help = "Example:\n  chatctl scheduled send 4711")]
    Send { id: u64 },
    /// Cancel a pending item, or delete one that has ended
    #[command(after_help = "Example:\n  chatctl scheduled cancel 4711")]
    Cancel { id: u64 },
}

pub(super) async fn remind(
    app: &App,
    RemindArgs { text, when, message, every }: RemindArgs,
) -> Result<(), ClientError> {
    let (client, text) = (app.client()?, text.unwrap_or_default());
    let schedule = every.starting(when)?.expect("the parser requires a time");
    let id = match schedule.rule() {
        Some(rule) => client.remind_every(&text, &schedule.at, message, rule).await?,
        None => client.remind(&text, &schedule.at, message).await?,
    };
    schedule.confirm(app, id)
}

/// Lists the repeating messages in a channel, or stops one.
pub(super) async fn in_channel(
    app: &App,
    channel: &str,
    stop: Option<u64>,
) -> Result<(), ClientError> {
    let client = app.client()?;
    if let Some(id) = stop {
        client.stop_repeating(channel, id).await?;
        return app
            .output
            .done(&json!({"id": id.to_string(), "stopped": true}), &format!("{id} stopped"));
    }
    let fetch =
        async |after: Option<&str>, limit| client.repeating_messages(channel, after, limit).await;
    let row = |RepeatingMessage { id, user, every, zone, at, message, .. }: &RepeatingMessage| {
        let next = app.output.time_with_offset(at);
        visible_line(&format!(
            "{id} {user}: every {every} in {zone}, next at {next}, last as message {message}"
        ))
    };
    app.list(Pagination { limit: u64::MAX, after: None }, fetch, row).await
}

pub(super) async fn run(app: &App, command: Option<ScheduledCommand>) -> Result<(), ClientError> {
    let client = app.client()?;
    match command {
        None => app.output.table(
            &client.scheduled().await?,
            ["ID", "TIME", "TO", "STATE", "TEXT"],
            |it| row(app, it),
        ),
        Some(ScheduledCommand::Edit { id, text, when }) => {
            let missing = Rejection::NoSuchScheduled;
            let item =
                client.scheduled().await?.into_iter().find(|it| it.id == id).ok_or_else(|| {
                    ClientError::Refused {
                        status: 404,
                        code: missing.code().to_owned(),
                        message: missing.message(),
                        hint: Some(missing.hint().to_owned()),
                    }
                })?;
            let at = when.rfc3339().unwrap_or(item.at);
            client.reschedule(id, &text.unwrap_or(item.text), &at).await?;
            Schedule { at, rule: None }.confirm(app, id)
        }
        Some(ScheduledCommand::Send { id }) => {
            client.send_scheduled(id).await?;
            app.output
                .done(&json!({"id": id.to_string(), "due": true}), &format!("{id} is being sent"))
        }
        Some(ScheduledCommand::Cancel { id }) => {
            client.cancel_scheduled(id).await?;
            app.output
                .done(&json!({"id": id.to_string(), "canceled": true}), &format!("{id} canceled"))
        }
    }
}

fn row(app: &App, item: &Scheduled) -> [String; 5] {
    let Scheduled { every, message, reason, .. } = item.clone();
    let note = |value: Option<String>, prefix: &str| {
        value.map(|it| format!(" ({prefix}{it})")).unwrap_or_default()
    };
    let to = item.to.as_deref().unwrap_or(if item.kind == "reminder" { "reminder" } else { "-" });
    [
        item.id.to_string(),
        app.output.time(&item.at) + &note(every, "every "),
        to.to_owned() + &note(message, "message "),
        item.state.clone() + &note(reason, ""),
        item.text.clone(),
    ]
    .map(|cell| visible_line(&cell))
}
