//! An alert storm on three nodes: ten incoming webhooks post 1,000 messages each at once, while people send. Rounds
//! with and without the storm alternate, and every alert is read back.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use benches::{Threshold, is_full_run, median, percentile, report_line, report_target};
use futures_util::{StreamExt, TryStreamExt, future::try_join_all, stream};
use harness::{
    cluster::{Cluster, PASSWORD, WAIT_TIMEOUT},
    delivery::{BackgroundSender, Pace},
    uploader::Uploader,
    workload::general,
};
use holdfast_client::{Client, HistoryQuery};
use reqwest::{Method, StatusCode};
use serde_json::{Value, json};
use tokio::{runtime, task::spawn_blocking, time::sleep};

use crate::kit::build::Build;

const HOOKS: usize = 10;
/// The interval between the messages of one person. Each node has one person.
const SEND_EVERY: Duration = Duration::from_millis(10);
/// The duration of one measurement without alerts.
const QUIET_ROUND: Duration = Duration::from_secs(2);
/// The delay before a hook retries after a 503.
const RETRY_AFTER: Duration = Duration::from_millis(100);

#[derive(clap::Args)]
pub(crate) struct Args {
    /// Parallel requests of each hook
    #[arg(default_value = "32")]
    requests: std::num::NonZero<usize>,
}

#[tokio::main]
pub(crate) async fn run(build: &Build, args: &Args) -> Result<()> {
    let parallel = args.requests.get();
    let (rounds, posts, quiet) =
        if is_full_run() { (5, 1_000, QUIET_ROUND) } else { (1, 2, Duration::ZERO) };
    let cluster = Cluster::start(build.programs, 3).await;
    let owner = cluster.owner().await;
    let people = people(&cluster, &owner).await?;

    let (mut without, mut with, mut spans, mut retries) = (Vec::new(), Vec::new(), Vec::new(), 0);
    for round in 0..rounds {
        // New hooks have their whole burst allowance.
        let channel = format!("alerts-{round}");
        let urls = create_hooks(&cluster, &owner, &channel).await?;
        without.extend(while_people_send(&people, sleep(quiet)).await.1);

        let (http, started) = (cluster.http(), Instant::now());
        let storm = spawn_blocking(move || storm(&http, &urls, posts, parallel));
        let (retried, waits) = while_people_send(&people, storm).await;
        spans.push(started.elapsed().as_secs_f64());
        retries += retried??;
        with.extend(waits);
        verify(&owner, &channel, posts).await?;
    }

    report_line(&format!(
        "{HOOKS} hooks x {posts} alerts, {parallel} requests each at once: all stored in {:.2} s (median of \
         {rounds} rounds); {retries} retries after 503 in all",
        median(&spans)
    ));
    for (name, waits) in [("send p99, no hooks, ms", without), ("send p99, with hooks, ms", with)] {
        let more = format!("of {} sends; p50 {:.1}", waits.len(), median(&waits));
        report_target(name, percentile(&waits, 990), Threshold::AtMost(30.0), &more);
    }
    Ok(())
}

/// Registers one member of `#general` on each node.
async fn people(cluster: &Cluster, owner: &Client) -> Result<Vec<Client>> {
    owner.create_channel("general", false, None).await?;
    owner.change_team_settings(serde_json::json!({"registration": "open"})).await?;
    let person = async |id| {
        let client = cluster.client(&[id]);
        client.register(&format!("person-{id}"), PASSWORD, None).await?;
        client.join("general").await?;
        Ok(client)
    };
    try_join_all(cluster.ids().into_iter().map(person)).await
}

