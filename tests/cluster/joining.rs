//! `setup`, `invite` and `join` with `--dir`, as on three laptops.

use std::{
    fs::{self, File},
    io::Write as _,
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
    time::{Duration, UNIX_EPOCH},
};

use chat::limits::NEWEST_LEVEL;
use engine::{
    feature_level::FLOOR_LEVEL,
    joining::signature::{RequestKey, SignedRequest, VALIDITY_S},
};
use holdfast_client::{Client, Options};
use tempfile::TempDir;
use tests::{
    cluster::{FEATURE_LEVEL_VAR, PASSWORD, eventually, free_ports},
    delivery::{BackgroundSender, check_delivery_guarantees, full_history},
    kill_on_exit,
    operator_cli::{send, status_where, stdout_of},
    workload::general,
};

use crate::PROGRAMS;

mod moves;
mod offsite;
mod readmission;

/// A running command, which is killed when this is dropped.
struct Process {
    child: Child,
    output: TempDir,
}

impl Process {
    fn read(&self, stream: &str) -> String {
        fs::read_to_string(self.output.path().join(stream)).unwrap()
    }

    async fn token(&self) -> String {
        eventually("a token is printed", async || self.read("out").ends_with('\n')).await;
        self.read("out")
    }

    async fn expect(mut self, exit_code: i32, text: &str) {
        eventually("the command ends", async || self.child.try_wait().unwrap().is_some()).await;
        assert_eq!(self.child.wait().unwrap().code(), Some(exit_code));
        assert!(self.read("err").contains(text), "{text}");
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        self.child.kill().unwrap();
        self.child.wait().unwrap();
        println!("---\n{}{}", self.read("out"), self.read("err"));
    }
}

struct Laptop {
    node: Option<Process>,
    home: TempDir,
    port: u16,
    /// The newest feature level that its programs support.
    level: u16,
}

impl Laptop {
    fn new() -> Self {
        Self {
            node: None,
            home: tempfile::tempdir().unwrap(),
            port: free_ports(1)[0],
            level: NEWEST_LEVEL,
        }
    }

    fn at(level: u16) -> Self {
        Self { level, ..Self::new() }
    }

    fn file(&self, name: &str) -> PathBuf {
        self.home.path().join("team").join(name)
    }

    fn url(&self) -> String {
        format!("https://127.0.0.1:{}", self.port + 1)
    }

    fn run(&self, arguments: &str, input: &str) -> Process {
        // The temporary directory may be in memory.
        let creates_node = ["setup", "join"].iter().any(|it| arguments.starts_with(it));
        let flag = if creates_node { "--allow-data-loss" } else { "" };
        self.run_exactly(&format!("{arguments} {flag}"), input)
    }

    fn run_exactly(&self, arguments: &str, input: &str) -> Process {
        let output = tempfile::tempdir().unwrap();
        let [out, err] = ["out", "err"].map(|name| File::create(output.path().join(name)).unwrap());
        let mut command = Command::new(PROGRAMS.node);
        command
            .args(arguments.split_whitespace())
            .args(["--dir", "team"])
            .env(FEATURE_LEVEL_VAR, self.level.to_string())
            .current_dir(self.home.path());
        command.stdin(Stdio::piped()).stdout(out).stderr(err);
        let mut child = kill_on_exit::start(command).unwrap();
        child.stdin.take().unwrap().write_all(input.as_bytes()).unwrap();
        Process { child, output }
    }

    async fn set_up(&mut self, flags: &str) {
        let node = self.run(&format!("setup 127.0.0.1:{} {flags}", self.port), "");
        eventually("the node starts", async || node.read("err").contains("started")).await;
        self.node = Some(node);
    }

    fn invite(&self, other: &Self, flags: &str) -> Process {
        self.run(&format!("invite 127.0.0.1:{} {flags}", other.port), "")
    }

    fn join(&mut self, token: &str) {
        self.node = Some(self.run("join", token));
    }

    /// Stops the node, and empties its data directory.
    fn wipe(&mut self) {
        self.node = None;
        fs::remove_dir_all(self.file("data")).unwrap();
        fs::create_dir(self.file("data")).unwrap();
    }

    async fn add(&self, other: &mut Self, flags: &str, expected: &str) -> String {
        let invite = self.invite(other, flags);
        let token = invite.token().await;
        other.join(&token);
        invite.expect(0, expected).await;
        token
    }

    async fn owner(&self) -> Client {
        let (owner, token) =
            (client(&[self], None), fs::read_to_string(self.file("owner-token")).unwrap());
        owner.register("owner", PASSWORD, Some(token.trim())).await.unwrap();
        owner.create_channel("general", false, None).await.unwrap();
        owner
    }

