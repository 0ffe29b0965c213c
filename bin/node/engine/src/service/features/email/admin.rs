//! The operations of admins on e-mail: invites and claim links, addresses, and the state of the relay.

use std::{collections::BTreeSet, sync::PoisonError, time::Instant};

use chat::{
    Action, CommandResponse, InviteId, Rejection, RequestId, Role, State,
    email::{Delivery, EmailAction, MailId, MailKey, Purpose},
};
use futures_util::future::join_all;
use tokio::time::timeout_at;

use super::parse_address;
use crate::service::{
    Caller, Kind, NewInvite, RequestContext, Service, ServiceError,
    batch::derived_request_id,
    context::{command_of, unexpected_result},
    features::users::lookup_username,
};

/// Maximum recipients of one request. Each is a command, whose request id is derived from one byte.
pub const RECIPIENTS_MAX: usize = 200;
/// Failed mails that the status lists.
const FAILED_MAILS_MAX: usize = 200;

/// The result for one item of a list of addresses.
#[expect(missing_debug_implementations, reason = "it holds an address")]
pub struct MailedInvite {
    /// The address, or the item as it was written if it is none.
    pub address: String,
    /// The invite whose link is on its way.
    pub invite: Result<InviteId, ServiceError>,
}

/// The state of e-mail, as one node sees it.
#[expect(missing_debug_implementations, reason = "it holds addresses")]
pub struct EmailStatus {
    /// The sender, if this node has a relay.
    pub from: Option<String>,
    /// Whether an owner or a restore has paused sending.
    pub is_paused: bool,
    /// The number of queued mails that wait. Notifications are not queued.
    pub waiting: usize,
    /// The log time at which the oldest of them was queued.
    pub oldest_waiting_us: Option<u64>,
    /// The number of recent queued mails whose recipient the relay has refused.
    pub refused: usize,
    /// The reason why this node's last mail was not sent, if it was not.
    pub error: Option<String>,
    /// The first mails that the relay has not accepted.
    pub failed: Vec<FailedMail>,
}

/// A mail that the relay has not accepted.
#[expect(missing_debug_implementations, reason = "it holds an address")]
#[derive(serde::Serialize, utoipa::ToSchema)]
pub struct FailedMail {
    /// The recipient.
    pub email: String,
    /// `invite`, `claim`, `reset`, `confirmation`, `removal` or `notification`.
    pub kind: &'static str,
    /// Whether it was given up. Otherwise it is retried, or is a notification.
    pub refused: bool,
    /// The relay's response, and the fix.
    pub reason: String,
}

impl Service {
    pub(crate) fn failed_mails<'a>(
        &'a self,
        state: &'a State,
    ) -> impl Iterator<Item = FailedMail> + 'a {
        state.mail_failures(self.clock_us()).filter_map(|(key, reason)| {
            let (to, kind, refused) = match key {
                MailKey::Notification(account) => {
                    (&state.notification_contact(account)?.address, "notification", false)
                }
                MailKey::Queued(id) => {
                    let mail = state.mail(id)?;
                    let kind = match mail.purpose {
                        Purpose::Invite => "invite",
                        Purpose::Claim(_) => "claim",
                        Purpose::Reset(_) => "reset",
                        Purpose::Confirm(_) => "confirmation",
                        Purpose::Removed(_) => "removal",
                    };
                    (mail.to.as_ref()?, kind, mail.delivery == Delivery::Refused)
                }
            };
            Some(FailedMail {
                email: self.open_address(to).unwrap_or_default(),
                kind,
                refused,
                reason: reason.to_owned(),
            })
        })
    }
}

