//! What a socket does now and then, beside sends and events.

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

/// One thing to do.
#[derive(Debug)]
pub(super) enum Chore {
    /// Show how the cluster does.
    Picture(Utf8Bytes),
    /// Ping the client, and look whether it and its session are still there.
    Ping,
    /// End in order: the node is about to stop.
    Leave,
}

/// The chores of one socket, without end.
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
        // A node that is gone stops as well.
        drop(stop.wait_for(|stop| *stop).await);
        Chore::Leave
    });
    Woken::new(select(often, leave).boxed())
}
