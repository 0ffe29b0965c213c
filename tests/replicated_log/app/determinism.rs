//! Clocks, random numbers, fields that are not stored, and panics.

use std::{
    assert_matches,
    fs::File,
    sync::atomic::{AtomicU64, Ordering},
    time::{Duration, SystemTime},
};

use replicated_log::{App, CallError, Cause, CommandId, Context, ErrorKind, Replicated};
use serde::{Deserialize, Serialize};
use tokio::time::timeout;

use super::{Local, assert_contains, open_all, try_open};
use crate::{
    PATIENCE,
    interface::{cluster, until},
};

/// With `CHECKS`, it behaves as in a debug build, and otherwise as in a release build.
#[derive(Clone, Debug, Default, Deserialize, Hash, PartialEq, Serialize)]
pub(super) struct Sloppy<const CHECKS: bool> {
    count: u64,
    noise: u64,
    #[serde(skip)]
    forgotten: u64,
}

#[derive(Clone, Debug, Deserialize, Hash, PartialEq, Serialize)]
pub(super) enum Mistake {
    None,
    RandomReply,
    RandomState,
    ClockOfSeconds,
    SkippedField,
    Panic,
    /// The two variants of the program handle this differently.
    ChangedRule,
}

impl<const CHECKS: bool> App for Sloppy<CHECKS> {
    type Command = Mistake;
    type Reply = u64;

    const DOUBLE_CHECK: bool = CHECKS;

    fn apply(&mut self, mistake: Mistake, _: Context) -> u64 {
        static RANDOM: AtomicU64 = AtomicU64::new(1);
        self.count += 1;
        match mistake {
            Mistake::None => {}
            Mistake::RandomReply => return RANDOM.fetch_add(1, Ordering::Relaxed),
            Mistake::RandomState => self.noise = RANDOM.fetch_add(1, Ordering::Relaxed),
            Mistake::ClockOfSeconds => {
                self.noise = SystemTime::UNIX_EPOCH.elapsed().unwrap().as_secs();
            }
            Mistake::SkippedField => self.forgotten += 1,
            Mistake::ChangedRule => self.noise = CHECKS.into(),
            Mistake::Panic => panic!("a bug"),
        }
        self.count
    }
}

#[tokio::test]
async fn a_debug_build_stops_at_a_clock_a_random_number_or_a_skipped_field_and_names_the_command() {
    let check = async |mistake: Mistake, problem: &str| {
        let (_directory, directories, _) = cluster(1);
        let node = try_open::<Sloppy<true>>(&directories[0]).await.unwrap();
        assert_eq!(node.call(&Mistake::None).await, Ok(1));
        let (result, name) =
            (node.call(&mistake).await, format!("`Mistake::{mistake:?}` at entry"));
        // Such a clock shows only a second later.
        if mistake != Mistake::ClockOfSeconds {
            assert_matches!(&result, Err(CallError::Unknown(Cause::Stopped(_))));
            assert_contains(&result.unwrap_err(), &[&name, problem]);
        }
        let error = timeout(PATIENCE, node.stopped()).await.unwrap().unwrap_err();
        assert_contains(&error, &[&name, problem]);
        assert_matches!(node.call(&Mistake::None).await, Err(CallError::Stopped(_)));
        assert_matches!(node.read(|_| ()).await, Err(CallError::Stopped(_)));
    };
    tokio::join!(
        check(Mistake::RandomReply, "another reply"),
        check(Mistake::RandomState, "another state"),
        check(Mistake::ClockOfSeconds, "another state"),
        check(Mistake::SkippedField, "`#[serde(skip)]`"),
    );
}

#[tokio::test]
async fn a_release_build_notices_one_differing_reply_or_small_state_without_further_calls() {
    tokio::join!(stops_after(Mistake::RandomReply), stops_after(Mistake::RandomState));
}

async fn stops_after(mistake: Mistake) {
    let (_directory, directories, _) = cluster(3);
    let nodes = open_all::<Sloppy<false>>(&directories).await;
    drop(nodes[0].call(&mistake).await);
    let stopped = async {
        tokio::select! { it = nodes[0].stopped() => it, it = nodes[1].stopped() => it, it = nodes[2].stopped() => it }
    };
    let error = timeout(PATIENCE, stopped).await.unwrap().unwrap_err();
    assert_eq!(error.kind(), ErrorKind::StateMachine, "{error}");
}

