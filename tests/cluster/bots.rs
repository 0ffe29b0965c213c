//! Incoming webhooks survive a restore and a recovery, API tokens do not, and no secret is ever written out.

use std::{fs, net::TcpListener, path::Path, process::Command};

use holdfast_client::{Client, HistoryQuery};
use memchr::memmem;
use reqwest::{Method, RequestBuilder, StatusCode};
use serde_json::{Value, json};
use tests::{
    cluster::{Cluster, PASSWORD},
    operator_cli::stdout_of,
    uploader::Uploader,
};

use crate::{
    PROGRAMS,
    secret_search::{SecretSearch, files_in},
};

/// Small segments keep the search of the data directories short.
const CONFIG: &str =
    "[storage]\nsegment_bytes = 1048576\n[log]\nlevel = 'trace'\n[outbound]\nallow = ['127.0.0.1']";

/// The secrets that the cluster has issued.
struct Secrets {
    hook: String,
    hook_id: String,
    write: String,
    read: String,
    search: SecretSearch,
}

impl Secrets {
    async fn create(api: &Uploader) -> Self {
        let create = async |path, body: Value| -> Value {
            let created = api
                .request_with_retry(Method::POST, path, StatusCode::CREATED, |it| it.json(&body));
            created.await.json().await.unwrap()
        };
        let hook = create("/v1/hooks", json!({"channel": "ops", "label": "Alerts"})).await;
        let write = create("/v1/tokens", json!({"label": "write", "bot": "alerts"})).await;
        let read = create("/v1/tokens", json!({"label": "read", "scope": "read"})).await;
        let text = |value: &Value| value.as_str().unwrap().to_owned();
        let (hook_id, write, read) =
            (text(&hook["id"]), text(&write["token"]), text(&read["token"]));
        let hook = text(&hook["url"]).rsplit('/').next().unwrap().to_owned();
        let mut search = SecretSearch::new();
        for secret in [&hook, &write, &read] {
            search.add(secret, secret);
        }
        Self { hook, hook_id, write, read, search }
    }

    /// Sends a request, checks that the response holds no secret, and returns its status.
    async fn status(&self, request: RequestBuilder) -> u16 {
        let response = request.send().await.unwrap();
        let (status, headers) = (response.status(), format!("{:?}", response.headers()));
        let body = response.text().await.unwrap();
        self.search
            .assert_absent(&format!("the response {body}"), format!("{headers}{body}").as_bytes());
        status.as_u16()
    }

    /// Posts one alert to a node, and makes other requests that succeed or fail.
    async fn use_on(&self, cluster: &Cluster, id: u64) {
        let (http, Self { hook, write, read, .. }) = (cluster.http(), self);
        let get = |path: &str| http.get(format!("{}{path}", cluster.url(id)));
        let post = |path: &str| http.post(format!("{}{path}", cluster.url(id)));
        let (hook_path, alert) = (format!("/v1/hooks/{hook}"), json!({"text": "disk full"}));
        let message = json!({"to": "#ops", "text": "hello"});
        for request in [
            post(&hook_path).json(&alert),
            post("/v1/messages").bearer_auth(write).json(&message),
            get("/v1/me").bearer_auth(read),
        ] {
            let description = format!("{request:?}");
            assert!((200..300).contains(&self.status(request).await), "{description}");
        }
        for request in [
            post(&hook_path).body("{"),
            post(&hook_path).json(&json!({})),
            post(&format!("{hook_path}x")).json(&alert),
            post(&format!("{hook_path}/")).json(&alert),
            post(&format!("{hook_path}%ff")).json(&alert),
            post(&format!("/hooks/{hook}")).json(&alert),
            post(&format!("/v1/hooks/{write}")).json(&alert),
            get(&hook_path),
            http.delete(format!("{}{hook_path}", cluster.url(id))).bearer_auth(write),
            get("/v1/me").bearer_auth(hook),
            get("/v1/me").bearer_auth(format!("{write}x")),
            get("/v1/me").header("authorization", write),
            get(&format!("/v1/me?token={write}")),
            get("/v1/admin/backup").bearer_auth(read),
            post("/v1/messages").bearer_auth(read).json(&message),
        ] {
            let description = format!("{request:?}");
            assert!((400..500).contains(&self.status(request).await), "{description}");
        }
        assert_eq!(self.status(get("/metrics").bearer_auth(read)).await, 200);
    }

