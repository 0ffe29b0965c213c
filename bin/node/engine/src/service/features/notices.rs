//! Notices in channels, and the caller's additions to channels.

use chat::notices::{AdditionView, NoticeView};

use super::channel::lookup_channel_name;
use crate::service::{Caller, RequestContext, ServiceError};

impl RequestContext {
    /// Lists a channel's notices, oldest first.
    ///
    /// # Errors
    /// The channel does not exist or is not visible to the caller.
    pub fn notices(&self, caller: Caller, channel: &str) -> Result<Vec<NoticeView>, ServiceError> {
        let channel = lookup_channel_name(channel)?;
        Ok(self.read_state(|state| state.notices(caller.account, &channel))?)
    }

    /// Lists the channels that others have recently added the caller to, newest first.
    #[must_use]
    pub fn additions(&self, caller: Caller) -> Vec<AdditionView> {
        self.read_state(|state| state.additions(caller.account))
    }
}
