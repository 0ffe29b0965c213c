//! Detection of clock gaps: forward jumps of more than seven days, at startup or while the node runs.
//!
//! A node cannot tell a long downtime from a wrong clock. Log time never goes back, so time is extrapolated from the
//! last trusted time during a gap.
//!
//! A gap ends when the kernel's clock is synchronized, a peer's clock agrees, an owner confirms it, the clock returns to
//! the extrapolated time, or the node has run with it for 24 hours, which add up across restarts.
//! Only trusted or extrapolated times are stored, so a restart finds the gap again.

use election::Micros;
use replication::SteadyClock;
use serde::{Deserialize, Serialize};

use super::{CLOCKS_MIN, Clock, ClockState, SECOND_US, TimeSource, is_synchronized};

/// The longest forward jump that is trusted at once.
pub(super) const JUMP_US_MAX: u64 = 7 * 86_400 * SECOND_US;
/// A node trusts its clock after running with it for this long.
pub(super) const TRUSTED_AFTER: Micros = Micros(86_400 * SECOND_US);
/// Two clocks agree if they differ by at most this much.
const AGREEMENT_US: u64 = 3_600 * SECOND_US;

/// An unconfirmed jump of a node's clock by more than seven days, or its restart with a clock that was wrong.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct ClockGap {
    /// The last trusted time before the jump.
    pub from: String,
    /// The time that the clock showed after the jump.
    pub to: String,
}

/// The host's clock shows a time before the node's last run, so it cannot be confirmed.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct ClockBehind;

#[derive(Debug, Default)]
pub(super) struct GapDetector {
    /// The last trusted time, and when it was read. None before the first reading of a new node.
    trusted: Option<(u64, Micros)>,
    /// The open gap, and when it was found.
    open: Option<(ClockGap, Micros)>,
    /// The time for which earlier processes have run with the present gap, of either kind.
    pub(super) earlier: Micros,
}

impl GapDetector {
    pub(super) const fn is_open(&self) -> bool {
        self.open.is_some()
    }

    /// Whether the node has run with a gap for long enough to trust its clock.
    fn has_lasted(&self, now: Micros) -> bool {
        self.open
            .as_ref()
            .is_some_and(|(_, found)| now.since(*found).plus(self.earlier) >= TRUSTED_AFTER)
    }

    /// Checks a clock reading. During a gap, returns the time extrapolated from the last trusted one.
    pub(super) fn check(
        &mut self,
        source: &dyn TimeSource,
        now: Micros,
        clock_us: u64,
    ) -> Option<u64> {
        let extrapolated_us = self.extrapolated_us(now).unwrap_or(clock_us);
        if clock_us.saturating_sub(extrapolated_us) <= JUMP_US_MAX {
            self.close("the clock was corrected");
        } else if is_synchronized(source, clock_us) {
            self.close("the clock is synchronized");
        } else if self.has_lasted(now) {
            self.close("the node has run for 24 hours");
        } else if self.is_open() {
            return Some(extrapolated_us);
        } else {
            let gap =
                ClockGap { from: source.format(extrapolated_us), to: source.format(clock_us) };
            self.open = Some((gap, now));
            return Some(extrapolated_us);
        }
        self.trusted = Some((clock_us, now));
        None
    }

    /// Ends the gap if another node's clock agrees with this one.
    pub(super) fn close_if_agreed(&mut self, now: Micros, clock_us: u64, other_us: u64) {
        if clock_us.abs_diff(other_us) <= AGREEMENT_US {
            self.accept(now, clock_us, "a peer's clock agrees");
        }
    }

    fn extrapolated_us(&self, now: Micros) -> Option<u64> {
        let (time_us, read) = self.trusted?;
        Some(time_us.saturating_add(now.since(read).0))
    }

    /// Trusts the clock from now on.
    fn accept(&mut self, now: Micros, clock_us: u64, reason: &str) {
        self.trusted = Some((clock_us, now));
        self.close(reason);
    }

    fn close(&mut self, reason: &str) {
        if self.open.take().is_some() {
            tracing::info!(reason, "the clock is trusted again");
        }
    }
}

impl ClockState {
    /// The value of [`Watermarks::clock_gap_us`](replication::Watermarks::clock_gap_us).
    pub(super) fn gap_us(&self, source: &dyn TimeSource) -> (u64, u64) {
        let found = self.gap.open.as_ref().map(|(_, found)| *found);
        let Some(found) = self.restart_gap.as_ref().map(|gap| gap.found).or(found) else {
            return (0, 0);
        };
        (source.monotonic().since(found).plus(self.gap.earlier).0, source.host_us())
    }

