//! The five steps of the demonstration, and their narration.

use std::{fs, time::Duration};

use election::NodeId;
use serde::Deserialize;
use serde_json::json;
use tokio::{
    sync::mpsc,
    time::{Instant, sleep},
};

use super::{
    comparison::Faults,
    traffic::{ACCOUNTS, Traffic, history, parse},
};
use crate::{
    NodeError,
    cli::{
        dev::{
            Event, READY_TIMEOUT, api::Api, children::Children, not_ready, prepare::Cluster,
            seconds, status::ClusterView, wait_ready,
        },
        output::print,
    },
};

/// The messages that must be acknowledged after each failure, before the next step begins.
const MESSAGES_PER_STEP: usize = 100;
const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// The smallest cluster that tolerates two simultaneous failures.
const NODES_FOR_TWO_FAILURES: usize = 5;

/// The response of `GET /v1/cluster`.
#[derive(Debug, Deserialize)]
struct Status {
    leader: Option<u64>,
    survives: Vec<Vec<u64>>,
    nodes: Vec<NodeStatus>,
}

#[derive(Debug, Deserialize)]
struct NodeStatus {
    id: u64,
    part: String,
    reachable: bool,
    applied: u64,
    disk: Option<String>,
}

struct Script<'a, 'b> {
    cluster: &'a Cluster,
    children: &'b mut Children<'a>,
    events: &'b mut mpsc::Receiver<Event>,
    owner: Api,
    traffic: Traffic,
}

pub(super) async fn run<'a>(
    cluster: &'a Cluster,
    children: &mut Children<'a>,
    events: &mut mpsc::Receiver<Event>,
) -> Result<(), NodeError> {
    let began = Instant::now();
    print(&format!("1. Start {} nodes, each a process with its own data.\n", cluster.nodes.len()))?;
    children.start_stopped()?;
    wait_ready(cluster, children, events, &mut ClusterView::default()).await?;
    let ready = seconds(began.elapsed());
    let (traffic, owner) = Traffic::start(Api::new(&cluster.nodes)?, &cluster.owner_token).await?;
    narrate(&format!(
        "Ready in {ready}. {} accounts now keep sending numbered messages.",
        ACCOUNTS.len()
    ))?;
    let mut script = Script { cluster, children, events, owner, traffic };
    script.chat_continues(began).await?;
    script.kill_all_nodes().await?;
    script.kill_two_nodes().await?;
    script.restart_nodes().await?;
    script.replace_disk().await?;
    script.compare_histories().await?;
    print(&format!("Every step held. The demonstration took {}.\n", seconds(began.elapsed())))
}

impl Script<'_, '_> {
    async fn kill_all_nodes(&mut self) -> Result<(), NodeError> {
        print("2. Kill all nodes at once (kill -9), and start them again.\n")?;
        let killed = self.kill(&self.running()).await?;
        let acknowledged = self.traffic.acknowledged();
        self.children.start_stopped()?;
        let pause = self.chat_continues(killed).await?;
        let faults = Faults::find(&acknowledged, &history(&mut self.owner).await?);
        if !faults.is_none() {
            return Err(NodeError::Failed(format!("messages after the restart: {faults}")));
        }
        let count = acknowledged.len();
        narrate(&format!("Chat is back after {pause}, and all {count} messages are still there."))?;
        self.wait_until_caught_up().await
    }

    async fn kill_two_nodes(&mut self) -> Result<(), NodeError> {
        if self.cluster.nodes.len() >= NODES_FOR_TWO_FAILURES {
            print("3. Kill the leader and a second node at once.\n")?;
            return self.kill_leader(2).await;
        }
        print("3. Kill the leader, and the next one when the status tolerates that.\n")?;
        self.kill_leader(1).await?;
        self.kill_leader(1).await
    }

    /// Kills `count` nodes, of which one is the leader, as soon as the status tolerates their loss.
    async fn kill_leader(&mut self, count: usize) -> Result<(), NodeError> {
        let running = self.running();
        let tolerated = |status: Status| {
            let leader = status.leader.filter(|leader| running.contains(leader))?;
            let mut nodes = status.survives.into_iter().find(|nodes| nodes.contains(&leader))?;
            nodes.sort_by_key(|node| *node != leader);
            nodes.get(..count).map(<[u64]>::to_vec)
        };
        let victims = self.wait_for_status("the cluster to tolerate a failure", tolerated).await?;
        let killed = self.kill(&victims).await?;
        let pause = self.chat_continues(killed).await?;
        let successor = |status: Status| status.leader.filter(|it| !victims.contains(it));
        let leader = self.wait_for_status("a new leader", successor).await?;
        let alone = if self.running() == [leader] { " alone" } else { "" };
        narrate(&format!(
            "Killed {}. Node {leader} took over{alone}, and chat paused for {pause}.",
            name(&victims)
        ))
    }

    async fn restart_nodes(&mut self) -> Result<(), NodeError> {
        print("4. Start both again. Then destroy one node's data, and readmit it.\n")?;
        let began = Instant::now();
        self.children.start_stopped()?;
        self.wait_until_caught_up().await?;
        narrate(&format!("Both caught up in {}.", seconds(began.elapsed())))
    }

