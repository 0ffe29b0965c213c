//! Corrupts and inspects the log of a node.

#![expect(clippy::missing_panics_doc, reason = "a failed step fails the test")]

use std::{fs, path::Path, process::Command};

use serde_json::Value;

use crate::cluster::Cluster;

/// The prefix of every message.
pub const PREFIX: &[u8] = b"rot ";

/// The output of `node wal verify --json` for a stopped node.
pub fn verify(cluster: &Cluster, id: u64) -> Value {
    let data = cluster.node_dir(id).join("data");
    let output = Command::new(cluster.programs().node)
        .args(["wal", "verify", "--json"])
        .arg(data)
        .output()
        .unwrap();
    serde_json::from_slice(&output.stdout).unwrap()
}

/// Flips a bit in the messages at these percentiles of a segment file.
pub fn corrupt(file: &Path, at: &[usize]) {
    let mut bytes = fs::read(file).unwrap();
    let offsets: Vec<usize> =
        (0..bytes.len()).filter(|&i| bytes[i..].starts_with(PREFIX)).collect();
    for percent in at {
        bytes[offsets[offsets.len() * percent / 100]] ^= 4;
    }
    fs::write(file, bytes).unwrap();
}

/// The segments that hold entries, oldest first.
pub fn segments(cluster: &Cluster, id: u64) -> Vec<String> {
    let found = verify(cluster, id);
    let segments = found["segments"].as_array().unwrap().iter();
    let used = segments.filter(|segment| segment["entries"].as_u64().unwrap() > 0);
    used.map(|segment| segment["file"].as_str().unwrap().to_owned()).collect()
}
