//! The node's clocks.
//!
//! The cores never read a clock; they receive the time with every input.
//!
//! Invariants:
//! - a jump of this host's wall clock is accepted only after it has persisted ([`SteadyClock`]);
//! - the cluster's time is the median of its clocks once a leader has published it, because this host's clock may be
//!   wrong;
//! - a jump of more than seven days is not trusted until it is confirmed (`clock/gap.rs`);
//! - neither is an offset from the median that an earlier run has stored (`clock/doubt.rs`);
//! - a time that too few voters have decided is verified when the others return (`clock/unverified.rs`);
//! - downtime that only one clock shows does not count for expiry (`clock/witnessed.rs`).

mod doubt;
mod gap;
#[cfg(test)]
mod test_host;
mod uncertainty;
mod unverified;
mod witnessed;

use std::{
    fmt,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use election::Micros;
use replication::{CLOCK_TOLERANCE_US, Now, SteadyClock, Watermarks};

pub use self::{
    doubt::ClockDoubt,
    gap::{ClockBehind, ClockGap},
    uncertainty::UncertainPeriod,
};
use self::{
    doubt::Doubt,
    gap::GapDetector,
    uncertainty::Uncertainty,
    unverified::{Medians, Verification},
};

const SECOND_US: u64 = 1_000_000;
/// The fewest clocks among which a wrong one can be identified.
const CLOCKS_MIN: usize = 3;
/// The delay of expiry from which nothing is deleted.
const PAUSING_DELAY_US: u64 = 60 * SECOND_US;

/// A host's clocks. This is the only way in which the time reaches the step machines.
pub trait TimeSource: fmt::Debug + Send + Sync {
    /// The time since the node started.
    fn monotonic(&self) -> Micros;
    /// A monotonic clock that keeps counting while the host is suspended.
    fn boot_time(&self) -> Micros;
    /// The uncorrected wall clock, in microseconds since 1970.
    fn host_us(&self) -> u64;
    /// Formats a wall-clock time for people.
    fn format(&self, time_us: u64) -> String;
}

/// Monotonic time since the node started, the wall clock, and an estimate of the cluster's time.
#[derive(Debug)]
pub struct Clock {
    source: Arc<dyn TimeSource>,
    inner: Mutex<ClockState>,
}

#[derive(Debug, Default)]
struct ClockState {
    wall: SteadyClock,
    has_jumped: bool,
    /// The cluster's median, once a leader has published it.
    median: Option<Running>,
    /// The timestamps that this node issues while it leads.
    timestamp: Option<Running>,
    log_time_us: u64,
    /// The latest time that does not rest on one clock alone. A new node has none.
    witnessed: Option<Running>,
    voters: usize,
    target: usize,
    /// The cluster has other nodes, whether they vote or not.
    has_peers: bool,
    gap: GapDetector,
    doubt: Option<Doubt>,
    verification: Verification,
    uncertainty: Uncertainty,
}

/// A time that advances with [`TimeSource::boot_time`], whatever happens to the wall clock.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
struct Running(i128);

impl Running {
    fn at(source: &dyn TimeSource, now_us: u64) -> Self {
        Self(i128::from(now_us) - i128::from(source.boot_time().0))
    }

    fn us(self, source: &dyn TimeSource) -> u64 {
        u64::try_from((i128::from(source.boot_time().0) + self.0).max(0)).unwrap_or(u64::MAX)
    }
}

/// The clocks at one moment, in microseconds since 1970.
struct Readings {
    /// The cluster's median, or this host's clock while that is unknown.
    cluster_us: u64,
    /// This node's contribution to the leader's timestamps.
    stamp_us: u64,
    /// The time that is checked for a gap.
    unconfirmed_us: u64,
    /// During a gap in a cluster with other nodes: the time that replaces all of the above.
    extrapolated_us: Option<u64>,
}

impl Clock {
    #[must_use]
    pub fn new(source: Arc<dyn TimeSource>) -> Self {
        Self { source, inner: Mutex::default() }
    }

    /// Returns the time since the node started.
    pub fn monotonic(&self) -> Micros {
        self.source.monotonic()
    }

    /// Returns the current monotonic and wall time.
    pub fn now(&self) -> Now {
        let monotonic = self.monotonic();
        let mut inner = self.inner();
        let readings = inner.read(&*self.source);
        Now { monotonic, wall: Micros(readings.extrapolated_us.unwrap_or(readings.stamp_us)) }
    }

    /// Records the current and target number of voters. One or two remaining clocks cannot correct each other.
    pub fn set_voters(&self, voters: usize, target: usize) {
        let mut inner = self.inner();
        (inner.voters, inner.target) = (voters, target);
        let is_shrunk = inner.is_shrunk();
        inner.verification.on_voters(is_shrunk);
    }

    /// Seconds by which the cluster's median is ahead of this host, to store for the next start. A jump of the host
    /// clock counts once it has lasted.
    pub fn median_ahead_s(&self) -> Option<i64> {
        let mut inner = self.inner();
        inner.median.and_then(|median| inner.ahead_s(&*self.source, median))
    }

    /// Writes the times that [`Self::restore`] continues from. They belong to one moment, so they are stored together.
    pub(crate) fn save_times(&self, stored: &mut Watermarks) {
        stored.last_ran_us = self.trusted_us();
        stored.booted_us = stored.last_ran_us.saturating_sub(self.source.boot_time().0);
        stored.witnessed_us = self.witnessed_us();
        stored.unverified = self.unverified_time();
    }

    /// Records the timestamp that this node would give an entry now, or `None` if it does not lead, and whether a
    /// majority of the clocks agrees with it.
    pub fn on_own_timestamp(&self, stamp_us: Option<u64>, is_agreed: bool) {
        let mut inner = self.inner();
        inner.timestamp = stamp_us.map(|us| Running::at(&*self.source, us));
        inner.uncertainty.is_agreed = is_agreed;
        if stamp_us.is_some() {
            inner.verification.on_leading();
        }
    }

    /// Returns the time up to which a leader's work is due, or `None` during a gap. It is never ahead of the
    /// timestamps, or the leader would propose again and again what the state machine refuses as early.
    pub fn due_us(&self) -> Option<u64> {
        self.inner().due_us(&*self.source)
    }

    /// Returns the time against which a leader measures the age of entries. Until a median is known, the cluster's time is
    /// this host's, and if that is fast, new entries would seem outdated.
    pub fn aging_us(&self) -> u64 {
        self.due_us().unwrap_or_else(|| self.cluster_time_us())
    }

    /// Returns the time by which data expires, or `None` during a gap or a doubt. It ignores log time.
    pub fn retention_us(&self) -> Option<u64> {
        let mut inner = self.inner();
        let due_us = inner.due_us(&*self.source).filter(|_| inner.doubt.is_none())?;
        let lag_us = inner.verification.lag_us(&*self.source, due_us);
        let verified_us = due_us.saturating_sub(lag_us.max(inner.uncertainty.unrecorded_lag_us()));
        let witnessed = inner.witnessed.filter(|_| inner.has_peers);
        Some(witnessed.map_or(verified_us, |time| verified_us.min(time.us(&*self.source))))
    }

    /// Like [`Self::retention_us`], but `None` while that is far behind the timestamps. A state machine that selects the
    /// expired data by a command's timestamp would then delete too much.
    pub fn deletion_us(&self) -> Option<u64> {
        self.retention_us().filter(|_| self.expiry_delay_us() < Some(PAUSING_DELAY_US))
    }

    /// While too few clocks have confirmed the time: the amount by which that delays expiry.
    pub fn expiry_delay_us(&self) -> Option<u64> {
        let delay_us = self.due_us()?.saturating_sub(self.retention_us()?);
        (delay_us >= CLOCK_TOLERANCE_US || self.unverified_us().is_some()).then_some(delay_us)
    }

    /// Records the state machine's newest time.
    pub fn on_applied(&self, log_time_us: u64) {
        let mut inner = self.inner();
        inner.log_time_us = inner.log_time_us.max(log_time_us);
    }

    /// Records the median published by a leader.
    pub fn on_leader_median(&self, median_us: u64) {
        self.on_median_of(None, median_us);
    }

    /// Like [`Self::on_leader_median`], with the leader's number of voters. A node that returns gets that earlier than the
    /// configuration.
    pub(crate) fn on_median_of(&self, voters: Option<usize>, median_us: u64) {
        let mut inner = self.inner();
        if inner.stamps_in_doubt() {
            // The median may be this node's own time.
            return;
        }
        inner.verification.on_following();
        if !inner.lacks_voters(voters) {
            inner.verify(&*self.source, median_us);
            if voters.unwrap_or(inner.voters) > 1 && inner.verification.medians == Medians::Settled
            {
                inner.witnessed = Some(Running::at(&*self.source, median_us));
            }
        } else if inner.doubt.is_none() && !inner.gap.is_open() {
            inner.on_median_of_few(&*self.source, median_us);
        }
        if !inner.is_shrunk() || inner.median.is_none() {
            inner.set_median(&*self.source, median_us);
        }
        // A leader publishes no median while it has a gap itself.
        let clock_us = inner.read(&*self.source).unconfirmed_us;
        inner.gap.close_if_agreed(self.monotonic(), clock_us, median_us);
    }

    /// Returns the cluster's time, or this host's while that is unknown, in microseconds since 1970.
    pub fn cluster_time_us(&self) -> u64 {
        self.inner().cluster_time_us(&*self.source)
    }

    /// Logs clock jumps.
    pub fn log_changes(&self) {
        let mut inner = self.inner();
        inner.read(&*self.source);
        let jump_us = inner.wall.jump_us();
        if jump_us.is_some() != inner.has_jumped {
            inner.has_jumped = jump_us.is_some();
            match jump_us {
                Some(us) => tracing::warn!(
                    seconds = us / 1_000_000,
                    "this host's clock jumped: the new time is used once it has been stable for 30 seconds"
                ),
                None => tracing::info!("this host's clock is stable again"),
            }
        }
    }

    fn inner(&self) -> MutexGuard<'_, ClockState> {
        self.inner.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl ClockState {
    const fn are_too_few(&self, voters: usize) -> bool {
        voters < CLOCKS_MIN && self.target >= CLOCKS_MIN
    }

    /// Whether too few voters remain for a median, so that the last one is extrapolated.
    const fn is_shrunk(&self) -> bool {
        self.are_too_few(self.voters)
    }

    /// Whether this node or its leader knows of too few voters.
    fn lacks_voters(&self, at_leader: Option<usize>) -> bool {
        self.is_shrunk() || at_leader.is_some_and(|voters| self.are_too_few(voters))
    }

    /// Whether the time is in doubt, and there are too few voters to outvote this node.
    const fn stamps_in_doubt(&self) -> bool {
        self.doubt.is_some() && self.voters < CLOCKS_MIN
    }

    fn steady_host_us(&mut self, source: &dyn TimeSource) -> u64 {
        self.wall.read(source.boot_time(), Micros(source.host_us())).0
    }

    /// Seconds by which a time is ahead of this host's clock.
    fn ahead_s(&mut self, source: &dyn TimeSource, time: Running) -> Option<i64> {
        let ahead_us = i128::from(time.us(source)) - i128::from(self.steady_host_us(source));
        i64::try_from(ahead_us / 1_000_000).ok()
    }

    fn due_us(&mut self, source: &dyn TimeSource) -> Option<u64> {
        let cluster_us = self.read(source).cluster_us;
        let stamp_us = self.timestamp.map_or(cluster_us, |time| time.us(source));
        (!self.gap.is_open()).then_some(cluster_us.min(stamp_us))
    }

    fn cluster_time_us(&mut self, source: &dyn TimeSource) -> u64 {
        let readings = self.read(source);
        readings.extrapolated_us.unwrap_or(readings.cluster_us)
    }

    /// Reads the clocks and checks them for a gap.
    fn read(&mut self, source: &dyn TimeSource) -> Readings {
        let host_us = self.steady_host_us(source);
        let doubtful = self.doubt.as_ref().map(|doubt| doubt.used);
        let cluster_us = doubtful.or(self.median).map_or(host_us, |time| time.us(source));
        let stamp_us =
            if self.is_shrunk() || self.stamps_in_doubt() { cluster_us } else { host_us };
        // No other clock outvotes that of a sole voter.
        let unconfirmed_us = if self.voters == 1 { stamp_us } else { cluster_us };
        if self.gap.has_lasted(source.monotonic()) {
            self.witnessed = Some(Running::at(source, unconfirmed_us));
        }
        let extrapolated_us = self.gap.check(source, source.monotonic(), unconfirmed_us);
        let extrapolated_us = extrapolated_us.filter(|_| self.has_peers);
        if let Some(time) = extrapolated_us.map(|us| Running::at(source, us)).or(doubtful) {
            let floor_us = self.doubt.as_ref().map_or(time, |doubt| doubt.floor).us(source);
            let stamped_us = (1..CLOCKS_MIN).contains(&self.voters).then_some(self.log_time_us);
            self.uncertainty.on_uncertain(time, floor_us, stamped_us);
        } else {
            self.uncertainty.on_confirmed(source, unconfirmed_us);
        }
        Readings { cluster_us, stamp_us, unconfirmed_us, extrapolated_us }
    }

    fn set_median(&mut self, source: &dyn TimeSource, median_us: u64) {
        self.check_for_step(source, median_us);
        self.median = Some(Running::at(source, median_us));
        if self.doubt.take().is_some() {
            tracing::info!(time = source.format(median_us), "the time is confirmed");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::threads::system_time::host_us;

    const DAY_US: u64 = 86_400 * SECOND_US;

    fn near(one_us: u64, other_us: u64) -> bool {
        one_us.abs_diff(other_us) < 60 * SECOND_US
    }

    #[test]
    fn the_cluster_median_overrides_a_wrong_host_clock() {
        let clock = Clock::start();
        assert!(near(clock.cluster_time_us(), host_us()), "no median has been received");
        clock.on_leader_median(host_us() - 2 * DAY_US);
        assert!(near(clock.cluster_time_us(), host_us() - 2 * DAY_US));
        assert!(near(clock.now().wall.0, host_us()), "the cores get the host clock");
    }

    #[test]
    fn a_leader_with_a_fast_clock_measures_ages_by_its_timestamps() {
        let clock = Clock::start();
        clock.on_own_timestamp(Some(host_us() - 2 * DAY_US), false);
        assert!(near(clock.aging_us(), host_us() - 2 * DAY_US));
    }

    #[test]
    fn the_last_of_three_voters_extrapolates_the_last_median() {
        let clock = Clock::start();
        clock.set_voters(3, 3);
        clock.on_leader_median(host_us() - 2 * DAY_US);
        clock.set_voters(1, 3);
        assert!(near(clock.now().wall.0, host_us() - 2 * DAY_US), "this host is two days ahead");
        clock.on_leader_median(host_us());
        assert!(
            near(clock.cluster_time_us(), host_us() - 2 * DAY_US),
            "its own clock is no median"
        );
        assert!(clock.median_ahead_s().unwrap().abs_diff(-2 * 86_400) < 60);
    }
}
