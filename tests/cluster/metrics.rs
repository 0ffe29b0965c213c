//! Metrics through an election: every line is valid, counters only increase, no user data appears, and a node
//! without a leader still serves them.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
};

use tests::{
    api::ApiResponse,
    cluster::{Cluster, eventually},
    workload::outgoing,
};

use crate::PROGRAMS;

const TOKEN: &str = "metrics-token-of-the-test";
/// Tokens, names and message bodies must not appear in any metric.
const SECRETS: [&str; 4] = [TOKEN, "owner-token", "a-rare-channel", "a rare text"];

/// Samples by name and labels.
type Samples = BTreeMap<String, f64>;

#[tokio::test]
async fn metrics_are_valid_through_an_election_and_without_a_leader() {
    let mut cluster = Cluster::init(PROGRAMS, 3);
    for id in cluster.ids() {
        fs::write(cluster.node_dir(id).join("metrics.token"), format!("{TOKEN}\n")).unwrap();
        cluster.spawn(id);
    }
    for id in cluster.ids() {
        cluster.ready(id).await;
    }
    let owner = cluster.owner().await;
    owner.create_channel("a-rare-channel", false, None).await.unwrap();
    let message = outgoing("#a-rare-channel".parse().unwrap(), "a rare text");
    for _ in 0..5 {
        owner.send(&message).await.unwrap();
    }
    let leader = cluster.leader(&owner).await;
    let mut before = Vec::new();
    for id in cluster.ids() {
        // The consensus gauges are updated with a short delay.
        eventually("the node's gauges include the last message", async || {
            scrape(&cluster, id).await["holdfast_applied_index"] >= 8.0
                && scrape(&cluster, id).await["holdfast_last_index"] >= 8.0
        })
        .await;
        before.push((id, scrape(&cluster, id).await));
    }
    check_quiet_cluster(&before, leader);
    check_shipped_queries(&cluster).await;

    cluster.kill(leader);
    let left: Vec<u64> = cluster.ids().into_iter().filter(|id| *id != leader).collect();
    let survivor = cluster.client_with(&left, owner.token());
    survivor.send(&message).await.unwrap();
    let mut won = 0.0;
    for (id, before) in before.iter().filter(|(id, _)| *id != leader) {
        let after = scrape(&cluster, *id).await;
        check_rising(before, &after);
        let grown = |name: &str| after[name] - before[name];
        won += grown("holdfast_elections_won_total");
        assert!(grown("holdfast_leader_changes_total") > 0.0, "node {id}");
        assert!(grown("holdfast_log_sync_duration_seconds_count{file=\"segment\"}") > 0.0);
        assert!(grown("holdfast_log_sync_entries_count") > 0.0);
        assert!(grown("holdfast_fold_batch_duration_seconds_count") > 0.0);
    }
    assert!(won > 0.0, "a node won an election");

    cluster.kill(left[0]);
    let alone = left[1];
    eventually("the last node is isolated and not the leader", async || {
        let samples = scrape(&cluster, alone).await;
        samples["holdfast_role{role=\"leader\"}"] == 0.0
            && left
                .iter()
                .chain([&leader])
                .filter(|id| **id != alone)
                .all(|id| samples[&format!("holdfast_peer_connected{{peer=\"{id}\"}}")] == 0.0)
    })
    .await;
}

/// A query for a nonexistent metric shows an empty panel, or is an alert that never fires.
async fn check_shipped_queries(cluster: &Cluster) {
    const DASHBOARD: &str = include_str!("../../bin/node/grafana.json");
    const ALERTS: &str = include_str!("../../bin/node/alerts.yml");
    /// Exported only with a public certificate; `certificates::public` reads it from such a node.
    const PUBLIC_ONLY: &str = "holdfast_certificate_chain_complete";
    let dashboard: serde_json::Value = serde_json::from_str(DASHBOARD).unwrap();
    for panel in dashboard["panels"].as_array().unwrap() {
        let has_source = panel["datasource"]["uid"] == "${datasource}";
        assert!(has_source || panel["type"] == "row", "{panel}");
    }
    let mut exported = BTreeSet::from([PUBLIC_ONLY.to_owned()]);
    for id in cluster.ids() {
        let samples = scrape(cluster, id).await.into_keys();
        exported.extend(samples.map(|name| name.split('{').next().unwrap().to_owned()));
    }
    for text in [DASHBOARD, ALERTS] {
        let words = text.split(|c: char| !c.is_ascii_alphanumeric() && c != '_');
        let named: BTreeSet<_> = words.filter(|word| word.starts_with("holdfast_")).collect();
        assert!(named.len() >= 20, "{named:?}");
        let missing: Vec<_> = named.into_iter().filter(|name| !exported.contains(*name)).collect();
        assert!(missing.is_empty(), "no node exports {missing:?}");
    }
}

