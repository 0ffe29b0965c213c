//! Test clusters of real processes, created with `node init` and observed from outside.
//!
//! Invariants:
//! - every node is a separate process with its own directory and real TLS;
//! - all nodes are killed when the [`Cluster`] is dropped or the test process exits;
//! - every wait is for a condition, with a deadline that fails the test.

mod acme;
mod clocks;
mod hosts;
mod joining;
pub mod load_fault;
mod moves;
mod ports;
mod processes;
mod relays;
mod restores;

use std::{
    fs,
    os::unix::fs::symlink,
    path::{Path, PathBuf},
    process::{Child, Command},
    time::Duration,
};

use holdfast_client::{Client, ClusterStatus, Endpoint, Options};
use tempfile::TempDir;
use tokio::time::{Instant, sleep};

pub use self::{hosts::Host, ports::free_ports};
use crate::operator_cli::stdout_of;

/// A condition that is not met within this time fails the test.
pub const WAIT_TIMEOUT: Duration = Duration::from_secs(30);
/// A host name that resolves to several nodes.
pub const SHARED_HOST_NAME: &str = "chat.test";
/// The password of every test account.
pub const PASSWORD: &str = "correct horse battery";

/// Environment variable that limits the feature level of the test build of the node.
pub const FEATURE_LEVEL_VAR: &str = "HOLDFAST_TESTS_LEVEL";
/// The tests' build of the node replaces this file in its directory with a socket that reports its allocations.
pub const ALLOCATIONS_FILE: &str = "allocations";
/// Renaming a channel to this name makes the fold of the test build panic.
pub const FATAL_NAME: &str = "injected-fault";

/// The programs under test.
#[derive(Clone, Copy, Debug)]
pub struct Programs {
    /// The node binary.
    pub node: &'static str,
}

impl Programs {
    /// Returns the path of the test tool's `chatctl`.
    #[must_use]
    pub fn chatctl(self) -> String {
        self.alias("chatctl")
    }

    /// Returns a link with this name to the test tool, which acts as the program that it is invoked as.
    ///
    /// # Panics
    /// When the link cannot be created.
    #[must_use]
    pub fn alias(self, name: &str) -> String {
        let dir = format!("{}.links", self.node);
        let link = format!("{dir}/{name}");
        let tool = Path::new("..").join(Path::new(self.node).file_name().expect("a file name"));
        let created = fs::create_dir_all(dir).and_then(|()| symlink(tool, &link));
        // Creating it fails if another test has done so.
        assert!(Path::new(&link).exists(), "cannot create {link}: {created:?}");
        link
    }
}

/// A cluster on loopback.
#[derive(Debug)]
pub struct Cluster {
    programs: Programs,
    dir: TempDir,
    nodes: Vec<NodeProcess>,
    /// The public URL that all nodes share, if there is one.
    public: Option<String>,
}

#[derive(Debug, Default)]
struct NodeProcess {
    client: String,
    child: Option<Child>,
    /// The highest feature level that the node supports, if it simulates an older release.
    level: Option<u16>,
    /// The node's network namespace, if it differs from that of the test.
    host: Option<String>,
}

/// The command that creates a test cluster. Registration is open, so that tests add accounts without invites.
const INIT: &[&str] = &["init", "--name", "team", "--registration", "open"];

impl Cluster {
    /// Creates a cluster of `count` nodes with `node init` and open registration, without starting them.
    ///
    /// # Panics
    /// When `node init` fails.
    #[must_use]
    pub fn init(programs: Programs, count: usize) -> Self {
        Self::create(programs, count, INIT)
    }

    /// Unpacks a one-node cluster created by an old release, whose client address is `client`. Only the certificate
    /// is renewed, because it expires after a year.
    ///
    /// # Panics
    /// When `tar` or `node certs renew` fails.
    #[must_use]
    pub fn unpack(programs: Programs, archive: &Path, client: &str) -> Self {
        let dir = tempfile::tempdir().expect("a directory for the cluster");
        stdout_of(Command::new("tar").arg("-xzf").arg(archive).arg("-C").arg(dir.path()));
        stdout_of(
            Command::new(programs.node)
                .args(["certs", "renew", "--dir"])
                .arg(dir.path().join("team")),
        );
        let node = NodeProcess { client: client.to_owned(), ..NodeProcess::default() };
        Self { programs, dir, nodes: vec![node], public: None }
    }

    /// Opens the one-node cluster in `kept`, whose client address is `client`. Its files remain after the drop.
    ///
    /// # Panics
    /// When a temporary directory cannot be created.
    #[must_use]
    pub fn reopen(programs: Programs, kept: &Path, client: &str) -> Self {
        let dir = tempfile::tempdir().expect("a directory for the cluster");
        symlink(kept, dir.path().join("team")).expect("a link to the cluster");
        let node = NodeProcess { client: client.to_owned(), ..NodeProcess::default() };
        Self { programs, dir, nodes: vec![node], public: None }
    }

