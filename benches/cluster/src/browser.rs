//! Latency from a key press in one browser tab to the message in another tab on another node, the web client's
//! response times, and time to first paint for a user with very many conversations.
//!
//! Uses three real nodes, headless Chromium and default settings. Both tabs run in one browser and so share a
//! clock.

use anyhow::{Context, Result};
use benches::{Threshold, is_full_run, percentile, report_line, report_target};
use harness::{browser::run_scenario, cluster::Cluster};
use serde_json::{Value, json};

use crate::kit::{
    build::Build,
    wide_team::{Size, Team, TeamArgs},
    zipf_text,
};

const NODES: usize = 3;
const MESSAGES: usize = 200;
const CONVERSATIONS: usize = 10_000;
/// Initial messages that are not measured, because the clients are still cold.
const WARM_UP: usize = 20;
/// The results of the `pace` scenario, with their descriptions and their targets in milliseconds.
const RESPONSE_TIMES: [(&str, &str, f64); 5] = [
    ("first", "first paint, ms", 500.0),
    ("other", "open a conversation, ms", 150.0),
    ("again", "open it again, ms", 50.0),
    ("letter", "key press to letter, ms", 50.0),
    ("sent", "Enter to message, ms", 50.0),
];

/// The results of the `large_team` scenario. The first three ratios are of the CPU time of the page's main thread.
const LARGE_TEAM: [(&str, &str, f64); 7] = [
    ("catchUp", "catching up on 600 messages, relative to a reload", 1.5),
    ("liveRows", "rows after 1,500 live messages", 400.0),
    ("scrolledRows", "rows while scrolling back through 5,000", 400.0),
    ("aged", "one more message, relative to a fresh page", 1.2),
    ("channels", "one message with 300 channels, relative to 10", 1.5),
    ("startKb", "API responses of a start without a snapshot, KB", 80.0),
    ("snapshot", "time to the first message from a snapshot, relative to without", 0.33),
];

/// The results of the `wide_team` scenario.
const WIDE_TEAM: [(&str, &str); 5] = [
    ("page", "opening the page"),
    ("channel", "opening a large channel"),
    ("thread", "opening a long thread"),
    ("members", "opening the member list"),
    ("search", "a search"),
];

#[tokio::main]
pub(crate) async fn run(build: &Build, args: &TeamArgs) -> Result<()> {
    wide_team(build, args).await?;
    let (messages, warm_up) = if is_full_run() { (MESSAGES, WARM_UP) } else { (3, 0) };
    let mut cluster = Cluster::start(build.programs, NODES).await;
    let settings = json!({"messages": messages, "warmUp": warm_up});
    let found = run_scenario(&mut cluster, "latency", settings).await;
    let samples: Vec<f64> =
        found.as_array().into_iter().flatten().filter_map(Value::as_f64).collect();
    (samples.len() == messages).then_some(()).context("every message was measured")?;
    report_line(&format!(
        "browser to browser, {NODES} nodes, {messages} messages: p50 {:.0} ms, p99 {:.0} ms, worst \
         {:.0} ms",
        percentile(&samples, 500),
        percentile(&samples, 990),
        percentile(&samples, 1_000),
    ));
    // The browser tests already run this scenario, so a smoke run would only repeat it.
    if is_full_run() {
        let mut cluster = Cluster::start(build.programs, NODES).await;
        let found = run_scenario(&mut cluster, "pace", Value::Null).await;
        for (key, what, target) in RESPONSE_TIMES {
            let took = found[key].as_f64().context("every response time was measured")?;
            report_target(what, took, Threshold::AtMost(target), "the best of five");
        }
    }
    let conversations = if is_full_run() { CONVERSATIONS } else { 3 };
    let mut cluster = Cluster::start(build.programs, NODES).await;
    let found = run_scenario(&mut cluster, "many", json!({"conversations": conversations})).await;
    let first = found["first"].as_f64().context("the web client was rendered")?;
    let what = format!("first paint with {conversations} conversations, ms");
    report_target(&what, first, Threshold::AtMost(500.0), "the best of five");
    large_team(build).await
}

/// The page's CPU time and size in a team of a thousand.
async fn large_team(build: &Build) -> Result<()> {
    let mut cluster = Cluster::start(build.programs, 1).await;
    let divisor = if is_full_run() { 1 } else { 100 };
    let found =
        run_scenario(&mut cluster, "large_team", json!({"divisor": divisor, "secondsMax": 600}))
            .await;
    for (key, what, target) in LARGE_TEAM {
        let value = found[key].as_f64().context("every figure was measured")?;
        report_target(what, value, Threshold::AtMost(target), "");
    }
    Ok(())
}

/// The growth of the page's response times from the usual to the tenfold team of `wide`.
async fn wide_team(build: &Build, args: &TeamArgs) -> Result<()> {
    let measure = async |size| -> Result<Value> {
        let mut team = Box::pin(Team::start(build, size, args)).await?;
        let settings = json!({
            "thread": team.facts["thread"],
            "word": zipf_text::word(1),
            "tries": if is_full_run() { 5 } else { 1 },
            "secondsMax": 600,
        });
        Ok(run_scenario(&mut team.cluster, "wide_team", settings).await)
    };
    let (usual, tenfold) = (measure(Size::Usual).await?, measure(Size::Tenfold).await?);
    for (key, what) in WIDE_TEAM {
        let times = usual[key].as_f64().zip(tenfold[key].as_f64());
        let (usual, tenfold) = times.context("every response time was measured")?;
        let more = format!("{usual:.0} and {tenfold:.0} ms, each the best of five");
        report_target(
            &format!("{what}, tenfold relative to usual"),
            tenfold / usual,
            Threshold::AtMost(2.0),
            &more,
        );
    }
    Ok(())
}
