//! Tests of voting rules and of persisting votes before responding.

use super::*;

#[test]
fn vote_is_persisted_before_it_is_granted() {
    // Traps 1 and 2: one record with term and vote, then the response.
    let mut node = Node::new(3, 1, at(1, 3));
    let effects = node.receive(2, vote(2, at(1, 3)));
    assert_eq!(
        effects,
        [hard_state(2, Some(2)), to(2, vote_response(2, true)), role(Role::Follower, 2, None)]
    );
}

#[test]
fn a_vote_is_given_once_per_term_and_repeated_to_the_same_candidate() {
    // Trap 3: the vote stays for as long as the term does.
    let mut node = Node::new(3, 1, at(1, 3));
    node.receive(2, vote(2, at(1, 3)));
    assert_eq!(node.receive(3, vote(2, at(1, 9))), [to(3, vote_response(2, false))]);
    assert_eq!(node.receive(2, vote(2, at(1, 3))), [to(2, vote_response(2, true))]);
    // The vote stays used after the node follows a leader and loses it within the same term.
    node.follow(2, 2);
    node.wait(1_000);
    assert_eq!(node.receive(3, vote(2, at(1, 9))), [to(3, vote_response(2, false))]);
}

#[test]
fn the_same_node_on_another_disk_is_another_candidate() {
    // Trap 18.
    let mut node = Node::new(3, 1, at(1, 3));
    node.receive(2, vote(2, at(1, 3)));
    let wiped = VoterId { node: NodeId(2), store: StoreId(99) };
    let effects = node.input(Input::Message { from: wiped, message: vote(2, at(1, 3)) });
    assert_eq!(effects, [to(2, vote_response(2, false))]);
}

#[test]
fn a_shorter_log_gets_no_vote_but_its_term_is_adopted() {
    let mut node = Node::new(3, 2, at(2, 3));
    for last in [at(1, 9), at(2, 2)] {
        let term = node.election.term().0 + 1;
        let effects = node.receive(2, vote(term, last));
        assert_eq!(
            effects,
            [
                hard_state(term, None),
                to(2, vote_response(term, false)),
                role(Role::Follower, term, None)
            ]
        );
    }
    // In the same term, a candidate with an equal log gets the vote.
    assert_eq!(node.receive(3, vote(4, at(2, 3)))[1], to(3, vote_response(4, true)));
}

#[test]
fn request_from_an_older_term_gets_the_newer_term() {
    // Trap 29: requests from an older term get a response and are never dropped.
    let mut node = Node::new(3, 5, at(1, 3));
    assert_eq!(node.receive(2, vote(4, at(4, 9))), [to(2, vote_response(5, false))]);
    assert_eq!(node.receive(2, pre_vote(4, at(4, 9))), [to(2, pre_vote_response(5, false))]);
}

#[test]
fn a_refused_pre_candidate_adopts_the_higher_term() {
    // Trap 29: a node with a longer log in an older term must be able to campaign in the newer one.
    let mut node = Node::new(3, 2, at(2, 9));
    node.wake();
    let effects = node.receive(3, pre_vote_response(7, false));
    assert_eq!(effects, [hard_state(7, None), role(Role::Follower, 7, None)]);
    let waited = node.election.deadline().since(node.now);
    assert!(waited <= TIMING.jitter, "it campaigns again soon");
    assert_eq!(
        node.wake(),
        [
            to(2, pre_vote(8, at(2, 9))),
            to(3, pre_vote(8, at(2, 9))),
            role(Role::PreCandidate, 7, None)
        ]
    );
}

#[test]
fn pre_vote_changes_no_state() {
    let mut node = Node::new(3, 1, at(1, 3));
    let deadline = node.election.deadline();
    assert_eq!(node.receive(2, pre_vote(2, at(1, 3))), [to(2, pre_vote_response(2, true))]);
    assert_eq!(node.receive(3, pre_vote(2, at(1, 4))), [to(3, pre_vote_response(2, true))]);
    assert_eq!(node.receive(3, pre_vote(2, at(1, 2))), [to(3, pre_vote_response(1, false))]);
    assert_eq!((node.election.term(), node.election.deadline()), (Term(1), deadline));
}

