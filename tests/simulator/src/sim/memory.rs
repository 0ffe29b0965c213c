//! Memory shortages, which make a node's checkpoints fail their check.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};

use replicated_log::check::Memory;

use super::event_loop::World;

/// The memory of one machine, which outlasts restarts.
#[derive(Debug, Default)]
pub(crate) struct Shortage {
    /// The number of loads for which there is still no room.
    loads: AtomicU64,
    last_load_had_room: AtomicBool,
}

impl Shortage {
    pub(super) fn set(&self, loads: u64) {
        self.loads.store(loads, Relaxed);
    }

    /// Whether a load has ended since the last call, and had room.
    pub(super) fn take_load(&self) -> bool {
        self.last_load_had_room.swap(false, Relaxed)
    }
}

impl Memory for Shortage {
    fn available(&self) -> Option<u64> {
        (self.loads.load(Relaxed) > 0).then_some(0)
    }

    fn release(&self) {
        self.last_load_had_room.store(self.available().is_none(), Relaxed);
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
