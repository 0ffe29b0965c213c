//! Memory shortages, which make a node's checkpoints fail their check.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use replicated_log::check::Memory;

use super::event_loop::World;

/// The memory of one machine, which outlasts restarts.
#[derive(Debug, Default)]
pub(crate) struct Shortage {
    /// The number of loads for which there is still no room.
    loads: AtomicU64,
    /// One bit for each recent load that had room. The lowest is that of the last.
    had_room: AtomicU64,
}

impl Shortage {
    pub(super) fn set(&self, loads: u64) {
        self.loads.store(loads, Relaxed);
    }

    /// Whether a load has ended since the last call, and had room.
    pub(super) fn take_load(&self) -> bool {
        self.had_room.swap(0, Relaxed) & 1 == 1
    }

    /// Forgets the last load, because it was a replay's and not that of the new checkpoint.
    pub(super) fn forget_load(&self) {
        self.had_room.store(self.had_room.load(Relaxed) >> 1, Relaxed);
    }
}

impl Memory for Shortage {
    fn available(&self) -> Option<u64> {
        (self.loads.load(Relaxed) > 0).then_some(0)
    }

    fn release(&self) {
        let had_room = self.had_room.load(Relaxed) << 1 | u64::from(self.available().is_none());
        self.had_room.store(had_room, Relaxed);
        self.set(self.loads.load(Relaxed).saturating_sub(1));
    }
}

impl World {
    /// Fails the next checks on one node, or on all of them as a bug would.
    pub(super) fn exhaust_memory(&mut self) -> bool {
        let (one, hits_all, loads) =
            (self.draw_node(), self.rng.chance(200), self.rng.within(1, 4));
        self.nodes
            .values()
            .filter(|node| hits_all || node.id == one)
            .for_each(|node| node.memory.set(loads));
        true
    }
}
