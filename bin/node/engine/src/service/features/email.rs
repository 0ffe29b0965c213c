//! E-mail: an account's own address, password resets and unsubscribing. `admin` has the operations of admins, `text`
//! the wording of the mails, and `workers/mail.rs` sends them.
//!
//! Invariants:
//! - An address leaves the node only for its owner, an admin or the relay, and is never logged.
//! - No response shows a link that is mailed, or whether a stranger's address has an account.

mod admin;
pub(crate) mod text;

use std::{
    net::IpAddr,
    sync::{Arc, Mutex},
    time::Duration,
};

use base64::{Engine, engine::general_purpose::URL_SAFE_NO_PAD};
use chat::{
    AccountId, Action, Rejection, RequestId, State, SystemAction, TokenHash,
    email::{Address, Contact, EmailAction, MailStep},
};
use ring::hmac;
pub use smtp::{Failure, Fault, Mail, Transport};

pub use self::admin::{EmailStatus, FailedMail, MailedInvite, RECIPIENTS_MAX};
use super::link::extract_token;
use crate::{
    genesis::token_hash,
    seal::{Purpose, SealKey},
    service::{
        Caller, Kind, RequestContext, Service, ServiceError, SubmitError, SystemError,
        admission::{
            concurrency::ConcurrencyLimit, login_throttle::address_key, rate_limit::TokenBuckets,
        },
    },
};

/// Requests for a password reset per hour from one IP address. An office may share one.
const RESETS_PER_HOUR_MAX: u64 = 60;
/// Requests for a password reset that one node works on at once.
const RESETS_IN_FLIGHT_MAX: usize = 256;
/// Test mails per hour of one admin on one node.
const TESTS_PER_HOUR_MAX: u64 = 10;

/// A node's relay and its limits.
#[derive(Debug)]
pub(crate) struct Mailer {
    pub(crate) transport: Arc<dyn Transport>,
    from: String,
    /// The reason why this node's last mail was not sent, if it was not.
    pub(crate) failure: Mutex<Option<String>>,
    resets: TokenBuckets<IpAddr>,
    resets_in_flight: ConcurrencyLimit,
    tests: TokenBuckets<AccountId>,
}

/// An account's e-mail settings.
#[expect(missing_debug_implementations, reason = "it holds addresses")]
pub struct OwnEmail {
    /// Whether this node has a relay.
    pub is_available: bool,
    /// The confirmed address.
    pub address: Option<String>,
    /// The address whose confirmation link has not been used.
    pub unconfirmed: Option<String>,
    /// The address from the directory, which gets notifications unless there is a confirmed one.
    pub of_directory: Option<String>,
    /// Whether the account was created through a mailed invite, and has yet to enter its address.
    pub is_invited: bool,
    /// Whether missed messages are announced.
    pub wants_notifications: bool,
}

impl Service {
    /// Turns e-mail on, without contacting the relay. Only the first call has an effect.
    pub fn configure_email(&self, from: &str, transport: Arc<dyn Transport>) {
        let hour = Duration::from_hours(1);
        self.shared.mailer.get_or_init(|| Mailer {
            transport,
            from: from.to_owned(),
            failure: Mutex::default(),
            resets: TokenBuckets::new(RESETS_PER_HOUR_MAX, hour),
            resets_in_flight: ConcurrencyLimit::new(RESETS_IN_FLIGHT_MAX),
            tests: TokenBuckets::new(TESTS_PER_HOUR_MAX, hour),
        });
    }

    pub(crate) fn mailer(&self) -> Result<&Mailer, ServiceError> {
        self.shared.mailer.get().ok_or_else(|| {
            let hint = "ask the operator to add [email] to node.toml on every node";
            ServiceError::new(
                Kind::Conflict,
                "email_not_configured",
                "e-mail is not configured on this node",
                hint,
            )
        })
    }

    pub(super) fn seal_address(&self, address: &smtp::Address) -> Result<Address, ServiceError> {
        let key = self.sealing_key()?;
        let mailbox = keyed_hash(&key, "mailbox", address.mailbox().as_bytes());
        Ok(Address {
            sealed: key.seal(Purpose::EmailAddress, address.as_str().as_bytes())?,
            hash: address_hash(&key, address),
            mailbox: std::array::from_fn(|at| mailbox[at]),
        })
    }

