//! The events that a node derives from its observations.

use super::{
    TimelineEventKind::{
        self, CaughtUp, Failed, QuorumLost, QuorumRestored, Returned, Started, Stopped, TookOver,
    },
    recorder::{Contact, EVENTS_MAX, History, Observation, Recorder},
};

const STEP_MS: u64 = 50;

/// One of three nodes, of which node 1 leads at first.
struct Observer {
    recorder: Recorder,
    seen: Observation,
    offers: Vec<History>,
}

impl Observer {
    fn after(ms: u64, me: u64) -> Self {
        let seen = Observation {
            me,
            now_us: 0,
            time_us: 1 << 50,
            leader: Some(1),
            has_leader_contact: true,
            is_down: false,
            members: (1..=3).map(|node| (node, Some(Contact::default()))).collect(),
        };
        let mut observer = Self { recorder: Recorder::default(), seen, offers: Vec::new() };
        observer.wait(ms);
        observer
    }

    fn wait(&mut self, ms: u64) {
        for _ in 0..ms / STEP_MS {
            let seen = &mut self.seen;
            seen.now_us += STEP_MS * 1_000;
            seen.time_us += STEP_MS * 1_000;
            seen.members.values_mut().flatten().for_each(|it| it.at_us = seen.now_us);
            seen.has_leader_contact = seen.leader.is_some_and(|it| seen.members[&it].is_some());
            self.offers.extend(self.recorder.observe(seen).cloned());
        }
    }

    fn silence(&mut self, node: u64, ms: u64) {
        self.seen.members.insert(node, None);
        self.wait(ms);
    }

    fn report(&mut self, node: u64, applied: u64) {
        self.seen.members.insert(node, Some(Contact { applied, ..Contact::default() }));
        self.wait(2 * STEP_MS);
    }

    fn elect(&mut self, leader: u64) {
        (self.seen.leader, self.seen.is_down) = (Some(leader), false);
        self.wait(2_000);
    }

    fn lose_quorum(&mut self) {
        self.silence(1, 100);
        self.silence(2, 1_000);
        (self.seen.leader, self.seen.is_down) = (None, true);
        self.wait(5_000);
        self.report(1, 0);
        self.elect(1);
    }

    fn events(&self) -> Vec<(TimelineEventKind, u64)> {
        self.recorder.events().iter().map(|event| (event.kind, event.node)).collect()
    }

    fn took_ms(&self) -> Vec<u64> {
        self.recorder.events().iter().filter_map(|event| event.took_ms).collect()
    }

    fn exchange(&mut self, peer: &mut Self) {
        let response = peer.recorder.receive(self.offers.pop().unwrap()).unwrap();
        assert!(self.recorder.receive(response.clone()).is_none(), "the exchange ends");
    }
}

#[test]
fn a_failover_is_recorded_with_its_cause_first() {
    let mut node = Observer::after(5_000, 3);
    node.silence(1, 150);
    node.elect(2);
    node.report(2, 90);
    node.report(1, 89);
    assert_eq!(node.events(), [(Started, 1), (Failed, 1), (TookOver, 2), (Returned, 1)]);
    assert_eq!(node.took_ms(), [200]);
    node.report(2, 500);
    node.report(1, 90);
    assert_eq!(node.events()[4..], [(CaughtUp, 1)]);
}

#[test]
fn shutdowns_removals_reconnects_and_own_pauses_are_no_failures() {
    let mut node = Observer::after(5_000, 3);
    node.silence(2, 900);
    node.report(2, 0);
    node.seen.now_us += 60_000_000;
    node.silence(2, 500);
    node.seen.members.remove(&2);
    node.seen.members.insert(1, Some(Contact { is_draining: true, ..Contact::default() }));
    node.elect(3);
    node.silence(1, 2_000);
    assert_eq!(node.events(), [(Started, 1), (TookOver, 3), (Stopped, 1)]);
}

#[test]
fn an_outage_is_recorded_with_its_duration() {
    let mut node = Observer::after(5_000, 3);
    node.lose_quorum();
    let outage = [(Failed, 1), (Failed, 2), (QuorumLost, 3), (Returned, 1), (QuorumRestored, 1)];
    assert_eq!(node.events()[1..6], outage);
    assert_eq!(node.took_ms(), [6_250]);
}

#[test]
fn a_node_that_was_down_or_cut_off_adopts_the_events_of_the_others() {
    let (restarted, mut cut_off) = (Observer::after(100, 3), Observer::after(5_000, 3));
    cut_off.offers.clear();
    cut_off.lose_quorum();
    for mut node in [restarted, cut_off] {
        let mut peer = Observer::after(5_000, 2);
        peer.silence(3, 8_000);
        node.exchange(&mut peer);
        node.report(2, 0);
        assert_eq!(node.events(), [(Started, 1), (Failed, 3), (Returned, 3), (CaughtUp, 3)]);
    }
}

#[test]
fn a_healthy_cluster_stops_broadcasting() {
    let mut node = Observer::after(5_000, 3);
    node.offers.clear();
    node.wait(600_000);
    assert!(node.offers.is_empty());
}

#[test]
fn only_the_newest_events_are_kept_also_after_the_clock_was_set_back() {
    let mut node = Observer::after(5_000, 3);
    for _ in 0..EVENTS_MAX {
        node.silence(2, 1_500);
        node.report(2, 0);
    }
    node.seen.time_us /= 2;
    node.silence(1, 1_500);
    assert_eq!(node.events()[EVENTS_MAX - 2..], [(CaughtUp, 2), (Failed, 1)]);
}
