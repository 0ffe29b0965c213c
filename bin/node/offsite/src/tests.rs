//! Tests without a network. `tests/cluster/joining/offsite.rs` has those of the client and of real nodes.

mod input;
mod providers;
mod rounds;
