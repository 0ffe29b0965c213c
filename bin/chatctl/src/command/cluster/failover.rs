//! Failover settings and drills: `cluster set`, `cluster settings` and `cluster fence`.

use std::{
    io::{self, IsTerminal},
    time::Duration,
};

use clap::{Args, ValueEnum};
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

use super::membership;
use crate::{
    Client, ClientError, ClusterStatus, Endpoint, FenceDrill, Finding, NodeStatus, app::App,
    args::duration,
};

const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// A node kills its fence command after this time if `fence_timeout_ms` is not set.
const DEFAULT_FENCE_TIMEOUT_MS: u64 = 60_000;

#[derive(Default, Deserialize)]
#[serde(default)]
struct FailoverSettings {
    auto_shrink: bool,
    dead_after_ms: u64,
    solo_after_ms: u64,
    min_copies: u64,
}

/// A setting of the cluster.
#[derive(Clone, Copy, Debug, Eq, PartialEq, ValueEnum)]
#[value(rename_all = "snake_case")]
enum ClusterKey {
    AutoShrink,
    DeadAfter,
    SoloAfter,
    MinCopies,
}

impl ClusterKey {
    /// Converts the setting to the API's JSON.
    fn to_json(self, value: &str) -> Result<Value, String> {
        let millis = || duration(value).map(|time| time.as_millis());
        match (self, value) {
            (Self::AutoShrink, "on") => Ok(json!({"auto_shrink": true})),
            (Self::AutoShrink, "off") => Ok(json!({"auto_shrink": false})),
            (Self::AutoShrink, _) => Err(format!("expected on or off, got {value:?}")),
            (Self::DeadAfter, _) => Ok(json!({"dead_after_ms": millis()?})),
            (Self::SoloAfter, _) => Ok(json!({"solo_after_ms": millis()?})),
            (Self::MinCopies, "1") => Ok(json!({"min_copies": 1})),
            (Self::MinCopies, "2") => Ok(json!({"min_copies": 2})),
            (Self::MinCopies, _) => Err(format!("expected 1 or 2, got {value:?}")),
        }
    }
}

#[derive(Args, Debug)]
pub(crate) struct SetArgs {
    /// Setting to change
    key: ClusterKey,
    /// New value
    value: String,
}

pub(super) async fn set(app: &App, args: SetArgs) -> Result<(), ClientError> {
    let SetArgs { key, value } = args;
    let settings = key.to_json(&value).map_err(ClientError::usage)?;
    let index = app.client()?.set_cluster(settings.clone()).await?;
    let object = json!({"change": "set", "settings": settings, "index": index.to_string()});
    app.output.done(&object, "setting updated on all nodes")
}

pub(super) async fn settings(app: &App) -> Result<(), ClientError> {
    let settings = app.client()?.cluster_settings().await?;
    let fields = FailoverSettings::deserialize(&settings).unwrap_or_default();
    let duration = |ms: u64| match ms {
        ms if ms.is_multiple_of(1_000) => format!("{}s", ms / 1_000),
        ms => format!("{ms}ms"),
    };
    let text = format!(
        "auto_shrink  {}\ndead_after   {}\nsolo_after   {}\nmin_copies   {}",
        if fields.auto_shrink { "on" } else { "off" },
        duration(fields.dead_after_ms),
        duration(fields.solo_after_ms),
        fields.min_copies,
    );
    app.output.item(&settings, &text)
}

#[derive(Args, Debug)]
pub(crate) struct FenceArgs {
    /// The node to switch off
    node: u64,
    /// The node that runs its fence command [default: one whose command failed, else the leader, else any]
    #[arg(long, value_name = "NODE")]
    from: Option<u64>,
    /// Do not ask for confirmation
    #[arg(long)]
    yes: bool,
}

