//! Draws the calls and reads of each program, their keys, and the moments at which their callers give up.

use std::{collections::VecDeque, time::Duration};

use election::NodeId;
use replicated_log::app::Limits;

use super::{
    AppWorld, Event,
    calls::Step,
    versions::{Kind, Operation},
};
use crate::sim::{invariants::Checked, rng::Rng};

/// The most calls, and the most reads, that one program awaits.
const PENDING_MAX: usize = 12;
/// The operations with a key that a remote client may send again.
const REPEATABLE_MAX: usize = 24;

#[derive(Debug)]
pub(super) struct Workload {
    pub(super) limits: Limits,
    /// The shares of the attempts that arrive late, and whose response is lost.
    pub(super) late_per_mille: u64,
    pub(super) lost_per_mille: u64,
    key_per_mille: u64,
    drop_per_mille: u64,
    padding_max: u64,
    repeatable: VecDeque<Operation>,
    last_id: u64,
}

impl Workload {
    pub(super) fn draw(rng: &mut Rng) -> Self {
        let window = *rng.pick(&[1, 3, 8, usize::MAX]);
        let idle_max = Duration::from_millis(*rng.pick(&[300, 2_000, 3_600_000]));
        Self {
            limits: Limits { window, idle_max },
            late_per_mille: *rng.pick(&[0, 20, 200]),
            lost_per_mille: *rng.pick(&[0, 20, 200]),
            key_per_mille: *rng.pick(&[100, 300, 800]),
            drop_per_mille: *rng.pick(&[0, 50, 300]),
            padding_max: *rng.pick(&[1, 3_000, 3_000]),
            repeatable: VecDeque::new(),
            last_id: 0,
        }
    }

    /// Returns a new id for an operation, a read or a handle.
    pub(super) const fn next_id(&mut self) -> u64 {
        self.last_id += 1;
        self.last_id
    }

    /// Draws an operation that this version of the program has.
    fn draw_operation(&mut self, version: u16, rng: &mut Rng) -> Operation {
        let kinds = [Kind::Add, Kind::Add, Kind::Add, Kind::Gamble, Kind::Weighted, Kind::Reward];
        let count = if version == 1 || rng.chance(500) { 4 } else { kinds.len() };
        let kind = *rng.pick(&kinds[..count]);
        let padding = usize::try_from(rng.below(self.padding_max)).expect("it is small");
        let id = self.next_id();
        let operation = Operation { id, kind, key: None, padding };
        if !rng.chance(self.key_per_mille) {
            return operation;
        }
        let earlier = self.repeatable.get(rng.slot(REPEATABLE_MAX));
        match (earlier.filter(|it| it.since() <= version), rng.below(10)) {
            (Some(earlier), 0..4) => *earlier,
            (Some(earlier), 4) => Operation { key: earlier.key, ..operation },
            _ => {
                let operation = Operation { key: Some(id), ..operation };
                self.repeatable.push_front(operation);
                self.repeatable.truncate(REPEATABLE_MAX);
                operation
            }
        }
    }
}

impl AppWorld {
    /// Begins a few calls and perhaps a read, and then pauses, sometimes for long enough that the session expires.
    pub(super) fn load(&mut self, node: NodeId, id: u64) -> Checked {
        let is_stormy = self.is_stormy();
        let Some(handle) = self.handle(node).filter(|it| it.id == id && is_stormy) else {
            return Ok(());
        };
        let (calls, reads) = (handle.calls.len(), handle.reads.len());
        let pause_us_max = if self.rng.chance(20) { 4_000_000 } else { 150_000 };
        let pause_us = self.rng.below(pause_us_max);
        self.queue.after(pause_us, Event::Load { node, handle: id });
        for _ in 0..(*self.rng.pick(&[1, 1, 2, 5])).min(PENDING_MAX - calls) {
            let operation = self.workload.draw_operation(self.hosts[&node].version, &mut self.rng);
            let call = self.begin_call(node, operation)?;
            // The other calls wait for as long as it takes.
            if self.rng.chance(700) {
                let timeout_us = self.rng.log_uniform(10_000, 10_000_000);
                self.queue.after(timeout_us, Event::Call(node, call, Step::Timeout));
            }
            if self.rng.chance(self.workload.drop_per_mille) {
                let drop_us = self.rng.log_uniform(50, 500_000);
                self.queue.after(drop_us, Event::Call(node, call, Step::Drop));
            }
        }
        if reads < PENDING_MAX && self.rng.chance(400) { self.begin_read(node) } else { Ok(()) }
    }
}
