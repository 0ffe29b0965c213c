//! Congestion control and the link meter on routes that change, and on links that are merely full. Time is virtual.

use std::time::Duration;

use bytes::Bytes;
use election::{Micros, NodeId};

use super::simulated_network::Network;
use crate::{Lane, LinkMeter, codec::Packet, quic::Event};

const TICK_MS: u64 = 50;
const REPORT_BYTES: usize = 4_096;
/// The reports that a loaded sender keeps queued or in flight.
const BACKLOG: usize = 256;

/// Node 1 sends heartbeats to nodes 2 and 3, and a backlog to node 2. It measures its links as the driver does.
struct Sender {
    network: Network,
    meter: LinkMeter,
    backlog: usize,
}

/// The results of a run, with times in milliseconds.
#[derive(Debug, Default)]
struct Run {
    bytes: usize,
    /// The last base round-trip times to nodes 2 and 3.
    base_rtts: [u64; 2],
    highest_base_rtt: u64,
    /// The last smoothed round-trip time to node 2.
    rtt: u64,
}

impl Sender {
    fn new(rtt_ms: u64, uplink_bytes_per_s: u32) -> Self {
        let mut sender =
            Self { network: Network::new(3, 1), meter: LinkMeter::default(), backlog: 0 };
        sender.set_rtt(rtt_ms);
        sender.network.linked();
        sender.network.faults.lock().unwrap().uplink_bytes_per_s = Some(uplink_bytes_per_s);
        sender.run(1_000, 0);
        sender
    }

    fn set_rtt(&self, rtt_ms: u64) {
        for peer in [2, 3] {
            self.network.set_rtt(1, peer, Duration::from_millis(rtt_ms));
        }
    }

    fn run(&mut self, span_ms: u64, backlog: usize) -> Run {
        let mut run = Run::default();
        for _ in 0..span_ms / TICK_MS {
            while self.backlog < backlog {
                self.backlog += 1;
                self.network.send(
                    1,
                    2,
                    Lane::Log,
                    Packet::Report(Bytes::from_static(&[7; REPORT_BYTES])),
                );
            }
            let now = u64::try_from(self.network.sim.elapsed().as_micros()).unwrap();
            self.meter.advance(Micros(now), |_| true);
            for (peer, base_rtt) in [2, 3].map(NodeId).into_iter().zip(&mut run.base_rtts).rev() {
                self.network.send(1, peer.0, Lane::Control, Packet::GenesisRequest);
                let (sample, rtts) = self.network.query(1, move |transport| {
                    (transport.sample(peer).unwrap(), transport.take_rtt_samples(peer).unwrap())
                });
                *base_rtt = self.meter.record_with(peer, sample, rtts).base_rtt.0 / 1_000;
                run.highest_base_rtt = run.highest_base_rtt.max(*base_rtt);
                run.rtt = sample.rtt.0 / 1_000;
            }
            self.network.run(Duration::from_millis(TICK_MS - 2));
            let events = self.network.take(2);
            let count = events.iter().filter(|(_, it)| matches!(it, Event::Report { .. })).count();
            self.backlog -= count;
            run.bytes += count * REPORT_BYTES;
        }
        run
    }
}

impl Run {
    fn has_base_rtt(&self, rtt_ms: u64) -> bool {
        self.base_rtts.iter().all(|it| it.abs_diff(rtt_ms) <= 10 + rtt_ms / 8)
    }
}

#[test]
fn an_idle_link_follows_a_route_within_a_few_round_trips() {
    let mut sender = Sender::new(2, 2_000_000);
    for (rtt_ms, span_ms) in [(250, 1_100), (2, 100), (100, 900)] {
        sender.set_rtt(rtt_ms);
        let run = sender.run(span_ms, 0);
        assert!(run.has_base_rtt(rtt_ms), "{rtt_ms} ms: {run:?}");
    }
}

#[test]
fn a_sender_that_never_pauses_follows_a_longer_and_a_shorter_route() {
    for rtt_ms in [100, 250] {
        let mut sender = Sender::new(2, 1_250_000);
        sender.run(1_000, BACKLOG);
        sender.set_rtt(rtt_ms);
        sender.run(1_000 + 8 * rtt_ms, BACKLOG);
        // The old route's window would allow less than a third of the link's rate.
        let run = sender.run(3_000, BACKLOG);
        assert!(run.has_base_rtt(rtt_ms) && run.bytes > 3 * 900_000, "{rtt_ms} ms: {run:?}");
        // The queue of a full link absorbs the difference, so only the next probe shows the shorter route.
        sender.set_rtt(2);
        let run = sender.run(10_000, BACKLOG);
        assert!(run.has_base_rtt(2) && run.rtt < 100, "back from {rtt_ms} ms: {run:?}");
    }
}

#[test]
fn a_full_link_is_not_taken_for_a_longer_route() {
    for rtt_ms in [20, 300] {
        let mut sender = Sender::new(rtt_ms, 625_000);
        let start = sender.run(3_000, BACKLOG);
        let run = sender.run(12_000, BACKLOG);
        let highest = start.highest_base_rtt.max(run.highest_base_rtt);
        assert!(highest < rtt_ms * 9 / 8 + 10, "{rtt_ms} ms: {start:?}, {run:?}");
        // The queue stays short, and probes leave the link almost full.
        assert!(run.rtt < 2 * rtt_ms + 100 && run.bytes > 12 * 540_000, "{rtt_ms} ms: {run:?}");
    }
}
