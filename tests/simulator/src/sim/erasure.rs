//! Checks that deleted data is physically erased, by searching every file of every disk for it.

use std::collections::BTreeSet;

use election::NodeId;
use replicated_log::node::Request;

use super::{
    event_loop::{Event, World},
    invariants::{Checked, Violation, violated},
    node::{Failure, Node},
};

/// Prefix of the unique tag in each message body.
const TAG_PREFIX: &[u8] = b"<text ";
const DIGITS: usize = 8;
/// Polling interval.
const WATCH_US: u64 = 50_000;

/// Returns a message body with a unique, searchable tag.
pub(super) fn tagged_body(number: u64, text: &str) -> String {
    format!("<text {number:08x}> {text}")
}

/// Returns all tags found in `bytes`.
fn tags(bytes: &[u8]) -> impl Iterator<Item = &[u8]> {
    let starts =
        bytes.windows(TAG_PREFIX.len()).enumerate().filter(|(_, window)| *window == TAG_PREFIX);
    starts.filter_map(|(start, _)| {
        bytes.get(start + TAG_PREFIX.len()..start + TAG_PREFIX.len() + DIGITS)
    })
}

impl World {
    /// Checks that no member's disk holds deleted data two checkpoints after the last client request. Returns false
    /// while those checkpoints are pending.
    pub(super) fn is_erased(&mut self) -> Result<bool, Violation> {
        let newest = self.checkers.newest();
        let since = *self.quiet_since.get_or_insert(newest);
        let members: Vec<&Node> =
            self.nodes.values().filter(|node| self.must_converge(node)).collect();
        if members.iter().all(|node| node.has_compacted_since(since)) {
            let members: Vec<NodeId> = members.iter().map(|node| node.id).collect();
            members.into_iter().try_for_each(|id| self.check_erased(id))?;
            self.trace.count("disks were searched for deleted data");
            return Ok(true);
        }
        let is_idle = members.iter().all(|node| node.is_idle());
        if let Some(leader) = self.leader().filter(|_| is_idle) {
            self.request(leader, Request::Checkpoint)?;
        }
        self.queue.after(WATCH_US, Event::CheckProgress);
        Ok(false)
    }

    fn check_erased(&self, id: NodeId) -> Checked {
        let node = &self.nodes[&id];
        let live = match node.live_tags() {
            Ok(live) => live,
            Err(Failure::Invariant(violation)) => return Err(violation),
            // Corruption that no read has detected yet.
            Err(Failure::Disk(_)) if node.may_find_corruption(true) => return Ok(()),
            Err(Failure::Disk(error)) => return violated(format!("node {id}: {error:?}")),
        };
        for file in node.disk.names() {
            let bytes = node.disk.bytes(&file);
            if let Some(deleted) = tags(&bytes).find(|name| !live.contains(*name)) {
                let deleted = String::from_utf8_lossy(deleted);
                return violated(format!(
                    "erasure: node {id} still has the deleted message {deleted} in {file}"
                ));
            }
        }
        Ok(())
    }
}

impl Node {
    pub(super) fn is_idle(&self) -> bool {
        self.process.as_ref().is_some_and(|process| process.runtime.is_archiver_idle())
    }

    /// Whether the node has written two checkpoints after index `since`, and finished the compaction for the newer
    /// one.
    fn has_compacted_since(&self, since: u64) -> bool {
        let archive = self.process.as_ref().map(|process| &process.runtime.store().archive);
        self.is_idle()
            && archive.is_some_and(|archive| match archive.checkpoints()[..] {
                [newest, older] => older.index > since && archive.live_at() == newest.index,
                _ => false,
            })
    }

    /// Returns the tags that may still be on disk: those of live messages, and of entries that are still in the
    /// log.
    fn live_tags(&self) -> Result<BTreeSet<Vec<u8>>, Failure> {
        let process = self.process.as_ref().expect("all members are running");
        let (store, mut live) = (process.runtime.store(), BTreeSet::new());
        let (first, last) = store.reader.bounds();
        let indexes: Vec<u64> =
            chat::State::live(&process.runtime.state()).chain(first..=last).collect();
        for index in indexes {
            let entry = store.pick(&[index])?.pop();
            let payload = entry.map(|entry| entry.payload).unwrap_or_default();
            live.extend(tags(&payload).map(<[u8]>::to_vec));
        }
        Ok(live)
    }
}
