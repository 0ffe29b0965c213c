//! Turns the transport's counters into the latency to which all timeouts between nodes adapt.
//!
//! A rise of the round-trip time counts as a peak at once, and is forgotten after two periods. It counts as distance
//! after a few round trips, unless this node's own traffic may cause it. The simulator runs this code too.

use std::{collections::BTreeMap, mem};

use election::{Latency, Micros, NodeId};

use crate::base_rtt::{BaseRtt, is_longer_route};

/// The period over which the highest and lowest round-trip times are taken.
const PERIOD: Micros = Micros::from_millis(5_000);
/// Without [`RttSamples`], a link counts as loaded if it transfers more than this between two samples.
const LOADED_BYTES: u64 = 10_000;
/// The loss rate covers between half of this many packets and all of them.
const LOSS_PACKETS_MAX: u64 = 4_000;
/// The loss rate is taken over at least this many packets. Otherwise the few that a handshake loses, which the transport
/// may report late, would be a high rate on a new link.
const LOSS_PACKETS_MIN: u64 = 500;

/// The transport's measurements of one connection. The counters start at 0 with it.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub struct LinkSample {
    /// The smoothed round-trip time.
    pub rtt: Micros,
    /// Packets sent.
    pub sent: u64,
    /// Sent packets that were lost.
    pub lost: u64,
    /// Bytes sent and received.
    pub bytes: u64,
}

/// The round trips that one connection has completed since it was last sampled. Unlike the smoothed round-trip time,
/// they show a change of route at once.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub struct RttSamples {
    /// The lowest and the highest round-trip time.
    range: Option<(Micros, Micros)>,
    is_loaded: bool,
    was_always_loaded: bool,
}

impl RttSamples {
    /// Adds a round trip. `is_loaded` is true if the connection has enough data in flight to cause a queue.
    pub fn add(&mut self, rtt: Micros, is_loaded: bool) {
        let (lowest, highest) = self.range.unwrap_or((rtt, rtt));
        self.range = Some((lowest.min(rtt), highest.max(rtt)));
        self.is_loaded = is_loaded;
        self.was_always_loaded &= is_loaded;
    }

    /// Returns the samples, and starts to collect the next ones.
    #[must_use]
    pub const fn take(&mut self) -> Self {
        let is_loaded = self.is_loaded;
        mem::replace(self, Self { range: None, is_loaded, was_always_loaded: is_loaded })
    }
}

/// The recent behavior of one link.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct LinkQuality {
    /// The round-trip time without queueing.
    pub base_rtt: Micros,
    /// The highest recent round-trip time.
    pub peak_rtt: Micros,
    /// The share of sent packets that were lost.
    pub loss_per_mille: u64,
}

/// The measurements of one node's links.
#[derive(Debug, Default)]
pub struct LinkMeter {
    links: BTreeMap<NodeId, Link>,
    now: Micros,
    period_ends: Micros,
    /// Whether a link was loaded throughout its latest sample. The links share an uplink, so it may delay them all.
    is_loaded: bool,
}

#[derive(Debug)]
struct Link {
    last: LinkSample,
    base_rtt: BaseRtt,
    /// The lowest base round-trip times of this period and the previous one.
    lowest: [Micros; 2],
    /// The highest round-trip times of this period and the previous one.
    highest: [Micros; 2],
    sent: u64,
    lost: u64,
}

impl Link {
    fn quality(&self) -> LinkQuality {
        let base_rtt = self.base_rtt.get();
        LinkQuality {
            base_rtt,
            peak_rtt: base_rtt.max(self.highest[0]).max(self.highest[1]),
            loss_per_mille: (self.lost * 1_000 / self.sent.max(LOSS_PACKETS_MIN)).min(1_000),
        }
    }

    fn record_rtt(&mut self, now: Micros, lowest: Micros, peak: Micros) {
        self.base_rtt.record(now, lowest);
        // The peaks of a longer route no longer apply. The end of a brief queue keeps them, because it may return.
        if is_longer_route(self.lowest[0].min(self.lowest[1]), lowest) {
            self.highest = [Micros(0); 2];
        }
        self.lowest[0] = self.lowest[0].min(lowest);
        self.highest[0] = self.highest[0].max(peak);
    }
}

