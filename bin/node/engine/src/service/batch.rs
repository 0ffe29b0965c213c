//! Requests with several changes of one object, which take effect together or not at all.

use chat::{Action, Rejection, RequestId, Setting, SettingChange, TeamAction, batch::Part};
use sha2::{Digest, Sha256};

use super::{Caller, Kind, RequestContext, ServiceError, SubmitError};

impl RequestContext {
    /// Applies all parts of a request, or none.
    pub(super) async fn execute_all(
        &self,
        caller: Caller,
        request: RequestId,
        parts: Vec<Part>,
    ) -> Result<(), ServiceError> {
        let action = match &parts[..] {
            [] => return Ok(()),
            [part] if is_plain_alone(part) => self.read_untracked(|state| part.action(state))?,
            _ => Action::Batch(parts),
        };
        self.execute(caller, request, action).await.map(drop)
    }

    /// Checks that no part would be rejected after another has taken effect.
    pub(super) fn try_parts(&self, caller: Caller, parts: &[Part]) -> Result<(), Rejection> {
        let now_us = self.service.clock_us();
        self.read_untracked(|state| state.try_parts(caller.account, caller.session, now_us, parts))
    }
}

/// Whether a request with only this part is a plain command, and not a batch of one. This is frozen, because a retry
/// through a node of the previous release must build the same command.
fn is_plain_alone(part: &Part) -> bool {
    if let Part::Setting(change) = part {
        return matches!(
            change,
            SettingChange::EraseWithin { .. }
                | SettingChange::Set(Setting::KeepForever | Setting::KeepFor { .. })
                | SettingChange::Registration(_)
                | SettingChange::Name(_)
        );
    }
    !matches!(
        part,
        Part::Team(
            TeamAction::SetAnnouncement { .. }
                | TeamAction::RenameUser { .. }
                | TeamAction::SetGuestEnd { .. }
        )
    )
}

impl ServiceError {
    /// The error of one command of a request. `Unavailable` must not claim that nothing was done.
    pub(super) fn after_changes(self, has_changes: bool) -> Self {
        if has_changes && self.kind == Kind::Unavailable {
            SubmitError::OutcomeUnknown.into()
        } else {
            self
        }
    }
}

/// An id for the nth command of a request. It has the same time, and no counter in a client's ids reaches it.
pub(super) fn derived_request_id(request: RequestId, number: u64) -> RequestId {
    let hash =
        Sha256::new().chain_update(request.bytes()).chain_update(number.to_be_bytes()).finalize();
    let random = hash.iter().fold(0, |bits, byte| bits << 8 | u128::from(*byte));
    RequestId::new(request.time_us() / 1_000, random)
}
