//! Real senders post to an incoming webhook: curl, Python's `slack_sdk`, Apprise and Alertmanager.

use std::{
    collections::BTreeSet,
    fs,
    process::{Child, Command},
};

use holdfast_client::{Client, HistoryQuery, Target};
use serde_json::{Value, json};
use tempfile::TempDir;
use tests::{
    cluster::{Cluster, eventually, free_ports},
    delivery::full_history,
    kill_on_exit,
    operator_cli::stdout_of,
    prerequisites::{program, python_module, require},
};

use super::PROGRAMS;

const ALERTS: usize = 1_000;
/// Alerts that are fired together.
const BATCH: usize = 250;

/// Posts with both libraries. Its arguments are the hook's URL, the same in Apprise's notation, and the CA file.
const PYTHON_SENDERS: &str = r#"
import ssl, sys, apprise
from slack_sdk.webhook import WebhookClient

url, apprise_url, ca = sys.argv[1:]
section = {"type": "section", "text": {"type": "mrkdwn", "text": "*Deploy* of <https://example.org/1|build 1> done"}}
response = WebhookClient(url, ssl=ssl.create_default_context(cafile=ca)).send(text="fallback", blocks=[section])
assert (response.status_code, response.body) == (200, "ok"), response.body
assert apprise.Apprise(apprise_url).notify(title="Backup failed", body="free space < 5% on <db1>")
"#;

#[tokio::test(flavor = "multi_thread")]
async fn real_senders_post_and_no_alert_is_lost_when_the_leader_is_killed() {
    require(program("curl", "curl"));
    require(program("setpriv", "util-linux"));
    require(program("prometheus-alertmanager", "prometheus-alertmanager"));
    require(python_module("slack_sdk"));
    require(python_module("apprise"));
    // On a busy machine, the default would cause elections that the test does not intend.
    let mut cluster = Cluster::start_with(PROGRAMS, 3, "[timing]\nelection_ms = 1000").await;
    let owner = cluster.owner().await;
    let leader = cluster.leader(&owner).await;
    let survivor = cluster.ids().into_iter().find(|id| *id != leader).unwrap();

    let tools = Hook::create(&cluster, &owner, survivor, "tools").await;
    check_curl_and_python(&cluster, &tools);
    let expected = [
        "a+b & c",
        "a form",
        "multipart",
        "**Deploy** of [build 1](https://example.org/1) done",
        "Backup failed\nfree space < 5% on <db1>",
    ];
    assert_eq!(tools.texts(&owner).await, expected);

    let alerts = Hook::create(&cluster, &owner, survivor, "alerts").await;
    Box::pin(check_alertmanager(&mut cluster, &owner, &alerts, leader)).await;
}