impl RequestContext {
    /// Mails an invite to each address of a pasted list. An address that is listed twice gets one. Also returns the
    /// rows that are skipped.
    ///
    /// # Errors
    /// There is no relay, the list is empty, too long or ambiguous, or the invite would be refused for any address.
    pub async fn mail_invites(
        &self,
        caller: Caller,
        request: RequestId,
        list: &str,
        options: &NewInvite,
    ) -> Result<(Vec<MailedInvite>, Vec<smtp::SkippedRow>), ServiceError> {
        self.require_role(caller, Role::Admin).await?;
        let ((lifetime_us, channels), mut seen) = (options.terms()?, BTreeSet::new());
        let smtp::List { recipients, skipped } = smtp::split_list(list, options.guest.is_some())
            .map_err(|error| ServiceError {
                hint: "nobody was invited; correct the list, and send all of it again".to_owned(),
                ..ServiceError::malformed(error.to_string())
            })?;
        let items: Vec<_> = recipients
            .iter()
            .map(|item| (item.as_str(), parse_address(item)))
            .filter(|(_, it)| it.as_ref().map_or(true, |it| seen.insert(it.normalized())))
            .collect();
        let actions = items.iter().map(|(_, address)| {
            let to = self.service.seal_address(address.as_ref().map_err(Clone::clone)?)?;
            Ok(EmailAction::Invite {
                to,
                lifetime_us,
                channels: channels.clone(),
                guest: options.guest,
            })
        });
        let results = self.execute_each(caller, request, actions).await?;
        let result = |((item, address), accepted): (
            (&str, Result<smtp::Address, _>),
            Result<chat::Accepted, _>,
        )| MailedInvite {
            address: address.as_ref().map_or(item, smtp::Address::as_str).to_owned(),
            invite: accepted.and_then(|accepted| {
                let CommandResponse::InviteMade { invite, .. } = accepted.response else {
                    return Err(unexpected_result(&accepted));
                };
                Ok(invite)
            }),
        };
        Ok((items.into_iter().zip(results).map(result).collect(), skipped))
    }

    /// Mails a claim link for each pair of username and address, and returns a result for each. Owners only.
    ///
    /// # Errors
    /// The caller is not an owner, there is no relay, or the list is empty or too long.
    pub async fn mail_claim_links(
        &self,
        caller: Caller,
        request: RequestId,
        recipients: &[(&str, &str)],
    ) -> Result<Vec<Result<(), ServiceError>>, ServiceError> {
        self.require_role(caller, Role::Owner).await?;
        let actions = recipients.iter().map(|(user, address)| {
            Ok(EmailAction::Claim {
                user: lookup_username(user)?,
                to: self.service.seal_address(&parse_address(address)?)?,
            })
        });
        let results = self.execute_each(caller, request, actions).await?;
        Ok(results.into_iter().map(|result| result.map(drop)).collect())
    }

    /// Executes one action per recipient, all in one round trip. An error that is not about a recipient fails the whole
    /// request, and a retry with the same key then repeats nothing.
    async fn execute_each(
        &self,
        caller: Caller,
        request: RequestId,
        actions: impl ExactSizeIterator<Item = Result<EmailAction, ServiceError>>,
    ) -> Result<Vec<Result<chat::Accepted, ServiceError>>, ServiceError> {
        self.service.mailer()?;
        if !(1..=RECIPIENTS_MAX).contains(&actions.len()) {
            let count = actions.len();
            let hint = if count == 0 { "add an address" } else { "split the list" };
            return Err(ServiceError {
                hint: hint.to_owned(),
                ..ServiceError::malformed(format!(
                    "the list must have 1 to {RECIPIENTS_MAX} addresses, but has {count}"
                ))
            });
        }
        let pending = (0..).zip(actions).map(|(number, action)| {
            let action = Action::Email(action?);
            let id = derived_request_id(request, number);
            Ok::<_, ServiceError>(self.submit(&command_of(caller, id, action)))
        });
        let pending: Vec<_> = pending.collect();
        let results = join_all(pending.into_iter().map(async |pending| pending?.await)).await;
        let is_partial = results.iter().any(Result::is_ok);
        match results
            .iter()
            .filter_map(|it| it.as_ref().err())
            .find(|error| !is_about_recipient(error))
        {
            Some(error) if is_partial && error.may_retry() => {
                Err(crate::service::SubmitError::OutcomeUnknown.into())
            }
            Some(error) if !is_partial => Err(error.clone()),
            Some(_) | None => Ok(results),
        }
    }

    /// Returns the address and the progress of an invite that was mailed. The caller must have listed the invite.
    #[must_use]
    pub fn invite_mail(&self, invite: InviteId) -> Option<(String, Delivery)> {
        let mail = self.read_untracked(|state| state.mail(MailId(invite.0)).cloned())?;
        Some((self.service.open_address(&mail.to?).ok()?, mail.delivery))
    }

