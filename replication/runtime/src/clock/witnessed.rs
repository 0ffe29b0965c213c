//! The *witnessed* time: the latest time that does not rest on one host's clock alone.
//!
//! A node that starts alone cannot tell downtime from a clock that was set forward. Timestamps follow that clock, but
//! deletion cannot be undone. The witnessed time therefore counts on from the last run, and catches up only when a second
//! clock or an owner confirms a later time.
//!
//! Invariant: a node that has peers expires nothing by a later time.

use super::{Clock, Running};

impl Clock {
    /// Continues from the stored time, or from the last run of a release that stored none. The host's uptime has
    /// confirmed `elapsed_us`.
    pub(super) fn restore_witnessed(&self, stored_us: u64, last_ran_us: u64, elapsed_us: u64) {
        let time_us = [stored_us, last_ran_us].into_iter().find(|us| *us > 0);
        self.inner().witnessed =
            time_us.map(|us| Running::at(&*self.source, us.saturating_add(elapsed_us)));
    }

    /// This host's clock, for its report. Unlike the node's other times, it never comes from a leader.
    pub(crate) fn host_us(&self) -> u64 {
        self.inner().steady_host_us(&*self.source)
    }

    /// Receives another host's clock. Unless both are wrong, the true time lies between it and this host's.
    pub(crate) fn on_peer_host(&self, peer_us: u64) {
        let own_us = self.host_us();
        let both = Running::at(&*self.source, own_us.min(peer_us));
        let mut inner = self.inner();
        inner.witnessed = inner.witnessed.max(Some(both));
        inner.verification.on_upper_bound(&*self.source, own_us.max(peer_us));
    }

    /// The witnessed time, to store for the next start, or 0 if there is none yet.
    pub(super) fn witnessed_us(&self) -> u64 {
        self.inner().witnessed.map_or(0, |time| time.us(&*self.source))
    }
}

#[cfg(test)]
mod tests {
    use crate::clock::{
        Clock, PAUSING_DELAY_US,
        test_host::{DAY_US, Host, LOG_US, stored},
    };

    const FAST_US: u64 = LOG_US + 3 * DAY_US;

    fn lead_alone(host: &Host, target: usize, earlier_run: Option<&Clock>) -> Clock {
        let clock = host.restore(&earlier_run.map(stored).unwrap_or_default(), LOG_US);
        clock.set_voters(1, target);
        assert!(clock.on_own_median(clock.now().wall.0));
        clock
    }

    #[test]
    fn a_sole_voter_does_not_count_downtime_however_often_it_restarts() {
        for target in [2, 3, 5] {
            let host = Host::new(FAST_US);
            let first = lead_alone(&host, target, None);
            assert_eq!((first.due_us(), first.retention_us()), (Some(FAST_US), Some(LOG_US)));
            assert_eq!(first.expiry_delay_us(), Some(3 * DAY_US));
            host.run_for(2 * DAY_US);
            let second = lead_alone(&host, target, Some(&first));
            assert_eq!(second.retention_us(), Some(LOG_US + 2 * DAY_US));
        }
    }

    #[test]
    fn an_unconfirmed_downtime_of_a_minute_pauses_deletion() {
        for (down_us, time_us) in [(PAUSING_DELAY_US - 1, Some(LOG_US)), (PAUSING_DELAY_US, None)] {
            assert_eq!(lead_alone(&Host::new(LOG_US + down_us), 3, None).deletion_us(), time_us);
        }
    }

    #[test]
    fn the_uptime_counts_while_only_the_process_is_down() {
        let host = Host::new(LOG_US);
        let stored = stored(&lead_alone(&host, 3, None));
        host.run_for(DAY_US);
        assert_eq!(host.restore(&stored, LOG_US).retention_us(), Some(LOG_US + DAY_US));
    }

    #[test]
    fn a_second_clock_or_an_owner_confirms_the_downtime() {
        let clock = lead_alone(&Host::new(FAST_US), 3, None);
        for peer_us in [LOG_US + DAY_US, LOG_US] {
            clock.on_peer_host(peer_us);
            assert_eq!(clock.retention_us(), Some(LOG_US + DAY_US));
        }
        assert_eq!([clock.confirm(), clock.confirm()], [Ok(true), Ok(false)]);
        assert_eq!(clock.retention_us(), Some(FAST_US));
    }

    #[test]
    fn a_node_that_takes_over_a_fast_time_does_not_confirm_it() {
        let clock = Host::new(LOG_US + DAY_US).start(2, None);
        clock.on_median_of(Some(2), FAST_US);
        clock.on_peer_host(FAST_US);
        assert_eq!((clock.cluster_time_us(), clock.host_us()), (FAST_US, LOG_US + DAY_US));
        assert_eq!(clock.retention_us(), Some(LOG_US + DAY_US));
    }

    #[test]
    fn a_day_of_running_still_confirms_a_clock_gap() {
        let host = Host::new(LOG_US + 90 * DAY_US);
        let clock = host.start(1, None);
        assert_eq!(clock.retention_us(), None);
        host.run_for(DAY_US);
        assert_eq!(clock.retention_us(), Some(LOG_US + 91 * DAY_US));
    }
}