#[test]
fn a_candidate_counts_its_own_vote_when_it_is_durable() {
    let mut node = Node::new(3, 1, at(1, 3));
    node.wake();
    let effects = node.receive(2, pre_vote_response(2, true));
    assert_eq!(
        effects,
        [
            hard_state(2, Some(1)),
            to(2, vote(2, at(1, 3))),
            to(3, vote(2, at(1, 3))),
            role(Role::Candidate, 2, None)
        ]
    );
    assert_eq!(
        node.receive(2, vote_response(2, true)),
        [],
        "a majority, but not with its own vote"
    );
    assert_eq!(node.input(Input::HardStateDurable), [role(Role::Leader, 2, Some(1))]);
}

#[test]
fn responses_for_another_term_do_not_count() {
    let mut node = Node::new(3, 1, at(1, 3));
    node.wake();
    assert_eq!(node.receive(2, pre_vote_response(3, true)), []);
    node.receive(2, pre_vote_response(2, true));
    node.input(Input::HardStateDurable);
    assert_eq!(node.receive(2, vote_response(1, true)), []);
    assert_eq!(node.receive(9, vote_response(2, true)), [], "it has no vote");
    assert_eq!(node.election.role(), Role::Candidate);
}

#[test]
fn follower_with_a_live_leader_rejects_votes() {
    // Traps 27 and 23: a removed node cannot disrupt the cluster.
    let mut node = Node::new(3, 1, at(1, 3));
    node.follow(2, 1);
    node.wait(149);
    assert_eq!(node.receive(3, pre_vote(2, at(1, 9))), [to(3, pre_vote_response(1, false))]);
    assert_eq!(node.receive(3, vote(9, at(1, 9))), [to(3, vote_response(1, false))]);
    assert_eq!(node.election.term(), Term(1), "nor does the term move");
    node.wait(1);
    assert_eq!(node.receive(3, pre_vote(2, at(1, 9))), [to(3, pre_vote_response(2, true))]);
}

#[test]
fn leader_rejects_votes() {
    let mut node = Node::lead(3);
    assert_eq!(node.receive(3, pre_vote(3, at(1, 9))), [to(3, pre_vote_response(2, false))]);
    assert_eq!(node.receive(3, vote(3, at(1, 9))), [to(3, vote_response(2, false))]);
    assert_eq!(node.election.role(), Role::Leader);
}

#[test]
fn leadership_transfer_overrides_a_live_leader_for_one_term() {
    // Trap 34: the flag counts for the leader's own term and no other.
    let mut node = Node::new(3, 4, at(1, 3));
    node.follow(2, 4);
    let transfer = |term| Message::Vote { term: Term(term), last: at(1, 3), transfer: true };
    assert_eq!(node.receive(3, transfer(6)), [to(3, vote_response(4, false))]);
    assert_eq!(
        node.receive(3, transfer(5)),
        [hard_state(5, Some(3)), to(3, vote_response(5, true)), role(Role::Follower, 5, None)]
    );
}

#[test]
fn transfer_target_campaigns_immediately() {
    let mut node = Node::new(3, 4, at(1, 3));
    node.follow(2, 4);
    let message = Message::Vote { term: Term(5), last: at(1, 3), transfer: true };
    assert_eq!(
        node.input(Input::TimeoutNow),
        [hard_state(5, Some(1)), to(2, message), to(3, message), role(Role::Candidate, 5, None)]
    );
}

#[test]
fn candidate_follows_a_leader_of_the_same_or_a_newer_term() {
    let mut node = Node::new(3, 1, at(1, 3));
    node.wake();
    assert_eq!(node.follow(2, 1), [role(Role::Follower, 1, Some(2))]);
    assert_eq!(node.follow(3, 4), [hard_state(4, None), role(Role::Follower, 4, Some(3))]);
    assert_eq!(node.follow(2, 1), [], "a leader of an old term is ignored");
}

#[test]
fn leader_steps_down_on_a_higher_term_in_any_response() {
    let mut node = Node::lead(3);
    let effects = node.input(Input::TermSeen(Term(8)));
    assert_eq!(effects, [hard_state(8, None), role(Role::Follower, 8, None)]);
}

#[test]
fn in_a_pair_both_must_vote() {
    let mut node = Node::new(2, 1, at(1, 3));
    assert_eq!(node.wake()[0], to(2, pre_vote(2, at(1, 3))));
    node.receive(2, pre_vote_response(2, true));
    assert_eq!(node.input(Input::HardStateDurable), []);
    assert_eq!(node.receive(2, vote_response(2, true)), [role(Role::Leader, 2, Some(1))]);
}