    /// Continues the gap of an earlier process, unless the clock has jumped again.
    pub(super) fn resume_gap(&mut self, source: &dyn TimeSource, (ran_us, host_us): (u64, u64)) {
        let plausible = host_us.saturating_sub(AGREEMENT_US)..=host_us.saturating_add(JUMP_US_MAX);
        self.gap.earlier = Micros(if plausible.contains(&source.host_us()) { ran_us } else { 0 });
    }

    /// Whether no other clock vouches for this node's time.
    const fn depends_on_host(&self) -> bool {
        self.has_gap() || self.target <= 1
    }
}

impl Clock {
    /// Sets the time at which the node last ran; 0 means unknown. Log time is used if it is slightly newer, or if
    /// nothing is stored: after a restore, or an upgrade from 0.2.0.
    pub(super) fn resume(&self, stored_us: u64, log_time_us: u64) {
        // Up to 0.8.0, a single node has logged timestamps from an unconfirmed clock.
        let is_plausible = stored_us == 0 || log_time_us.saturating_sub(stored_us) <= JUMP_US_MAX;
        let last_ran_us = if is_plausible { stored_us.max(log_time_us) } else { stored_us };
        self.inner().gap.trusted = (last_ran_us > 0).then(|| (last_ran_us, self.monotonic()));
    }

    /// The open gap, if there is one.
    pub fn gap(&self) -> Option<ClockGap> {
        let mut inner = self.inner();
        inner.read(&*self.source);
        let jump = inner.gap.open.as_ref().map(|(gap, _)| gap);
        inner.restart_gap.as_ref().map(|gap| &gap.report).or(jump).cloned()
    }

    /// The time to store for the next start.
    pub fn trusted_us(&self) -> u64 {
        let mut inner = self.inner();
        let clock_us = inner.read(&*self.source).unconfirmed_us;
        let floor_us = inner.restart_gap.as_ref().map(|gap| gap.floor.us(&*self.source));
        floor_us.or_else(|| inner.gap.extrapolated_us(self.monotonic())).unwrap_or(clock_us)
    }

    /// The time that this node reports to its peers, whether it is confirmed or not.
    pub fn unconfirmed_us(&self) -> u64 {
        self.inner().read(&*self.source).unconfirmed_us
    }

    /// Returns the date that [`Self::confirm`] would confirm: the host's unfiltered clock, which an owner may have
    /// corrected a moment ago. It is no later than a time that other clocks have decided.
    ///
    /// # Errors
    /// That clock is certainly wrong.
    pub fn confirmable_us(&self) -> Result<u64, ClockBehind> {
        let (mut inner, source) = (self.inner(), &*self.source);
        let (cluster_us, host_us) = (inner.cluster_time_us(source), source.host_us());
        if inner.restart_gap.as_ref().is_some_and(|gap| gap.rules_out(source, host_us)) {
            return Err(ClockBehind);
        }
        Ok(if inner.depends_on_host() { host_us } else { host_us.min(cluster_us) })
    }

    /// Ends any gap, because an owner says that the host's clock is right. Returns the confirmed date.
    ///
    /// # Errors
    /// That clock is certainly wrong.
    pub fn confirm(&self) -> Result<u64, ClockBehind> {
        self.confirmable_us().inspect(|date_us| self.confirm_reading(*date_us))
    }

    /// As [`Self::confirm`], for a date that [`Self::confirmable_us`] has just returned.
    pub fn confirm_reading(&self, date_us: u64) {
        let mut inner = self.inner();
        if inner.depends_on_host() {
            inner.wall = SteadyClock::default();
            inner.set_median(&*self.source, date_us);
            inner.gap.accept(self.monotonic(), date_us, "an owner confirmed it");
        }
    }

    /// Compares a peer's clock with this node's during a gap. If the peer has no gap, its time may be adopted.
    pub fn on_peer_time(&self, peer_us: u64, has_gap: bool) {
        let mut inner = self.inner();
        if !has_gap {
            inner.end_restart_gap(&*self.source, peer_us);
        }
        let readings = inner.read(&*self.source);
        let Some(extrapolated_us) = readings.extrapolated_us else { return };
        let plausible = extrapolated_us.saturating_sub(AGREEMENT_US)
            ..=extrapolated_us.saturating_add(JUMP_US_MAX);
        if !has_gap
            && readings.unconfirmed_us.abs_diff(peer_us) > AGREEMENT_US
            && plausible.contains(&peer_us)
        {
            inner.set_median(&*self.source, peer_us);
        } else {
            inner.gap.close_if_agreed(self.monotonic(), readings.unconfirmed_us, peer_us);
        }
    }