impl LinkMeter {
    /// Records a sample of a link that is up, for a transport that has only a smoothed round-trip time. Call it several
    /// times per second.
    pub fn record(&mut self, peer: NodeId, sample: LinkSample) -> LinkQuality {
        let before = self.links.get(&peer).map_or(sample.bytes, |link| link.last.bytes);
        let is_loaded = sample.bytes.saturating_sub(before) > LOADED_BYTES;
        let range = Some((sample.rtt, sample.rtt));
        self.record_with(
            peer,
            sample,
            RttSamples { range, is_loaded, was_always_loaded: is_loaded },
        )
    }

    /// Records a sample of a link that is up, with its round trips since the previous one. Call it several times per
    /// second, after [`Self::advance`].
    pub fn record_with(
        &mut self,
        peer: NodeId,
        sample: LinkSample,
        rtts: RttSamples,
    ) -> LinkQuality {
        let link = self.links.entry(peer).or_insert_with(|| Link {
            last: sample,
            base_rtt: BaseRtt::new(self.now, sample.rtt),
            lowest: [sample.rtt; 2],
            highest: [sample.rtt, Micros(0)],
            sent: 0,
            lost: 0,
        });
        let last = mem::replace(&mut link.last, sample);
        if let Some((lowest, highest)) = rtts.range {
            // The smoothed time ignores a single late packet, but lags behind a fall.
            link.record_rtt(self.now, lowest, sample.rtt.min(highest));
        }
        // A rise always counts, because a queue can build up within a few heartbeats.
        if sample.rtt > last.rtt {
            link.highest[0] = link.highest[0].max(sample.rtt);
        }
        self.is_loaded |= rtts.was_always_loaded;
        // A new connection has lost the packets that it sent before the peer was up.
        let Some(sent) = sample.sent.checked_sub(last.sent) else { return link.quality() };
        link.sent += sent;
        link.lost += sample.lost.saturating_sub(last.lost);
        while link.sent > LOSS_PACKETS_MAX {
            (link.sent, link.lost) = (link.sent / 2, link.lost / 2);
        }
        link.quality()
    }

    /// Ages the measurements, and forgets former members. A link that is down keeps its distance and loss rate.
    pub fn advance(&mut self, now: Micros, is_member: impl Fn(NodeId) -> bool) {
        self.now = now;
        if !mem::take(&mut self.is_loaded) {
            for link in self.links.values_mut() {
                link.base_rtt.open_window(now);
            }
        }
        if now < self.period_ends {
            return;
        }
        self.period_ends = now.plus(PERIOD);
        self.links.retain(|peer, _| is_member(*peer));
        for link in self.links.values_mut() {
            link.lowest = [link.base_rtt.get(), link.lowest[0]];
            link.highest = [Micros(0), link.highest[0]];
        }
    }

