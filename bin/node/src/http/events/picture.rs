//! Cluster status frames. The status is serialized once for all subscribed sockets, published only when it changes,
//! and not computed while there are no subscribers. Subscribers are browsers, which cannot observe pings, so they
//! also get a constant heartbeat frame.

use std::{future::pending, sync::Arc, time::Duration};

use futures_util::FutureExt as _;
use tokio::{
    sync::watch,
    time::{MissedTickBehavior, interval},
};
use tokio_tungstenite::tungstenite::Utf8Bytes;

use super::frame::ServerFrame;
use crate::{
    http::{limits, page},
    service::Service,
};

/// Publisher of the latest cluster status frame.
#[derive(Clone)]
pub(in crate::http) struct Gallery {
    service: Service,
    newest: Arc<watch::Sender<Utf8Bytes>>,
    sign: Utf8Bytes,
}

/// One socket's subscription to the cluster status, if it requested one.
pub(super) struct Watched(Option<(watch::Receiver<Utf8Bytes>, Utf8Bytes)>);

impl Gallery {
    /// Spawns a task that refreshes the status until `stop` is true. `every` is the heartbeat interval.
    pub(in crate::http) fn open(
        service: Service,
        every: Duration,
        mut stop: watch::Receiver<bool>,
    ) -> Self {
        let (newest, _) = watch::channel(Utf8Bytes::default());
        let next_ms = u64::try_from(every.as_millis()).unwrap_or(u64::MAX);
        let sign = ServerFrame::Alive { next_ms }.json().unwrap_or_default().into();
        let gallery = Self { service, newest: Arc::new(newest), sign };
        let painter = gallery.clone();
        tokio::spawn(
            async move {
                let mut ticks = interval(limits::CLUSTER_FRAME_INTERVAL);
                ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
                let paint = async {
                    loop {
                        ticks.tick().await;
                        if painter.newest.receiver_count() > 0 {
                            painter.paint();
                        }
                    }
                };
                tokio::select! {
                    () = paint => {}
                    _ = stop.wait_for(|stop| *stop) => {}
                }
            }
            .boxed(),
        );
        gallery
    }

    /// Returns a socket's subscription. If `is_asked`, the first status is available immediately.
    pub(super) fn watch(&self, is_asked: bool) -> Watched {
        if !is_asked {
            return Watched(None);
        }
        if self.newest.receiver_count() == 0 {
            self.paint();
        }
        let mut newest = self.newest.subscribe();
        newest.mark_changed();
        Watched(Some((newest, self.sign.clone())))
    }

    fn paint(&self) {
        let frame = ServerFrame::Cluster(page::cluster(&self.service));
        let Ok(text) = frame.json() else { return };
        self.newest.send_if_modified(|newest| {
            let is_news = newest.as_str() != text;
            if is_news {
                *newest = text.into();
            }
            is_news
        });
    }
}

impl Watched {
    /// Returns the heartbeat frame if the socket is subscribed.
    pub(super) fn sign(&self) -> Option<Utf8Bytes> {
        self.0.as_ref().map(|(_, sign)| sign.clone())
    }

    /// Waits for the next status frame, forever if the socket is not subscribed. Cancel safe.
    pub(super) async fn next(&mut self) -> Utf8Bytes {
        if let Some((newest, _)) = &mut self.0
            && newest.changed().await.is_ok()
        {
            return newest.borrow_and_update().clone();
        }
        pending().await
    }
}
