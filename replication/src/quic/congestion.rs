//! Congestion control: quinn's Cubic, with the queueing delay as a second signal.
//!
//! Cubic alone suits consensus badly in two ways. It grows its window until the bottleneck's queue overflows, and
//! heartbeats wait in that queue too. It also takes every lost packet for congestion, which leaves a long link with
//! 1 % loss almost idle. So the window stops growing while packets queue, and a low loss rate without a queue does not
//! shrink it.
//!
//! A longer route looks like a queue at first. The two differ when little is in flight, because then a queue drains.
//! A connection that never pauses therefore slows down briefly to measure the route, as BBR's `ProbeRTT` does.

use std::{
    any::Any,
    sync::{Arc, Mutex, PoisonError},
    time::{Duration, Instant},
};

use election::Micros;
use quinn::{
    Connection,
    congestion::{Controller, ControllerFactory, CubicConfig},
};
use quinn_proto::RttEstimator;

use super::endpoint::{FIRST_WINDOW_BYTES, UNACKNOWLEDGED_MAX_MS};
use crate::{
    RttSamples,
    base_rtt::{BaseRtt, WINDOW_MARGIN, is_longer_route},
};

/// A round trip that takes this much longer than without load has met a queue. On a long link, a quarter of the
/// round trip applies if that is more, because jitter grows with the distance.
const QUEUE_DELAY: Micros = Micros::from_millis(40);
/// A window below this always grows, so that other traffic's queue cannot starve the connection.
const SMALL_WINDOW_BYTES: u64 = 32 * 1024;
/// A connection causes no queue of its own if it has at most this many bytes in flight, plus those that
/// [`LIGHT_BYTES_PER_MS`] allows in a round trip.
const IDLE_BYTES: u64 = 4 * 1024;
/// The slowest supported uplink carries this rate to each of six peers.
const LIGHT_BYTES_PER_MS: u64 = 100;
/// The longest time for which a peer delays an ACK, including a late timer.
const ACK_DELAY_MAX: Micros = Micros::from_millis(2 * UNACKNOWLEDGED_MAX_MS);
/// A round trip that is shorter than the smoothed one by this fraction of itself, or less, is jitter.
const JITTER_DIVISOR: u64 = 12;
/// The number of round trips with a queue and without a pause after which a probe starts.
const PROBE_AFTER_RTTS: u64 = 2;
/// The time until the next probe, unless the round-trip time rises further. A probe costs about one round trip.
const PROBE_INTERVAL: Micros = Micros::from_millis(10_000);
/// The smallest window of a probe, in datagrams. quinn sends only while a whole datagram still fits into the window.
const PROBE_DATAGRAMS_MIN: u64 = 3;
/// One lost byte is tolerated for this many acknowledged ones. More loss is congestion at a short queue or a policer.
const ACKED_PER_LOST: u64 = 30;
/// The largest burst of loss that is tolerated: about ten packets.
const LOSS_BURST_BYTES: u64 = 15_000;

/// Creates the controller of each connection.
pub(super) struct Factory;

impl ControllerFactory for Factory {
    fn build(self: Arc<Self>, now: Instant, mtu: u16) -> Box<dyn Controller> {
        Box::new(DelayAwareCubic {
            cubic: slow_start(now, mtu, FIRST_WINDOW_BYTES),
            started: now,
            mtu,
            rtt: Micros(0),
            latest_rtt: None,
            base_rtt: BaseRtt::new(Micros(0), Micros(u64::MAX)),
            route_rtt: None,
            probe: Probe::default(),
            loss_credit: LOSS_BURST_BYTES,
            samples: Arc::default(),
        })
    }
}

/// Takes the round trips that the connection's controller has collected.
pub(super) fn take_rtt_samples(connection: &Connection) -> Option<RttSamples> {
    let controller = connection.congestion_state().into_any().downcast::<DelayAwareCubic>().ok()?;
    Some(controller.samples.lock().unwrap_or_else(PoisonError::into_inner).take())
}

fn slow_start(now: Instant, mtu: u16, window: u64) -> Box<dyn Controller> {
    let mut config = CubicConfig::default();
    config.initial_window(window);
    Arc::new(config).build(now, mtu)
}

fn micros(span: Duration) -> Micros {
    Micros(u64::try_from(span.as_micros()).unwrap_or(u64::MAX))
}

