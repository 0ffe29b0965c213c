//! Fan-out latency in one channel with many subscribers: from a message's acknowledgement to its last delivery.
//!
//! Uses a 3-node cluster as created by `node init`, including TLS. Subscribers are WebSockets spread over the
//! nodes, several per account, and each checks that `seq` has no gaps or duplicates. One account sends at a fixed
//! rate. Everything shares one machine, so subscribers parse only a frame's `seq`.

use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicU64, AtomicUsize, Ordering},
    },
    time::{Duration, Instant},
};

use anyhow::{Context as _, Result, ensure};
use benches::{
    Threshold, is_full_run, memory_bytes, millis, percentile, report_line, report_target,
};
use futures_util::{StreamExt as _, TryStreamExt as _, future::join_all, stream};
use harness::{
    cluster::{Cluster, PASSWORD},
    delivery::{BackgroundSender, Pace, SendTimes},
    workload::general,
};
use holdfast_client::Client;
use serde_json::json;
use tokio::{runtime, task::spawn_blocking, time::interval};
use tokio_tungstenite::tungstenite::Message as Frame;

use crate::kit::{
    build::Build,
    endpoint::{Endpoint, Socket, number_in},
    process::{allow_files, cpu_time},
    socket_baseline,
};

const NODES: usize = 3;
const TEXT_BYTES: usize = 256;
/// Number of sockets that connect concurrently.
const CONNECTS_AT_ONCE: usize = 32;
/// File descriptors that a process needs in addition to its sockets.
const SPARE_FILES: u64 = 256;
/// A message that is not delivered within this time after the last send counts as lost.
const TIMEOUT: Duration = Duration::from_secs(30);

/// The benchmark's parameters.
#[derive(Clone, Copy)]
struct Plan {
    subscribers: usize,
    /// The number of accounts that the subscribers belong to.
    accounts: usize,
    rate_per_s: usize,
    messages: usize,
}

/// Delivery statistics of all subscribers.
struct Deliveries {
    start: Instant,
    /// Indexed by `seq` - 1: the time of the last delivery, in nanoseconds since `start`.
    last_ns: Vec<AtomicU64>,
    deliveries: AtomicUsize,
    /// Frames with an unexpected `seq`.
    out_of_sequence: AtomicUsize,
}

/// The resource usage of a node's process.
#[derive(Clone, Copy, Default)]
struct Usage {
    anon_bytes: f64,
    cpu: Duration,
}

#[derive(clap::Args)]
pub(crate) struct Args {
    /// The number of connections [default: 1000]
    #[arg(long)]
    subscribers: Option<usize>,
    /// Messages per second [default: 50]
    #[arg(long)]
    rate: Option<usize>,
    /// The duration [default: 20]
    #[arg(long)]
    seconds: Option<usize>,
    /// The number of accounts that share the connections [default: 50]
    #[arg(long)]
    accounts: Option<usize>,
}

pub(crate) fn run(build: &Build, args: &Args) -> Result<()> {
    let plan = Plan::new(args);
    // Each subscriber needs one socket, and later both ends of a baseline socket.
    allow_files(3 * plan.subscribers as u64 + SPARE_FILES)?;
    // One thread for all subscribers, so that the nodes have the rest of the machine.
    let local = runtime::Builder::new_current_thread().enable_all().build()?;
    local.block_on(measure(build, plan))
}

async fn measure(build: &Build, plan: Plan) -> Result<()> {
    let cluster = Cluster::start(build.programs, NODES).await;
    let endpoint = Endpoint::of(&cluster)?;
    let owner = cluster.owner().await;
    owner.create_channel("general", false, None).await?;
    let tokens = tokens(&cluster, plan.accounts).await?;
    let before = usage(&cluster)?;
    // A sender may start one more message before it is stopped.
    let received = Arc::new(Deliveries::new(plan.messages + plan.rate_per_s));
    let sockets = connect_all(&endpoint, &tokens, plan.subscribers).await?;
    let listening: Vec<_> = sockets
        .into_iter()
        .map(|socket| tokio::spawn(listen(socket, Arc::clone(&received))))
        .collect();
    let idle = usage(&cluster)?;
    let started = Instant::now();
    // Use a separate thread, so that subscribers do not delay the sender.
    let sender = cluster.client_with(&[1], owner.token());
    let send_times = spawn_blocking(move || send_messages(&sender, plan)).await??;
    let plan = Plan { messages: send_times.len(), ..plan };
    wait_for(&received, plan).await;
    let elapsed = started.elapsed();
    let after = usage(&cluster)?;
    for task in &listening {
        task.abort();
    }
    report(plan, &received, &send_times, elapsed);
    report_nodes(plan, &before, &idle, &after, elapsed);
    report_writes(plan, &idle, &after)?;
    let missing = plan.subscribers * plan.messages - received.deliveries.load(Ordering::Relaxed);
    let out_of_sequence = received.out_of_sequence.load(Ordering::Relaxed);
    report_line(&format!("{missing} lost, {out_of_sequence} repeated or out of order"));
    ensure!(missing == 0 && out_of_sequence == 0, "messages were lost, repeated or reordered");
    Ok(())
}

