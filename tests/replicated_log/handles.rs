//! Opening, closing, changing and watching a node.

use std::{assert_matches, fs, time::Duration};

use replicated_log::{
    BATCH_BYTES_MAX, BATCH_COMMANDS_MAX, COMMAND_BYTES_MAX, Change, ChangeError, Consistency,
    ErrorKind, LEVEL_MIN, NodeId, Pace, ProposeError, ProposeFailure, ReadError, Role, Setting,
    Status, create_node, member, renew_node,
};
use tokio::{task::JoinSet, time::timeout};

use super::{
    PATIENCE,
    interface::{Kept, Log, cluster, commit, open, options, until},
};

async fn wait_for(log: &Log, condition: impl FnMut(&Status) -> bool) -> Status {
    timeout(PATIENCE, log.wait_for(condition)).await.unwrap().unwrap()
}

#[tokio::test]
async fn a_node_reports_its_life_from_the_election_to_its_end() {
    let (_directory, directories, nodes) = cluster(1);
    let log = open(&directories[0]).await;
    let propose = |bytes| log.propose_within(vec![0; bytes], Pace::Now, Duration::MAX);
    propose(COMMAND_BYTES_MAX).await.unwrap();
    assert!(propose(COMMAND_BYTES_MAX + 1).await.unwrap_err().to_string().ends_with("too large"));
    let status =
        wait_for(&log, |it| it.leads && it.is_available && it.members[0].lag == Some(0)).await;
    assert!(status.members[0].address == nodes[0].1 && status.free_bytes > 0, "{status:?}");
    let metrics = log.metrics();
    assert!(
        metrics.proposals_committed == 1
            && metrics.leader_changes > 0
            && metrics.synced_bytes > 65_000,
        "{metrics:?}"
    );

    let changed = log.status_changed();
    log.close().await;
    let status = changed.await.unwrap();
    assert_eq!(
        (status.role, status.leader, status.leads, status.is_available),
        (Role::Follower, None, false, false)
    );
    assert_matches!(log.wait_for(|status| status.leads).await, Err(ReadError::Stopped));
    assert_eq!(propose(0).await.unwrap_err(), ProposeFailure::NotAccepted(ProposeError::Stopped));
    let change = log.change(Change::Transfer(None), Duration::MAX).await;
    let refused = ChangeError::Refused(ProposeError::Stopped);
    assert_eq!(change.unwrap_err(), refused);
    assert_eq!(log.drain(NodeId(1), false, PATIENCE).await.unwrap_err(), refused);
    assert_eq!(log.continue_alone().await.unwrap_err(), refused);
    assert_eq!(log.try_propose("", Pace::Now).unwrap_err(), ProposeError::Stopped);
    assert_eq!(
        log.propose(Vec::new(), Pace::Now).await.unwrap_err(),
        ProposeFailure::NotAccepted(ProposeError::Stopped)
    );
    for error in [
        log.hold_level(true, PATIENCE).await.unwrap_err(),
        log.backup(Vec::new()).await.unwrap_err(),
        log.reload_identity().unwrap_err(),
    ] {
        assert_eq!(error.kind(), ErrorKind::Stopped, "{error}");
    }
}

#[tokio::test]
async fn a_node_opens_with_its_commands_after_a_dropped_handle_or_a_cancelled_start() {
    let (_directory, directories, _) = cluster(1);
    let log = open(&directories[0]).await;
    commit(&log, b"-").await;
    let queued = Vec::from_iter((0..2_000).map(|_| log.try_propose("+", Pace::Now).unwrap()));
    for (count, proposal) in (1..).zip(queued) {
        assert_eq!(proposal.await.unwrap().outcome, count, "commands keep their order");
    }
    drop(log);
    for delay_ms in [0, 1, 3, 10] {
        assert_eq!(
            open(&directories[0]).await.read(Consistency::Stale).await.unwrap().0.len(),
            2_000
        );
        open(&directories[0]).await.close().await;
        drop(timeout(Duration::from_millis(delay_ms), open(&directories[0])).await);
    }
    open(&directories[0]).await.close().await;
}

#[tokio::test]
async fn changes_are_validated_and_tried_once_with_any_timeout() {
    let (_directory, directories, nodes) = cluster(1);
    let mut seeded = options(&directories[0]);
    seeded.seeds.push((2, super::free_address()));
    let error = Log::open(seeded.clone(), Kept::default()).await.unwrap_err();
    assert!(error.to_string().contains("open it once without them"), "{error}");
    open(&directories[0]).await.close().await;
    let log = Log::open(seeded, Kept::default()).await.unwrap();
    commit(&log, b"-").await;
    for (node, address, reason) in [
        (0, "127.0.0.1:1", ProposeError::Unsupported),
        (2, "", ProposeError::Unsupported),
        (2, "127.0.0.1", ProposeError::Unsupported),
        (2, &nodes[0].1, ProposeError::AlreadyMember),
    ] {
        assert_eq!(
            log.change(Change::Add(member(node, address)), PATIENCE).await,
            Err(ChangeError::Refused(reason))
        );
    }
    for within in [Duration::ZERO, Duration::MAX] {
        until("a change", async || {
            log.change(Change::Set(Setting::MinCopies(1)), within).await.ok()
        })
        .await;
    }
    log.close().await;
}