/// Whether `rtt` is longer than `base` by the delay of a queue.
fn has_queue(rtt: Micros, base: Micros) -> bool {
    rtt.since(base) > QUEUE_DELAY.max(Micros(base.0 / 4))
}

struct DelayAwareCubic {
    cubic: Box<dyn Controller>,
    /// The origin of all times in this controller.
    started: Instant,
    mtu: u16,
    /// The smoothed round-trip time.
    rtt: Micros,
    /// The round-trip time of the newest packet in the current ACK.
    latest_rtt: Option<Micros>,
    base_rtt: BaseRtt,
    /// The base round-trip time with which Cubic started.
    route_rtt: Option<Micros>,
    probe: Probe,
    /// The bytes that may still be lost without counting as congestion.
    loss_credit: u64,
    /// Shared with clones, because quinn gives access only to a clone of its controller.
    samples: Arc<Mutex<RttSamples>>,
}

/// Drains the connection, so that the next packets measure the route without its queue.
#[derive(Clone, Copy, Default)]
struct Probe {
    /// The time since which the connection has been loaded and has met a queue.
    queueing_since: Option<Micros>,
    /// The limit of the window during a probe.
    window: Option<u64>,
    /// The time at which the running probe had drained the connection.
    drained_at: Option<Micros>,
    /// The start of the last probe, and the round-trip time that caused it.
    last: Option<(Micros, Micros)>,
}

impl Probe {
    fn start_if_due(&mut self, now: Micros, rtt: Micros, in_flight: u64) {
        let since = *self.queueing_since.get_or_insert(now);
        let is_new =
            |(at, probed_rtt)| now.since(at) >= PROBE_INTERVAL || has_queue(rtt, probed_rtt);
        if now.since(since) >= rtt.times(PROBE_AFTER_RTTS) && self.last.is_none_or(is_new) {
            *self = Self { window: Some(in_flight), last: Some((now, rtt)), ..Self::default() };
        }
    }

    /// Lowers the limit, but leaves an eighth of the acknowledged bytes for new packets, so that heartbeats continue.
    fn on_ack(&mut self, bytes: u64) {
        self.window = self.window.map(|window| window.saturating_sub(bytes - bytes / 8));
    }

    /// Ends the probe once the node's other connections have seen the empty queue too. If the delay persists, the
    /// probe lasts until a second window of [`BaseRtt`] has begun. Returns whether it has ended and removed a queue.
    fn end_if_due(&mut self, now: Micros, rtt: Micros, is_delayed: bool) -> bool {
        let span = if is_delayed { rtt.plus(WINDOW_MARGIN.times(2)) } else { WINDOW_MARGIN };
        if now.since(*self.drained_at.get_or_insert(now)) < span {
            return false;
        }
        *self = Self { last: self.last, ..Self::default() };
        self.last.is_some_and(|(_, probed_rtt)| has_queue(probed_rtt, rtt))
    }
}

impl DelayAwareCubic {
    fn is_queueing(&self) -> bool {
        has_queue(self.rtt, self.base_rtt.get())
    }

    fn probe_window_min(&self) -> u64 {
        PROBE_DATAGRAMS_MIN * u64::from(self.mtu)
    }

    fn measure_route(&mut self, at: Instant, rtt: Micros, in_flight: u64) {
        let now = micros(at.saturating_duration_since(self.started));
        let light_bytes = IDLE_BYTES + rtt.0 / 1_000 * LIGHT_BYTES_PER_MS;
        // A probe cannot drain the connection further than its smallest window.
        let is_light = in_flight <= light_bytes
            || (self.probe.window.is_some() && in_flight <= self.probe_window_min());
        self.base_rtt.record(now, rtt);
        if is_light {
            self.base_rtt.open_window(now);
        }
        let is_delayed = has_queue(rtt, self.base_rtt.get());
        match self.probe.window {
            Some(_) => {
                if is_light && self.probe.end_if_due(now, rtt, is_delayed) {
                    // The queue was this connection's own. Slow start would refill it, and then double it.
                    self.cubic.on_congestion_event(at, at, false, 0);
                }
            }
            None if is_delayed && !is_light => self.probe.start_if_due(now, rtt, in_flight),
            None => self.probe.queueing_since = None,
        }
        let is_loaded = !is_light && self.base_rtt.is_exceeded_by(rtt);
        // Timeouts and pacing need the usual round trip, not the luckiest, so jitter is smoothed out.
        let usual = self.rtt.clamp(rtt, rtt.plus(Micros(rtt.0 / JITTER_DIVISOR)));
        self.samples.lock().unwrap_or_else(PoisonError::into_inner).add(usual, is_loaded);
    }