fn check_curl_and_python(cluster: &Cluster, hook: &Hook) {
    let curl = |args: &[&str]| {
        let mut curl = Command::new("curl");
        curl.args(["--silent", "--show-error", "--cacert"]).arg(cluster.ca());
        stdout(curl.args(["--write-out", " %{http_code}"]).args(args).arg(&hook.url))
    };
    assert_eq!(curl(&["-d", r#"{"text":"a+b & c"}"#]), "ok 200");
    assert_eq!(curl(&["--data-urlencode", r#"payload={"text":"a form"}"#]), "ok 200");
    assert_eq!(curl(&["-F", r#"payload={"text":"multipart"}"#]), "ok 200");
    assert_eq!(curl(&["-d", "{}"]), "no_text 400");
    assert_eq!(curl(&["-d", "hello"]), "invalid_payload 400");

    let apprise_url = hook.url.replace("https://", "mmosts://").replace("/hooks/", "/");
    let mut python = Command::new("python3");
    python.args(["-c", PYTHON_SENDERS, &hook.url, &apprise_url]).arg(cluster.ca());
    stdout(python.env("REQUESTS_CA_BUNDLE", cluster.ca()));
}

async fn check_alertmanager(cluster: &mut Cluster, owner: &Client, hook: &Hook, leader: u64) {
    let alertmanager = Alertmanager::start(cluster, hook).await;
    alertmanager.fire(0).await;
    eventually("the first alert arrives", async || !hook.texts(owner).await.is_empty()).await;
    // Notifications are in flight when the leader dies, and more begin while there is none.
    alertmanager.fire(BATCH).await;
    cluster.kill(leader);
    for first in (2 * BATCH..ALERTS).step_by(BATCH) {
        alertmanager.fire(first).await;
    }

    // Alertmanager sends no idempotency key, so an alert may arrive twice.
    let title = |number| format!("[FIRING:1] DiskFull db{number}");
    let mut missing: BTreeSet<String> = (0..ALERTS).map(title).collect();
    let mut seen = 0;
    while !missing.is_empty() {
        eventually(&format!("another of {} alerts arrives", missing.len()), async || {
            let before = missing.len();
            let query =
                HistoryQuery { after: Some(seen), limit: Some(200), ..HistoryQuery::default() };
            for message in owner.history(&hook.channel, query).await.unwrap().items {
                let text = message.text.unwrap();
                let (title, _) = text.strip_prefix('[').unwrap().split_once("](http://").unwrap();
                missing.remove(title.trim_end());
                seen = message.seq;
            }
            missing.len() < before
        })
        .await;
    }
}

/// Runs a program, which must succeed, without a proxy.
fn stdout(command: &mut Command) -> String {
    stdout_of(command.env_remove("HTTPS_PROXY").env_remove("https_proxy").env("no_proxy", "*"))
}

/// An incoming webhook with a channel of its own.
struct Hook {
    channel: Target,
    /// Its URL on one node.
    url: String,
}

impl Hook {
    async fn create(cluster: &Cluster, owner: &Client, node: u64, channel: &str) -> Self {
        owner.create_channel(channel, false, None).await.unwrap();
        let hooks = format!("{}/v1/hooks", cluster.url(node));
        let body = json!({"channel": channel, "label": channel});
        let response = cluster.api_as(owner, node).send_once("POST /v1/hooks", body).await;
        assert!(response.status.is_success(), "{}", response.text());
        let hook = response.json();
        let (_, token) = hook["url"].as_str().unwrap().rsplit_once('/').unwrap();
        Self { channel: format!("#{channel}").parse().unwrap(), url: format!("{hooks}/{token}") }
    }

    async fn texts(&self, reader: &Client) -> Vec<String> {
        full_history(reader, &self.channel).await.into_iter().filter_map(|it| it.text).collect()
    }
}

/// A running Alertmanager, which logs its errors to the test's stderr. It is killed when this is dropped.
struct Alertmanager {
    child: Child,
    url: String,
    http: reqwest::Client,
    _home: TempDir,
}

impl Alertmanager {
    /// Starts it on loopback, without clustering. Each alert is a group of its own, and so a notification.
    /// The long interval means that a notification which it gives up on is never sent again.
    async fn start(cluster: &Cluster, hook: &Hook) -> Self {
        let slack =
            json!({"api_url": hook.url, "http_config": {"tls_config": {"ca_file": cluster.ca()}}});
        let config = json!({
            "route": {"receiver": "chat", "group_by": ["..."], "group_wait": "0s", "group_interval": "1h"},
            "receivers": [{"name": "chat", "slack_configs": [slack]}],
        });
        let home = tempfile::tempdir().unwrap();
        fs::write(home.path().join("config.yml"), config.to_string()).unwrap();
        let address = format!("127.0.0.1:{}", free_ports(1)[0] + 1);
        let url = format!("http://{address}");
        let mut command = Command::new(program("setpriv", "util-linux").unwrap());
        command.args(["--pdeathsig", "KILL"]).arg(program("prometheus-alertmanager", "").unwrap());
        command.args(["--config.file=config.yml", "--storage.path=.", "--log.level=error"]);
        command.args(["--cluster.listen-address=", "--web.listen-address", &address]);
        command.args(["--web.external-url", &url]).current_dir(home.path()).env_clear();
        let child = kill_on_exit::start(command).unwrap();
        let started = Self { child, url, http: cluster.http(), _home: home };
        eventually("Alertmanager is ready", async || {
            let response = started.http.get(format!("{}/-/ready", started.url)).send().await;
            response.is_ok_and(|response| response.status().is_success())
        })
        .await;
        started
    }

    /// Fires a batch of alerts, numbered from `first`.
    async fn fire(&self, first: usize) {
        let alert = |number| json!({"labels": {"alertname": "DiskFull", "instance": format!("db{number}")}});
        let alerts: Value = (first..first + BATCH).map(alert).collect();
        let request = self.http.post(format!("{}/api/v2/alerts", self.url)).json(&alerts);
        request.send().await.unwrap().error_for_status().unwrap();
    }
}

impl Drop for Alertmanager {
    fn drop(&mut self) {
        // It may have exited already.
        drop(self.child.kill());
        drop(self.child.wait());
    }
}
