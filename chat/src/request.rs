//! Request ids, which make commands idempotent: a retried command takes effect at most once.
//!
//! Invariants, per account and for any arrival order:
//! - An id with a remembered outcome gets that outcome and has no effect.
//! - An id below the floor (older than 24 hours, or not above the greatest evicted id) is rejected, because it may
//!   have been executed before.
//! - So no id is executed twice, and none is ignored silently.
//!
//! At feature level 1, an id's age is measured in log time. Log time never goes back, so if it got ahead, clients
//! with correct clocks were rejected until real time caught up. From [`LEVEL_2`]
//! on, the leader's clock is used, which can be set back. An expired id could then become valid again, so every
//! eviction raises the floor.

mod packed_result;

use core::fmt;

use serde::{Deserialize, Serialize};

use self::packed_result::PackedResult;
use crate::{
    apply::Entry,
    id::{AccountId, ConversationId},
    limits::{LEVEL_2, REQUEST_AHEAD_US_MAX, REQUEST_REMEMBERED_US, REQUESTS_MAX},
    outcome::CommandResponse,
    persistent_map::Map,
    rejection::Rejection,
    state::State,
};

const DIGITS: &[u8; 16] = b"0123456789abcdef";

/// A UUID of version 7. Ids are ordered by time first.
#[derive(Clone, Copy, Deserialize, Eq, Hash, Ord, PartialEq, PartialOrd, Serialize)]
pub struct RequestId([u8; 16]);

impl RequestId {
    /// Reads the text form, with or without hyphens, in either case.
    ///
    /// # Errors
    /// [`Rejection::RequestIdMalformed`] for anything but a UUID of version 7.
    pub fn parse(text: &str) -> Result<Self, Rejection> {
        let mut bytes = [0; 16];
        let mut digits = 0_usize;
        for (at, byte) in text.bytes().enumerate() {
            if byte == b'-' && text.len() == 36 && matches!(at, 8 | 13 | 18 | 23) {
                continue;
            }
            let digit = char::from(byte).to_digit(16).and_then(|digit| u8::try_from(digit).ok());
            let (Some(digit), Some(slot)) = (digit, bytes.get_mut(digits / 2)) else {
                return Err(Rejection::RequestIdMalformed);
            };
            *slot = *slot << 4 | digit;
            digits += 1;
        }
        if digits == 32 { Self::from_bytes(bytes) } else { Err(Rejection::RequestIdMalformed) }
    }

    /// The id of these bytes.
    ///
    /// # Errors
    /// [`Rejection::RequestIdMalformed`] for anything but a UUID of version 7.
    pub const fn from_bytes(bytes: [u8; 16]) -> Result<Self, Rejection> {
        let id = Self(bytes);
        if id.is_valid() { Ok(id) } else { Err(Rejection::RequestIdMalformed) }
    }

    /// Builds an id from milliseconds since 1970 (48 bits) and 74 random bits.
    #[must_use]
    pub const fn new(unix_ms: u64, random: u128) -> Self {
        let version = 0x7_u128 << 76;
        let variant = 0b10_u128 << 62;
        let high = (random >> 62 & 0xfff) << 64;
        let low = random & ((1 << 62) - 1);
        let time = (unix_ms as u128 & 0xffff_ffff_ffff) << 80;
        Self((time | version | high | variant | low).to_be_bytes())
    }

    /// The bytes of the id.
    #[must_use]
    pub const fn bytes(self) -> [u8; 16] {
        self.0
    }

    /// The salt for a password that is set under this request: unique, and the same for a retry.
    #[must_use]
    pub const fn salt(self) -> [u8; 16] {
        self.0
    }

    /// The id's time, in microseconds since 1970; the field itself has milliseconds.
    #[must_use]
    pub const fn time_us(self) -> u64 {
        let [a, b, c, d, e, f, ..] = self.0;
        u64::from_be_bytes([0, 0, a, b, c, d, e, f]) * 1_000
    }

    /// Whether this is a version 7 UUID. The derived decoder accepts any bytes, so `Command::decode` checks this.
    pub(crate) const fn is_valid(self) -> bool {
        let [_, _, _, _, _, _, version, _, variant, ..] = self.0;
        version >> 4 == 7 && variant >> 6 == 0b10
    }
}

impl fmt::Display for RequestId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut text = *b"00000000-0000-0000-0000-000000000000";
        let halves = self.0.iter().flat_map(|byte| [byte >> 4, byte & 0xf]);
        for (digit, half) in text.iter_mut().filter(|digit| **digit != b'-').zip(halves) {
            *digit = DIGITS[usize::from(half)];
        }
        f.write_str(str::from_utf8(&text).unwrap_or_default())
    }
}

