//! Creates a cluster with `setup`, `invite` and `join`.

use std::{assert_matches, fs, process::Stdio};

use tokio::{process::Command, time::timeout};

use super::{Cluster, NodeProcess, Programs, WAIT_TIMEOUT, eventually, free_ports};

/// The temporary directory may be in memory.
const ALLOW_TMPFS: &str = "--allow-data-loss";

impl Cluster {
    /// Starts `count` nodes, each of which invites the next. Their configuration is not edited.
    ///
    /// # Panics
    /// When a command fails.
    pub async fn set_up(programs: Programs, count: usize) -> Self {
        Self::set_up_with(programs, count, &[]).await
    }

    /// As [`Self::set_up`], with further flags for `setup`.
    ///
    /// # Panics
    /// When a command fails.
    pub async fn set_up_with(programs: Programs, count: usize, flags: &[&str]) -> Self {
        let dir = tempfile::tempdir().expect("a directory for the cluster");
        let mut cluster = Self { programs, dir, nodes: Vec::new(), public: None };
        for (id, port) in (1..).zip(free_ports(count)) {
            let (peer, dir) = (format!("127.0.0.1:{port}"), cluster.node_dir(id));
            let client = format!("https://127.0.0.1:{}", port + 1);
            cluster.nodes.push(NodeProcess { client, ..NodeProcess::default() });
            fs::create_dir_all(&dir).expect("a directory for the node");
            if id == 1 {
                let setup =
                    [&["setup", &peer, "--name", "team", ALLOW_TMPFS], flags, &["--dir"]].concat();
                cluster.spawn_command(id, &setup, &dir, Stdio::null());
                eventually("`setup` has created the node", async || dir.join("node.toml").exists())
                    .await;
                if !flags.contains(&"--from") {
                    fs::copy(dir.join("owner-token"), cluster.dir().join("owner-token"))
                        .expect("an owner token");
                }
            } else {
                cluster.invite_and_join(id, &peer).await;
            }
            cluster.ready(id).await;
        }
        cluster
    }

    async fn invite_and_join(&mut self, id: u64, peer: &str) {
        let mut invite = Command::new(self.programs.node)
            .args(["invite", peer, "--dir"])
            .arg(self.node_dir(id - 1))
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .kill_on_drop(true)
            .spawn()
            .expect("`invite` starts");
        let token = invite.stdout.take().and_then(|pipe| pipe.try_into().ok()).expect("a pipe");
        self.spawn_command(id, &["join", ALLOW_TMPFS, "--dir"], &self.node_dir(id), token);
        let output = timeout(WAIT_TIMEOUT, invite.wait_with_output()).await;
        assert_matches!(&output, Ok(Ok(output)) if output.status.success());
    }
}
