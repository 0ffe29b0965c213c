//! A restored disk or a fence command that lies forks the history. The two histories are never mixed, the fork is
//! reported, and the messages of the stopped node can be salvaged.

use std::{
    fs,
    os::unix::fs::PermissionsExt,
    path::Path,
    process::{Command, Output},
    sync::Arc,
};

use election::Index;
use holdfast_client::{Client, ClusterStatus};
use replication::{
    CheckpointHeader, Committed, EpochId, LINEAGE_LEVEL, Transfer, TransferStep, read_chunks,
    serve_transfer,
};
use serde_json::{Value, json};
use tests::{
    cluster::{Cluster, PASSWORD},
    operator_cli::status_where,
    purging::{SETTINGS, send_until_purged},
    uploader::{Uploader, random_bytes},
    workload::{outgoing, set_up_channel, texts},
};
use wal::{Archive, Entry, EntryKind, Log, Options, RealIo, Store};

use crate::{
    PROGRAMS,
    disk_copies::{WATERMARKS_PERSISTED, copy, restore_snapshot},
    membership::OwnerCli,
    reboots::continue_alone,
};

/// Messages that each history gets after the fork.
const MESSAGES: usize = 8;

/// A cluster of three in which only the restored node runs.
struct Forked {
    cluster: Cluster,
    /// A client of the restored node.
    owner: Client,
    /// The node that was killed before the fork.
    killed_first: u64,
    restored: u64,
    /// The node that has the messages which the restored node lost.
    returning: u64,
}

async fn send(client: &Client, to: &str, text: &str) {
    client.send(&outgoing(to.parse().unwrap(), text)).await.unwrap();
}

async fn send_all(client: &Client, to: &str, prefix: &str) {
    for text in numbered(prefix) {
        send(client, to, &text).await;
    }
}

fn numbered(prefix: &str) -> Vec<String> {
    (0..MESSAGES).map(|number| format!("{prefix} {number}")).collect()
}

fn node_command(cluster: &Cluster, id: u64, arguments: &[&str]) -> Output {
    let config = cluster.node_dir(id).join("node.toml");
    let mut command = Command::new(PROGRAMS.node);
    command.current_dir(cluster.dir()).args(arguments).arg("--config").arg(config).output().unwrap()
}

fn forked_nodes(status: &ClusterStatus) -> Vec<u64> {
    status.forks.iter().map(|fork| fork.node).collect()
}

/// Starts three nodes at this feature level and kills the leader. Returns once the other two are in quorum mode
/// `mode`.
async fn pair(
    mut cluster: Cluster,
    level: u16,
    mode: &str,
) -> (Cluster, Client, u64, ClusterStatus) {
    for id in cluster.ids() {
        cluster.set_feature_level(id, level);
    }
    cluster.spawn_all().await;
    let owner = set_up_channel(&cluster).await;
    owner.create_channel("long", false, None).await.unwrap();
    cluster.client(&[1, 2, 3]).register("bob", PASSWORD, None).await.unwrap();
    status_where(&owner, "the level is raised", |status| status.level == Some(level)).await;
    owner.set_cluster(json!({"dead_after_ms": 1_000})).await.unwrap();
    let first = cluster.leader(&owner).await;
    cluster.kill(first);
    status_where(&owner, "two voters are left", |status| {
        status.mode == mode && !status.survives.is_empty()
    })
    .await;
    let status = owner.cluster().await.unwrap();
    (cluster, owner, first, status)
}

