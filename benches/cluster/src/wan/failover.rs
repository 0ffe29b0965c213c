//! The time from a leader going silent until each of the other nodes acknowledges a write, beside etcd.

use std::{
    net::SocketAddr,
    time::{Duration, Instant},
};

use anyhow::{Result, ensure};
use benches::{Threshold::AtMost, median, millis, percentile, report_target};
use harness::{
    cluster::{Cluster, WAIT_TIMEOUT},
    failover::FailoverTest,
    relay::Conditions,
};
use rustix::process::Signal;
use tokio::{
    task::{JoinSet, block_in_place},
    time::{interval, sleep},
};

use crate::kit::{build::Build, etcd::Etcd};

/// etcd drops a write that was forwarded to a dead leader, so its client starts another one this often.
const PUT_INTERVAL: Duration = Duration::from_millis(20);
/// The pause in which a cluster becomes idle again.
const SETTLE_TIME: Duration = Duration::from_secs(1);

pub(super) async fn compare(
    build: &Build,
    rtt_ms: u64,
    ratio_max: f64,
    rounds: usize,
) -> Result<()> {
    let conditions = Conditions::new(rtt_ms, 0);
    let etcd = tokio::spawn(etcd(block_in_place(|| Etcd::start(Some(conditions)))?, rounds));
    let (ours, theirs) = (holdfast(build, conditions, rounds).await, etcd.await??);
    for (name, per_mille, target) in [("p50", 500, ratio_max), ("worst", 1_000, 2.0)] {
        let (own, other) = (percentile(&ours, per_mille), percentile(&theirs, per_mille));
        let detail =
            format!("of etcd's median; {own:.0} ms, etcd {other:.0} ms, in {rounds} failovers");
        report_target(
            &format!("failover {rtt_ms} ms, {name}"),
            own / median(&theirs),
            AtMost(target),
            &detail,
        );
    }
    Ok(())
}

async fn holdfast(build: &Build, conditions: Conditions, rounds: usize) -> Vec<f64> {
    let mut cluster = Cluster::init(build.programs, 3);
    let _relay = cluster.relay_peers(conditions);
    cluster.spawn_all().await;
    let (mut test, mut waits) = (FailoverTest::of(cluster).await, Vec::new());
    for _ in 0..rounds {
        test.wait_until_all_vote().await;
        sleep(SETTLE_TIME).await;
        // Peers are not notified when a UDP socket closes.
        let leader = test.leader().await;
        let others = test.kill(&[leader]).await.into_iter().filter(|wait| wait.node != leader);
        waits.extend(others.map(|wait| millis(wait.span)));
        test.restart_nodes(&[leader]).await;
    }
    test.check().await;
    waits
}

async fn etcd(mut etcd: Etcd, rounds: usize) -> Result<Vec<f64>> {
    drop(tls_common::crypto_provider().install_default());
    let (http, mut waits) = (reqwest::Client::builder().no_proxy().build()?, Vec::new());
    for _ in 0..rounds {
        first_put(&http, etcd.nodes[0]).await?;
        sleep(SETTLE_TIME).await;
        block_in_place(|| etcd.find_leader())?;
        // A killed process would reset its TCP connections.
        etcd.servers[0].signal(Signal::STOP)?;
        let (one, other) =
            tokio::try_join!(first_put(&http, etcd.nodes[1]), first_put(&http, etcd.nodes[2]))?;
        waits.extend([one, other]);
        etcd.servers[0].signal(Signal::CONT)?;
    }
    Ok(waits)
}

/// Returns the milliseconds until this member acknowledges a write.
async fn first_put(http: &reqwest::Client, node: SocketAddr) -> Result<f64> {
    let (started, mut puts, mut ticks) = (Instant::now(), JoinSet::new(), interval(PUT_INTERVAL));
    loop {
        tokio::select! {
            _ = ticks.tick() => {
                ensure!(started.elapsed() < WAIT_TIMEOUT, "etcd does not recover");
                puts.spawn(http.post(format!("http://{node}/v3/kv/put")).body(r#"{"key":"aw=="}"#).send());
            }
            Some(put) = puts.join_next() => {
                if put?.is_ok_and(|response| response.status().is_success()) {
                    return Ok(millis(started.elapsed()));
                }
            }
        }
    }
}