#[test]
fn the_armed_survivor_elects_itself_and_the_other_cannot() {
    let survivor = |node| Mode::Armed { survivor: NodeId(node) };
    let mut node = Node::with(survivor(1), 2, 1, at(1, 3));
    assert_eq!(node.wake()[0], to(2, pre_vote(2, at(1, 3))), "the other node may be a slow leader");
    assert_eq!(node.wake()[0], hard_state(2, Some(1)), "it does not respond");
    assert_eq!(node.input(Input::HardStateDurable), [role(Role::Leader, 2, Some(1))]);

    let mut node = Node::with(survivor(1), 2, 1, at(1, 3));
    node.wake();
    let started = node.now;
    node.receive(2, pre_vote_response(1, false));
    let timeout = node.election.deadline().since(started);
    assert!(
        timeout >= node.election.timing().election_timeout,
        "a responsive peer gets a full timeout"
    );
    assert_eq!(node.wake()[0], hard_state(2, Some(1)), "but no longer");

    let mut node = Node::with(survivor(2), 2, 1, at(1, 3));
    assert_eq!(node.wake()[0], to(2, pre_vote(2, at(1, 3))));
    assert_eq!(node.wake()[0], to(2, pre_vote(2, at(1, 3))), "it repeats the pre-vote forever");
}

/// Trap 26: the newest configuration in the node's log applies.
#[test]
fn non_voter_never_campaigns() {
    let mut node = Node::new(3, 1, at(1, 3));
    let others = Electorate::new(Mode::Pair, vec![NodeId(2), NodeId(3)]).unwrap();
    node.input(Input::Electorate(others));
    assert_eq!(node.election.deadline(), Micros(u64::MAX));
    node.wait(10_000);
    assert_eq!(node.input(Input::Wake), []);
    assert_eq!(node.input(Input::TimeoutNow), []);
}

#[test]
fn candidate_removed_from_the_voters_stops_campaigning() {
    let mut node = Node::new(3, 1, at(1, 3));
    node.wake();
    let others = Electorate::new(Mode::Pair, vec![NodeId(2), NodeId(3)]).unwrap();
    assert_eq!(node.input(Input::Electorate(others)), [role(Role::Follower, 1, None)]);
    assert_eq!(node.receive(2, pre_vote_response(2, true)), []);
}

/// Traps 26 and 29: a non-voter campaigns only if there is no leader and a voter with an older log requests its
/// vote.
#[test]
fn non_voter_campaigns_when_its_log_blocks_the_election() {
    let learner = || {
        let mut node = Node::new(3, 1, at(1, 3));
        let voters = [2, 3, 4].map(NodeId).to_vec();
        let electorate = Electorate::new(Mode::Majority, voters).unwrap();
        assert_eq!(node.input(Input::Electorate(electorate)), []);
        assert_eq!(node.election.deadline(), Micros(u64::MAX), "never by itself");
        node
    };
    let mut node = learner();
    assert_eq!(node.receive(2, pre_vote(2, at(1, 3))), [to(2, pre_vote_response(2, true))]);
    // The node has yielded to that candidate for one slot.
    node.now = node.now.plus(TIMING.slot);
    let mut expected = vec![to(2, pre_vote_response(1, false))];
    expected.extend([2, 3, 4].map(|voter| to(voter, pre_vote(2, at(1, 3)))));
    expected.push(role(Role::PreCandidate, 1, None));
    assert_eq!(node.receive(2, pre_vote(2, at(1, 2))), expected);
    assert_eq!(node.receive(2, pre_vote_response(2, true)), [], "it has no vote to add");
    assert_eq!(node.receive(3, pre_vote_response(2, true))[0], hard_state(2, Some(1)));
    node.receive(2, vote_response(2, true));
    node.receive(3, vote_response(2, true));
    assert_eq!(node.input(Input::HardStateDurable), [role(Role::Leader, 2, Some(1))]);

    let mut node = learner();
    node.follow(3, 1);
    assert_eq!(
        node.receive(2, pre_vote(2, at(1, 2))),
        [to(2, pre_vote_response(1, false))],
        "it has a live leader"
    );
}
