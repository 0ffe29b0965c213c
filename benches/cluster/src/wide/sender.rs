//! A member who keeps sending to a channel of their own, and records how long each send takes.

use std::{
    ops::Range,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::{Duration, Instant},
};

use anyhow::Result;
use harness::api::Api;
use serde_json::json;
use tokio::{task::JoinHandle, time::sleep};

const PAUSE: Duration = Duration::from_millis(2);
/// A send is retried after this time, and its wait continues.
const ATTEMPT_TIME_MAX: Duration = Duration::from_secs(3);

pub(super) struct Sender {
    is_stopped: Arc<AtomicBool>,
    task: JoinHandle<Vec<Range<Instant>>>,
}

impl Sender {
    pub(super) fn start(api: Api) -> Self {
        let is_stopped = Arc::new(AtomicBool::new(false));
        let flag = Arc::clone(&is_stopped);
        let task = tokio::spawn(async move {
            let mut sends = Vec::new();
            while !flag.load(Ordering::Relaxed) {
                let started = Instant::now();
                while send(&api).await.is_err() && !flag.load(Ordering::Relaxed) {
                    sleep(PAUSE).await;
                }
                sends.push(started..Instant::now());
                sleep(PAUSE).await;
            }
            sends
        });
        Self { is_stopped, task }
    }

    /// Returns the time span of each send, including its retries.
    pub(super) async fn stop(self) -> Result<Vec<Range<Instant>>> {
        self.is_stopped.store(true, Ordering::Relaxed);
        Ok(self.task.await?)
    }
}

/// Sends one message.
pub(super) async fn send(api: &Api) -> Result<()> {
    let request =
        api.request_with("POST /v1/messages", &json!({"to": "#sends", "text": "ping"}), None);
    request.timeout(ATTEMPT_TIME_MAX).send().await?.error_for_status()?.bytes().await?;
    Ok(())
}
