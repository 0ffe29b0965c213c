//! The leader proposes the scheduled messages and reminders that are due. It keeps no state, because the fold rejects
//! every repetition. Nothing is proposed while the clock has an unconfirmed gap.

use std::time::Duration;

use chat::{AccountId, Body, Command, SystemAction, limits::SCHEDULE_LEVEL, scheduled::Due};
use futures_util::{
    TryFutureExt as _, TryStreamExt as _, future::BoxFuture, stream::FuturesUnordered,
};
use tokio::{
    sync::watch,
    time::{Instant, sleep},
};

use crate::service::{Service, ServiceError, SubmitError};

const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// Items whose texts are read together.
const READ_ITEMS: usize = 64;
/// Proposals in flight. With this many, 1,000 items need two round trips.
const IN_FLIGHT_MAX: usize = 512;
/// Text in flight, behind which other people's messages wait.
const IN_FLIGHT_BYTES_MAX: usize = 256 << 10;
const TIMEOUT: Duration = Duration::from_secs(5);

impl Service {
    /// Posts due items whenever this node is the leader, until `shutdown` is true.
    pub async fn post_scheduled(self, mut shutdown: watch::Receiver<bool>) {
        let work = async {
            loop {
                match self.post_round().await {
                    Ok(true) => continue,
                    Ok(false) => {}
                    Err(error) => tracing::debug!(
                        code = error.code,
                        "a scheduled item was not posted; retrying"
                    ),
                }
                sleep(POLL_INTERVAL).await;
            }
        };
        tokio::select! {
            () = work => {}
            _ = shutdown.wait_for(|is_shutting_down| *is_shutting_down) => {}
        }
    }

    /// Returns whether anything took effect.
    async fn post_round(&self) -> Result<bool, ServiceError> {
        if !self.is_leader() || self.inner.core.borrow().level < SCHEDULE_LEVEL {
            return Ok(false);
        }
        let Some(now_us) = self.inner.clock.retention_us() else { return Ok(false) };
        if self.inner.fold.state().must_hold_overdue() {
            return Ok(self.submit_system(SystemAction::HoldOverdue).await.is_ok());
        }
        let round = self.inner.fold.state().due_scheduled(now_us);
        let (mut in_flight, mut bytes, mut has_progress) = (
            FuturesUnordered::<BoxFuture<'_, Result<(usize, bool), SubmitError>>>::new(),
            0,
            false,
        );
        for part in round.chunks(READ_ITEMS) {
            let revisions = part.iter().map(|due| (due.account, due.revision)).collect();
            for (due, text) in part.iter().zip(self.scheduled_texts(AccountId(0), revisions).await?)
            {
                while (in_flight.len() >= IN_FLIGHT_MAX || bytes >= IN_FLIGHT_BYTES_MAX)
                    && let Some((size, is_accepted)) = in_flight.try_next().await?
                {
                    bytes -= size;
                    has_progress |= is_accepted;
                }
                let text = text.filter(|_| due.to.is_some()).unwrap_or_default();
                let (size, (mentions, everyone)) = (text.len(), self.mentions_in(&text));
                let body = Body::Due(Box::new(Due { text, mentions, everyone, ..*due }));
                let submitted =
                    self.submit(&Command::new(self.request_id()?, body), Instant::now() + TIMEOUT);
                in_flight.push(Box::pin(submitted.map_ok(move |it| (size, it.outcome.is_ok()))));
                bytes += size;
            }
        }
        while let Some((_, is_accepted)) = in_flight.try_next().await? {
            has_progress |= is_accepted;
        }
        Ok(has_progress)
    }
}