    pub(crate) fn open_address(&self, address: &Address) -> Result<String, ServiceError> {
        Ok(String::from_utf8_lossy(&self.unseal(Purpose::EmailAddress, &address.sealed)?)
            .into_owned())
    }

    /// The token of an account's unsubscribe link. It works for as long as the account has this address.
    pub(crate) fn unsubscribe_token(
        &self,
        account: AccountId,
        address: &Address,
    ) -> Result<String, ServiceError> {
        let signature =
            keyed_hash(&self.seal_key()?, &format!("unsubscribe:{account}"), &address.hash);
        Ok(format!("{account}.{}", URL_SAFE_NO_PAD.encode(signature)))
    }

    /// Queues a password-reset link if the address may get one. The request has been answered already.
    async fn queue_reset(&self, hash: TokenHash) {
        // Checked here too, so that strangers cannot fill the log.
        let is_allowed = self.inner.fold.state().reset_recipient(&hash, self.clock_us()).is_ok();
        if is_allowed
            && let Err(SystemError::Submit(error)) =
                self.record(SystemAction::Mail(MailStep::RequestReset(hash))).await
        {
            tracing::warn!(%error, "a request for a password reset was dropped");
        }
    }
}

impl RequestContext {
    /// Returns the caller's e-mail settings.
    ///
    /// # Errors
    /// The caller is an API token, or this node lacks the seal key.
    pub fn own_email(&self, caller: Caller) -> Result<OwnEmail, ServiceError> {
        caller.require_session()?;
        let (service, now_us) = (&self.service, self.service.clock_us());
        // An earlier state would bring back an address that was removed.
        let state = State::clone(&service.inner.fold.state());
        let open = |contact: Option<&Contact>| contact.map(|it| service.open_address(&it.address));
        let unconfirmed =
            state.unconfirmed_address(caller.account, now_us).and_then(|mail| mail.to.as_ref());
        Ok(OwnEmail {
            is_available: service.mailer().is_ok(),
            address: open(state.contact(caller.account)).transpose()?,
            of_directory: open(state.directory_contact(caller.account)).transpose()?,
            is_invited: state.has_invited_address(caller.account),
            unconfirmed: unconfirmed.map(|it| service.open_address(it)).transpose()?,
            wants_notifications: state
                .notification_contact(caller.account)
                .is_some_and(|it| it.wants_notifications),
        })
    }

    /// Mails the link that makes an address the caller's. The address of the caller's invite needs none.
    ///
    /// # Errors
    /// The address or the password is wrong, there is no relay, or the daily limit is reached.
    pub async fn set_email(
        &self,
        caller: Caller,
        request: RequestId,
        address: &str,
        password: Option<&str>,
    ) -> Result<(), ServiceError> {
        self.service.mailer()?;
        let to = self.service.seal_address(&parse_address(address)?)?;
        let password_generation = self.reauthenticate(caller, Some(request), password).await?;
        self.execute_email_action(caller, request, EmailAction::Set { to, password_generation })
            .await
    }

    /// Uses that link, or its token.
    ///
    /// # Errors
    /// The link is not valid for the caller, or the address belongs to another account.
    pub async fn confirm_email(
        &self,
        caller: Caller,
        request: RequestId,
        link: &str,
    ) -> Result<(), ServiceError> {
        self.execute_email_action(
            caller,
            request,
            EmailAction::Confirm { token_hash: token_hash(extract_token(link)) },
        )
        .await
    }

    /// Removes the caller's address, confirmed or not.
    ///
    /// # Errors
    /// The password is wrong.
    pub async fn remove_email(
        &self,
        caller: Caller,
        request: RequestId,
        password: Option<&str>,
    ) -> Result<(), ServiceError> {
        let password_generation = self.reauthenticate(caller, Some(request), password).await?;
        self.execute_email_action(caller, request, EmailAction::Remove { password_generation })
            .await
    }

