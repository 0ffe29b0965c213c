//! A WebSocket's timers and other infrequent wakeups.

use std::{sync::LazyLock, time::Duration};

use engine::presence::Wakeup;
use futures_util::{
    StreamExt as _,
    stream::{BoxStream, once, select, unfold},
};
use tokio::{
    sync::watch,
    time::{Instant, sleep_until},
};
use tokio_tungstenite::tungstenite::Utf8Bytes;

use super::{
    cluster_status::{Heartbeat, StatusSubscription},
    poll_on_wake::PollOnWake,
};

/// The pings of all sockets fall on this many instants per interval. Waking the thread costs more than a ping does.
const PING_BATCHES: u32 = 50;

/// An infrequent task of a socket.
#[derive(Debug)]
pub(super) enum TimerEvent {
    /// Send this cluster status frame.
    ClusterStatus(Utf8Bytes),
    /// Send the pending presence and typing frames.
    Presence,
    /// Ping the client, and check its idle timeout and session.
    Ping(Heartbeat),
    /// Close gracefully because the node is shutting down.
    Shutdown,
}

/// Returns the endless stream of a socket's timer events. The first ping follows within `first_ping`.
pub(super) fn timer_events(
    cluster_status: StatusSubscription,
    presence: Wakeup,
    first_ping: Duration,
    mut stop: watch::Receiver<bool>,
) -> PollOnWake<BoxStream<'static, TimerEvent>> {
    let start = (cluster_status, ping_time(first_ping));
    let recurring = unfold(start, async |(mut cluster_status, mut ping_at)| {
        let event = tokio::select! {
            status = cluster_status.next() => TimerEvent::ClusterStatus(status),
            () = sleep_until(ping_at) => {
                let heartbeat = cluster_status.heartbeat();
                ping_at = ping_time(heartbeat.interval);
                TimerEvent::Ping(heartbeat)
            }
        };
        Some((event, (cluster_status, ping_at)))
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

/// Returns the last batch instant within `interval` from now.
fn ping_time(interval: Duration) -> Instant {
    static EPOCH: LazyLock<Instant> = LazyLock::new(Instant::now);
    let latest = Instant::now() + interval;
    let step_ns = (interval / PING_BATCHES).as_nanos().max(1);
    let excess_ns = (latest - *EPOCH).as_nanos() % step_ns;
    latest - Duration::from_nanos(u64::try_from(excess_ns).unwrap_or_default())
}
