//! The recheck worker: the leader asks the single sign-on provider about each account once per `sso.recheck`.

use std::{collections::BTreeMap, sync::PoisonError, time::Duration};

use chat::AccountId;
use futures_util::{StreamExt, stream};
use tokio::{
    sync::watch,
    time::{Instant, sleep},
};

use crate::service::Service;

/// Maximum concurrent rechecks. They share the limit on requests to the provider with sign-ins.
const IN_FLIGHT_MAX: usize = 8;
/// Maximum time between searches for due accounts. A new leader waits this long too, so that a token which its
/// predecessor has just redeemed is replaced first: a provider may revoke the access of a token that is used twice.
const POLL_INTERVAL_MAX: Duration = Duration::from_secs(10);
/// Maximum time until a failed recheck is repeated.
const RETRY_MAX: Duration = Duration::from_mins(1);

/// An account's next recheck, and the error of its last one.
struct Next {
    at: Instant,
    error: Option<String>,
}

impl Service {
    /// Rechecks accounts whenever this node is the leader, until `shutdown` is true and the rechecks in flight have
    /// stored their tokens. Returns at once without `sso.recheck`.
    pub async fn recheck_accounts(self, mut shutdown: watch::Receiver<bool>) {
        let Some(period) = self.sso().ok().and_then(|sso| sso.recheck) else { return };
        let (mut schedule, mut was_leader) = (BTreeMap::new(), false);
        loop {
            tokio::select! {
                () = sleep(POLL_INTERVAL_MAX.min(period / 10)) => {}
                _ = shutdown.wait_for(|is_shutting_down| *is_shutting_down) => return,
            }
            let is_leader = self.is_leader();
            if is_leader && was_leader {
                self.recheck_due(period, &mut schedule).await;
            } else {
                schedule.clear();
                self.set_recheck_error(None);
            }
            was_leader = is_leader;
        }
    }

    async fn recheck_due(&self, period: Duration, schedule: &mut BTreeMap<AccountId, Next>) {
        let now = Instant::now();
        *schedule = self
            .inner
            .fold
            .state()
            .rechecked_accounts()
            .map(|id| (id, schedule.remove(&id).unwrap_or(Next { at: now, error: None })))
            .collect();
        let accounts: Vec<_> =
            schedule.iter().filter(|(_, next)| next.at <= now).map(|(id, _)| *id).collect();
        let mut results = stream::iter(accounts)
            .take_while(|_| std::future::ready(self.is_leader() && !*self.inner.draining.borrow()))
            .map(async |id| (id, Instant::now(), self.recheck(id).await))
            .buffer_unordered(IN_FLIGHT_MAX);
        let mut is_reported = false;
        while let Some((id, started, result)) = results.next().await {
            // The rest of the period is for the poll interval, the queue and the provider's response.
            let pause = if result.is_ok() { period * 3 / 4 } else { RETRY_MAX.min(period / 4) };
            if let Err(reason) = &result
                && !is_reported
            {
                tracing::warn!(
                    account = id.0,
                    reason,
                    "cannot recheck an account at the single sign-on provider"
                );
                self.set_recheck_error(Some(reason.clone()));
                is_reported = true;
            }
            schedule.insert(id, Next { at: started + pause, error: result.err() });
        }
        // One account's success must not hide another's failure.
        self.set_recheck_error(schedule.values().find_map(|next| next.error.clone()));
    }

    fn set_recheck_error(&self, error: Option<String>) {
        if let Ok(sso) = self.sso() {
            *sso.recheck_error.lock().unwrap_or_else(PoisonError::into_inner) = error;
        }
    }
}
