//! The official MCP clients, with the configuration that `chatctl token create --mcp` prints.
//!
//! Invariant: a client contacts only the test's URL. The guards of the Slack tests end it otherwise.

use std::{path::Path, process::Stdio};

use holdfast_client::Client;
use reqwest::Url;
use serde_json::Value;
use tests::{
    cluster::{Cluster, WAIT_TIMEOUT, eventually},
    delivery::full_history,
    operator_cli::chatctl_of,
    prerequisites::{Missing, program, python_module, require},
};
use tokio::{
    io::{AsyncBufReadExt as _, BufReader},
    process::Command,
    time::timeout,
};

use crate::PROGRAMS;

const DIR: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/external/mcp");
/// The post after which the leader is killed.
const KILL_AFTER: usize = 10;

/// Returns a client's command, which gets the URL of a follower and a token that can write.
async fn client(cluster: &Cluster, owner: &Client, home: &Path, words: &[&str]) -> Command {
    owner.create_channel("ops", false, None).await.unwrap();
    let leader = cluster.leader(owner).await;
    let node = cluster.ids().into_iter().find(|id| *id != leader).unwrap_or(leader);
    let mut create = chatctl_of(home, cluster, &[node]);
    create.env("HOLDFAST_TOKEN", owner.token().unwrap());
    let defaults = chatctl_of(home, cluster, &[node])
        .env("HOLDFAST_TOKEN", owner.token().unwrap())
        .args(["-o", "json", "token", "create", "--mcp"])
        .output();
    let defaults: Value = serde_json::from_slice(&defaults.unwrap().stdout).unwrap();
    assert!(defaults["scope"] == "read" && defaults["expires"].is_string(), "{defaults}");
    let output = create.args(["token", "create", "--mcp", "--scope", "write"]).output().unwrap();
    assert!(String::from_utf8_lossy(&output.stderr).contains("vendor receives"), "{output:?}");
    let configuration: Value = serde_json::from_slice(&output.stdout).unwrap();
    let server = &configuration["mcpServers"]["holdfast"];
    let url = Url::parse(server["url"].as_str().unwrap()).unwrap();
    let token = server["headers"]["Authorization"].as_str().unwrap().strip_prefix("Bearer ");

    std::fs::write(home.join("sitecustomize.py"), include_str!("slack/guard.py")).unwrap();
    let mut command = Command::new(require(program("setpriv", "util-linux")));
    command.args(["--pdeathsig", "KILL"]).args(words).args([url.as_str(), token.unwrap()]);
    command.current_dir(DIR).env_clear().env("PATH", std::env::var_os("PATH").unwrap());
    command.env("NODE_EXTRA_CA_CERTS", cluster.ca()).env("SSL_CERT_FILE", cluster.ca());
    command.env("NODE_OPTIONS", "--require ../slack/guard.cjs").env("PYTHONPATH", home);
    command.env("ALLOWED_PORT", url.port().unwrap().to_string());
    command.stdin(Stdio::null()).kill_on_drop(true);
    command
}

#[tokio::test(flavor = "multi_thread")]
async fn the_python_client_uses_every_tool_in_both_generations() {
    require(python_module("mcp"));
    let (cluster, home) =
        (Cluster::start_with(PROGRAMS, 1, "").await, tempfile::tempdir().unwrap());
    let owner = cluster.owner().await;
    let mut command = client(&cluster, &owner, home.path(), &["python3", "client.py"]).await;
    let output = timeout(4 * WAIT_TIMEOUT, command.output()).await.unwrap().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_typescript_client_posts_exactly_once_while_the_leader_is_killed() {
    require(program("node", "nodejs"));
    require(Path::new(DIR).join("node_modules").is_dir().ok_or_else(|| Missing {
        why: "the MCP client for TypeScript is missing".to_owned(),
        fix: "npm ci --prefix tests/external/mcp".to_owned(),
    }));
    let mut cluster = Cluster::start_with(PROGRAMS, 3, "").await;
    let (owner, home) = (cluster.owner().await, tempfile::tempdir().unwrap());
    let mut command = client(&cluster, &owner, home.path(), &["node", "client.mjs"]).await;
    let url = command.as_std().get_args().nth(4).unwrap().to_str().unwrap().to_owned();
    let mut ids = cluster.ids();
    let served_by =
        ids.iter().copied().find(|id| url == format!("{}/mcp", cluster.url(*id))).unwrap();
    ids.retain(|id| *id != served_by);
    let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
    let mut lines = BufReader::new(child.stdout.take().unwrap()).lines();

    let mut posted = Vec::new();
    while let Some(id) = timeout(4 * WAIT_TIMEOUT, lines.next_line()).await.unwrap().unwrap() {
        posted.push(id.parse::<u64>().unwrap());
        if posted.len() == KILL_AFTER {
            // The leader may have changed while Node started.
            let mut leader = cluster.leader(&owner).await;
            if leader == served_by {
                leader = ids[0];
                owner.transfer(Some(leader)).await.unwrap();
            }
            cluster.kill(leader);
            eventually("another node leads", async || cluster.leader(&owner).await != leader).await;
            drop(child.stdin.take());
        }
    }
    assert!(child.wait().await.unwrap().success());
    let history = full_history(&owner, &"#ops".parse().unwrap()).await;
    assert_eq!(history.iter().map(|message| message.id).collect::<Vec<_>>(), posted);
}
