//! Feature level transitions. For example, [`LEVEL_2`] checks request ids against the clocks, and
//! [`LEVEL_5`] groups replies into threads.
//!
//! The level is recorded in the log, so every node switches at the same entry, and earlier entries always replay as
//! they first did.

use alloc::vec::Vec;

use crate::{
    accounts::Role,
    checkpoint::section::{Section, all, item},
    id::AccountId,
    limits::{
        LEVEL_2, LEVEL_5, LEVEL_6, LEVEL_7, LEVEL_8, LEVEL_14, LEVEL_15, LEVEL_16, LEVEL_17,
        LEVEL_18, LEVEL_19, SWEEP_EVERY,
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

    /// The feature level at which the next entry is applied. A checkpoint does not have it.
    #[must_use]
    pub const fn level(&self) -> u16 {
        self.level
    }

    /// Applies an entry that raises the feature level.
    ///
    /// # Panics
    /// If `index` is not the next index.
    pub fn pass_level(&mut self, index: u64, level: u16) {
        self.skip(index);
        let is_new = self.level < LEVEL_2 && level >= LEVEL_2;
        if self.level < LEVEL_5 && level >= LEVEL_5 {
            self.find_threads();
        }
        if self.level < LEVEL_8 && level >= LEVEL_8 {
            self.merge_reactions();
        }
        let gains_access_rules = self.level < LEVEL_7 && level >= LEVEL_7;
        let gains_safe_defaults = !self.has_safe_defaults() && level >= LEVEL_19;
        self.level = self.level.max(level);
        // A restored cluster passes every level again, so these steps must not change a state that is already there.
        if gains_access_rules {
            self.revoke_stale_links();
            self.delete_abandoned_channels();
        }
        if level >= LEVEL_14 {
            self.begin_recording_renames();
        }
        if level >= LEVEL_15 {
            // Texts that were replaced below this level have had no erasure deadline.
            if self.reached_level.is_none() && self.has_owner() {
                self.erasure.record_deletion(self.time_us());
            }
            self.reached_level = self.reached_level.max(Some(level));
        }
        if level >= LEVEL_16 {
            self.remove_guest_moderators();
            self.revoke_spare_invites();
        }
        if level >= LEVEL_17 {
            self.undo.begin_counting_uptime(self.time_us());
            self.evict_link_images();
        }
        if level >= LEVEL_18 {
            self.record_earlier_suspensions();
        }
        if gains_safe_defaults {
            self.undo.begin_default_period();
            self.withdraw_outdated_invites();
            self.revoke_admins_links();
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
        match self.reached_level {
            Some(level) => level,
            None if self.renames.is_some() => LEVEL_14,
            None if self.newest_section().is_some() => LEVEL_6,
            None => 1,
        }
    }

    /// Whether the rules of [`LEVEL_19`] apply. They also do while a restored cluster passes the lower levels again.
    #[must_use]
    pub fn has_safe_defaults(&self) -> bool {
        self.reached_level >= Some(LEVEL_19)
    }

    /// The tag of the last section in this state's checkpoint. A node that does not know it cannot load the checkpoint.
    #[must_use]
    pub fn newest_section(&self) -> Option<u8> {
        SECTIONS.iter().rev().find(|it| (it.items)(self).next().is_some()).map(|it| it.tag)
    }

    /// The time above which a new request id is not rejected as too old, however far log time is ahead of the
    /// clocks. `None` below [`LEVEL_2`].
    #[must_use]
    pub fn floor_us(&self) -> Option<u64> {
        (self.level >= LEVEL_2).then(|| self.floor.map_or(0, RequestId::time_us))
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
        self.level >= LEVEL_7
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
        require("too_low", state.reached_level.is_none_or(|level| level >= LEVEL_15));
    },
};