#[tokio::test]
async fn a_leader_that_removes_itself_gets_its_response() {
    let (_directory, directories, _) = cluster(3);
    let logs =
        [open(&directories[0]).await, open(&directories[1]).await, open(&directories[2]).await];
    let leader = until("a leader", async || logs.iter().find(|log| log.status().leads)).await;
    let removal = leader.change(Change::Remove(leader.status().node), Duration::MAX);
    timeout(PATIENCE, removal).await.unwrap().unwrap();
}

#[tokio::test]
async fn certificates_are_renewed_and_a_held_level_waits_for_its_release() {
    let (directory, directories, _) = cluster(2);
    let [one, two] = [open(&directories[0]).await, open(&directories[1]).await];
    for log in [&one, &two] {
        wait_for(log, |it| it.level == LEVEL_MIN && it.members.iter().all(|it| it.lag.is_some()))
            .await;
    }
    one.hold_level(true, PATIENCE).await.unwrap();
    let renew = |node| renew_node(directory.path().join("cluster"), node).unwrap();
    assert!(one.reload_identity().unwrap_err().to_string().contains("does not exist"));
    fs::rename(renew(2), directories[0].join("certificate.toml")).unwrap();
    let error = one.reload_identity().unwrap_err();
    assert!(
        error.kind() == ErrorKind::Invalid && error.to_string().contains("`renew_node`"),
        "{error}"
    );
    let before = one.status().certificate_expires.unwrap();
    until("a later certificate", async || {
        renew(1);
        one.reload_identity().unwrap();
        one.status().certificate_expires.filter(|expires| *expires > before)
    })
    .await;

    let upgrade = async |log: Log, directory| {
        log.close().await;
        let mut options = options(directory);
        options.level += 1;
        let log = Log::open(options, Kept::default()).await.unwrap();
        commit(&log, b"-").await;
        log
    };
    let (two, one) = (upgrade(two, &directories[1]).await, upgrade(one, &directories[0]).await);
    two.change(Change::Transfer(Some(NodeId(2))), PATIENCE).await.unwrap();
    assert!(two.status().is_level_held && two.status().level == LEVEL_MIN);
    two.hold_level(false, PATIENCE).await.unwrap();
    wait_for(&one, |status| status.level == LEVEL_MIN + 1).await;
}

#[tokio::test]
async fn a_waiting_node_says_why_and_a_named_disk_is_replaced_only_once() {
    let (directory, directories, nodes) = cluster(3);
    let one = open(&directories[0]).await;
    assert!(one.status().outage.unwrap().contains("all its founders"));
    let [_two, three] = [open(&directories[1]).await, open(&directories[2]).await];
    let lost = wait_for(&one, |status| status.level == LEVEL_MIN).await.members[2].store;
    three.close().await;
    fs::remove_dir_all(&directories[2]).unwrap();
    let three = open(&create_node(directory.path().join("cluster"), 3, &nodes[2].1).unwrap()).await;
    let status = three.status();
    assert!(!status.voters.contains(&NodeId(3)) && status.outage.unwrap().contains("admitted"));
    for _ in 0..2 {
        one.change(Change::Replace(NodeId(3), lost), PATIENCE).await.unwrap();
        commit(&three, b"-").await;
        wait_for(&three, |status| status.voters.len() == 3).await;
    }
}

#[tokio::test]
async fn a_batch_keeps_its_order_on_every_node_and_is_refused_whole_beyond_its_limits() {
    let (_directory, directories, _) = cluster(3);
    let mut logs = Vec::new();
    for directory in &directories {
        let mut options = options(directory);
        // An election would leave outcomes unknown.
        options.election_timeout = Duration::from_secs(2);
        logs.push(Log::open(options, Kept::default()).await.unwrap());
    }
    let batch = |count, bytes| vec![vec![b'+'; bytes]; count];
    let mut applied = 0;
    for log in &logs {
        commit(log, b"-").await;
        let beyond = [
            batch(BATCH_COMMANDS_MAX + 1, 1),
            [batch(1, 1), batch(32, BATCH_BYTES_MAX / 32)].concat(),
            [batch(1, 1), batch(1, COMMAND_BYTES_MAX + 1)].concat(),
        ];
        for commands in beyond {
            assert_eq!(
                log.propose_all(commands, Pace::Now).await.err(),
                Some(ProposeError::TooLarge)
            );
        }
        for (count, pace) in
            [(0, Pace::Now), (3, Pace::Background), (BATCH_COMMANDS_MAX, Pace::Now)]
        {
            let commands = batch(count, BATCH_BYTES_MAX / BATCH_COMMANDS_MAX);
            let results = log.propose_all(commands, pace).await.unwrap();
            let outcomes = results.into_iter().map(|result| result.unwrap().outcome);
            assert!(outcomes.eq(applied + 1..=applied + count));
            applied += count;
        }
    }
    for log in &logs {
        log.close().await;
        assert_eq!(
            log.propose_all(batch(1, 1), Pace::Now).await.err(),
            Some(ProposeError::Stopped)
        );
    }
}

#[tokio::test]
async fn more_batches_than_the_core_accepts_wait_for_their_turn() {
    let (_directory, directories, _) = cluster(1);
    let log = open(&directories[0]).await;
    commit(&log, b"-").await;
    let propose = |log: Log| async move {
        log.propose_all(vec![Vec::new(); BATCH_COMMANDS_MAX], Pace::Now).await.unwrap()
    };
    let batches: JoinSet<_> = vec![log; 40].into_iter().map(propose).collect();
    assert!(batches.join_all().await.concat().iter().all(Result::is_ok));
}