#[tokio::test]
async fn a_release_build_notices_a_differing_state_at_the_next_checkpoint() {
    let (_directory, directories, _) = cluster(1);
    let node = try_open::<Sloppy<false>>(&directories[0]).await.unwrap();
    node.call(&Mistake::RandomState).await.unwrap();
    let failure = until("a failed check", async || {
        node.checkpoint().await;
        node.status().checkpoint_failure
    })
    .await;
    assert_contains(&failure.reason, &["not deterministic"]);
}

#[tokio::test]
async fn a_release_build_keeps_the_log_of_a_skipped_field() {
    let (_directory, directories, _) = cluster(1);
    let node = try_open::<Sloppy<false>>(&directories[0]).await.unwrap();
    node.call(&Mistake::SkippedField).await.unwrap();
    let failure = until("a failed check", async || {
        node.checkpoint().await;
        node.status().checkpoint_failure
    })
    .await;
    assert_contains(&failure.reason, &["Sloppy<false>`", "`#[serde(skip)]`"]);
    node.close().await;
    assert_eq!(node.status().checkpoint, 0);
    let node = try_open::<Sloppy<false>>(&directories[0]).await.unwrap();
    assert_eq!(node.read(|it| it.forgotten).await, Ok(1));
}

#[tokio::test]
async fn a_panic_names_its_command_and_a_backup_leaves_that_out() {
    type Node = Replicated<Sloppy<false>>;
    let (directory, directories, nodes) = cluster(1);
    let node: Node = try_open(&directories[0]).await.unwrap();
    node.call(&Mistake::None).await.unwrap();
    let (_, result) = tokio::join!(node.call(&Mistake::None), node.call(&Mistake::Panic));
    assert_contains(
        &result.unwrap_err(),
        &["unknown", "`Mistake::Panic`", "`backup_directory_without`"],
    );
    let id = node.stopped().await.unwrap_err().command().unwrap();

    let again = async { try_open::<Sloppy<false>>(&directories[0]).await?.stopped().await };
    assert_eq!(again.await.unwrap_err().command(), Some(id));
    assert_eq!(
        Node::backup_directory(&directories[0], Vec::new()).unwrap_err().command(),
        Some(id)
    );
    let backup = directory.path().join("backup");
    let earlier = CommandId { index: id.index - 1, position: 0 };
    assert_eq!(
        Node::backup_directory_without(&directories[0], &[earlier, id], Vec::new())
            .unwrap_err()
            .command(),
        Some(id)
    );
    Node::backup_directory_without(&directories[0], &[id], File::create(&backup).unwrap()).unwrap();
    let restored =
        Node::restore(&backup, directory.path().join("restored"), &[(1, &nodes[0].1)]).unwrap();
    let node: Node = try_open(&restored[0]).await.unwrap();
    assert_eq!(node.call(&Mistake::None).await, Ok(3));
}

#[derive(Clone, Default, Deserialize, Hash, PartialEq, Serialize)]
struct Echo;

impl App for Echo {
    type Command = ();
    type Reply = (SystemTime, u16, [u64; 2]);

    const VERSION: u16 = 3;
    const DOUBLE_CHECK: bool = true;

    fn apply(&mut self, (): (), context: Context) -> Self::Reply {
        (context.time, context.version, [context.random(), context.random()])
    }
}

#[test]
fn a_context_never_steps_back_and_has_new_random_numbers_for_each_command() {
    use replicated_log::{Marker, StateMachine as _};
    let mut local = Local::<Echo>::new();
    let (time, _, first) = local.call(&()).unwrap();
    assert_eq!(time, SystemTime::UNIX_EPOCH + Duration::from_micros(local.time_us));
    local.time_us -= 5_000_000;
    local.machine.pass(3, Marker::Level(1));
    let (later, version, second) = local.call(&()).unwrap();
    assert_eq!((later, version), (time, 3));
    assert_eq!(local.machine.times().checkpoint_due_us, Some((1 << 50) + 600_000_000));
    local.machine.pass(4, Marker::Checkpoint);
    assert_eq!(local.machine.times().checkpoint_due_us, None);
    // Old logs are replayed with these numbers.
    assert_eq!(
        [first, second],
        [
            [15_073_190_889_732_367_650, 15_684_105_057_079_645_912],
            [10_946_092_172_900_945_110, 12_690_357_510_461_619_187]
        ]
    );
}
