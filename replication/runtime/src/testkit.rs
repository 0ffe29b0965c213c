//! Fixtures for this crate's unit tests.

use std::{path::Path, sync::Arc};

use election::NodeId;
use replication::{ClusterConfig, Limits, Member, Settings, Timing};
use wal::{Identity, Io, Log, Options, RealIo};

use crate::{
    Applied, CheckpointError, Chunks, Sink, StateMachine, Unsupported,
    clock::Clock,
    peers::Reports,
    setup::{Setup, Tuning},
};

/// A state machine without a state, whose commands weigh ten times their first byte.
#[derive(Clone, Debug)]
pub(crate) struct Weights;

impl StateMachine for Weights {
    type Outcome = ();
    type Event = ();

    fn apply(&mut self, _: u64, _: u64, command: &[u8]) -> Result<Applied<Self>, Unsupported> {
        Ok(Applied {
            weight: command.first().map(|byte| usize::from(*byte) * 10),
            ..Applied::new(())
        })
    }

    fn write_checkpoint(&self, _: &mut Sink<'_>) -> Result<(), wal::Error> {
        Ok(())
    }

    fn read_checkpoint(_: Chunks<'_>, _: u16) -> Result<Self, CheckpointError> {
        Ok(Self)
    }

    fn is_canonical(&self, _: u16) -> bool {
        false
    }

    fn difference(&self, _: &Self) -> Option<String> {
        None
    }
}

pub(crate) fn reports() -> Reports {
    Reports::new(NodeId(1), 7, Arc::new(Clock::start()))
}

pub(crate) fn member(node: u64) -> Member {
    Member { node: NodeId(node), store: None, peer: String::new(), client: String::new() }
}

/// The options of a small log, whose writer queues at most 4 KiB.
pub(crate) fn options() -> Options {
    Options {
        segment_bytes: 1 << 20,
        small_segment_bytes: 1 << 20,
        spare_segments: 0,
        queue_bytes_max: 4_096,
        ..Options::default()
    }
}

/// Creates and opens such a log in `dir`.
pub(crate) fn log(dir: &Path) -> Log {
    let options = options();
    let io: Arc<dyn Io> = Arc::new(RealIo::new(dir).unwrap());
    Log::create(&io, Identity { cluster: 1, node: 1, store: 1 }, &options).unwrap();
    Log::open(io, options).unwrap().0
}

/// The parameters of node 1 of 3.
pub(crate) fn setup() -> Setup {
    Setup {
        node: NodeId(1),
        cluster: 1,
        genesis: ClusterConfig::genesis((1..=3).map(member).collect(), Settings::default()),
        genesis_bytes: bytes::Bytes::new(),
        joined: false,
        seeds: Vec::new(),
        addresses: Vec::new(),
        level: 1,
        restored_level: 0,
        timing: Timing::default(),
        limits: Limits::default(),
        log: options(),
        checkpoint_bytes: 1 << 20,
        check_memory: None,
        fence_timeout_ms: None,
        preferred_survivor: None,
        tuning: Tuning::default(),
    }
}