impl Plan {
    fn new(args: &Args) -> Self {
        let full = is_full_run();
        let or = |given: Option<usize>, full_run, smoke| {
            given.unwrap_or(if full { full_run } else { smoke })
        };
        let subscribers = or(args.subscribers, 1_000, 6).max(1);
        let rate_per_s = or(args.rate, 50, 50).max(1);
        let seconds = or(args.seconds, 20, 0);
        let accounts = or(args.accounts, 50, 2).clamp(1, subscribers);
        let messages = (rate_per_s * seconds).max(10);
        Self { subscribers, accounts, rate_per_s, messages }
    }
}

/// Registers accounts that join the channel, and returns one session token for each. Several sockets share a token.
async fn tokens(cluster: &Cluster, count: usize) -> Result<Vec<String>> {
    let mut tokens = Vec::new();
    for number in 0..count {
        let mut ids = cluster.ids();
        ids.rotate_left(number % NODES);
        let client = cluster.client(&ids);
        client.register(&format!("user{number}"), PASSWORD, None).await?;
        client.join("general").await?;
        tokens.push(client.token().context("a registration gives a token")?);
    }
    Ok(tokens)
}

/// Opens a WebSocket that subscribes from now on.
async fn subscribe(endpoint: &Endpoint, node: usize, token: &str) -> Result<Socket> {
    Ok(endpoint.subscribe(node, "", &json!({"type": "hello", "token": token})).await?.0)
}

async fn connect_all(endpoint: &Endpoint, tokens: &[String], count: usize) -> Result<Vec<Socket>> {
    let sockets =
        (0..count).map(|number| subscribe(endpoint, number, &tokens[number % tokens.len()]));
    stream::iter(sockets).buffer_unordered(CONNECTS_AT_ONCE).try_collect().await
}

impl Deliveries {
    fn new(messages: usize) -> Self {
        let last_ns = std::iter::repeat_with(AtomicU64::default).take(messages).collect();
        let (deliveries, out_of_sequence) = <(AtomicUsize, AtomicUsize)>::default();
        Self { start: Instant::now(), last_ns, deliveries, out_of_sequence }
    }

    fn receive(&self, seq: usize) {
        let now_ns = u64::try_from(self.start.elapsed().as_nanos()).unwrap_or(u64::MAX);
        if let Some(last_ns) = seq.checked_sub(1).and_then(|index| self.last_ns.get(index)) {
            last_ns.fetch_max(now_ns, Ordering::Relaxed);
            self.deliveries.fetch_add(1, Ordering::Relaxed);
        }
    }
}

/// Receives frames until aborted or disconnected.
async fn listen(mut socket: Socket, received: Arc<Deliveries>) {
    let mut next = 1;
    while let Some(Ok(frame)) = socket.next().await {
        let Frame::Text(text) = frame else { continue };
        let Some(seq) = seq_of(&text) else { continue };
        if seq == next {
            next += 1;
            received.receive(seq);
        } else {
            received.out_of_sequence.fetch_add(1, Ordering::Relaxed);
        }
    }
}

