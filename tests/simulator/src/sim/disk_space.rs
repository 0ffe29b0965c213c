//! Simulates other programs filling a disk for a while.
//!
//! As on a real node, the core learns the free space at each tick. A write may fail with `ENOSPC` before then,
//! which ends the process.

use election::NodeId;
use replication::DiskSpace;

use super::{
    event_loop::{Event, World},
    invariants::Checked,
    node::Process,
    runtime::RESERVE_BYTES,
};

impl World {
    /// Temporarily fills a random node's disk, either completely or so that little space remains.
    pub(super) fn fill_disk(&mut self) -> bool {
        let id = self.draw_node();
        if self.nodes[&id].disk.free_bytes().is_some() {
            return false;
        }
        let left_bytes = match self.rng.below(4) {
            0 => 0,
            1 => self.rng.below(RESERVE_BYTES / 2),
            _ => self.rng.within(RESERVE_BYTES / 2, RESERVE_BYTES),
        };
        let lasts_us = self.rng.within(10_000, 3_000_000);
        self.node_mut(id).disk.set_free_bytes(left_bytes);
        self.trace_event("filled", id, left_bytes, lasts_us);
        self.queue.after(lasts_us, Event::SpaceFreed { node: id });
        true
    }

    /// Frees the disk space again.
    pub(super) fn free_disk(&mut self, id: NodeId) {
        self.node_mut(id).disk.set_capacity(None);
        self.trace_event("emptied", id, 0, 0);
    }

    /// Lets a node measure its free space.
    pub(super) fn report_disk_space(&mut self, id: NodeId) -> Checked {
        let (now, node) = (self.moment(id), self.node_mut(id));
        let Some(Process { runtime, .. }) = &mut node.process else { return Ok(()) };
        let before = runtime.node.status().disk_space;
        runtime.on_space(&now, &node.disk);
        let disk_space = runtime.node.status().disk_space;
        if disk_space != before {
            self.trace.count(match disk_space {
                DiskSpace::None => "a disk was full",
                DiskSpace::Low => "a disk was low on space",
                DiskSpace::Enough => "a disk had free space again",
            });
        }
        self.handle_outputs(id)
    }
}
