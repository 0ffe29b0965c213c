//! The power switch of the hosts: the command that nodes run as `[cluster] fence`.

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
/// Looks at a process that was killed.
const LOOKS_MAX: usize = 500;
const LOOK: Duration = Duration::from_millis(10);

/// Have the nodes of a cluster switch each other off by this program.
pub(super) fn install(cluster: &Cluster, programs: Programs) {
    let command = format!("{} fence {}", programs.node, cluster.dir().display());
    let section = format!("[cluster]\nfence = \"{command}\"\nfence_timeout_ms = {TIMEOUT_MS}\n");
    for id in cluster.ids() {
        let file = cluster.node_dir(id).join("node.toml");
        let text = fs::read_to_string(&file).expect("a configuration");
        let with = text.replace("[cluster]\n", &section);
        assert_ne!(text, with, "it says in which cluster it is");
        fs::write(&file, with).expect("a configuration can be rewritten");
    }
}

/// Kill the process of this node in this cluster's folder, if there is one. Is it off?
pub async fn switch_off(cluster: &Path, node: u64) -> bool {
    let config = cluster.join(format!("node-{node}")).join("node.toml");
    for _ in 0..LOOKS_MAX {
        let Some(pid) = who_runs(&config) else { return true };
        if kill_process(pid, Signal::KILL).is_ok() {
            sleep(LOOK).await;
        }
    }
    false
}

/// The process that was started with exactly this configuration. Of one that has ended nothing is told.
fn who_runs(config: &Path) -> Option<Pid> {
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
