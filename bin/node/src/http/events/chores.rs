//! A WebSocket's timers and other infrequent wakeups.

use std::time::Duration;

use futures_util::{
    StreamExt as _,
    stream::{BoxStream, once, select, unfold},
};
use tokio::{
    sync::watch,
    time::{Instant, MissedTickBehavior, interval_at},
};
use tokio_tungstenite::tungstenite::Utf8Bytes;

use super::{picture::Watched, woken::Woken};

/// An infrequent task of a socket.
#[derive(Debug)]
pub(super) enum Chore {
    /// Send this cluster status frame.
    Picture(Utf8Bytes),
    /// Ping the client, and check its idle timeout and session.
    Ping,
    /// Close gracefully because the node is shutting down.
    Leave,
}

/// Returns the endless stream of a socket's timer events.
pub(super) fn chores(
    pictures: Watched,
    ping_every: Duration,
    mut stop: watch::Receiver<bool>,
) -> Woken<BoxStream<'static, Chore>> {
    let mut ticks = interval_at(Instant::now() + ping_every, ping_every);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let often = unfold((pictures, ticks), async |(mut pictures, mut ticks)| {
        let chore = tokio::select! {
            picture = pictures.next() => Chore::Picture(picture),
            _ = ticks.tick() => Chore::Ping,
        };
        Some((chore, (pictures, ticks)))
    });
    let leave = once(async move {
        // A dropped sender also means shutdown.
        drop(stop.wait_for(|stop| *stop).await);
        Chore::Leave
    });
    Woken::new(select(often, leave).boxed())
}
