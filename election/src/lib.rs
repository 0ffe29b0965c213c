//! Raft leader election as a sans-IO state machine: terms, votes, roles, quorum modes and timers.
//!
//! ```text
//!             election timeout              pre-vote quorum           vote quorum
//!  Follower ────────────────► PreCandidate ────────────────► Candidate ───────────► Leader
//!     ▲                             │                            │                     │
//!     └── leader found, higher term ┴── also: round lost ────────┘   quorum lost,      │
//!     └────────────────────────────────────────────────────────────  higher term  ─────┘
//! ```
//!
//! Invariants:
//! - the term never decreases, and a node votes at most once per term (Raft §5.2);
//! - term and vote are emitted for persistence before any message that depends on them;
//! - a candidate counts its own vote only once it is durable;
//! - a node with a live leader rejects votes, except during a leadership transfer;
//! - every response carries the sender's term, so that no node stays stuck in an old one.
//!
//! The crate is `no_std` and has no dependencies, so clocks, randomness, I/O, threads and hash order cannot affect
//! it.

#![no_std]

extern crate alloc;
#[cfg(test)]
extern crate std;

mod effect;
mod election;
mod input;
mod message;
mod quorum;
mod role;
mod timer;
mod types;

pub use effect::{Effect, Effects, Role};
pub use election::Election;
pub use input::Input;
pub use message::Message;
pub use quorum::{Electorate, InvalidElectorate, Mode, VOTERS_MAX};
pub use timer::{Latency, Random, Timing};
pub use types::{EntryId, HardState, Index, Micros, NodeId, StoreId, Term, Ticket, VoterId};

#[cfg(test)]
mod tests;
