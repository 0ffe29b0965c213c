//! Tests of election timeouts and retries.

use super::*;
use crate::Latency;

#[test]
fn an_early_wake_does_nothing() {
    let mut node = Node::new(3, 1, at(1, 3));
    node.now = Micros(node.election.deadline().0 - 1);
    assert_eq!(node.input(Input::Wake), []);
    node.now = node.election.deadline();
    assert_eq!(node.input(Input::Wake).len(), 3);
}

#[test]
fn the_only_voter_elects_itself_at_once() {
    let mut node = Node::new(1, 0, at(0, 0));
    assert_eq!(node.election.deadline(), node.now, "a sole voter does not wait");
    assert_eq!(node.wake(), [hard_state(1, Some(1)), role(Role::Candidate, 1, None)]);
    assert_eq!(node.input(Input::HardStateDurable), [role(Role::Leader, 1, Some(1))]);
}

#[test]
fn ranks_count_from_the_leader_that_is_gone() {
    // Of voters 1, 2 and 3, node 1 has rank 0 after leader 3, and rank 1 after leader 2.
    for (leader, rank) in [(3, 0), (2, 1)] {
        let mut node = Node::new(3, 1, at(1, 3));
        node.follow(leader, 1);
        let timeout = node.election.deadline().since(node.now);
        let earliest = 150_000 + 40_000 * rank;
        assert!((earliest..=earliest + 30_000).contains(&timeout.0), "rank {rank}: {timeout:?}");
    }
}

#[test]
fn heartbeat_postpones_the_campaign() {
    let mut node = Node::new(3, 1, at(1, 3));
    node.follow(3, 1);
    let first = node.election.deadline();
    node.wait(50);
    assert_eq!(node.follow(3, 1), []);
    assert_eq!(node.election.deadline(), first.plus(Micros::from_millis(50)));
}

#[test]
fn lost_link_only_starts_the_pre_vote_early() {
    let mut node = Node::new(3, 1, at(1, 3));
    node.follow(3, 1);
    assert_eq!(node.input(Input::LinkLost(NodeId(2))), [], "that is not the leader");
    assert_eq!(
        node.input(Input::LinkLost(NodeId(3))),
        [
            to(2, pre_vote(2, at(1, 3))),
            to(3, pre_vote(2, at(1, 3))),
            role(Role::PreCandidate, 1, None)
        ]
    );
    // The others still have the leader and reject the pre-vote, so the node keeps following.
    assert_eq!(node.receive(2, pre_vote_response(1, false)), []);
    assert_eq!(node.follow(3, 1), [role(Role::Follower, 1, Some(3))]);
}

#[test]
fn voters_campaign_in_rank_order_after_the_leader_steps_down() {
    // Rank 0 now, rank 1 a slot later.
    let mut node = Node::new(3, 1, at(1, 3));
    node.follow(3, 1);
    assert_eq!(node.input(Input::SteppedDown(NodeId(3)))[2], role(Role::PreCandidate, 1, None));

    let mut node = Node::new(3, 1, at(1, 3));
    node.follow(2, 1);
    assert_eq!(node.input(Input::SteppedDown(NodeId(2))), [role(Role::Follower, 1, None)]);
    assert_eq!(node.election.deadline().since(node.now), TIMING.slot);
    assert_eq!(
        node.receive(3, pre_vote(2, at(1, 3))),
        [to(3, pre_vote_response(2, true))],
        "it has no live leader"
    );
}

#[test]
fn pre_candidate_has_no_leader() {
    // Trap 30.
    let mut node = Node::new(3, 1, at(1, 3));
    node.follow(2, 1);
    node.wake();
    assert_eq!(node.election.leader(), None);
    assert_eq!(node.receive(3, pre_vote(2, at(1, 3))), [to(3, pre_vote_response(2, true))]);
}

#[test]
fn pre_votes_are_repeated_to_voters_that_have_not_granted() {
    let mut node = Node::new(5, 1, at(1, 3));
    node.wake();
    node.receive(2, pre_vote_response(2, true));
    let next_resend = node.wake();
    let request = pre_vote(2, at(1, 3));
    assert_eq!(next_resend, [to(3, request), to(4, request), to(5, request)]);
}

