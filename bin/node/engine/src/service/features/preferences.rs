//! Preferences, which sync between a user's devices.

use std::collections::BTreeMap;

use chat::{RequestId, TeamAction};

use crate::service::{Caller, RequestContext, ServiceError};

impl RequestContext {
    /// Returns the caller's preferences, which sync across their devices.
    #[must_use]
    pub fn preferences(&self, caller: Caller) -> BTreeMap<String, String> {
        self.read_state(|state| {
            let preferences = state.preferences(caller.account);
            preferences.map(|(key, value)| (key.clone(), value.clone())).collect()
        })
    }

    /// Sets a preference. An empty value removes it.
    ///
    /// # Errors
    /// The key or value is too long, or the preference quota is used up.
    pub async fn set_preference(
        &self,
        caller: Caller,
        request: RequestId,
        key: String,
        value: String,
    ) -> Result<(), ServiceError> {
        let action = TeamAction::SetPreference { key, value };
        self.execute_team_action(caller, request, action).await.map(drop)
    }
}
