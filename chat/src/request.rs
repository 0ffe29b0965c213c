//! Request ids: what makes a retried command take effect at most once.
//!
//! What always holds, per account and whatever arrives in whatever order:
//! - An id whose outcome is remembered is answered with that outcome and does nothing.
//! - An id below the floor (older than 24 h, or not above the greatest id dropped) is never carried
//!   out: it may have been before.
//! - So no id is ever carried out twice, and none in silence.
//!
//! Up to feature level 1, log time judged how old an id is. Log time never goes back: when it was ahead of all
//! clocks, ids made by right clocks were too old until these had caught up. From
//! [`CLOCKS_LEVEL`](crate::limits::CLOCKS_LEVEL) on the clocks judge, and they may be set back. Then an id that
//! was forgotten for its age may be young again, so whatever is dropped raises the floor.

use core::fmt;

use serde::{Deserialize, Serialize};

use crate::{
    apply::Entry,
    id::ConversationId,
    limits::{REQUEST_AHEAD_US_MAX, REQUEST_REMEMBERED_US, REQUESTS_MAX},
    map::Map,
    outcome::Answer,
    rejection::Rejection,
};

const DIGITS: &[u8; 16] = b"0123456789abcdef";

/// A UUID of version 7. Ids are ordered by time first.
#[derive(Clone, Copy, Deserialize, Eq, Hash, Ord, PartialEq, PartialOrd, Serialize)]
pub struct RequestId([u8; 16]);

impl RequestId {
    /// Read the text form, with or without hyphens, in either case.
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

    /// Make an id from milliseconds since 1970 (48 bits of them) and 74 random bits.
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

    /// Is this a UUID of version 7? The derived decoding takes any bytes, so `Command::decode` asks.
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
    /// The greatest id dropped for the cap or, since the clocks judge, for its age; none at or below
    /// it is carried out.
    dropped: Option<RequestId>,
}

/// An outcome to give again.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub(crate) struct Remembered {
    /// Hash of what was asked, without what a retry may change.
    body_hash: u64,
    result: Result<Answer, Rejection>,
}

/// What to do with a request.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Admission {
    /// Carry it out, and remember the outcome.
    Fresh,
    /// The request was carried out: answer this.
    Repeated(Result<Answer, Rejection>),
    /// The request is neither new nor repeated, and this answer is not remembered.
    Refused(Rejection),
}

impl Requests {
    /// Judge a request.
    pub(crate) fn admit(&self, id: RequestId, body_hash: u64, entry: Entry) -> Admission {
        if is_old(id, entry.clock_us) {
            return Admission::Refused(Rejection::RequestIdExpired);
        }
        if let Some(remembered) = self.outcome_of(id) {
            return if remembered.body_hash == body_hash {
                Admission::Repeated(remembered.result)
            } else {
                Admission::Refused(Rejection::RequestIdConflict)
            };
        }
        match check_ahead(id, entry) {
            Err(rejection) => Admission::Refused(rejection),
            Ok(()) if self.is_below_floor(id, entry) => {
                Admission::Refused(Rejection::RequestIdExpired)
            }
            Ok(()) => Admission::Fresh,
        }
    }

    /// Nearly every id is above all that are held, and need not be looked for.
    fn outcome_of(&self, id: RequestId) -> Option<&Remembered> {
        let is_above = self.remembered.last().is_none_or(|(greatest, _)| *greatest < id);
        if is_above { None } else { self.remembered.get(&id) }
    }

    /// Has `id` an outcome that will not change? Also true below the floor, where it never will be
    /// carried out.
    pub(crate) fn is_settled(&self, id: RequestId, entry: Entry) -> bool {
        self.remembered.contains_key(&id) || self.is_below_floor(id, entry)
    }