pub(super) async fn fence(app: &App, args: FenceArgs) -> Result<(), ClientError> {
    let FenceArgs { node, from, yes } = args;
    if !yes && (app.no_input || !io::stdin().is_terminal()) {
        let message = format!("a fence drill switches node {node} off");
        return Err(ClientError::usage_hint(message, "add --yes to confirm"));
    }
    let client = app.client()?;
    let status = client.cluster().await?;
    let fencer = choose_fencer(&status, node, from)?;
    membership::confirm(app, node, yes, &drill_warning(&status, node, fencer.id))?;
    let client = connect(client, &status, fencer);
    let (by, number) = client.start_fence_drill(node).await?;
    let timeout_ms = fencer.fence.as_ref().and_then(|fence| fence.timeout_ms);
    let limit = Duration::from_millis(timeout_ms.unwrap_or(DEFAULT_FENCE_TIMEOUT_MS)) + app.timeout;
    let failed = |finding, message, hint: String| {
        Err(ClientError::Found { finding, message, hint: Some(hint) })
    };
    match drill_result(&client, by, number, limit).await? {
        Some(FenceDrill { error: None, .. }) => app.output.done(
            &json!({"change": "fence", "node": node, "by": by}),
            &format!("node {by} switched node {node} off: start it again"),
        ),
        Some(FenceDrill { error: Some(error), .. }) => failed(
            Finding::Unhealthy,
            format!("the fence command of node {by} failed against node {node} ({error})"),
            format!(
                "the log of node {by} has the command's output; fix the command and repeat the drill"
            ),
        ),
        None => failed(
            Finding::Undecided,
            format!("node {by} reported no result of the fence drill"),
            format!("check `chatctl cluster status` and the log of node {by}"),
        ),
    }
}

/// Polls the cluster status until the drill has ended. Returns `None` after `limit`.
async fn drill_result(
    client: &Client,
    by: u64,
    number: u64,
    limit: Duration,
) -> Result<Option<FenceDrill>, ClientError> {
    let deadline = Instant::now() + limit;
    while Instant::now() < deadline {
        sleep(POLL_INTERVAL).await;
        let status = match client.cluster().await {
            Ok(status) => status,
            Err(ClientError::Unavailable { .. } | ClientError::Unknown { .. }) => continue,
            Err(error) => return Err(error),
        };
        let fencer = status.nodes.iter().find(|node| node.id == by);
        let drill = fencer.and_then(|it| it.fence.as_ref()?.drill.clone());
        if let Some(drill) = drill.filter(|drill| drill.number == number && drill.done) {
            return Ok(Some(drill));
        }
    }
    Ok(None)
}

/// Chooses the node that runs its fence command. A node whose command failed goes first, so that repeating a drill
/// clears the failure.
fn choose_fencer(
    status: &ClusterStatus,
    target: u64,
    from: Option<u64>,
) -> Result<&NodeStatus, ClientError> {
    let others = status.nodes.iter().filter(|node| node.id != target && node.reachable);
    let candidates = others.filter(|node| from.is_none_or(|from| from == node.id));
    let priority = |node: &&NodeStatus| {
        let fence = node.fence.as_ref();
        let has_failed =
            fence.iter().flat_map(|fence| &fence.failures).any(|failure| failure.node == target);
        (fence.is_some(), has_failed, status.leader == Some(node.id))
    };
    candidates.max_by_key(priority).ok_or_else(|| ClientError::Found {
        finding: Finding::Unhealthy,
        message: match from {
            Some(from) => format!(
                "node {from} cannot fence node {target}: it must be another, reachable node"
            ),
            None => format!("no other node is reachable to fence node {target}"),
        },
        hint: Some("`chatctl cluster status` lists the nodes".to_owned()),
    })
}

fn drill_warning(status: &ClusterStatus, target: u64, fencer: u64) -> String {
    let text = format!("Fence drill: node {fencer} will switch node {target} off.");
    let is_serving =
        |node: &NodeStatus| node.id == target && node.reachable && membership::is_voter(node);
    let is_tolerated = status.survives.iter().any(|set| set.contains(&target));
    if status.nodes.iter().any(is_serving) && !is_tolerated {
        return format!("{text} Chat may be down until you start it again!");
    }
    text
}

/// Returns a client for one particular node. If it is the only reachable node, the configured endpoints are used,
/// because its advertised address may not work from this machine.
pub(super) fn connect(client: &Client, status: &ClusterStatus, node: &NodeStatus) -> Client {
    let has_others = status.nodes.iter().any(|other| other.id != node.id && other.reachable);
    let endpoint = node.client.as_deref().and_then(|url| url.parse::<Endpoint>().ok());
    endpoint
        .filter(|_| has_others)
        .map_or_else(|| client.clone(), |endpoint| client.only(&endpoint))
}
