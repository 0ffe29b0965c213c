//! A stand-in OpenID Connect provider on loopback, which signs people in without a browser.
//!
//! ```text
//! let provider = OidcProvider::start().await;
//! let cluster = Cluster::start_with(PROGRAMS, 3, &provider.config()).await;
//! let session = provider.sign_in(&cluster, 1, None, json!({}), json!({"sub": "7", "name": "Ann"})).await;
//! ```

use std::{
    fs,
    sync::{
        Arc, Mutex, MutexGuard,
        atomic::{AtomicU64, Ordering},
    },
};

use axum::{
    Router,
    body::{Body, to_bytes},
    extract::{Request, State},
    http::StatusCode,
    response::{IntoResponse as _, Response},
};
use chat::limits::SECOND_US;
use serde_json::{Value, json};
pub use sso_provider::{CLIENT_ID, CLIENT_SECRET, StandIn};
use tempfile::NamedTempFile;
use tokio::{net::TcpListener, sync::watch, task::JoinHandle};

use crate::cluster::{Cluster, eventually};

/// The provider's name in [`OidcProvider::config`].
pub const LABEL: &str = "Stand-in";
const REQUEST_BYTES_MAX: usize = 64 * 1024;

/// The provider's response to requests.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Health {
    /// It responds normally.
    Up,
    /// It responds with status 503.
    Down,
    /// Requests wait until the health changes.
    Stalled,
}

/// A running provider. It stops when it is dropped.
#[derive(Debug)]
pub struct OidcProvider {
    issuer: String,
    shared: Arc<Shared>,
    secret_file: NamedTempFile,
    server: JoinHandle<()>,
}

#[derive(Debug)]
struct Shared {
    stand_in: Mutex<StandIn>,
    health: watch::Sender<Health>,
    ahead_s: AtomicU64,
}

impl OidcProvider {
    /// Starts a provider on a free port.
    ///
    /// # Panics
    /// When it cannot listen, or cannot write the client secret.
    pub async fn start() -> Self {
        Self::start_at("127.0.0.1:0").await
    }

    /// Like [`Self::start`], at this address.
    ///
    /// # Panics
    /// When it cannot listen, or cannot write the client secret.
    pub async fn start_at(address: &str) -> Self {
        // A dropped provider's task closes its listener a moment later.
        let mut listener = None;
        eventually(&format!("{address} is free"), async || {
            listener = TcpListener::bind(address).await.ok();
            listener.is_some()
        })
        .await;
        let listener = listener.expect("the wait has ended");
        let issuer = format!("http://{}", listener.local_addr().expect("an address"));
        let stand_in = Mutex::new(StandIn::new(&issuer));
        let shared = Arc::new(Shared {
            stand_in,
            health: watch::Sender::new(Health::Up),
            ahead_s: AtomicU64::new(0),
        });
        let router = Router::new().fallback(respond).with_state(Arc::clone(&shared));
        let server = tokio::spawn(async {
            axum::serve(listener, router).await.expect("the provider serves");
        });
        let secret_file = NamedTempFile::new().expect("a temporary file");
        fs::write(&secret_file, format!("{CLIENT_SECRET}\n")).expect("the secret can be written");
        Self { issuer, shared, secret_file, server }
    }

    /// Returns the `[sso]` section of `node.toml`.
    #[must_use]
    pub fn config(&self) -> String {
        let (issuer, file) = (&self.issuer, self.secret_file.path().display());
        format!(
            "[sso]\nissuer = '{issuer}'\nclient_id = '{CLIENT_ID}'\nclient_secret_file = '{file}'\n\
             label = '{LABEL}'\n"
        )
    }

    /// Changes how the provider responds.
    pub fn set_health(&self, health: Health) {
        self.shared.health.send_replace(health);
    }

    /// Sets the provider's clock ahead of the real time.
    pub fn set_clock(&self, ahead_s: u64) {
        self.shared.ahead_s.store(ahead_s, Ordering::Relaxed);
    }

    /// Locks the provider's state.
    ///
    /// # Panics
    /// When a request has panicked.
    pub fn stand_in(&self) -> MutexGuard<'_, StandIn> {
        self.shared.stand_in.lock().expect("no request has panicked")
    }

    /// Takes the response of `POST /v1/sso/start`, signs in the person with these claims (at least `sub`), and returns
    /// the body for `POST /v1/sso/finish`.
    ///
    /// # Panics
    /// When the response is not a valid authorization request.
    #[must_use]
    pub fn authorize(&self, started: &Value, claims: Value) -> Value {
        let url = started["url"].as_str().unwrap_or_else(|| panic!("no URL in {started}"));
        let callback = self.stand_in().authorize(url, claims);
        json!({"ticket": started["ticket"], "code": callback.code, "state": callback.state})
    }

    /// Runs a whole flow on one node. `start` is the body of `POST /v1/sso/start`, and `session` a token for the
    /// purposes that need one. Returns the body of the last response, which may be an error.
    ///
    /// # Panics
    /// When the node does not respond, or refuses to start the flow.
    pub async fn sign_in(
        &self,
        cluster: &Cluster,
        id: u64,
        session: Option<&str>,
        start: Value,
        claims: Value,
    ) -> Value {
        let api = cluster.api(id).with_token(session.unwrap_or_default());
        let post = async |step: &str, body: Value| -> Value {
            let request = api.request(&format!("POST /v1/sso/{step}")).json(&body);
            request.send().await.expect("a response").json().await.expect("JSON")
        };
        let started = post("start", start).await;
        post("finish", self.authorize(&started, claims)).await
    }
}

impl Drop for OidcProvider {
    fn drop(&mut self) {
        self.server.abort();
    }
}

async fn respond(State(shared): State<Arc<Shared>>, request: Request) -> Response {
    let (head, body) = request.into_parts();
    let mut health = shared.health.subscribe();
    let is_up =
        health.wait_for(|it| *it != Health::Stalled).await.is_ok_and(|it| *it == Health::Up);
    let (true, Ok(body)) = (is_up, to_bytes(body, REQUEST_BYTES_MAX).await) else {
        return StatusCode::SERVICE_UNAVAILABLE.into_response();
    };
    let now_s = engine::clock::host_us() / SECOND_US + shared.ahead_s.load(Ordering::Relaxed);
    let mut stand_in = shared.stand_in.lock().expect("no request has panicked");
    stand_in.handle(&Request::from_parts(head, body.into()), now_s).map(Body::from)
}