    /// Runs `chatctl` with the configuration that `setup` or `join` has written.
    fn chatctl(&self, owner: &Client, arguments: &str) {
        let mut command = Command::new(PROGRAMS.chatctl());
        command
            .args(["--config", "team/chatctl.toml"])
            .args(arguments.split(' '))
            .current_dir(self.home.path());
        stdout_of(
            command.env("HOME", self.home.path()).env("HOLDFAST_TOKEN", owner.token().unwrap()),
        );
    }
}

fn client(laptops: &[&Laptop], token: Option<String>) -> Client {
    let endpoints = laptops.iter().map(|laptop| laptop.url().parse().unwrap()).collect();
    Client::new(Options { ca: Some(laptops[0].file("ca.pem")), token, ..Options::new(endpoints) })
        .unwrap()
}

async fn wait_until_absent(owner: &Client, id: u64) {
    status_where(owner, "the node is absent", |status| {
        status.nodes.iter().any(|node| node.id == id && !node.reachable)
    })
    .await;
}

async fn three_laptops(level: u16) -> ([Laptop; 3], Client) {
    let [mut a, mut b, mut c] = [level; 3].map(Laptop::at);
    a.set_up("").await;
    a.add(&mut b, "", "Invite a third host").await;
    b.add(&mut c, "", "Node 3 votes").await;
    let owner = client(&[&b, &c, &a], a.owner().await.token());
    status_where(&owner, "the level has risen", |status| status.level == Some(level)).await;
    ([a, b, c], owner)
}

