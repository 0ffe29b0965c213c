//! Creates a cluster from a backup, or from one node of another cluster.

use std::{path::Path, process::Command};

use super::{Cluster, NodeProcess, Programs};

impl Cluster {
    /// Restores a backup into a new cluster of `count` nodes, without starting them.
    ///
    /// # Panics
    /// When `node restore` fails.
    #[must_use]
    pub fn restore(programs: Programs, count: usize, backup: &Path) -> Self {
        Self::create(
            programs,
            count,
            &["restore", backup.to_str().expect("the path is valid UTF-8")],
        )
    }

    /// Like [`Self::restore`], for a backup with sealed values.
    ///
    /// # Panics
    /// When `node restore` fails.
    #[must_use]
    pub fn restore_sealed(programs: Programs, count: usize, backup: &Path, key: &Path) -> Self {
        let [backup, key] = [backup, key].map(|path| path.to_str().expect("the path is UTF-8"));
        Self::create(programs, count, &["restore", backup, "--seal-key", key])
    }

    /// Like [`Self::restore`], but gives up the backup's sealed values.
    ///
    /// # Panics
    /// When `node restore` fails.
    #[must_use]
    pub fn restore_without_sealed(programs: Programs, count: usize, backup: &Path) -> Self {
        let backup = backup.to_str().expect("the path is UTF-8");
        Self::create(programs, count, &["restore", backup, "--forget-sealed"])
    }

    /// Restores one node as for a planned move, which keeps invites and pending scheduled messages.
    ///
    /// # Panics
    /// When the command fails.
    #[must_use]
    pub fn restore_unchanged(programs: Programs, backup: &Path, key: Option<&Path>) -> Self {
        let [backup, key] = [Some(backup), key].map(|path| path.and_then(Path::to_str));
        let mut command = vec!["restore", "--drop-invites=false", "--hold-scheduled=false"];
        command
            .extend(backup.into_iter().chain(key.into_iter().flat_map(|key| ["--seal-key", key])));
        Self::create(programs, 1, &command)
    }

    /// Runs `node recover` on the stopped node 1. Returns the new, unstarted cluster and the command's output.
    ///
    /// # Panics
    /// When `node recover` fails.
    #[must_use]
    pub fn recover(&self) -> (Self, String) {
        self.recover_with(&[])
    }

    /// Like [`Self::recover`], with more arguments.
    ///
    /// # Panics
    /// When `node recover` fails.
    #[must_use]
    pub fn recover_with(&self, arguments: &[&str]) -> (Self, String) {
        self.recover_from(1, arguments)
    }

    /// Like `recover_with`, from any node. Lower ids have no directory in the new cluster.
    ///
    /// # Panics
    /// When `node recover` fails.
    #[must_use]
    pub fn recover_from(&self, id: u64, arguments: &[&str]) -> (Self, String) {
        let dir = tempfile::tempdir().expect("a directory for the cluster");
        let output = Command::new(self.programs.node)
            .args(["recover", "--force", "--yes", "--config"])
            .arg(self.node_dir(id).join("node.toml"))
            .args(arguments)
            .arg("--dir")
            .arg(dir.path().join("team"))
            .output()
            .expect("the node's program runs");
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        let node = |id| NodeProcess { client: self.url(id).to_owned(), ..NodeProcess::default() };
        let stdout = String::from_utf8(output.stdout).expect("text");
        (
            Self {
                programs: self.programs,
                dir,
                nodes: (1..=id).map(node).collect(),
                public: None,
            },
            stdout,
        )
    }
}
