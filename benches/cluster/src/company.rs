//! A company's day: 10,000 browsers behind one address, on three nodes with TLS and default settings.
//!
//! All accounts are in one channel, and in 450 channels of 10 members, 45 of 100 and 5 of 1,000. The phases are:
//! 1. Idle: the pages are open, answer pings and renew their tokens.
//! 2. Steady: 50 messages per second in random ordinary channels, with typing, read markers, reactions and presence.
//!    This load continues to the end.
//! 3. Announcement: an `@all` message that everybody opens and marks as read, and a tenth react to.
//! 4. Failover: the leader is killed, and its browsers resume on the other nodes.
//!
//! The browsers behave like the page of the build that is measured.
//!
//! Every browser checks that it receives each message of its channels once and in order.

mod api;
mod browser;
pub(crate) mod days;
pub(crate) mod scheduled;
mod staff;
mod tally;

use std::{
    ops::Range,
    process,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::{Duration, SystemTime, UNIX_EPOCH},
};

use anyhow::{Context as _, Result, ensure};
use benches::{
    Threshold::AtMost, filled_log::Random, is_full_run, memory_bytes, percentile, report_line,
    report_target,
};
use browser::Browser;
use chat::RequestId;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use harness::cluster::Cluster;
use holdfast_client::Client;
use rustix::process::{Pid, Signal, kill_process};
use staff::{EVERYBODY, FULL_SIZE, Staff, TEXT};
use tally::Tally;
use tokio::time::{Instant, interval, sleep, sleep_until};

use crate::kit::{
    build::Build,
    endpoint::{Endpoint, number_in},
    process::{allow_files, cpu_time},
};

const NODES: usize = 3;
const MESSAGE_INTERVAL: Duration = Duration::from_millis(20);
/// One in this many accounts reacts to the announcement.
const REACTS_TO_ANNOUNCEMENT: usize = 10;
/// The mean time after which a user becomes idle or returns, in messages: 10 minutes.
const PRESENCE_CHANGE_EVERY: usize = 30_000;
/// Browsers that connect concurrently at the start.
const CONNECTS_AT_ONCE: usize = 32;
/// File descriptors that the generator needs in addition to its lasting connections.
const SPARE_FILES: usize = 400;
/// The resolution of the pages' timers.
const TICK: Duration = Duration::from_millis(100);
const POLL_INTERVAL: Duration = Duration::from_millis(10);
/// The longest wait for the end of a phase.
const TIMEOUT: Duration = Duration::from_secs(35);

/// The durations of the run.
#[derive(Clone, Copy)]
struct Plan {
    /// The length of the idle phase, and of the steady phase. It spans the longest interval between heartbeats.
    phase: Duration,
    /// The time that it takes to write a message.
    typing: Duration,
    /// The time within which everybody reads the announcement.
    reading: Duration,
}

/// The state that all browsers share.
struct Company {
    plan: Plan,
    staff: Staff,
    endpoint: Endpoint,
    /// Whether the browsers opt in to coalesced events.
    coalesce: bool,
    /// Whether the browsers reload what they show after a reconnect.
    reload: bool,
    /// The number of idle HTTP connections for which the generator has file descriptors.
    http_connections_kept: usize,
    random: Mutex<Random>,
    tally: Mutex<Tally>,
}

/// A running cluster with the company's browsers connected.
struct Office {
    cluster: Cluster,
    owner: Client,
    company: Arc<Company>,
    browsers: Arc<[Arc<Browser>]>,
}

/// The counters at the start or end of a phase.
struct Sample {
    at: Instant,
    nodes_cpu: Duration,
    generator_cpu: Duration,
    frames: usize,
    requests: usize,
}

#[derive(clap::Args)]
pub(crate) struct Args {
    /// The number of browsers [default: 10000]
    #[arg(long)]
    accounts: Option<usize>,
    /// Do not request coalesced events
    #[arg(long)]
    no_coalesce: bool,
    /// Reload the list and the open channel after the failover, instead of only resuming
    #[arg(long)]
    reload: bool,
    /// Turn push on, and give everybody 20 keywords and 10 scheduled messages.
    #[arg(long)]
    keywords: bool,
    /// Make a tenth of the accounts guests. They stay in their channels.
    #[arg(long)]
    guests: bool,
}

