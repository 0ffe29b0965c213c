//! Certificates from Pebble: issuance and renewal, through failures of nodes and of the authority.

mod keys;
mod pebble;
mod relay;

use std::{fs, net::SocketAddr, path::Path, process::Command, time::Duration};

use axum::{http::StatusCode, response::IntoResponse as _};
use engine::backup::contents::Contents;
use holdfast_client::Client;
use serde_json::Value;
use tests::cluster::{Cluster, PASSWORD, SHARED_HOST_NAME, WAIT_TIMEOUT, eventually};
use tokio::time::timeout;

use self::{
    pebble::{Pebble, trusting},
    relay::Relay,
};
use crate::PROGRAMS;

const DAY_S: u64 = 86_400;
/// Pebble's paths for the steps of an order.
const STEPS: [&str; 7] = [
    "/sign-me-up",
    "/order-plz",
    "/authZ/",
    "/chalZ/",
    "/my-order/",
    "/finalize-order/",
    "/certZ/",
];

/// Creates nodes that wait `retry_s` after a first failure, without starting them.
fn create(pebble: &Pebble, via: SocketAddr, command: &[&str], count: u8, retry_s: u64) -> Cluster {
    let ca = pebble.server_certificate();
    let cluster = Cluster::with_acme(PROGRAMS, command, count, pebble.node_port, (via, &ca));
    for id in cluster.ids() {
        let file = cluster.node_dir(id).join("node.toml");
        let text = fs::read_to_string(&file).unwrap();
        fs::write(file, text.replace("[acme]\n", &format!("[acme]\nretry_s = {retry_s}\n")))
            .unwrap();
    }
    cluster
}

/// The certificate that a node serves under the public name, if a client that trusts only Pebble accepts it.
async fn trusted_certificate(pebble: &Pebble, id: u64) -> Option<Vec<u8>> {
    let address = format!("127.0.0.{id}:{}", pebble.node_port).parse().unwrap();
    let http = trusting(pebble.root().await).resolve(SHARED_HOST_NAME, address).tls_info(true);
    let url = format!("https://{SHARED_HOST_NAME}:{}/healthz", pebble.node_port);
    let response = http.build().unwrap().get(url).send().await.ok()?;
    Some(response.extensions().get::<reqwest::tls::TlsInfo>()?.peer_certificate()?.to_vec())
}

/// Waits until all nodes serve the same trusted certificate, other than `old`.
async fn shared_certificate(cluster: &Cluster, pebble: &Pebble, old: &[u8]) -> Vec<u8> {
    let mut served = Vec::new();
    eventually("all nodes serve one new certificate", async || {
        served.clear();
        for id in cluster.ids() {
            served.push(trusted_certificate(pebble, id).await);
        }
        served.dedup();
        matches!(&served[..], [Some(only)] if only != old)
    })
    .await;
    served.remove(0).unwrap()
}

/// Waits until node 1 reports an ACME status that satisfies `condition`.
async fn status_where(
    cluster: &Cluster,
    owner: &Client,
    condition: impl Fn(&Value) -> bool,
) -> Value {
    let api = cluster.api_as(owner, 1);
    let mut status = Value::Null;
    eventually("the ACME status changes", async || {
        let Ok(response) = api.request("GET /v1/cluster").send().await else {
            return false;
        };
        let current = response.json::<Value>().await.unwrap()["acme"].take();
        if current != status {
            println!("{current}");
        }
        status = current;
        condition(&status)
    })
    .await;
    status
}

fn has_error(part: &str) -> impl Fn(&Value) -> bool {
    move |status| status["error"].as_str().is_some_and(|error| error.contains(part))
}

/// Runs `chatctl` as the owner and returns its output.
fn chatctl(cluster: &Cluster, args: &[&str]) -> String {
    let run = |args: &[&str]| {
        let mut command = Command::new(PROGRAMS.chatctl());
        command.env_clear().env("HOME", cluster.dir()).env("HOLDFAST_PASSWORD", PASSWORD);
        let config = cluster.dir().join("chatctl.toml");
        let output = command.arg("--config").arg(config).args(args).output().unwrap();
        String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
    };
    run(&["login", "owner"]) + &run(args)
}

fn back_up(cluster: &Cluster, file: &Path) {
    let output = chatctl(cluster, &["backup", file.to_str().unwrap()]);
    assert!(file.is_file(), "{output}");
}

