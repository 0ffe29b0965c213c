//! Commands from the fold generator, so that the state of many features goes through checkpoints, restarts and state
//! transfers. The nodes' state hashes must agree as usual.

use std::collections::BTreeSet;

use chat::{AccountAction, Action, Body, Command, Outcome, RequestId};
use election::NodeId;
use fold_generator::Members;

use super::{clock::WALL_EPOCH_US, event_loop::World, invariants::Checked, rng::Rng};

const INTERVAL_US: u64 = 100_000;
/// The simulated logs and queues are small.
const COMMAND_BYTES_MAX: usize = 512;

#[derive(Debug)]
pub(super) struct Generated {
    rng: Rng,
    members: Members,
    requests: BTreeSet<RequestId>,
    next_us: u64,
}

impl Generated {
    pub(super) fn new(seed: u64) -> Self {
        let rng = Rng::new(seed.rotate_left(16));
        Self { rng, members: Members::default(), requests: BTreeSet::new(), next_us: 0 }
    }
}

impl World {
    /// Proposes a command through this node if one is due. There are none after the faults have ended.
    pub(super) fn generated_tick(&mut self, id: NodeId) -> Checked {
        let now_us = WALL_EPOCH_US + self.queue.now().0;
        let is_active = !self.is_healed && !self.workload.awaits_set_up;
        let due = self.generated.as_mut().filter(|it| is_active && it.next_us <= now_us);
        let (Some(generated), Some(process)) = (due, &self.nodes[&id].process) else {
            return Ok(());
        };
        let seed = generated.rng.next_u64();
        let body = generated.members.draw(&process.runtime.state(), now_us, seed);
        let command = Command::new(RequestId::new(now_us / 1_000, seed.into()), body);
        // The scenario of duties owns the cursors and the devices.
        let is_reserved = matches!(
            command.body(),
            Body::System(_)
                | Body::Act { action: Action::Account(AccountAction::Subscribe(_)), .. }
        );
        if is_reserved
            || command.level() > process.runtime.replica().level()
            || command.encode().len() > COMMAND_BYTES_MAX
        {
            return Ok(());
        }
        generated.next_us = now_us + INTERVAL_US;
        generated.requests.insert(command.request());
        self.propose_unawaited(id, &command)
    }

    pub(super) fn is_generated(&self, request: RequestId) -> bool {
        self.generated.as_ref().is_some_and(|generated| generated.requests.contains(&request))
    }

    /// Follows a command that the reference state has just applied.
    pub(super) fn record_generated(&mut self, command: &Command, outcome: Outcome) {
        if outcome.is_ok()
            && self.is_generated(command.request())
            && let Some(generated) = &mut self.generated
        {
            generated.members.applied(&self.reference);
            self.trace.count("a generated command was accepted");
        }
    }
}
