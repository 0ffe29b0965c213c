//! Tests for preparation and interactive commands. The running cluster is tested with real processes elsewhere.

use std::{
    fs,
    net::{TcpListener, UdpSocket},
    sync::atomic::{AtomicU16, Ordering},
};

use engine::config::TlsClient;

use super::*;

#[test]
fn a_cluster_is_created_once_and_resumed() {
    let dir = tempfile::tempdir().unwrap();
    let base = free_base();
    let args = args(&dir.path().join("dev"), Some(3), base);
    let created = prepare::prepare(&args).unwrap();
    let ports: Vec<_> = created.nodes.iter().map(|node| node.listen.client.to_string()).collect();
    assert_eq!(ports, [11, 21, 31].map(|offset| format!("127.0.0.1:{}", base + offset)));
    assert!(created.nodes.iter().all(|node| node.tls.client == TlsClient::Off));
    assert_eq!(created.nodes[1].listen.peer.port(), base + 20);
    let again = prepare::prepare(&DevArgs { nodes: None, base_port: None, ..args }).unwrap();
    assert_eq!((again.nodes, again.owner_token), (created.nodes, created.owner_token));
}

#[test]
fn different_options_are_rejected_unless_fresh_is_set() {
    let dir = tempfile::tempdir().unwrap();
    let base = free_base();
    let first = args(dir.path(), Some(1), base);
    let created = prepare::prepare(&first).unwrap();
    let other = args(dir.path(), Some(3), base);
    let error = prepare::prepare(&other).unwrap_err();
    assert!(error.to_string().contains("holds a cluster of 1 nodes; omit "), "{error}");
    let moved = args(dir.path(), None, base + 100);
    let error = prepare::prepare(&moved).unwrap_err();
    let expected = format!("holds a cluster with base port {base}; ");
    assert!(error.to_string().contains(&expected), "{error}");
    let fresh = prepare::prepare(&DevArgs { fresh: true, ..other }).unwrap();
    assert_eq!(fresh.nodes.len(), 3);
    assert_ne!(fresh.owner_token, created.owner_token);
}

#[test]
fn fresh_deletes_only_dev_cluster_files() {
    let dir = tempfile::tempdir().unwrap();
    let args = DevArgs { fresh: true, ..args(dir.path(), Some(1), free_base()) };
    prepare::prepare(&args).unwrap();
    fs::write(dir.path().join("precious"), "").unwrap();
    let error = prepare::prepare(&args).unwrap_err();
    assert!(
        error.to_string().contains("precious does not belong to `node dev`: nothing was del"),
        "{error}"
    );
    assert!(dir.path().join("node-1").is_dir() && dir.path().join("precious").is_file());
}

#[test]
fn a_production_cluster_is_neither_run_nor_deleted() {
    let dir = tempfile::tempdir().unwrap();
    let init = crate::cli::args::InitArgs::for_test(dir.path(), "--nodes a.example.org").unwrap();
    crate::cli::init::command(&init).unwrap();
    for fresh in [false, true] {
        let args = DevArgs { fresh, ..args(dir.path(), None, free_base()) };
        let error = prepare::prepare(&args).unwrap_err();
        assert!(error.to_string().contains("was not made by `node dev`"), "{error}");
    }
    assert!(dir.path().join("owner-token").is_file());
}

#[test]
fn an_incomplete_cluster_is_reported() {
    let dir = tempfile::tempdir().unwrap();
    let args = args(dir.path(), Some(1), free_base());
    prepare::prepare(&args).unwrap();
    fs::remove_file(dir.path().join("owner-token")).unwrap();
    let error = prepare::prepare(&args).unwrap_err();
    assert!(error.to_string().contains("owner-token is missing"), "{error}");
    prepare::prepare(&DevArgs { fresh: true, ..args }).unwrap();
}

