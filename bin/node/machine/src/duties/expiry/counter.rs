//! The uptime that a node has counted, but that is not in the log yet.

use std::{
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use chat::{
    State,
    limits::SECOND_US,
    uptime::{INTERVAL_US_MAX, Uptime, UptimeTable, interval_us},
};

/// The most that one poll adds, so that a suspend or a jump of the monotonic clock does not count.
const POLL_US_MAX: u64 = 5 * SECOND_US;
/// A shorter uptime or downtime is not worth an entry, unless a short period is in force.
const NEGLIGIBLE_US: u64 = 60 * SECOND_US;

/// A node's count. The duty advances it, and shares it with the requests that confirm the date.
#[derive(Clone, Debug, Default)]
pub struct UptimeCounter(Arc<Mutex<Count>>);

#[derive(Debug, Default)]
struct Count {
    polled: Option<Duration>,
    /// The latest `Uptime` at that poll.
    after: u64,
    elapsed_us: u64,
}

impl UptimeCounter {
    /// Counts the time since the last poll.
    pub(super) fn poll(&self, state: &State, now: Duration) {
        let mut count = self.count();
        let passed = count.polled.replace(now).map(|before| now.saturating_sub(before));
        let passed_us = micros(passed.unwrap_or_default()).min(POLL_US_MAX);
        match state.uptime().map(UptimeTable::index) {
            Some(index) if index == count.after => count.elapsed_us += passed_us,
            // Some of that time preceded the entry, and may be counted there.
            Some(index) => (count.after, count.elapsed_us) = (index, 0),
            None => {}
        }
    }

    /// The command that logs the count, or `None` below level 17.
    #[must_use]
    pub fn command(&self, state: &State, confirms: Option<u64>) -> Option<Uptime> {
        let (count, after) = (self.count(), state.uptime()?.index());
        let elapsed_us = if count.after == after { count.elapsed_us } else { 0 };
        Some(Uptime { after, elapsed_us, confirms })
    }

    /// The command that a leader must propose even if nothing is about to expire.
    pub(super) fn due(&self, state: &State, date_us: u64, trusted: Duration) -> Option<Uptime> {
        let (table, uptime) = (state.uptime()?, self.command(state, None)?);
        if table.index() == 0 {
            return Some(Uptime { confirms: (!state.has_content()).then_some(date_us), ..uptime });
        }
        let downtime_us = table.confirmed().map_or(0, |(confirmed_us, since_us)| {
            date_us
                .saturating_sub(confirmed_us)
                .saturating_sub(since_us)
                .saturating_sub(uptime.elapsed_us)
        });
        if (NEGLIGIBLE_US..=micros(trusted)).contains(&downtime_us) {
            return Some(Uptime { confirms: Some(date_us), ..uptime });
        }
        let has_new_entries = state.time_us() > table.time_us();
        let wait_us =
            if has_new_entries { shortest_interval_us(state, date_us) } else { INTERVAL_US_MAX };
        (uptime.elapsed_us >= wait_us).then_some(uptime)
    }

    /// The command that a leader proposes before it stops.
    #[must_use]
    pub fn at_stop(&self, state: &State, date_us: u64) -> Option<Uptime> {
        let least_us = shortest_interval_us(state, date_us).min(NEGLIGIBLE_US);
        self.command(state, None).filter(|it| it.elapsed_us >= least_us)
    }

    fn count(&self) -> MutexGuard<'_, Count> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn shortest_interval_us(state: &State, date_us: u64) -> u64 {
    state.shortest_period_us(date_us).map_or(INTERVAL_US_MAX, interval_us)
}

fn micros(duration: Duration) -> u64 {
    u64::try_from(duration.as_micros()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use chat::{Action, Body, Setting, SystemAction, TeamAction, limits::DAY_US};

    use super::*;
    use crate::duties::test_team::{ANN, Team};

    const TRUSTED: Duration = Duration::from_hours(96);

    /// Runs a newly started leader for some hours. Returns what it has logged.
    fn run(team: &mut Team, hours: u64, trusted: Duration) -> Vec<Uptime> {
        let (counter, mut logged) = (UptimeCounter::default(), Vec::new());
        for second in (0..=hours * 3_600).step_by(5) {
            team.now.wall_us += if second > 0 { POLL_US_MAX } else { 0 };
            counter.poll(&team.state, Duration::from_secs(second));
            if let Some(uptime) = counter.due(&team.state, team.now.wall_us, trusted) {
                team.apply(Body::System(SystemAction::Uptime(uptime)));
                counter.poll(&team.state, Duration::from_secs(second));
                logged.push(uptime);
            }
        }
        logged
    }

    #[test]
    fn an_idle_cluster_writes_24_entries_a_day() {
        let mut team = Team::new();
        assert!(run(&mut team, 0, TRUSTED)[0].confirms.is_some(), "it has no content");
        let logged = run(&mut team, 24, TRUSTED);
        assert_eq!(logged.iter().map(|it| it.confirms).collect::<Vec<_>>(), [None; 24]);
    }

    #[test]
    fn existing_content_prevents_every_automatic_confirmation() {
        let mut team = Team::new();
        team.direct();
        for _ in 0..2 {
            assert!(run(&mut team, 1, TRUSTED).iter().all(|it| it.confirms.is_none()));
            team.now.wall_us += DAY_US;
        }
    }

    #[test]
    fn a_part_time_host_deletes_on_time_only_if_its_downtime_is_trusted() {
        for (trusted, expected) in
            [(Duration::ZERO, 91), (Duration::from_hours(15), 91), (TRUSTED, 31)]
        {
            let mut team = Team::new();
            run(&mut team, 0, trusted);
            let within_us = 30 * DAY_US;
            team.act(ANN, Action::Team(TeamAction::Set(Setting::UndoWithin { within_us: 0 })));
            team.act(ANN, Action::Team(TeamAction::Set(Setting::KeepFor { within_us })));
            team.direct();
            let day = (1..100).find(|_| {
                run(&mut team, 8, trusted);
                team.now.wall_us += 16 * INTERVAL_US_MAX;
                team.state.due(team.ops, 9, team.now.wall_us).0.is_some_and(|it| it.upto > 0)
            });
            assert_eq!(day, Some(expected), "{trusted:?}");
        }
    }

    #[test]
    fn a_suspend_counts_as_one_slow_poll_and_a_stop_logs_the_count() {
        let (team, counter) = (Team::new(), UptimeCounter::default());
        for day in 0..=12 {
            assert_eq!(counter.at_stop(&team.state, 0), None);
            counter.poll(&team.state, Duration::from_hours(24 * day));
        }
        assert_eq!(counter.at_stop(&team.state, 0).unwrap().elapsed_us, 12 * POLL_US_MAX);
    }
}