impl fmt::Debug for RequestId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "RequestId({self})")
    }
}

/// The requests of one account whose outcomes are remembered.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(crate) struct Requests {
    remembered: Map<RequestId, Remembered>,
    /// The greatest id evicted, for capacity or (from feature level 2 on) for age. No id at or below it is
    /// executed.
    dropped: Option<RequestId>,
}

/// A remembered outcome.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub(crate) struct Remembered {
    /// Hash of the command, excluding fields that a retry may change.
    body_hash: u64,
    result: PackedResult,
}

const _: () =
    assert!(size_of::<(RequestId, Remembered)>() <= 48, "a large team remembers millions");

/// The result of checking a request id.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Admission {
    /// A new request: execute it and remember the outcome.
    Fresh,
    /// A retry: return this outcome.
    Repeated(Result<CommandResponse, Rejection>),
    /// An unusable id. This rejection is not remembered.
    Rejected(Rejection),
}

impl Requests {
    /// Classifies a request as new, a retry, or invalid.
    pub(crate) fn admit(&self, id: RequestId, body_hash: u64, entry: Entry) -> Admission {
        if is_old(id, entry.clock_us) {
            return Admission::Rejected(Rejection::RequestIdExpired);
        }
        if let Some(remembered) = self.outcome_of(id) {
            return if remembered.body_hash == body_hash {
                Admission::Repeated(remembered.result.get())
            } else {
                Admission::Rejected(Rejection::RequestIdConflict)
            };
        }
        match check_ahead(id, entry) {
            Err(rejection) => Admission::Rejected(rejection),
            Ok(()) if self.is_below_floor(id, entry) => {
                Admission::Rejected(Rejection::RequestIdExpired)
            }
            Ok(()) => Admission::Fresh,
        }
    }

    /// Nearly every id is greater than all remembered ones, which saves the lookup.
    fn outcome_of(&self, id: RequestId) -> Option<&Remembered> {
        let is_above = self.remembered.last().is_none_or(|(greatest, _)| *greatest < id);
        if is_above { None } else { self.remembered.get(&id) }
    }

    /// Whether `id` has a final outcome. Also true below the floor, where it can never be executed.
    pub(crate) fn is_settled(&self, id: RequestId, entry: Entry) -> bool {
        self.remembered.contains_key(&id) || self.is_below_floor(id, entry)
    }

    /// Remembers the outcome of a request that was admitted as fresh.
    pub(crate) fn remember(
        &mut self,
        id: RequestId,
        body_hash: u64,
        result: Result<CommandResponse, Rejection>,
    ) {
        let before = self.remembered.insert(id, Remembered { body_hash, result: result.into() });
        assert!(before.is_none(), "a request is executed once");
        if self.len() > REQUESTS_MAX {
            // Evict the lowest id, not the earliest arrival, so that the floor is above every evicted id.
            self.drop_lowest();
        }
    }

    pub(crate) fn remembers(&self, id: RequestId) -> bool {
        self.remembered.contains_key(&id)
    }

    /// Iterates by ascending id.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (&RequestId, &Remembered)> {
        self.remembered.iter()
    }

    /// The floor: the greatest evicted id.
    pub(crate) const fn dropped(&self) -> Option<RequestId> {
        self.dropped
    }

    /// Creates an empty table with the floor `dropped`.
    pub(crate) fn after(dropped: Option<RequestId>) -> Self {
        Self { remembered: Map::new(), dropped }
    }

    /// Appends an outcome. Returns false unless its id is valid and the greatest so far.
    pub(crate) fn push(&mut self, id: RequestId, outcome: Remembered) -> bool {
        id.is_valid() && Some(id) > self.dropped && self.remembered.push(id, outcome).is_ok()
    }

    /// The conversation of the newest request, if it sent a message.
    pub(crate) fn latest_sent_to(&self) -> Option<ConversationId> {
        let (_, newest) = self.remembered.last()?;
        if let Ok(CommandResponse::Sent { conversation, .. }) = newest.result.get() {
            Some(conversation)
        } else {
            None
        }
    }

    /// Whether a password change is among the remembered requests, or may be among those after `time_us` that were
    /// dropped. A remembered change counts whatever its time, because the client chose that.
    pub(crate) fn may_have_set_password_since(&self, time_us: u64) -> bool {
        self.dropped.is_some_and(|dropped| dropped.time_us() >= time_us)
            || self
                .remembered
                .values()
                .any(|outcome| outcome.result.get() == Ok(CommandResponse::PasswordSet))
    }

    pub(crate) fn len(&self) -> usize {
        self.remembered.len()
    }

    fn is_below_floor(&self, id: RequestId, entry: Entry) -> bool {
        self.dropped.is_some_and(|dropped| id <= dropped) || is_old(id, entry.clock_us)
    }

    /// Counts the expired outcomes, up to `most`.
    pub(crate) fn old(&self, clock_us: u64, most: usize) -> usize {
        self.remembered.keys().take(most).take_while(|id| is_old(**id, clock_us)).count()
    }

    /// Evicts the `count` lowest ids. With `by_log_time` the floor is not raised: log time never goes back, so they
    /// stay expired.
    pub(crate) fn forget(&mut self, count: usize, by_log_time: bool) {
        for _ in 0..count {
            if by_log_time {
                self.remembered.pop_first();
            } else {
                self.drop_lowest();
            }
        }
    }

    fn drop_lowest(&mut self) {
        if let Some((lowest, _)) = self.remembered.pop_first() {
            assert!(self.dropped < Some(lowest), "the floor only rises");
            self.dropped = Some(lowest);
        }
    }

    /// Rejects all ids up to `floor` from now on, because their outcomes may have been evicted.
    pub(crate) fn raise_floor(&mut self, floor: RequestId) {
        while self.remembered.first().is_some_and(|(lowest, _)| *lowest <= floor) {
            self.remembered.pop_first();
        }
        self.dropped = self.dropped.max(Some(floor));
    }
}

