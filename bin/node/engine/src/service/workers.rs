//! Background work that no request waits for. `machine::duties` decides on most of it, `runner` executes those
//! decisions, and each [`Sender`] performs one duty's requests.

mod acme;
mod alerts;
mod mail;
mod push;
mod runner;
mod scheduled_backup;

use std::{sync::PoisonError, time::Duration};

use chat::{AccountId, limits::SECOND_US};
use machine::duties::{
    alerts::Alerter,
    expiry::Expiry,
    mail::Mailer,
    previews::Previewer,
    push::Pusher,
    recheck::{Recheck, Verdict},
    scheduled::Poster,
    webhooks::{Outcome, Webhooks},
};
use tokio::{
    sync::watch,
    task::{JoinSet, spawn_blocking},
};

use self::runner::{Sender, joined, run};
pub use self::scheduled_backup::{OffsiteConfig, OffsiteHost};
use crate::{clock::repeat, service::Service};

/// The settings of the duties. A duty whose delay is `None` does not run.
#[derive(Clone, Copy, Debug, Default)]
pub struct DutyOptions {
    /// `[push] delay`.
    pub push_delay: Option<Duration>,
    /// `[email] delay`.
    pub mail_delay: Option<Duration>,
    /// The time for which a serious finding must last before the owners get a mail.
    pub alert_delay: Option<Duration>,
    /// `[timing] trusted_downtime`.
    pub trusted_downtime: Duration,
}

impl Service {
    /// Runs all duties, until `stop` is true and the mails and rechecks in flight are recorded.
    pub async fn run_duties(self, options: DutyOptions, stop: watch::Receiver<bool>) {
        // The duties are awaited. This task has nothing to finish, and ends with its set.
        let mut binding = JoinSet::new();
        binding.spawn(self.clone().bind_old_tokens());
        let mut duties = JoinSet::new();
        let expiry = Expiry::new(self.shared.uptime.clone(), options.trusted_downtime);
        duties.spawn(run(expiry, self.clone(), stop.clone()));
        duties.spawn(run(Poster::new(repeat::next_us), self.clone(), stop.clone()));
        duties.spawn(run(Webhooks::default(), self.clone(), stop.clone()));
        duties.spawn(run(Previewer::default(), self.clone(), stop.clone()));
        if let Some(delay) = options.push_delay {
            duties.spawn(run(Pusher::new(delay, self.clone()), self.clone(), stop.clone()));
        }
        if let Some(delay) = options.mail_delay {
            duties.spawn(run(Mailer::new(delay), self.clone(), stop.clone()));
        }
        if let Some(delay) = options.alert_delay {
            duties.spawn(run(Alerter::new(delay), self.clone(), stop.clone()));
        }
        if let Some(period) = self.sso().ok().and_then(|sso| sso.recheck) {
            let recheck = Recheck::new(period).repeatable(self.ldap_label().is_some());
            duties.spawn(run(recheck, self, stop));
        }
        while duties.join_next().await.and_then(joined).is_some() {}
    }
}

impl Sender for Expiry {
    async fn send(service: &Service, _: &Self::Request) {
        let (state, now_us) =
            (service.inner.fold.state().clone(), service.inner.clock.cluster_time_us());
        let overdue_us = joined(spawn_blocking(move || state.retention_overdue_us(now_us)).await);
        service.metrics().jobs.retention_overdue.set(overdue_us.unwrap_or(0) / SECOND_US);
    }
}

impl Sender for Poster {
    async fn send(service: &Service, revisions: &Self::Request) -> Self::Response {
        let texts = service.scheduled_texts(AccountId(0), revisions.clone()).await;
        texts.inspect_err(|error| tracing::debug!(error.code, "cannot read a scheduled item")).ok()
    }
}

impl Sender for Webhooks {
    async fn send(service: &Service, id: &Self::Request) -> Outcome {
        service.call_webhook(*id).await.unwrap_or(Outcome::Postponed)
    }
}

impl Sender for Previewer {
    async fn send(service: &Service, queued: &Self::Request) -> Self::Response {
        service.fetch_previews(*queued).await.unwrap_or_default()
    }
}

impl Sender for Recheck {
    const FINISHES_AT_SHUTDOWN: bool = true;

    async fn send(service: &Service, (account, token): &Self::Request) -> Self::Response {
        let response = service.recheck(*account, token).await;
        response.unwrap_or_else(|error| (Verdict::Failed(error), None))
    }

    fn publish(&self, service: &Service) {
        let Ok(sso) = service.sso() else { return };
        let error = self.error();
        let mut last = sso.recheck_error.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some((account, reason)) = error.filter(|(_, it)| last.as_deref() != Some(it)) {
            tracing::warn!(
                account = account.0,
                reason,
                "cannot recheck an account at the single sign-on provider"
            );
        }
        *last = error.map(|(_, reason)| reason.to_owned());
    }
}
