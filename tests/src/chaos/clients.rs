//! Clients that continuously write, read and subscribe, each through its own node.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    time::Duration,
};

use holdfast_client::{Client, ClientError, EventKind, HistoryQuery, Target};
use tokio::{
    task::JoinSet,
    time::{sleep, timeout},
};

use super::call_log::{CallLog, MessageKey, text};
use crate::{uploader::random_bytes, wan::upload, workload::outgoing};

/// Pause between a client's calls. It limits the history, which is read back in full at the end.
const PAUSE: Duration = Duration::from_millis(25);
/// The size of each upload, and the pause after it.
const UPLOAD_BYTES: usize = 500_000;
const UPLOAD_PAUSE: Duration = Duration::from_secs(10);
/// Time limit for all clients to stop. Each call times out after ten seconds.
const STOP_TIMEOUT: Duration = Duration::from_secs(30);

/// A client that sends messages sequentially.
#[derive(Debug)]
pub(super) struct Sender {
    client: Client,
    to: Target,
    next: MessageKey,
    call_log: Arc<CallLog>,
}

impl Sender {
    pub(super) fn new(client: Client, to: Target, sender: u64, call_log: Arc<CallLog>) -> Self {
        Self { client, to, next: (sender, 0), call_log }
    }

    /// Sends the next message, and retries with the same request id until it is acknowledged or `stopping` is set.
    pub(super) async fn send_next(&mut self, stopping: &AtomicBool) {
        let name = self.next;
        self.next.1 += 1;
        let (to, text) = (self.to.clone(), text(name));
        let mut message = outgoing(to, text);
        self.call_log.send_begins(name);
        loop {
            match self.client.send(&message).await {
                Ok(sent) => return self.call_log.send_returns(name, &sent),
                Err(ClientError::Unknown { request_id, .. }) => {
                    message.request_id = Some(request_id);
                }
                Err(ClientError::Unavailable { .. }) => {}
                Err(error) => {
                    let sender = name.0;
                    return self
                        .call_log
                        .record_unexpected(format!("{sender} was refused: {error:?}"));
                }
            }
            if stopping.load(Ordering::Relaxed) {
                return;
            }
        }
    }
}

/// All background clients.
#[derive(Debug)]
pub(super) struct Clients {
    tasks: JoinSet<()>,
    subscribers: JoinSet<()>,
    stopping: Arc<AtomicBool>,
    /// The files that were uploaded and read back.
    pub(super) uploads: Arc<AtomicU64>,
}

impl Clients {
    pub(super) fn new() -> Self {
        Self {
            tasks: JoinSet::new(),
            subscribers: JoinSet::new(),
            stopping: Arc::default(),
            uploads: Arc::default(),
        }
    }

    pub(super) fn spawn_writer(&mut self, mut sender: Sender) {
        let stopping = Arc::clone(&self.stopping);
        self.tasks.spawn(async move {
            while !stopping.load(Ordering::Relaxed) {
                sender.send_next(&stopping).await;
                sleep(PAUSE).await;
            }
        });
    }

    /// Starts a client that repeatedly reads the newest message with linearizable consistency.
    pub(super) fn spawn_reader(&mut self, client: Client, of: Target, call_log: Arc<CallLog>) {
        let stopping = Arc::clone(&self.stopping);
        self.tasks.spawn(async move {
            while !stopping.load(Ordering::Relaxed) {
                let call = call_log.read_begins();
                let query = HistoryQuery { limit: Some(1), ..HistoryQuery::default() };
                match client.history(&of, query).await {
                    Ok(page) => call_log.read_returns(call, page.items.last()),
                    Err(ClientError::Unavailable { .. }) => {}
                    Err(error) => {
                        call_log.record_unexpected(format!("a reader was refused: {error:?}"));
                    }
                }
                sleep(PAUSE).await;
            }
        });
    }

    /// Starts uploading files through each of these clients in turn, and reading them back through the next.
    pub(super) fn spawn_uploader(&mut self, mut clients: Vec<Client>, call_log: Arc<CallLog>) {
        let (stopping, uploads) = (Arc::clone(&self.stopping), Arc::clone(&self.uploads));
        self.tasks.spawn(async move {
            while !stopping.load(Ordering::Relaxed) {
                clients.rotate_left(1);
                match upload_and_compare(&clients[0], &clients[1]).await {
                    Ok(true) => drop(uploads.fetch_add(1, Ordering::Relaxed)),
                    Ok(false) => {
                        call_log.record_unexpected("an uploaded file has changed".to_owned());
                    }
                    Err(ClientError::Unknown { .. } | ClientError::Unavailable { .. }) => {}
                    Err(error) => {
                        call_log.record_unexpected(format!("an upload was refused: {error:?}"));
                    }
                }
                sleep(UPLOAD_PAUSE).await;
            }
        });
    }

    /// Starts a client that subscribes to all messages from the beginning of the log.
    pub(super) fn spawn_subscriber(&mut self, client: &Client, name: u64, call_log: Arc<CallLog>) {
        let mut follow = client.follow(Some(0));
        self.subscribers.spawn(async move {
            loop {
                match follow.next().await {
                    Ok(event) if event.kind == EventKind::Message => {
                        let message = event.message.expect("a message comes with its text");
                        call_log.record_delivery(name, &message);
                    }
                    Ok(_) => {}
                    Err(error) => {
                        return call_log.record_unexpected(format!(
                            "subscriber {name} was refused: {error:?}"
                        ));
                    }
                }
            }
        });
    }

    /// Stops the writers and readers; subscribers keep running.
    ///
    /// # Panics
    /// When a client does not stop.
    pub(super) async fn stop_sending(&mut self) {
        self.stopping.store(true, Ordering::Relaxed);
        let all = async {
            while let Some(ended) = self.tasks.join_next().await {
                ended.expect("no client panics");
            }
        };
        timeout(STOP_TIMEOUT, all).await.expect("every client ends");
    }
}

/// Returns whether a file is read back unchanged. It is then dropped, so that a long run stays within the quotas.
async fn upload_and_compare(writer: &Client, reader: &Client) -> Result<bool, ClientError> {
    let name = writer.request_id().to_string();
    let id = upload(writer, &name, UPLOAD_BYTES).await?;
    let (mut file, mut bytes) = (reader.file(id, 0).await?, Vec::new());
    while let Some(part) =
        file.next().await.map_err(|detail| ClientError::Unavailable { detail })?
    {
        bytes.extend_from_slice(part.as_ref());
    }
    writer.drop_file(id).await?;
    Ok(bytes == random_bytes(&name, UPLOAD_BYTES))
}
