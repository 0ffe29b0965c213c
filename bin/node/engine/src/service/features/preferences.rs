//! Preferences, which sync between a user's devices.

use std::collections::BTreeMap;

use chat::{
    RequestId, TeamAction,
    batch::{PARTS_MAX, Part},
    limits,
};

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

    /// Sets all of these preferences or none. An empty value removes one.
    ///
    /// # Errors
    /// There are too many, one is invalid, or the preference quota is used up.
    pub async fn set_preferences(
        &self,
        caller: Caller,
        request: RequestId,
        items: BTreeMap<String, String>,
    ) -> Result<(), ServiceError> {
        if !(1..=PARTS_MAX).contains(&items.len()) {
            return Err(ServiceError::malformed(format!("specify 1 to {PARTS_MAX} preferences")));
        }
        items.iter().try_for_each(|(key, value)| limits::preference(key, value))?;
        // Removals come first, because they make room in the quota.
        let mut items = Vec::from_iter(items);
        items.sort_by_key(|(_, value)| !value.is_empty());
        let parts = items
            .into_iter()
            .map(|(key, value)| Part::Team(TeamAction::SetPreference { key, value }));
        self.execute_all(caller, request, parts.collect()).await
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
