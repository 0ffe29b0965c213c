//! Lists the serious findings for the [`Alerter`], and mails them to the owners.

use chat::{AccountId, email::Delivery};
use machine::duties::{
    alerts::{Alerter, Request, Response},
    mail,
};

use super::runner::Sender;
use crate::service::{
    NodeFinding, Service, ServiceError, Severity, features::email::parse_address,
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
        let owners = Vec::from_iter(service.inner.fold.state().alert_recipients());
        let mut is_sent = false;
        for owner in owners {
            match service.send_alert(owner, &findings, claim.to_us).await {
                Ok(is_accepted) => is_sent |= is_accepted,
                Err(error) => tracing::warn!(reason = error.message, "an alert was not sent"),
            }
        }
        Response::Mailed(is_sent)
    }
}

impl Service {
    async fn send_alert(
        &self,
        owner: AccountId,
        findings: &[NodeFinding],
        now_us: u64,
    ) -> Result<bool, ServiceError> {
        let Some(contact) = self.inner.fold.state().contact(owner).cloned() else {
            return Ok(false);
        };
        let to = parse_address(&self.open_address(&contact.address)?)?;
        let text = self.writer(owner).alert(findings);
        let mail = text.mail(to, format!("alert.{owner}.{now_us}"), now_us);
        Ok(matches!(self.deliver_mail(&mail).await?.0, mail::Response::Final(Delivery::Sent)))
    }
}
