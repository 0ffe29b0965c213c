//! Web Push: the team's VAPID key, the devices' subscriptions, and the cursor of the leader that sends.
//!
//! A subscription belongs to a session and ends with it. Its address and keys are sealed.

pub mod due;

use alloc::vec::Vec;
use core::{iter, ops::Bound};

use serde::{Deserialize, Serialize};

use crate::{
    apply::{Caller, Entry, ExecResult},
    checkpoint::section::{Section, all, item},
    id::{AccountId, SessionId, TokenHash},
    outcome::CommandResponse,
    permissions::Permission,
    persistent_map::Map,
    rejection::Rejection,
    sealed::{SealKeyId, Sealed},
    state::State,
};

/// Subscriptions per account.
pub const SUBSCRIPTIONS_MAX: usize = 10;
/// Maximum size of a sealed subscription or private key.
pub const SEALED_BYTES_MAX: usize = 2_560;
/// The size of an uncompressed P-256 public key.
pub const PUBLIC_KEY_BYTES: usize = 65;
/// Maximum distance of a time zone from UTC.
pub const UTC_OFFSET_MINUTES_MAX: u16 = 14 * 60;
/// Subscriptions that one report can remove.
pub const GONE_PER_REPORT_MAX: usize = 256;

/// A subscription's id: the index of the entry that created it.
#[derive(Clone, Copy, Debug, Deserialize, Eq, Ord, PartialEq, PartialOrd, Serialize)]
pub struct SubscriptionId(pub u64);

/// The key pair that identifies the cluster to push services (RFC 8292).
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct VapidKey {
    /// The uncompressed public key.
    pub public: Vec<u8>,
    /// The private key.
    pub private: Sealed,
}

/// The address of a device at a push service.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct PushTarget {
    /// SHA-256 of the endpoint's URL, which identifies the device.
    pub endpoint_hash: TokenHash,
    /// The URL, the keys and the device's language. A retry seals them again.
    pub sealed: Sealed,
    /// The device's time zone, in minutes east of UTC. Quiet hours are in local time.
    pub utc_offset_minutes: i16,
}

impl PushTarget {
    const fn is_valid(&self) -> bool {
        self.sealed.ciphertext.len() <= SEALED_BYTES_MAX
            && self.utc_offset_minutes.unsigned_abs() <= UTC_OFFSET_MINUTES_MAX
    }
}

impl VapidKey {
    const fn is_valid(&self) -> bool {
        self.public.len() == PUBLIC_KEY_BYTES && self.private.ciphertext.len() <= SEALED_BYTES_MAX
    }
}

/// A device that receives notifications.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct Subscription {
    /// The session that it ends with.
    pub session: SessionId,
    /// The log time of its creation.
    pub created_us: u64,
    /// The device's address.
    pub target: PushTarget,
}

/// A leader's report of its progress.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct Pushed {
    /// No message up to this index needs another notification.
    pub upto: u64,
    /// The subscriptions that their push service no longer knows.
    pub gone: Vec<(AccountId, SubscriptionId)>,
}

#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(crate) struct Push {
    pub(crate) key: Option<VapidKey>,
    cursor: u64,
    subscriptions: Map<(AccountId, SubscriptionId), Subscription>,
    by_endpoint: Map<TokenHash, (AccountId, SubscriptionId)>,
}

impl Push {
    fn of(&self, account: AccountId) -> impl Iterator<Item = (SubscriptionId, &Subscription)> {
        let from = self.subscriptions.after(Bound::Included(&(account, SubscriptionId(0))));
        from.take_while(move |((of, _), _)| *of == account).map(|((_, id), it)| (*id, it))
    }

    fn insert(&mut self, key: (AccountId, SubscriptionId), subscription: Subscription) {
        self.by_endpoint.insert(subscription.target.endpoint_hash, key);
        self.subscriptions.insert(key, subscription);
    }

    fn remove(&mut self, key: (AccountId, SubscriptionId)) -> Option<Subscription> {
        let subscription = self.subscriptions.remove(&key)?;
        self.by_endpoint.remove(&subscription.target.endpoint_hash);
        Some(subscription)
    }

    pub(crate) fn end_session(&mut self, account: AccountId, session: SessionId) {
        let ended = self.of(account).filter(|(_, it)| it.session == session);
        for id in ended.map(|(id, _)| id).collect::<Vec<_>>() {
            self.remove((account, id));
        }
    }

    pub(crate) fn remove_subscriptions(&mut self) {
        (self.subscriptions, self.by_endpoint) = (Map::new(), Map::new());
    }

    pub(crate) fn sealed_values(&self) -> impl Iterator<Item = &Sealed> {
        let targets = self.subscriptions.values().map(|it| &it.target.sealed);
        self.key.iter().map(|key| &key.private).chain(targets)
    }

    /// Removes what another seal key has sealed. Browsers bind their subscriptions to the VAPID key.
    pub(crate) fn retain_sealed_with(&mut self, key: SealKeyId) {
        self.key.take_if(|vapid| vapid.private.key != key);
        for (id, subscription) in self.subscriptions.clone().iter() {
            if self.key.is_none() || subscription.target.sealed.key != key {
                self.remove(*id);
            }
        }
    }
}

