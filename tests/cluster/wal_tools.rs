//! `node wal`: a log can be inspected at any time, and verified and repaired once its node has stopped.

use std::{fs, path::Path, process::Command};

use serde_json::Value;
use tests::cluster::{Cluster, eventually};

use crate::PROGRAMS;

/// Runs `node wal COMMAND DIR` and returns its stdout, stderr and exit code.
fn wal(command: &str, dir: &Path) -> (String, String, i32) {
    let output = Command::new(PROGRAMS.node)
        .args(["wal"])
        .args(command.split(' '))
        .arg(dir)
        .output()
        .unwrap();
    let text = |bytes: Vec<u8>| String::from_utf8(bytes).unwrap();
    (text(output.stdout), text(output.stderr), output.status.code().unwrap())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_log_is_inspected_while_running_and_verified_and_repaired_when_stopped() {
    let mut cluster = Cluster::start(PROGRAMS, 1).await;
    let data = cluster.node_dir(1).join("data");
    let (out, err, code) = wal("inspect", &data);
    assert_eq!((&*err, code), ("", 0), "inspect needs no lock");
    assert!(out.contains("state     intact") && out.contains("owner     node 1"), "{out}");
    for command in ["verify", "repair", "repair --dry-run"] {
        let (out, err, code) = wal(command, &data);
        assert_eq!((&*out, code), ("", 2), "{command}");
        assert!(err.contains("is in use by another process: stop that one first"), "{err}");
    }
    cluster.ready(1).await;
    // A spare that is finished during the shutdown is not listed, and a repair would remove it.
    let spares = || wal("inspect", &data).0.matches("spare").count();
    eventually("the spares are listed", async || spares() >= 2).await;
    assert_eq!(cluster.terminate(1).await, Some(0));

    let (out, err, code) = wal("inspect", &data);
    assert_eq!((&*err, code), ("", 0));
    assert!(out.contains("intact, clean shutdown") && out.contains("owner     node 1"), "{out}");
    let (out, _, code) = wal("verify --json", &data);
    assert_eq!(code, 0);
    let found: Value = serde_json::from_str(&out).unwrap();
    assert_eq!(found["verdict"], "whole");
    let (out, _, code) = wal("repair", &data);
    assert_eq!(code, 0);
    assert!(out.contains("nothing to repair"), "{out}");

    let segment = found["segments"][0]["file"].as_str().unwrap();
    let mut bytes = fs::read(data.join(segment)).unwrap();
    // Corrupt the last entry, which precedes the clean-shutdown batch.
    let used = bytes[4_096..].chunks(512).take_while(|sector| sector.iter().any(|&byte| byte != 0));
    let used = used.count();
    bytes[4_096 + 512 * (used - 2) + 100] ^= 1;
    fs::write(data.join(segment), bytes).unwrap();
    let (out, err, code) = wal("verify", &data);
    assert_eq!(code, 4, "{out}");
    assert!(
        out.contains(segment) && out.contains("start this node: it fetches the lost entries"),
        "{out}"
    );
    assert!(err.contains("is damaged: "), "{err}");
    assert_eq!(wal("repair", &data).2, 4);
}
