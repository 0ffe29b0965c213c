//! Writes and sends the mails that the [`Mailer`] requests.

use std::sync::PoisonError;

use chat::{
    AccountId, State,
    email::{self, Delivery, MailId, Purpose},
    push::due::IndexRange,
};
use machine::duties::mail::{self, Mailer, Outcome, Request, Response};
use smtp::{Fault, Mail};
use tokio::time::Instant;

use super::runner::Sender;
use crate::{
    genesis::token_hash,
    service::{
        Service, ServiceError,
        features::{
            email::{
                parse_known_address,
                text::{CONVERSATIONS_MAX, Missed, Text, full_name},
            },
            link::extract_token,
            push::notification,
            session::generate_token,
        },
    },
};

/// The result of a request, and the reason if its mail was not sent.
type Attempt = (Response, Option<String>);

const UNWANTED: Attempt = (Response::NotSent(Outcome::Done), None);

impl Sender for Mailer {
    const HAS_SLOW_POLLS: bool = true;
    const FINISHES_AT_SHUTDOWN: bool = true;

    async fn send(service: &Service, request: &Request) -> Attempt {
        let now_us = service.inner.clock.cluster_time_us();
        let response = match request.clone() {
            Request::Queued(id, token) => service.send_queued(id, token, now_us).await,
            Request::Notification(account, range) => {
                service.send_notification(account, range, now_us).await
            }
        };
        response.unwrap_or_else(|error| {
            service.set_mail_failure(Some(error.message.clone()));
            (Response::NotSent(Outcome::Failed), Some(error.message))
        })
    }

    fn publish(&self, service: &Service) {
        service.metrics().email.set_waiting(self.waiting);
        if !self.is_active {
            service.set_mail_failure(None);
        }
    }
}

impl Service {
    /// Logs a failure once, and keeps it for `doctor`.
    fn set_mail_failure(&self, reason: Option<String>) {
        let Ok(mailer) = self.mailer() else { return };
        let mut last = mailer.failure.lock().unwrap_or_else(PoisonError::into_inner);
        if reason.is_some() && *last != reason {
            tracing::warn!(reason, "a mail was not sent");
        }
        *last = reason;
    }

    pub(super) async fn deliver_mail(&self, mail: &Mail) -> Result<Attempt, ServiceError> {
        let failure = self.mailer()?.transport.send(Some(mail)).await.err();
        let fault = failure.as_ref().map(|it| it.fault);
        self.metrics().email.count_attempt(fault);
        let reason = failure.map(|it| without_tokens(&it.to_string(), &mail.text));
        self.set_mail_failure(reason.clone());
        let response = match fault {
            None => Response::Final(Delivery::Sent),
            Some(Fault::Recipient) => Response::Final(Delivery::Refused),
            Some(Fault::Rejected) => Response::NotSent(Outcome::Rejected),
            Some(Fault::Mail) => Response::NotSent(Outcome::Failed),
            Some(Fault::Relay) => Response::NotSent(Outcome::RelayDown),
        };
        Ok((response, reason))
    }

    async fn send_queued(
        &self,
        id: MailId,
        token: Option<String>,
        now_us: u64,
    ) -> Result<Attempt, ServiceError> {
        let Some(queued) = self.inner.fold.state().waiting_mail(id, now_us).cloned() else {
            return Ok(UNWANTED);
        };
        let Some(to) = &queued.to else { return Ok(UNWANTED) };
        let to = parse_known_address(&self.open_address(to)?)?;
        let Some(token) = token else {
            return generate_token().map(|(token, hash)| (Response::Token(token, hash), None));
        };
        let text = self.queued_text(&queued, token);
        let mail = text.mail(to, format!("{}.{}", id.0, queued.created_us), now_us);
        self.deliver_mail(&mail).await
    }

    fn queued_text(&self, mail: &email::Mail, token: String) -> Text {
        // The recipient of an invite or a claim link has chosen no language yet.
        let recipient =
            mail.purpose.account().filter(|_| !matches!(mail.purpose, Purpose::Claim(_)));
        let (writer, expires_us) = (self.writer(recipient.unwrap_or(mail.by)), mail.expires_us);
        let (user, by, invite) = {
            let state = self.inner.fold.state();
            let user = mail.purpose.account().and_then(|id| state.name(id)).unwrap_or_default();
            (user, full_name(&state, mail.by), state.inviter(&token_hash(&token), 0))
        };
        let other = (recipient != Some(mail.by)).then_some(by.as_str());
        match mail.purpose {
            Purpose::Invite => writer.invite(
                &by,
                invite.and_then(|(_, guest)| guest),
                &self.link("invite", token, expires_us),
            ),
            Purpose::Claim(_) => writer.claim(&user, &self.claim_link(token, expires_us)),
            Purpose::Reset(_) => writer.reset(&user, other, &self.link("reset", token, expires_us)),
            Purpose::Confirm(_) => {
                writer.confirmation(&user, &self.link("confirm-email", token, expires_us))
            }
            Purpose::Removed(_) => {
                other.map_or_else(|| writer.removal(&user), |by| writer.reset_by(&user, by))
            }
        }
    }

    /// Reads the state and the texts only now, so a message that was read or deleted meanwhile is left out.
    async fn send_notification(
        &self,
        account: AccountId,
        range: IndexRange,
        now_us: u64,
    ) -> Result<Attempt, ServiceError> {
        let state = State::clone(&self.inner.fold.state());
        let messages = mail::missed(&state, account, range, now_us);
        let (Some(contact), Some(newest)) = (state.notification_contact(account), messages.first())
        else {
            return Ok(UNWANTED);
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
        let to = parse_known_address(&self.open_address(&contact.address)?)?;
        let mail = Mail {
            unsubscribe: Some(format!("{address}/v1/email/unsubscribe/{}", unsubscribe.token)),
            ..text.mail(to, format!("{account}.{}.{}", newest.id, newest.time_us), now_us)
        };
        self.deliver_mail(&mail).await
    }
}

/// Removes the tokens of a mail's links from the relay's response. A spam filter may quote a link, and admins read this.
fn without_tokens(reason: &str, text: &str) -> String {
    let links = text.lines().filter(|line| line.starts_with("http"));
    let tokens = links.map(extract_token).filter(|it| !it.is_empty() && !it.contains('/'));
    tokens.fold(reason.to_owned(), |reason, token| reason.replace(token, "TOKEN"))
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_response_that_quotes_a_link_loses_its_token() {
        let text =
            "Choose here:\n\nhttps://chat.example.org/#reset=s3cret\nhttps://chat.example.org/\n";
        let reason =
            super::without_tokens("550 blocked: https://chat.example.org/#reset=s3cret", text);
        assert_eq!(reason, "550 blocked: https://chat.example.org/#reset=TOKEN");
    }
}