/// Extracts `seq` without parsing the JSON. The key precedes the message body, so its first occurrence is never
/// user content.
fn seq_of(frame: &str) -> Option<usize> {
    number_in(frame.strip_prefix(r#"{"type":"message""#)?, r#""seq":"#)
}

/// Sends about the planned messages, and returns their times in the order of `seq`. Each sender starts one message per
/// second, evenly offset from the others, so a slow response does not lower the rate.
#[tokio::main(flavor = "current_thread")]
async fn send_messages(client: &Client, plan: Plan) -> Result<Vec<SendTimes>> {
    let second = Duration::from_secs(1);
    let pace = Pace { every: Some(second), bytes: TEXT_BYTES };
    let (mut ticks, mut senders) = (interval(second / u32::try_from(plan.rate_per_s)?), Vec::new());
    for _ in 0..plan.messages {
        ticks.tick().await;
        if senders.len() < plan.rate_per_s {
            senders.push(BackgroundSender::paced(client.clone(), general(), "load", pace));
        }
    }
    let mut by_seq = BTreeMap::new();
    for sent in join_all(senders.into_iter().map(BackgroundSender::finish)).await {
        by_seq.extend(sent.acknowledged.iter().map(|message| message.seq).zip(sent.times));
    }
    Ok(by_seq.into_values().collect())
}

async fn wait_for(received: &Deliveries, plan: Plan) {
    let deadline = Instant::now() + TIMEOUT;
    let mut pause = interval(Duration::from_millis(10));
    while received.deliveries.load(Ordering::Relaxed) < plan.subscribers * plan.messages
        && Instant::now() < deadline
    {
        pause.tick().await;
    }
}

fn report(plan: Plan, received: &Deliveries, send_times: &[SendTimes], elapsed: Duration) {
    let last = |index: usize| {
        received.start + Duration::from_nanos(received.last_ns[index].load(Ordering::Relaxed))
    };
    let since = |begin: fn(&SendTimes) -> Instant| -> Vec<f64> {
        let ends = send_times.iter().enumerate();
        ends.map(|(index, times)| millis(last(index).saturating_duration_since(begin(times))))
            .collect()
    };
    let acknowledged: Vec<f64> = send_times
        .iter()
        .map(|times| millis(times.acknowledged.duration_since(times.sent)))
        .collect();
    report_line(&format!(
        "{} subscribers ({} accounts) on {NODES} nodes, {} messages of {TEXT_BYTES} bytes at {}/s, \
         {:.0} deliveries/s",
        plan.subscribers,
        plan.accounts,
        plan.messages,
        plan.rate_per_s,
        received.deliveries.load(Ordering::Relaxed) as f64 / elapsed.as_secs_f64(),
    ));
    report_line("from .. to                       p50 ms   p99 ms   max ms");
    for (name, samples) in [
        ("acknowledgement .. last delivery", since(|times| times.acknowledged)),
        ("send .. last delivery           ", since(|times| times.sent)),
        ("send .. acknowledgement         ", acknowledged),
    ] {
        let [p50, p99, max] = [500, 990, 1_000].map(|per_mille| percentile(&samples, per_mille));
        report_line(&format!("{name} {p50:>6.1} {p99:>8.1} {max:>8.1}"));
    }
}

fn report_nodes(plan: Plan, before: &[Usage], idle: &[Usage], after: &[Usage], elapsed: Duration) {
    let total = |usage: &[Usage]| usage.iter().map(|usage| usage.anon_bytes).sum::<f64>();
    let per_subscriber = |usage: &[Usage]| {
        (total(usage) - total(before)).max(0.0) / 1_024.0 / plan.subscribers as f64
    };
    report_line(&format!(
        "memory per subscriber: {:.0} KiB connected, {:.0} KiB after the run",
        per_subscriber(idle),
        per_subscriber(after),
    ));
    let cpu: Vec<String> = idle
        .iter()
        .zip(after)
        .map(|(idle, after)| {
            let seconds = after.cpu.saturating_sub(idle.cpu).as_secs_f64();
            format!("{:.0}%", 100.0 * seconds / elapsed.as_secs_f64())
        })
        .collect();
    report_line(&format!("CPU of the nodes, of one core: {}", cpu.join(" ")));
}

/// Compares the CPU time of a delivery with that of a plaintext write of the same size. Unlike that write, a delivery
/// also wakes a task and a reader, encrypts, and has its share of the replication.
fn report_writes(plan: Plan, idle: &[Usage], after: &[Usage]) -> Result<()> {
    let cpu: Duration =
        idle.iter().zip(after).map(|(idle, after)| after.cpu.saturating_sub(idle.cpu)).sum();
    let deliveries = (plan.subscribers * plan.messages) as f64;
    let each_us = cpu.as_secs_f64() * 1e6 / deliveries;
    // A frame is about twice the size of its text, because it also has the author, the time and ids.
    let plain_us = socket_baseline::write_us(plan.subscribers, 2 * TEXT_BYTES)?;
    let more = format!("{each_us:.1} us against {plain_us:.1} us");
    report_target(
        "CPU time per delivery / plain write",
        each_us / plain_us,
        Threshold::AtMost(3.0),
        &more,
    );
    Ok(())
}

/// Samples every node's resource usage. Memory counts anonymous pages only, since the log's pages belong to the
/// page cache.
fn usage(cluster: &Cluster) -> Result<Vec<Usage>> {
    cluster.ids().into_iter().map(|id| usage_of(cluster.pid(id))).collect()
}

fn usage_of(pid: u32) -> Result<Usage> {
    let anon_bytes = memory_bytes(&pid.to_string(), "RssAnon")?;
    Ok(Usage { anon_bytes, cpu: cpu_time(pid)? })
}