/// One thread generates the load, so that the nodes have the rest of the machine.
#[tokio::main(flavor = "current_thread")]
pub(crate) async fn run(build: &Build, args: &Args) -> Result<()> {
    let office = Office::open(build, args).await?;
    let Office { company, browsers, .. } = &office;
    let plan = company.plan;
    tokio::spawn(run_timers(Arc::clone(browsers)));
    // The pages' first presence frames and first heartbeat are not part of idling.
    sleep(plan.reading).await;
    let commit = office.commit_index().await?;
    let (_, idle_cpu) = office.phase("idle", sleep(plan.phase)).await?;
    let idle_entries = office.commit_index().await? - commit;

    let chatter = tokio::spawn(chatter(Arc::clone(company), Arc::clone(browsers)));
    sleep(plan.typing).await;
    let (steady, steady_cpu) = office.phase("steady", sleep(plan.phase)).await?;
    let (announcement, _) = office.phase("announcement", office.announce()).await?;

    let leader = office.cluster.leader(&office.owner).await;
    let mut peak_bytes = office.peak_memory(office.cluster.ids())?;
    let (failover, _) = office.phase("failover", office.kill(leader)).await?;
    chatter.abort();
    sleep(plan.typing).await;
    company.wait_until(|tally| tally.missing_deliveries() == 0).await;
    let survivors = office.cluster.ids().into_iter().filter(|id| *id != leader);
    peak_bytes = peak_bytes.max(office.peak_memory(survivors)?);

    let tally = company.tally();
    report_latency("steady p99, ms", &tally.latencies(&steady), 50.0);
    report_latency("announcement p99, ms", &tally.latencies(&announcement), 250.0);
    let frames = tally.reaction_frames_max as f64;
    report_target("frames for the reactions", frames, AtMost(20.0), "the most of any client");
    let caught_up = tally.caught_up.filter(|_| tally.reloading == 0).unwrap_or(failover.end);
    let more = format!("{} reconnects, {} resyncs", tally.disconnects, tally.resyncs);
    let seconds = (caught_up - failover.start).as_secs_f64();
    report_target("caught up after kill -9, s", seconds, AtMost(5.0), &more);
    let more = format!("peak RSS, with {} HTTP connections", tally.http_connections_max);
    // The peak follows the failover, when each survivor has half of all connections and their new handshakes.
    report_target("memory per node, MB", peak_bytes / 1e6, AtMost(250.0), &more);
    report_target("idle CPU, % of a core", idle_cpu, AtMost(10.0), "all nodes");
    // A fifth of a core per node. The figure depends on the machine, so compare builds with `--node`.
    report_target("steady CPU, % of a core", steady_cpu, AtMost(60.0), "all nodes");
    report_target("log entries while idle", idle_entries as f64, AtMost(0.0), "");
    check(&tally, browsers.len())
}

