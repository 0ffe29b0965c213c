//! A receiver of webhooks and slash commands that records every request.

use std::{
    collections::BTreeMap,
    future::pending,
    io::Write as _,
    process::{Command, Stdio},
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, Ordering},
    },
};

use axum::{
    Router,
    extract::{Path, State},
    http::{HeaderMap, StatusCode},
    routing::post,
};
use serde_json::{Value, json};
use tokio::net::TcpListener;

/// The last segment of every URL. It must appear in no log.
pub(super) const SECRET_PATH: &str = "secret-path";

/// Verifies signatures with the specification's own library. The library parses the body only after the signature.
const VERIFY: &str = "
import json, sys, standardwebhooks
for secret, headers, body in json.load(sys.stdin):
    webhook = standardwebhooks.Webhook(secret)
    try:
        webhook.verify(body, headers)
    except json.JSONDecodeError:
        assert headers['content-type'] == 'application/x-www-form-urlencoded'
    try:
        webhook.verify(body + ' ', headers)
        sys.exit('a changed body was accepted')
    except standardwebhooks.WebhookVerificationError:
        pass
";

#[derive(Clone, Debug)]
pub(super) struct Request {
    name: String,
    pub(super) headers: BTreeMap<String, String>,
    pub(super) body: String,
    is_accepted: bool,
}

#[derive(Default)]
pub(super) struct Receiver {
    origin: String,
    requests: Mutex<Vec<Request>>,
    /// Each stalled request holds a clone.
    stalled: Arc<()>,
    is_repaired: AtomicBool,
}

impl Receiver {
    pub(super) async fn start() -> Arc<Self> {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let origin = format!("http://{}", listener.local_addr().unwrap());
        let receiver = Arc::new(Self { origin, ..Self::default() });
        let router = Router::new().route("/{name}/{secret}", post(respond));
        let router = router.with_state(Arc::clone(&receiver));
        tokio::spawn(async move { axum::serve(listener, router).await });
        receiver
    }

    pub(super) fn url(&self, name: &str) -> String {
        format!("{}/{name}/{SECRET_PATH}", self.origin)
    }

    pub(super) fn repair_flaky(&self) {
        self.is_repaired.store(true, Ordering::Relaxed);
    }

    pub(super) fn stalled(&self) -> usize {
        Arc::strong_count(&self.stalled) - 1
    }

    pub(super) fn requests(&self, name: &str) -> Vec<Request> {
        self.requests.lock().unwrap().iter().filter(|it| it.name == name).cloned().collect()
    }

    /// The texts that a webhook has accepted, without repeated `webhook-id`s.
    pub(super) fn texts(&self, name: &str) -> Vec<String> {
        let mut first: Vec<Request> = Vec::new();
        for request in self.requests(name).into_iter().filter(|it| it.is_accepted) {
            if first.iter().all(|it| it.headers["webhook-id"] != request.headers["webhook-id"]) {
                first.push(request);
            }
        }
        first.iter().map(|it| it.json()["data"]["text"].as_str().unwrap().to_owned()).collect()
    }

    pub(super) fn assert_signed(&self, secrets: &BTreeMap<String, String>) {
        let requests = self.requests.lock().unwrap().clone();
        let signed = requests.iter().map(|it| json!([secrets[&it.name], it.headers, it.body]));
        let mut command = Command::new("python3");
        let mut python = command.args(["-c", VERIFY]).stdin(Stdio::piped()).spawn().unwrap();
        python
            .stdin
            .take()
            .unwrap()
            .write_all(signed.collect::<Value>().to_string().as_bytes())
            .unwrap();
        assert!(python.wait().unwrap().success(), "standardwebhooks accepts every signature");
    }
}

impl Request {
    pub(super) fn json(&self) -> Value {
        serde_json::from_str(&self.body).unwrap()
    }
}

/// `flaky` fails once, accepts once, and then stalls until it is repaired. `stalled*` never respond. `deploy` is a
/// slash command.
async fn respond(
    State(receiver): State<Arc<Receiver>>,
    Path((name, _)): Path<(String, String)>,
    headers: HeaderMap,
    body: String,
) -> (StatusCode, &'static str) {
    let ok = |body| Some((StatusCode::OK, body));
    let failure = Some((StatusCode::SERVICE_UNAVAILABLE, ""));
    let text = body.rsplit_once("&text=").map(|(_, text)| text);
    let response = match (name.as_str(), receiver.requests(&name).len(), text) {
        ("flaky", 0, _) | ("deploy", _, Some("fail")) => failure,
        ("flaky", 2.., _) if !receiver.is_repaired.load(Ordering::Relaxed) => None,
        ("deploy", _, Some("stall")) => None,
        _ if name.starts_with("stalled") => None,
        ("deploy", _, Some("all")) => ok(r#"{"response_type":"in_channel","text":"*Deployed*"}"#),
        ("deploy", _, Some("quiet")) => ok(""),
        _ => ok("Only for you"),
    };
    let headers = headers.iter().map(|(name, it)| (name.to_string(), it.to_str().unwrap().into()));
    let is_accepted = response.is_some_and(|(status, _)| status.is_success());
    let request = Request { name, headers: headers.collect(), body, is_accepted };
    receiver.requests.lock().unwrap().push(request);
    let Some(response) = response else {
        let _stalled = Arc::clone(&receiver.stalled);
        return pending().await;
    };
    response
}
