//! Mails to the owners: the serious findings for the [`Alerter`], changes of off-site backups, and rescues.

use chat::{AccountId, email::Delivery};
use machine::duties::{
    alerts::{Alerter, Request, Response},
    mail,
};

use super::runner::Sender;
use crate::service::{
    Service, ServiceError, Severity,
    features::email::{parse_known_address, text::Text},
};

impl Sender for Alerter {
    const FINISHES_AT_SHUTDOWN: bool = true;

    async fn send(service: &Service, request: &Request) -> Response {
        let mut findings = service.cluster().findings;
        findings.retain(|it| it.severity == Severity::Serious);
        let Request::Mail(claim) = request else {
            return Response::Findings(findings.into_iter().map(|it| (it.code, it.node)).collect());
        };
        if findings.is_empty() {
            return Response::Mailed(false);
        }
        let text = |owner| service.writer(owner).alert(&findings);
        Response::Mailed(service.mail_owners("alert", claim.to_us, text).await)
    }
}

impl Service {
    /// Tells the owners that off-site backups now go to this URL, or nowhere.
    pub(crate) async fn mail_offsite_change(self, place: Option<String>) {
        self.notify_owners("offsite", |owner| self.writer(owner).offsite_change(place.as_deref()))
            .await;
    }

    /// Tells the owners that a rescue link was created for this user.
    pub(crate) async fn mail_rescue(self, user: String) {
        self.notify_owners("rescue", |owner| self.writer(owner).rescue(&user, self.inner.me.0))
            .await;
    }

    async fn notify_owners(&self, kind: &str, text: impl Fn(AccountId) -> Text) {
        if self.mailer().is_ok() && !self.inner.fold.state().settings().email_paused {
            self.mail_owners(kind, self.clock_us(), text).await;
        }
    }

    /// Returns whether the relay has accepted a mail to any owner.
    async fn mail_owners(&self, kind: &str, now_us: u64, text: impl Fn(AccountId) -> Text) -> bool {
        let owners = Vec::from_iter(self.inner.fold.state().alert_recipients());
        let mut is_sent = false;
        for owner in owners {
            match self.mail_owner(owner, text(owner), kind, now_us).await {
                Ok(is_accepted) => is_sent |= is_accepted,
                Err(error) => tracing::warn!(reason = error.message, "an alert was not sent"),
            }
        }
        is_sent
    }

    async fn mail_owner(
        &self,
        owner: AccountId,
        text: Text,
        kind: &str,
        now_us: u64,
    ) -> Result<bool, ServiceError> {
        let Some(contact) = self.inner.fold.state().contact(owner).cloned() else {
            return Ok(false);
        };
        let to = parse_known_address(&self.open_address(&contact.address)?)?;
        let mail = text.mail(to, format!("{kind}.{owner}.{now_us}"), now_us);
        Ok(matches!(self.deliver_mail(&mail).await?.0, mail::Response::Final(Delivery::Sent)))
    }
}
