//! Clock gaps, and `cluster confirm-time`.

use std::io::{self, IsTerminal};

use chat::limits::LEVEL_17;
use clap::Args;
use serde_json::Value;

use super::failover::connect;
use crate::{
    Client, ClientError, NodeStatus, app::App, confirm::confirm_yes, output::visible_line,
};

pub(in crate::command) const CLOCK_GAP_FIX: &str = "if that time is wrong, correct the clock; if it is right, \
    start another node, run `chatctl cluster confirm-time` as an owner, or wait 24 hours";

#[derive(Args, Debug)]
pub(crate) struct ConfirmTimeArgs {
    /// Do not ask for confirmation
    #[arg(long)]
    yes: bool,
}

/// Describes a node's clock gap, if it has one. Release 0.6.0 reports some as a doubt.
pub(in crate::command) fn clock_gap(node: &NodeStatus) -> Option<String> {
    let time = |object, key| node.more.get(object)?.get(key)?.as_str().map(visible_line);
    let gap = time("clock_gap", "from").zip(time("clock_gap", "to"));
    let (from, to) =
        gap.or_else(|| time("clock_doubt", "with_offset").zip(time("clock_doubt", "host")))?;
    Some(format!(
        "the clock of node {} jumped from {from} to {to}, and is not trusted yet",
        node.id
    ))
}

pub(super) async fn confirm(app: &App, args: ConfirmTimeArgs) -> Result<(), ClientError> {
    let client = app.client()?;
    let status = client.cluster().await?;
    // Below that level, only the leader remembers a confirmed date.
    let leader = status.leader.filter(|_| status.level < Some(LEVEL_17));
    let nodes = status.nodes.iter().filter(|it| clock_gap(it).is_some() || leader == Some(it.id));
    let mut clients: Vec<Client> = nodes.map(|node| connect(client, &status, node)).collect();
    if clients.is_empty() {
        clients.push(client.clone());
    }
    if !args.yes && !app.no_input && io::stdin().is_terminal() {
        ask(app, &clients).await?;
    }
    for client in clients {
        let result = client.confirm_time().await?;
        let node = result.get("node").and_then(Value::as_u64).unwrap_or_default();
        let time = visible_line(result.get("time").and_then(Value::as_str).unwrap_or_default());
        let text = if result.get("confirmed") == Some(&Value::Bool(true)) {
            format!("node {node} now trusts its clock ({time}): retention deletes by that date")
        } else {
            format!("node {node} has no clock gap to confirm")
        };
        app.output.done(&result, &text)?;
    }
    Ok(())
}

async fn ask(app: &App, clients: &[Client]) -> Result<(), ClientError> {
    for client in clients {
        app.output.note(&match client.time_to_confirm().await {
            Ok(it) => format!(
                "The date on node {} is {}. Confirming it permanently deletes what has expired by then \
                 (messages: {}; attachments: {}).",
                it.node,
                visible_line(&app.output.time_with_offset(&it.time)),
                it.messages,
                it.attachments
            ),
            Err(error) if error.code() == "method_not_allowed" => {
                "This node is too old to show its date. Confirming permanently deletes what has expired by it.".to_owned()
            }
            Err(error) => return Err(error),
        });
    }
    if confirm_yes("Is that date correct?")? {
        return Ok(());
    }
    Err(ClientError::usage("the date was not confirmed; nothing was done"))
}
