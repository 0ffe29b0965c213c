//! Off-site backups of one node with a store of files: their effect on sends over a shared uplink, their memory, and the
//! size of a later round. The disk needs twice the size of the store free, and once more for the local backup.

mod shipping;

use std::{
    fs,
    net::SocketAddr,
    process::Stdio,
    sync::{Arc, Mutex, PoisonError},
    time::Duration,
};

use anyhow::{Context as _, Result, ensure};
use benches::{Threshold, is_full_run, memory_bytes, percentile, report_target};
use harness::{
    cluster::Cluster,
    delivery::{BackgroundSender, Pace},
    s3::{CREDENTIALS, S3},
    uploader::{Uploader, random_bytes},
    workload::{general, set_up_channel, to_general},
};
use holdfast_client::{Client, Options};
use reqwest::{Method, StatusCode};
use serde_json::{Value, json};
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::{
        TcpListener, TcpStream,
        tcp::{OwnedReadHalf, OwnedWriteHalf},
    },
    process::{Child, Command},
    sync::mpsc,
    time::{Instant, sleep, sleep_until},
};

use crate::kit::build::Build;

const MIB: usize = 1 << 20;
const UPLINK_BITS_PER_S: f64 = 10e6;
/// The delay in each direction, and the length of the queue in front of the uplink.
const DELAY: Duration = Duration::from_millis(10);
const QUEUE: Duration = Duration::from_millis(200);
const PACKET_BYTES: usize = 1_448;
const SAMPLE_INTERVAL: Duration = Duration::from_millis(20);

#[derive(clap::Args)]
pub(crate) struct Args {
    /// The size of the store
    #[arg(default_value_t = 2_048)]
    mib: usize,
}

#[tokio::main]
pub(crate) async fn run(build: &Build, args: &Args) -> Result<()> {
    shipping::through_a_failover(build).await?;
    let (mut cluster, s3) = (Cluster::start(build.programs, 1).await, S3::start(1_000));
    let owner = set_up_channel(&cluster).await;
    fs::write(cluster.dir().join("credentials"), CREDENTIALS)?;
    let uploader = Uploader::new(&cluster, &[1], &owner.token().context("a token")?);
    let limits = json!({"file_bytes": 100 * MIB, "all_bytes": 50_u64 << 30});
    uploader
        .request_with_retry(Method::PATCH, "/v1/admin/files", StatusCode::OK, |it| it.json(&limits))
        .await;
    let all = if is_full_run() { args.mib * MIB } else { MIB / 4 };
    for at in (0..all).step_by(64 * MIB) {
        let id = uploader.send(&random_bytes(&at.to_string(), (all - at).min(64 * MIB))).await;
        uploader.post("#general", "", &[&id]).await;
    }
    over_an_uplink(build, &cluster, &s3, &owner).await?;

    let plain = fs::read_to_string(cluster.node_dir(1).join("node.toml"))?;
    fs::create_dir(cluster.dir().join("backups"))?;
    restart(&mut cluster, &format!("{plain}\n[backup]\ndir = '../backups'\nincremental = true\n"))
        .await?;
    let local =
        peak_mb(&cluster, || Ok(cluster.log(1).contains("scheduled backup completed"))).await?;
    restart(&mut cluster, &plain).await?;
    let mut on = offsite(
        build,
        &cluster,
        &["on", &s3.url("fast"), "--rate", "10Gbit", "--key-file", "fast.key"],
    )?;
    let remote = peak_mb(&cluster, || Ok(on.try_wait()?.is_some())).await?;
    ensure!(on.wait().await?.success(), "the first backup has failed: {}", cluster.log(1));
    let more = format!("{remote:.0} at most, and {local:.0} in a local backup");
    report_target("memory above local, MB", remote - local, Threshold::AtMost(200.0), &more);

    for number in 0..if is_full_run() { 1_000 } else { 10 } {
        owner.send(&to_general(&format!("{number} {}", "word ".repeat(20)))).await?;
    }
    // With a rate, the command does not measure the speed, which would upload 39 MB.
    let before = s3.received_bytes();
    ensure!(
        offsite(build, &cluster, &["on", "--rate", "10Gbit"])?.wait().await?.success(),
        "the second backup has failed"
    );
    let newest =
        s3.keys().into_iter().rfind(|it| it.starts_with("fast/") && it.contains("/index/"));
    let index: Value =
        serde_json::from_slice(&fs::read(s3.dir().join(newest.context("an index")?))?)?;
    let sizes = |list: &str, at: &str| {
        let items = index["index"][list].as_array().into_iter().flatten();
        Vec::from_iter(items.filter_map(|it| it.pointer(at)?.as_f64()))
    };
    let state: f64 = sizes("point", "/bytes").iter().sum();
    let limit =
        (state + 2.0 * sizes("pieces", "/object/bytes").into_iter().fold(0.0, f64::max)) / 1e6;
    let more = format!("the limit is the state of {:.2} and two pieces", state / 1e6);
    report_target(
        "later round, MB",
        (s3.received_bytes() - before) as f64 / 1e6,
        Threshold::AtMost(limit),
        &more,
    );
    shipping::replay(build, &cluster, &s3, &owner).await
}

