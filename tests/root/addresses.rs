//! Nodes with DNS names, on a host of their own: a network namespace with private `/etc/hosts` and `/etc/resolv.conf`.

mod name_server;

use std::{
    fs::{self, File},
    process::{Child, Command, Stdio},
    time::Duration,
};

use tempfile::TempDir;
use tests::{
    cluster::{PASSWORD, eventually},
    prerequisites::{program, require},
};

use self::name_server::NameServer;
use crate::PROGRAMS;

/// The name server is an address on loopback whose packets are dropped, so a name that `/etc/hosts` lacks takes 30 s
/// to fail. The shell ends when its input closes.
const SET_UP: &str = "set -e; ip link set lo up
    printf 'nameserver 127.0.0.53\\noptions timeout:30 attempts:1\\n' >resolv.conf; touch hosts
    mount --bind hosts /etc/hosts; mount --bind resolv.conf /etc/resolv.conf
    nft 'add table inet t; add chain inet t c { type filter hook input priority 0; }; add rule inet t c udp dport 53 drop'
    touch ready; read -r line";

struct Host {
    /// The process that holds the namespaces.
    shell: Child,
    nodes: Vec<Child>,
    dir: TempDir,
}

impl Host {
    async fn new(nodes: &str) -> Self {
        require(program("nft", "nftables"));
        let dir = tempfile::tempdir().unwrap();
        let mut shell = Command::new("unshare");
        shell
            .args(["--net", "--mount", "sh", "-c", SET_UP])
            .current_dir(&dir)
            .stdin(Stdio::piped());
        let host = Self { shell: shell.spawn().unwrap(), nodes: Vec::new(), dir };
        eventually("the namespaces exist", async || host.dir.path().join("ready").exists()).await;
        host.run(PROGRAMS.node, &format!("init --dir team --nodes {nodes}")).unwrap();
        host
    }

    fn command(&self, program: &str, arguments: &str) -> Command {
        let mut command = Command::new("nsenter");
        command.args([
            "--net",
            "--mount",
            "--wd",
            "--target",
            &self.shell.id().to_string(),
            program,
        ]);
        command
            .args(arguments.split(' '))
            .env("HOME", self.dir.path())
            .env("HOLDFAST_PASSWORD", PASSWORD);
        command
    }

    fn run(&self, program: &str, arguments: &str) -> Result<String, String> {
        let output = self.command(program, arguments).output().unwrap();
        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        if output.status.success() { Ok(text) } else { Err(text) }
    }

    fn chatctl(&self, endpoint: &str, arguments: &str) -> Result<String, String> {
        self.run(
            &PROGRAMS.chatctl(),
            &format!("--ca team/ca/ca.pem --endpoint https://{endpoint} {arguments}"),
        )
    }

    fn read(&self, file: &str) -> String {
        fs::read_to_string(self.dir.path().join(file)).unwrap_or_default()
    }

    fn write(&self, file: &str, text: &str) {
        fs::write(self.dir.path().join(file), text).unwrap();
    }

    /// Kills all nodes, and starts the first `count`.
    fn restart(&mut self, count: u64) {
        for mut node in self.nodes.drain(..) {
            node.kill().unwrap();
            node.wait().unwrap();
        }
        for id in 1..=count {
            let mut node =
                self.command(PROGRAMS.node, &format!("--config team/node-{id}/node.toml"));
            node.stderr(File::create(self.dir.path().join(format!("{id}.log"))).unwrap());
            self.nodes.push(node.spawn().unwrap());
        }
    }

    /// Drops all packets between the nodes until every node has lost both of its links, which takes about 2 s.
    async fn interrupt_links(&self) {
        let lost =
            || [1, 2, 3].map(|id| self.read(&format!("{id}.log")).matches("link lost").count());
        let before = lost();
        self.run("nft", "add chain inet t blip { type filter hook input priority 0; }").unwrap();
        self.run("nft", "add rule inet t blip udp dport 7410-7430 drop").unwrap();
        let all_lost =
            async || lost().into_iter().zip(before).all(|(now, before)| now >= before + 2);
        eventually("all links are lost", all_lost).await;
        self.run("nft", "flush chain inet t blip").unwrap();
    }

    async fn register(&self, endpoint: &str) {
        let register = format!("register ann --invite {}", self.read("team/owner-token").trim());
        eventually("the owner registers", async || self.chatctl(endpoint, &register).is_ok()).await;
    }