impl State {
    /// Checks that the request this message must follow has an outcome. Runs before the other rules, because this
    /// is the only one whose rejection is not remembered.
    pub(crate) fn check_order(
        &self,
        entry: Entry,
        account: AccountId,
        after_request: Option<RequestId>,
    ) -> Result<(), Rejection> {
        let requests = &self.account_known(account).requests;
        if after_request.is_none_or(|earlier| requests.is_settled(earlier, entry)) {
            Ok(())
        } else {
            Err(Rejection::OutOfOrder)
        }
    }

    /// Remembers the outcome of an account's request.
    pub(crate) fn remember(
        &mut self,
        account: AccountId,
        request: RequestId,
        body_hash: u64,
        result: Result<CommandResponse, Rejection>,
    ) {
        let requests = &mut self.account_known_mut(account).requests;
        requests.remember(request, body_hash, result);
        let dropped = requests.dropped();
        self.floor = self.floor.max(dropped);
    }

    /// Forgets the oldest outcomes of an account.
    pub(crate) fn forget(&mut self, account: AccountId, count: usize) {
        let by_log_time = self.level < LEVEL_2;
        let requests = &mut self.account_known_mut(account).requests;
        requests.forget(count, by_log_time);
        let dropped = requests.dropped();
        self.floor = self.floor.max(dropped);
    }

    /// Whether the outcome of this request is remembered.
    #[must_use]
    pub fn remembers(&self, account: AccountId, request: RequestId) -> bool {
        self.accounts.get(account).is_some_and(|account| account.requests.remembers(request))
    }

    /// The remembered outcome of a request, for a node that cannot rebuild the command to retry it.
    #[must_use]
    pub fn remembered_result(
        &self,
        account: AccountId,
        request: RequestId,
    ) -> Option<Result<CommandResponse, Rejection>> {
        Some(self.accounts.get(account)?.requests.outcome_of(request)?.result.get())
    }
}

/// The greatest id that is too old at log time `time_us`.
pub(crate) const fn newest_old(time_us: u64) -> Option<RequestId> {
    match time_us.saturating_sub(REQUEST_REMEMBERED_US).checked_sub(1) {
        Some(before_us) => Some(RequestId::new(before_us / 1_000, u128::MAX)),
        None => None,
    }
}

/// Validates the request id of a registration, which has no account yet.
pub(crate) fn check_unowned(id: RequestId, entry: Entry) -> Result<(), Rejection> {
    check_ahead(id, entry)?;
    if is_old(id, entry.clock_us) { Err(Rejection::RequestIdExpired) } else { Ok(()) }
}

/// Rejects ids from the future. While log time is ahead of the leader's clock, the tolerance grows by that lead: a
/// client may have taken its time from log time, or the leader's clock may be the slow one.
fn check_ahead(id: RequestId, entry: Entry) -> Result<(), Rejection> {
    let waits_us = entry.time_us - entry.clock_us;
    if id.time_us() > entry.time_us.saturating_add(REQUEST_AHEAD_US_MAX + waits_us) {
        Err(Rejection::RequestIdAhead)
    } else {
        Ok(())
    }
}

fn is_old(id: RequestId, clock_us: u64) -> bool {
    id.time_us() < clock_us.saturating_sub(REQUEST_REMEMBERED_US)
}