/// Creates a channel and its hooks. Returns their URLs, spread over the nodes.
async fn create_hooks(cluster: &Cluster, owner: &Client, channel: &str) -> Result<Vec<String>> {
    owner.create_channel(channel, false, None).await?;
    let api = Uploader::new(cluster, &cluster.ids(), &owner.token().context("a token")?);
    let mut urls = Vec::new();
    for (hook, node) in (0..HOOKS).zip(cluster.ids().into_iter().cycle()) {
        let new = json!({"channel": channel, "label": format!("monitor {hook}")});
        let created =
            api.request_with_retry(Method::POST, "/v1/hooks", StatusCode::CREATED, |it| {
                it.json(&new)
            });
        let created: Value = created.await.json().await?;
        let token = created["url"].as_str().and_then(|url| url.rsplit('/').next());
        urls.push(format!("{}/v1/hooks/{}", cluster.url(node), token.context("a URL")?));
    }
    Ok(urls)
}

/// Posts all alerts, and returns the number of retries. It has its own runtime, so that people's sends do not wait
/// for it inside this process.
fn storm(http: &reqwest::Client, urls: &[String], posts: usize, parallel: usize) -> Result<u64> {
    let hooks = urls.iter().enumerate().map(|(hook, url)| {
        let alerts = stream::iter(0..posts).map(move |alert| post(http, url, title(hook, alert)));
        alerts.buffer_unordered(parallel).try_collect::<Vec<u64>>()
    });
    let runtime = runtime::Builder::new_current_thread().enable_all().build()?;
    Ok(runtime.block_on(try_join_all(hooks))?.into_iter().flatten().sum())
}

fn title(hook: usize, alert: usize) -> String {
    format!("DiskFull {hook} {alert} firing")
}

/// Posts one alert in the shape of Alertmanager's, and returns the number of retries.
async fn post(http: &reqwest::Client, url: &str, title: String) -> Result<u64> {
    let link = "https://alerts.example.org/#/alerts";
    let alert = json!({"attachments": [
        {"title": title, "title_link": link, "color": "danger", "text": "*/var* is 97% full"}
    ]});
    let (started, mut retries) = (Instant::now(), 0);
    loop {
        let response = http.post(url).json(&alert).send().await?;
        let (status, body) = (response.status(), response.text().await?);
        if status == StatusCode::OK && body == "ok" {
            return Ok(retries);
        }
        let may_retry =
            status == StatusCode::SERVICE_UNAVAILABLE && started.elapsed() < WAIT_TIMEOUT;
        ensure!(may_retry, "{title}: {status} {body}");
        retries += 1;
        sleep(RETRY_AFTER).await;
    }
}

/// Checks that the channel holds every alert exactly once.
async fn verify(reader: &Client, channel: &str, posts: usize) -> Result<()> {
    let (of, mut stored) = (format!("#{channel}").parse()?, Vec::new());
    let mut query = HistoryQuery { before: None, after: Some(0), limit: Some(200) };
    while query.after.is_some() {
        let page = reader.history(&of, query).await?;
        query.after = page.last.filter(|_| page.more_after);
        for text in page.items.into_iter().filter_map(|message| message.text) {
            let numbers = text.split(' ').filter_map(|word| word.parse::<usize>().ok());
            stored.push(numbers.take(2).collect::<Vec<_>>());
        }
    }
    stored.sort_unstable();
    let posted = (0..HOOKS).flat_map(|hook| (0..posts).map(move |alert| vec![hook, alert]));
    let count = stored.len();
    ensure!(stored.into_iter().eq(posted), "the {count} stored alerts differ from those posted");
    Ok(())
}

/// Returns the output of `work`, and the latencies of people's sends meanwhile.
async fn while_people_send<T>(people: &[Client], work: impl Future<Output = T>) -> (T, Vec<f64>) {
    let send = |person: &Client| {
        BackgroundSender::paced(person.clone(), general(), "hello", Pace::every(SEND_EVERY))
    };
    let senders: Vec<_> = people.iter().map(send).collect();
    let output = work.await;
    let mut waits = Vec::new();
    for sender in senders {
        waits.extend(sender.finish().await.latencies_ms());
    }
    (output, waits)
}
