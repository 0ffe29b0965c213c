//! Upgrades, and directories of another program.

use std::{assert_matches, fs, time::Duration};

use replicated_log::{CallError, Cause, ErrorKind, Replicated};
use tokio::time::sleep;

use super::{
    assert_contains, checkpoint,
    determinism::{Mistake, Sloppy},
    open_all,
    queue::{lossy, v1, v2},
    try_open,
};
use crate::interface::{cluster, commit, open, until};

#[tokio::test]
async fn a_version_that_inserts_a_variant_and_a_field_is_rolled_out_node_by_node() {
    let (_directory, directories, _) = cluster(3);
    let old = open_all::<v1::Queue>(&directories).await;
    for command in [v1::Command::Add("a".into()), v1::Command::Add("b".into())] {
        old[0].call(&command).await.unwrap();
    }
    checkpoint(&old).await;
    old[0].call(&v1::Command::Finish(1)).await.unwrap();

    old[0].close().await;
    let first = try_open::<v2::Queue>(&directories[0]).await.unwrap();
    assert_eq!(first.call(&v2::Command::Add("c".into())).await, Ok(3));
    let impatient = first.with_timeout(Duration::from_millis(200));
    let error = impatient.call(&v2::Command::Cancel(2)).await.unwrap_err();
    assert_matches!(&error, CallError::NotApplied(Cause::OldNodes { since: 2, nodes }) if nodes.ends_with(&[2, 3]));
    assert_contains(&error, &["version 2", "`App::since`"]);
    assert_eq!(old[1].call(&v1::Command::Add("d".into())).await, Ok(4));

    let mut new = Vec::new();
    for (node, directory) in old.iter().zip(&directories).skip(1) {
        node.close().await;
        new.push(try_open::<v2::Queue>(directory).await.unwrap());
    }
    assert_eq!(first.call(&v2::Command::Cancel(2)).await, Ok(2));
    assert_eq!(new[0].call(&v2::Command::Add("e".into())).await, Ok(5));
    for node in new.iter().chain([&first]) {
        let queue = node.read(Clone::clone).await.unwrap();
        let jobs = Vec::from_iter(queue.jobs.iter().map(|(id, job)| (*id, job.added_in)));
        assert_eq!((queue.finished, jobs), (vec![1], vec![(3, None), (4, None), (5, Some(2))]));
        assert_eq!((node.version(), node.status().checkpoint_failure), (2, None));
    }
    first.close().await;
    assert_contains(
        &try_open::<v1::Queue>(&directories[0]).await.unwrap_err(),
        &["has `VERSION` 1"],
    );
}

#[tokio::test]
async fn a_program_that_would_misread_the_data_does_not_open_it() {
    let (directory, directories, nodes) = cluster(1);
    let data = &directories[0];
    let mut node = try_open::<v1::Queue>(data).await.unwrap();
    for command in
        [v1::Command::Add("a".into()), v1::Command::Add("b".into()), v1::Command::Finish(1)]
    {
        node.call(&command).await.unwrap();
    }
    let expected = node.read(Clone::clone).await.unwrap();
    // The first round has only a log, and the second a checkpoint.
    for problem in [
        ["lossy::Command`", "unknown variant `Finish`"],
        ["lossy::Queue`", "`owner` would be dropped"],
    ] {
        node.close().await;
        assert_contains(&try_open::<lossy::Queue>(data).await.unwrap_err(), &problem);
        let error = try_open::<Sloppy<false>>(data).await.unwrap_err();
        assert_contains(&error, &["the data of `Queue`", "Sloppy<false>`"]);

        node = try_open(data).await.unwrap();
        assert_eq!((node.read(Clone::clone).await.unwrap(), node.version()), (expected.clone(), 1));
        checkpoint(std::slice::from_ref(&node)).await;
    }

    let (backup, restored) = (directory.path().join("backup"), directory.path().join("restored"));
    node.backup(fs::File::create(&backup).unwrap()).await.unwrap();
    let error =
        Replicated::<lossy::Queue>::restore(&backup, &restored, &[(1, &nodes[0].1)]).unwrap_err();
    assert_contains(&error, &["`owner` would be dropped"]);
    assert!(!restored.exists());
}

