//! The randomized fault mix (swarm testing; Groce et al., ISSTA 2012).
//!
//! Fixed fault rates find few bugs, because each rare failure needs its own conditions, such as fast restarts, long
//! partitions or a quiet network. Each seed therefore draws its timeouts once, and a new mix of faults every few
//! virtual seconds.

use std::collections::BTreeSet;

use super::rng::Rng;

/// Network latency and fault rates.
#[derive(Clone, Copy, Debug)]
pub(crate) struct NetworkConditions {
    /// Maximum latency of the control, log and bulk lanes. The minimum is half of it.
    pub(crate) latency_us: [u64; 3],
    /// Per-mille probability of a tenfold latency spike.
    pub(crate) spike_per_mille: u64,
    pub(crate) drop_per_mille: u64,
    /// Per-mille probability of loss on the log lane only. It lets elections succeed while replication mostly
    /// fails.
    pub(crate) log_drop_per_mille: u64,
    pub(crate) duplicate_per_mille: u64,
    /// Per-mille probability of reordering within a lane.
    pub(crate) reorder_per_mille: u64,
    /// The idle timeout. A partitioned connection breaks after this time, and each side notices a broken connection
    /// within it.
    pub(crate) idle_us: u64,
    /// Maximum delay between connection attempts.
    pub(crate) redial_us: u64,
}

/// The relative frequency and duration of each kind of fault.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Mix {
    pub(crate) conditions: NetworkConditions,
    /// The mean time between faults.
    pub(crate) interval_us: u64,
    pub(crate) weights: Weights,
    /// Every new leader crashes within this time. 0 disables that fault.
    pub(crate) leader_lifetime_us: u64,
    /// Per-mille probability that a crash leaves garbage in unsynced sectors.
    pub(crate) garbage_per_mille: u64,
    /// Maximum downtime of a crashed node.
    pub(crate) restart_us: u64,
    /// Per-mille probabilities of isolating a leader after its first entry, and after it appends a configuration.
    pub(crate) isolate_per_mille: [u64; 2],
    /// Maximum duration of a partition.
    pub(crate) partition_us: u64,
    /// Maximum duration of a pause, during which a node receives no inputs.
    pub(crate) pause_us: u64,
    /// Maximum fsync latency.
    pub(crate) sync_us: u64,
    /// Additional fsync latency of a slow disk.
    pub(crate) slow_sync_us: u64,
    /// Maximum delay between committing an entry and folding it.
    pub(crate) apply_us: u64,
    /// The interval between driver ticks.
    pub(crate) tick_us: u64,
    /// Mean interval between checkpoints.
    pub(crate) checkpoint_us: u64,
    /// The interval between steps of the checkpoint worker.
    pub(crate) checkpoint_step_us: u64,
    /// The RTT and fsync latency that are reported to the core, in percent of the true values.
    pub(crate) reported_latency_percent: u64,
    /// Per-mille probability of restarting with a newer build.
    pub(crate) upgrade_per_mille: u64,
    /// Per-mille probability of restarting with an older build.
    pub(crate) downgrade_per_mille: u64,
}

/// The relative frequency of each kind of fault, in the order of [`Fault::ALL`].
#[derive(Clone, Copy, Debug)]
pub(crate) struct Weights([u64; Fault::ALL.len()]);

impl NetworkConditions {
    /// A quiet local network.
    pub(crate) const CALM: Self = Self {
        latency_us: [500; 3],
        spike_per_mille: 0,
        drop_per_mille: 0,
        log_drop_per_mille: 0,
        duplicate_per_mille: 0,
        reorder_per_mille: 0,
        idle_us: 100_000,
        redial_us: 20_000,
    };

    fn draw(rng: &mut Rng) -> Self {
        let latency_us = *rng.pick(&[200, 1_000, 1_000, 5_000, 20_000, 100_000]);
        // Lanes are independent: one sometimes lags far behind another.
        let lag = |rng: &mut Rng| latency_us * *rng.pick(&[1, 1, 1, 10]);
        Self {
            latency_us: [lag(rng), lag(rng), lag(rng)],
            spike_per_mille: *rng.pick(&[0, 0, 10, 100]),
            drop_per_mille: *rng.pick(&[0, 0, 20, 100, 300]),
            log_drop_per_mille: *rng.pick(&[0, 0, 0, 500, 900]),
            duplicate_per_mille: *rng.pick(&[0, 0, 20, 100]),
            reorder_per_mille: *rng.pick(&[0, 0, 100, 500]),
            idle_us: *rng.pick(&[10_000, 100_000, 1_000_000]),
            redial_us: *rng.pick(&[2_000, 20_000, 200_000]),
        }
    }
}