/// Forks the history: an armed pair acknowledges messages to `lost_to`, then its designated survivor is restored
/// from an earlier snapshot, started alone, and wrongly told to continue.
async fn fork(level: u16, lost_to: &str, checkpoints: bool) -> Forked {
    let cluster = Cluster::init(PROGRAMS, 3);
    cluster.configure(SETTINGS);
    let (mut cluster, owner, killed_first, status) = pair(cluster, level, "armed").await;
    let returning = status.survives[0][0];
    let restored = 6 - killed_first - returning;
    let snapshot = cluster.dir().join("snapshot");
    cluster.pause(restored);
    copy(&cluster.node_dir(restored).join("data"), &snapshot);
    cluster.resume(restored);
    send_all(&owner, lost_to, "secret").await;
    let uploader = Uploader::new(&cluster, &[returning], &owner.token().unwrap());
    let file = uploader.send(&random_bytes("attached", 100_000)).await;
    uploader.post(lost_to, "with a file", &[&file]).await;
    tokio::time::sleep(WATERMARKS_PERSISTED).await;
    cluster.kill_all(&[restored, returning]);

    restore_snapshot(&cluster, restored, &snapshot);
    cluster.spawn(restored);
    assert!(continue_alone(&cluster, restored).contains("no longer waits"));
    cluster.ready(restored).await;
    let owner = cluster.client_with(&[restored], owner.token());
    send_all(&owner, "#general", "public").await;
    if checkpoints {
        send_until_purged(&cluster, &owner, "after the fork").await;
    }
    Forked { cluster, owner, killed_first, restored, returning }
}

impl Forked {
    /// Starts the returning node, which must stop without affecting the serving one.
    async fn assert_returning_stops(&mut self) {
        self.cluster.spawn(self.returning);
        assert_eq!(self.cluster.wait_for_exit(self.returning).await, Some(4));
        let log = self.cluster.log(self.returning);
        assert!(log.contains("forked history") && log.contains("node salvage"), "{log}");
        assert_eq!(texts(&self.owner, "#general").await, numbered("public"));
        status_where(&self.owner, "the fork is reported", |status| {
            forked_nodes(status) == [self.returning]
        })
        .await;
    }

    fn salvage(&self) -> Vec<Value> {
        let output = node_command(&self.cluster, self.returning, &["salvage", "--out", "salvaged"]);
        assert!(output.status.success(), "{output:?}");
        let path = self.cluster.dir().join("salvaged");
        assert_eq!(fs::metadata(&path).unwrap().permissions().mode() & 0o777, 0o600);
        fs::read_to_string(path)
            .unwrap()
            .lines()
            .map(|line| serde_json::from_str(line).unwrap())
            .collect()
    }

