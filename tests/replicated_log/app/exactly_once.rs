//! Calls through failovers, state transfers and timeouts.

use std::{assert_matches, collections::BTreeSet, time::Duration};

use replicated_log::{CallError, Cause, Change, NodeId, Replicated, create_node};
use tokio::{task::JoinSet, time::timeout};

use super::{
    assert_contains, open_all,
    queue::v1::{Command, Queue},
    try_open,
};
use crate::{
    PATIENCE, example,
    interface::{cluster, until},
};

fn add(task: impl ToString) -> Command {
    Command::Add(task.to_string())
}

#[tokio::test]
async fn calls_take_effect_once_while_leaders_are_killed() {
    let (_directory, directories, _) = cluster(3);
    let mut nodes = open_all::<Queue>(&directories).await;
    let mut ids = Vec::new();
    for round in 0..3 {
        let leader =
            until("a leader", async || nodes.iter().position(|it| it.status().leads)).await;
        let (caller, mut calls) = (nodes[(leader + 1) % 3].clone(), JoinSet::new());
        for worker in 0..16 {
            let node = caller.clone();
            calls.spawn(async move {
                let mut ids = Vec::new();
                for number in 0..10 {
                    ids.push(node.call(&add(format!("{round}-{worker}-{number}"))).await.unwrap());
                }
                ids
            });
        }
        caller.wait_until(|queue| queue.added > round * 160 + 20).await.unwrap();
        // Dropping its last handle stops a node without a handover.
        nodes[leader] = caller.clone();
        ids.extend(calls.join_all().await.concat());
        nodes[leader] = try_open(&directories[leader]).await.unwrap();
    }
    let queue = nodes[0].read(Clone::clone).await.unwrap();
    ids.sort_unstable();
    assert_eq!(ids, Vec::from_iter(1..=480));
    assert_eq!(
        BTreeSet::from_iter(queue.jobs.values().map(|job| &job.task)).len(),
        queue.jobs.len()
    );
}

#[tokio::test]
async fn a_handle_goes_on_after_a_state_transfer_and_knows_the_keys_that_it_has_missed() {
    let (_directory, directories, _) = cluster(3);
    let nodes = open_all::<Queue>(&directories).await;
    nodes[0].call(&add("first")).await.unwrap();
    nodes[2].close().await;
    assert_eq!(nodes[0].call_once("key", &add("missed")).await, Ok(2));
    let first_segment = |it: &std::path::PathBuf| it.join("seg-00000000000000000001.wal").exists();
    until("a compaction", async || {
        let id = nodes[0].call(&add("x".repeat(60_000))).await.unwrap();
        nodes[1].call(&Command::Finish(id)).await.unwrap();
        tokio::join!(nodes[0].checkpoint(), nodes[1].checkpoint());
        (!directories[..2].iter().any(first_segment)).then_some(())
    })
    .await;

    let late: Replicated<Queue> = try_open(&directories[2]).await.unwrap();
    let missed = add("missed");
    let (repeated, waited) =
        tokio::join!(late.call_once("key", &missed), late.wait_until(|it| it.added > 2));
    assert_eq!((repeated, waited), (Ok(2), Ok(())));
    assert!(late.metrics().reopenings > 0);
    let reused = late.call_once("key", &add("other")).await;
    assert_eq!(reused, Err(CallError::NotApplied(Cause::KeyReused)));
    assert_eq!(late.read(|it| it.jobs.len()).await, Ok(2));
}

#[tokio::test]
async fn without_a_quorum_an_error_says_whether_the_call_may_have_been_applied() {
    let (_directory, directories, _) = cluster(2);
    let first = try_open::<Queue>(&directories[0]).await.unwrap();
    let error = first.with_timeout(Duration::ZERO).call(&add("never")).await.unwrap_err();
    assert_matches!(error, CallError::NotApplied(Cause::Timeout(_)));
    assert_contains(&error, &["once all its founders run"]);
    assert_matches!(
        first.with_timeout(Duration::ZERO).read(|_| ()).await,
        Err(CallError::NotApplied(_))
    );
    assert_eq!(first.read_stale(|it| it.added).await, Ok(0));

    let second = try_open::<Queue>(&directories[1]).await.unwrap();
    first.call(&add("a")).await.unwrap();
    let mut call = Box::pin(async { first.call_once("b", &add("b")).await });
    // This sends the command. The nodes usually stop before it has a response.
    let early = timeout(Duration::ZERO, &mut call).await;
    drop(second);
    first.close().await;
    assert_matches!(
        if let Ok(result) = early { result } else { call.await },
        Ok(2) | Err(CallError::Unknown(Cause::Stopped(_)) | CallError::Stopped(_))
    );
    assert_matches!(first.call(&add("c")).await, Err(CallError::Stopped(_)));
    assert_matches!(
        timeout(PATIENCE, first.wait_until(|_| false)).await,
        Ok(Err(CallError::Stopped(_)))
    );

    let nodes = open_all::<Queue>(&directories).await;
    assert_eq!(nodes[1].call_once("b", &add("b")).await, Ok(2));
    assert_eq!(nodes[0].read(|it| it.added).await, Ok(2));
}

#[tokio::test]
async fn a_replacement_evicts_no_running_node_and_leaves_two_voters() {
    let (_directory, directories, addresses) = cluster(3);
    let mut nodes = open_all::<Queue>(&directories).await;
    let first = nodes[0].clone();
    first.call(&add("a")).await.unwrap();
    let refuses = async |node, reason| {
        let change =
            first.with_timeout(Duration::ZERO).change(Change::Replace(NodeId(node), None)).await;
        assert_contains(&change.unwrap_err(), &["not applied", reason]);
    };
    refuses(1, "stop it first").await;
    refuses(4, "`Change::Add`").await;

    first.wait_for(|it| it.members.iter().all(|it| it.store.is_some())).await.unwrap();
    nodes[2].close().await;
    first.wait_for(|it| it.members[2].lag.is_none()).await.unwrap();
    first.change(Change::Replace(NodeId(3), None)).await.unwrap();
    first.wait_for(|it| it.learners == [NodeId(3)]).await.unwrap();
    nodes[1].close().await;
    first.wait_for(|it| it.members[1].lag.is_none()).await.unwrap();
    refuses(2, "start node 3").await;

    std::fs::remove_dir_all(&directories[2]).unwrap();
    create_node(directories[2].parent().unwrap(), 3, &addresses[2].1).unwrap();
    nodes.extend(open_all(&directories[1..]).await);
    first.wait_for(|it| it.voters.len() == 3).await.unwrap();
    assert_eq!(nodes[4].call(&add("b")).await, Ok(2));
}

#[test]
fn the_job_queue_example_finishes_the_job_of_a_dead_worker() {
    let output = example("job_queue").output().unwrap();
    assert!(output.status.success(), "{output:?}");
    assert_contains(&String::from_utf8(output.stdout).unwrap(), &["20 of 20 jobs are finished"]);
}
