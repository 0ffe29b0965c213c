//! Tests against outside programs. `cargo test-external` runs them; `cargo test --workspace` does not.
//!
//! - `acme`: certificates are issued and renewed by Pebble, through failures of nodes and of the authority
//! - `containers`: the image runs under runc, and the generated manifests are valid
//! - `proxies`: the manual's nginx and Caddy configurations work in front of three nodes

#![expect(clippy::unwrap_used, reason = "a test fails loudly")]
#![expect(clippy::print_stdout, clippy::print_stderr, reason = "the output explains a failure")]

mod acme;
mod containers;
mod proxies;

use tests::cluster::Programs;

const PROGRAMS: Programs = Programs { node: env!("CARGO_BIN_EXE_test_node") };
const CHATCTL: &str = env!("CARGO_BIN_EXE_test_chatctl");
