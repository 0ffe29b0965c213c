//! A release whose checkpoints do not load, or load to another state, as docs/operations/checkpoints.md describes.

use std::{fs, process::Command};

use chat::limits::TEXT_BYTES_MAX;
use holdfast_client::{Client, ClusterStatus};
use tests::{
    backups::{await_backups, await_error, await_status, backups, incremental_schedule, schedule},
    cluster::{Cluster, FATAL_NAME, eventually, load_fault::LOAD_FAULT_VAR},
    delivery::full_history,
    operator_cli::{Cli, send, status_where},
    workload::{general, set_up_channel},
};

use crate::{PROGRAMS, metrics::gauge, recover::signed_in, undo::is_on_disk};

const SETTINGS: &str = "[storage]\nsegment_bytes = 1048576\ncheckpoint_bytes = 65536\n";
const LOSSY: &str = "does not encode to the stored bytes";
const SECRET: &str = "the password of the safe";

async fn start(nodes: usize, fault: &str, settings: &str) -> (Cluster, Client, Cli) {
    let mut cluster = Cluster::init(PROGRAMS, nodes);
    cluster.configure(&format!("{SETTINGS}{settings}"));
    cluster.set_load_fault(fault);
    cluster.spawn_all().await;
    let owner = set_up_channel(&cluster).await;
    let cli = Cli::logged_in(&cluster, "owner");
    (cluster, owner, cli)
}

fn name_team(cli: &Cli, name: &str) {
    cli.expect(0, &["admin", "settings", "--name", name, "--erase-within", "5s"]);
}

/// Sends messages until the leader has put a checkpoint entry between them this many times.
async fn pass_checkpoints(owner: &Client, count: usize) {
    let mut last = send(owner, "first").await.id;
    for _ in 0..count {
        eventually("a checkpoint entry is appended", async || {
            let before =
                std::mem::replace(&mut last, send(owner, &"x".repeat(TEXT_BYTES_MAX)).await.id);
            last > before + 1
        })
        .await;
    }
}

fn failures(status: &ClusterStatus) -> usize {
    status.nodes.iter().filter(|node| node.more.contains_key("checkpoint_failure")).count()
}

async fn restart_all(cluster: &mut Cluster) {
    cluster.kill_all(&cluster.ids());
    cluster.spawn_all().await;
}