    /// The worst of all links. A follower of `leader` ignores delays on its other links, which cannot hold up a
    /// heartbeat. So a node with a bad connection does not slow down a failover, and is the last to campaign.
    #[must_use]
    pub fn latency(&self, fsync: Micros, leader: Option<NodeId>) -> Latency {
        let leader = leader.filter(|leader| self.links.contains_key(leader));
        self.links.iter().fold(Latency { fsync, ..Latency::default() }, |worst, (peer, link)| {
            let counts = leader.is_none_or(|leader| leader == *peer);
            let base_rtt = link.base_rtt.get();
            let [recent, earlier] = if counts { link.highest } else { [base_rtt; 2] };
            Latency {
                base_rtt: worst.base_rtt.max(base_rtt),
                peak_rtt: worst.peak_rtt.max(base_rtt).max(recent).max(earlier),
                earlier_peak_rtt: worst.earlier_peak_rtt.max(earlier),
                is_lossy: worst.is_lossy || link.quality().loss_per_mille > 0,
                fsync,
            }
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PEER: NodeId = NodeId(2);
    const OTHER: NodeId = NodeId(3);
    const TICK_MS: u64 = 50;

    /// Samples two links with the same round-trip time, of which the second may be loaded. Returns the base and peak
    /// round-trip times. All times are in milliseconds.
    fn run(meter: &mut LinkMeter, span_ms: u64, rtt_ms: u64, is_loaded: bool) -> (u64, u64) {
        let rtt = Micros::from_millis(rtt_ms);
        for _ in 0..span_ms / TICK_MS {
            meter.advance(meter.now.plus(Micros::from_millis(TICK_MS)), |_| true);
            for (peer, bytes) in [(PEER, 100), (OTHER, if is_loaded { 30_000 } else { 100 })] {
                let bytes = bytes + meter.links.get(&peer).map_or(0, |link| link.last.bytes);
                meter.record(peer, LinkSample { rtt, bytes, ..LinkSample::default() });
            }
        }
        let latency = meter.latency(Micros(0), None);
        (latency.base_rtt.0 / 1_000, latency.peak_rtt.0 / 1_000)
    }

    #[test]
    fn a_queue_raises_the_peak_and_only_a_longer_route_raises_the_distance() {
        let meter = &mut LinkMeter::default();
        assert_eq!(run(meter, 1_000, 20, false), (20, 20));
        assert_eq!(run(meter, 30_000, 600, true), (20, 600));
        assert_eq!(run(meter, 4_000, 20, false), (20, 600));
        assert_eq!(run(meter, 6_000, 20, false), (20, 20));
        assert_eq!(run(meter, 700, 90, false), (90, 90));
        meter.advance(meter.now.plus(PERIOD), |_| false);
        assert_eq!(meter.latency(Micros(0), None), Latency::default());
    }

    #[test]
    fn a_longer_route_is_measured_in_the_pauses_between_uploads() {
        let meter = &mut LinkMeter::default();
        run(meter, 1_000, 1, false);
        for _ in 0..3 {
            run(meter, 500, 250, true);
            run(meter, TICK_MS, 250, false);
        }
        assert_eq!(run(meter, 500, 400, true), (250, 400));
    }

    #[test]
    fn a_shorter_route_ends_the_peak_but_the_end_of_a_peers_queue_does_not() {
        let meter = &mut LinkMeter::default();
        run(meter, 1_000, 250, false);
        assert_eq!(run(meter, TICK_MS, 1, false), (1, 1));
        run(meter, 3_000, 600, false);
        assert_eq!(run(meter, TICK_MS, 1, false), (1, 600));
    }

    #[test]
    fn a_connection_stays_loaded_until_a_round_trip_shows_otherwise() {
        let mut rtts = RttSamples::default();
        rtts.add(Micros(7), true);
        rtts.add(Micros(9), true);
        let first = rtts.take();
        assert_eq!((first.range, first.was_always_loaded), (Some((Micros(7), Micros(9))), false));
        assert!(rtts.take().was_always_loaded);
        rtts.add(Micros(7), false);
        rtts.add(Micros(9), true);
        assert!(!rtts.take().was_always_loaded);
    }

    #[test]
    fn a_follower_ignores_delays_on_links_to_other_followers() {
        let (mut meter, me, lossy) = (LinkMeter::default(), NodeId(1), NodeId(3));
        for (peer, rtt) in [(PEER, 20), (lossy, 30), (lossy, 300)] {
            meter.record(peer, LinkSample { rtt: Micros(rtt), ..LinkSample::default() });
        }
        for (leader, peak) in [(Some(PEER), 30), (Some(lossy), 300), (Some(me), 300), (None, 300)] {
            assert_eq!(meter.latency(Micros(0), leader).peak_rtt, Micros(peak), "{leader:?}");
        }
    }

    #[test]
    fn loss_is_forgotten_and_that_of_a_handshake_is_ignored() {
        let mut meter = LinkMeter::default();
        let later = 3 * LOSS_PACKETS_MAX;
        for (sent, lost, rate) in [(10, 3, 0), (510, 13, 20), (9, 8, 20), (later, 8, 0)] {
            let quality = meter.record(PEER, LinkSample { sent, lost, ..LinkSample::default() });
            assert_eq!(quality.loss_per_mille, rate);
        }
    }

    #[test]
    fn a_few_lost_packets_of_a_new_link_are_a_low_rate() {
        let mut meter = LinkMeter::default();
        for (sent, lost, rate) in [(0, 0, 0), (30, 3, 6), (LOSS_PACKETS_MIN, 50, 100)] {
            let quality = meter.record(PEER, LinkSample { sent, lost, ..LinkSample::default() });
            assert_eq!(quality.loss_per_mille, rate);
        }
    }
}
