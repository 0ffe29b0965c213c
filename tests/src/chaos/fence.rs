//! The fence command that nodes run as `[cluster] fence`. It kills the target's process.

use std::{
    fs,
    path::{Path, PathBuf},
    time::Duration,
};

use rustix::process::{Pid, Signal, kill_process};
use tokio::time::sleep;

use crate::cluster::{Cluster, Programs};

/// The nodes' `fence_timeout_ms`: killing a process takes far less.
pub(super) const TIMEOUT_MS: u64 = 1_000;
/// Number of polls for a killed process to exit.
const POLLS_MAX: usize = 500;
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// Configures this program as the cluster's fence command.
///
/// # Panics
/// When a configuration cannot be rewritten.
pub fn install_fence(cluster: &Cluster, programs: Programs) {
    let command = format!("{} chaos fence {}", programs.node, cluster.dir().display());
    let section = format!("[cluster]\nfence = \"{command}\"\nfence_timeout_ms = {TIMEOUT_MS}\n");
    for id in cluster.ids() {
        let file = cluster.node_dir(id).join("node.toml");
        let text = fs::read_to_string(&file).expect("a configuration");
        let with = text.replace("[cluster]\n", &section);
        assert_ne!(text, with, "the configuration has a [cluster] section");
        fs::write(&file, with).expect("a configuration can be rewritten");
    }
}

/// Kills this node's process, if it is running. Returns whether the node is down.
pub async fn fence_node(cluster: &Path, node: u64) -> bool {
    let config = cluster.join(format!("node-{node}")).join("node.toml");
    for _ in 0..POLLS_MAX {
        let Some(pid) = find_process(&config) else { return true };
        if kill_process(pid, Signal::KILL).is_ok() {
            sleep(POLL_INTERVAL).await;
        }
    }
    false
}

/// Finds the live process that was started with exactly this configuration file.
fn find_process(config: &Path) -> Option<Pid> {
    let processes = fs::read_dir("/proc").ok()?.flatten();
    let mut running = processes.filter(|process| {
        let command = fs::read(process.path().join("cmdline")).unwrap_or_default();
        let words: Vec<&[u8]> = command.split(|byte| *byte == 0).collect();
        words.windows(2).any(|pair| {
            let path = PathBuf::from(String::from_utf8_lossy(pair[1]).into_owned());
            pair[0] == b"--config" && path == config
        })
    });
    Pid::from_raw(running.next()?.file_name().to_str()?.parse().ok()?)
}