async fn survives(fault: &str, cause: &str) {
    let (mut cluster, owner, cli) = start(3, fault, "").await;
    pass_checkpoints(&owner, 3).await;
    let secret = send(&owner, SECRET).await;
    name_team(&cli, FATAL_NAME);
    cli.expect(0, &["delete", &secret.id.to_string()]);
    pass_checkpoints(&owner, 10).await;
    let history = full_history(&owner, &general()).await;

    restart_all(&mut cluster).await;
    status_where(&owner, "all nodes vote", |status| status.survives.len() == 3).await;
    cluster.kill(3);
    cluster.wipe(3);
    cluster.spawn(3);
    cli.expect(0, &["cluster", "replace", "3"]);
    cluster.ready(3).await;
    assert!(cluster.log(3).contains("state transfer complete"), "it gets the last good checkpoint");
    status_where(&owner, "every node reports it", |status| failures(status) == 3).await;
    let doctor = cli.expect(1, &["doctor"]);
    assert!(doctor.contains("erasure waits") && doctor.contains(cause), "{doctor}");
    assert!(cluster.log(1).contains(cause) && is_on_disk(&cluster, SECRET));
    assert_eq!(
        gauge(&cluster, 1, &owner.token().unwrap(), "holdfast_checkpoint_failing").await,
        Some(1)
    );
    let assert_whole = async |cluster: &Cluster| {
        for id in cluster.ids() {
            let reader = cluster.client_with(&[id], owner.token());
            assert!(full_history(&reader, &general()).await == history, "node {id}");
        }
    };
    assert_whole(&cluster).await;

    cluster.set_load_fault("");
    restart_all(&mut cluster).await;
    eventually("the fixed release erases", async || !is_on_disk(&cluster, SECRET)).await;
    assert_eq!(failures(&cluster.converged(&owner).await), 0);
    assert_whole(&cluster).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn unloadable_checkpoints_lose_nothing_and_a_fixed_release_compacts() {
    survives("refuse", "the state does not load").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn checkpoints_that_omit_a_field_lose_nothing_and_a_fixed_release_compacts() {
    survives("omit", "the loaded state differs in the field `").await;
}

/// Starts a team with an invite that only its checkpoints have.
async fn start_with_invite(nodes: usize) -> (Cluster, Client, Cli) {
    let (cluster, owner, cli) = start(nodes, "", "").await;
    name_team(&cli, FATAL_NAME);
    cli.expect(0, &["admin", "invite"]);
    let secret = send(&owner, SECRET).await;
    cli.expect(0, &["delete", &secret.id.to_string()]);
    cluster.converged(&owner).await;
    eventually("the logs are purged", async || !is_on_disk(&cluster, SECRET)).await;
    (cluster, owner, cli)
}

/// Restarts one node after the other with this fault, and returns the number of invites on each.
async fn upgrade(cluster: &mut Cluster, owner: &Client, fault: &str) -> Vec<usize> {
    cluster.set_load_fault(fault);
    let mut invites = Vec::new();
    for id in cluster.ids() {
        status_where(owner, "all nodes vote", |status| status.survives.len() == 3).await;
        assert_eq!(cluster.terminate(id).await, Some(0));
        cluster.spawn(id);
        cluster.ready(id).await;
        invites.push(cluster.client_with(&[id], owner.token()).invites().await.unwrap().len());
    }
    invites
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rolling_upgrade_to_a_lossy_loader_loses_nothing() {
    let (mut cluster, owner, cli) = start_with_invite(3).await;
    assert_eq!(upgrade(&mut cluster, &owner, "invites").await, [0; 3]);
    let secret = send(&owner, SECRET).await;
    cli.expect(0, &["delete", &secret.id.to_string()]);
    pass_checkpoints(&owner, 10).await;
    status_where(&owner, "every node reports it", |status| failures(status) == 3).await;
    assert!(cli.expect(1, &["doctor"]).contains(LOSSY) && cluster.log(1).contains(LOSSY));
    let backup = cluster.dir().join("backup");
    assert!(cli.expect(4, &["backup", backup.to_str().unwrap()]).contains(LOSSY));
    fs::remove_file(backup.with_extension("unverified")).unwrap();
    let history = full_history(&owner, &general()).await;

    assert_eq!(upgrade(&mut cluster, &owner, "").await, [1; 3]);
    eventually("the fixed release erases", async || !is_on_disk(&cluster, SECRET)).await;
    assert_eq!(failures(&cluster.converged(&owner).await), 0);
    assert!(full_history(&owner, &general()).await == history);
}

#[tokio::test(flavor = "multi_thread")]
async fn restore_and_recover_need_a_flag_after_a_lossy_load() {
    let (mut cluster, owner, cli) = start_with_invite(1).await;
    cli.expect(0, &["backup", cluster.dir().join("backup").to_str().unwrap()]);
    assert_eq!(cluster.terminate(1).await, Some(0));
    for (dir, line) in [
        ("restored", "restore backup --nodes 127.0.0.1 --seal-key node-1/seal.key"),
        ("recovered", "recover --config node-1/node.toml --force --yes"),
    ] {
        let mut command = Command::new(PROGRAMS.node);
        command.current_dir(cluster.dir()).env(LOAD_FAULT_VAR, "invites");
        let refused = command.args(line.split(' ')).args(["--dir", dir]).output().unwrap();
        assert!(String::from_utf8_lossy(&refused.stderr).contains(LOSSY), "{refused:?}");
        assert!(!refused.status.success() && !cluster.dir().join(dir).exists());
        let accepted = command.arg("--accept-lossy-load").output().unwrap();
        let has_warning = String::from_utf8_lossy(&accepted.stdout).contains("has dropped data");
        assert!(accepted.status.success() && has_warning, "{accepted:?}");
    }
    cluster.spawn_all().await;
    assert_eq!(owner.invites().await.unwrap().len(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn after_a_panic_an_idle_node_catches_up_once_its_state_loads_again() {
    let (cluster, owner, cli) = start(1, "panic", "").await;
    let secret = send(&owner, SECRET).await;
    name_team(&cli, FATAL_NAME);
    cli.expect(0, &["delete", &secret.id.to_string()]);
    status_where(&owner, "the check fails", |status| failures(status) == 1).await;
    name_team(&cli, "Repaired");
    eventually("the node erases", async || !is_on_disk(&cluster, SECRET)).await;
    status_where(&owner, "the report ends", |status| failures(status) == 0).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_load_that_ends_the_process_causes_no_restart_loop_and_can_be_turned_off() {
    let (mut cluster, owner, cli) = start(1, "abort", "").await;
    let secret = send(&owner, SECRET).await;
    cli.expect(0, &["delete", &secret.id.to_string()]);
    // The node may end before it responds.
    cli.run(&["admin", "settings", "--name", FATAL_NAME]);
    cli.run(&["admin", "settings", "--erase-within", "5s"]);
    for _ in 0..2 {
        assert_eq!(cluster.wait_for_exit(1).await, None);
        cluster.spawn(1);
    }
    status_where(&owner, "the node stays up", |status| failures(status) == 1).await;
    assert!(cli.expect(1, &["doctor"]).contains("verify_checkpoints = false"));

    cluster.configure("verify_checkpoints = false");
    restart_all(&mut cluster).await;
    eventually("the node erases", async || !is_on_disk(&cluster, SECRET)).await;
    let printed = cli.expect(0, &["backup", cluster.dir().join("backup").to_str().unwrap()]);
    assert!(!printed.contains("verified") && printed.contains("did not check"), "{printed}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backup_that_does_not_load_is_saved_but_fails_and_replaces_no_good_one() {
    for settings in [schedule, incremental_schedule] {
        let shared = tempfile::tempdir().unwrap();
        let dir = shared.path();
        let (cluster, owner, cli) = start(1, "refuse", &settings(dir)).await;
        let file = cluster.dir().join("backup");
        let command = ["backup", file.to_str().unwrap()];
        assert!(cli.expect(0, &command).contains("verified backup"));
        let good_download = fs::read(&file).unwrap();
        await_backups(dir, 1, 2).await;

        send(&owner, "in the failed backups").await;
        name_team(&cli, FATAL_NAME);
        assert!(cli.expect(4, &command).contains("the state does not load"));
        assert!(fs::read(&file).unwrap() == good_download);
        let plain = cluster.api_as(&owner, 1).request("GET /v1/admin/backup");
        async { plain.send().await?.bytes().await }.await.unwrap_err();
        await_error(&owner, "the backup failed its check").await;
        let kept = backups(dir, 1);
        let failed = await_status(&owner, |_| true).await.failures;
        await_status(&owner, |status| status.failures > failed + 1).await;
        assert_eq!((kept.len(), &backups(dir, 1)), (3, &kept));

        // A release without the bug restores them.
        for saved in [&kept[2], &file.with_extension("unverified")] {
            let mut restored = Cluster::restore(PROGRAMS, 1, saved);
            restored.spawn_all().await;
            assert_eq!(
                full_history(&signed_in(&restored, "owner").await, &general()).await.len(),
                1
            );
        }
        name_team(&cli, "Repaired");
        await_status(&owner, |status| status.error.is_none()).await;
        assert!(!kept[2].exists());
    }
}
