//! Clusters that obtain their public certificate by ACME.

use std::{net::SocketAddr, path::Path};

use super::{Cluster, NodeProcess, Programs, SHARED_HOST_NAME, generate_node_dirs};

impl Cluster {
    /// Runs `command` (`init` or `restore`) with `--acme` for `count` nodes. Node n is on 127.0.0.n, and all serve
    /// [`SHARED_HOST_NAME`] on `port`. `ca` is the certificate of the authority's own server.
    ///
    /// # Panics
    /// When the command fails.
    #[must_use]
    pub fn with_acme(
        programs: Programs,
        command: &[&str],
        count: u8,
        port: u16,
        (authority, ca): (SocketAddr, &Path),
    ) -> Self {
        let dir = tempfile::tempdir().expect("a directory for the cluster");
        let public = format!("https://{SHARED_HOST_NAME}:{port}");
        let (directory, ca) = (format!("https://{authority}/dir"), ca.display().to_string());
        let acme =
            ["--public", &public, "--acme", "--acme-directory", &directory, "--acme-ca", &ca];
        let hosts: Vec<_> = (1..=count).map(|id| format!("127.0.0.{id}:{}", port - 1)).collect();
        generate_node_dirs(programs, &[command, &acme].concat(), &hosts, &dir);
        let node = |id| NodeProcess {
            client: format!("https://127.0.0.{id}:{port}"),
            ..NodeProcess::default()
        };
        Self { programs, dir, nodes: (1..=count).map(node).collect(), public: Some(public) }
    }
}