#[test]
fn lost_round_returns_to_pre_vote_without_raising_the_term() {
    let mut node = Node::new(3, 1, at(1, 3));
    node.wake();
    node.receive(2, pre_vote_response(2, true));
    node.input(Input::HardStateDurable);
    let end = node.now.plus(Micros::from_millis(600));
    while node.now < end && node.election.role() == Role::Candidate {
        node.wake();
    }
    assert_eq!(node.election.role(), Role::PreCandidate);
    assert_eq!(node.election.term(), Term(2));
}

#[test]
fn leader_without_a_quorum_steps_down() {
    // Trap 28: it must stop sending heartbeats too.
    let mut node = Node::lead(3);
    let elected = node.now;
    while node.now.since(elected) < Micros::from_millis(260) {
        node.input(Input::Responded { from: NodeId(3) });
        assert_eq!(node.wake(), [], "one other is a quorum of three");
    }
    let silent = node.now;
    let effects = loop {
        let effects = node.wake();
        if !effects.is_empty() {
            break effects;
        }
    };
    assert_eq!(effects, [role(Role::Follower, 2, None)]);
    let span = node.now.since(silent);
    assert!(span <= Micros::from_millis(340), "within the silence and a slot: {span:?}");
}

#[test]
fn unelectable_node_has_no_deadline() {
    let mut node = Node::new(3, 1, at(1, 3));
    node.wake();
    assert_eq!(node.input(Input::Electable(false)), [role(Role::Follower, 1, None)]);
    assert_eq!(node.election.deadline(), Micros(u64::MAX));
    assert_eq!(
        node.receive(2, vote(2, at(1, 3)))[1],
        to(2, vote_response(2, true)),
        "it still votes"
    );
}

#[test]
fn same_seed_gives_the_same_deadlines() {
    let run = |seed| {
        let electorate = Electorate::new(Mode::Majority, (1..=3).map(NodeId).collect()).unwrap();
        let mut election = Election::new(voter(1), HardState::default(), electorate, TIMING, seed);
        let mut effects = Effects::new();
        election.handle(Micros(0), Input::Electable(true), &mut effects);
        let mut deadlines = Vec::new();
        for _ in 0..20 {
            deadlines.push(election.deadline());
            election.handle(election.deadline(), Input::Wake, &mut effects);
        }
        deadlines
    };
    assert_eq!(run(5), run(5));
    assert_ne!(run(5), run(6));
}

/// Returns the election timeout, without rank and jitter, after reporting these latencies.
fn election_timeout(node: &mut Node, rtt: u64, fsync: u64) -> u64 {
    let (rtt, fsync) = (Micros(rtt), Micros(fsync));
    let latency = Latency { peak_rtt: rtt, earlier_peak_rtt: rtt, fsync, ..Latency::default() };
    assert_eq!(node.input(Input::Latency(latency)), []);
    node.election.timing().election_timeout.0
}

#[test]
fn timeouts_adapt_to_latency_within_limits() {
    let mut node = Node::new(3, 1, at(1, 3));
    assert_eq!(election_timeout(&mut node, 500, 2_000), 150_000, "never below the configured one");
    assert_eq!(election_timeout(&mut node, 5_000, 10_000), 150_000, "ten times their sum");
    assert_eq!(election_timeout(&mut node, 10_000, 10_000), 225_000, "and an eighth more");
    assert_eq!(node.election.timing().quorum_timeout, Micros(450_000), "all in proportion");
    assert_eq!(election_timeout(&mut node, 12_000, 10_500), 225_000, "which is enough for this");
    assert_eq!(
        election_timeout(&mut node, 10_000, 6_000),
        225_000,
        "a small drop in latency changes nothing"
    );
    assert_eq!(election_timeout(&mut node, 9_000, 5_000), 150_000, "a large drop does");
    assert_eq!(election_timeout(&mut node, 40_000, 40_000), 500_000, "that multiple is capped");
    assert_eq!(election_timeout(&mut node, 300_000, 0), 675_000, "a retransmission fits");
    assert_eq!(election_timeout(&mut node, u64::MAX, u64::MAX), 4_075_000);
    assert_eq!(election_timeout(&mut node, 0, 0), 150_000);
    assert_eq!(node.election.timing().quorum_timeout, Micros(300_000));
}