impl Mix {
    /// A mix without faults.
    pub(crate) const CALM: Self = Self {
        conditions: NetworkConditions::CALM,
        interval_us: u64::MAX,
        weights: Weights::NONE,
        leader_lifetime_us: 0,
        garbage_per_mille: 0,
        restart_us: 1_000,
        isolate_per_mille: [0, 0],
        partition_us: 1_000,
        pause_us: 1_000,
        sync_us: 1_000,
        slow_sync_us: 10_000,
        apply_us: 100,
        tick_us: 50_000,
        checkpoint_us: 2_000_000,
        checkpoint_step_us: 1_000,
        reported_latency_percent: 100,
        upgrade_per_mille: 0,
        downgrade_per_mille: 0,
    };

    /// Returns a mix in which nodes fail one by one and stay down long, with few other faults.
    pub(crate) fn attrition(rng: &mut Rng) -> Self {
        let kinds = [Fault::CrashOne, Fault::CrashLeader, Fault::Pause, Fault::Leave];
        let weights =
            Fault::ALL.map(|fault| u64::from(kinds.contains(&fault)) * (1 + rng.below(4)));
        Self {
            interval_us: rng.within(600_000, 2_000_000),
            weights: Weights(weights),
            restart_us: rng.within(2_000_000, 12_000_000),
            pause_us: 3_000_000,
            ..Self::CALM
        }
    }

    /// Draws a mix without the given faults.
    pub(crate) fn draw(rng: &mut Rng, without: &BTreeSet<Fault>) -> Self {
        Self::draw_any(rng).without(without)
    }

    /// Disables the given faults.
    pub(crate) fn without(mut self, without: &BTreeSet<Fault>) -> Self {
        let mix = &mut self;
        for (fault, weight) in Fault::ALL.into_iter().zip(&mut mix.weights.0) {
            if without.contains(&fault) {
                *weight = 0;
            }
        }
        if without.contains(&Fault::ShortLeadership) {
            mix.leader_lifetime_us = 0;
        }
        if without.contains(&Fault::Garbage) {
            mix.garbage_per_mille = 0;
        }
        if without.contains(&Fault::Network) {
            mix.conditions = NetworkConditions::CALM;
        }
        self
    }

    fn draw_any(rng: &mut Rng) -> Self {
        Self {
            conditions: NetworkConditions::draw(rng),
            interval_us: rng.log_uniform(30_000, 2_000_000),
            weights: Weights::draw(rng),
            leader_lifetime_us: *rng.pick(&[0, 0, 0, 20_000, 100_000, 500_000]),
            garbage_per_mille: *rng.pick(&[0, 0, 200, 1_000]),
            restart_us: rng.log_uniform(2_000, 2_000_000),
            isolate_per_mille: [*rng.pick(&[0, 0, 0, 300]), *rng.pick(&[0, 0, 500])],
            partition_us: *rng.pick(&[200_000, 1_000_000, 5_000_000]),
            pause_us: rng.log_uniform(10_000, 2_000_000),
            sync_us: *rng.pick(&[200, 2_000, 20_000, 50_000]),
            slow_sync_us: rng.log_uniform(10_000, 4_000_000),
            apply_us: *rng.pick(&[10, 1_000, 50_000]),
            tick_us: *rng.pick(&[20_000, 100_000, 1_000_000]),
            checkpoint_us: *rng.pick(&[300_000, 2_000_000, 10_000_000]),
            checkpoint_step_us: *rng.pick(&[100, 10_000, 300_000]),
            reported_latency_percent: *rng.pick(&[0, 80, 120, 1_000]),
            upgrade_per_mille: *rng.pick(&[0, 50, 500]),
            downgrade_per_mille: *rng.pick(&[0, 0, 50, 200]),
        }
    }
}

