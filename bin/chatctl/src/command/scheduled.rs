//! `remind` and `scheduled`.

use chat::Rejection;
use clap::{Args, Subcommand};
use serde_json::json;

use crate::{
    ClientError, Scheduled,
    app::App,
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
    /// Repeat it at the same local time. A weekday is Monday to Friday
    #[arg(long, value_name = "DAYS", value_parser = ["day", "weekday", "week"])]
    every: Option<String>,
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
    let (text, zone) = (text.unwrap_or_default(), when::zone());
    let when = if every.as_deref() == Some("weekday") { when.on_a_weekday(&zone) } else { when };
    let at = when.rfc3339().expect("the parser requires a time");
    let Some(every) = every else {
        return confirm(app, app.client()?.remind(&text, &at, message).await?, &at);
    };
    let zone = zone.iana_name().ok_or_else(|| {
        ClientError::usage_hint(
            "your time zone has no name",
            "set TZ to a name such as Europe/Berlin",
        )
    })?;
    let id = app.client()?.remind_every(&text, &at, message, (&every, zone)).await?;
    app.output.done(
        &json!({"id": id.to_string(), "at": at, "every": every, "zone": zone}),
        &format!(
            "id {id} scheduled for {}, then every {every} in {zone}",
            app.output.time_with_offset(&at)
        ),
    )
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
            confirm(app, id, &at)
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

pub(super) fn confirm(app: &App, id: u64, at: &str) -> Result<(), ClientError> {
    app.output.done(
        &json!({"id": id.to_string(), "at": at}),
        &format!("id {id} scheduled for {}", app.output.time_with_offset(at)),
    )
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
