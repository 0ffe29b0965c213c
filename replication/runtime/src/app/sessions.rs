//! The sessions of handles, each with the results that its callers may still ask for (Raft thesis §6.3).
//!
//! Invariants:
//! - a number has one result, also if that is a refusal, so no late copy contradicts what its caller was told;
//! - a number below the floor is never applied, and the id of an expired session is never used again.

use std::collections::{BTreeMap, VecDeque};

use serde::{Deserialize, Serialize};

/// The most numbers between a session's floor and its newest call.
pub(super) const WINDOW_MAX: usize = 16_384;
/// Beyond this many sessions, the least recently used one expires early.
const SESSIONS_MAX: usize = 1_024;

/// The result of a call.
// This and the types below are stored with postcard. Add variants only at the end, and change no field.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub enum Stored {
    /// The encoded reply.
    Reply(Box<[u8]>),
    /// The state is unchanged.
    Refused(Refusal),
}

/// The reason why the state machine has not applied a call.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub enum Refusal {
    ReplyTooLarge,
    ReplyNotEncodable,
    KeyReused,
    KeysFull,
}

#[derive(Clone, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
pub(super) struct Sessions {
    newest_id: u64,
    by_id: BTreeMap<u64, Session>,
}

#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub(super) struct Session {
    used_us: u64,
    idle_us_max: u64,
    /// The lowest number that is still awaited.
    floor: u64,
    /// The results from that number on.
    results: VecDeque<Option<Stored>>,
}

impl Sessions {
    pub(super) fn open(&mut self, time_us: u64, idle_us_max: u64) -> u64 {
        if self.by_id.len() >= SESSIONS_MAX
            && let Some((&oldest, _)) = self.by_id.iter().min_by_key(|(_, it)| it.used_us)
        {
            self.by_id.remove(&oldest);
        }
        self.newest_id = time_us.max(self.newest_id.saturating_add(1));
        let session = Session { used_us: time_us, idle_us_max, floor: 0, results: VecDeque::new() };
        self.by_id.insert(self.newest_id, session);
        self.newest_id
    }

    pub(super) fn expire(&mut self, time_us: u64) {
        self.by_id.retain(|_, it| time_us.saturating_sub(it.used_us) <= it.idle_us_max);
    }

    /// Drops a session's results below `floor`, and returns it unless it has expired.
    pub(super) fn renew(&mut self, id: u64, floor: u64, time_us: u64) -> Option<&mut Session> {
        let session = self.by_id.get_mut(&id)?;
        session.used_us = time_us;
        while session.floor < floor && session.results.pop_front().is_some() {
            session.floor += 1;
        }
        session.floor = session.floor.max(floor);
        Some(session)
    }
}

impl Session {
    /// Returns the place for a number's result, unless that is outside the window.
    pub(super) fn result(&mut self, number: u64) -> Option<&mut Option<Stored>> {
        let position = usize::try_from(number.checked_sub(self.floor)?).ok()?;
        if position < WINDOW_MAX && position >= self.results.len() {
            self.results.resize(position + 1, None);
        }
        self.results.get_mut(position)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_window_and_the_table_have_limits() {
        let mut sessions = Sessions::default();
        let ids = Vec::from_iter((0..SESSIONS_MAX).map(|_| sessions.open(1, 100)));
        let session = sessions.renew(ids[0], 5, 2).unwrap();
        let end = 5 + WINDOW_MAX as u64;
        let fits = [4, 5, end - 1, end, u64::MAX].map(|number| session.result(number).is_some());
        assert_eq!(fits, [false, true, true, false, false]);

        let newest = sessions.open(1, 100);
        assert!(!ids.contains(&newest));
        assert!(sessions.renew(ids[1], 0, 2).is_none(), "the least recently used one has expired");
        sessions.expire(102);
        assert_eq!(Vec::from_iter(sessions.by_id.into_keys()), [ids[0]]);
    }
}
