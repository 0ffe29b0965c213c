//! Signals. SIGTERM transfers leadership and finishes in-flight requests. SIGHUP loads renewed certificates and
//! ignores unusable ones.

use std::{fs, process::Command};

use tests::{
    cluster::{Cluster, eventually},
    delivery::{BackgroundSender, check_delivery_guarantees, full_history},
    operator_cli::stdout_of,
    workload::cluster_with_channel,
};

use crate::PROGRAMS;

#[tokio::test(flavor = "multi_thread")]
async fn a_stopped_leader_transfers_leadership_and_no_send_fails() {
    let (mut cluster, owner) = cluster_with_channel(PROGRAMS, 3).await;
    let general = "#general".parse().unwrap();
    let leader = cluster.leader(&owner).await;
    let others: Vec<u64> = cluster.ids().into_iter().filter(|id| *id != leader).collect();
    let client = cluster.client_with(&others, owner.token());
    let writer = BackgroundSender::start(client, "#general".parse().unwrap(), "s");
    writer.wait_for_acks(30).await;
    assert_eq!(cluster.terminate(leader).await, Some(0), "a clean exit");
    writer.wait_for_acks(30).await;
    let next = cluster.leader(&cluster.client_with(&others, owner.token())).await;
    assert_ne!(next, leader);
    cluster.spawn(leader);
    cluster.ready(leader).await;
    let sent_messages = writer.stop().await;
    assert!(
        sent_messages.unknown.is_empty(),
        "every send was answered: {:?}",
        sent_messages.unknown
    );
    cluster.converged(&owner).await;
    check_delivery_guarantees(&full_history(&owner, &general).await, &[sent_messages]);
}

#[tokio::test(flavor = "multi_thread")]
async fn sighup_loads_renewed_certificates_and_ignores_invalid_ones() {
    let cluster = Cluster::start(PROGRAMS, 1).await;
    let dir = cluster.node_dir(1);
    let log_contains =
        |words: &str| fs::read_to_string(dir.join("node.log")).unwrap().contains(words);

    let good = fs::read(dir.join("node.pem")).unwrap();
    fs::write(dir.join("node.pem"), "no certificate").unwrap();
    cluster.send_sighup(1);
    eventually("the invalid certificate is logged", async || {
        log_contains("cannot reload the certificates")
    })
    .await;
    cluster.ready(1).await;

    fs::write(dir.join("node.pem"), good).unwrap();
    stdout_of(
        Command::new(PROGRAMS.node)
            .args(["certs", "renew", "--node", "1", "--dir"])
            .arg(cluster.dir()),
    );
    cluster.send_sighup(1);
    eventually("the reload is logged", async || log_contains("certificates reloaded")).await;
    cluster.ready(1).await;
}
