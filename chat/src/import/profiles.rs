//! The job titles and time zones of imported accounts.

use crate::{
    apply::{Entry, ExecResult},
    id::AccountId,
    limits::COMMAND_BYTES_MAX,
    outcome::CommandResponse,
    profiles::about::{ABOUT_BYTES_MAX, SetAbout},
    rejection::Rejection,
    state::State,
};

/// Profiles that one command sets.
pub const IMPORTED_PROFILES_MAX: usize = 32;

const _: () = assert!(
    IMPORTED_PROFILES_MAX * (5 * ABOUT_BYTES_MAX + 16) + 1024 <= COMMAND_BYTES_MAX,
    "the profiles fit a command, even with four bytes for each character of a job title"
);

/// Validates the profiles of one command. Valid ones fit it.
///
/// # Errors
/// [`Rejection::Malformed`] if there are too many, or [`Rejection::ProfileInvalid`].
pub fn check_profiles(profiles: &[(AccountId, SetAbout)]) -> Result<(), Rejection> {
    if profiles.len() > IMPORTED_PROFILES_MAX {
        return Err(Rejection::Malformed);
    }
    profiles.iter().all(|(_, about)| about.is_valid()).ok_or(Rejection::ProfileInvalid)
}

impl State {
    pub(super) fn import_profiles(
        &mut self,
        entry: Entry,
        by: AccountId,
        profiles: &[(AccountId, SetAbout)],
    ) -> ExecResult {
        self.visible_import(by)?;
        check_profiles(profiles)?;
        for (account, about) in profiles {
            // Once somebody has signed in, the profile is theirs.
            if self.is_unclaimed(*account) {
                self.set_about(entry, *account, about)?;
            }
        }
        // Clients reload when the import ends.
        Ok((CommandResponse::SettingChanged, None))
    }
}
