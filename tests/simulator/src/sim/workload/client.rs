//! The view of one simulated client: its session, its upload and its operations in flight.

use chat::{Accepted, AccountId, CommandResponse, Outcome};
use election::Micros;

use super::{Client, Kind};

impl Client {
    /// Returns the number of in-flight writes.
    pub(super) fn writes(&self) -> usize {
        let kinds = self.in_flight.values().map(|operation| &operation.kind);
        kinds.filter(|kind| matches!(kind, Kind::Write { .. })).count()
    }

    /// Returns the age of an operation.
    pub(super) fn waited_us(&self, operation: u64, now: Micros) -> u64 {
        self.in_flight.get(&operation).map_or(0, |operation| now.since(operation.begun_at).0)
    }

    /// Returns the account that the client reads as.
    pub(super) fn reader(&self) -> Option<AccountId> {
        self.session.map(|(account, _)| account)
    }

    /// Updates the client's state from an outcome.
    pub(super) fn learn(&mut self, outcome: Outcome) {
        let Ok(Accepted { response, .. }) = outcome else {
            return;
        };
        if let CommandResponse::Registered { account, session, .. } = response {
            self.session = Some((account, session));
        } else if let CommandResponse::LoggedIn { session, .. } = response {
            self.spare_session = Some(session);
        } else if let CommandResponse::AccountDeleted { .. } = response {
            // The client registers again as a new account.
            self.deleted += 1;
            (self.session, self.spare_session, self.last_send) = (None, None, None);
            self.upload = None;
        } else if let CommandResponse::FileBegun { file } = response {
            self.upload = Some((file, 0));
        } else if let CommandResponse::ChunkAdded { file, upto } = response {
            self.upload = Some((file, upto));
        } else if let CommandResponse::Joined { .. } | CommandResponse::ChannelCreated { .. } =
            response
        {
            self.is_in_lobby = true;
        }
    }
}
