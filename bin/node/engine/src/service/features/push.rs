//! Web Push: the VAPID key, the devices of an account, test notifications and incoming calls. `workers/push.rs`
//! sends all other notifications.
//!
//! Invariants:
//! - Endpoints and keys are stored only sealed. No response, log line or error contains more than an endpoint's host.
//! - A node sends only to the hosts that its configuration lists.

mod admission;
mod calls;
pub(crate) mod notification;
pub(crate) mod send;

use std::sync::{Arc, Mutex, OnceLock};

use base64::{Engine as _, prelude::BASE64_URL_SAFE_NO_PAD};
use catalogs::Language;
use chat::{
    AccountAction, AccountId, Action, CommandResponse, Rejection, RequestId, SystemAction,
    push::{PushTarget, Pushed, Subscription, SubscriptionId, UTC_OFFSET_MINUTES_MAX, VapidKey},
    sealed::Sealed,
};
use machine::duties::push::Outcome;
use web_push::{KeyPair, Signer};

pub use self::send::{PushClient, PushResponse};
use self::{admission::TestLimit, calls::CallLimit};
use crate::{
    genesis::token_hash,
    seal::{Purpose, SealError},
    service::{
        Caller, Kind, RequestContext, Service, ServiceError, SystemError,
        context::unexpected_result,
    },
};

/// The most requests to push services that a node makes at a time.
pub const REQUESTS_MAX: usize =
    machine::duties::push::IN_FLIGHT_MAX + admission::RUNNING_MAX + calls::RUNNING_MAX;

/// The topic of test notifications. No conversation has this id.
const TEST_TOPIC: u64 = 0;

/// The push state of a node that all requests share.
#[derive(Debug, Default)]
pub(crate) struct PushShared {
    client: OnceLock<Arc<dyn PushClient>>,
    /// The signer, with the public key that it belongs to.
    signer: Mutex<Option<(Vec<u8>, Arc<Signer>)>>,
    tests: TestLimit,
    calls: CallLimit,
}

/// The team's push settings.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct PushStatus {
    /// Whether an owner has turned push on.
    pub enabled: bool,
    /// The public VAPID key in base64url, while push is on.
    pub public_key: Option<String>,
    /// Whether notifications contain the text of messages.
    pub text: bool,
}

/// A browser's subscription, not yet validated.
#[expect(missing_debug_implementations, reason = "the endpoint and the keys are secrets")]
pub struct NewDevice {
    /// The URL at the push service.
    pub endpoint: String,
    /// The device's public key in base64url.
    pub p256dh: String,
    /// The device's authentication secret in base64url.
    pub auth: String,
    /// The device's time zone, in minutes east of UTC.
    pub utc_offset: i64,
    /// The language of notifications, unless the account has chosen one. An unknown one means English.
    pub language: Option<String>,
}

/// A device that receives notifications.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct DeviceView {
    /// The subscription's id.
    pub id: SubscriptionId,
    /// The browser and system of its session, if known.
    pub device: Option<String>,
    /// The host name of its push service. Empty if this node lacks the seal key.
    pub service: String,
    /// The log time of its creation.
    pub created_us: u64,
    /// Whether it belongs to the caller's session.
    pub is_current: bool,
}

/// The sealed part of a subscription.
#[derive(Debug, Eq, PartialEq)]
pub(crate) struct Receiver {
    /// The device's language, for an account that has chosen none.
    language: Language,
    pub(crate) subscription: web_push::Subscription,
}

impl Receiver {
    /// The language of the notifications for this device of `account`.
    pub(crate) fn language(&self, state: &chat::State, account: AccountId) -> Language {
        notification::preferred_language(state, account).unwrap_or(self.language)
    }

    /// The first two letters of the language's code, and then the subscription. This is part of the data format.
    fn to_bytes(&self) -> Vec<u8> {
        [&self.language.code().as_bytes()[..2], &self.subscription.to_bytes()].concat()
    }

    fn from_bytes(bytes: &[u8]) -> Option<Self> {
        let (language, rest) = bytes.split_at_checked(2)?;
        let language = Language::of(str::from_utf8(language).ok()?);
        Some(Self { language, subscription: web_push::Subscription::from_bytes(rest)? })
    }
}

impl NewDevice {
    /// Validates everything but the host.
    ///
    /// # Errors
    /// `push_invalid`, which names the field.
    pub fn check(&self) -> Result<(), ServiceError> {
        self.parse().map(drop)
    }

