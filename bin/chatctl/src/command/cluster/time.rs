//! Clock gaps, and `cluster confirm-time`.

use std::io::{self, IsTerminal};

use chat::limits::LEVEL_17;
use clap::Args;
use serde::Deserialize as _;

use super::failover::connect;
use crate::{
    Client, ClientError, NodeStatus,
    app::App,
    confirm::confirm_yes,
    fields::{NodeFields, TimeConfirmed},
    output::visible_line,
};

#[derive(Args, Debug)]
pub(crate) struct ConfirmTimeArgs {
    /// Do not ask for confirmation
    #[arg(long)]
    yes: bool,
}

/// Release 0.6.0 reports some clock gaps as a doubt.
pub(super) fn has_clock_gap(node: &NodeStatus) -> bool {
    let fields = NodeFields::from(&node.more);
    fields.clock_gap.or(fields.clock_doubt).is_some()
}

pub(super) async fn confirm(app: &App, args: ConfirmTimeArgs) -> Result<(), ClientError> {
    let client = app.client()?;
    let status = client.cluster().await?;
    // Below that level, only the leader remembers a confirmed date.
    let leader = status.leader.filter(|_| status.level < Some(LEVEL_17));
    let nodes = status.nodes.iter().filter(|it| has_clock_gap(it) || leader == Some(it.id));
    let mut clients: Vec<Client> = nodes.map(|node| connect(client, &status, node)).collect();
    if clients.is_empty() {
        clients.push(client.clone());
    }
    if !args.yes && !app.no_input && io::stdin().is_terminal() {
        ask(app, &clients).await?;
    }
    for client in clients {
        let result = client.confirm_time().await?;
        let TimeConfirmed { node, confirmed, time } =
            TimeConfirmed::deserialize(&result).unwrap_or_default();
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
