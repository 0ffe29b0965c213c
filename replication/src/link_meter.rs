//! Turns the transport's counters into the latency to which all timeouts between nodes adapt.
//!
//! A rise of the round-trip time counts at once, and is forgotten after two periods. The simulator runs this code too.

use std::collections::BTreeMap;

use election::{Latency, Micros, NodeId};

/// The period over which the highest and lowest round-trip times are taken.
const PERIOD: Micros = Micros::from_millis(5_000);
/// A node that transfers more than this in a period may be filling a queue, so its round trips do not show the
/// distance. It is a third of the slowest supported link.
const BUSY_BYTES: u64 = 1_000_000;
/// The loss rate covers between half of this many packets and all of them.
const LOSS_PACKETS_MAX: u64 = 4_000;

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
    period_ends: Micros,
    period_bytes: u64,
}

#[derive(Debug)]
struct Link {
    last: LinkSample,
    base_rtt: Micros,
    /// The lowest round-trip time of this period.
    lowest: Option<Micros>,
    /// The highest round-trip times of this period and the previous one.
    highest: [Micros; 2],
    sent: u64,
    lost: u64,
}

impl Link {
    fn quality(&self) -> LinkQuality {
        LinkQuality {
            base_rtt: self.base_rtt,
            peak_rtt: self.highest[0].max(self.highest[1]),
            loss_per_mille: (self.lost * 1_000 / self.sent.max(1)).min(1_000),
        }
    }
}

impl LinkMeter {
    /// Records a sample of a link that is up. Call it several times per second.
    pub fn record(&mut self, peer: NodeId, sample: LinkSample) -> LinkQuality {
        let link = self.links.entry(peer).or_insert(Link {
            last: sample,
            base_rtt: sample.rtt,
            lowest: None,
            highest: [sample.rtt, Micros(0)],
            sent: 0,
            lost: 0,
        });
        let last = std::mem::replace(&mut link.last, sample);
        link.base_rtt = link.base_rtt.min(sample.rtt);
        link.lowest = Some(link.lowest.map_or(sample.rtt, |lowest| lowest.min(sample.rtt)));
        link.highest[0] = link.highest[0].max(sample.rtt);
        // A new connection has lost the packets that it sent before the peer was up.
        let Some(sent) = sample.sent.checked_sub(last.sent) else { return link.quality() };
        self.period_bytes += sample.bytes.saturating_sub(last.bytes);
        link.sent += sent;
        link.lost += sample.lost.saturating_sub(last.lost);
        while link.sent > LOSS_PACKETS_MAX {
            (link.sent, link.lost) = (link.sent / 2, link.lost / 2);
        }
        link.quality()
    }

    /// Ages the measurements, and forgets former members. A link that is down keeps its distance and loss rate.
    pub fn advance(&mut self, now: Micros, is_member: impl Fn(NodeId) -> bool) {
        if now < self.period_ends {
            return;
        }
        self.period_ends = now.plus(PERIOD);
        self.links.retain(|peer, _| is_member(*peer));
        let was_quiet = std::mem::take(&mut self.period_bytes) < BUSY_BYTES;
        for link in self.links.values_mut() {
            link.base_rtt = link.lowest.take().filter(|_| was_quiet).unwrap_or(link.base_rtt);
            link.highest = [link.base_rtt, link.highest[0]];
        }
    }

    /// The worst of all links. A follower of `leader` ignores delays on its other links, which cannot hold up a
    /// heartbeat. So a node with a bad connection does not slow down a failover, and is the last to campaign.
    #[must_use]
    pub fn latency(&self, fsync: Micros, leader: Option<NodeId>) -> Latency {
        let leader = leader.filter(|leader| self.links.contains_key(leader));
        self.links.iter().fold(Latency { fsync, ..Latency::default() }, |worst, (peer, link)| {
            let counts = leader.is_none_or(|leader| leader == *peer);
            let [recent, earlier] = if counts { link.highest } else { [link.base_rtt; 2] };
            Latency {
                base_rtt: worst.base_rtt.max(link.base_rtt),
                peak_rtt: worst.peak_rtt.max(recent).max(earlier),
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

    #[test]
    fn a_queue_raises_the_peak_and_only_a_longer_route_raises_the_distance() {
        let (mut meter, mut sample) = (LinkMeter::default(), LinkSample::default());
        let periods =
            [(20, 0, 20, 20), (600, BUSY_BYTES, 20, 600), (20, 0, 20, 20), (90, 0, 90, 90)];
        for (number, (rtt, bytes, base, peak)) in (0..).zip(periods) {
            (sample.rtt, sample.bytes) = (Micros(rtt), sample.bytes + bytes);
            meter.record(PEER, sample);
            meter.advance(PERIOD.times(number), |_| true);
            let latency = meter.latency(Micros(0), None);
            assert_eq!((latency.base_rtt.0, latency.peak_rtt.0), (base, peak), "period {number}");
        }
        meter.advance(PERIOD.times(4), |_| false);
        assert_eq!(meter.latency(Micros(0), None), Latency::default());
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
        for (sent, lost, rate) in [(10, 3, 0), (110, 5, 20), (9, 8, 20), (LOSS_PACKETS_MAX, 8, 0)] {
            let quality = meter.record(PEER, LinkSample { sent, lost, ..LinkSample::default() });
            assert_eq!(quality.loss_per_mille, rate);
        }
    }
}