    /// Returns to slow start on another route, because Cubic's limits belong to the old one (RFC 9000, section 9.4).
    fn follow_route(&mut self, now: Instant) {
        let base_rtt = self.base_rtt.get();
        let route_rtt = *self.route_rtt.get_or_insert(base_rtt);
        let window = if is_longer_route(base_rtt, route_rtt) {
            // A smaller window would hold up heartbeats for one of the longer round trips.
            self.cubic.window().max(FIRST_WINDOW_BYTES)
        } else if is_longer_route(route_rtt, base_rtt) {
            // The old window would keep a queue as long as the old route.
            FIRST_WINDOW_BYTES
        } else {
            return;
        };
        (self.cubic, self.route_rtt) = (slow_start(now, self.mtu, window), Some(base_rtt));
        // The base time may fall once more just after the probe that has shown the shorter route. The link is as full
        // as it was when that probe ended slow start.
        let elapsed = micros(now.saturating_duration_since(self.started));
        let was_full = self.probe.last.is_some_and(|(at, _)| elapsed.since(at) < PROBE_INTERVAL);
        if base_rtt < route_rtt && was_full && self.probe.window.is_none() {
            self.cubic.on_congestion_event(now, now, false, 0);
        }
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
        self.rtt = micros(rtt.get());
        // Only the smoothed time excludes the peer's ACK delay, so it applies as far as this packet agrees with it.
        let elapsed = micros(now.saturating_duration_since(sent));
        self.latest_rtt = Some(self.rtt.clamp(elapsed.since(ACK_DELAY_MAX), elapsed));
        self.probe.on_ack(bytes);
        self.loss_credit = LOSS_BURST_BYTES.min(self.loss_credit + bytes.div_ceil(ACKED_PER_LOST));
        let is_enough = self.probe.window.is_some()
            || (self.is_queueing() && self.cubic.window() >= SMALL_WINDOW_BYTES);
        self.cubic.on_ack(now, sent, bytes, app_limited || is_enough, rtt);
    }

    fn on_end_acks(
        &mut self,
        now: Instant,
        in_flight: u64,
        app_limited: bool,
        largest: Option<u64>,
    ) {
        if let Some(rtt) = self.latest_rtt.take() {
            self.measure_route(now, rtt, in_flight);
            self.follow_route(now);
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
        self.mtu = mtu;
        self.cubic.on_mtu_update(mtu);
    }

    fn window(&self) -> u64 {
        let limit =
            self.probe.window.map_or(u64::MAX, |window| window.max(self.probe_window_min()));
        self.cubic.window().min(limit)
    }

    fn initial_window(&self) -> u64 {
        FIRST_WINDOW_BYTES
    }

    fn clone_box(&self) -> Box<dyn Controller> {
        Box::new(Self {
            cubic: self.cubic.clone_box(),
            samples: Arc::clone(&self.samples),
            ..*self
        })
    }

    fn into_any(self: Box<Self>) -> Box<dyn Any> {
        self
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_route_that_shortens_just_after_a_probe_gets_no_slow_start() {
        let now = Instant::now();
        let is_in_slow_start = |last| {
            let controller = Arc::new(Factory).build(now, 1_200).into_any();
            let mut controller = controller.downcast::<DelayAwareCubic>().unwrap();
            (controller.route_rtt, controller.probe.last) = (Some(Micros::from_millis(250)), last);
            controller.base_rtt.record(Micros(0), Micros::from_millis(2));
            controller.follow_route(now);
            controller.window() == FIRST_WINDOW_BYTES
        };
        assert!(is_in_slow_start(None));
        assert!(!is_in_slow_start(Some((Micros(0), Micros::from_millis(300)))));
    }

    #[test]
    fn only_light_loss_leaves_the_window_alone() {
        let now = Instant::now();
        let shrinks = |losses: &[u64], is_persistent| {
            let mut controller = Arc::new(Factory).build(now, 1_200);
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