    async fn wait_for_status(&self, endpoint: &str, text: &str) {
        let status = || self.chatctl(endpoint, "cluster status").unwrap_or_else(|output| output);
        eventually(&format!("the status has {text:?}"), async || status().contains(text)).await;
    }
}

impl Drop for Host {
    fn drop(&mut self) {
        self.restart(0);
        self.shell.wait().unwrap();
    }
}

const WHOLE: &str = "survives the loss of any one of 1, 2 and 3";

#[tokio::test(flavor = "multi_thread")]
async fn names_of_both_families_work_and_a_dead_name_server_stops_nothing() {
    let (mut host, first) = (Host::new("a.test:7410,b.test:7420,c.test:7430").await, "a.test:7411");
    host.write("hosts", "::1 a.test b.test\n127.0.0.1 c.test\n");
    host.restart(3);
    host.register(first).await;
    host.wait_for_status(first, WHOLE).await;
    let is_stored = |id| host.read(&format!("team/node-{id}/data/ADDRESSES")).lines().count() == 2;
    eventually("the addresses are stored", async || (1..=3).all(is_stored)).await;

    // Only `chatctl` needs this name. Without their stored addresses, nodes 2 and 3 cannot find each other.
    host.write("hosts", "::1 a.test\n");
    host.restart(3);
    host.wait_for_status(first, WHOLE).await;

    host.restart(0);
    (1..=3).for_each(|id| host.write(&format!("team/node-{id}/data/ADDRESSES"), ""));
    host.restart(3);
    host.wait_for_status(first, "node 2 cannot resolve the name of node 3").await;

    // A stale address does not keep a node from using the new one.
    host.restart(0);
    let stale = "a.test:7410 127.0.0.9:1\nb.test:7420 127.0.0.9:1\nc.test:7430 127.0.0.9:1\n";
    (1..=3).for_each(|id| host.write(&format!("team/node-{id}/data/ADDRESSES"), stale));
    host.write("hosts", "::1 a.test b.test c.test\n");
    host.restart(3);
    host.wait_for_status(first, WHOLE).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn links_return_after_an_interruption_while_dns_is_slow_failing_or_dead() {
    let (mut host, first) = (Host::new("a.test:7410,b.test:7420,c.test:7430").await, "a.test:7411");
    host.run("nft", "flush chain inet t c").unwrap();
    let server = NameServer::start(host.shell.id(), Duration::from_millis(1_200));
    host.restart(3);
    host.register(first).await;
    host.wait_for_status(first, WHOLE).await;
    host.chatctl(first, "channel create dns").unwrap();
    let survives = async |state: &str| {
        host.interrupt_links().await;
        host.wait_for_status(first, WHOLE).await;
        host.chatctl(first, &format!("send #dns {state}")).unwrap();
    };
    survives("slow").await;

    // From here on `chatctl` needs this name, and nodes 2 and 3 have no way to resolve each other.
    host.write("hosts", "127.0.0.1 a.test\n");
    drop(server);
    survives("failing").await;
    host.run("nft", "add rule inet t c udp dport 53 drop").unwrap();
    survives("dead").await;
}

/// Tunnels connect in the same way as these probes.
#[tokio::test(flavor = "multi_thread")]
async fn a_slow_name_server_does_not_make_a_stopped_process_look_like_a_dead_host() {
    let (mut host, first) = (Host::new("a.test:7410,b.test:7420,c.test:7430").await, "a.test:7411");
    host.run("nft", "flush chain inet t c").unwrap();
    host.write("hosts", "127.0.0.1 a.test b.test\n");
    let _server = NameServer::start(host.shell.id(), Duration::from_secs(4));
    host.restart(3);
    host.register(first).await;
    host.wait_for_status(first, WHOLE).await;
    host.nodes[2].kill().unwrap();
    host.wait_for_status(first, "the process of node 3 is not running").await;
    host.wait_for_status(first, "absent, not voting").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_waits_for_its_listen_address() {
    let (mut host, config) = (Host::new("10.79.0.1").await, "team/node-1/node.toml");
    host.write(config, &host.read(config).replace("0.0.0.0", "10.79.0.1"));
    host.restart(1);
    eventually("the node waits", async || {
        host.read("1.log").contains("waiting for the address 10.79.0.1")
    })
    .await;
    host.run("ip", "address add 10.79.0.1/32 dev lo").unwrap();
    host.register("10.79.0.1:7411").await;
}