fn check_quiet_cluster(nodes: &[(u64, Samples)], leader: u64) {
    for (id, samples) in nodes {
        let is_leader = *id == leader;
        let one_if = |holds: bool| if holds { 1.0 } else { 0.0 };
        assert_eq!(samples["holdfast_role{role=\"leader\"}"], one_if(is_leader), "node {id}");
        assert_eq!(samples["holdfast_role{role=\"follower\"}"], one_if(!is_leader), "node {id}");
        for (peer, _) in nodes.iter().filter(|(peer, _)| peer != id) {
            let of_peer = |name: &str| samples.get(&format!("holdfast_{name}{{peer=\"{peer}\"}}"));
            assert_eq!(of_peer("peer_connected"), Some(&1.0), "node {id}");
            let round_trip = of_peer("peer_round_trip_seconds").unwrap();
            assert!((0.0..1.0).contains(round_trip), "node {id}: {round_trip}");
            assert_eq!(of_peer("peer_lag_entries").is_some(), is_leader, "node {id}");
        }
        assert!(samples["holdfast_applied_index"] <= samples["holdfast_commit_index"]);
        assert!(samples["holdfast_accounts"] >= 1.0, "node {id}");
        let resident = samples["holdfast_process_resident_memory_bytes"];
        assert_eq!(resident > 1e6, !replicated_log::threads::platform::IS_FALLBACK, "node {id}");
    }
    let committed = "holdfast_proposals_total{outcome=\"committed\"}";
    let sum: f64 = nodes.iter().filter_map(|(_, samples)| samples.get(committed)).sum();
    assert!(sum >= 7.0, "{sum} commands were committed");
}

/// Checks that no counter decreases or disappears.
fn check_rising(before: &Samples, after: &Samples) {
    let counts = |name: &str| {
        ["_total", "_count", "_sum", "_bucket"]
            .iter()
            .any(|end| name.split('{').next().unwrap().ends_with(end))
    };
    for (name, value) in before.iter().filter(|(name, _)| counts(name)) {
        assert!(after.get(name).is_some_and(|now| now >= value), "{name} fell from {value}");
    }
}

async fn scrape(cluster: &Cluster, id: u64) -> Samples {
    let response = ApiResponse::of(cluster.api(id).with_token(TOKEN).request("GET /metrics")).await;
    assert_eq!(response.status, 200, "node {id}");
    let text = response.text();
    for secret in SECRETS {
        assert!(!text.contains(secret), "{secret} in the metrics");
    }
    read(&text)
}

/// Returns a gauge of one node, or `None` if the node does not export it or cannot check the token.
pub(crate) async fn gauge(cluster: &Cluster, id: u64, token: &str, name: &str) -> Option<u64> {
    let request = cluster.api(id).with_token(token).request("GET /metrics");
    let text = request.send().await.ok()?.text().await.ok()?;
    text.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' ')?.parse().ok())
}

