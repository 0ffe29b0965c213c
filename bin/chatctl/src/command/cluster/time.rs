//! Clock gaps, and `cluster confirm-time`.

use std::io::{self, IsTerminal};

use chat::limits::SHOWN_TIME_TOLERANCE_US;
use clap::Args;
use jiff::{SignedDuration, Timestamp, civil::Date};

use super::failover::connect;
use crate::{
    Client, ClientError, ClusterStatus, TimeConfirmed, TimeToConfirm, app::App, args::when,
    confirm::confirm_yes, output::visible_line,
};

#[derive(Args, Debug)]
pub(crate) struct ConfirmTimeArgs {
    /// Today's date in your time zone, as YYYY-MM-DD. A node whose clock shows another day is refused
    #[arg(long, value_name = "DATE", value_parser = parse_date)]
    date: Option<Date>,
    /// Do not ask for confirmation, whatever the node's clock shows
    #[arg(long)]
    yes: bool,
}

/// The last line of the status: the cluster's time, and the responding node's clock if that differs.
pub(super) fn date_line(app: &App, client: &Client, status: &ClusterStatus) -> Option<String> {
    let time: Timestamp = client.cluster_time()?.parse().ok()?;
    let format = |time: Timestamp| app.output.time_with_offset(&time.to_string());
    let &ClusterStatus { node, clock_difference_s, .. } = status;
    let clock =
        clock_difference_s.and_then(|it| time.checked_add(SignedDuration::from_secs(it)).ok());
    let other =
        clock.map(|clock| format!(", but the clock of node {node} shows {}", format(clock)));
    Some(format!("\ndate: {}{}", format(time), other.unwrap_or_default()))
}

pub(super) async fn confirm(app: &App, args: ConfirmTimeArgs) -> Result<(), ClientError> {
    let client = app.client()?;
    let status = client.cluster().await?;
    let cluster_time = client.cluster_time();
    let nodes = status.nodes.iter().filter(|it| it.clock_gap.is_some());
    let mut clients: Vec<Client> = nodes.map(|node| connect(client, &status, node)).collect();
    if clients.is_empty() {
        clients.push(client.clone());
    }
    let is_checked = args.date.is_some() || !args.yes;
    let mut previews = Vec::new();
    for client in &clients {
        previews.push(if is_checked { Some(client.time_to_confirm().await?) } else { None });
    }
    if let Some(date) = args.date {
        previews.iter().flatten().try_for_each(|it| check_date(app, it, date))?;
    } else if is_checked && !app.no_input && io::stdin().is_terminal() {
        previews.iter().flatten().for_each(|it| app.output.note(&describe(app, it)));
        if !confirm_yes("Is that date correct?")? {
            return Err(ClientError::usage("the date was not confirmed; nothing was done"));
        }
    } else {
        // The time of a single node of 0.8.0 follows its clock, so only the gap shows that the two have differed.
        let trusted = cluster_time
            .as_deref()
            .filter(|_| !status.nodes.iter().any(|it| it.clock_gap.is_some()));
        let check = |it| check_unattended(app, it, trusted);
        previews.iter().flatten().try_for_each(check)?;
    }
    for (client, preview) in clients.iter().zip(previews) {
        let result = client.confirm_time(preview.as_ref().map(|it| &*it.time)).await?;
        let TimeConfirmed { node, confirmed, time, .. } = result.clone();
        let time = visible_line(&time);
        let text = if confirmed {
            format!("node {node} now trusts its clock ({time}): retention deletes by that date")
        } else {
            format!("node {node} has no clock gap to confirm")
        };
        app.output.done(&result, &text)?;
    }
    Ok(())
}

fn describe(app: &App, preview: &TimeToConfirm) -> String {
    let TimeToConfirm { node, time, messages, attachments, .. } = preview;
    format!(
        "The date on node {node} is {}. Confirming it permanently deletes what has expired by then (messages: \
         {messages}; attachments: {attachments}).",
        app.output.time_with_offset(time)
    )
}

/// Requires the node's clock to show this day, in the user's time zone.
fn check_date(app: &App, preview: &TimeToConfirm, date: Date) -> Result<(), ClientError> {
    let time = preview.time.parse::<Timestamp>();
    if time.is_ok_and(|time| time.to_zoned_datetime(when::zone()).date() == date) {
        return Ok(());
    }
    app.output.note(&describe(app, preview));
    Err(ClientError::usage_hint(
        format!("the node does not show the date {date}; nothing was done"),
        "if that is today's date, correct the node's clock",
    ))
}

/// Refuses to delete anything by a date that is not the cluster's trusted time.
fn check_unattended(
    app: &App,
    preview: &TimeToConfirm,
    cluster_time: Option<&str>,
) -> Result<(), ClientError> {
    let micros = |time: &str| time.parse().ok().map(Timestamp::as_microsecond);
    let times = micros(&preview.time).zip(cluster_time.and_then(micros));
    let agrees = times.is_some_and(|(one, other)| one.abs_diff(other) <= SHOWN_TIME_TOLERANCE_US);
    if agrees || (preview.messages == 0 && preview.attachments == 0) {
        return Ok(());
    }
    app.output.note(&describe(app, preview));
    Err(ClientError::usage_hint(
        format!(
            "the clock of node {} has jumped, or differs from the cluster's time; nothing was done",
            preview.node
        ),
        "add --date DATE with today's date, as YYYY-MM-DD",
    ))
}

fn parse_date(text: &str) -> Result<Date, &'static str> {
    Date::strptime("%F", text).map_err(|_invalid| "use today's date, as YYYY-MM-DD")
}