    /// Creates three nodes that share the host name [`SHARED_HOST_NAME`], each on its own IP address. Their
    /// certificates for that name come from a separate CA, as public certificates would.
    ///
    /// # Panics
    /// When `node init` fails.
    #[must_use]
    pub fn with_shared_host_name(programs: Programs) -> Self {
        let dir = tempfile::tempdir().expect("a directory for the cluster");
        let peer = free_ports(1)[0];
        let client = peer + 1;
        let public = format!("https://{SHARED_HOST_NAME}:{client}");
        let hosts = [1, 2, 3].map(|host| format!("127.0.0.{host}:{peer}"));
        generate_node_dirs(programs, &[INIT, &["--public", &public]].concat(), &hosts, &dir);
        let public_ca_dir = tempfile::tempdir().expect("a directory for certificates");
        let hosts = [1, 2, 3].map(|port| format!("{SHARED_HOST_NAME}:{port}"));
        generate_node_dirs(programs, &["init"], &hosts, &public_ca_dir);
        for id in [1, 2, 3].map(|id| format!("team/node-{id}")) {
            for kind in ["pem", "key"] {
                let from = public_ca_dir.path().join(&id).join(format!("node.{kind}"));
                let to = dir.path().join(&id).join(format!("public.{kind}"));
                fs::copy(from, to).expect("a certificate can be copied");
            }
        }
        let ca = public_ca_dir.path().join("team/ca/ca.pem");
        fs::copy(ca, dir.path().join("team/public-ca.pem")).expect("a certificate can be copied");
        let node = |host| NodeProcess {
            client: format!("https://127.0.0.{host}:{client}"),
            ..NodeProcess::default()
        };
        Self { programs, dir, nodes: [1, 2, 3].map(node).into(), public: Some(public) }
    }

    /// Returns the public URL that all nodes share, if there is one.
    #[must_use]
    pub fn public(&self) -> Option<&str> {
        self.public.as_deref()
    }

    /// Creates `count` nodes with this `init` or `restore` command, without starting them.
    ///
    /// # Panics
    /// When the command fails.
    #[must_use]
    pub fn create(programs: Programs, count: usize, command: &[&str]) -> Self {
        let dir = tempfile::tempdir().expect("a directory for the cluster");
        let ports = free_ports(count);
        let hosts: Vec<String> = ports.iter().map(|port| format!("127.0.0.1:{port}")).collect();
        generate_node_dirs(programs, command, &hosts, &dir);
        let nodes = ports
            .iter()
            .map(|port| NodeProcess {
                client: format!("https://127.0.0.1:{}", port + 1),
                ..NodeProcess::default()
            })
            .collect();
        Self { programs, dir, nodes, public: None }
    }

    /// Creates the directory of an additional node with `node certs issue`, without starting it. Returns its id and
    /// peer address.
    ///
    /// # Panics
    /// When `node certs issue` fails.
    pub fn create_node(&mut self) -> (u64, String) {
        let port = free_ports(1)[0];
        let (id, peer) = (self.nodes.len() as u64 + 1, format!("127.0.0.1:{port}"));
        stdout_of(
            Command::new(self.programs.node)
                .args(["certs", "issue", "--node", &id.to_string(), &peer, "--dir"])
                .arg(self.dir()),
        );
        let client = format!("https://127.0.0.1:{}", port + 1);
        self.nodes.push(NodeProcess { client, ..NodeProcess::default() });
        (id, peer)
    }

    /// Deletes a stopped node's data.
    ///
    /// # Panics
    /// When the data cannot be removed.
    pub fn wipe(&self, id: u64) {
        let data = self.node_dir(id).join("data");
        fs::remove_dir_all(&data).expect("the data can be removed");
        fs::create_dir(&data).expect("an empty directory can be made");
    }

    /// Disables client TLS on every node, so that a test can send raw bytes.
    ///
    /// # Panics
    /// When a node's configuration cannot be rewritten.
    pub fn serve_plaintext(&mut self) {
        for id in self.ids() {
            let file = self.node_dir(id).join("node.toml");
            let text = fs::read_to_string(&file).expect("a configuration");
            let plaintext = text
                .replace("client = \"https:", "client = \"http:")
                .replace("public = \"https:", "public = \"http:")
                .replace("client = \"cluster\"", "client = \"off\"")
                .replace("client = \"acme\"", "client = \"off\"");
            fs::write(&file, plaintext).expect("a configuration can be rewritten");
            let process = self.process(id);
            process.client = process.client.replace("https://", "http://");
        }
    }

