//! Disks that fill up under the default storage settings, each a small ext4 file system of its own.

use std::{fs, time::Duration};

use futures_util::{StreamExt as _, future::join_all, stream};
use holdfast_client::{Client, ClientError, Target};
use reqwest::StatusCode;
use serde_json::json;
use tests::{
    backups::signed_in,
    cluster::{Cluster, PASSWORD, eventually},
    delivery::full_history,
    operator_cli::{Cli, send, status_where},
    relay::Conditions,
    small_disk::SmallDisk,
    uploader::{Uploader, random_bytes},
    wan::Wan,
    workload::{general, outgoing, set_up_channel},
};
use tokio::time::timeout;

use crate::{
    PROGRAMS,
    full_disk::{disk_states, move_data_to},
};

const MIB: u64 = 1 << 20;
const RESERVE_BYTES: u64 = 256 * MIB;

async fn start_on_disks(bytes: u64) -> (Cluster, Vec<SmallDisk>, Client) {
    let disks: Vec<_> = (0..3).map(|_| SmallDisk::mount(bytes)).collect();
    let mut cluster = Cluster::init(PROGRAMS, 3);
    for (id, disk) in (1..).zip(&disks) {
        move_data_to(disk, &cluster.node_dir(id), id);
    }
    cluster.spawn_all().await;
    let owner = set_up_channel(&cluster).await;
    (cluster, disks, owner)
}

async fn try_send(client: &Client, to: &str, text: String) -> Result<(), ClientError> {
    let to: Target = to.parse().unwrap();
    client.send(&outgoing(to, text)).await.map(drop)
}