    fn assert_salvages_the_lost_messages(&self) {
        let messages = self.salvage();
        let texts: Vec<&str> =
            messages.iter().map(|message| message["text"].as_str().unwrap()).collect();
        assert_eq!(texts, [numbered("secret"), vec!["with a file".to_owned()]].concat());
        for message in &messages {
            assert_eq!(
                (&message["author"], &message["conversation"]),
                (&json!("owner"), &json!("@bob"))
            );
        }
        let file =
            self.cluster.dir().join(messages[MESSAGES]["files"][0]["path"].as_str().unwrap());
        assert!(fs::read(file).unwrap() == random_bytes("attached", 100_000));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_forked_node_stops_is_reported_is_salvaged_and_rejoins_empty() {
    let mut forked = fork(LINEAGE_LEVEL, "@bob", true).await;
    let (restored, returning) = (forked.restored, forked.returning);
    let refused = node_command(&forked.cluster, returning, &["salvage", "--out", "salvaged"]);
    assert_eq!(refused.status.code(), Some(2), "no fork is known yet");
    forked.assert_returning_stops().await;
    forked.assert_salvages_the_lost_messages();
    let again = node_command(&forked.cluster, returning, &["salvage", "--out", "salvaged"]);
    assert_eq!(again.status.code(), Some(2), "the file is not overwritten");

    let Forked { mut cluster, owner, killed_first, .. } = forked;
    assert_eq!(cluster.terminate(restored).await, Some(0));
    cluster.spawn(returning);
    assert_eq!(
        cluster.wait_for_exit(returning).await,
        Some(4),
        "the node also stops when no peer is running"
    );
    cluster.spawn(restored);
    cluster.spawn(killed_first);
    for id in [restored, killed_first] {
        cluster.ready(id).await;
        let client = cluster.client_with(&[id], owner.token());
        status_where(&client, "the fork is still reported", |status| {
            forked_nodes(status) == [returning]
        })
        .await;
    }
    let cli = OwnerCli::login(&cluster);
    let named = format!("node {returning} has a forked history");
    assert!(cli.stdout(&cluster, &["cluster", "status"]).contains(&named));
    let doctor = String::from_utf8(cli.run(&cluster, &["doctor"]).stdout).unwrap();
    let line = doctor.lines().find(|line| line.starts_with("FAIL  history")).expect(&doctor);
    assert!(line.contains(&named) && line.contains("node salvage"), "{line}");

    cluster.wipe(returning);
    cli.stdout(&cluster, &["cluster", "replace", &returning.to_string()]);
    cluster.spawn(returning);
    cluster.ready(returning).await;
    assert_eq!(
        texts(&cluster.client_with(&[returning], owner.token()), "#general").await,
        numbered("public")
    );
    assert_eq!(forked_nodes(&cluster.converged(&owner).await), [0; 0]);
    assert_eq!(cli.stdout(&cluster, &["cluster", "verify"]).matches("same").count(), 3);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_operator_can_choose_the_history_of_the_stopped_node() {
    let mut forked = fork(LINEAGE_LEVEL, "#general", false).await;
    forked.assert_returning_stops().await;
    let Forked { mut cluster, owner, killed_first, restored, returning } = forked;
    cluster.kill(restored);
    assert!(node_command(&cluster, returning, &["clear-fork"]).status.success());
    assert_eq!(node_command(&cluster, returning, &["clear-fork"]).status.code(), Some(2));
    cluster.spawn(returning);
    cluster.spawn(killed_first);
    // The node cannot become leader, because the designated survivor of its pair is gone. It must still start and
    // report its own history.
    let client = cluster.client_with(&[returning], owner.token());
    status_where(&client, "the node runs again", |status| status.mode == "armed").await;
    cluster.kill_all(&[returning, killed_first]);
    let output = node_command(&cluster, returning, &["recover", "--force", "--yes"]);
    assert!(output.status.success(), "{output:?}");
}

/// Entries written before or during a rolling upgrade have no epoch ids, so lineages cannot be compared.
#[tokio::test(flavor = "multi_thread")]
async fn without_a_lineage_the_state_transfer_finds_the_fork() {
    let mut forked = fork(LINEAGE_LEVEL - 1, "@bob", true).await;
    forked.assert_returning_stops().await;
    forked.assert_salvages_the_lost_messages();
}

/// The leader still has the conflicting entries, so it needs no state transfer.
#[tokio::test(flavor = "multi_thread")]
async fn without_a_lineage_the_terms_of_an_append_reveal_the_fork() {
    let mut forked = fork(LINEAGE_LEVEL - 1, "@bob", false).await;
    // With a shorter log than it once had, the restored node would stop too.
    send_all(&forked.owner, "#long", "more").await;
    forked.assert_returning_stops().await;
    forked.assert_salvages_the_lost_messages();
}

#[tokio::test(flavor = "multi_thread")]
async fn after_a_lying_fence_both_serve_and_raise_the_alarm_until_one_is_restarted() {
    let cluster = Cluster::init(PROGRAMS, 3);
    for id in cluster.ids() {
        let file = cluster.node_dir(id).join("node.toml");
        let text = fs::read_to_string(&file).unwrap();
        fs::write(&file, text.replacen("[cluster]\n", "[cluster]\nfence = \"true\"\n", 1)).unwrap();
    }
    let (mut cluster, owner, killed_first, _) = pair(cluster, LINEAGE_LEVEL, "fenced").await;
    status_where(&owner, "either node may become the sole voter", |status| {
        status.survives.len() == 2
    })
    .await;
    let [one, two] = [killed_first % 3 + 1, (killed_first + 1) % 3 + 1];
    let clients = [one, two].map(|id| cluster.client_with(&[id], owner.token()));
    // Each node in turn is paused while the other trusts the fence command and becomes the sole voter.
    // A resumed node may first report the other one as the sole voter, and would forward messages to it.
    let is_sole_voter =
        |id| move |status: &ClusterStatus| status.mode == "solo" && status.leader == Some(id);
    cluster.pause(two);
    status_where(&clients[0], "the first is the sole voter", is_sole_voter(one)).await;
    send_all(&clients[0], "#general", "one").await;
    cluster.pause(one);
    cluster.resume(two);
    status_where(&clients[1], "the second is the sole voter", is_sole_voter(two)).await;
    send_all(&clients[1], "#general", "two").await;
    cluster.resume(one);
    for (client, other, prefix) in [(&clients[0], two, "one"), (&clients[1], one, "two")] {
        status_where(client, "the fork is reported", |status| forked_nodes(status) == [other])
            .await;
        assert_eq!(texts(client, "#general").await, numbered(prefix));
    }
    assert_eq!(cluster.terminate(two).await, Some(0));
    cluster.spawn(two);
    assert_eq!(cluster.wait_for_exit(two).await, Some(4));
    send(&clients[0], "#general", "the other history goes on").await;
}

fn open(data: &Path) -> (Log, Store) {
    let io = Arc::new(RealIo::new(data).unwrap());
    let options = Options { segment_bytes: 1 << 20, ..Options::default() };
    let (log, recovery) = Log::open(Arc::clone(&io) as _, options.clone()).unwrap();
    let archive = Archive::open(io, recovery.identity, &options).unwrap();
    let reader = log.reader();
    (log, Store { archive, reader })
}

/// Does what release 0.2.0 did: adopts the other history's checkpoint and reuses the local entries unchecked.
fn mix(forked: &Forked) {
    let data = |id| forked.cluster.node_dir(id).join("data");
    let ((_source_log, source), (_log, store)) =
        (open(&data(forked.restored)), open(&data(forked.returning)));
    // Disable the fork check by giving both sides the same made-up lineage.
    let mut head = CheckpointHeader::default();
    head.record(&Entry::new(1, 1, EntryKind::NoOp, EpochId(1).0.to_be_bytes().to_vec().into()));
    let index = Index(store.reader.bounds().1);
    let epoch = head.lineage.span(index).map(|span| span.up_to(index));
    let mut transfer = Transfer::new(store, Committed { index, epoch, configs: Vec::new() });
    loop {
        match transfer.next_step().unwrap() {
            TransferStep::Request(want) => assert!(
                transfer
                    .take(serve_transfer(&source.archive, &source.reader, want).unwrap())
                    .unwrap()
            ),
            TransferStep::ScanState => {
                let read = |offset, bytes_max| transfer.checkpoint(offset, bytes_max);
                let (_, state_at) = CheckpointHeader::read(read).unwrap().unwrap();
                let state = chat::State::read_checkpoint(read_chunks(read, state_at)).unwrap();
                transfer.scanned(&head, state.live().collect());
            }
            TransferStep::Done => return,
            TransferStep::Forked(fork) => panic!("{fork:?}"),
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_an_earlier_release_mixed_up_leaks_nothing_and_verify_finds_it() {
    let mut forked = fork(LINEAGE_LEVEL - 1, "@bob", true).await;
    assert_eq!(forked.cluster.terminate(forked.restored).await, Some(0));
    mix(&forked);
    let Forked { mut cluster, owner, returning, .. } = forked;
    for id in cluster.ids() {
        cluster.set_feature_level(id, LINEAGE_LEVEL);
    }
    cluster.spawn_all().await;
    cluster.converged(&owner).await;
    for path in ["/v1/channels/general/messages", "/v1/search?q=secret"] {
        let api = cluster.api_as(&owner, returning);
        let response = api.send_once(&format!("GET {path}"), Value::Null).await;
        assert_eq!(response.status, 503, "{path}");
        assert!(!response.text().contains("secret"));
    }
    let output = OwnerCli::login(&cluster).run(&cluster, &["cluster", "verify"]);
    let error = String::from_utf8(output.stderr).unwrap();
    assert_eq!(output.status.code(), Some(4), "{error}");
    assert!(
        error.contains(&format!("message bodies or files on node {returning} are corrupt")),
        "{error}"
    );
}
