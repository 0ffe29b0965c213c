//! Pausing notifications, and keywords.

use chat::{RequestId, TeamAction, normalize, notifications::check_keywords};

use crate::service::{Caller, RequestContext, ServiceError};

impl RequestContext {
    /// Pauses the caller's notifications, or with `None` resumes them.
    ///
    /// # Errors
    /// The time is not within the coming year.
    pub async fn pause(
        &self,
        caller: Caller,
        request: RequestId,
        until_us: Option<u64>,
    ) -> Result<(), ServiceError> {
        self.execute_team_action(caller, request, TeamAction::Pause(until_us)).await.map(drop)
    }

    /// Replaces the caller's keywords.
    ///
    /// # Errors
    /// There are too many, or one is invalid.
    pub async fn set_keywords(
        &self,
        caller: Caller,
        request: RequestId,
        words: &[String],
    ) -> Result<(), ServiceError> {
        // Arabic, Chinese and Japanese have their own commas. The fold refuses an ASCII one.
        let words =
            words.iter().flat_map(|list| list.split(['،', '、', '，', '､'])).map(normalize::word);
        check_keywords(words.clone())?;
        self.execute_team_action(
            caller,
            request,
            TeamAction::SetKeywords(words.map(str::to_owned).collect()),
        )
        .await
        .map(drop)
    }
}
