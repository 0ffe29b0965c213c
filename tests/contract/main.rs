//! Backward compatibility tests: a program that was written for the last release works with this one.
//!
//! The `.txt` files in this directory record what that release offers. Each test compares one with the current build,
//! and fails if something was removed or changed, unless the changelog's table "Removed interfaces" names it. Additions
//! need no edit. At a release, `HOLDFAST_CONTRACT=record cargo test -p tests --test contract` rewrites the files. A
//! deliberate bug fix edits its line by hand.
//!
//! - `fact`: the line format and the compatibility rules
//! - `api`: routes, fields, codes, frames
//! - `cli`: commands and flags
//! - `json_roundtrip`: node responses, parsed by the client library
//! - `settings`: the keys of `node.toml`
//! - `output`: JSON, exit codes and metrics of a real node, using all keys of `chatctl.toml`
//! - `library`: the public API of `wal` and the client library
//! - `manual`: the commands that the manual prints

mod api;
mod cli;
mod fact;
mod json_roundtrip;
mod library;
mod manual;
mod output;
mod settings;

use std::{env, fs};

use tests::{
    authenticator::totp_code,
    cluster::{Cluster, Programs},
};
use tidy::root;

use self::fact::Facts;

/// The binaries, built together with these tests.
const PROGRAMS: Programs = Programs { node: env!("CARGO_BIN_EXE_test_tool") };

/// Asserts that no fact in the contract file `name` was removed or changed.
#[track_caller]
fn assert_compatible(name: &str, offered: &Facts) {
    let path = root().join("tests/contract").join(name);
    let text = fs::read_to_string(&path).unwrap_or_default();
    let changelog = fs::read_to_string(root().join("CHANGELOG.md")).unwrap();
    let contract = fact::read(&text);
    let broken = fact::unannounced(fact::broken(&contract, offered), &changelog);
    assert!(broken.is_empty(), "breaking changes without an upgrade step:\n{}", broken.join("\n"));
    if env::var_os("HOLDFAST_CONTRACT").is_some_and(|wish| wish == "record") {
        fs::write(&path, fact::written(offered)).unwrap();
    }
    assert!(!contract.is_empty(), "{name} holds a contract");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_http_api_is_compatible() {
    let cluster = Cluster::start(PROGRAMS, 1).await;
    let answer = cluster.http().get(format!("{}/v1/openapi.json", cluster.url(1))).send().await;
    assert_compatible("api.txt", &api::facts(&answer.unwrap().json().await.unwrap()));
}

#[test]
fn commands_and_flags_are_compatible() {
    let mut offered = cli::facts("chatctl", &PROGRAMS.chatctl());
    offered.extend(cli::facts("node", PROGRAMS.node));
    assert_compatible("words.txt", &offered);
}

#[test]
fn node_settings_are_compatible() {
    let example = fs::read_to_string(root().join("bin/node/node.example.toml")).unwrap();
    assert_compatible("settings.txt", &settings::facts(&example));
}

#[tokio::test(flavor = "multi_thread")]
async fn json_output_exit_codes_and_metrics_are_compatible() {
    assert_compatible("seen.txt", &output::facts().await);
}

#[test]
fn the_library_api_is_compatible() {
    let mut offered = library::facts("wal", &root().join("wal/src"));
    offered.extend(library::facts("replicated_log", &root().join("replication/runtime/src")));
    offered.extend(library::facts("holdfast_client", &root().join("bin/chatctl/client/src")));
    assert_compatible("library.txt", &offered);
}