#[test]
fn a_port_in_use_is_named() {
    let dir = tempfile::tempdir().unwrap();
    let base = free_base();
    let port = base + 21;
    let taken = TcpListener::bind(("127.0.0.1", port)).unwrap();
    let error = prepare::prepare(&args(dir.path(), Some(2), base)).unwrap_err();
    assert_eq!(error.exit_code(), 2);
    let text = error.to_string();
    assert!(
        text.starts_with(&format!("cannot listen for clients on 127.0.0.1:{port}: is another ")),
        "{text}"
    );
    drop(taken);
    prepare::prepare(&args(dir.path(), Some(2), base)).unwrap();
}

#[test]
fn interactive_commands_are_parsed() {
    assert_eq!("r 2".parse(), Ok(Request::Restart(NodeId(2))));
    assert_eq!(" k  1 ".parse(), Ok(Request::Kill(NodeId(1))));
    assert_eq!("k".parse(), Ok(Request::KillLeader));
    assert_eq!("q".parse(), Ok(Request::Quit));
    for wrong in ["", "r", "k one", "quit", "r 1 2", "k -1"] {
        assert_eq!(wrong.parse::<Request>(), Err(()), "{wrong:?}");
    }
}

#[test]
fn keys_act_unless_they_are_part_of_other_input() {
    let (two, three) = (Request::Toggle(NodeId(2)), Request::Toggle(NodeId(3)));
    assert_eq!(input::parse_keys("23r"), [two, three, Request::StartStopped]);
    assert_eq!(input::parse_keys("k 2\nq\n"), [Request::Kill(NodeId(2)), Request::Quit]);
    assert_eq!(input::parse_keys("\n"), []);
    for other in ["x", "\x1b[15~", "chatctl cluster replace 2\n"] {
        assert_eq!(input::parse_keys(other), [Request::Help], "{other:?}");
    }
}

#[test]
fn the_banner_shows_addresses_and_the_owner_token() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path().join("it's here");
    let base = free_base();
    let cluster = prepare::prepare(&args(&dir, Some(2), base)).unwrap();
    let pids = [(NodeId(1), 41), (NodeId(2), 42)].into();
    let text = banner::text(&cluster, &pids, "target/release/chatctl", "", false);
    for expected in [
        &*format!("node 1   http://127.0.0.1:{}   pid 41 ", base + 11),
        &format!("node 2   http://127.0.0.1:{}   pid 42 ", base + 21),
        &format!("http://127.0.0.1:{}/#setup={}\n", base + 11, cluster.owner_token),
        &format!("chatctl register alice --invite {}\n", cluster.owner_token),
        "it'\\''s here/chatctl.toml'\n",
        "chatctl() { target/release/chatctl \"$@\"; }\n",
    ] {
        assert!(text.contains(expected), "{expected:?} is missing in\n{text}");
    }
}

#[test]
fn only_the_last_lines_are_shown() {
    let dir = tempfile::tempdir().unwrap();
    let log = dir.path().join("node.log");
    assert_eq!(last_lines(&log, 2), "");
    fs::write(&log, "one\ntwo\nthree\n").unwrap();
    assert_eq!(last_lines(&log, 2), "  two\n  three\n");
}

/// Returns a base port that no other test uses, with free ports for five nodes.
fn free_base() -> u16 {
    static NEXT: AtomicU16 = AtomicU16::new(0);
    let free = |base: &u16| {
        (1..=5).map(|node| base + 10 * node).all(|port| {
            UdpSocket::bind(("127.0.0.1", port)).is_ok()
                && TcpListener::bind(("127.0.0.1", port + 1)).is_ok()
        })
    };
    let mut bases = (0..100).map(|_| 2_000 + 60 * NEXT.fetch_add(1, Ordering::Relaxed));
    bases.find(free).unwrap()
}

fn args(dir: &Path, nodes: Option<u8>, base_port: u16) -> DevArgs {
    DevArgs { nodes, dir: dir.to_path_buf(), base_port: Some(base_port), fresh: false }
}