    /// Returns the reason why a listed invite's mail was not sent.
    #[must_use]
    pub fn invite_mail_failure(&self, invite: InviteId) -> Option<String> {
        let (key, now_us) = (MailKey::Queued(MailId(invite.0)), self.service.clock_us());
        self.read_untracked(|state| state.mail_failure(key, now_us).map(str::to_owned))
    }

    /// Returns a user's confirmed address, and the one from the directory. Owners and admins only.
    ///
    /// # Errors
    /// The caller lacks the permission, or there is no such user.
    pub async fn user_email(
        &self,
        caller: Caller,
        name: &str,
    ) -> Result<(Option<String>, Option<String>), ServiceError> {
        self.require_role(caller, Role::Admin).await?;
        let name = lookup_username(name)?;
        let contacts = self.read_state(|state| {
            let id = state.undeleted_account(&name)?;
            Some([state.contact(id).cloned(), state.directory_contact(id).cloned()])
        });
        let [confirmed, of_directory] = contacts
            .ok_or(Rejection::NoSuchUser)?
            .map(|contact| contact.map(|it| self.service.open_address(&it.address)).transpose());
        Ok((confirmed?, of_directory?))
    }

    /// Returns the state of e-mail. Owners and admins only.
    ///
    /// # Errors
    /// The caller lacks the permission.
    pub async fn email_status(&self, caller: Caller) -> Result<EmailStatus, ServiceError> {
        self.require_role(caller, Role::Admin).await?;
        let (state, mailer) = (self.read_state(State::clone), self.service.mailer().ok());
        let waiting = || state.waiting_mails(self.service.clock_us());
        Ok(EmailStatus {
            from: mailer.map(|it| it.from.clone()),
            is_paused: state.settings().email_paused,
            waiting: waiting().count(),
            oldest_waiting_us: waiting().next().map(|(_, mail)| mail.created_us),
            refused: state.refused_mails(),
            failed: self.service.failed_mails(&state).take(FAILED_MAILS_MAX).collect(),
            error: mailer
                .and_then(|it| it.failure.lock().unwrap_or_else(PoisonError::into_inner).clone()),
        })
    }

    /// Sends a test mail from this node now, even while sending is paused. Without an address, it only connects and
    /// logs in. Owners and admins only.
    ///
    /// # Errors
    /// The caller lacks the permission or has sent too many, there is no relay, or the relay fails.
    pub async fn test_email(
        &self,
        caller: Caller,
        address: Option<&str>,
    ) -> Result<(), ServiceError> {
        self.require_role(caller, Role::Admin).await?;
        let (service, to) = (&self.service, address.map(parse_address).transpose()?);
        let mailer = service.mailer()?;
        if to.is_some() {
            mailer.tests.take(caller.account, Instant::now()).map_err(|wait| ServiceError {
                retry_after: Some(wait),
                ..ServiceError::too_fast("you have sent too many test mails")
            })?;
        }
        let id = format!("test.{}", service.request_id()?);
        let mail = to.map(|to| {
            service.writer(caller.account).test(service.inner.me.0).mail(to, id, service.clock_us())
        });
        let failed =
            |message, hint| ServiceError::new(Kind::Upstream, "email_failed", message, hint);
        match timeout_at(self.deadline, mailer.transport.send(mail.as_ref())).await {
            Ok(result) => result.map_err(|failure| failed(failure.reason, failure.fix)),
            Err(_elapsed) => Err(failed(
                "the relay did not respond in time".to_owned(),
                "check email.host, email.port and email.security; some providers block outgoing mail ports",
            )),
        }
    }
}

fn is_about_recipient(error: &ServiceError) -> bool {
    let rejections = [
        Rejection::EmailTaken,
        Rejection::TooManyMails,
        Rejection::MailQueueFull,
        Rejection::TooManyInvites,
        Rejection::InviteQuota,
        Rejection::NoSuchUser,
        Rejection::AccountDeleted,
        Rejection::NotClaimable,
    ];
    error.code == "email_invalid" || rejections.iter().any(|it| it.code() == error.code)
}