#[tokio::test]
async fn a_wrong_directory_is_refused_and_left_as_it_is() {
    let (directory, directories, _) = cluster(1);
    let [missing, empty] = ["missing", "empty"].map(|name| directory.path().join(name));
    fs::create_dir(&empty).unwrap();
    let parent = directories[0].parent().unwrap();
    for wrong in [&*missing, &empty, parent] {
        let count = || fs::read_dir(wrong).map(Iterator::count).ok();
        let before = count();
        let error = try_open::<v1::Queue>(wrong).await.unwrap_err();
        assert_contains(&error, &[wrong.to_str().unwrap(), "`create_cluster`"]);
        assert_eq!((error.kind(), count()), (ErrorKind::Invalid, before));
    }

    let raw = open(&directories[0]).await;
    commit(&raw, b"+").await;
    assert_eq!(try_open::<v1::Queue>(&directories[0]).await.unwrap_err().kind(), ErrorKind::InUse);
    raw.close().await;
    assert_contains(
        &try_open::<v1::Queue>(&directories[0]).await.unwrap_err(),
        &["not the data of", "Queue`"],
    );
    commit(&open(&directories[0]).await, b"+").await;
}

#[tokio::test]
async fn a_node_with_another_program_stops_and_harms_no_other() {
    let (_directory, directories, _) = cluster(3);
    let nodes = open_all::<v1::Queue>(&directories).await;
    nodes[0].wait_for(|_| nodes[0].version() == 1).await.unwrap();
    nodes[2].close().await;
    nodes[0].call(&v1::Command::Add("a".into())).await.unwrap();

    let wrong = try_open::<Sloppy<false>>(&directories[2]).await;
    let error = match wrong {
        Ok(node) => tokio::join!(node.call(&Mistake::None), node.stopped()).1.unwrap_err(),
        Err(error) => error,
    };
    assert_matches!(error.kind(), ErrorKind::TooOld | ErrorKind::StateMachine, "{error}");
    assert_eq!(nodes[1].call(&v1::Command::Add("b".into())).await, Ok(2));
}

#[tokio::test]
async fn a_program_that_replays_old_commands_differently_does_not_open() {
    let (_directory, directories, _) = cluster(1);
    let (data, record) = (&directories[0], directories[0].join("LAST_RESULT"));
    for is_killed in [true, false] {
        let node = try_open::<Sloppy<false>>(data).await.unwrap();
        node.call(&Mistake::ChangedRule).await.unwrap();
        if is_killed {
            // The state enters the running hash with the first command of the next second.
            sleep(Duration::from_secs(1)).await;
            // The first record may be from before the call.
            for _ in 0..2 {
                fs::remove_file(&record).unwrap_or_default();
                node.call(&Mistake::None).await.unwrap();
                until("a record", async || record.exists().then_some(())).await;
            }
            drop(node);
            until("the end of the node", async || {
                Replicated::<Sloppy<false>>::backup_directory(data, Vec::new()).ok()
            })
            .await;
        } else {
            node.close().await;
        }
        let error = try_open::<Sloppy<true>>(data).await.unwrap_err();
        assert_contains(&error, &["another result", "`context.version`", record.to_str().unwrap()]);
    }
    fs::remove_file(&record).unwrap();
    try_open::<Sloppy<true>>(data).await.unwrap().call(&Mistake::None).await.unwrap();
}

#[tokio::test]
async fn a_program_with_a_new_command_needs_a_new_version() {
    let (_directory, directories, _) = cluster(1);
    let node = try_open::<lossy::Queue>(&directories[0]).await.unwrap();
    node.call(&lossy::Command::Add("a".into())).await.unwrap();
    node.close().await;
    let error = try_open::<v2::Queue>(&directories[0]).await.unwrap_err();
    assert_contains(&error, &["new command or field `Cancel`", "raise `VERSION`"]);
}