    /// Starts a restored or recovered cluster, and checks that only the hook works there.
    async fn check_new_cluster(&self, mut cluster: Cluster, output: &str) {
        let line = format!("  {}  \"Alerts\" posts as @alerts to #ops\n", self.hook_id);
        assert!(output.contains(&line) && output.contains("API tokens are not"), "{output}");
        self.search.assert_absent("the output", output.as_bytes());
        cluster.spawn_all().await;
        let (http, url) = (cluster.http(), cluster.url(1));
        let alert = http.post(format!("{url}/v1/hooks/{}", self.hook));
        assert_eq!(self.status(alert.json(&json!({"text": "still here"}))).await, 200);
        for token in [&self.write, &self.read] {
            assert_eq!(self.status(http.get(format!("{url}/v1/me")).bearer_auth(token)).await, 401);
        }
        let owner = cluster.client(&[1]);
        owner.login("owner", PASSWORD).await.unwrap();
        assert_eq!(last_text(&owner).await, "still here");
    }
}

async fn last_text(reader: &Client) -> String {
    let mut page = reader.history(&"#ops".parse().unwrap(), HistoryQuery::default()).await.unwrap();
    page.items.pop().unwrap().text.unwrap()
}

/// The output of `node restore`. Its cluster is never started.
fn restore_output(backup: &Path) -> String {
    let dir = tempfile::tempdir().unwrap();
    let mut restore = Command::new(PROGRAMS.node);
    restore.arg("restore").arg(backup).args(["--nodes", "127.0.0.1", "--dir"]);
    stdout_of(restore.arg(dir.path().join("team")))
}

#[tokio::test(flavor = "multi_thread")]
async fn only_hooks_survive_a_restore_and_no_secret_is_written_out() {
    let mut cluster = Cluster::start_with(PROGRAMS, 3, CONFIG).await;
    let owner = cluster.owner().await;
    owner.create_channel("ops", false, None).await.unwrap();
    let api = Uploader::new(&cluster, &cluster.ids(), &owner.token().unwrap());
    let mut secrets = Secrets::create(&api).await;
    for id in cluster.ids() {
        secrets.use_on(&cluster, id).await;
    }

    let backup = cluster.dir().join("team.backup");
    let download = api.request_with_retry(Method::GET, "/v1/admin/backup", StatusCode::OK, |it| it);
    fs::write(&backup, download.await.bytes().await.unwrap()).unwrap();

    // Nothing triggers this webhook. The recovery below pauses it.
    let receiver = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}/{}", receiver.local_addr().unwrap(), secrets.hook);
    let webhook = json!({"url": url, "on": "word:never"});
    let path = "/v1/bots/alerts/webhook";
    let set = api.request_with_retry(Method::PUT, path, StatusCode::OK, |it| it.json(&webhook));
    let set: Value = set.await.json().await.unwrap();
    let signing_key = set["secret"].as_str().unwrap().trim_start_matches("whsec_");
    secrets.search.add("the signing key", signing_key);
    cluster.converged(&owner).await;

    // The last node refuses an alert for lack of a quorum.
    cluster.kill_all(&[2, 3]);
    let alert = cluster.http().post(format!("{}/v1/hooks/{}", cluster.url(1), secrets.hook));
    let alert = alert.header("holdfast-timeout-ms", 200).json(&json!({"text": "no quorum"}));
    assert!((500..600).contains(&secrets.status(alert).await));
    cluster.kill(1);

    let mut has_messages = false;
    for file in files_in(&cluster.dir()) {
        let (place, bytes) = (file.display().to_string(), fs::read(&file).unwrap());
        secrets.search.assert_absent(&place, &bytes);
        has_messages |= file != backup && memmem::find(&bytes, b"disk full").is_some();
    }
    assert!(has_messages, "the search covers the data directories");
    assert!(cluster.log(1).contains("DEBUG"), "the log is verbose");

    let (restored, restore_output) =
        (Cluster::restore(PROGRAMS, 1, &backup), restore_output(&backup));
    let (recovered, recover_output) = cluster.recover();
    assert!(recover_output.contains("outgoing webhooks (1) are paused"), "{recover_output}");
    tokio::join!(
        secrets.check_new_cluster(restored, &restore_output),
        secrets.check_new_cluster(recovered, &recover_output),
    );
}
