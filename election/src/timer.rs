//! Election timeouts, and the seeded generator that is the crate's only source of randomness.

use crate::Micros;

/// The election timeout as a multiple of round-trip time plus fsync latency. An election itself needs a few of
/// each.
const LATENCY_FACTOR: u64 = 10;

/// The limit of that multiple. Distance alone does not make heartbeats late, so only [`Latency::slack`] raises the
/// timeout further.
const SCALED_TIMEOUT_MAX: Micros = Micros::from_millis(500);

/// Longer measurements count as this long, so that a failure is always noticed.
const MEASUREMENT_MAX: Micros = Micros::from_millis(2_000);

/// The measured behavior of the slowest link to another node, and of the local disk.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub struct Latency {
    /// The round-trip time without queueing.
    pub base_rtt: Micros,
    /// The highest recent round-trip time.
    pub peak_rtt: Micros,
    /// The highest round-trip time of a few seconds ago. A spike counts here only later.
    pub earlier_peak_rtt: Micros,
    /// Whether packets were lost recently.
    pub is_lossy: bool,
    /// The 99th percentile of the log's fsync time.
    pub fsync: Micros,
}

impl Latency {
    /// The time for which a working link may deliver nothing. A lost packet holds up its stream for about a round
    /// trip, and its retransmissions can be lost too.
    #[must_use]
    pub fn slack(&self) -> Micros {
        self.peak_rtt.min(MEASUREMENT_MAX).times(if self.is_lossy { 4 } else { 2 })
    }
}

/// The election timing parameters.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Timing {
    /// The time without a leader's message after which a follower of rank 0 campaigns. Until then, voters reject
    /// other candidates.
    pub election_timeout: Micros,
    /// The delay between ranks. The configured value is also the retry interval of vote requests.
    pub slot: Micros,
    /// The maximum random delay added.
    pub jitter: Micros,
    /// A leader steps down after this long without responses from an election quorum.
    pub quorum_timeout: Micros,
}

/// A small generator (`SplitMix64`): the same seed gives the same numbers everywhere.
#[derive(Clone, Debug)]
pub struct Random(u64);

impl Random {
    /// Creates a generator. Any seed is valid.
    #[must_use]
    pub const fn new(seed: u64) -> Self {
        Self(seed)
    }

    /// The next number.
    pub const fn next(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let z = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        z ^ (z >> 31)
    }

    /// Returns a number in `0..=max`. The modulo bias does not matter here.
    pub const fn up_to(&mut self, max: u64) -> u64 {
        match max.checked_add(1) {
            Some(count) => self.next() % count,
            None => self.next(),
        }
    }
}

/// The source of randomized, adaptive timeouts.
#[derive(Clone, Debug)]
pub(crate) struct Timer {
    configured: Timing,
    /// The configured timeouts, adapted to measured latency.
    timing: Timing,
    random: Random,
}

impl Timer {
    pub(crate) const fn new(timing: Timing, seed: u64) -> Self {
        Self { configured: timing, timing, random: Random::new(seed) }
    }

    pub(crate) const fn timing(&self) -> &Timing {
        &self.timing
    }

    /// Adapts the timeouts, and returns whether they changed.
    pub(crate) fn set_latency(&mut self, latency: Latency) -> bool {
        let (configured, before) = (self.configured, self.timing);
        let least = configured.election_timeout;
        let max = SCALED_TIMEOUT_MAX.max(least);
        // Ten times a spike would slow down the failover of nodes that have just connected. The slack covers it.
        let usual_rtt = latency.base_rtt.max(latency.earlier_peak_rtt);
        let scaled = usual_rtt.plus(latency.fsync).times(LATENCY_FACTOR).clamp(least, max);
        // The configured timeout has room for short delays.
        let needed = scaled.max(latency.slack().plus(Micros(least.0 / 2)));
        let with_headroom = needed.plus(Micros(needed.0 / 8)).min(max.max(needed));
        let wanted = if needed == least { least } else { with_headroom };
        // The timeout rises at once, and falls only after a large drop in latency.
        let current = before.election_timeout;
        if needed > current || wanted < Micros(current.0 / 4 * 3) {
            let silence = u128::from(configured.quorum_timeout.0) * u128::from(wanted.0);
            let silence = silence / u128::from(least.0.max(1));
            self.timing.election_timeout = wanted;
            self.timing.quorum_timeout = Micros(u64::try_from(silence).unwrap_or(u64::MAX));
        }
        // A pre-vote and a vote request take 1.5 round trips to reach the next rank. The rest of the slot covers the
        // jitter. The request does not wait for the candidate's fsync.
        let rtt = latency.base_rtt.min(MEASUREMENT_MAX);
        self.timing.slot = configured.slot.max(rtt.times(2));
        self.timing.jitter = configured.jitter.max(Micros(rtt.0 / 4));
        self.timing != before
    }

    /// Returns the time after which a vote request is repeated. It does not grow with the distance, because a voter
    /// that refused may have stopped waiting for its leader since.
    pub(crate) fn resend_delay(&mut self) -> Micros {
        self.configured.slot.plus(Micros(self.random.up_to(self.configured.jitter.0)))
    }

    /// Returns the time that a node of this rank waits for a leader before it campaigns.
    pub(crate) fn randomized_timeout(&mut self, rank: u64) -> Micros {
        self.timing.election_timeout.plus(self.stagger(rank))
    }

    /// Returns the rank's delay plus jitter.
    pub(crate) fn stagger(&mut self, rank: u64) -> Micros {
        self.slots(rank).plus(self.jitter())
    }

    /// Returns the rank's delay without jitter.
    pub(crate) const fn slots(&self, rank: u64) -> Micros {
        Micros(self.timing.slot.0.saturating_mul(rank))
    }

    pub(crate) fn jitter(&mut self) -> Micros {
        Micros(self.random.up_to(self.timing.jitter.0))
    }

    /// Draws one of `count` ranks, for use after fixed ranks failed to elect a leader.
    pub(crate) const fn random_rank(&mut self, count: u64) -> u64 {
        self.random.up_to(count.saturating_sub(1))
    }
}
