//! Proposals that are made or forwarded together.

use bytes::Bytes;
use election::{Index, Micros};
use replication::{
    BatchInput, Effect, Effects, Input, Limits, Message, Now, Outcome, ProposalId, ProposeError,
    codec::FORWARD_BATCH_MAX,
};

use super::{
    constants::BATCH_BYTES_MAX,
    disk::voter,
    harness::{
        Harness, append, appended, at, bound_boot, entry, heartbeat, heartbeat_response, send,
    },
};

/// A follower that has forwarded commands of these sizes, with the first request id and the size of each message.
fn forwarded(sizes: &[usize]) -> (Harness, Vec<(u64, usize)>) {
    let mut one = Harness::new(1, Vec::new());
    one.receive(2, heartbeat(2, 0, 1));
    let propose = |(id, bytes): (u64, &usize)| Input::Propose {
        id: ProposalId(id),
        body: Bytes::from(vec![0; *bytes]),
    };
    let effects = one.inputs((1..).zip(sizes).map(propose).collect());
    let messages = effects.iter().map(|effect| match effect {
        Effect::Send { message: Message::Forward { id, .. }, .. } => (*id, 1),
        Effect::Send { message: Message::ForwardBatch { id, bodies }, .. } => (*id, bodies.len()),
        other => panic!("{other:?}"),
    });
    (one, messages.collect())
}

fn replies(effects: Effects) -> Vec<(u64, Outcome)> {
    let replies = effects.into_iter().filter_map(|effect| match effect {
        Effect::Reply { id, outcome } => Some((id.0, outcome)),
        _ => None,
    });
    replies.collect()
}

#[test]
fn a_batch_is_limited_in_commands_and_bytes() {
    let counts = |sizes: &[usize]| Vec::from_iter(forwarded(sizes).1.into_iter().map(|it| it.1));
    assert_eq!(counts(&[1]), [1]);
    assert_eq!(counts(&[1; FORWARD_BATCH_MAX + 2]), [FORWARD_BATCH_MAX, 2]);
    assert_eq!(counts(&[BATCH_BYTES_MAX / 2, BATCH_BYTES_MAX / 2, 1]), [2, 1]);
}

#[test]
fn the_leader_appends_a_batch_once_and_rejects_commands_singly() {
    let mut one = Harness::lead(1, Vec::new());
    one.sync();
    let too_large = Bytes::from(vec![0; Limits::default().entry_bytes_max]);
    let bodies = vec!["a".into(), "b".into(), too_large, "c".into()];
    let batch = Message::ForwardBatch { id: 7, bodies };
    let responses = [
        Message::ForwardedBatch { id: 7, at: at(2, 2), count: 2 },
        Message::Forwarded { id: 9, outcome: Err(ProposeError::TooLarge) },
        Message::ForwardedBatch { id: 10, at: at(2, 4), count: 1 },
    ];
    assert_eq!(one.receive(3, batch.clone())[1..4], responses.map(|it| send(3, it, 1)));
    assert_eq!(one.receive(3, batch), [], "a duplicate is not proposed again");
}

#[test]
fn each_proposal_of_a_batch_completes_with_its_own_entry() {
    let (mut one, messages) = forwarded(&[1, 1, 1]);
    one.receive(2, Message::ForwardedBatch { id: messages[0].0, at: at(2, 1), count: 3 });
    let effects = one.receive(2, append(2, at(0, 0), 2, (1..=3).map(|it| entry(2, it)).collect()));
    assert_eq!(replies(effects), [1, 2].map(|it| (it, Outcome::Committed(Index(it)))));
}

/// A proposal that times out is sent again, which would only add to the queue of a slow link.
#[test]
fn a_short_command_waits_for_the_long_one_in_its_batch() {
    for (sizes, expired) in [([1, 1], 2), ([1, 60_000], 0)] {
        let (mut one, _) = forwarded(&sizes);
        let mut effects = Effects::new();
        for round in 2..40 {
            effects.extend(one.receive(2, heartbeat(2, 0, round)));
            one.now = one.now.plus(Micros::from_millis(50));
            effects.extend(one.input(Input::Wake));
        }
        assert_eq!(replies(effects).len(), expired);
    }
}

#[test]
fn a_local_batch_commits_in_runs_around_a_refused_command() {
    let mut one = Harness::lead(1, Vec::new());
    let too_large = Bytes::from(vec![0; Limits::default().entry_bytes_max]);
    let bodies = vec!["a".into(), "b".into(), too_large, "c".into(), "d".into()];
    let acknowledge = |node| Input::Message { from: voter(node), message: appended(2, 4) }.into();
    let inputs =
        [BatchInput::Proposals { first: ProposalId(7), bodies }, acknowledge(2), acknowledge(3)];
    let (now, mut effects) = (Now { monotonic: one.now, wall: one.wall }, Effects::new());
    let committed = one.replica.handle_batches(now, inputs, &mut effects);
    let runs = Vec::from_iter(committed.iter().map(|it| (it.first.0, it.index.0, it.count)));
    assert_eq!(runs, [(7, 2, 2), (10, 4, 1)]);
    assert_eq!(replies(effects), [(9, Outcome::NotAccepted(ProposeError::TooLarge))]);
    one.receive(2, appended(2, 5));
    assert_eq!(replies(one.receive(3, appended(2, 5))), [(11, Outcome::Committed(Index(5)))]);
}

#[test]
fn a_new_leader_commits_the_part_of_a_batch_that_it_has() {
    let (mut one, messages) = forwarded(&[1, 1, 1]);
    one.receive(2, Message::ForwardedBatch { id: messages[0].0, at: at(2, 1), count: 3 });
    let effects = one.receive(3, append(3, at(0, 0), 2, vec![entry(2, 1), entry(3, 2)]));
    let expected =
        [(1, Outcome::Committed(Index(1))), (2, Outcome::Unknown), (3, Outcome::Unknown)];
    assert_eq!(replies(effects), expected);
}

#[test]
fn a_voter_stays_while_old_forwards_delay_its_appends() {
    let mut boot = bound_boot(3, 1, Vec::new());
    boot.genesis.settings.auto_shrink = true;
    let mut one = Harness::lead_with(boot);
    // Node 3 acknowledges nothing. For two minutes, it rejects the proposals that were sent to it when it led.
    let removed_at = (0..2_000).find(|&step| {
        one.now = one.now.plus(Micros::from_millis(100));
        one.input(Input::Wake);
        one.sync();
        one.receive(2, appended(2, one.replica.status().last.index.0));
        for node in [2, 3] {
            one.receive(node, heartbeat_response(2, step + 1, one.wall));
        }
        if step <= 1_200 && step % 20 == 0 {
            one.receive(3, Message::Forwarded { id: step, outcome: Err(ProposeError::NoLeader) });
        }
        one.replica.status().config.voters.len() < 3
    });
    assert_eq!(removed_at.map(|step| step / 10), Some(120 + 30 + 5));
}
