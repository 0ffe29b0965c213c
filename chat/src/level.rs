//! Feature level transitions. For example, [`CLOCKS_LEVEL`] checks request ids against the clocks, and
//! [`THREADS_LEVEL`] groups replies into threads.
//!
//! The level is recorded in the log, so every node switches at the same entry, and earlier entries always replay as
//! they first did.

use alloc::vec::Vec;

use crate::{
    accounts::Role,
    checkpoint::section::{Section, all, item},
    id::AccountId,
    limits::{
        ACCESS_LEVEL, CLOCKS_LEVEL, EMOJI_LEVEL, FILES_LEVEL, LEVEL_17, RECOVERY_LEVEL,
        RESILIENCE_LEVEL, SAFEGUARDS_LEVEL, SWEEP_EVERY, THREADS_LEVEL,
    },
    request::{RequestId, newest_old},
    state::{SECTIONS, State},
};

impl State {
    /// Sets the feature level of a state that was loaded from a checkpoint.
    #[must_use]
    pub const fn at_level(mut self, level: u16) -> Self {
        self.level = level;
        self
    }

    /// Applies an entry that raises the feature level.
    ///
    /// # Panics
    /// If `index` is not the next index.
    pub fn pass_level(&mut self, index: u64, level: u16) {
        self.skip(index);
        let is_new = self.level < CLOCKS_LEVEL && level >= CLOCKS_LEVEL;
        if self.level < THREADS_LEVEL && level >= THREADS_LEVEL {
            self.find_threads();
        }
        if self.level < EMOJI_LEVEL && level >= EMOJI_LEVEL {
            self.merge_reactions();
        }
        let gains_access_rules = self.level < ACCESS_LEVEL && level >= ACCESS_LEVEL;
        self.level = self.level.max(level);
        // A restored cluster passes every level again, so these steps must not change a state that is already there.
        if gains_access_rules {
            self.revoke_stale_links();
            self.delete_abandoned_channels();
        }
        if level >= RECOVERY_LEVEL {
            self.begin_recording_renames();
        }
        if level >= SAFEGUARDS_LEVEL {
            // Texts that were replaced below this level have had no erasure deadline.
            if self.reached_level.is_none() && self.has_owner() {
                self.erasure.record_deletion(self.time_us());
            }
            self.reached_level = self.reached_level.max(Some(level));
        }
        if level >= RESILIENCE_LEVEL {
            self.remove_guest_moderators();
            self.revoke_spare_invites();
        }
        if level >= LEVEL_17 {
            self.undo.begin_counting_uptime(self.time_us());
        }
        // Outcomes forgotten before this level raised no floor, so the floor is raised now. In the log's first
        // entries nothing was forgotten yet.
        if is_new && index > SWEEP_EVERY {
            self.raise_floors();
        }
    }

    /// The level of the oldest release that can have written this state. It is exact from release 0.4.0 on.
    #[must_use]
    pub fn data_level(&self) -> u16 {
        let has_sections = || SECTIONS.iter().any(|section| (section.items)(self).next().is_some());
        match self.reached_level {
            Some(level) => level,
            None if self.renames.is_some() => RECOVERY_LEVEL,
            None if has_sections() => FILES_LEVEL,
            None => 1,
        }
    }

    /// The time above which a new request id is not rejected as too old, however far log time is ahead of the
    /// clocks. `None` below [`CLOCKS_LEVEL`].
    #[must_use]
    pub fn floor_us(&self) -> Option<u64> {
        (self.level >= CLOCKS_LEVEL).then(|| self.floor.map_or(0, RequestId::time_us))
    }

    fn raise_floors(&mut self) {
        let Some(floor) = newest_old(self.time_us()) else { return };
        let all: Vec<AccountId> = self.accounts.iter().map(|(id, _)| id).collect();
        for id in all {
            self.account_known_mut(id).requests.raise_floor(floor);
            self.floor = self.floor.max(self.account_known(id).requests.dropped());
        }
    }

    pub(crate) const fn has_quotas(&self) -> bool {
        self.level >= ACCESS_LEVEL
    }

    /// Invites and emoji have small limits that an owner's bulk import may legitimately fill.
    pub(crate) fn has_team_quotas(&self, account: AccountId) -> bool {
        self.has_quotas() && self.account_known(account).role != Role::Owner
    }
}

pub(crate) const REACHED_LEVEL: Section = Section {
    tag: 72,
    name: "reached_level",
    items: |state| all(state.reached_level.into_iter()),
    load: |state, bytes| state.reached_level.replace(item(bytes)?).is_none().then_some(()),
    check: |state, policy| {
        let mut require = policy.about(());
        require("too_low", state.reached_level.is_none_or(|level| level >= SAFEGUARDS_LEVEL));
    },
};