    /// Remember the outcome of a request that was admitted as fresh.
    pub(crate) fn remember(
        &mut self,
        id: RequestId,
        body_hash: u64,
        result: Result<Answer, Rejection>,
    ) {
        let before = self.remembered.insert(id, Remembered { body_hash, result });
        assert!(before.is_none(), "a request is carried out once");
        if self.len() > REQUESTS_MAX {
            // The lowest id goes, not the oldest arrival: the floor must lie above everything that was forgotten.
            self.drop_lowest();
        }
    }

    /// Is the outcome of `id` held?
    pub(crate) fn remembers(&self, id: RequestId) -> bool {
        self.remembered.contains_key(&id)
    }

    /// The outcomes that are held, by rising ids.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (&RequestId, &Remembered)> {
        self.remembered.iter()
    }

    /// The greatest id that was dropped and may not be too old.
    pub(crate) const fn dropped(&self) -> Option<RequestId> {
        self.dropped
    }

    /// The requests of an account of which no outcome is held, and all up to `dropped` were dropped.
    pub(crate) fn after(dropped: Option<RequestId>) -> Self {
        Self { remembered: Map::new(), dropped }
    }

    /// Hold one more outcome, if its id comes after all others. Says whether it did.
    pub(crate) fn push(&mut self, id: RequestId, outcome: Remembered) -> bool {
        id.is_valid() && Some(id) > self.dropped && self.remembered.push(id, outcome).is_ok()
    }

    /// Where the newest request went, if it was a message.
    pub(crate) fn latest_sent_to(&self) -> Option<ConversationId> {
        let (_, newest) = self.remembered.last()?;
        if let Ok(Answer::Sent { conversation, .. }) = newest.result {
            Some(conversation)
        } else {
            None
        }
    }

    /// Whether a password change is among the remembered requests, or may be among those after `time_us` that were
    /// dropped. A remembered change counts whatever its time, because the client chose that.
    pub(crate) fn may_have_set_password_since(&self, time_us: u64) -> bool {
        self.dropped.is_some_and(|dropped| dropped.time_us() >= time_us)
            || self.remembered.values().any(|outcome| outcome.result == Ok(Answer::PasswordSet))
    }

    /// How many outcomes are held.
    pub(crate) fn len(&self) -> usize {
        self.remembered.len()
    }

    fn is_below_floor(&self, id: RequestId, entry: Entry) -> bool {
        self.dropped.is_some_and(|dropped| id <= dropped) || is_old(id, entry.clock_us)
    }

    /// How many outcomes will not be asked for again? The count ends at `most`.
    pub(crate) fn old(&self, clock_us: u64, most: usize) -> usize {
        self.remembered.keys().take(most).take_while(|id| is_old(**id, clock_us)).count()
    }

    /// Drop the `count` outcomes with the lowest ids; when log time judges, which never goes back, they stay too
    /// old without a floor.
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

    /// Carry out nothing up to `floor` any more: outcomes may have been dropped there.
    pub(crate) fn raise_floor(&mut self, floor: RequestId) {
        while self.remembered.first().is_some_and(|(lowest, _)| *lowest <= floor) {
            self.remembered.pop_first();
        }
        self.dropped = self.dropped.max(Some(floor));
    }
}

/// The greatest id that is too old at log time `time_us`.
pub(crate) const fn newest_old(time_us: u64) -> Option<RequestId> {
    match time_us.saturating_sub(REQUEST_REMEMBERED_US).checked_sub(1) {
        Some(before_us) => Some(RequestId::new(before_us / 1_000, u128::MAX)),
        None => None,
    }
}

/// Judge the id of a request that belongs to no account yet.
pub(crate) fn check_unowned(id: RequestId, entry: Entry) -> Result<(), Rejection> {
    check_ahead(id, entry)?;
    if is_old(id, entry.clock_us) { Err(Rejection::RequestIdExpired) } else { Ok(()) }
}

/// A client that took the time from a node while log time ran ahead goes on from there, and right clocks go on
/// while log time waits for a slow one: both are allowed as much more as log time is ahead.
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
