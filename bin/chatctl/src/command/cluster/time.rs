//! Clock gaps, and `cluster confirm-time`.

use std::io::{self, IsTerminal};

use chat::limits::SHOWN_TIME_TOLERANCE_US;
use clap::Args;
use jiff::{SignedDuration, Timestamp, civil::Date};
use serde::Deserialize as _;

use super::failover::connect;
use crate::{
    Client, ClientError, ClusterStatus, NodeStatus, TimeToConfirm,
    app::App,
    args::when,
    confirm::confirm_yes,
    fields::{NodeFields, StatusFields, TimeConfirmed},
    output::visible_line,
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

pub(super) fn has_clock_gap(node: &NodeStatus) -> bool {
    NodeFields::from(&node.more).clock_gap.is_some()
}

/// The last line of the status: the cluster's time, and the responding node's clock if that differs.
pub(super) fn date_line(app: &App, client: &Client, status: &ClusterStatus) -> Option<String> {
    let time: Timestamp = client.cluster_time()?.parse().ok()?;
    let format = |time: Timestamp| app.output.time_with_offset(&time.to_string());
    let StatusFields { node, clock_difference_s, .. } = StatusFields::from(&status.more);
    let clock =
        clock_difference_s.and_then(|it| time.checked_add(SignedDuration::from_secs(it)).ok());
    let other = node
        .zip(clock)
        .map(|(node, clock)| format!(", but the clock of node {node} shows {}", format(clock)));
    Some(format!("\ndate: {}{}", format(time), other.unwrap_or_default()))
}

pub(super) async fn confirm(app: &App, args: ConfirmTimeArgs) -> Result<(), ClientError> {
    let client = app.client()?;
    let status = client.cluster().await?;
    let cluster_time = client.cluster_time();
    let nodes = status.nodes.iter().filter(|it| has_clock_gap(it));
    let mut clients: Vec<Client> = nodes.map(|node| connect(client, &status, node)).collect();
    if clients.is_empty() {
        clients.push(client.clone());
    }
    let is_checked = args.date.is_some() || !args.yes;
    let mut previews = Vec::new();
    for client in &clients {
        previews.push(if is_checked { preview(client).await? } else { None });
    }
    if let Some(date) = args.date {
        previews.iter().try_for_each(|it| check_date(app, it.as_ref(), date))?;
    } else if is_checked && !app.no_input && io::stdin().is_terminal() {
        previews.iter().for_each(|it| app.output.note(&describe(app, it.as_ref())));
        if !confirm_yes("Is that date correct?")? {
            return Err(ClientError::usage("the date was not confirmed; nothing was done"));
        }
    } else {
        // The time of a single node of 0.8.0 follows its clock, so only the gap shows that the two have differed.
        let trusted = cluster_time.as_deref().filter(|_| !status.nodes.iter().any(has_clock_gap));
        let check = |it| check_unattended(app, it, trusted);
        previews.iter().flatten().try_for_each(check)?;
    }
    for (client, preview) in clients.iter().zip(previews) {
        let result = match preview {
            Some(preview) => client.confirm_shown_time(&preview.time).await?,
            None => client.confirm_time().await?,
        };
        let Ok(TimeConfirmed { node: Some(node), confirmed: Some(confirmed), time }) =
            TimeConfirmed::deserialize(&result)
        else {
            let detail = "it does not say whether the date was confirmed".to_owned();
            return Err(ClientError::Protocol { endpoint: client.preferred().to_string(), detail });
        };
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

/// Returns the date that the node would confirm, or `None` if it is too old to show that.
async fn preview(client: &Client) -> Result<Option<TimeToConfirm>, ClientError> {
    match client.time_to_confirm().await {
        Err(error) if error.code() == "method_not_allowed" => Ok(None),
        result => result.map(Some),
    }
}

fn describe(app: &App, preview: Option<&TimeToConfirm>) -> String {
    let Some(TimeToConfirm { node, time, messages, attachments, .. }) = preview else {
        return "This node is too old to show its date. Confirming permanently deletes what has expired by it.".to_owned();
    };
    format!(
        "The date on node {node} is {}. Confirming it permanently deletes what has expired by then (messages: \
         {messages}; attachments: {attachments}).",
        app.output.time_with_offset(time)
    )
}

/// Requires the node's clock to show this day, in the user's time zone.
fn check_date(app: &App, preview: Option<&TimeToConfirm>, date: Date) -> Result<(), ClientError> {
    let time = preview.and_then(|it| it.time.parse::<Timestamp>().ok());
    if time.is_some_and(|time| time.to_zoned_datetime(when::zone()).date() == date) {
        return Ok(());
    }
    app.output.note(&describe(app, preview));
    Err(ClientError::usage_hint(
        format!("the node does not show the date {date}; nothing was done"),
        if preview.is_some() {
            "if that is today's date, correct the node's clock"
        } else {
            "check the node's clock on its host, and use --yes instead of --date"
        },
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
    app.output.note(&describe(app, Some(preview)));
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
