//! A stand-in push service on loopback that records every request.

use std::{
    collections::BTreeMap,
    future::pending,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use axum::{
    Router,
    body::Bytes,
    extract::{Path, State},
    http::{HeaderMap, StatusCode},
    routing::post,
};
use serde_json::{Value, json};
use tokio::net::TcpListener;

/// The lines of `node.toml` that admit the service and shorten the delay.
pub const NODE_CONFIG: &str =
    "[outbound]\nallow = ['127.0.0.1']\n[push]\nhosts = ['127.0.0.1']\ndelay = '400ms'";
/// The last segment of every endpoint. It must appear in no log.
pub const SECRET_PATH: &str = "secret-push-path";
/// The public key of every device. The three keys are those of RFC 8291, section 5.
pub const PUBLIC_KEY: &str =
    "BCVxsr7N_eNgVRqvHtD0zTZsEc6-VV-JvLexhqUzORcxaOzi6-AYWXvTBHm4bjyPjs7Vd8pZGH6SRpkNtoIAiw4";
/// The private key of every device.
pub const PRIVATE_KEY: &str = "q1dXpw3UpT5VOmu_cf_v6ih07Aems3njxI-JWgLcM94";
/// The authentication secret of every device.
pub const AUTH: &str = "BTBZMqHH6r4Tts7J_aSIgg";

/// The service's reaction to pushes for one device.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Response {
    /// Respond with this status.
    Status(u16),
    /// Never respond.
    Stall,
}

/// The default reaction.
pub const ACCEPT: Response = Response::Status(201);

/// A recorded request.
#[derive(Clone, Debug)]
pub struct Push {
    /// The name in its endpoint.
    pub device: String,
    /// Its headers, by lowercase name.
    pub headers: BTreeMap<String, String>,
    /// Its encrypted body.
    pub body: Vec<u8>,
    /// The service's reaction.
    pub response: Response,
}

/// A running service. Clones share it.
#[derive(Clone, Debug)]
pub struct PushService {
    origin: String,
    shared: Arc<Mutex<Shared>>,
}

#[derive(Debug, Default)]
struct Shared {
    responses: BTreeMap<String, Response>,
    pushes: Vec<Push>,
}

impl PushService {
    /// Starts the service on a free port.
    ///
    /// # Panics
    /// If no port is free.
    pub async fn start() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port is free");
        let origin = format!("http://{}", listener.local_addr().expect("the socket is bound"));
        let service = Self { origin, shared: Arc::default() };
        let router = Router::new().route("/{device}/{secret}", post(receive));
        let router = router.with_state(service.clone());
        tokio::spawn(async move { axum::serve(listener, router).await });
        service
    }

    /// The scheme, address and port.
    #[must_use]
    pub fn origin(&self) -> &str {
        &self.origin
    }

    /// The body of `POST /v1/me/push` for the device with this name.
    #[must_use]
    pub fn subscription(&self, device: &str) -> Value {
        let endpoint = format!("{}/{device}/{SECRET_PATH}", self.origin);
        json!({"endpoint": endpoint, "expirationTime": null, "keys": {"p256dh": PUBLIC_KEY, "auth": AUTH}})
    }

    /// Sets the reaction to a device's future pushes.
    pub fn respond(&self, device: &str, response: Response) {
        self.shared().responses.insert(device.to_owned(), response);
    }

    /// All requests for a device so far, accepted or not.
    #[must_use]
    pub fn pushes(&self, device: &str) -> Vec<Push> {
        self.shared().pushes.iter().filter(|push| push.device == device).cloned().collect()
    }

    fn shared(&self) -> MutexGuard<'_, Shared> {
        self.shared.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

async fn receive(
    State(service): State<PushService>,
    Path((device, _)): Path<(String, String)>,
    headers: HeaderMap,
    body: Bytes,
) -> StatusCode {
    let response = service.shared().responses.get(&device).copied().unwrap_or(ACCEPT);
    let headers = headers.iter().map(|(name, value)| {
        (name.to_string(), String::from_utf8_lossy(value.as_bytes()).into_owned())
    });
    let push = Push { device, headers: headers.collect(), body: body.into(), response };
    service.shared().pushes.push(push);
    match response {
        Response::Status(status) => StatusCode::from_u16(status).expect("the status is valid"),
        Response::Stall => pending().await,
    }
}