#[test]
fn follower_applies_a_new_timeout_immediately() {
    let mut node = Node::new(3, 1, at(1, 3));
    node.follow(3, 1);
    let last_contact = node.now;
    node.wait(100);
    election_timeout(&mut node, 20_000, 10_000);
    let waits = node.election.deadline().since(last_contact).0;
    assert!((337_500..=367_500).contains(&waits), "{waits}");
    // It also rejects pre-votes for that long.
    node.wait(200);
    assert_eq!(node.receive(2, pre_vote(2, at(1, 3))), [to(2, pre_vote_response(1, false))]);
    node.wait(37);
    assert_eq!(node.receive(2, pre_vote(2, at(1, 3))), [to(2, pre_vote_response(1, false))]);
    node.wait(1);
    assert_eq!(node.receive(2, pre_vote(2, at(1, 3))), [to(2, pre_vote_response(2, true))]);
    // A leader that is gone stays gone.
    let mut node = Node::new(3, 1, at(1, 3));
    node.follow(2, 1);
    node.input(Input::LinkLost(NodeId(2)));
    let deadline = node.election.deadline();
    election_timeout(&mut node, 20_000, 20_000);
    assert_eq!(node.election.deadline(), deadline);
}

#[test]
fn after_a_lost_round_every_candidate_draws_another_wait() {
    let mut waits = std::collections::BTreeSet::new();
    let mut node = Node::new(5, 1, at(1, 3));
    // Rounds get longer after failed ones, to allow for slow disks, up to a limit.
    for grace in [0, 0, 150_000, 450_000, 450_000, 450_000, 450_000, 450_000] {
        let term = node.election.term().0 + 1;
        while node.election.role() != Role::PreCandidate {
            node.wake();
        }
        node.receive(2, pre_vote_response(term, true));
        node.receive(3, pre_vote_response(term, true));
        assert_eq!(node.election.role(), Role::Candidate);
        node.input(Input::HardStateDurable);
        let since = node.now;
        while node.election.role() == Role::Candidate {
            node.wake();
        }
        let waited = node.now.since(since).0 - grace;
        assert!((150_000..=340_000).contains(&waited), "a rank and the jitter: {waited}");
        waits.insert(waited / 40_000);
    }
    assert!(waits.len() >= 3, "the ranks differ: {waits:?}");
}

/// Two of three voters are left, and the other one's disk is very slow to persist a vote.
#[test]
fn vote_slower_than_a_round_eventually_elects() {
    let mut node = Node::new(3, 1, at(1, 3));
    let slow = Micros::from_millis(500);
    let mut responses = std::collections::VecDeque::new();
    while node.election.role() != Role::Leader {
        assert!(node.election.term() < Term(8), "a leader is elected eventually");
        let due = responses.front().map_or(Micros(u64::MAX), |(at, _): &(Micros, u64)| *at);
        let effects = if due <= node.election.deadline() {
            node.now = node.now.max(due);
            let (_, term) = responses.pop_front().unwrap();
            node.receive(2, vote_response(term, true))
        } else {
            node.wake()
        };
        for effect in effects {
            let Effect::Send { to: NodeId(2), message } = effect else { continue };
            let term = message.term().0;
            if let Message::PreVote { .. } = message {
                node.receive(2, pre_vote_response(term, true));
                node.input(Input::HardStateDurable);
                responses.push_back((node.now.plus(slow), term));
            }
        }
    }
}

#[test]
fn a_candidate_waits_for_its_own_slow_disk() {
    for voters in [1, 3] {
        let mut node = Node::new(voters, 1, at(1, 3));
        node.wake();
        let durable_at = node.now.plus(Micros::from_millis(900));
        while node.now < durable_at {
            node.receive(2, pre_vote_response(node.election.term().0 + 1, true));
            node.wake();
        }
        node.receive(2, vote_response(2, true));
        node.input(Input::HardStateDurable);
        assert_eq!((node.election.role(), node.election.term()), (Role::Leader, Term(2)));
    }
}

/// A voter with a slow disk grants its vote after the round has timed out. It still wins the term.
#[test]
fn a_vote_that_comes_late_still_elects() {
    let mut node = Node::new(3, 1, at(1, 3));
    node.wake();
    node.receive(2, pre_vote_response(2, true));
    node.input(Input::HardStateDurable);
    while node.election.role() == Role::Candidate {
        node.wake();
    }
    assert_eq!((node.election.role(), node.election.term()), (Role::PreCandidate, Term(2)));
    assert_eq!(node.receive(2, vote_response(2, true)), vec![role(Role::Leader, 2, Some(1))]);

    // Votes requested before a restart do not count, because the log may be shorter now.
    let hard_state = HardState { term: Term(2), voted_for: Some(voter(1)) };
    let electorate = Electorate::new(Mode::Majority, (1..=3).map(NodeId).collect()).unwrap();
    let election = Election::new(voter(1), hard_state, electorate, TIMING, 1);
    let mut node = Node { election, now: Micros::from_millis(1_000) };
    node.input(Input::Last(at(1, 2)));
    node.input(Input::Electable(true));
    node.wake();
    node.input(Input::HardStateDurable);
    assert_eq!(node.receive(2, vote_response(2, true)), vec![]);
    assert_eq!(node.election.role(), Role::PreCandidate);
}