    /// Appends lines to the configuration file of every node.
    ///
    /// # Panics
    /// When a node's configuration cannot be written.
    pub fn configure(&self, lines: &str) {
        for id in self.ids() {
            let file = self.node_dir(id).join("node.toml");
            let text = fs::read_to_string(&file).expect("a configuration");
            fs::write(&file, format!("{text}\n{lines}\n"))
                .expect("the configuration can be written");
        }
    }

    /// Lets the nodes detect each other's death through their data directories, as under `node dev`.
    ///
    /// # Panics
    /// When a node's configuration cannot be rewritten.
    pub fn enable_lock_fencing(&self) {
        for id in self.ids() {
            let file = self.node_dir(id).join("node.toml");
            let mut text = fs::read_to_string(&file).expect("a configuration");
            for other in self.ids() {
                let listed = format!("[[cluster.nodes]]\nid = {other}\n");
                assert!(text.contains(&listed), "{text}");
                let with = format!("{listed}data_dir = \"../node-{other}/data\"\n");
                text = text.replace(&listed, &with);
            }
            fs::write(&file, text).expect("a configuration can be rewritten");
        }
    }

    /// Creates a cluster, starts every node, and waits until all are ready.
    pub async fn start(programs: Programs, count: usize) -> Self {
        Self::start_with(programs, count, "").await
    }

    /// Like [`Self::start`], but first appends these lines to the configuration file of every node.
    pub async fn start_with(programs: Programs, count: usize, lines: &str) -> Self {
        let mut cluster = Self::init(programs, count);
        cluster.configure(lines);
        cluster.spawn_all().await;
        cluster
    }

    /// Starts every node and waits until all are ready.
    pub async fn spawn_all(&mut self) {
        for id in self.ids() {
            self.spawn(id);
        }
        for id in self.ids() {
            self.ready(id).await;
        }
    }

    /// Replaces the programs, for the nodes that start from now on.
    pub const fn set_programs(&mut self, programs: Programs) {
        self.programs = programs;
    }

    /// Returns the programs that the cluster runs.
    #[must_use]
    pub const fn programs(&self) -> Programs {
        self.programs
    }

    /// Returns the ids of all nodes, which count from 1.
    #[must_use]
    pub fn ids(&self) -> Vec<u64> {
        (1..).take(self.nodes.len()).collect()
    }

    /// Returns the directory that `node init` created.
    #[must_use]
    pub fn dir(&self) -> PathBuf {
        self.dir.path().join("team")
    }

    /// Returns a node's directory.
    #[must_use]
    pub fn node_dir(&self, id: u64) -> PathBuf {
        self.dir().join(format!("node-{id}"))
    }

    /// The owner's one-time sign-up token.
    ///
    /// # Panics
    /// When `node init` did not write the token file.
    #[must_use]
    pub fn owner_token(&self) -> String {
        let text = fs::read_to_string(self.dir().join("owner-token")).expect("an owner token");
        text.trim().to_owned()
    }

    /// Makes a node behave like a release that supports only this feature level, from its next start on.
    pub fn set_feature_level(&mut self, id: u64, level: u16) {
        self.process(id).level = Some(level);
    }

    /// Returns everything that a node has logged to stderr, across restarts.
    ///
    /// # Panics
    /// When the log file cannot be read.
    #[must_use]
    pub fn log(&self, id: u64) -> String {
        fs::read_to_string(self.node_dir(id).join("node.log")).expect("the node was started")
    }

    /// Waits until `/readyz` succeeds.
    pub async fn ready(&self, id: u64) {
        let url = format!("{}/readyz", self.url(id));
        let http = self.http();
        eventually(&format!("node {id} is ready"), async || {
            http.get(&url).send().await.is_ok_and(|response| response.status().is_success())
        })
        .await;
    }

    /// A node's client address.
    ///
    /// # Panics
    /// When there is no such node.
    #[must_use]
    pub fn url(&self, id: u64) -> &str {
        &self.nodes[node_index(id)].client
    }

    /// An HTTP client that trusts this cluster.
    ///
    /// # Panics
    /// When the cluster's CA certificate cannot be used.
    #[must_use]
    pub fn http(&self) -> reqwest::Client {
        let pem = fs::read(self.ca()).expect("a CA certificate");
        let ca = reqwest::Certificate::from_pem(&pem).expect("a CA certificate in PEM");
        http_client_trusting(&ca)
    }

    /// The cluster's CA certificate.
    #[must_use]
    pub fn ca(&self) -> PathBuf {
        let first = self.ids().into_iter().find(|id| self.node_dir(*id).exists());
        self.node_dir(first.unwrap_or(1)).join("ca.pem")
    }

    /// Returns a client that is not logged in and tries these nodes in order.
    ///
    /// # Panics
    /// When the client cannot be created.
    #[must_use]
    pub fn client(&self, ids: &[u64]) -> Client {
        self.client_with(ids, None)
    }