#[tokio::test(flavor = "multi_thread")]
async fn the_first_host_and_then_a_disk_are_replaced_while_members_chat() {
    let ([mut a, b, mut c], owner) = three_laptops(NEWEST_LEVEL).await;
    let writer = BackgroundSender::start(owner.clone(), general(), "writer");
    writer.wait_for_acks(5).await;
    b.invite(&a, "").expect(0, "Node 1 votes").await;
    b.invite(&a, "--replace").expect(2, "is running").await;
    b.invite(&Laptop::new(), "--replace").expect(2, "no member has the address").await;

    a = Laptop { port: a.port, ..Laptop::new() };
    let at_b = client(&[&b], owner.token());
    wait_until_absent(&at_b, 1).await;
    b.invite(&a, "").expect(2, "add --replace").await;
    b.add(&mut a, "--replace", "Node 1 votes").await;

    c.wipe();
    wait_until_absent(&at_b, 3).await;
    b.add(&mut c, "--replace", "Node 3 votes").await;

    drop(b);
    writer.wait_for_acks(5).await;
    let sent = [writer.stop().await];
    for laptop in [&a, &c] {
        check_delivery_guarantees(
            &full_history(&client(&[laptop], owner.token()), &general()).await,
            &sent,
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_removed_host_that_returns_does_not_disturb_the_new_one_with_its_id() {
    let ([a, b, mut old], owner) = three_laptops(FLOOR_LEVEL - 1).await;
    old.node = None;
    b.chatctl(&owner, "cluster remove 3");
    let mut new = Laptop::at(FLOOR_LEVEL - 1);
    status_where(&client(&[&b], owner.token()), "it is forgotten", |status| {
        status.nodes.len() == 2 && status.joiners.is_empty()
    })
    .await;
    let token = b.add(&mut new, "", "Node 3 votes").await;
    old.run("join", &token).expect(2, "is not the invited").await;
    old.join("");
    eventually("the old host has called", async || {
        old.node.as_ref().unwrap().read("err").contains("link")
    })
    .await;
    drop(a);
    let owner = client(&[&new], owner.token());
    let sent = send(&owner, "the new node votes").await;
    assert_eq!(full_history(&owner, &general()).await[0].id, sent.id);
}

#[tokio::test(flavor = "multi_thread")]
async fn repeating_both_commands_finishes_a_join_that_was_killed_at_any_step() {
    let mut a = Laptop::new();
    a.set_up("").await;
    let owner = a.owner().await;
    let mut joined = Vec::new();
    for (id, step) in (2..).zip(["Admitted", "ca.key", "node.toml", "data/genesis"]) {
        let mut b = Laptop::new();
        let invite = a.invite(&b, "");
        b.join(&invite.token().await);
        let reached = async {
            while !b.file(step).exists() && !invite.read("err").contains(step) {
                tokio::time::sleep(Duration::from_millis(1)).await;
            }
        };
        tokio::time::timeout(tests::cluster::WAIT_TIMEOUT, reached).await.unwrap();
        b.node = None;
        drop(invite);
        wait_until_absent(&owner, id).await;

        // As in a pipe, `join` gets no token if the node already votes.
        let mut invite = a.invite(&b, "");
        eventually("a token or none", async || {
            invite.read("out").ends_with('\n') || invite.child.try_wait().unwrap().is_some()
        })
        .await;
        b.join(&invite.read("out"));
        status_where(&owner, "it runs", |status| status.nodes.iter().all(|node| node.reachable))
            .await;
        a.invite(&b, "").expect(0, &format!("Node {id} votes. Nodes in the cluster: {id}.")).await;
        joined.push(b);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_refused_host_changes_nothing_and_a_backup_sets_up_a_new_cluster() {
    let [mut a, mut b, mut c] = [(); 3].map(|()| Laptop::new());
    a.set_up("").await;
    let owner = a.owner().await;
    let invite = a.invite(&b, "");
    let token = invite.token().await;
    b.run("join", token.split_at(token.len() - 3).0).expect(2, "mistyped").await;
    let taken = std::net::TcpListener::bind(("127.0.0.1", b.port + 1)).unwrap();
    b.run("join", &token).expect(2, "cannot listen for clients").await;
    invite.expect(2, "cannot listen for clients").await;
    drop(taken);
    assert!(!b.file("").exists() && owner.cluster().await.unwrap().nodes.len() == 1);

    let sent = send(&owner, "before").await;
    a.chatctl(&owner, "backup team/saved");
    let flags =
        format!("--from {} --seal-key {}", a.file("saved").display(), a.file("seal.key").display());
    a.run(&format!("setup 127.0.0.1:{} {flags}", a.port), "")
        .expect(2, "not restored from this backup")
        .await;
    b.set_up(&flags).await;
    b.node = None;
    let changed = format!("setup 127.0.0.1:{} {flags} --no-retention", b.port);
    b.run(&changed, "").expect(2, "with these flags").await;
    let changed = format!("setup 127.0.0.1:{} {flags} --drop-invites=false", b.port);
    b.run(&changed, "").expect(2, "with these flags").await;
    b.run("join", &token).expect(2, "the token's cluster").await;
    b.set_up(&flags).await;
    b.add(&mut c, "", "Node 2 votes").await;
    let reader = client(&[&c], None);
    reader.login("owner", PASSWORD).await.unwrap();
    assert_eq!(full_history(&reader, &general()).await[0].id, sent.id);
}

#[cfg(target_os = "linux")]
#[tokio::test(flavor = "multi_thread")]
async fn a_new_data_directory_in_memory_needs_a_flag() {
    let in_memory = || Laptop { home: tempfile::tempdir_in("/dev/shm").unwrap(), ..Laptop::new() };
    let (mut a, mut b) = (in_memory(), in_memory());
    let (setup, refusal) = (format!("setup 127.0.0.1:{}", a.port), "add --allow-data-loss");
    a.run_exactly(&setup, "").expect(2, refusal).await;
    assert!(!a.file("").exists());
    a.set_up("").await;
    a.node = None;
    a.node = Some(a.run_exactly(&setup, ""));

    let invite = a.invite(&b, "");
    let token = invite.token().await;
    b.run_exactly("join", &token).expect(2, refusal).await;
    assert!(!b.file("").exists());
    b.join(&token);
    invite.expect(0, "Node 2 votes").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_signature_covers_one_request_to_one_node_for_a_minute() {
    let cluster = tests::cluster::Cluster::start(PROGRAMS, 2).await;
    let key = |dir: &Path| RequestKey::derive(&fs::read(dir.join("node.key")).unwrap());
    let (own, other) = (key(&cluster.node_dir(1)), key(&cluster.node_dir(2)));
    let now_s = || UNIX_EPOCH.elapsed().unwrap().as_secs();
    let status_of = async |request: SignedRequest<'_>, signature: String| {
        let call = cluster.http().request(
            request.method.parse().unwrap(),
            format!("{}{}", cluster.url(1), request.path),
        );
        call.header("authorization", signature)
            .body(request.body.to_vec())
            .send()
            .await
            .unwrap()
            .status()
    };
    let status = SignedRequest { method: "GET", path: "/v1/cluster", body: b"" };
    assert_eq!(status_of(status, own.sign(status, now_s() + VALIDITY_S)).await, 200);
    assert_eq!(status_of(status, own.sign(status, now_s() - VALIDITY_S - 1)).await, 401);
    assert_eq!(status_of(status, other.sign(status, now_s())).await, 401);
    let replace =
        SignedRequest { method: "POST", path: "/v1/admin/cluster/nodes/2/replace", body: b"{}" };
    for signed in [
        SignedRequest { method: "GET", ..replace },
        SignedRequest { path: "/v1/admin/cluster/nodes/1/replace", ..replace },
        SignedRequest { body: b"{ }", ..replace },
    ] {
        assert_eq!(status_of(replace, own.sign(signed, now_s())).await, 401);
    }
    for (method, path) in [
        ("GET", "/v1/me"),
        ("GET", "/v1/admin/cluster/settings"),
        ("DELETE", "/v1/admin/cluster/nodes/2"),
    ] {
        let request = SignedRequest { method, path, body: b"" };
        assert_eq!(status_of(request, own.sign(request, now_s())).await, 401, "{path}");
    }
}