#[test]
fn a_short_spike_does_not_slow_down_a_failover() {
    let mut node = Node::new(3, 1, at(1, 3));
    node.input(Input::Latency(Latency { peak_rtt: Micros(35_000), ..Latency::default() }));
    assert_eq!(node.election.timing().election_timeout, TIMING.election_timeout);
}

#[test]
fn ranks_are_two_round_trips_apart() {
    let mut node = Node::new(3, 1, at(1, 3));
    let rtt = Micros::from_millis(250);
    node.input(Input::Latency(Latency { base_rtt: rtt, peak_rtt: rtt, ..Latency::default() }));
    node.follow(2, 1);
    node.input(Input::SteppedDown(NodeId(2)));
    assert_eq!(node.election.deadline().since(node.now), rtt.times(2));
}

#[test]
fn a_pre_candidate_yields_to_a_better_one_but_only_once() {
    let mut node = Node::new(3, 1, at(1, 3));
    node.wake();
    for role in [Role::PreCandidate, Role::Candidate] {
        node.receive(2, pre_vote(2, at(1, 4)));
        node.receive(3, pre_vote_response(2, true));
        assert_eq!(node.election.role(), role);
        node.now = node.now.plus(TIMING.slot);
    }
}

#[test]
fn a_node_that_yielded_in_vain_still_yields_to_the_next_rival() {
    let mut node = Node::new(5, 1, at(1, 3));
    node.now = node.election.deadline();
    for rival in [2, 3] {
        node.receive(rival, pre_vote(2, at(1, 3)));
        assert_eq!(node.election.deadline().since(node.now), TIMING.slot);
        node.now = node.election.deadline();
    }
}

#[test]
fn the_first_two_split_votes_are_retried_after_one_slot() {
    let mut node = Node::new(3, 1, at(1, 3));
    node.wake();
    for (term, is_quick) in [(2, true), (3, true), (4, false)] {
        node.receive(2, pre_vote_response(term, true));
        node.input(Input::HardStateDurable);
        node.receive(2, vote_response(term, false));
        let since = node.now;
        while node.election.role() == Role::Candidate {
            node.wake();
        }
        let one_slot = TIMING.slot..=TIMING.slot.plus(TIMING.jitter);
        assert_eq!(one_slot.contains(&node.now.since(since)), is_quick, "term {term}");
    }
}

/// Starts a wait while the measured latency is far too high, and returns what is left of it after the correction.
fn wait_after_correction(mut node: Node, start: impl FnOnce(&mut Node)) -> Micros {
    let rtt = Micros::from_millis(2_000);
    node.input(Input::Latency(Latency { base_rtt: rtt, peak_rtt: rtt, ..Latency::default() }));
    start(&mut node);
    assert!(node.election.deadline().since(node.now) > Micros::from_millis(500));
    node.input(Input::Latency(Latency::default()));
    node.election.deadline().since(node.now)
}

#[test]
fn a_drop_in_latency_shortens_yielding_to_a_rival() {
    let wait = wait_after_correction(Node::new(3, 1, at(1, 3)), |node| {
        node.now = node.election.deadline();
        node.receive(2, pre_vote(2, at(1, 4)));
    });
    assert_eq!(wait, TIMING.slot);
}

#[test]
fn a_drop_in_latency_shortens_the_wait_without_a_leader() {
    let wait = wait_after_correction(Node::new(3, 1, at(1, 3)), |node| {
        node.receive(2, vote(2, at(1, 3)));
    });
    assert!(wait < TIMING.election_timeout.times(2), "{wait:?}");
}

#[test]
fn a_drop_in_latency_brings_the_quorum_check_forward() {
    let wait = wait_after_correction(Node::lead(3), |node| assert_eq!(node.wake(), []));
    assert_eq!(wait, TIMING.slot);
}
