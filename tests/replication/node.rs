//! One node of the test cluster: its replica, its disk, and the state that its driver would keep.

use std::collections::VecDeque;

use election::{Index, Micros, Ticket, VoterId};
use replication::{Halt, Input, Message, Replica};

use super::disk::Disk;

#[derive(Debug)]
pub(super) struct Node {
    pub(super) id: VoterId,
    pub(super) replica: Option<Replica>,
    pub(super) disk: Disk,
    /// Whether the node joined after the genesis.
    pub(super) joined: bool,
    pub(super) incarnation: u64,
    pub(super) issued: Ticket,
    pub(super) durable: Ticket,
    pub(super) held: VecDeque<(Ticket, VoterId, Message)>,
    /// Inputs that arrived while the node was busy.
    pub(super) waiting: Vec<Input>,
    pub(super) commit: Index,
    pub(super) fsync: Micros,
    /// The additional time that its disk needs for a term or vote, and until when it is busy with those.
    pub(super) vote_write: Micros,
    pub(super) busy_until: Micros,
    /// Whether its disk has stalled.
    pub(super) stalled: bool,
    /// Its wall clock is this far ahead.
    pub(super) wall_ahead: Micros,
    pub(super) halt: Option<Halt>,
    /// The feature level of its build from its next start on.
    pub(super) level: u16,
}

impl Node {
    /// Creates a node with an empty disk.
    pub(super) fn new(id: VoterId) -> Self {
        Self {
            id,
            replica: None,
            disk: Disk::default(),
            joined: false,
            // Keep the process ids of different stores distinct.
            incarnation: (id.store.0 as u64) << 32,
            issued: Ticket(0),
            durable: Ticket(0),
            held: VecDeque::new(),
            waiting: Vec::new(),
            commit: Index(0),
            fsync: Micros(1_000),
            vote_write: Micros(0),
            busy_until: Micros(0),
            stalled: false,
            wall_ahead: Micros(0),
            halt: None,
            level: 1,
        }
    }

    /// Creates a node with an empty disk that joins after the genesis.
    pub(super) fn joiner(id: VoterId) -> Self {
        Self { joined: true, ..Self::new(id) }
    }
}