/// Parses the text strictly as `OpenMetrics`.
fn read(text: &str) -> Samples {
    let body = text.strip_suffix("# EOF\n").expect("the end is marked");
    let mut types: BTreeMap<&str, &str> = BTreeMap::new();
    let mut described = BTreeSet::new();
    let mut samples = Samples::new();
    for line in body.lines() {
        if let Some(comment) = line.strip_prefix("# ") {
            let [what, name, rest] = comment.splitn(3, ' ').collect::<Vec<_>>()[..] else {
                panic!("half a comment: {line}")
            };
            match what {
                "HELP" => assert!(described.insert(name), "{name} is described twice"),
                "TYPE" => assert!(types.insert(name, rest).is_none(), "{name} is typed twice"),
                "UNIT" => assert!(name.ends_with(rest), "{name} in {rest}"),
                _ => panic!("an unknown comment: {line}"),
            }
            continue;
        }
        let (name, value) = line.rsplit_once(' ').expect("a sample has a value");
        let value: f64 = value.parse().expect("a value is a number");
        assert!(value.is_finite() && value >= 0.0, "{line}");
        let family = name.split('{').next().unwrap();
        assert!(is_name(family) && family.starts_with("holdfast_"), "{line}");
        assert!(types.iter().any(|(name, kind)| belongs(family, name, kind)), "no type: {line}");
        if let Some(labels) = name.strip_prefix(family).filter(|labels| !labels.is_empty()) {
            check_labels(labels);
        }
        assert!(samples.insert(name.to_owned(), value).is_none(), "twice: {line}");
    }
    assert_eq!(types.keys().copied().collect::<BTreeSet<_>>(), described);
    check_histograms(&samples);
    samples
}

fn belongs(sample: &str, family: &str, kind: &str) -> bool {
    let Some(end) = sample.strip_prefix(family) else { return false };
    match kind {
        "gauge" => end.is_empty(),
        "counter" => end == "_total",
        "info" => end == "_info",
        "histogram" => matches!(end, "_sum" | "_count" | "_bucket"),
        _ => panic!("{family} is a {kind}"),
    }
}

fn is_name(name: &str) -> bool {
    let fits = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'_';
    name.starts_with(|first: char| first.is_ascii_lowercase()) && name.bytes().all(fits)
}

fn check_labels(labels: &str) {
    let inner = labels.strip_circumfix('{', '}').expect("braces");
    for label in inner.split("\",") {
        let (name, value) = label.split_once("=\"").expect("a label has a value");
        let value = value.trim_end_matches('"');
        assert!(is_name(name), "{labels}");
        assert!(!value.contains(['"', '\\', '\n']), "{labels}");
    }
}

/// Checks that buckets are cumulative and that the last equals the count.
fn check_histograms(samples: &Samples) {
    let mut buckets: BTreeMap<String, Vec<(f64, f64)>> = BTreeMap::new();
    for (name, count) in samples {
        let Some((family, rest)) = name.split_once("_bucket{le=\"") else { continue };
        let (bound, labels) = rest.split_once('"').unwrap();
        let labels = labels.trim_start_matches(',').trim_end_matches('}');
        let labels = if labels.is_empty() { String::new() } else { format!("{{{labels}}}") };
        let bound = if bound == "+Inf" { f64::INFINITY } else { bound.parse().unwrap() };
        buckets.entry(format!("{family}_count{labels}")).or_default().push((bound, *count));
    }
    assert!(buckets.len() >= 4, "{}", buckets.len());
    for (count, mut series) in buckets {
        series.sort_by(|one, other| one.0.total_cmp(&other.0));
        assert!(series.is_sorted_by(|one, other| one.1 <= other.1), "{count}");
        assert_eq!(series.last(), Some(&(f64::INFINITY, samples[&count])), "{count}");
    }
}

/// Stale series of a removed node would keep alerts firing.
#[tokio::test]
async fn a_removed_node_leaves_no_series() {
    let mut cluster = Cluster::init(PROGRAMS, 3);
    for id in cluster.ids() {
        fs::write(cluster.node_dir(id).join("metrics.token"), format!("{TOKEN}\n")).unwrap();
    }
    cluster.spawn_all().await;
    let owner = cluster.owner().await;
    let of_peer = async |cluster: &Cluster, id: u64| {
        let samples = scrape(cluster, id).await;
        samples.into_keys().filter(|name| name.contains("peer=\"3\"")).collect::<Vec<_>>()
    };
    eventually("the peer has metrics", async || of_peer(&cluster, 1).await.len() > 1).await;
    cluster.kill(3);
    owner.remove_node(3, None).await.unwrap();
    for id in [1, 2] {
        let nothing = async || of_peer(&cluster, id).await.is_empty();
        eventually("the removed node's series are gone", nothing).await;
        assert!(scrape(&cluster, id).await.keys().any(|name| name.contains("peer=")));
    }
}
