//! End-to-end tests of the web client in a real browser, including node failures. `cargo test-browser` runs them.
//!
//! Every test starts a cluster of three real nodes and runs one script from `scenarios/` in headless Chromium, with
//! a fresh profile per user. A console error, an uncaught exception, a content security policy violation or a
//! request to a host outside the cluster fails the test.
//!
//! - `everyday`: the outbox, notices, previews and touch screens
//! - `guests`: guests and e-mail
//! - `import`: imported history, claim links and exports
//! - `media`: search, attachments and emoji
//! - `push`: the service worker and Web Push
//! - `sign_in`: two-factor authentication and single sign-on
//! - `scenarios`: other user workflows

mod everyday;
mod guests;
mod import;
mod media;
mod networks;
mod push;
mod scenarios;
mod sign_in;

use tests::cluster::Programs;

/// The binaries built with these tests.
const PROGRAMS: Programs = Programs { node: env!("CARGO_BIN_EXE_test_tool") };
