//! The time of the last mail that told the owners of a serious finding. It outlasts failovers and restarts, so that
//! they get at most one a day.

use serde::{Deserialize, Serialize};

use crate::{
    Role,
    checkpoint::section::{Section, all, item},
    id::AccountId,
    rejection::Rejection,
    state::State,
};

/// A compare-and-set of the time of the last alert. Of two leaders that propose one, only the first succeeds.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct AlertTime {
    /// The stored time.
    pub from_us: u64,
    /// The new time.
    pub to_us: u64,
}

impl State {
    pub(crate) fn set_alert_time(&mut self, time: AlertTime) -> Result<(), Rejection> {
        (self.email.alerted_us == time.from_us).ok_or(Rejection::TimeInvalid)?;
        self.email.alerted_us = time.to_us;
        Ok(())
    }

    /// The leader's clock at the last alert, or 0.
    #[must_use]
    pub const fn alerted_us(&self) -> u64 {
        self.email.alerted_us
    }

    /// The active owners who have a confirmed address.
    pub fn alert_recipients(&self) -> impl Iterator<Item = AccountId> {
        let accounts = self.email.contacts.keys().copied();
        accounts.filter(|id| self.is_active(*id) && self.account_known(*id).role == Role::Owner)
    }
}

pub(crate) const LAST_ALERT: Section = Section {
    tag: 98,
    name: "last_alert",
    items: |state| all(Some(state.alerted_us()).filter(|it| *it > 0).into_iter()),
    load: |state, bytes| {
        state.email.alerted_us = item::<u64>(bytes)?;
        Some(())
    },
    check: |_, _| {},
};
