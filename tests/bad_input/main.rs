//! Bad input against real nodes: anything a hostile or broken client sends gets a clear error or a closed
//! connection, and the node keeps serving.
//!
//! - `target`: the node under test, and the checks that run after every test
//! - `raw_client`: a raw TCP client
//! - `http`, `http2`, `request`, `websocket`: the API's protocols and encodings
//! - `origin`: cross-site requests from browsers
//! - `content`: names and message bodies
//! - `idempotency`: request ids, ordering, sessions
//! - `login`: passwords and tokens
//! - `secrets`: secrets in the node's log
//! - `terminal`: escape sequences in `chatctl` output
//! - `peers`: the peer port
//! - `mutated_requests`: mutated requests

#![expect(clippy::unwrap_used, reason = "a test fails loudly")]

mod content;
mod http;
mod http2;
mod idempotency;
mod login;
mod mutated_requests;
mod origin;
mod peers;
mod raw_client;
mod request;
mod secrets;
mod target;
mod terminal;
mod websocket;

use tests::cluster::Programs;

/// The binaries, built together with these tests.
const PROGRAMS: Programs = Programs { node: env!("CARGO_BIN_EXE_victim") };
/// The command line client.
const CHATCTL: &str = env!("CARGO_BIN_EXE_talker");
