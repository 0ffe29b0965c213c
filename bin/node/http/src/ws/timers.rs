//! A WebSocket's timers and other infrequent wakeups.

use std::time::Duration;

use engine::presence::Wakeup;
use futures_util::{
    StreamExt as _,
    stream::{BoxStream, once, select, unfold},
};
use tokio::{
    sync::watch,
    time::{Instant, MissedTickBehavior, interval_at},
};
use tokio_tungstenite::tungstenite::Utf8Bytes;

use super::{cluster_status::StatusSubscription, poll_on_wake::PollOnWake};

/// An infrequent task of a socket.
#[derive(Debug)]
pub(super) enum TimerEvent {
    /// Send this cluster status frame.
    ClusterStatus(Utf8Bytes),
    /// Send the pending presence and typing frames.
    Presence,
    /// Ping the client, and check its idle timeout and session.
    Ping,
    /// Close gracefully because the node is shutting down.
    Shutdown,
}

/// Returns the endless stream of a socket's timer events.
pub(super) fn timer_events(
    cluster_status: StatusSubscription,
    presence: Wakeup,
    ping_interval: Duration,
    mut stop: watch::Receiver<bool>,
) -> PollOnWake<BoxStream<'static, TimerEvent>> {
    let mut ticks = interval_at(Instant::now() + ping_interval, ping_interval);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let recurring = unfold((cluster_status, ticks), async |(mut cluster_status, mut ticks)| {
        let event = tokio::select! {
            status = cluster_status.next() => TimerEvent::ClusterStatus(status),
            _ = ticks.tick() => TimerEvent::Ping,
        };
        Some((event, (cluster_status, ticks)))
    });
    let presence = unfold(presence, async |presence| {
        presence.wait().await;
        Some((TimerEvent::Presence, presence))
    });
    let shutdown = once(async move {
        // A dropped sender also means shutdown.
        drop(stop.wait_for(|stop| *stop).await);
        TimerEvent::Shutdown
    });
    PollOnWake::new(select(select(recurring, presence), shutdown).boxed())
}