impl Office {
    async fn open(build: &Build, args: &Args) -> Result<Self> {
        let (accounts, divisor) = if is_full_run() { (FULL_SIZE, 1) } else { (20, 100) };
        let mut staff = Staff::new(args.accounts.unwrap_or(accounts).max(NODES));
        let scaled = |seconds| Duration::from_secs(seconds) / divisor;
        let plan = Plan { phase: scaled(30), typing: scaled(4), reading: scaled(10) };
        let files = usize::try_from(allow_files((2 * staff.accounts + SPARE_FILES) as u64)?)?;
        let http_connections_kept =
            files.checked_sub(staff.accounts + SPARE_FILES).context("`ulimit -Hn` is too low")?;

        // With the default delay, most messages would be matched only after their phase.
        let config = if args.keywords { "[push]\ndelay = '4s'\n" } else { "" };
        let mut cluster = Cluster::start_with(build.programs, NODES, config).await;
        let owner = cluster.owner().await;
        cluster.converged(&owner).await;
        if args.keywords {
            let request = cluster.http().patch(format!("{}/v1/admin/settings", cluster.url(1)));
            request
                .bearer_auth(owner.token().context("the owner is signed in")?)
                .json(&serde_json::json!({"push": true}))
                .send()
                .await?
                .error_for_status()?;
        }
        if args.guests {
            let sessions = cluster.http().get(format!("{}/v1/me/sessions", cluster.url(1)));
            let sessions = sessions.bearer_auth(owner.token().context("the owner is signed in")?);
            // An account has the id of its first session.
            let id = number_in(&sessions.send().await?.text().await?, r#""id":""#);
            staff.guests_by = Some(id.context("the owner has a session")? as u64);
        }
        let actions = if args.keywords { staff::keywords_and_schedules } else { |_, _| Vec::new() };
        staff.install(&mut cluster, actions).await?;
        cluster.converged(&owner).await;
        if args.guests {
            let me = cluster.http().get(format!("{}/v1/me", cluster.url(1)));
            let me = me.bearer_auth(staff::token(9)).send().await?.text().await?;
            ensure!(me.contains(r#""role":"guest""#), "the account is not a guest: {me}");
        }

        let company = Arc::new(Company {
            plan,
            endpoint: Endpoint::of(&cluster)?,
            coalesce: !args.no_coalesce,
            reload: args.reload,
            http_connections_kept,
            random: Mutex::default(),
            tally: Mutex::new(Tally::new(staff.channels.len())),
            staff,
        });
        let memberships = company.staff.memberships();
        let browser = |(number, channels): (_, &Vec<_>)| Browser::new(&company, number, channels);
        let browsers: Arc<[_]> = memberships.iter().enumerate().map(browser).collect();
        let connect = async |browser: &Arc<Browser>| {
            let connection = browser.connect().await?;

            tokio::spawn(Arc::clone(browser).run(connection));
            browser.sign_in().await;
            anyhow::Ok(())
        };
        let connects = stream::iter(browsers.iter()).map(connect);
        connects.buffer_unordered(CONNECTS_AT_ONCE).try_collect::<()>().await?;
        let (accounts, channels) = (browsers.len(), company.staff.channels.len());
        report_line(&format!("{accounts} browsers in {channels} channels on {NODES} nodes"));
        report_line(
            "phase         seconds  nodes' CPU  generator's CPU    frames  requests  term  node MB",
        );
        Ok(Self { cluster, owner, company, browsers })
    }

    /// Runs and reports a phase. Returns its period and the nodes' CPU use, in percent of one core.
    async fn phase(
        &self,
        name: &str,
        run: impl Future<Output = ()>,
    ) -> Result<(Range<Instant>, f64)> {
        let start = self.sample()?;
        run.await;
        let end = self.sample()?;
        let seconds = (end.at - start.at).as_secs_f64();
        let percent = |cpu: Duration| 100.0 * cpu.as_secs_f64() / seconds;
        let nodes = percent(end.nodes_cpu.saturating_sub(start.nodes_cpu));
        let generator = percent(end.generator_cpu.saturating_sub(start.generator_cpu));
        let (frames, requests) = (end.frames - start.frames, end.requests - start.requests);
        let term = self.company.tally().term;
        // A killed node has no memory.
        let resident = |id| memory_bytes(&self.cluster.pid(id).to_string(), "VmRSS").ok();
        let megabytes =
            self.cluster.ids().into_iter().filter_map(resident).fold(0.0, f64::max) / 1e6;
        report_line(&format!(
            "{name:<13} {seconds:>7.1} {nodes:>9.1} % {generator:>14.1} % {frames:>9} {requests:>9} {term:>5} \
             {megabytes:>8.0}"
        ));
        Ok((start.at..end.at, nodes))
    }

    async fn commit_index(&self) -> Result<u64> {
        Ok(self
            .owner
            .cluster()
            .await?
            .nodes
            .iter()
            .filter_map(|node| node.commit)
            .max()
            .unwrap_or(0))
    }

    fn sample(&self) -> Result<Sample> {
        let nodes = self.cluster.ids().into_iter().map(|id| cpu_time(self.cluster.pid(id)));
        let (nodes_cpu, generator_cpu) = (nodes.sum::<Result<_>>()?, cpu_time(process::id())?);
        let Tally { frames, requests, .. } = *self.company.tally();
        Ok(Sample { at: Instant::now(), nodes_cpu, generator_cpu, frames, requests })
    }

    /// Returns the highest peak of resident memory among these nodes.
    fn peak_memory(&self, nodes: impl IntoIterator<Item = u64>) -> Result<f64> {
        let peak = |id| memory_bytes(&self.cluster.pid(id).to_string(), "VmHWM");
        nodes.into_iter().try_fold(0.0, |most, id| Ok(peak(id)?.max(most)))
    }

    /// Sends the announcement, and waits until everybody has read it and has all its reactions.
    async fn announce(&self) {
        self.browsers[0].send(EVERYBODY, &format!("@all {TEXT}"), Instant::now());
        let all = self.browsers.len();
        self.company.wait_until(|it| it.readers == all && it.with_all_reactions == all).await;
    }

    /// Kills a node, and waits until its browsers have reconnected and caught up.
    async fn kill(&self, id: u64) {
        let on_node = |browser: &&Arc<Browser>| browser.page().node as u64 + 1 == id;
        let disconnects = self.browsers.iter().filter(on_node).count();
        // `Cluster::kill` would block the generator until the process has closed all its sockets.
        let pid = Pid::from_raw(self.cluster.pid(id).cast_signed());
        if pid.is_none_or(|pid| kill_process(pid, Signal::KILL).is_err()) {
            self.company.tally().fail(format!("cannot kill node {id}"));
        }
        let all = self.browsers.len();
        let is_over =
            |it: &Tally| it.disconnects >= disconnects && it.connected == all && it.reloading == 0;
        self.company.wait_until(is_over).await;
    }
}

impl Company {
    fn tally(&self) -> MutexGuard<'_, Tally> {
        self.tally.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns a pseudorandom number below `bound`.
    fn random(&self, bound: usize) -> usize {
        let number = self.random.lock().unwrap_or_else(PoisonError::into_inner).below(bound as u64);
        usize::try_from(number).unwrap_or_default()
    }

    fn random_delay(&self, longest: Duration) -> Duration {
        longest.mul_f64(self.random(1_000_000) as f64 / 1e6)
    }

    fn request_id(&self) -> String {
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        let now_ms = u64::try_from(now.as_millis()).unwrap_or_default();
        RequestId::new(now_ms, self.random(usize::MAX) as u128).to_string()
    }

    /// Waits for a condition, for at most [`TIMEOUT`]. [`check`] reports what did not happen.
    async fn wait_until(&self, condition: impl Fn(&Tally) -> bool) {
        let deadline = Instant::now() + TIMEOUT;
        while !condition(&self.tally()) && Instant::now() < deadline {
            sleep(POLL_INTERVAL).await;
        }
    }
}

async fn run_timers(browsers: Arc<[Arc<Browser>]>) {
    let mut ticks = interval(TICK);
    loop {
        let now = ticks.tick().await;
        for browser in browsers.iter() {
            browser.tick(now);
        }
    }
}

/// Starts a message at a fixed rate: a random member of a random ordinary channel opens it, types and sends.
async fn chatter(company: Arc<Company>, browsers: Arc<[Arc<Browser>]>) {
    let (mut ticks, typing) = (interval(MESSAGE_INTERVAL), company.plan.typing);
    // The browsers draw their numbers in a varying order. With its own, every run sends to the same channels.
    let mut numbers = Random::default();
    let mut random =
        |bound: usize| usize::try_from(numbers.below(bound as u64)).unwrap_or_default();
    loop {
        let started = ticks.tick().await;
        let channel = 1 + random(company.staff.channels.len() - 1);
        let members = &company.staff.channels[channel];
        let author = &browsers[members[random(members.len())]];
        author.after(Duration::ZERO, async move |author| author.open(channel).await);
        author.after(Duration::ZERO, async move |author| {
            // The web client reports typing every 3.2 s.
            for offset in [Duration::ZERO, typing * 4 / 5] {
                sleep_until(started + offset).await;
                author.type_in(channel);
            }
            sleep_until(started + typing).await;
            author.send(channel, TEXT, started + typing);
        });
        if let Some(browser) = browsers.get(random(PRESENCE_CHANGE_EVERY)) {
            browser.toggle_idle();
        }
    }
}

fn report_latency(name: &str, samples: &[f64], target_ms: f64) {
    let [p50, p99, max] = [500, 990, 1_000].map(|per_mille| percentile(samples, per_mille));
    let more =
        format!("send to last delivery; p50 {p50:.1}, max {max:.1}, {} messages", samples.len());
    report_target(name, p99, AtMost(target_ms), &more);
}

/// Reports the retries, and fails if anything was lost, repeated or refused.
fn check(tally: &Tally, browsers: usize) -> Result<()> {
    for message in tally.messages.iter().filter(|message| message.channel == EVERYBODY) {
        report_line(&format!(
            "the announcement reached everybody in {:.0} ms",
            message.latency_ms()
        ));
    }
    for (cause, count) in &tally.retries {
        report_line(&format!("{count:>6} retried: {cause}"));
    }
    let (missing, wrong) = (tally.missing_deliveries(), tally.out_of_sequence);
    report_line(&format!("{missing} deliveries missing, {wrong} repeated or out of order"));
    ensure!(wrong == 0, "messages were repeated or reordered");
    // A browser that is still reconnecting misses deliveries too.
    let offline = browsers - tally.connected;
    ensure!(offline == 0, "{offline} browsers did not reconnect in time");
    ensure!(missing == 0, "messages were lost");
    ensure!(tally.failures.is_empty(), "requests failed: {:?}", tally.failures);
    ensure!(tally.readers == browsers, "only {} read the announcement", tally.readers);
    let complete = tally.with_all_reactions;
    ensure!(complete == browsers, "only {complete} received all reactions");
    ensure!(tally.reloading == 0, "not all browsers caught up");
    Ok(())
}
