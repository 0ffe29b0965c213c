//! Counts elections, lost voters and repeated bytes of real nodes on slow links. A node that waits for a CPU can cause
//! each of those, so `.ci/extended` runs these tests one at a time.

use tests::{cluster::Programs, relay::Conditions, wan::Wan};

const PROGRAMS: Programs = Programs { node: env!("CARGO_BIN_EXE_test_tool") };

#[tokio::test(flavor = "multi_thread")]
async fn a_photo_causes_no_election_and_loses_no_voter() {
    let wan = Wan::start(PROGRAMS, 3, Conditions::new(100, 1)).await;
    let run = wan.upload_while_chatting(wan.wait_until_all_vote().await[1], 3_000_000).await;
    assert_eq!((run.failures, run.elections, run.lost_a_voter), (0, 0, false));
}

#[tokio::test(flavor = "multi_thread")]
async fn catching_up_behind_a_long_queue_sends_each_byte_once() {
    let conditions = Conditions::new(100, 0);
    let mut wan = Wan::start(PROGRAMS, 3, conditions).await;
    let run = wan.catch_up(4_000_000, conditions.limited(10_000_000, 600)).await;
    assert!(run.traffic <= 1.2 && run.elections == 0, "{run:?}");
}
