//! The manual's nginx and Caddy configurations in front of three nodes. Only addresses, ports and certificate paths
//! are replaced.

use std::{
    fs,
    net::{IpAddr, Ipv4Addr},
    process::{Child, Command},
};

use holdfast_client::{Client, EventKind, Follow, Message, Options, Target};
use reqwest::{Response, StatusCode};
use serde_json::{Value, json};
use tempfile::TempDir;
use tests::{
    cluster::{Cluster, PASSWORD, WAIT_TIMEOUT, eventually, free_ports},
    delivery::{BackgroundSender, check_delivery_guarantees, full_history},
    kill_on_exit,
    nginx::Nginx,
    prerequisites::{program, require},
    uploader::random_bytes,
};
use tokio::time::timeout;

use crate::PROGRAMS;

const NGINX_CONF: &str = include_str!("../../docs/operations/proxies/nginx.conf");
const CADDYFILE: &str = include_str!("../../docs/operations/proxies/Caddyfile");

/// Keeps Caddy on loopback, and stops it from contacting a certificate authority.
const CADDY_GLOBAL_OPTIONS: &str = "{
    admin off
    auto_https off
    ocsp_stapling off
    default_bind 127.0.0.1
    servers {
        protocols h1 h2
    }
    log {
        level ERROR
    }
}
";

