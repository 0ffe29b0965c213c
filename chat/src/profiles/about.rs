//! The job title and the time zone in a profile.

use alloc::string::String;

use serde::{Deserialize, Serialize};

use crate::{
    apply::{Entry, ExecResult},
    checkpoint::section::{Section, all, item},
    id::AccountId,
    limits,
    outcome::{CommandResponse, Event},
    rejection::Rejection,
    state::State,
};

/// The length of a job title, and of a time zone's name.
pub const ABOUT_BYTES_MAX: usize = 100;

/// The details of a profile. An empty text is not set.
#[derive(Clone, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
pub struct About {
    /// The job title.
    pub job_title: String,
    /// The IANA name of the time zone.
    pub time_zone: String,
}

/// A change of [`About`]. `None` leaves a field as it is.
#[derive(Clone, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
pub struct SetAbout {
    /// The job title.
    pub job_title: Option<String>,
    /// The time zone.
    pub time_zone: Option<String>,
}

impl SetAbout {
    /// Whether each text is one line within the limit.
    #[must_use]
    pub fn is_valid(&self) -> bool {
        self.job_title.iter().chain(&self.time_zone).all(|it| is_line(it))
    }
}

fn is_line(text: &str) -> bool {
    limits::line(text, ABOUT_BYTES_MAX).is_ok()
}

impl State {
    pub(crate) fn set_about(
        &mut self,
        entry: Entry,
        account: AccountId,
        change: &SetAbout,
    ) -> ExecResult {
        change.is_valid().then_some(()).ok_or(Rejection::ProfileInvalid)?;
        let before = self.about(account);
        let about = About {
            job_title: change.job_title.as_ref().unwrap_or(&before.job_title).clone(),
            time_zone: change.time_zone.as_ref().unwrap_or(&before.time_zone).clone(),
        };
        let event =
            (about != before).then_some(Event::AccountChanged { index: entry.index, account });
        if about == About::default() {
            self.abouts.remove(&account);
        } else {
            self.abouts.insert(account, about);
        }
        Ok((CommandResponse::SettingChanged, event))
    }

    pub(crate) fn about(&self, account: AccountId) -> About {
        self.abouts.get(&account).cloned().unwrap_or_default()
    }
}

pub(crate) const ABOUTS: Section = Section {
    tag: 92,
    name: "profile_details",
    items: |state| all(state.abouts.iter()),
    load: |state, bytes| {
        let (account, about) = item::<(AccountId, About)>(bytes)?;
        state.abouts.push(account, about).ok()
    },
    check: |state, policy| {
        for (&account, about) in state.abouts.iter() {
            let mut require = policy.about(account);
            require("deleted_account", state.is_undeleted(account));
            require("invalid_text", is_line(&about.job_title) && is_line(&about.time_zone));
        }
    },
};