    /// Records the median that this node computed as the leader, and returns the one to publish. That of one or two
    /// remaining voters may be a wrong clock, so the last good one takes its place. During a gap there is none.
    pub fn on_own_median(&self, median_us: u64) -> Option<u64> {
        let is_usable = self.gap().is_none() || self.inner().voters >= CLOCKS_MIN;
        is_usable.then(|| {
            self.on_leader_median(median_us);
            self.cluster_time_us()
        })
    }
}

#[cfg(test)]
mod tests {
    use replication::Watermarks;

    use super::*;
    use crate::clock::test_host::{DAY_US, Host, LOG_US};

    /// The host's clock at a restart, 90 days after the last run.
    const HOST_US: u64 = LOG_US + 90 * DAY_US;

    /// The sole voter of a cluster of `nodes`, which last ran at `LOG_US`.
    fn restarted(nodes: usize) -> (Clock, Host) {
        let (host, mut stored) = (Host::new(HOST_US), Watermarks::default());
        stored.last_ran_us = LOG_US;
        let clock = host.restore(&stored, LOG_US - DAY_US);
        clock.set_voters(1, nodes);
        (clock, host)
    }

    #[test]
    fn a_gap_starts_above_seven_days_and_ends_after_24_hours() {
        let (start, time_us) = (Micros(7), 20_000 * DAY_US);
        let detector = || GapDetector { trusted: Some((time_us, start)), ..GapDetector::default() };
        assert_eq!(detector().check(&Host::default(), start, time_us + JUMP_US_MAX), None);
        assert_eq!(detector().check(&Host::default(), start, time_us - 90 * DAY_US), None);

        let (mut detector, jumped_us) = (detector(), time_us + JUMP_US_MAX + 1);
        assert_eq!(detector.check(&Host::default(), start, jumped_us), Some(time_us));
        let almost = Micros(TRUSTED_AFTER.0 - SECOND_US);
        let almost_us = almost.0;
        assert_eq!(
            detector.check(&Host::default(), start.plus(almost), jumped_us + almost_us),
            Some(time_us + almost_us)
        );
        assert_eq!(
            detector.check(&Host::default(), start.plus(TRUSTED_AFTER), jumped_us + DAY_US),
            None
        );
        assert_eq!(
            detector.check(&Host::default(), start.plus(TRUSTED_AFTER), jumped_us + DAY_US),
            None
        );
    }

    #[test]
    fn a_jump_while_running_is_a_gap_until_the_clock_is_corrected() {
        let (mut detector, now, time_us) = (GapDetector::default(), Micros(7), 20_000 * DAY_US);
        assert_eq!(detector.check(&Host::default(), now, time_us), None);
        assert_eq!(detector.check(&Host::default(), now, time_us + 90 * DAY_US), Some(time_us));
        assert_eq!(detector.check(&Host::default(), now, time_us + SECOND_US), None);
        assert!(detector.open.is_none());
    }

    #[test]
    fn a_sole_voter_continues_from_the_stored_time_until_an_owner_confirms() {
        for nodes in [1, 3] {
            let (clock, _) = restarted(nodes);
            assert_eq!(clock.on_own_median(clock.now().wall.0), None);
            assert_eq!(
                [clock.now().wall.0, clock.cluster_time_us(), clock.trusted_us()],
                [LOG_US; 3]
            );
            assert_eq!((clock.due_us(), clock.median_ahead_s()), (None, None));
            assert_eq!(clock.estimate_us(), HOST_US, "one-time codes work after a holiday");
            assert_eq!(clock.confirm(), Ok(HOST_US));
            assert_eq!(
                [clock.now().wall.0, clock.trusted_us(), clock.due_us().unwrap()],
                [HOST_US; 3]
            );
        }
    }

    #[test]
    fn one_wrong_boot_of_a_single_node_leaves_no_trace() {
        let (clock, mut stored) = (restarted(1).0, Watermarks::default());
        clock.save_times(&mut stored);
        let again = Host::new(LOG_US + DAY_US).restore(&stored, clock.now().wall.0);
        assert_eq!((again.gap(), again.due_us()), (None, Some(LOG_US + DAY_US)));
    }

