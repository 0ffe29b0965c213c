//! The accounts of the demonstration, which keep sending numbered messages to one channel.

use std::{
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use chat::limits::PAGE_MAX;
use futures_util::FutureExt as _;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use tokio::{
    task::JoinSet,
    time::{Instant, sleep},
};

use super::comparison::Message;
use crate::{NodeError, cli::dev::api::Api};

/// The first account is the owner.
pub(super) const ACCOUNTS: [&str; 3] = ["alice", "bob", "carol"];
const CHANNEL: &str = "demo";
/// An account's pause between an acknowledgement and its next message.
const SEND_PAUSE: Duration = Duration::from_millis(20);

#[derive(Debug, Default)]
pub(super) struct Traffic {
    senders: JoinSet<()>,
    shared: Arc<Mutex<Shared>>,
}

#[derive(Debug, Default)]
struct Shared {
    acknowledged: Vec<Acknowledged>,
    error: Option<NodeError>,
    is_stopping: bool,
}

#[derive(Debug)]
struct Acknowledged {
    message: Message,
    first_sent: Instant,
    at: Instant,
}

impl Traffic {
    /// Creates the accounts and starts sending. Returns the owner's session too.
    pub(super) async fn start(mut api: Api, owner_token: &str) -> Result<(Self, Api), NodeError> {
        let (mut traffic, mut owner) = (Self::default(), api.clone());
        for name in ACCOUNTS {
            api.use_next_node();
            let mut session = api.clone();
            let invite = owner.token.is_none().then_some(owner_token);
            // The token is random and private, so it also serves as the password.
            let account = json!({"name": name, "password": owner_token, "invite": invite});
            session.token = parse(session.post("/v1/register", account).await?["token"].take())?;
            if invite.is_some() {
                session.post("/v1/channels", json!({"name": CHANNEL})).await?;
                owner = session.clone();
            } else {
                session.post(&format!("/v1/channels/{CHANNEL}/join"), Value::Null).await?;
            }
            let shared = Arc::clone(&traffic.shared);
            let sender = async move {
                if let Err(error) = send(session, name, &shared).await {
                    lock(&shared).error = Some(error);
                }
            };
            traffic.senders.spawn(sender.boxed());
        }
        Ok((traffic, owner))
    }

    /// Fails if a message was refused, or no node has served it for a long time.
    pub(super) fn check(&self) -> Result<(), NodeError> {
        lock(&self.shared).error.take().map_or(Ok(()), Err)
    }

    pub(super) fn acknowledged(&self) -> Vec<Message> {
        lock(&self.shared).acknowledged.iter().map(|it| it.message.clone()).collect()
    }

    /// Returns the times of the acknowledgements for messages that were first sent after `moment`. An earlier
    /// message may have been committed before that moment, and so proves nothing.
    pub(super) fn acknowledged_after(&self, moment: Instant) -> Vec<Instant> {
        let shared = lock(&self.shared);
        shared.acknowledged.iter().filter(|it| it.first_sent > moment).map(|it| it.at).collect()
    }

    /// Waits until every message in flight is acknowledged, and sends no more.
    pub(super) async fn stop(&mut self) -> Result<(), NodeError> {
        lock(&self.shared).is_stopping = true;
        while self.senders.join_next().await.is_some() {}
        self.check()
    }
}

async fn send(mut api: Api, name: &str, shared: &Mutex<Shared>) -> Result<(), NodeError> {
    for number in (1_u64..).take_while(|_| !lock(shared).is_stopping) {
        let (text, first_sent) = (format!("{name} {number}"), Instant::now());
        let body = json!({"to": format!("#{CHANNEL}"), "text": text});
        let seq = parse(api.post("/v1/messages", body).await?["seq"].take())?;
        let message = Message { seq, author: Some(name.to_owned()), text: Some(text) };
        lock(shared).acknowledged.push(Acknowledged { message, first_sent, at: Instant::now() });
        sleep(SEND_PAUSE).await;
    }
    Ok(())
}

/// Reads the channel's whole history.
pub(super) async fn history(api: &mut Api) -> Result<Vec<Message>, NodeError> {
    let mut history: Vec<Message> = Vec::new();
    loop {
        let after = history.last().map_or(0, |message| message.seq);
        let path = format!("/v1/channels/{CHANNEL}/messages?after={after}&limit={PAGE_MAX}");
        let mut page = api.get(&path).await?;
        history.append(&mut parse(page["items"].take())?);
        if page["more_after"] != true {
            return Ok(history);
        }
    }
}

pub(super) fn parse<T: DeserializeOwned>(json: Value) -> Result<T, NodeError> {
    serde_json::from_value(json)
        .map_err(|error| NodeError::Failed(format!("a node sent an unexpected response: {error}")))
}

fn lock(shared: &Mutex<Shared>) -> MutexGuard<'_, Shared> {
    shared.lock().unwrap_or_else(PoisonError::into_inner)
}