    /// Turns the caller's e-mail notifications on or off.
    ///
    /// # Errors
    /// The caller has no address.
    pub async fn set_email_notifications(
        &self,
        caller: Caller,
        request: RequestId,
        is_on: bool,
    ) -> Result<(), ServiceError> {
        self.execute_email_action(caller, request, EmailAction::SetNotifications(is_on)).await
    }

    async fn execute_email_action(
        &self,
        caller: Caller,
        request: RequestId,
        action: EmailAction,
    ) -> Result<(), ServiceError> {
        self.execute(caller, request, Action::Email(action)).await.map(drop)
    }

    /// Requests a password-reset link by mail. It returns before it looks the address up, so neither the response nor
    /// its timing shows whether there is an account.
    ///
    /// # Errors
    /// The address is malformed, there is no relay or no leader, or a rate limit is exceeded.
    pub async fn request_reset(&self, from: IpAddr, address: &str) -> Result<(), ServiceError> {
        let (service, address) = (self.service.clone(), parse_known_address(address)?);
        let mailer = self.service.mailer()?;
        let hash = address_hash(&service.seal_key()?, &address);
        mailer.resets.take(address_key(from), std::time::Instant::now()).map_err(|wait| {
            ServiceError {
                retry_after: Some(wait),
                ..ServiceError::too_fast(
                    "too many password resets were requested from this address",
                )
            }
        })?;
        // A node that cannot write must not promise a mail.
        self.barrier().await?;
        service.await_level(crate::feature_level::floor(), self.deadline).await?;
        let permit = mailer.resets_in_flight.take().ok_or(SubmitError::Busy)?;
        tokio::spawn(async move {
            service.queue_reset(hash).await;
            drop(permit);
        });
        Ok(())
    }

    /// Turns an account's notifications off with the token of its unsubscribe link. Needs no session.
    ///
    /// # Errors
    /// The token is not valid.
    pub async fn unsubscribe(&self, token: &str) -> Result<(), ServiceError> {
        let account = token.split_once('.').and_then(|(id, _)| id.parse().ok());
        let account = AccountId(account.ok_or(Rejection::EmailLinkUnknown)?);
        self.barrier().await?;
        let contact = self
            .read_untracked(|state| state.notification_contact(account).cloned())
            .ok_or(Rejection::EmailLinkUnknown)?;
        // Hashes are compared, so that timing reveals nothing.
        if token_hash(&self.service.unsubscribe_token(account, &contact.address)?)
            != token_hash(token)
        {
            return Err(Rejection::EmailLinkUnknown.into());
        }
        if contact.wants_notifications {
            let action = SystemAction::Mail(MailStep::Unsubscribe(account));
            self.submit(&chat::Command::new(
                self.service.request_id()?,
                chat::Body::System(action),
            ))
            .await?;
        }
        Ok(())
    }
}

/// Validates a new address.
///
/// # Errors
/// It is not one.
pub fn parse_address(text: &str) -> Result<smtp::Address, ServiceError> {
    smtp::Address::parse(text).ok_or_else(invalid_address)
}

/// Parses an address that is stored, or is compared with stored ones. It may have signs that a new one must not.
///
/// # Errors
/// It is not an address.
pub fn parse_known_address(text: &str) -> Result<smtp::Address, ServiceError> {
    smtp::Address::parse_known(text).ok_or_else(invalid_address)
}

fn invalid_address() -> ServiceError {
    let hint = "write it as ann@example.org or Ann <ann@example.org>, with only ASCII before the @ and no \
                punctuation around it";
    ServiceError::new(Kind::OutOfBounds, "email_invalid", "this is not an e-mail address", hint)
}

fn address_hash(key: &SealKey, address: &smtp::Address) -> TokenHash {
    keyed_hash(key, "address", address.normalized().as_bytes())
}

/// The purposes are part of the data format.
fn keyed_hash(key: &SealKey, purpose: &str, value: &[u8]) -> TokenHash {
    let tag = hmac::sign(&key.email_key(), &[purpose.as_bytes(), b"\0", value].concat());
    std::array::from_fn(|at| tag.as_ref()[at])
}