    /// Follows the manual's procedure for a lost disk.
    async fn replace_disk(&mut self) -> Result<(), NodeError> {
        let follower = |Status { leader, survives, nodes }| {
            let tolerated = survives.concat();
            nodes.into_iter().find(|node| Some(node.id) != leader && tolerated.contains(&node.id))
        };
        let NodeStatus { id, disk, .. } = self.wait_for_status("a follower", follower).await?;
        let killed = self.kill(&[id]).await?;
        let data = self.cluster.node_dir(NodeId(id)).join("data");
        fs::remove_dir_all(&data).map_err(NodeError::io("remove", &data))?;
        fs::create_dir(&data).map_err(NodeError::io("create", &data))?;
        self.chat_continues(killed).await?;
        let began = Instant::now();
        self.children.start_stopped()?;
        let path = format!("/v1/admin/cluster/nodes/{id}/replace");
        self.owner.post(&path, json!({"disk": disk})).await?;
        self.wait_until_caught_up().await?;
        narrate(&format!(
            "Node {id} lost its disk, and copied the state in {}.",
            seconds(began.elapsed())
        ))
    }

    async fn compare_histories(&mut self) -> Result<(), NodeError> {
        self.traffic.stop().await?;
        let acknowledged = self.traffic.acknowledged();
        let count = acknowledged.len();
        print(&format!(
            "5. Compare every node's history with the {count} acknowledged messages.\n"
        ))?;
        let mut wrong = Vec::new();
        for config in &self.cluster.nodes {
            let history = history(&mut self.owner.only(config)).await?;
            let faults = Faults::find(&acknowledged, &history);
            narrate(&format!("Node {} has {}: {faults}.", config.node.id, history.len()))?;
            if !faults.is_none() || history.len() != count {
                wrong.push(config.node.id.0);
            }
        }
        if wrong.is_empty() {
            return Ok(());
        }
        Err(NodeError::Failed(format!(
            "the history of {} is not what was acknowledged",
            name(&wrong)
        )))
    }

    fn running(&self) -> Vec<u64> {
        self.children.pids().keys().map(|node| node.0).collect()
    }

    /// Kills these nodes together, and returns the time at which the last has exited.
    async fn kill(&mut self, nodes: &[u64]) -> Result<Instant, NodeError> {
        for node in nodes {
            self.children.kill(NodeId(*node))?;
        }
        while nodes.iter().any(|node| self.children.is_running(NodeId(*node)))
            && let Some(event) = self.events.recv().await
        {
            self.on_event(event, nodes)?;
        }
        Ok(Instant::now())
    }

    /// Fails if a node has exited that was not `killed`.
    fn on_event(&mut self, event: Event, killed: &[u64]) -> Result<(), NodeError> {
        let Event::Exited { node, reason } = event else { return Ok(()) };
        self.children.exited(node)?;
        if killed.contains(&node.0) { Ok(()) } else { Err(not_ready(self.cluster, node, &reason)) }
    }

    /// Waits for a step's messages. Returns the time from `since` to the first acknowledgement.
    async fn chat_continues(&mut self, since: Instant) -> Result<String, NodeError> {
        loop {
            let times = self.traffic.acknowledged_after(since);
            if times.len() >= MESSAGES_PER_STEP {
                return Ok(seconds(times[0] - since));
            }
            self.pause("messages to be acknowledged", since).await?;
        }
    }

    /// Waits until all nodes vote, and have applied what any has applied now.
    async fn wait_until_caught_up(&mut self) -> Result<(), NodeError> {
        let newest = |status: Status| status.nodes.iter().map(|node| node.applied).max();
        let index = self.wait_for_status("the status", newest).await?;
        let is_done = |it: &NodeStatus| it.reachable && it.part == "voter" && it.applied >= index;
        let all = |status: Status| status.nodes.iter().all(is_done).then_some(());
        self.wait_for_status("all nodes to catch up", all).await
    }

    async fn wait_for_status<T>(
        &mut self,
        what: &str,
        find: impl Fn(Status) -> Option<T>,
    ) -> Result<T, NodeError> {
        let began = Instant::now();
        loop {
            if let Some(found) = find(parse(self.owner.get("/v1/cluster").await?)?) {
                return Ok(found);
            }
            self.pause(what, began).await?;
        }
    }

    /// Pauses between two polls. Fails if a node or a sender has failed, or the wait has taken too long.
    async fn pause(&mut self, what: &str, began: Instant) -> Result<(), NodeError> {
        sleep(POLL_INTERVAL).await;
        while let Ok(event) = self.events.try_recv() {
            self.on_event(event, &[])?;
        }
        if began.elapsed() > READY_TIMEOUT {
            let waited = READY_TIMEOUT.as_secs();
            return Err(NodeError::Failed(format!(
                "timed out after {waited} s of waiting for {what}"
            )));
        }
        self.traffic.check()
    }
}

fn narrate(line: &str) -> Result<(), NodeError> {
    print(&format!("   {line}\n"))
}

fn name(nodes: &[u64]) -> String {
    Vec::from_iter(nodes.iter().map(|node| format!("node {node}"))).join(" and ")
}
