//! Unchanged programs that were written for Slack, with the bots and settings of the manual.

mod bolt;
mod failover;
mod fixture;
mod forward;

use std::net::TcpListener;

use tests::{
    cluster::{eventually, free_ports},
    prerequisites::{program, require},
};

use self::fixture::{BOT, OPS, Program, Team, example, plaintext_cluster};

/// The exit code of both guards.
const GUARD_EXIT: i32 = 97;
/// On a busy machine, the default would cause elections that no test intends.
const NODE_CONFIG: &str = "[timing]\nelection_ms = 1000";

#[tokio::test(flavor = "multi_thread")]
async fn the_guards_end_a_program_that_connects_to_another_server() {
    require(program("node", "nodejs"));
    require(program("python3", "python3"));
    let team = Team::on(plaintext_cluster().await).await;
    let other = TcpListener::bind("127.0.0.1:0").unwrap();
    other.set_nonblocking(true).unwrap();
    let url = format!("http://{}/", other.local_addr().unwrap());
    for script in [
        ["node", "-e", "fetch(process.argv[1])"],
        ["node", "-e", "require('node:http').get(process.argv[1])"],
        ["python3", "-c", "import sys, urllib.request; urllib.request.urlopen(sys.argv[1])"],
    ] {
        Program::new(&team, &[&script[..], &[&url]].concat()).run(GUARD_EXIT).await;
    }
    other.accept().unwrap_err();
}

#[tokio::test(flavor = "multi_thread")]
async fn alertmanager_posts_with_a_bearer_token() {
    require(program("prometheus-alertmanager", "prometheus-alertmanager"));
    let team = Team::on(plaintext_cluster().await).await;
    let config = example("alertmanager.yml")
        .replace("https://chat.example.org/slack/api/", team.api_url())
        .replace("/etc/alertmanager/", "")
        .replace("route:\n", "route:\n  group_wait: 0s\n");
    assert!(config.contains(&format!("api_url: {}chat.postMessage", team.api_url())));
    let address = format!("127.0.0.1:{}", free_ports(1)[0] + 1);
    let words = [
        "prometheus-alertmanager",
        "--config.file=alertmanager.yml",
        "--storage.path=.",
        "--cluster.listen-address=",
        &format!("--web.listen-address={address}"),
        &format!("--web.external-url=http://{address}"),
    ];
    let _alertmanager = Program::new(&team, &words)
        .file("alertmanager.yml", config)
        .file("holdfast-token", &team.settings["SLACK_BOT_TOKEN"])
        .start();
    let alerts = serde_json::json!([{"labels": {"alertname": "DiskFull", "instance": "db1"}}]);
    eventually("Alertmanager accepts an alert", async || {
        let request = team.cluster.http().post(format!("http://{address}/api/v2/alerts"));
        request.json(&alerts).send().await.is_ok_and(|it| it.status().is_success())
    })
    .await;
    assert_eq!(team.reply(OPS, "DiskFull db1").await.cards.len(), 1);
}
