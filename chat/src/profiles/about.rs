//! The job title and the time zone in a profile.

use alloc::string::String;

use serde::{Deserialize, Serialize};

use crate::{
    apply::{Entry, ExecResult},
    checkpoint::section::{Section, all, item},
    id::AccountId,
    limits::{self, LEVEL_16, LEVEL_17},
    outcome::{CommandResponse, Event},
    rejection::Rejection,
    state::State,
};

/// The size of a time zone's name, and below [`LEVEL_17`] of a job title.
pub const ABOUT_BYTES_MAX: usize = 100;
/// The length of a job title.
pub const JOB_TITLE_CHARS_MAX: usize = 100;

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
    /// Whether each text is one line within its limit at the newest feature level.
    #[must_use]
    pub fn is_valid(&self) -> bool {
        self.job_title.as_deref().is_none_or(is_job_title)
            && self.time_zone.as_deref().is_none_or(is_time_zone)
    }

    /// The lowest feature level at which it can be valid.
    pub(crate) const fn level(&self) -> u16 {
        match &self.job_title {
            Some(title) if title.len() > ABOUT_BYTES_MAX => LEVEL_17,
            Some(_) | None => LEVEL_16,
        }
    }
}

fn is_job_title(text: &str) -> bool {
    text.chars().count() <= JOB_TITLE_CHARS_MAX && limits::line(text, usize::MAX).is_ok()
}

fn is_time_zone(text: &str) -> bool {
    limits::line(text, ABOUT_BYTES_MAX).is_ok()
}

impl State {
    pub(crate) fn check_about(&self, change: &SetAbout) -> Result<(), Rejection> {
        let is_valid = change.is_valid() && change.level() <= self.level.max(LEVEL_16);
        is_valid.ok_or(Rejection::ProfileInvalid)
    }

    pub(crate) fn set_about(
        &mut self,
        entry: Entry,
        account: AccountId,
        change: &SetAbout,
    ) -> ExecResult {
        self.check_about(change)?;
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
            require(
                "invalid_text",
                is_job_title(&about.job_title) && is_time_zone(&about.time_zone),
            );
        }
    },
};
