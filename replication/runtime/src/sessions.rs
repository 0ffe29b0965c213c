//! Client sessions, with which a state machine applies each command exactly once (Raft thesis §6.3).

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use serde::{Deserialize, Serialize};

/// A table of clients, with the outcome of each one's last command. Make it a field of your state, and write it to the
/// checkpoint with serde. Its serialized form stays the same in later releases.
///
/// A client first proposes a command that calls [`open`](Self::open). It then numbers its commands in ascending order,
/// and repeats each until it has an outcome. Commands that run at the same time need a session each.
///
/// ```
/// let (mut sessions, mut count) = (replicated_log::Sessions::default(), 0);
/// let session = sessions.open(1_000);
/// for time_us in [2_000, 3_000] {
///     let outcome = sessions.apply(session, 1, time_us, || { count += 5; count });
///     assert_eq!(outcome, Ok(5));
/// }
/// ```
// Applications store this with positional formats. Do not add, rename or reorder fields.
#[derive(Clone, Debug, Deserialize, Eq, Hash, PartialEq, Serialize)]
pub struct Sessions<O> {
    idle_us_max: u64,
    capacity: usize,
    /// The time of the last call. It rises with each one, also if the commands' time steps back.
    time_us: u64,
    by_id: BTreeMap<u64, Session<O>>,
    /// The time of each session's last use, and its id.
    by_use: BTreeSet<(u64, u64)>,
}

#[derive(Clone, Debug, Deserialize, Eq, Hash, PartialEq, Serialize)]
struct Session<O> {
    used_us: u64,
    /// The number and the outcome of its last command.
    last: Option<(u64, O)>,
}

/// The reason why [`Sessions::apply`] has not run a command.
#[derive(Clone, Copy, Debug, Deserialize, Eq, Hash, PartialEq, Serialize, thiserror::Error)]
#[non_exhaustive]
pub enum SessionError {
    /// The session has expired, was closed, or never existed. An earlier attempt at the command may have been applied.
    #[error("the session has expired")]
    Expired,
    /// The session has applied a command with a higher number, so this is a late copy.
    #[error("the session has applied a later command")]
    Superseded,
}

impl<O> Default for Sessions<O> {
    /// Creates a table of up to 65,536 sessions, which expire after an idle day.
    fn default() -> Self {
        Self::new(Duration::from_hours(24), 65_536)
    }
}

impl<O> Sessions<O> {
    /// Creates an empty table. A session expires after it was idle for `idle_max`. If there are more than `capacity`,
    /// the least recently used one expires early.
    #[must_use]
    pub fn new(idle_max: Duration, capacity: usize) -> Self {
        let idle_us_max = u64::try_from(idle_max.as_micros()).unwrap_or(u64::MAX);
        Self { idle_us_max, capacity, time_us: 0, by_id: BTreeMap::new(), by_use: BTreeSet::new() }
    }

    /// Opens a session and returns its id. Pass the `time_us` of the command that is being applied.
    pub fn open(&mut self, time_us: u64) -> u64 {
        // A counter or a log index would be given out again after a restore, while its first client still uses it.
        let id = self.advance(time_us);
        self.by_id.insert(id, Session { used_us: id, last: None });
        self.by_use.insert((id, id));
        if self.by_id.len() > self.capacity
            && let Some(&(_, oldest)) = self.by_use.first()
        {
            self.close(oldest);
        }
        id
    }

    /// Runs `command` and returns its outcome. For a repetition of the session's last `number`, it returns the stored
    /// outcome instead.
    ///
    /// # Errors
    /// The table cannot tell the command's outcome, so it does not run it.
    pub fn apply(
        &mut self,
        session: u64,
        number: u64,
        time_us: u64,
        command: impl FnOnce() -> O,
    ) -> Result<O, SessionError>
    where
        O: Clone,
    {
        let now_us = self.advance(time_us);
        let Session { used_us, last } =
            self.by_id.get_mut(&session).ok_or(SessionError::Expired)?;
        self.by_use.remove(&(std::mem::replace(used_us, now_us), session));
        self.by_use.insert((now_us, session));
        match last {
            Some((newest, _)) if number < *newest => Err(SessionError::Superseded),
            Some((newest, outcome)) if number == *newest => Ok(outcome.clone()),
            _ => Ok(last.insert((number, command())).1.clone()),
        }
    }

    /// Ends a session before it expires.
    pub fn close(&mut self, session: u64) {
        if let Some(closed) = self.by_id.remove(&session) {
            self.by_use.remove(&(closed.used_us, session));
        }
    }

    fn advance(&mut self, time_us: u64) -> u64 {
        self.time_us = time_us.max(self.time_us.saturating_add(1));
        let expired_us = self.time_us.saturating_sub(self.idle_us_max);
        while let Some(&(used_us, session)) = self.by_use.first()
            && used_us < expired_us
        {
            self.by_use.pop_first();
            self.by_id.remove(&session);
        }
        self.time_us
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_copy_of_a_command_runs_again_however_late_it_comes() {
        let mut sessions = Sessions::new(Duration::from_micros(100), 2);
        let id = sessions.open(10);
        assert_eq!(sessions.apply(id, 0, 20, || 'a'), Ok('a'));
        assert_eq!(sessions.apply(id, 0, 5, || 'x'), Ok('a'));
        assert_eq!(sessions.apply(id, 7, 30, || 'b'), Ok('b'));
        assert_eq!(sessions.apply(id, 0, 130, || 'x'), Err(SessionError::Superseded));
        assert_eq!(sessions.apply(id, 7, 231, || 'x'), Err(SessionError::Expired));
        assert_ne!(sessions.open(10), id);
    }

    #[test]
    fn a_full_table_drops_the_least_recently_used_session() {
        let mut sessions = Sessions::new(Duration::MAX, 2);
        let [first, second] = [sessions.open(1), sessions.open(1)];
        sessions.apply(first, 1, 1, || ()).unwrap();
        let third = sessions.open(1);
        assert_eq!(
            [first, second, third].map(|id| sessions.apply(id, 2, 1, || ()).is_ok()),
            [true, false, true]
        );
    }

    #[test]
    fn the_serialized_form_is_stable() {
        let mut sessions = Sessions::new(Duration::from_micros(100), 2);
        let id = sessions.open(10);
        sessions.apply(id, 3, 20, || 4_u8).unwrap();
        assert_eq!(
            postcard::to_vec(&sessions).unwrap(),
            [100, 2, 20, 1, 10, 20, 1, 3, 4, 1, 20, 10]
        );
    }
}