#[tokio::test(flavor = "multi_thread")]
async fn nginx_serves_a_cluster_through_the_loss_of_its_leader() {
    let site = Site::new();
    let (https, http) = (site.port, free_ports(1)[0] + 1);
    let config = site
        .localize(NGINX_CONF)
        .replace("listen 443", &format!("listen 127.0.0.1:{https}"))
        .replace("listen [::]:443", &format!("listen 127.0.0.9:{https}"))
        .replace("listen 80", &format!("listen 127.0.0.1:{http}"))
        .replace("listen [::]:80", &format!("listen 127.0.0.9:{http}"));
    let _nginx = Nginx::serve(&config, https).await;
    Box::pin(site.check()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn caddy_serves_a_cluster_through_the_loss_of_its_leader() {
    let site = Site::new();
    let _caddy = Caddy::start(&site.localize(CADDYFILE));
    Box::pin(site.check()).await;
}

/// A running Caddy, which logs its errors to the test's stderr. It is killed when this is dropped.
struct Caddy {
    child: Child,
    _home: TempDir,
}

impl Caddy {
    fn start(site: &str) -> Self {
        let caddy = require(program("caddy", "caddy"));
        let setpriv = require(program("setpriv", "util-linux"));
        let home = tempfile::tempdir().unwrap();
        fs::write(home.path().join("Caddyfile"), [CADDY_GLOBAL_OPTIONS, site].concat()).unwrap();
        let mut command = Command::new(setpriv);
        command.args(["--pdeathsig", "KILL"]).arg(caddy).args(["run", "--config", "Caddyfile"]);
        command.current_dir(home.path()).env_clear().env("HOME", home.path());
        Self { child: kill_on_exit::start(command).unwrap(), _home: home }
    }
}

impl Drop for Caddy {
    fn drop(&mut self) {
        // It may have exited already.
        drop(self.child.kill());
        drop(self.child.wait());
    }
}

/// Three nodes that are configured for a proxy on `port`.
struct Site {
    cluster: Cluster,
    port: u16,
    url: String,
}

impl Site {
    fn new() -> Self {
        let mut cluster = Cluster::init(PROGRAMS, 3);
        cluster.serve_plaintext();
        cluster.configure("[limits]\nfailed_logins_per_address = 1\nfailed_logins_per_name = 0");
        // On a busy machine, the default would cause elections that the test does not intend.
        cluster.configure("[timing]\nelection_ms = 1000");
        let port = free_ports(1)[0] + 1;
        let url = format!("https://127.0.0.1:{port}");
        for id in cluster.ids() {
            let file = cluster.node_dir(id).join("node.toml");
            let mut text = fs::read_to_string(&file)
                .unwrap()
                .replace("[cluster]\n", &format!("[cluster]\npublic = \"{url}\"\n"))
                .replace("[listen]\n", "[listen]\ntrusted_proxies = [\"127.0.0.1\"]\n");
            for other in cluster.ids() {
                text = text.replace(cluster.url(other), &url);
            }
            fs::write(file, text).unwrap();
        }
        Self { cluster, port, url }
    }

    /// Replaces the example's node addresses, host name and certificate.
    fn localize(&self, config: &str) -> String {
        let keys = self.cluster.node_dir(1);
        let mut config = config
            .replace("https://chat.example.org", &self.url)
            .replace("chat.example.org", "127.0.0.1")
            .replace("/etc/ssl/holdfast/fullchain.pem", keys.join("node.pem").to_str().unwrap())
            .replace("/etc/ssl/holdfast/privkey.pem", keys.join("node.key").to_str().unwrap());
        for id in self.cluster.ids() {
            let address = self.cluster.url(id).trim_start_matches("http://");
            config = config.replace(&format!("10.0.0.1{id}:7411"), address);
        }
        assert!(!config.contains("10.0.0."), "every node address must be replaced: {config}");
        config
    }

    /// Returns an HTTP client that connects from 127.0.0.`host`.
    fn http(&self, host: u8) -> reqwest::Client {
        let ca = reqwest::Certificate::from_pem(&fs::read(self.cluster.ca()).unwrap()).unwrap();
        let builder = reqwest::Client::builder().tls_certs_only([ca]).no_proxy();
        let from = IpAddr::from([127, 0, 0, host]);
        builder.local_address(from).timeout(WAIT_TIMEOUT).build().unwrap()
    }

    async fn check(mut self) {
        self.cluster.spawn_all().await;
        let (http, ready) = (self.http(1), format!("{}/readyz", self.url));
        respond(|| http.get(&ready)).await.error_for_status().unwrap();
        let options = Options::new(vec![self.url.parse().unwrap()]);
        let options = Options { ca: Some(self.cluster.ca()), timeout: WAIT_TIMEOUT, ..options };
        let owner = Client::new(options).unwrap();
        owner.register("owner", PASSWORD, Some(&self.cluster.owner_token())).await.unwrap();
        owner.create_channel("general", false, None).await.unwrap();

        let token = self.check_browser_sign_in().await;
        // The upload mostly waits for the nodes' pacing, so another check runs meanwhile.
        tokio::join!(self.check_upload(&token), self.check_login_limits());
        self.check_mcp(&owner).await;
        self.check_status(&owner).await;
        Box::pin(self.check_failover(&owner)).await;
        self.check_outage(&owner).await;
    }

    /// The stateless protocol is refused if a proxy drops one of its headers.
    async fn check_mcp(&self, owner: &Client) {
        let token =
            owner.create_token("mcp", holdfast_client::TokenScope::Read, None, None).await.unwrap();
        let meta = json!({"io.modelcontextprotocol/protocolVersion": "2026-07-28",
            "io.modelcontextprotocol/clientCapabilities": {}});
        let body = json!({"jsonrpc": "2.0", "id": 1, "method": "tools/call",
            "params": {"name": "list_conversations", "_meta": meta}});
        let (http, token) = (self.http(1), token.token.unwrap());
        let request = || {
            http.post(format!("{}/mcp", self.url))
                .bearer_auth(token.expose())
                .header("mcp-protocol-version", "2026-07-28")
                .header("mcp-method", "tools/call")
                .header("mcp-name", "list_conversations")
                .json(&body)
        };
        let response: Value = respond(request).await.json().await.unwrap();
        assert_eq!(response["result"]["isError"], false, "{response}");
    }

    /// The genesis has the nodes' own URLs, as in a cluster that got its proxy later.
    async fn check_status(&self, owner: &Client) {
        let nodes = owner.cluster().await.unwrap().nodes;
        assert!(nodes.iter().all(|node| node.client.as_ref() == Some(&self.url)), "{nodes:?}");
        let chatctl = |args: &[&str]| {
            let mut command = Command::new(PROGRAMS.chatctl());
            command.env_clear().env("HOME", self.cluster.dir()).env("HOLDFAST_PASSWORD", PASSWORD);
            command.args(["--endpoint", &self.url, "--ca"]).arg(self.cluster.ca());
            String::from_utf8(command.args(args).output().unwrap().stdout).unwrap()
        };
        eventually("doctor reaches every node through the proxy", async || {
            chatctl(&["login", "owner"]);
            let report = chatctl(&["doctor"]);
            report.contains("no node takes scheduled backups") && !report.contains("not checked")
        })
        .await;
        assert_eq!(chatctl(&["cluster", "verify"]), "", "a node is never compared with itself");
    }

    /// Kills the remaining nodes one by one.
    async fn check_outage(&mut self, owner: &Client) {
        let mut running = self.cluster.ids();
        running.retain(|id| self.cluster.is_started(*id));
        self.cluster.kill(running[0]);
        let http = self.http(1);
        eventually("the last node reports the outage through the proxy", async || {
            let response = http.get(format!("{}/readyz", self.url)).send().await.unwrap();
            response.text().await.unwrap().contains("chat is down")
        })
        .await;
        owner.cluster().await.unwrap();
        self.cluster.kill(running[1]);
        let response = http.post(format!("{}/v1/messages", self.url)).send().await.unwrap();
        assert_eq!(response.status(), StatusCode::GATEWAY_TIMEOUT);
    }

    /// Signs in as the web client does, and exchanges the cookie for a token.
    async fn check_browser_sign_in(&self) -> String {
        let http = self.http(1);
        let post = |path| http.post(format!("{}{path}", self.url)).header("origin", &self.url);
        let credentials = json!({"name": "owner", "password": PASSWORD});
        let response = respond(|| post("/v1/login").json(&credentials)).await;
        assert!(response.headers().contains_key("strict-transport-security"), "{response:?}");
        let cookie = response.headers()["set-cookie"].to_str().unwrap();
        assert!(cookie.starts_with("__Host-") && cookie.contains("; Secure"), "{cookie}");
        let (cookie, _attributes) = cookie.split_once(';').unwrap();
        let response = respond(|| post("/v1/token").header("cookie", cookie)).await;
        let body: Value = response.error_for_status().unwrap().json().await.unwrap();
        body["token"].as_str().unwrap().to_owned()
    }

    /// Uploads 20 MB without splitting it into chunks, and downloads it. Nodes slow uploads down on a busy machine,
    /// so an upload that is cut short is resumed for as long as it makes progress.
    async fn check_upload(&self, token: &str) {
        // Generating every byte is slow in a test build. A prime period still reveals a misplaced chunk.
        let (http, bytes) = (self.http(1), random_bytes("proxied", 1_000_003).repeat(20));
        let files = format!("{}/v1/files", self.url);
        let create = || http.post(&files).bearer_auth(token).header("upload-length", bytes.len());
        let response = respond(create).await;
        assert_eq!(response.status(), StatusCode::CREATED);
        let file = response.url().join(response.headers()["location"].to_str().unwrap()).unwrap();
        assert!(file.as_str().starts_with(&files), "{file}");
        let mut offset = 0;
        while offset < bytes.len() {
            let before = offset;
            eventually("the upload makes progress", async || {
                let rest =
                    http.patch(file.clone()).bearer_auth(token).header("upload-offset", offset);
                if let Ok(response) = rest.body(bytes[offset..].to_vec()).send().await {
                    assert_ne!(response.status(), StatusCode::PAYLOAD_TOO_LARGE);
                }
                let head = respond(|| http.head(file.clone()).bearer_auth(token)).await;
                offset = head.headers()["upload-offset"].to_str().unwrap().parse().unwrap();
                offset > before
            })
            .await;
        }
        let response = respond(|| http.get(file.clone()).bearer_auth(token)).await;
        assert!(response.bytes().await.unwrap() == bytes, "the download differs from the upload");
    }

    async fn check_login_limits(&self) {
        let login = async |http: &reqwest::Client, forged: Ipv4Addr| {
            let request = || {
                http.post(format!("{}/v1/login", self.url))
                    .header("x-forwarded-for", forged.to_string())
                    .json(&json!({"name": "owner", "password": "wrong password"}))
            };
            respond(request).await.status()
        };
        // Each node has its own limit, and the proxy uses the nodes in turn.
        let (first, mut forged, mut refusals) = (self.http(2), Ipv4Addr::new(10, 0, 0, 0), 0);
        eventually("every node limits the first client", async || {
            forged = Ipv4Addr::from_bits(forged.to_bits() + 1);
            let is_limited = login(&first, forged).await == StatusCode::TOO_MANY_REQUESTS;
            refusals = if is_limited { refusals + 1 } else { 0 };
            refusals == 3
        })
        .await;
        let status = login(&self.http(3), Ipv4Addr::new(127, 0, 0, 2)).await;
        assert_eq!(status, StatusCode::UNAUTHORIZED, "the second client has its own limit");
    }

    /// Kills the leader while one client sends and three subscribe, one through each node in turn.
    async fn check_failover(&mut self, owner: &Client) {
        let general: Target = "#general".parse().unwrap();
        let mut subscriptions = [(); 3].map(|()| owner.follow(None));
        for subscription in &mut subscriptions {
            assert_eq!(subscription.next().await.unwrap().kind, EventKind::Ready);
        }
        let sender = BackgroundSender::start(owner.clone(), general.clone(), "owner");
        sender.wait_for_acks(10).await;
        let leader = self.cluster.leader(owner).await;
        self.cluster.kill(leader);
        sender.wait_for_acks(20).await;
        let sent = sender.stop().await;
        assert_eq!((sent.unknown.len(), sent.unavailable), (0, 0), "every send succeeds");
        let history = full_history(owner, &general).await;
        check_delivery_guarantees(&history, &[sent]);
        for subscription in &mut subscriptions {
            for expected in &history {
                assert_eq!(next_message(subscription).await.id, expected.id);
            }
        }
    }
}

/// Repeats a request until a node handles it. A proxy skips nodes for a while after they start.
async fn respond(request: impl Fn() -> reqwest::RequestBuilder) -> Response {
    let mut response = None;
    eventually("a node responds through the proxy", async || {
        response = request().send().await.ok().filter(|it| !it.status().is_server_error());
        response.is_some()
    })
    .await;
    response.unwrap()
}

async fn next_message(subscription: &mut Follow) -> Message {
    let message = async {
        loop {
            let event = subscription.next().await.unwrap();
            if event.kind == EventKind::Message {
                return event.message.unwrap();
            }
        }
    };
    timeout(WAIT_TIMEOUT, message).await.unwrap()
}
