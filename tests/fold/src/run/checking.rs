//! The schedule of the checks. The cheap ones follow every command, and the costly ones take samples.

use chat::{
    Action, Applied, Body, Command, State, TeamAction,
    limits::{LEVEL_18, LEVEL_19},
    steps::counted,
};

use super::Run;
use crate::{
    checks::{self, Breach, Transition, delivery, hold, imports, levels, live, sample},
    commands::Kind,
};

/// The bound on the work of an entry with shrunk limits. Only those count [steps](chat::steps).
const ENTRY_STEPS_MAX: u64 = 10_000;
/// Up to this size, the wake-ups and events of the whole team are checked after a command, and otherwise half as many.
const RECIPIENTS_MAX: usize = 6;
/// The accounts and channels that are compared with the model in one check.
const COMPARED_MAX: usize = 4;
/// The first accepted command of each kind is probed with a chance of one in this many.
const PROBE_ONE_IN: u64 = 4;
/// Rejected commands are probed this many times less often.
const REJECTED_FACTOR: u64 = 8;
/// The accounts look up their messages after one in this many accepted commands.
const LOOKUP_ONE_IN: u64 = 16;
/// Probes and lookups take time in proportion to the state, so their chances halve after this many entries.
const ENTRIES_PER_SIZE: u64 = 500;
/// The two entries of a probe are one microsecond apart. Most periods are whole milliseconds, so with this delay none
/// ends between them.
const PROBE_DELAY_US: u64 = 499;

impl Run<'_> {
    /// Checks the command that the state has just applied, and then applies it to the replica.
    pub(super) fn check_command(&mut self, command: &Command, kinds: &[Kind], applied: Applied) {
        let size = 1 + self.entries() / ENTRIES_PER_SIZE;
        let is_probed = self.is_probed(kinds, applied, size);
        let (before, after, stamp_us) = (&self.replica, &self.state, self.now_us);
        let it = Transition { before, after, level: self.level, command, applied };
        assert!(after.time_us() > before.time_us(), "log time stands still");
        if let Body::Act { action: Action::Team(TeamAction::Undo { id, .. }), .. } = *command.body()
            && applied.event.is_some()
            && self.readers.is_deletion(id)
        {
            let since = self.changed.iter().filter(|(_, index)| **index > id);
            self.coverage.before_undo.extend(since.map(|(kind, _)| *kind));
        }
        checks::batch(before, after, command, stamp_us, applied.outcome);
        self.model.apply(it);
        if let Ok(accepted) = applied.outcome
            && !accepted.repeated
        {
            self.readers.delete_account(it, &self.known.accounts);
            self.readers.apply(after, command.body(), accepted.response);
        }
        if it.is_executed() {
            let conversations = &self.known.conversations;
            let mut breaches = vec![self.privacy.follow(it, conversations)];
            if self.highest_level >= LEVEL_18 && self.sampler.u64(..size) == 0 {
                breaches.push(self.destruction.check(it, conversations));
                breaches.push(self.privacy.check(after, conversations));
            }
            if before.has_legal_hold() && self.sampler.u64(..size) == 0 {
                self.destruction.check_hold(it);
            }
            self.destruction.follow(it);
            for Breach { kind, detail } in breaches.into_iter().flatten() {
                assert!(!after.has_safe_defaults(), "{kind}: {detail}, at {}", it.describe());
                if self.level == LEVEL_18 {
                    self.coverage.note(kind);
                }
            }
        }
        if it.is_executed() || applied.event.is_some() || is_probed {
            let is_small = self.known.accounts.len() <= RECIPIENTS_MAX;
            let count = if is_small { RECIPIENTS_MAX } else { RECIPIENTS_MAX / 2 };
            let accounts = sample(&self.known.accounts, count, &mut self.sampler);
            delivery::wakeups(it, &accounts);
            delivery::audience(it, &self.readers, &accounts);
            if is_probed || self.sampler.u64(..LOOKUP_ONE_IN * size) == 0 {
                delivery::messages(it, &self.readers, &accounts);
                imports::is_silent(it, &accounts);
            }
        }
        if is_probed {
            checks::probe(before, self.level, command, stamp_us + PROBE_DELAY_US);
            if self.sampler.u8(..16) == 0 {
                let any_us = self.sampler.u64(..) >> self.sampler.u8(..16);
                checks::probe(before, self.level, command, any_us);
            }
        }
        let (replayed, steps) = counted(|| self.replica.apply(after.applied(), stamp_us, command));
        if self.level >= LEVEL_19 {
            assert!(steps <= ENTRY_STEPS_MAX, "an entry takes {steps} steps: {command:.400?}");
            self.coverage.steps_max = self.coverage.steps_max.max(steps);
        }
        assert_eq!(replayed, applied, "the replica has another result for {command:.400?}");
    }

    /// The chance falls with each probe of a kind, so that rare commands are probed about as often as frequent ones.
    fn is_probed(&mut self, kinds: &[Kind], applied: Applied, size: u64) -> bool {
        let is_rejected = applied.outcome.is_err();
        let probes = self.probes.entry((kinds.last().copied(), is_rejected)).or_default();
        let factor = if is_rejected { REJECTED_FACTOR } else { 1 };
        let is_probed = self.sampler.u64(..PROBE_ONE_IN * factor * size * (1 + *probes)) == 0;
        *probes += u64::from(is_probed);
        is_probed
    }

    /// Compares the state with the models and with the replica.
    pub(super) fn check_content(&mut self) {
        let Self { state, known, model, sampler, .. } = self;
        checks::same_state(state, &self.replica);
        self.compaction.run(state);
        let accounts = sample(&known.accounts, COMPARED_MAX, sampler);
        live::texts(state, known, (model, &self.readers), &self.bodies);
        live::files(state, model, &accounts);
        hold::readers(state, model, &known.accounts, &accounts);
        model.check_accounts(state);
        for &reader in accounts.iter().filter(|id| !state.is_bot(**id)) {
            model.check_reader(state, reader, &self.bodies, sampler);
        }
        if let Some(&reader) = sampler.choice(&accounts).filter(|id| !state.is_deleted(**id)) {
            checks::scan(state, known, reader, sampler);
        }
        for id in sample(&known.conversations, COMPARED_MAX, sampler) {
            levels::channel(state, self.level, id, &accounts);
        }
        levels::sections(state, self.highest_level);
        levels::migrations(state, self.level);
    }

    /// Applies an entry that is no command to the state and to the replica.
    pub(super) fn pass(&mut self, pass: impl Fn(&mut State, u64)) {
        for state in [&mut self.state, &mut self.replica] {
            pass(state, state.applied() + 1);
        }
    }

    /// Continues with another state, as a new cluster does.
    pub(super) fn replace_state(&mut self, state: State) {
        self.replica = state.clone();
        self.state = state;
    }
}