/// One kind of fault.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub enum Fault {
    /// A process or its machine dies.
    CrashOne,
    /// Two nodes crash simultaneously.
    CrashTwo,
    /// The leader dies.
    CrashLeader,
    /// A random number of nodes crash simultaneously.
    CrashSeveral,
    /// All nodes crash simultaneously.
    CrashAll,
    /// One link drops all traffic in one direction.
    PartitionOneWay,
    /// A node is partitioned from the others, in one or both directions.
    PartitionNode,
    /// Half of the nodes are partitioned from the others, in one or both directions.
    PartitionHalves,
    /// Two groups are partitioned from each other, and one node reaches both.
    PartitionBridge,
    /// A connection breaks.
    BreakConnection,
    /// In-flight messages on a lane are lost.
    ResetLane,
    /// A node is paused, and receives no inputs for a while.
    Pause,
    /// A disk's fsyncs become slow, possibly so slow that the disk counts as stalled.
    SlowDisk,
    /// One disk call fails, or all calls fail until the next restart.
    FailDisk,
    /// A disk is nearly or completely full.
    FullDisk,
    /// A node has no memory for checking its next checkpoints.
    LowMemory,
    /// A bit of a running node's state flips.
    Flip,
    /// A wall clock jumps forwards or backwards.
    JumpClock,
    /// A node shuts down gracefully.
    Leave,
    /// An operator requests a leadership transfer.
    Transfer,
    /// An operator drains a node.
    Drain,
    /// An operator adds, removes or replaces a member.
    Members,
    /// A disk is lost, and its node restarts with an empty one.
    Wipe,
    /// Log sectors are corrupted, lost, stale or misdirected, on a running or crashing node.
    Corruption,
    /// Crashes leave garbage in unsynced sectors. This applies for as long as a mix lasts.
    Garbage,
    /// Every new leader crashes soon. This applies for as long as a mix lasts.
    ShortLeadership,
    /// Message loss, duplication, reordering and delay. This applies for as long as a mix lasts.
    Network,
}

impl Weights {
    const NONE: Self = Self([0; Fault::ALL.len()]);

    /// Draws the weights. Each kind of fault is disabled half of the time, so that the remaining kinds occur many
    /// times in a row.
    fn draw(rng: &mut Rng) -> Self {
        Self(Fault::ALL.map(|fault| {
            let weight = *rng.pick(&[0, 0, 1, 4]);
            if fault.is_mix_property() {
                0
            } else if fault == Fault::CrashOne {
                weight + 1
            } else {
                weight
            }
        }))
    }

    /// Draws a fault, or `None` if all are disabled.
    pub(crate) fn pick(&self, rng: &mut Rng) -> Option<Fault> {
        let all: u64 = self.0.iter().sum();
        let mut left = if all > 0 { rng.below(all) } else { return None };
        for (fault, weight) in Fault::ALL.into_iter().zip(self.0) {
            if left < weight {
                return Some(fault);
            }
            left -= weight;
        }
        unreachable!("the draw lies below the sum of the weights")
    }
}

impl Fault {
    /// All kinds.
    pub const ALL: [Self; 27] = [
        Self::CrashOne,
        Self::CrashTwo,
        Self::CrashLeader,
        Self::CrashSeveral,
        Self::CrashAll,
        Self::PartitionOneWay,
        Self::PartitionNode,
        Self::PartitionHalves,
        Self::PartitionBridge,
        Self::BreakConnection,
        Self::ResetLane,
        Self::Pause,
        Self::SlowDisk,
        Self::FailDisk,
        Self::FullDisk,
        Self::LowMemory,
        Self::Flip,
        Self::JumpClock,
        Self::Leave,
        Self::Transfer,
        Self::Drain,
        Self::Members,
        Self::Wipe,
        Self::Corruption,
        Self::Garbage,
        Self::ShortLeadership,
        Self::Network,
    ];

    /// Whether this is a property of the mix rather than a single event.
    const fn is_mix_property(self) -> bool {
        matches!(self, Self::Garbage | Self::ShortLeadership | Self::Network)
    }

    /// Returns the name used in reports and on the command line.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::CrashOne => "crash-one",
            Self::CrashTwo => "crash-two",
            Self::CrashLeader => "crash-leader",
            Self::CrashSeveral => "crash-several",
            Self::CrashAll => "crash-all",
            Self::PartitionOneWay => "partition-one-way",
            Self::PartitionNode => "partition-node",
            Self::PartitionHalves => "partition-halves",
            Self::PartitionBridge => "partition-bridge",
            Self::BreakConnection => "break-connection",
            Self::ResetLane => "reset-lane",
            Self::Pause => "pause",
            Self::SlowDisk => "slow-disk",
            Self::FailDisk => "fail-disk",
            Self::FullDisk => "full-disk",
            Self::LowMemory => "low-memory",
            Self::Flip => "flip",
            Self::JumpClock => "jump-clock",
            Self::Leave => "leave",
            Self::Transfer => "transfer",
            Self::Drain => "drain",
            Self::Members => "members",
            Self::Wipe => "wipe",
            Self::Corruption => "rot",
            Self::Garbage => "garbage",
            Self::ShortLeadership => "short-reign",
            Self::Network => "weather",
        }
    }

    /// Parses a fault name.
    #[must_use]
    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|fault| fault.name() == name)
    }
}
