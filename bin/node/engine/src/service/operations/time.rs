//! Confirming the date, and logging the uptime before a stop.

use std::time::Duration;

use chat::{
    Body, Command, Rejection, Role, State, SystemAction,
    limits::{SECOND_US, SHOWN_TIME_TOLERANCE_US},
};
use election::NodeId;
use replicated_log::clock::ClockBehind;
use tokio::{task::spawn_blocking, time::timeout};

use crate::{
    clock::utc::rfc3339,
    service::{Caller, Kind, ReadError, RequestContext, Service, ServiceError},
};

/// A leader without a quorum delays its stop by this much.
const STOP_TIMEOUT: Duration = Duration::from_secs(1);

impl From<ClockBehind> for ServiceError {
    fn from(ClockBehind: ClockBehind) -> Self {
        let message = "this node's clock shows a time before its last run";
        Self::new(Kind::Conflict, "clock_behind", message, "correct the host's clock first")
    }
}

impl Service {
    /// Logs the uptime that this node has counted, if it leads. A stop of all nodes would lose that.
    pub async fn log_uptime(&self) {
        let date_us = self.inner.clock.aging_us();
        let uptime = self.shared.uptime.at_stop(&self.inner.fold.state(), date_us);
        if let Some(uptime) = uptime.filter(|_| self.is_leader() && self.has_floor()) {
            let result =
                timeout(STOP_TIMEOUT, self.submit_system(SystemAction::Uptime(uptime))).await;
            tracing::debug!(?result, "proposed the uptime before stopping");
        }
    }

    /// The seconds by which the date that an owner would confirm is ahead of the time for clients, if they differ.
    pub(super) fn clock_difference_s(&self) -> Option<i64> {
        let ahead_us =
            self.inner.clock.confirmable_us().ok()?.checked_signed_diff(self.clock_us())?;
        (ahead_us.unsigned_abs() > SHOWN_TIME_TOLERANCE_US)
            .then(|| ahead_us / SECOND_US.cast_signed())
    }
}

impl RequestContext {
    /// Returns this node's id, the date that it would confirm, and the numbers of messages and attachments that have
    /// expired by that date.
    ///
    /// # Errors
    /// As for [`Self::confirm_time`].
    pub async fn time_to_confirm(
        &self,
        caller: Caller,
    ) -> Result<(NodeId, u64, (usize, usize)), ServiceError> {
        self.require_role(caller, Role::Owner).await?;
        let date_us = self.service.inner.clock.confirmable_us()?;
        let state = self.read_untracked(State::clone);
        let expired = spawn_blocking(move || state.expired_at(date_us)).await;
        Ok((
            self.service.inner.me,
            date_us,
            expired.map_err(|error| ReadError::Log(error.to_string()))?,
        ))
    }

    /// Confirms the date on this node's clock. Returns this node's id, whether that had an effect, and the date.
    /// Owners only, because retention then deletes by that date.
    ///
    /// # Errors
    /// The caller is not an owner, the clock is certainly wrong or differs from `shown_us`, or there is no quorum.
    pub async fn confirm_time(
        &self,
        caller: Caller,
        shown_us: Option<u64>,
    ) -> Result<(NodeId, bool, u64), ServiceError> {
        self.require_role(caller, Role::Owner).await?;
        let clock = &self.service.inner.clock;
        let had_gap = clock.gap().is_some();
        let date_us = clock.confirmable_us()?;
        if shown_us.is_some_and(|shown_us| shown_us.abs_diff(date_us) > SHOWN_TIME_TOLERANCE_US) {
            let (node, date) = (self.service.inner.me, rfc3339(date_us));
            let message =
                format!("the clock of node {node} shows {date}, which is not the confirmed time");
            let hint = "nothing was done; check that clock, and confirm the date again";
            return Err(ServiceError::new(Kind::Conflict, "time_differs", message, hint));
        }
        clock.confirm_reading(date_us);
        let is_confirmed =
            self.confirm_date(date_us).await.map_err(|error| error.after_changes(had_gap))?;
        tracing::info!(account = caller.account.0, had_gap, "an owner confirmed the clock");
        Ok((self.service.inner.me, had_gap || is_confirmed, date_us))
    }

    /// Lets retention use this date. Returns false if it already does.
    async fn confirm_date(&self, date_us: u64) -> Result<bool, ServiceError> {
        let (service, counter) = (&self.service, &self.service.shared.uptime);
        let submit = async |action| {
            self.submit(&Command::new(service.request_id()?, Body::System(action))).await
        };
        while let Some(uptime) = self.read_untracked(|state| counter.command(state, Some(date_us)))
        {
            match submit(SystemAction::Uptime(uptime)).await {
                // The leader's own entry came first. The request's deadline limits the attempts.
                Err(error) if error.code == Rejection::TimeInvalid.code() => {}
                result => return result.map(|_| true),
            }
        }
        Ok(false)
    }
}
