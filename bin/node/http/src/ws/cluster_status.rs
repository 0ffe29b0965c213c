//! Cluster status and heartbeat frames, for browsers, which cannot observe pings.
//!
//! The status is serialized once for all subscribed sockets, published only when it changes, and not computed while
//! there are no subscribers.
//!
//! Every commit changes the status. A node with many subscribers is *crowded*: it sends the status only together with a
//! heartbeat, sends those less often, and asks the web client not to poll. A *quiet* socket gets the status only when
//! more than log positions have changed.

use std::{
    future::pending,
    mem,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use engine::service::Service;
use futures_util::FutureExt as _;
use tokio::{
    sync::watch,
    time::{MissedTickBehavior, interval},
};
use tokio_tungstenite::tungstenite::Utf8Bytes;

use super::{
    frame::{ServerFrame, json},
    socket::{CloseReason, Socket},
};
use crate::{limits, web_client};

/// A serialized cluster status.
#[derive(Clone, Default, PartialEq)]
struct Status {
    frame: Utf8Bytes,
    /// The status without log positions.
    outline: Utf8Bytes,
    /// The frame for guests, which has none either.
    guest_frame: Utf8Bytes,
}

/// Publisher of the latest cluster status frame.
#[derive(Clone)]
pub(crate) struct StatusPublisher {
    service: Service,
    latest: Arc<watch::Sender<Status>>,
    ping_interval: Duration,
}

/// One socket's subscription to the cluster status.
pub(super) struct StatusSubscription {
    publisher: StatusPublisher,
    /// `None` if the client did not request the status.
    latest: Option<watch::Receiver<Status>>,
    /// The last status that the socket was given.
    sent: Status,
    is_guest: bool,
    pub(super) is_quiet: Arc<AtomicBool>,
}

/// The frames that accompany a ping.
#[derive(Debug)]
pub(super) struct Heartbeat {
    /// The time until the next one.
    pub(super) interval: Duration,
    /// `None` for a socket that gets only the ping.
    is_crowded: Option<bool>,
    /// The cluster status, if the socket does not have it yet.
    status: Option<Utf8Bytes>,
}

impl StatusPublisher {
    /// Spawns a task that refreshes the status until `stop` is true.
    pub(crate) fn open(
        service: Service,
        ping_interval: Duration,
        mut stop: watch::Receiver<bool>,
    ) -> Self {
        let (latest, _) = watch::channel(Status::default());
        let publisher = Self { service, latest: Arc::new(latest), ping_interval };
        let refresher = publisher.clone();
        tokio::spawn(
            async move {
                let mut ticks = interval(limits::CLUSTER_FRAME_INTERVAL);
                ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
                let refresh = async {
                    loop {
                        ticks.tick().await;
                        if refresher.latest.receiver_count() > 0 {
                            refresher.refresh();
                        }
                    }
                };
                tokio::select! {
                    () = refresh => {}
                    _ = stop.wait_for(|stop| *stop) => {}
                }
            }
            .boxed(),
        );
        publisher
    }

    /// Returns a socket's subscription. If `is_requested`, its first heartbeat has the status.
    pub(super) fn watch(&self, is_requested: bool, is_guest: bool) -> StatusSubscription {
        if is_requested && self.latest.receiver_count() == 0 {
            self.refresh();
        }
        let latest = is_requested.then(|| self.latest.subscribe());
        StatusSubscription {
            publisher: self.clone(),
            latest,
            sent: Status::default(),
            is_guest,
            is_quiet: Arc::default(),
        }
    }

    fn is_crowded(&self) -> bool {
        self.latest.receiver_count() > limits::UNCROWDED_BROWSERS_MAX
    }

    fn refresh(&self) {
        let mut status = web_client::cluster(&self.service);
        // Measurements change all the time, so every idle socket would get a stream of frames.
        for node in &mut status.nodes {
            (node.links, node.fsync_ms) = (Vec::new(), None);
        }
        let Ok(frame) = ServerFrame::Cluster(Box::new(status.clone())).json() else { return };
        for node in &mut status.nodes {
            (node.commit, node.applied, node.durable, node.lag, node.hash_index) = (0, 0, 0, 0, 0);
            node.hash.clear();
        }
        let Ok(outline) = json(&status) else { return };
        let Ok(guest_frame) = ServerFrame::Cluster(Box::new(status.for_guests())).json() else {
            return;
        };
        let status = Status {
            frame: frame.into(),
            outline: outline.into(),
            guest_frame: guest_frame.into(),
        };
        self.latest.send_if_modified(|latest| {
            mem::replace(latest, status) != *latest && !self.is_crowded()
        });
    }
}

impl StatusSubscription {
    /// Returns the heartbeat to send now.
    pub(super) fn heartbeat(&mut self) -> Heartbeat {
        let is_crowded = self.latest.as_ref().map(|_| self.publisher.is_crowded());
        let factor = match (is_crowded, self.is_quiet.load(Ordering::Relaxed)) {
            (Some(true), true) => limits::QUIET_PING_FACTOR,
            (Some(true), false) => limits::CROWDED_PING_FACTOR,
            (Some(false) | None, _) => 1,
        };
        let interval = self.publisher.ping_interval * factor;
        Heartbeat { interval, is_crowded, status: self.take_unsent() }
    }

    /// Waits for the next status frame, forever if the socket is not subscribed. Cancel safe.
    pub(super) async fn next(&mut self) -> Utf8Bytes {
        while let Some(latest) = &mut self.latest
            && latest.changed().await.is_ok()
        {
            if let Some(status) = self.take_unsent() {
                return status;
            }
        }
        pending().await
    }

    fn take_unsent(&mut self) -> Option<Utf8Bytes> {
        let latest = self.latest.as_mut()?.borrow_and_update().clone();
        let latest = if self.is_guest {
            Status {
                frame: latest.guest_frame.clone(),
                outline: latest.guest_frame.clone(),
                ..latest
            }
        } else {
            latest
        };
        let is_quiet = self.is_quiet.load(Ordering::Relaxed);
        let is_new = if is_quiet {
            latest.outline != self.sent.outline
        } else {
            latest.frame != self.sent.frame
        };
        is_new.then(|| {
            self.sent = latest;
            self.sent.frame.clone()
        })
    }
}

impl Heartbeat {
    /// Buffers the frames. The cursor keeps that of an idle client within the event buffer, so that it can reconnect
    /// without a `resync`.
    pub(super) async fn write(self, socket: &mut Socket, cursor: u64) -> Result<(), CloseReason> {
        let Some(crowded) = self.is_crowded else { return Ok(()) };
        let next_ms = u64::try_from(self.interval.as_millis()).unwrap_or(u64::MAX);
        socket.feed(&ServerFrame::Alive { cursor: cursor.to_string(), next_ms, crowded }).await?;
        match self.status {
            Some(status) => socket.feed_text(status).await,
            None => Ok(()),
        }
    }
}
