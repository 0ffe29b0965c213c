//! The load generator of tests and benchmarks, and the check of its delivery guarantees.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::{Duration, Instant},
};

use holdfast_client::{Client, ClientError, HistoryQuery, Message, Target};
use tokio::{
    sync::watch,
    task::JoinHandle,
    time::{MissedTickBehavior, interval},
};

use crate::workload::outgoing;

/// The messages that one sender sent, in order.
#[derive(Clone, Debug, Default)]
pub struct SentMessages {
    /// The acknowledged messages. The history must contain each exactly once, in this order.
    pub acknowledged: Vec<Message>,
    /// The times of the acknowledged messages, if a [`BackgroundSender`] sent them.
    pub times: Vec<SendTimes>,
    /// The bodies of messages whose outcome is unknown. The history may contain each at most once.
    pub unknown: Vec<String>,
    /// Number of sends rejected as unavailable.
    pub unavailable: usize,
}

/// The times of one acknowledged send.
#[derive(Clone, Copy, Debug)]
pub struct SendTimes {
    /// The start of the request.
    pub sent: Instant,
    /// The arrival of its response.
    pub acknowledged: Instant,
}

impl SentMessages {
    /// Returns the latency of each acknowledged send in milliseconds.
    #[must_use]
    pub fn latencies_ms(&self) -> Vec<f64> {
        self.times.iter().map(|it| (it.acknowledged - it.sent).as_secs_f64() * 1e3).collect()
    }
}

/// The rate and size of a sender's messages. The default is short messages without a pause.
#[derive(Clone, Copy, Debug, Default)]
pub struct Pace {
    /// The least time between the starts of two sends. A slow send is not made up for, because a burst of fast ones
    /// after it would flatter the percentiles.
    pub every: Option<Duration>,
    /// The size to which message bodies are padded.
    pub bytes: usize,
}

impl Pace {
    /// Short messages at this interval.
    #[must_use]
    pub const fn every(interval: Duration) -> Self {
        Self { every: Some(interval), bytes: 0 }
    }
}

/// A background client that sends messages sequentially, at least one, until it is stopped or dropped.
#[derive(Debug)]
pub struct BackgroundSender {
    task: JoinHandle<SentMessages>,
    /// The number of acknowledged messages. Closing the channel stops the task.
    acknowledged: watch::Receiver<usize>,
}

impl BackgroundSender {
    /// Starts sending to `target`. Every message body starts with `name`.
    #[must_use]
    pub fn start(client: Client, target: Target, name: &str) -> Self {
        Self::paced(client, target, name, Pace::default())
    }

    /// Like [`Self::start`], at this pace.
    #[must_use]
    pub fn paced(client: Client, target: Target, name: &str, pace: Pace) -> Self {
        let (count, acknowledged) = watch::channel(0);
        Self {
            task: tokio::spawn(send_loop(client, target, name.to_owned(), pace, count)),
            acknowledged,
        }
    }

    /// Returns the number of acknowledged messages.
    #[must_use]
    pub fn acknowledged(&self) -> usize {
        *self.acknowledged.borrow()
    }

    /// Waits until `more` further messages are acknowledged.
    pub async fn wait_for_acks(&self, more: usize) {
        self.wait_for_total(self.acknowledged() + more).await;
    }

    /// Waits until `goal` messages are acknowledged in all.
    pub async fn wait_for_total(&self, goal: usize) {
        // The timeout is for a stall. For the total, it would test the machine's speed.
        while let seen = self.acknowledged()
            && seen < goal
        {
            crate::cluster::eventually("more messages are acknowledged", async || {
                self.acknowledged() > seen
            })
            .await;
        }
    }

    /// Stops the sender and returns its messages.
    ///
    /// # Panics
    /// When a send was rejected.
    pub async fn stop(self) -> SentMessages {
        drop(self.acknowledged);
        self.task.await.expect("no send was rejected")
    }

