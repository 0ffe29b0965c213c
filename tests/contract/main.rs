//! The outside as programs know it: whatever they use today works in every later release.
//!
//! The texts beside this file hold it, each made from what a release offered. A test compares them with
//! what today's build offers, and fails when something is gone or means something else. Adding needs no
//! edit. At a release `HOLDFAST_CONTRACT=add cargo test -p tests --test contract` puts down what is new;
//! it takes nothing away. Whoever corrects a wrong result mends its line by hand.
//!
//! - `fact`: what a line means, and what breaks it
//! - `api`: routes, fields, codes, frames
//! - `words`: commands and flags
//! - `both`: what a node answers, read by the client library
//! - `settings`: the keys of `node.toml`
//! - `seen`: JSON, exit codes and metrics, seen on a real node, with all keys of `chatctl.toml`
//! - `library`: the functions of `wal` and of the client library

#![expect(clippy::unwrap_used, reason = "a test fails loudly")]

mod api;
mod both;
mod fact;
mod library;
mod seen;
mod settings;
mod words;

use std::{
    env, fs,
    path::{Path, PathBuf},
};

use tests::cluster::{Cluster, Programs};

use self::fact::Facts;

/// The programs, built together with these tests.
const PROGRAMS: Programs = Programs { node: env!("CARGO_BIN_EXE_victim") };
/// The command line client.
const CHATCTL: &str = env!("CARGO_BIN_EXE_talker");

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap().to_owned()
}

/// Nothing that stands in the text `name` is missing, and nothing means something else.
#[track_caller]
fn keeps(name: &str, offered: &Facts) {
    let path = root().join("tests/contract").join(name);
    let text = fs::read_to_string(&path).unwrap_or_default();
    let mut contract = fact::read(&text);
    let broken = fact::broken(&contract, offered);
    assert!(broken.is_empty(), "programs of today stumble over:\n{}", broken.join("\n"));
    if env::var_os("HOLDFAST_CONTRACT").is_some_and(|wish| wish == "add") {
        // Nothing is broken, so each offered fact is at least as strong as the recorded one.
        contract.extend(offered.clone());
        fs::write(&path, fact::written(&contract)).unwrap();
    }
    assert!(!contract.is_empty(), "{name} holds a contract");
}

#[tokio::test(flavor = "multi_thread")]
async fn every_route_field_frame_and_code_is_there() {
    let cluster = Cluster::start(PROGRAMS, 1).await;
    let answer = cluster.http().get(format!("{}/v1/openapi.json", cluster.url(1))).send().await;
    keeps("api.txt", &api::facts(&answer.unwrap().json().await.unwrap()));
}

#[test]
fn every_command_and_flag_is_there() {
    let mut offered = words::facts("chatctl", CHATCTL);
    offered.extend(words::facts("node", PROGRAMS.node));
    keeps("words.txt", &offered);
}

#[test]
fn every_key_of_a_node_is_there() {
    let example = fs::read_to_string(root().join("bin/node/node.example.toml")).unwrap();
    keeps("settings.txt", &settings::facts(&example));
}

#[tokio::test(flavor = "multi_thread")]
async fn what_programs_hear_is_as_it_was() {
    keeps("seen.txt", &seen::facts().await);
}

#[test]
fn every_public_function_is_there() {
    let mut offered = library::facts("wal", &root().join("wal/src"));
    offered.extend(library::facts("chatctl", &root().join("bin/chatctl/src")));
    keeps("library.txt", &offered);
}
