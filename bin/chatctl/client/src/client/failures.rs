//! The failed attempts of a request, and the error that they add up to.

use uuid::Uuid;

use super::connect_error;
use crate::ClientError;

/// The last failure of each endpoint, and whether any attempt may have taken effect.
#[derive(Debug, Default)]
pub(crate) struct Failures {
    last: Vec<(String, String)>,
    pub(crate) maybe_applied: bool,
}

impl Failures {
    pub(crate) fn add(&mut self, endpoint: String, reason: String, maybe_applied: bool) {
        self.maybe_applied |= maybe_applied;
        match self.last.iter_mut().find(|(known, _)| *known == endpoint) {
            Some((_, last)) => *last = reason,
            None => self.last.push((endpoint, reason)),
        }
    }

    pub(crate) const fn is_empty(&self) -> bool {
        self.last.is_empty()
    }

    /// Whether the failures are permanent, so that retrying is pointless.
    pub(crate) fn are_permanent(&self) -> bool {
        let reasons: Vec<&str> = self.last.iter().map(|(_, reason)| reason.as_str()).collect();
        connect_error::is_permanent(&reasons) || self.level_hold().is_some()
    }

    fn level_hold(&self) -> Option<&str> {
        connect_error::level_hold(self.last.iter().map(|(_, reason)| reason.as_str()))
    }

    /// Returns the outage message, if every node that responded reports an outage.
    pub(crate) fn outage(&self) -> Option<&str> {
        connect_error::outage(self.last.iter().map(|(_, reason)| reason.as_str()))
    }

    /// Returns the error for a request that got no response.
    pub(crate) fn give_up(&self, key: Option<Uuid>) -> ClientError {
        let detail = self.detail();
        match key {
            Some(request_id) if self.maybe_applied => ClientError::Unknown { request_id, detail },
            _ => ClientError::Unavailable { detail },
        }
    }

    pub(crate) fn detail(&self) -> String {
        if self.last.is_empty() {
            return "timed out before any node was contacted".to_owned();
        }
        if let Some(common) = self.outage().or_else(|| self.level_hold()) {
            return common.to_owned();
        }
        let each: Vec<_> =
            self.last.iter().map(|(node, reason)| format!("{node}: {reason}")).collect();
        each.join("; ")
    }
}