#[tokio::test(flavor = "multi_thread")]
async fn one_member_cannot_stop_the_others_from_chatting() {
    let (cluster, disks, owner) = start_on_disks(700 * MIB).await;
    let flooder = cluster.client(&[1]);
    flooder.register("mallory", PASSWORD, None).await.unwrap();
    let floods = cluster.ids().into_iter().map(async |id| {
        let client = cluster.client_with(&[id], flooder.token());
        // Without a quota, a third of this fills the disks.
        let sends =
            stream::iter(0..16_000).map(|_| try_send(&client, "@mallory", "x".repeat(16_000)));
        let mut refusals =
            sends.buffer_unordered(8).filter_map(|sent| std::future::ready(sent.err()));
        refusals.next().await.expect("the flood is stopped").code().to_owned()
    });
    assert_eq!(join_all(floods).await, ["disk_quota"; 3]);
    for id in cluster.ids() {
        send(&cluster.client_with(&[id], owner.token()), "still here").await;
    }
    assert!(disks.iter().all(|disk| disk.free_bytes() > RESERVE_BYTES + 64 * MIB));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_owner_frees_full_disks_by_deleting_a_channel_that_is_in_history_files() {
    let (mut cluster, disks, owner) = start_on_disks(2_000 * MIB).await;
    cluster.client(&[1]).register("mallory", PASSWORD, None).await.unwrap();
    owner.create_channel("dump", false, None).await.unwrap();
    let uploader = Uploader::new(&cluster, &[1], &owner.token().unwrap());
    for number in 0..4 {
        let file = uploader.send(&random_bytes(&format!("file {number}"), 20 << 20)).await;
        uploader.post("#dump", "", &[&file]).await;
        send(&owner, &format!("kept {number}")).await;
    }
    // A deletion under a short deadline causes the checkpoints that move the log to history files.
    let cli = Cli::logged_in(&cluster, "owner");
    cli.expect(0, &["admin", "settings", "--erase-within", "5s"]);
    cli.expect(0, &["account", "keywords", "anything"]);
    let history_bytes = |id: usize| -> u64 {
        let files =
            fs::read_dir(disks[id].path().join(format!("data-{}", id + 1))).unwrap().flatten();
        let history =
            files.filter(|file| file.file_name().to_string_lossy().starts_with("history-"));
        history.filter_map(|file| file.metadata().ok()).map(|file| file.len()).sum()
    };
    eventually("the files are in the history", async || {
        (0..3).all(|id| history_bytes(id) > 80 * MIB)
    })
    .await;
    cli.expect(0, &["admin", "settings", "--erase-within", "1d"]);
    eventually("the disks are full", async || {
        disks.iter().for_each(|disk| disk.fill_up_to(RESERVE_BYTES - 8 * MIB));
        // Purged segments may still be disappearing.
        tokio::time::sleep(Duration::from_secs(2)).await;
        let is_steady = disks
            .iter()
            .all(|disk| (RESERVE_BYTES - 16 * MIB..RESERVE_BYTES).contains(&disk.free_bytes()));
        is_steady && disk_states(&owner.cluster().await.unwrap()) == ["low"; 3]
    })
    .await;

    let owner = signed_in(&cluster, "owner").await;
    let body = json!({"to": "#general", "text": "refused"});
    let refused = cluster.api_as(&owner, 1).send_once("POST /v1/messages", body).await;
    assert!(refused.text().contains("disk_full"));
    owner.change_user("mallory", json!({"suspended": true})).await.unwrap();
    let leader = cluster.leader(&owner).await;
    assert!(refused.text().contains("--discard"));
    owner.delete_channel("dump", None).await.unwrap();
    let pending = owner.pending_actions(None, 1).await.unwrap().page.items;
    owner.discard(pending[0].id, Some(PASSWORD)).await.unwrap();
    // The next leader takes over the checkpoints, and the old one starts on its full disk.
    cluster.kill(leader);
    cluster.spawn(leader);
    let is_back = async { while try_send(&owner, "#general", "back".to_owned()).await.is_err() {} };
    timeout(Duration::from_secs(120), is_back).await.expect("the cluster accepts messages again");
    eventually("the space has returned", async || (0..3).all(|id| history_bytes(id) < MIB)).await;
    status_where(&owner, "all disks have space", |status| disk_states(status) == ["enough"; 3])
        .await;
    let texts: Vec<_> = full_history(&owner, &general())
        .await
        .into_iter()
        .map(|message| message.text.unwrap())
        .collect();
    assert_eq!(texts, ["kept 0", "kept 1", "kept 2", "kept 3", "back"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_cannot_follow_the_log_is_not_ready_and_passes_its_clients_on() {
    let disk = SmallDisk::mount(700 * MIB);
    let cluster = Cluster::with_shared_host_name(PROGRAMS);
    move_data_to(&disk, &cluster.node_dir(1), 1);
    let wan = Wan::of(cluster, Conditions::new(0, 0)).await;
    let (http, others) = (wan.pinned_client(1, 1), wan.client(2));
    wan.wait_until_served_by(&http, &[1]).await;

    disk.fill_up_to(RESERVE_BYTES / 4);
    status_where(&others, "another node leads", |it| {
        it.leader.is_some_and(|id| id != 1) && disk_states(it)[0] == "none"
    })
    .await;
    send(&others, "onward").await;
    wan.wait_until_served_by(&http, &[2, 3]).await;
    let ready =
        wan.cluster.http().get(format!("{}/readyz", wan.cluster.url(1))).send().await.unwrap();
    assert_eq!(ready.status(), StatusCode::SERVICE_UNAVAILABLE);
    assert!(ready.text().await.unwrap().contains("its disk is full"));
    let body = json!({"to": "#general", "text": "here"});
    let refused = wan.cluster.api_as(&wan.owner, 1).send_once("POST /v1/messages", body).await;
    assert_eq!(refused.status, StatusCode::SERVICE_UNAVAILABLE, "the outcome is known");

    disk.remove_ballast();
    wan.wait_until_served_by(&http, &[1]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_full_follower_does_not_block_uploads_and_an_owner_can_discard_while_they_are_refused() {
    let (cluster, disks, owner) = start_on_disks(2_000 * MIB).await;
    let (cli, file) = (Cli::logged_in(&cluster, "owner"), cluster.dir().join("upload"));
    fs::write(&file, random_bytes("", 999)).unwrap();
    let upload = || cli.run(&["send", "#general", "a file", "--file", file.to_str().unwrap()]);
    owner.create_channel("dump", false, None).await.unwrap();
    owner.delete_channel("dump", None).await.unwrap();
    let pending: serde_json::Value =
        serde_json::from_str(&cli.expect(0, &["-o", "json", "admin", "undo"])).unwrap();
    let discard = || cli.run(&["admin", "undo", pending["id"].as_str().unwrap(), "--discard"]);
    assert!(discard().1.contains("disk_not_full"));

    disks[2].fill_up_to(RESERVE_BYTES / 4);
    status_where(&owner, "node 3 is full", |it| disk_states(it)[2] == "none").await;
    eventually("an upload works", async || upload().0 == Some(0)).await;

    // The disks stay above their reserve even if the log takes another segment.
    fs::write(&file, random_bytes("", 20 << 20)).unwrap();
    disks[..2].iter().for_each(|disk| disk.fill_up_to(500 * MIB));
    eventually("the node has seen its free space", async || discard().0 == Some(0)).await;
    eventually("uploads are refused", async || upload().1.contains("disk_quota")).await;
    send(&owner, "messages still work").await;
}
