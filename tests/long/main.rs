//! `cargo test-long`: the searches that take minutes of CPU time.

mod model;
mod seeds;
