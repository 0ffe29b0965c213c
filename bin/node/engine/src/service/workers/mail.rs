//! The mail worker: runs the [`MailSchedule`], and writes and sends what is due.
//!
//! A mail is recorded after the relay has accepted it, so a failover can repeat one but never loses one.

use std::{collections::BTreeMap, sync::PoisonError, time::Duration};

use chat::{
    AccountId, State, SystemAction,
    email::{self, Delivery, MailId, MailStep, Purpose},
    push::due::IndexRange,
};
use futures_util::FutureExt;
use machine::duties::{
    mail::{self, Job, MailSchedule, Outcome},
    push::Now,
};
use smtp::{Fault, Mail};
use tokio::{
    sync::watch,
    task::{JoinSet, spawn_blocking},
    time::{Instant, MissedTickBehavior, interval},
};

use super::push::joined;
use crate::{
    genesis::token_hash,
    service::{
        Service, ServiceError,
        features::{
            email::{
                parse_address,
                text::{CONVERSATIONS_MAX, Missed, Text, full_name},
            },
            push::notification,
            session::generate_token,
        },
    },
};

/// Maximum time between searches for queued mails, and between checks for leadership.
const POLL_INTERVAL_MAX: Duration = Duration::from_secs(1);

impl Service {
    /// Sends mail whenever this node is the leader and e-mail is not paused, until `shutdown` is true and the mails in
    /// flight are recorded. `delay` is `[email] delay`.
    pub async fn send_mails(self, delay: Duration, mut shutdown: watch::Receiver<bool>) {
        let started = Instant::now();
        let now =
            || Now { monotonic: started.elapsed(), wall_us: self.inner.clock.cluster_time_us() };
        let (mut schedule, mut attempts) = (MailSchedule::new(delay), JoinSet::new());
        // The token of each queued mail that this node has tried, so that a failing relay causes no log entries.
        let mut tokens = BTreeMap::new();
        let mut ticks = interval(POLL_INTERVAL_MAX.min(delay / 4));
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            tokio::select! {
                _ = ticks.tick() => {
                    let (state, now) = (State::clone(&self.inner.fold.state()), now());
                    tokens.retain(|id, _| state.waiting_mail(*id, now.wall_us).is_some());
                    let waiting = if self.is_leader() { state.waiting_mails(now.wall_us).count() } else { 0 };
                    self.metrics().email.set_waiting(waiting);
                    if self.may_send_mail() {
                        let planned = spawn_blocking(move || {
                            schedule.plan(&state, now);
                            schedule
                        });
                        let Some(planned) = joined(planned.await) else { return };
                        schedule = planned;
                    } else {
                        self.set_mail_failure(None);
                    }
                }
                Some(result) = attempts.join_next() => {
                    let Some((job, outcome, token)) = joined(result) else { return };
                    schedule.finish(job, outcome, now());
                    if let (Job::Queued(id), Some(token)) = (job, token) {
                        tokens.insert(id, token);
                    }
                }
                () = shutdown.wait_for(|is_shutting_down| *is_shutting_down).map(drop) => break,
            }
            while self.may_send_mail()
                && let Some((job, range)) = schedule.start(now())
            {
                let (service, now) = (self.clone(), now());
                let mut token = if let Job::Queued(id) = job { tokens.remove(&id) } else { None };
                attempts.spawn(async move {
                    let outcome = match job {
                        Job::Queued(id) => service.send_queued(id, &mut token, now).await,
                        Job::Notification(account) => {
                            service.send_notification(account, range, now).await
                        }
                    };
                    let failed = |error: ServiceError| {
                        service.set_mail_failure(Some(error.message));
                        Outcome::Failed
                    };
                    (job, outcome.unwrap_or_else(failed), token)
                });
            }
        }
        while attempts.join_next().await.is_some() {}
    }

    fn may_send_mail(&self) -> bool {
        self.is_leader()
            && !*self.inner.draining.borrow()
            && !self.inner.fold.state().settings().email_paused
    }

    /// Logs a failure once, and keeps it for `doctor`.
    fn set_mail_failure(&self, reason: Option<String>) {
        let Ok(mailer) = self.mailer() else { return };
        let mut last = mailer.failure.lock().unwrap_or_else(PoisonError::into_inner);
        if reason.is_some() && *last != reason {
            tracing::warn!(reason, "a mail was not sent");
        }
        *last = reason;
    }

    /// Sends a mail. If no further attempt is needed, commits the step that `done` returns.
    async fn deliver_mail(
        &self,
        mail: &Mail,
        done: impl FnOnce(Delivery) -> MailStep,
    ) -> Result<Outcome, ServiceError> {
        let failure = self.mailer()?.transport.send(Some(mail)).await.err();
        let fault = failure.as_ref().map(|it| it.fault);
        self.metrics().email.count_attempt(fault);
        // A wrong address is the admin's to fix, and shows with its invite.
        self.set_mail_failure(
            failure.filter(|it| it.fault != Fault::Recipient).map(|it| it.to_string()),
        );
        let delivery = match fault {
            None => Delivery::Sent,
            Some(Fault::Recipient) => Delivery::Refused,
            Some(Fault::Mail) => return Ok(Outcome::Failed),
            Some(Fault::Relay) => return Ok(Outcome::RelayDown),
        };
        // A rejection means that the mail was revoked meanwhile, or that another leader has recorded it.
        drop(self.record(SystemAction::Mail(done(delivery))).await);
        Ok(Outcome::Done)
    }

    async fn send_queued(
        &self,
        id: MailId,
        token: &mut Option<String>,
        now: Now,
    ) -> Result<Outcome, ServiceError> {
        let Some(queued) = self.inner.fold.state().waiting_mail(id, now.wall_us).cloned() else {
            return Ok(Outcome::Done);
        };
        let Some(to) = &queued.to else { return Ok(Outcome::Done) };
        let to = parse_address(&self.open_address(to)?)?;
        if token.as_ref().is_none_or(|it| !queued.has_token(&token_hash(it))) {
            let (new, hash) = generate_token()?;
            if self.submit_system(SystemAction::Mail(MailStep::AddToken(id, hash))).await.is_err() {
                return Ok(Outcome::Failed);
            }
            *token = Some(new);
        }
        let text = self.queued_text(&queued, token.clone().unwrap_or_default());
        let mail = text.mail(to, format!("{}.{}", id.0, queued.created_us), now.wall_us);
        self.deliver_mail(&mail, |delivery| MailStep::Finish(id, delivery)).await
    }

    fn queued_text(&self, mail: &email::Mail, token: String) -> Text {
        let (writer, expires_us) = (self.writer(mail.by), mail.expires_us);
        let (user, inviter, invite) = {
            let state = self.inner.fold.state();
            let user = mail.purpose.account().and_then(|id| state.name(id)).unwrap_or_default();
            (user, full_name(&state, mail.by), state.inviter(&token_hash(&token), 0))
        };
        match mail.purpose {
            Purpose::Invite => writer.invite(
                &inviter,
                invite.and_then(|(_, guest)| guest),
                &self.link("invite", token, expires_us),
            ),
            Purpose::Claim(_) => writer.claim(&user, &self.claim_link(token, expires_us)),
            Purpose::Reset(_) => writer.reset(&user, &self.link("reset", token, expires_us)),
            Purpose::Confirm(_) => {
                writer.confirmation(&user, &self.link("confirm-email", token, expires_us))
            }
            Purpose::Removed(_) => writer.removal(&user),
        }
    }

    /// Reads the state and the texts only now, so a message that was read or deleted meanwhile is left out.
    async fn send_notification(
        &self,
        account: AccountId,
        range: IndexRange,
        now: Now,
    ) -> Result<Outcome, ServiceError> {
        let state = State::clone(&self.inner.fold.state());
        let messages = mail::missed(&state, account, range, now);
        let (Some(contact), Some(newest)) = (state.contact(account), messages.first()) else {
            return Ok(Outcome::Done);
        };
        let (writer, address) =
            (self.writer(account), self.address().trim_end_matches('/').to_owned());
        let mut missed = Vec::new();
        for meta in messages.iter().take(CONVERSATIONS_MAX) {
            let Some(it) =
                notification::of_message(&state, account, meta, &address, writer.language)
            else {
                continue;
            };
            let with_text =
                if state.settings().email_text { std::slice::from_ref(meta) } else { &[] };
            let message =
                self.request_context(Instant::now()).messages(account, with_text).await?.pop();
            missed.push(Missed { title: it.title, url: it.navigate, message });
        }
        let unsubscribe =
            self.link("unsubscribe", self.unsubscribe_token(account, &contact.address)?, u64::MAX);
        let text = writer.notification(&missed, messages.len(), &unsubscribe);
        let to = parse_address(&self.open_address(&contact.address)?)?;
        let mail = Mail {
            unsubscribe: Some(format!("{address}/v1/email/unsubscribe/{}", unsubscribe.token)),
            ..text.mail(to, format!("{account}.{}.{}", newest.id, newest.time_us), now.wall_us)
        };
        self.deliver_mail(&mail, |_| MailStep::Notified(account, range.upto)).await
    }
}