impl State {
    /// Messages from while push was off notify nobody.
    pub(crate) fn enable_push(
        &mut self,
        entry: Entry,
        by: AccountId,
        is_on: bool,
    ) -> Result<(), Rejection> {
        self.check_permission(by, Permission::SetPush)?;
        if is_on && !self.settings.push {
            self.push.cursor = entry.index;
        }
        self.settings.push = is_on;
        Ok(())
    }

    /// The first key wins, because every subscription is bound to it.
    pub(crate) fn offer_push_key(&mut self, key: &VapidKey) -> Result<(), Rejection> {
        if !key.is_valid() {
            return Err(Rejection::Malformed);
        }
        self.push.key.get_or_insert_with(|| key.clone());
        Ok(())
    }

    /// Adds a device, or updates it. A browser that another account used before then notifies only the caller.
    pub(crate) fn subscribe(
        &mut self,
        entry: Entry,
        Caller { account, session }: Caller,
        target: &PushTarget,
    ) -> ExecResult {
        if !self.settings.push || self.push.key.is_none() {
            return Err(Rejection::PushDisabled);
        }
        if !target.is_valid() {
            return Err(Rejection::Malformed);
        }
        let known = self.push.by_endpoint.get(&target.endpoint_hash).copied();
        let own = known.filter(|(of, _)| *of == account);
        if own.is_none() && self.subscriptions(account, entry.time_us).count() >= SUBSCRIPTIONS_MAX
        {
            return Err(Rejection::TooManySubscriptions);
        }
        let before = known.and_then(|key| self.push.remove(key)).filter(|_| own.is_some());
        self.sweep_sessions(account, entry.time_us);
        let created_us = before.map_or(entry.time_us, |before| before.created_us);
        let key = own.unwrap_or((account, SubscriptionId(entry.index)));
        self.push.insert(key, Subscription { session, created_us, target: target.clone() });
        Ok((CommandResponse::Subscribed { subscription: key.1 }, None))
    }

    pub(crate) fn unsubscribe(&mut self, account: AccountId, id: SubscriptionId) -> ExecResult {
        self.push.remove((account, id)).ok_or(Rejection::NoSuchSubscription)?;
        Ok((CommandResponse::SettingChanged, None))
    }

    /// The cursor only rises, because a deposed leader's report may arrive after its successor's.
    pub(crate) fn record_pushed(&mut self, entry: Entry, pushed: &Pushed) {
        if pushed.upto < entry.index {
            self.push.cursor = self.push.cursor.max(pushed.upto);
        }
        for key in pushed.gone.iter().take(GONE_PER_REPORT_MAX) {
            self.push.remove(*key);
        }
    }

    /// The VAPID key, once a leader has made it.
    #[must_use]
    pub const fn push_key(&self) -> Option<&VapidKey> {
        self.push.key.as_ref()
    }

    /// The index up to which notifications are known to be sent.
    #[must_use]
    pub const fn push_cursor(&self) -> u64 {
        self.push.cursor
    }

    /// The subscriptions of an account whose sessions are active at `now_us`, the node's clock, oldest first.
    pub fn subscriptions(
        &self,
        account: AccountId,
        now_us: u64,
    ) -> impl Iterator<Item = (SubscriptionId, &Subscription)> {
        self.push.of(account).filter(move |(_, it)| self.is_session(account, it.session, now_us))
    }
}

/// Has at most one item.
pub(crate) const PUSH: Section = Section {
    tag: 50,
    name: "push",
    items: |state| {
        let Push { key, cursor, .. } = &state.push;
        all(iter::once((key, cursor)).filter(|_| key.is_some() || *cursor > 0))
    },
    load: |state, bytes| {
        (state.push.key, state.push.cursor) = item(bytes)?;
        Some(())
    },
    check: |state, policy| {
        let mut require = policy.about(());
        require("future_index", state.push.cursor <= state.applied());
        require("invalid_key", state.push.key.as_ref().is_none_or(VapidKey::is_valid));
    },
};

pub(crate) const SUBSCRIPTIONS: Section = Section {
    tag: 51,
    name: "push_subscriptions",
    items: |state| all(state.push.subscriptions.iter()),
    load: |state, bytes| {
        let (key, subscription) = item::<((AccountId, SubscriptionId), Subscription)>(bytes)?;
        let is_valid = state.accounts.get(key.0).is_some()
            && key.1.0 <= state.applied()
            && !state.push.by_endpoint.contains_key(&subscription.target.endpoint_hash);
        is_valid.then(|| state.push.insert(key, subscription))
    },
    check: |state, policy| {
        for (&(account, _), Subscription { session, target, .. }) in state.push.subscriptions.iter()
        {
            let mut require = policy.about((account, *session));
            require("missing_session", state.session_used_us(account, *session).is_some());
            require("invalid_target", target.is_valid());
            require("missing_key", state.push.key.is_some());
            require("too_many", state.push.of(account).nth(SUBSCRIPTIONS_MAX).is_none());
        }
    },
};