    fn parse(&self) -> Result<(Receiver, i16), ServiceError> {
        let hint = "send the browser's PushSubscription unchanged";
        let subscription = web_push::Subscription::parse(&self.endpoint, &self.p256dh, &self.auth);
        let subscription = subscription.map_err(|error| invalid(error.to_string(), hint))?;
        let utc_offset = i16::try_from(self.utc_offset).ok();
        let Some(utc_offset) = utc_offset.filter(|it| it.unsigned_abs() <= UTC_OFFSET_MINUTES_MAX)
        else {
            let message =
                format!("utc_offset must be within {UTC_OFFSET_MINUTES_MAX} minutes of UTC");
            return Err(invalid(message, "give the minutes east of UTC"));
        };
        let language = Language::of(self.language.as_deref().unwrap_or_default());
        Ok((Receiver { language, subscription }, utc_offset))
    }
}

fn invalid(message: String, hint: &str) -> ServiceError {
    ServiceError::new(Kind::OutOfBounds, "push_invalid", message, hint)
}

impl RequestContext {
    /// Returns the team's push settings.
    ///
    /// # Errors
    /// The caller uses an API token.
    pub fn push_status(&self, caller: Caller) -> Result<PushStatus, ServiceError> {
        caller.require_session()?;
        Ok(self.read_state(|state| {
            let (enabled, text) = (state.settings().push, state.settings().push_text);
            let key = state.push_key().filter(|_| enabled);
            PushStatus {
                enabled,
                text,
                public_key: key.map(|key| BASE64_URL_SAFE_NO_PAD.encode(&key.public)),
            }
        }))
    }

    /// Adds a device to the caller's session, or updates the one with the same endpoint. The web client calls this at
    /// every page load, so an unchanged device writes nothing.
    ///
    /// # Errors
    /// Push is off, the subscription is invalid or its host is not allowed, or the account has too many devices.
    pub async fn add_push_device(
        &self,
        caller: Caller,
        request: RequestId,
        device: &NewDevice,
    ) -> Result<DeviceView, ServiceError> {
        self.barrier().await?;
        let subscriptions = self.subscriptions(caller)?;
        self.require_push()?;
        let (receiver, utc_offset_minutes) = device.parse()?;
        let endpoint = receiver.subscription.endpoint();
        let hint = "ask the operator to allow this push service in node.toml";
        self.service.push_client()?.check(&endpoint).map_err(|reason| invalid(reason, hint))?;
        let endpoint_hash = token_hash(&endpoint);
        let unchanged = subscriptions.iter().find(|(_, Subscription { session, target, .. })| {
            (*session, target.endpoint_hash, target.utc_offset_minutes)
                == (caller.session, endpoint_hash, utc_offset_minutes)
                && self.service.open_receiver(caller.account, &target.sealed).as_ref()
                    == Ok(&receiver)
        });
        if let Some((id, subscription)) = unchanged {
            return Ok(self.device_view(caller, *id, subscription));
        }
        let sealed =
            self.service.seal(Purpose::PushSubscription(caller.account), &receiver.to_bytes())?;
        let action =
            AccountAction::Subscribe(PushTarget { endpoint_hash, sealed, utc_offset_minutes });
        let accepted = self.execute(caller, request, Action::Account(action)).await?;
        let CommandResponse::Subscribed { subscription: id } = accepted.response else {
            return Err(unexpected_result(&accepted));
        };
        Ok(self.device_view(caller, id, &self.subscription(caller, id)?))
    }

    /// Returns the caller's devices, oldest first.
    ///
    /// # Errors
    /// The caller uses an API token.
    pub fn push_devices(&self, caller: Caller) -> Result<Vec<DeviceView>, ServiceError> {
        let subscriptions = self.subscriptions(caller)?;
        Ok(subscriptions.iter().map(|(id, it)| self.device_view(caller, *id, it)).collect())
    }

    /// Removes one of the caller's devices.
    ///
    /// # Errors
    /// The caller has no such device.
    pub async fn remove_push_device(
        &self,
        caller: Caller,
        request: RequestId,
        id: SubscriptionId,
    ) -> Result<(), ServiceError> {
        self.execute(caller, request, Action::Account(AccountAction::Unsubscribe(id)))
            .await
            .map(drop)
    }

