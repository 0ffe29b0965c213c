//! The steps of `docs/operations/node-certificates.md`, on a running cluster.

use std::{
    path::{Path, PathBuf},
    process::Command,
};

use jiff::Timestamp;
use tests::{
    certificates::shorten_certificate,
    cluster::{Cluster, eventually},
    delivery::{BackgroundSender, check_delivery_guarantees, full_history},
    operator_cli::chatctl_of,
    workload::general,
};

use crate::{PROGRAMS, metrics::gauge};

const MANUAL: &str = include_str!("../../../docs/operations/node-certificates.md");
const EXPIRY: &str = "holdfast_certificate_expiry_timestamp_seconds{certificate=\"node\"}";
const DAY_S: u64 = 86_400;

/// Runs a command of the manual in `dir`. `local` replaces the parts that need a real host.
fn follow(dir: &Path, documented: &str, local: &[(&str, PathBuf)]) {
    assert!(MANUAL.contains(&format!("$ {documented}\n")), "the manual lacks `{documented}`");
    let script = local.iter().fold(documented.to_owned(), |script, (from, to)| {
        script.replacen(from, to.to_str().unwrap(), 1)
    });
    let output = Command::new("sh").arg("-c").arg(&script).current_dir(dir).output().unwrap();
    assert!(output.status.success(), "{script}: {}", String::from_utf8_lossy(&output.stderr));
}

#[tokio::test(flavor = "multi_thread")]
async fn expiring_certificates_are_reported_and_renewed_without_an_outage() {
    let mut cluster = Cluster::init(PROGRAMS, 3);
    let expires_s = Timestamp::now().as_second().unsigned_abs() + 29 * DAY_S;
    for id in cluster.ids() {
        shorten_certificate(&cluster, id, expires_s);
    }
    let workstation = tempfile::tempdir().unwrap();
    let home = workstation.path();
    assert!(Command::new("cp").arg("-a").arg(cluster.dir()).arg(home).status().unwrap().success());
    cluster.spawn_all().await;
    let owner = cluster.owner().await;
    let token = owner.token().unwrap();
    owner.create_channel("general", false, None).await.unwrap();
    let writer = BackgroundSender::start(owner.clone(), general(), "writer");
    let doctor_reports = async |cluster: &Cluster, verdict: &str| {
        eventually(&format!("doctor reports {verdict} for each node"), async || {
            let output = chatctl_of(home, cluster, &[1, 2, 3]).arg("doctor").output().unwrap();
            String::from_utf8(output.stdout).unwrap().matches(&format!("{verdict}  tls")).count()
                == 3
        })
        .await;
    };
    doctor_reports(&cluster, "WARN").await;
    assert_eq!(gauge(&cluster, 1, &token, EXPIRY).await, Some(expires_s));

    follow(home, "holdfast certs renew --dir team", &[("holdfast", PROGRAMS.node.into())]);
    for id in cluster.ids() {
        let local = [
            ("sudo holdfast", PROGRAMS.node.into()),
            ("sudo install -o holdfast", "install".into()),
            ("scp ", "cp ".into()),
            ("chat1.example.org:", ".".into()),
            ("/etc/holdfast", cluster.node_dir(id)),
        ];
        let offline = [
            "scp team/node-1/*.pem chat1.example.org:",
            "sudo install -o holdfast -m 644 ca.pem node.pem browser.pem /etc/holdfast/",
        ];
        let on_the_host = [
            "scp team/ca/ca.key chat1.example.org:",
            "sudo install -o holdfast -m 600 ca.key /etc/holdfast/ca.key",
            "sudo holdfast certs renew --dir /etc/holdfast",
        ];
        for step in if id == 1 { offline.as_slice() } else { &on_the_host } {
            follow(home, step, &local);
        }
        cluster.send_sighup(id);
        eventually("the node uses the new certificate", async || {
            gauge(&cluster, id, &token, EXPIRY).await > Some(expires_s + 99 * 365 * DAY_S)
        })
        .await;
        writer.wait_for_acks(5).await;
    }
    doctor_reports(&cluster, "PASS").await;

    // Only a new connection between nodes uses the new certificates.
    cluster.kill(1);
    cluster.spawn(1);
    cluster.ready(1).await;
    writer.wait_for_acks(5).await;
    let sent = writer.stop().await;
    check_delivery_guarantees(&full_history(&owner, &general()).await, &[sent]);
}