    /// Like [`Self::stop`], where every send must have been acknowledged.
    ///
    /// # Panics
    /// When a send failed in any way.
    pub async fn finish(self) -> SentMessages {
        let sent = self.stop().await;
        assert_eq!((sent.unknown.len(), sent.unavailable), (0, 0), "every send succeeds");
        sent
    }
}

async fn send_loop(
    client: Client,
    to: Target,
    name: String,
    pace: Pace,
    count: watch::Sender<usize>,
) -> SentMessages {
    let mut messages = SentMessages::default();
    let mut ticks = pace.every.map(|every| {
        let mut ticks = interval(every);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        ticks.reset();
        ticks
    });
    for number in 0_u64.. {
        let text = format!("{:.<1$}", format!("{name} {number}"), pace.bytes);
        let outgoing = outgoing(to.clone(), text);
        let sent = Instant::now();
        match client.send(&outgoing).await {
            Ok(message) => {
                messages.times.push(SendTimes { sent, acknowledged: Instant::now() });
                messages.acknowledged.push(message);
                count.send_replace(messages.acknowledged.len());
            }
            Err(ClientError::Unknown { .. }) => messages.unknown.push(outgoing.text),
            Err(ClientError::Unavailable { .. }) => messages.unavailable += 1,
            Err(error) => panic!("a send was refused: {error}"),
        }
        if let Some(ticks) = &mut ticks {
            tokio::select! {
                _ = ticks.tick() => {}
                () = count.closed() => {}
            }
        }
        if count.is_closed() {
            break;
        }
    }
    messages
}

/// Reads all messages of a conversation, oldest first.
///
/// # Panics
/// When the history cannot be read.
pub async fn full_history(client: &Client, target: &Target) -> Vec<Message> {
    history_after(client, target, 0).await
}

/// Like [`full_history`], for the messages after this sequence number.
pub(crate) async fn history_after(client: &Client, target: &Target, seq: u64) -> Vec<Message> {
    const PAGE: u64 = 200;
    let mut messages: Vec<Message> = Vec::new();
    loop {
        let after = Some(messages.last().map_or(seq, |last| last.seq));
        let query = HistoryQuery { after, limit: Some(PAGE), ..HistoryQuery::default() };
        let page = client.history(target, query).await.expect("history can be read");
        let done = !page.more_after;
        messages.extend(page.items);
        if done {
            return messages;
        }
    }
}

/// Checks that no acknowledged message is lost, and that no message is duplicated, reordered or was never sent.
///
/// # Panics
/// When one of these guarantees is violated.
pub fn check_delivery_guarantees(history: &[Message], writers: &[SentMessages]) {
    for (index, message) in history.iter().enumerate() {
        assert_eq!(message.seq, index as u64 + 1, "seq is gapless");
    }
    assert!(history.is_sorted_by(|a, b| a.id < b.id && a.time < b.time), "ids and times ascend");
    let texts: Vec<&str> = history.iter().filter_map(|message| message.text.as_deref()).collect();
    let once: BTreeSet<&str> = texts.iter().copied().collect();
    assert_eq!(once.len(), texts.len(), "no message appears twice");
    let by_id: BTreeMap<u64, &Message> =
        history.iter().map(|message| (message.id, message)).collect();
    let mut allowed = BTreeSet::new();
    for sent in writers {
        for message in &sent.acknowledged {
            let found = by_id.get(&message.id);
            let found =
                found.unwrap_or_else(|| panic!("an acknowledged message is lost: {message:?}"));
            assert_eq!(
                (found.seq, &found.text),
                (message.seq, &message.text),
                "the message matches its acknowledgement"
            );
        }
        assert!(
            sent.acknowledged.is_sorted_by(|a, b| a.seq < b.seq),
            "a sender's messages keep their order"
        );
        allowed.extend(sent.acknowledged.iter().filter_map(|message| message.text.as_deref()));
        allowed.extend(sent.unknown.iter().map(String::as_str));
    }
    for text in texts {
        assert!(allowed.contains(text), "{text:?} was never sent");
    }
}