    /// Sends a test notification from this node, once and regardless of quiet hours. Returns the reason if the push
    /// service did not accept it.
    ///
    /// # Errors
    /// Push is off, the caller has no such device, or the rate limit is exceeded.
    pub async fn test_push_device(
        &self,
        caller: Caller,
        id: SubscriptionId,
    ) -> Result<Option<String>, ServiceError> {
        caller.require_session()?;
        self.barrier().await?;
        let (service, subscription) = (&self.service, self.subscription(caller, id)?);
        self.require_push()?;
        let _permit = service.shared.push.tests.admit(caller.account)?;
        let receiver = service.open_receiver(caller.account, &subscription.target.sealed)?;
        let language = self.read_untracked(|state| receiver.language(state, caller.account));
        let notification = notification::test(&service.address(), language);
        let attempt = service
            .send_push(&receiver.subscription, &notification, TEST_TOPIC, web_push::TTL)
            .await?;
        if attempt.outcome == Outcome::Gone {
            service.report_pushed(Pushed { upto: 0, gone: vec![(caller.account, id)] }).await;
        }
        Ok(attempt.problem)
    }

    fn require_push(&self) -> Result<(), Rejection> {
        self.read_untracked(|state| state.settings().push).ok_or(Rejection::PushDisabled)
    }

    fn subscriptions(
        &self,
        caller: Caller,
    ) -> Result<Vec<(SubscriptionId, Subscription)>, ServiceError> {
        caller.require_session()?;
        let now_us = self.service.clock_us();
        Ok(self.read_state(|state| {
            state.subscriptions(caller.account, now_us).map(|(id, it)| (id, it.clone())).collect()
        }))
    }

    fn subscription(&self, caller: Caller, id: SubscriptionId) -> Result<Subscription, Rejection> {
        let now_us = self.service.clock_us();
        let found = self.read_state(|state| {
            machine::duties::push::subscription(state, (caller.account, id), now_us).cloned()
        });
        found.ok_or(Rejection::NoSuchSubscription)
    }

    fn device_view(
        &self,
        caller: Caller,
        id: SubscriptionId,
        subscription: &Subscription,
    ) -> DeviceView {
        let Subscription { session, created_us, ref target } = *subscription;
        let receiver = self.service.open_receiver(caller.account, &target.sealed);
        DeviceView {
            id,
            device: self.read_untracked(|state| {
                state.session_device(caller.account, session).map(str::to_owned)
            }),
            service: receiver.map(|it| it.subscription.host()).unwrap_or_default(),
            created_us,
            is_current: session == caller.session,
        }
    }
}

impl Service {
    /// Creates the VAPID key, unless there is one.
    pub(crate) async fn ensure_push_key(&self) -> Result<(), ServiceError> {
        if self.inner.fold.state().push_key().is_some() {
            return Ok(());
        }
        let pair = KeyPair::generate();
        let key = VapidKey {
            public: pair.public(),
            private: self.seal(Purpose::VapidKey, &pair.private())?,
        };
        match self.submit_system(SystemAction::PushKey(key)).await {
            Ok(_) => Ok(()),
            Err(SystemError::Submit(error)) => Err(error.into()),
            Err(SystemError::Rejected(rejection)) => Err(rejection.into()),
        }
    }

    /// Proposes a report. A lost one is harmless, because the worker repeats whatever the state lacks.
    pub(crate) async fn report_pushed(&self, report: Pushed) {
        if let Err(error) = self.submit_system(SystemAction::Pushed(report)).await {
            tracing::debug!(%error, "the progress of push notifications was not recorded");
        }
    }

    pub(crate) fn open_receiver(
        &self,
        account: AccountId,
        sealed: &Sealed,
    ) -> Result<Receiver, SealError> {
        let bytes = self.unseal(Purpose::PushSubscription(account), sealed)?;
        Receiver::from_bytes(&bytes).ok_or(SealError::NotAuthentic)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::seal::SealKey;

    #[test]
    fn the_longest_subscription_fits_the_log() {
        let origin = "https://push.test/";
        let device = NewDevice {
            endpoint: format!(
                "{origin}{}",
                "x".repeat(web_push::ENDPOINT_BYTES_MAX - origin.len())
            ),
            p256dh: BASE64_URL_SAFE_NO_PAD.encode(KeyPair::generate().public()),
            auth: BASE64_URL_SAFE_NO_PAD.encode([7; 16]),
            utc_offset: -i64::from(UTC_OFFSET_MINUTES_MAX),
            language: Some("de".to_owned()),
        };
        let (receiver, _) = device.parse().unwrap();
        let purpose = Purpose::PushSubscription(AccountId(1));
        let sealed = SealKey::generate().seal(purpose, &receiver.to_bytes()).unwrap();
        assert!(sealed.ciphertext.len() <= chat::push::SEALED_BYTES_MAX);
        assert_eq!(Receiver::from_bytes(&receiver.to_bytes()), Some(receiver));
        let too_far = NewDevice { utc_offset: device.utc_offset - 1, ..device };
        assert_eq!(too_far.check().unwrap_err().code, "push_invalid");
    }
}
