//! Bad input against real nodes: anything a hostile or broken client sends gets a clear error or a closed
//! connection, and the node keeps serving.
//!
//! - `node_under_test`: the node under test, and the checks that run after every test
//! - `raw_client`: a raw TCP client
//! - `http`, `http2`, `json_and_queries`, `websocket`: the API's protocols and encodings
//! - `origin`: cross-site requests from browsers
//! - `content`: names and message bodies
//! - `idempotency`: request ids, ordering, sessions
//! - `login`: passwords and tokens
//! - `secrets`: secrets in the node's log
//! - `terminal`: escape sequences in `chatctl` output
//! - `large_input`: files and stdin past their limits, in both programs
//! - `peer_port`: the peer port
//! - `mutated_requests`: mutated requests

mod content;
mod http;
mod http2;
mod idempotency;
mod json_and_queries;
mod large_input;
mod login;
mod mutated_requests;
mod node_under_test;
mod origin;
mod peer_port;
mod raw_client;
mod secrets;
mod terminal;
mod websocket;

use tests::cluster::Programs;

/// The binaries, built together with these tests.
const PROGRAMS: Programs = Programs { node: env!("CARGO_BIN_EXE_test_tool") };