    #[test]
    fn a_synchronized_clock_ends_a_gap_if_its_time_is_the_nodes() {
        for nodes in [1, 3] {
            let (clock, host) = restarted(nodes);
            host.synchronize(HOST_US - 60 * SECOND_US);
            assert_eq!((clock.now().wall.0, clock.due_us()), (LOG_US, None));
            host.synchronize(HOST_US);
            assert_eq!((clock.gap(), clock.on_own_median(HOST_US)), (None, Some(HOST_US)));
            assert_eq!([clock.now().wall.0, clock.trusted_us()], [HOST_US; 2]);
        }
    }

    #[test]
    fn a_time_service_that_corrects_the_clock_does_not_vouch_for_the_wrong_time() {
        let (clock, host) = restarted(1);
        assert!(clock.gap().is_some());
        host.run_for(SECOND_US);
        host.set(LOG_US + 14 * DAY_US);
        host.synchronize(LOG_US + 14 * DAY_US);
        assert_eq!(clock.now().wall.0, LOG_US + SECOND_US);
        host.run_for(30 * SECOND_US);
        assert_eq!((clock.now().wall.0, clock.gap()), (host.host_us(), None));
    }

    #[test]
    fn the_hours_with_a_gap_add_up_across_restarts_unless_the_clock_jumps_again() {
        const HOURS_US: u64 = 9 * 3_600 * SECOND_US;
        for (break_us, expected) in [(DAY_US, [true, true, false]), (8 * DAY_US, [true; 3])] {
            let mut stored = Watermarks::default();
            stored.last_ran_us = LOG_US;
            let has_gap = [0, 1, 2].map(|day| {
                let host = Host::new(LOG_US + 8 * DAY_US + day * (break_us + HOURS_US));
                let clock = host.restore(&stored, LOG_US);
                assert!(clock.gap().is_some());
                host.run_for(HOURS_US);
                clock.save_times(&mut stored);
                stored = Watermarks::decode(&stored.encode()).unwrap();
                clock.gap().is_some()
            });
            assert_eq!(has_gap, expected);
        }
    }

    #[test]
    fn a_peer_confirms_or_corrects_the_clock() {
        let (clock, _) = restarted(3);
        clock.on_peer_time(LOG_US + 30 * DAY_US, false);
        clock.on_peer_time(LOG_US - 30 * DAY_US, false);
        assert!(clock.gap().is_some(), "these agree with neither time");
        clock.on_peer_time(HOST_US, false);
        assert_eq!(clock.due_us(), Some(HOST_US));

        let (clock, _) = restarted(3);
        clock.on_peer_time(LOG_US + DAY_US, false);
        assert_eq!([clock.due_us().unwrap(), clock.now().wall.0], [LOG_US + DAY_US; 2]);
    }

    #[test]
    fn log_time_is_used_if_no_time_was_stored() {
        for (log_time_us, has_gap) in [(0, false), (LOG_US, false), (LOG_US - 8 * DAY_US, true)] {
            let clock = Host::new(LOG_US).restore(&Watermarks::default(), log_time_us);
            assert_eq!(clock.gap().is_some(), has_gap, "{log_time_us}");
        }
    }

    #[test]
    fn a_clock_that_was_just_corrected_is_the_one_that_is_confirmed() {
        for nodes in [1, 3] {
            let host = Host::new(LOG_US + 300 * DAY_US);
            let clock = host.restore(&Default::default(), LOG_US);
            clock.set_voters(1, nodes);
            clock.on_own_median(clock.now().wall.0);
            host.set(LOG_US + DAY_US);
            assert_eq!(clock.confirm(), Ok(LOG_US + DAY_US));
            assert_eq!((clock.now().wall.0, clock.gap()), (LOG_US + DAY_US, None));
        }
    }

    #[test]
    fn a_leader_that_has_just_shrunk_to_a_pair_does_not_publish_the_slow_clock() {
        let clock = Host::new(LOG_US).restore(&Default::default(), LOG_US);
        for (voters, median_us) in [(3, LOG_US), (2, LOG_US - 3 * DAY_US)] {
            clock.set_voters(voters, 3);
            assert_eq!(clock.on_own_median(median_us), Some(LOG_US));
        }
    }

    #[test]
    fn a_fast_clock_that_was_outvoted_is_not_confirmed() {
        let clock = Host::new(LOG_US + 3 * DAY_US).restore(&Default::default(), LOG_US);
        clock.set_voters(3, 3);
        clock.on_leader_median(LOG_US);
        clock.set_voters(1, 3);
        assert_eq!((clock.confirm(), clock.now().wall.0), (Ok(LOG_US), LOG_US));
    }
}
