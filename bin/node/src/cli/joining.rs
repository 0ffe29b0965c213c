//! `node setup`, `node invite` and `node join`: a cluster with one command per host.
//!
//! ```text
//! invite ── token, through the operator ──────────► join listens on its unused peer port
//!        ── QUIC, authenticated by the token's key ►
//!        ── Check ────────────────────────────────► version, clock, directories, ports, members
//!        ◄─────────────────────────────────────────  a random store id
//!   adds a learner with that store id
//!        ── Install ──────────────────────────────► stores the files, creates the log, and starts the node
//! ```
//!
//! Invariants:
//! - running nodes accept no strangers, and an invitation ends with its process;
//! - no key is sent before the other side has proved that it has the token, or after it has stored them;
//! - `join` accepts only files that include the private key of the CA in its token;
//! - from feature level 19, only the store that `join` has drawn is admitted. The host keeps its id only in the log, or a
//!   wiped disk would return as the same voter;
//! - `join` never deletes the data of a node that has run;
//! - either side can be killed at any step, and repeating the commands finishes the work.

pub(super) mod channel;
pub(super) mod host;
pub(crate) mod invite;
pub(crate) mod join;
pub(super) mod local_node;
mod move_node;
mod new_node;
mod readmit;
pub(crate) mod retire;
pub(crate) mod setup;
#[cfg(test)]
mod tests;