    /// Like [`Self::client`], but with the token of an earlier login.
    ///
    /// # Panics
    /// When the client cannot be created.
    #[must_use]
    pub fn client_with(&self, ids: &[u64], token: Option<String>) -> Client {
        let endpoints =
            ids.iter().map(|id| self.url(*id).parse::<Endpoint>().expect("an endpoint")).collect();
        let options = Options { ca: Some(self.ca()), token, ..Options::new(endpoints) };
        Client::new(options).expect("a client")
    }

    /// Registers the owner account and returns its client, which uses all nodes.
    ///
    /// # Panics
    /// When the owner cannot be registered.
    pub async fn owner(&self) -> Client {
        let client = self.client(&self.ids());
        let token = self.owner_token();
        client.register("owner", PASSWORD, Some(&token)).await.expect("the owner registers");
        client
    }

    /// Waits until the cluster status names a leader, and returns the leader's id.
    pub async fn leader(&self, client: &Client) -> u64 {
        let mut leader = 0;
        eventually("a leader is known", async || {
            let status = client.cluster().await;
            leader = status.ok().and_then(|status| status.leader).unwrap_or(0);
            leader != 0
        })
        .await;
        leader
    }

    /// Waits until all running nodes report the same applied index and state hash.
    ///
    /// # Panics
    /// When the nodes do not converge within [`WAIT_TIMEOUT`].
    pub async fn converged(&self, client: &Client) -> ClusterStatus {
        let running: Vec<u64> = self
            .ids()
            .into_iter()
            .filter(|id| self.nodes[node_index(*id)].child.is_some())
            .collect();
        let mut last = None;
        eventually("all nodes hold the same state", async || {
            let Ok(status) = client.cluster().await else { return false };
            let same = same_state(&status, &running);
            last = Some(status);
            same
        })
        .await;
        last.expect("converged on a status")
    }

    fn process(&mut self, id: u64) -> &mut NodeProcess {
        &mut self.nodes[node_index(id)]
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        for process in &mut self.nodes {
            if let Some(mut child) = process.child.take() {
                // Errors are ignored, because the node may have exited already.
                drop(child.kill());
                drop(child.wait());
            }
        }
        if std::thread::panicking() {
            for id in self.ids() {
                print_log_tail(&self.node_dir(id).join("node.log"), id);
            }
        }
    }
}

/// Polls `condition` until it is true. `what` describes the condition in the panic message.
///
/// # Panics
/// When the condition is still false after [`WAIT_TIMEOUT`].
pub async fn eventually(what: &str, mut condition: impl AsyncFnMut() -> bool) {
    let start = Instant::now();
    while !condition().await {
        let waited = start.elapsed();
        assert!(waited < WAIT_TIMEOUT, "timed out after {WAIT_TIMEOUT:?} waiting until {what}");
        // Most conditions send a request, so a long wait polls less often and leaves the CPU to other tests.
        sleep((waited / 50).clamp(Duration::from_millis(10), Duration::from_millis(50))).await;
    }
}

fn generate_node_dirs(programs: Programs, command: &[&str], hosts: &[String], dir: &TempDir) {
    stdout_of(
        Command::new(programs.node)
            .args(command)
            .args(["--nodes", &hosts.join(","), "--dir"])
            .arg(dir.path().join("team")),
    );
}

/// An HTTP client that trusts one certificate authority.
fn http_client_trusting(ca: &reqwest::Certificate) -> reqwest::Client {
    // This fails if another test in this process has already installed the crypto provider, which is fine.
    drop(tls_common::crypto_provider().install_default());
    reqwest::Client::builder()
        .tls_certs_only([ca.clone()])
        .timeout(Duration::from_secs(5))
        .build()
        .expect("an HTTP client")
}

fn same_state(status: &ClusterStatus, running: &[u64]) -> bool {
    let mut states = status.nodes.iter().filter(|node| running.contains(&node.id)).map(|node| {
        let hash = node.more.get("hash").and_then(|hash| hash.as_str()).unwrap_or("");
        (node.reachable, node.applied, hash.to_owned())
    });
    let Some(first) = states.next() else { return false };
    first.0 && !first.2.is_empty() && states.all(|state| state == first)
}

fn node_index(id: u64) -> usize {
    usize::try_from(id).expect("a small number") - 1
}

fn print_log_tail(path: &Path, id: u64) {
    const LINES: usize = 15;
    let text = fs::read_to_string(path).unwrap_or_default();
    let lines: Vec<&str> = text.lines().collect();
    let tail = &lines[lines.len().saturating_sub(LINES)..];
    eprintln!("--- node {id} ---\n{}", tail.join("\n"));
}
