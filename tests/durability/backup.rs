//! Takes a backup under write load and restores it into a cluster of another size.

use std::{fs, process::Command};

use holdfast_client::{Client, HistoryQuery, Message, Options};
use tests::{
    backups::{SMALL, back_up, signed_in},
    cluster::Cluster,
    delivery::{BackgroundSender, full_history},
    workload::{await_progress, cluster_with_channel, general},
};

use crate::PROGRAMS;

#[tokio::test(flavor = "multi_thread")]
async fn a_backup_taken_under_load_restores_completely() {
    let old = Cluster::start_with(PROGRAMS, 3, SMALL).await;
    let owner = old.owner().await;
    owner.create_channel("general", false, None).await.unwrap();
    let writers: Vec<BackgroundSender> = (0..8)
        .map(|number| {
            let client = old.client_with(&old.ids(), owner.token());
            BackgroundSender::start(
                client,
                general(),
                &format!("speaker {number} {}", "x".repeat(500)),
            )
        })
        .collect();
    for writer in &writers {
        writer.wait_for_total(100).await;
    }
    let oldest = HistoryQuery { after: Some(0), ..HistoryQuery::default() };
    let deleted = owner.history(&general(), oldest).await.unwrap().items.swap_remove(7);
    owner.delete(deleted.id).await.unwrap();
    let before = full_history(&owner, &general()).await;

    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("friday.backup");
    let summary = back_up(&old, &file);
    await_progress(&writers).await;
    for writer in writers {
        writer.stop().await;
    }
    let after = full_history(&owner, &general()).await;
    drop(old);
    let names = fs::read_dir(dir.path()).unwrap().count();
    assert_eq!(names, 1, "no temporary file is left");

    let mut new = Cluster::restore(PROGRAMS, 2, &file);
    new.spawn_all().await;
    let again = signed_in(&new, "owner").await;
    let index: u64 = summary["index"].as_str().unwrap().parse().unwrap();
    let history = full_history(&again, &general()).await;
    assert!(history.len() >= before.len(), "it has all messages from before the backup");
    let upto = |messages: Vec<Message>| -> Vec<Message> {
        messages.into_iter().filter(|message| message.id <= index).collect()
    };
    assert_eq!(history, upto(after), "ids, sequence numbers, times and bodies are unchanged");

    let writer = BackgroundSender::start(new.client_with(&[2, 1], again.token()), general(), "new");
    writer.wait_for_acks(20).await;
    let sent_messages = writer.stop().await.acknowledged;
    assert!(sent_messages[0].id > index, "ids keep increasing");
    assert_eq!(sent_messages[0].seq, history.last().unwrap().seq + 1);
    new.converged(&again).await;

    // Old sessions are invalid, and a new node can join.
    let options = Options { token: owner.token(), ca: Some(new.ca()), ..options(&new) };
    let refused = Client::new(options).unwrap().me().await.unwrap_err();
    assert_eq!(refused.code(), "session_ended");
    let (id, peer) = new.create_node();
    new.spawn(id);
    let url = new.url(id).to_owned();
    again.add_node(id, &peer, &url).await.unwrap();
    new.ready(id).await;
    new.converged(&again).await;
    let there = new.client_with(&[id], again.token());
    assert_eq!(full_history(&there, &general()).await[..history.len()], history);
}

fn options(cluster: &Cluster) -> Options {
    Options::new(cluster.ids().iter().map(|id| cluster.url(*id).parse().unwrap()).collect())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_corrupt_backup_is_rejected_with_cause_and_offset() {
    let (cluster, _) = cluster_with_channel(PROGRAMS, 1).await;
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("backup");
    back_up(&cluster, &file);
    let whole = fs::read(&file).unwrap();
    let restore = |bytes: &[u8]| {
        fs::write(&file, bytes).unwrap();
        let output = Command::new(PROGRAMS.node)
            .args(["restore", "--nodes", "127.0.0.1:7410"])
            .arg(&file)
            .arg("--dir")
            .arg(dir.path().join("new"))
            .output()
            .unwrap();
        (output.status.code().unwrap(), String::from_utf8(output.stderr).unwrap())
    };
    let at = whole.len() / 2;
    let (code, stderr) = restore(&whole[..at]);
    assert_eq!(code, 4);
    assert!(stderr.contains(&format!("is damaged: truncated at byte {at}")), "{stderr}");
    let mut changed = whole.clone();
    changed[at] ^= 1;
    let (code, stderr) = restore(&changed);
    assert_eq!(code, 4);
    assert!(stderr.contains("is damaged: ") && stderr.contains(" at byte "), "{stderr}");
    assert_eq!(restore(b"hello").0, 2);
    assert!(!dir.path().join("new").exists(), "nothing is created");
    assert_eq!(restore(&whole).0, 0);
}