#[tokio::test(flavor = "multi_thread")]
async fn one_certificate_is_issued_although_the_leader_dies_at_every_step() {
    let mut pebble = Pebble::prepare().await;
    pebble.start(90 * DAY_S, &[]).await;
    let mut relay = Relay::start(&pebble).await;
    let mut cluster = create(&pebble, relay.address, &["init"], 3, 1);
    cluster.spawn_all().await;
    let owner = cluster.owner().await;
    let (mut steps, mut finalized, mut is_downloaded) = (STEPS.to_vec(), 0, false);
    while !is_downloaded {
        let exchange = timeout(WAIT_TIMEOUT, relay.requests.recv()).await.unwrap().unwrap();
        let leader = cluster.leader(&owner).await;
        if exchange.path().starts_with("/chalZ/") {
            // A follower answers the challenge.
            pebble.resolve_to(leader % 3 + 1).await;
        }
        let response = relay.forward(&exchange, &pebble).await;
        let is_step =
            |step: &str| response.status().is_success() && exchange.path().starts_with(step);
        finalized += u32::from(is_step("/finalize-order/"));
        if let Some(at) = steps.iter().position(|step| is_step(step)) {
            // The authority has acted, and the leader dies before it learns the result.
            println!("killing node {leader} at {}", steps.remove(at));
            cluster.kill(leader);
            cluster.spawn(leader);
            cluster.ready(leader).await;
            cluster.converged(&owner).await;
        } else {
            is_downloaded = is_step("/certZ/");
            exchange.respond(response);
        }
    }
    // An election may make a leader repeat the last steps.
    let forward = async {
        while let Some(exchange) = relay.requests.recv().await {
            let response = relay.forward(&exchange, &pebble).await;
            finalized += u32::from(exchange.path().starts_with("/finalize-order/"));
            exchange.respond(response);
        }
    };
    let certificate = tokio::select! {
        certificate = shared_certificate(&cluster, &pebble, &[]) => certificate,
        () = forward => unreachable!("the relay runs"),
    };
    assert_eq!((steps, finalized), (Vec::new(), 1));
    let backup = cluster.dir().join("backup");
    back_up(&cluster, &backup);
    keys::assert_none_in_plaintext(&cluster, &backup);

    // A node serves the certificate without a quorum, and a restored cluster without the authority.
    cluster.kill_all(&[1, 2, 3]);
    cluster.spawn(2);
    let (http, url) = (cluster.http(), format!("{}/healthz", cluster.url(2)));
    eventually("node 2 listens", async || http.get(&url).send().await.is_ok()).await;
    assert_eq!(trusted_certificate(&pebble, 2).await.as_ref(), Some(&certificate));
    cluster.kill(2);
    let seal_key = cluster.node_dir(1).join("seal.key");
    let restore = ["restore", backup.to_str().unwrap(), "--seal-key", seal_key.to_str().unwrap()];
    let mut restored = create(&pebble, relay.address, &restore, 1, 1);
    restored.spawn_all().await;
    assert_eq!(shared_certificate(&restored, &pebble, &[]).await, certificate);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_certificate_is_renewed_and_replaced_after_the_seal_key_is_lost() {
    let mut pebble = Pebble::prepare().await;
    pebble.start(18, &[]).await;
    let mut cluster = create(&pebble, pebble.address, &["init"], 3, 1);
    // As in a cluster from an earlier release.
    for id in cluster.ids() {
        fs::remove_file(cluster.node_dir(id).join("seal.key")).unwrap();
    }
    cluster.spawn_all().await;
    let owner = cluster.owner().await;
    status_where(&cluster, &owner, has_error("`node certs seal`")).await;
    let mut seal = Command::new(PROGRAMS.node);
    assert!(
        seal.args(["certs", "seal", "--dir"]).arg(cluster.dir()).output().unwrap().status.success()
    );
    let third_key = cluster.node_dir(3).join("seal.key");
    fs::write(&third_key, [3; 32]).unwrap();
    cluster.ids().into_iter().for_each(|id| cluster.send_sighup(id));
    let status = status_where(&cluster, &owner, has_error("node 3 does not report the same")).await;
    assert_eq!((&status["issued"], &status["ordering"]), (&false.into(), &false.into()));
    fs::copy(cluster.node_dir(1).join("seal.key"), &third_key).unwrap();
    cluster.send_sighup(3);
    let first = shared_certificate(&cluster, &pebble, &[]).await;
    shared_certificate(&cluster, &pebble, &first).await;

    // The restarted authority has forgotten the account.
    pebble.start(90 * DAY_S, &[]).await;
    let last = shared_certificate(&cluster, &pebble, &[]).await;
    let is_healthy =
        |it: &Value| it["issued"] == true && it["failures"] == 0 && it["error"].is_null();
    status_where(&cluster, &owner, is_healthy).await;
    chatctl(&cluster, &["channel", "create", "kept"]);
    chatctl(&cluster, &["send", "#kept", "before the restore"]);
    let backup = cluster.dir().join("backup");
    back_up(&cluster, &backup);
    cluster.kill_all(&[1, 2, 3]);
    let restore = ["restore", backup.to_str().unwrap(), "--forget-sealed"];
    let mut restored = create(&pebble, pebble.address, &restore, 1, 1);
    let sealed_with = |file: &Path| Contents::of(file).unwrap().seal_keys.pop();
    assert!(sealed_with(&backup).is_some());
    assert_eq!(sealed_with(&restored.node_dir(1).join("data/backup")), None);
    restored.spawn_all().await;
    shared_certificate(&restored, &pebble, &last).await;
    assert!(chatctl(&restored, &["read", "#kept"]).contains("before the restore"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_has_not_caught_up_reports_no_error() {
    let pebble = Pebble::prepare().await;
    let mut cluster = create(&pebble, pebble.address, &["init"], 3, 1);
    cluster.spawn(1);
    let token = fs::read_to_string(cluster.node_dir(1).join("metrics.token")).unwrap();
    let (api, mut metrics) = (cluster.api(1).with_token(token.trim()), String::new());
    eventually("the node has an ACME status", async || {
        let Ok(response) = api.request("GET /metrics").send().await else { return false };
        metrics = response.text().await.unwrap();
        metrics.contains("\nholdfast_acme_enabled 1\n")
    })
    .await;
    assert!(metrics.contains("\nholdfast_acme_error 0\n"), "{metrics}");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_authority_that_is_down_or_refuses_is_reported_and_retried() {
    let mut pebble = Pebble::prepare().await;
    let mut cluster = create(&pebble, pebble.address, &["init"], 1, 1);
    cluster.spawn_all().await;
    let owner = cluster.owner().await;
    let status = status_where(&cluster, &owner, has_error("onnection refused")).await;
    assert_eq!(status["issued"], false);
    pebble.start(90 * DAY_S, &[SHARED_HOST_NAME]).await;
    status_where(&cluster, &owner, has_error("(rejectedIdentifier)")).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn doctor_explains_a_failed_validation_and_a_restart_keeps_the_back_off() {
    let mut pebble = Pebble::prepare().await;
    pebble.start(90 * DAY_S, &[]).await;
    // The cluster has no such node.
    pebble.resolve_to(2).await;
    let mut cluster = create(&pebble, pebble.address, &["init"], 1, 3_600);
    cluster.spawn_all().await;
    let owner = cluster.owner().await;
    let failed = status_where(&cluster, &owner, has_error("could not validate chat.test")).await;
    cluster.kill(1);
    pebble.resolve_to(1).await;
    cluster.spawn_all().await;
    // Long enough for several checks of the schedule.
    tokio::time::sleep(Duration::from_secs(2)).await;
    status_where(&cluster, &owner, |status| *status == failed).await;
    let report = chatctl(&cluster, &["doctor"]);
    for part in
        ["could not validate chat.test", "DNS record", failed["next_attempt"].as_str().unwrap()]
    {
        assert!(report.contains(part), "{part}: {report}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn retry_after_delays_the_next_attempt_by_up_to_a_week() {
    for (asked_s, expected_s) in [(DAY_S, DAY_S), (u64::MAX, 7 * DAY_S)] {
        let pebble = Pebble::prepare().await;
        let mut relay = Relay::start(&pebble).await;
        let mut cluster = create(&pebble, relay.address, &["init"], 1, 1);
        cluster.spawn_all().await;
        let earliest =
            engine::clock::utc::rfc3339(engine::clock::host_us() + (expected_s - 60) * 1_000_000);
        let refusal = (StatusCode::TOO_MANY_REQUESTS, [("retry-after", asked_s.to_string())]);
        timeout(WAIT_TIMEOUT, relay.requests.recv())
            .await
            .unwrap()
            .unwrap()
            .respond(refusal.into_response());
        let status = status_where(&cluster, &cluster.owner().await, has_error("429")).await;
        let latest =
            engine::clock::utc::rfc3339(engine::clock::host_us() + (expected_s + 60) * 1_000_000);
        assert!(
            (&*earliest..&*latest).contains(&status["next_attempt"].as_str().unwrap()),
            "{status}"
        );
    }
}
