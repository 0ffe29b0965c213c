//! Prometheus scrapes a new cluster with the manual's configuration, and `promtool` tests the alert rules.

use std::{fs, net::TcpListener};

use serde_json::Value;
use tests::{
    cluster::{Cluster, eventually},
    prerequisites::{program, require},
};
use tokio::process::Command;

use crate::PROGRAMS;

#[tokio::test]
async fn the_alert_rules_pass_their_tests() {
    let mut promtool = Command::new(require(program("promtool", "prometheus")));
    let output =
        promtool.args(["test", "rules", "external/monitoring/alerts.yml"]).output().await.unwrap();
    assert!(output.status.success(), "{output:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_manuals_job_scrapes_every_node_and_alerts_when_all_are_dead() {
    let mut cluster = Cluster::start(PROGRAMS, 3).await;
    let page = fs::read_to_string("../docs/operations/monitoring.md").unwrap();
    let block = page.split("```yaml\n").nth(1).unwrap().split("```").next().unwrap();
    let mut config = format!("global: {{scrape_interval: 1s, evaluation_interval: 1s}}\n{block}");
    for id in cluster.ids() {
        config = config.replace(
            &format!("chat{id}.example.org:443"),
            cluster.url(id).trim_start_matches("https://"),
        );
    }
    assert!(!config.contains("example.org"), "{config}");
    // This directory has the two files that the manual copies.
    let dir = cluster.node_dir(1);
    fs::write(dir.join("prometheus.yml"), config).unwrap();
    fs::copy("../bin/node/alerts.yml", dir.join("alerts.yml")).unwrap();
    let address = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap();
    let _prometheus = Command::new(require(program("prometheus", "prometheus")))
        .current_dir(dir)
        .args(["--config.file=prometheus.yml", "--storage.tsdb.path=tsdb", "--log.level=error"])
        .arg(format!("--web.listen-address={address}"))
        .kill_on_drop(true)
        .spawn()
        .unwrap();
    let http = cluster.http();
    let expect = async |query: &str, value: &str| {
        let url = reqwest::Url::parse_with_params(
            &format!("http://{address}/api/v1/query"),
            [("query", query)],
        )
        .unwrap();
        eventually(query, async || {
            let Ok(response) = http.get(url.clone()).send().await else { return false };
            response
                .json::<Value>()
                .await
                .is_ok_and(|it| it["data"]["result"][0]["value"][1] == value)
        })
        .await;
    };
    let dashboard: Value =
        serde_json::from_str(include_str!("../../bin/node/grafana.json")).unwrap();
    let tile =
        dashboard["panels"].as_array().unwrap().iter().find(|it| it["title"] == "Chat").unwrap();
    let tile = tile["targets"][0]["expr"]
        .as_str()
        .unwrap()
        .replace("$job", "holdfast")
        .replace("$instance", ".*");
    expect("sum(up)", "3").await;
    expect(&tile, "1").await;
    cluster.kill_all(&[1, 2, 3]);
    expect(&tile, "0").await;
    expect("ALERTS{alertname='HoldfastDown', alertstate='firing'}", "1").await;
}
