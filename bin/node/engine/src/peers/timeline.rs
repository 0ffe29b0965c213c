//! The timeline of failures and failovers. Each node keeps its own in memory, so it costs no log entries.
//!
//! A node that was down or cut off has missed events. When it is back, it broadcasts its history, and the peers that
//! have observed the cluster for longer respond with theirs, which it adopts.

mod recorder;
#[cfg(test)]
mod tests;

use std::sync::{Mutex, MutexGuard, OnceLock, PoisonError};

use bytes::Bytes;
use replicated_log::{
    node::Sample,
    peers::{MemberOverview, Overview},
};
use serde::{Deserialize, Serialize};
use tokio::sync::mpsc;

use self::recorder::{Contact, Event, History, Observation, Recorder};
use crate::clock::utc::rfc3339;

/// The first byte of a broadcast packet with a history.
const MARKER: u8 = 0x7e;

/// The kind of a [`TimelineEvent`]. Clients must ignore kinds that they do not know.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize, utoipa::ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum TimelineEventKind {
    /// The timeline begins, with the node as leader.
    Started,
    /// The node stopped responding.
    Failed,
    /// The node was shut down.
    Stopped,
    /// The node became the leader.
    TookOver,
    /// The node responds again.
    Returned,
    /// The node has applied the entries that it missed.
    CaughtUp,
    /// The node cannot reach enough others to serve.
    QuorumLost,
    /// Chat is available again, with the node as leader.
    QuorumRestored,
}

/// An event of the cluster's timeline.
#[derive(Clone, Debug, Eq, PartialEq, Serialize, utoipa::ToSchema)]
pub struct TimelineEvent {
    /// Its time, in RFC 3339. A failure has the time of the last contact.
    pub time: String,
    /// Its kind.
    pub kind: TimelineEventKind,
    /// The node that it is about.
    pub node: u64,
    /// For `took_over` and `quorum_restored`, the time since the last contact with the previous leader.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub took_ms: Option<u64>,
}

/// One node's timeline, shared between the consensus thread and the service.
#[derive(Debug, Default)]
pub struct Timeline {
    recorder: Mutex<Recorder>,
    peers: OnceLock<mpsc::Sender<Bytes>>,
}

impl Timeline {
    /// Records what has changed since the previous sample. `time_us` is the wall clock.
    pub(crate) fn observe(&self, sample: Sample<'_>, overview: &Overview, time_us: u64) {
        let Sample { status, view, reports, has_leader_contact, .. } = sample;
        let now_us = reports.now().0;
        let member = |MemberOverview { member, report, reported_at, .. }: &MemberOverview| {
            let contact = report.as_ref().map(|report| Contact {
                at_us: reported_at.map_or(now_us, |at| at.0),
                applied: report.applied,
                is_draining: report.draining,
            });
            (member.node.0, contact)
        };
        let observation = Observation {
            me: status.me.node.0,
            now_us,
            time_us,
            leader: view.leader.filter(|_| !view.is_joining).map(|leader| leader.0),
            has_leader_contact: has_leader_contact || view.leader == Some(status.me.node),
            is_down: view.down.is_some(),
            members: overview.members.iter().map(member).collect(),
        };
        self.broadcast(self.recorder().observe(&observation));
    }

    /// Sets the queue of packets for all peers.
    pub(crate) fn connect(&self, peers: mpsc::Sender<Bytes>) {
        self.peers.get_or_init(|| peers);
    }

    /// Handles a broadcast packet, if it has a peer's history.
    pub(crate) fn receive(&self, packet: &[u8]) {
        if let Some(Ok(history)) = packet.strip_prefix(&[MARKER]).map(postcard::from_bytes) {
            self.broadcast(self.recorder().receive(history));
        }
    }

    /// Returns the events, oldest first.
    pub(crate) fn events(&self) -> Vec<TimelineEvent> {
        let events = self.recorder().events().to_vec();
        let view = |Event { time_us, kind, node, took_ms }| TimelineEvent {
            time: rfc3339(time_us),
            kind,
            node,
            took_ms,
        };
        events.into_iter().map(view).collect()
    }

    /// Returns a checksum of the events' times, if there are any.
    pub(crate) fn tag(&self) -> Option<u32> {
        let (recorder, mut hasher) = (self.recorder(), crc32fast::Hasher::new());
        recorder.events().iter().for_each(|event| hasher.update(&event.time_us.to_le_bytes()));
        (!recorder.events().is_empty()).then(|| hasher.finalize())
    }

    fn broadcast(&self, history: Option<&History>) {
        if let Some((history, peers)) = history.zip(self.peers.get())
            && let Ok(packet) = postcard::serialize_with_flavor(history, vec![MARKER])
        {
            // The exchange is repeated, so a full queue may drop the packet.
            drop(peers.try_send(packet.into()));
        }
    }

    fn recorder(&self) -> MutexGuard<'_, Recorder> {
        self.recorder.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