/// Alternates between sends alone, and sends during a first upload at the rate that `offsite on` chooses.
async fn over_an_uplink(build: &Build, cluster: &Cluster, s3: &S3, owner: &Client) -> Result<()> {
    let uplink = Uplink(Arc::new(Mutex::new(Instant::now())));
    let bucket = uplink.connect(s3.address, true).await?;
    let node =
        uplink.connect(cluster.url(1).trim_start_matches("https://").parse()?, false).await?;
    let options = Options::new(vec![format!("https://{node}").parse()?]);
    let sender = Client::new(Options { ca: Some(cluster.ca()), token: owner.token(), ..options })?;
    let (rounds, span) =
        if is_full_run() { (3, Duration::from_secs(15)) } else { (1, Duration::ZERO) };
    let mut waits = [Vec::new(), Vec::new()];
    for round in 0..rounds {
        for (is_uploading, waits) in [false, true].into_iter().zip(&mut waits) {
            if is_uploading {
                let (url, key) =
                    (format!("http://{bucket}/bucket/slow{round}"), format!("{round}.key"));
                let mut on = offsite(build, cluster, &["on", &url, "--key-file", &key])?;
                while !s3
                    .keys()
                    .iter()
                    .any(|it| it.starts_with(&format!("slow{round}/")) && it.contains("/data/"))
                {
                    ensure!(
                        on.try_wait()?.is_none_or(|it| it.success()),
                        "`offsite on` has failed"
                    );
                    sleep(SAMPLE_INTERVAL).await;
                }
            }
            let sends = BackgroundSender::paced(
                sender.clone(),
                general(),
                "hello",
                Pace::every(Duration::from_millis(30)),
            );
            sends.wait_for_acks(1).await;
            sleep(span).await;
            waits.extend(sends.finish().await.latencies_ms());
        }
        ensure!(
            offsite(build, cluster, &["off"])?.wait().await?.success(),
            "`offsite off` has failed"
        );
    }
    let [without, with] = waits.map(|waits| percentile(&waits, 990));
    let more = format!("{with:.1} ms during the first upload, and {without:.1} ms without");
    report_target("send p99, relative", with / without, Threshold::AtMost(1.5), &more);
    Ok(())
}

fn offsite(build: &Build, cluster: &Cluster, arguments: &[&str]) -> Result<Child> {
    let mut command = Command::new(build.programs.node);
    command
        .arg("offsite")
        .args(arguments)
        .arg("--dir")
        .arg(cluster.node_dir(1))
        .current_dir(cluster.dir());
    if arguments[0] == "on" {
        command.args(["--credentials-file", "credentials"]);
    }
    Ok(command
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .kill_on_drop(true)
        .spawn()?)
}

/// Each measurement of memory begins with a new process.
async fn restart(cluster: &mut Cluster, config: &str) -> Result<()> {
    cluster.terminate(1).await;
    fs::write(cluster.node_dir(1).join("node.toml"), config)?;
    cluster.spawn_all().await;
    Ok(())
}

async fn peak_mb(cluster: &Cluster, mut is_done: impl FnMut() -> Result<bool>) -> Result<f64> {
    let (mut peak, deadline) = (0.0, Instant::now() + Duration::from_hours(1));
    loop {
        peak = f64::max(peak, memory_bytes(&cluster.pid(1).to_string(), "RssAnon")? / 1e6);
        if is_done()? {
            return Ok(peak);
        }
        ensure!(Instant::now() < deadline, "the backup does not end: {}", cluster.log(1));
        sleep(SAMPLE_INTERVAL).await;
    }
}

/// The node's uplink, which all of its connections share in order. It holds the time until which it is busy.
#[derive(Clone)]
struct Uplink(Arc<Mutex<Instant>>);

impl Uplink {
    /// Returns an address that leads to `target`. The node is the client of those connections, or else their server.
    async fn connect(&self, target: SocketAddr, is_node_client: bool) -> Result<SocketAddr> {
        let (listener, uplink) = (TcpListener::bind("127.0.0.1:0").await?, self.clone());
        let address = listener.local_addr()?;
        tokio::spawn(async move {
            while let Ok((client, _)) = listener.accept().await
                && let Ok(server) = TcpStream::connect(target).await
            {
                drop([&client, &server].map(|it| it.set_nodelay(true)));
                let ((from_client, to_client), (from_server, to_server)) =
                    (client.into_split(), server.into_split());
                tokio::spawn(carry(from_client, to_server, is_node_client.then(|| uplink.clone())));
                tokio::spawn(carry(
                    from_server,
                    to_client,
                    (!is_node_client).then(|| uplink.clone()),
                ));
            }
        });
        Ok(address)
    }

    /// Queues a packet, and returns when it will have left.
    fn send(&self, bytes: usize) -> Instant {
        let mut busy_until = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        *busy_until = Instant::now().max(*busy_until)
            + Duration::from_secs_f64(8.0 * bytes as f64 / UPLINK_BITS_PER_S);
        *busy_until
    }
}

async fn carry(mut from: OwnedReadHalf, mut to: OwnedWriteHalf, uplink: Option<Uplink>) {
    let (packets, mut in_flight) = mpsc::channel::<(Instant, Vec<u8>)>(4_096);
    tokio::spawn(async move {
        while let Some((arrival, packet)) = in_flight.recv().await {
            if arrival > Instant::now() {
                sleep_until(arrival).await;
            }
            to.write_all(&packet).await?;
        }
        std::io::Result::Ok(())
    });
    let mut packet = [0; PACKET_BYTES];
    while let Ok(length @ 1..) = from.read(&mut packet).await {
        let sent = uplink.as_ref().map_or_else(Instant::now, |it| it.send(length));
        if packets.send((sent + DELAY, packet[..length].to_vec())).await.is_err() {
            return;
        }
        // TCP fills the queue before it slows down.
        if sent > Instant::now() + QUEUE {
            sleep_until(sent - QUEUE).await;
        }
    }
}
