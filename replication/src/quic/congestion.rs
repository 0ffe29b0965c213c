//! Congestion control: quinn's Cubic, with the queueing delay as a second signal.
//!
//! Cubic alone suits consensus badly in two ways. It grows its window until the bottleneck's queue overflows, and
//! heartbeats wait in that queue too. It also takes every lost packet for congestion, which leaves a long link with
//! 1 % loss almost idle. So the window stops growing while packets queue, and a low loss rate without a queue does not
//! shrink it.

use std::{
    any::Any,
    sync::Arc,
    time::{Duration, Instant},
};

use quinn::congestion::{Controller, ControllerFactory, CubicConfig};
use quinn_proto::RttEstimator;

/// A round trip that takes this much longer than without load has met a queue. On a long link, a quarter of the
/// round trip applies if that is more, because jitter grows with the distance.
const QUEUE_DELAY: Duration = Duration::from_millis(40);
/// A window below this always grows, so that other traffic's queue cannot starve the connection.
const SMALL_WINDOW_BYTES: u64 = 32 * 1024;
/// With at most this many bytes in flight, the connection causes no queue of its own.
const IDLE_BYTES: u64 = 4 * 1024;
/// One lost byte is tolerated for this many acknowledged ones. More loss is congestion at a short queue or a policer.
const ACKED_PER_LOST: u64 = 30;
/// The largest burst of loss that is tolerated: about ten packets.
const LOSS_BURST_BYTES: u64 = 15_000;

/// Creates the controller of each connection.
pub(super) struct Factory(pub(super) Arc<CubicConfig>);

impl ControllerFactory for Factory {
    fn build(self: Arc<Self>, now: Instant, mtu: u16) -> Box<dyn Controller> {
        Box::new(DelayAwareCubic {
            cubic: Arc::clone(&self.0).build(now, mtu),
            rtt: Duration::ZERO,
            base_rtt: Duration::MAX,
            loss_credit: LOSS_BURST_BYTES,
        })
    }
}

struct DelayAwareCubic {
    cubic: Box<dyn Controller>,
    rtt: Duration,
    /// The lowest round-trip time since the connection was last idle. It therefore follows a change of route.
    base_rtt: Duration,
    /// The bytes that may still be lost without counting as congestion.
    loss_credit: u64,
}

impl DelayAwareCubic {
    fn is_queueing(&self) -> bool {
        self.rtt.saturating_sub(self.base_rtt) > QUEUE_DELAY.max(self.base_rtt / 4)
    }
}

impl Controller for DelayAwareCubic {
    fn on_ack(
        &mut self,
        now: Instant,
        sent: Instant,
        bytes: u64,
        app_limited: bool,
        rtt: &RttEstimator,
    ) {
        self.rtt = rtt.get();
        self.base_rtt = self.base_rtt.min(now.saturating_duration_since(sent));
        self.loss_credit = LOSS_BURST_BYTES.min(self.loss_credit + bytes.div_ceil(ACKED_PER_LOST));
        let is_enough = self.is_queueing() && self.window() >= SMALL_WINDOW_BYTES;
        self.cubic.on_ack(now, sent, bytes, app_limited || is_enough, rtt);
    }

    fn on_end_acks(
        &mut self,
        now: Instant,
        in_flight: u64,
        app_limited: bool,
        largest: Option<u64>,
    ) {
        if app_limited && in_flight <= IDLE_BYTES {
            self.base_rtt = self.rtt;
        }
        self.cubic.on_end_acks(now, in_flight, app_limited, largest);
    }

    fn on_congestion_event(
        &mut self,
        now: Instant,
        sent: Instant,
        is_persistent: bool,
        lost_bytes: u64,
    ) {
        // An event without lost bytes is a router's explicit congestion notification.
        let is_random = (1..=self.loss_credit).contains(&lost_bytes) && !self.is_queueing();
        self.loss_credit = self.loss_credit.saturating_sub(lost_bytes);
        if is_persistent || !is_random {
            self.cubic.on_congestion_event(now, sent, is_persistent, lost_bytes);
        }
    }

    fn on_mtu_update(&mut self, mtu: u16) {
        self.cubic.on_mtu_update(mtu);
    }

    fn window(&self) -> u64 {
        self.cubic.window()
    }

    fn initial_window(&self) -> u64 {
        self.cubic.initial_window()
    }

    fn clone_box(&self) -> Box<dyn Controller> {
        Box::new(Self { cubic: self.cubic.clone_box(), ..*self })
    }

    fn into_any(self: Box<Self>) -> Box<dyn Any> {
        self
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_light_loss_leaves_the_window_alone() {
        let now = Instant::now();
        let shrinks = |losses: &[u64], is_persistent| {
            let mut controller = Arc::new(Factory(Arc::default())).build(now, 1_200);
            for bytes in losses {
                controller.on_congestion_event(now, now, is_persistent, *bytes);
            }
            controller.window() < controller.initial_window()
        };
        assert!(!shrinks(&[LOSS_BURST_BYTES], false));
        assert!(shrinks(&[LOSS_BURST_BYTES, 1], false));
        assert!(shrinks(&[0], false), "a router marked a packet");
        assert!(shrinks(&[1], true));
    }
}
