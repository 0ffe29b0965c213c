//! Runs the example's processes through leader kills, a state transfer and a new member, while clients use them.

use std::{
    collections::BTreeMap,
    fs::{self, File},
    io::{BufRead as _, BufReader, Write as _},
    net::TcpStream,
    path::Path,
    process::{Child, Command, Stdio},
    sync::atomic::{AtomicBool, AtomicU64, Ordering},
    thread,
    time::{Duration, Instant},
};

use replicated_log::create_cluster;

use super::{
    PATIENCE, free_address,
    linearizability::{Operation, first_violation},
};

const KEYS: u64 = 3;

/// A node's process, which is killed when this is dropped.
struct Process(Child);

impl Drop for Process {
    fn drop(&mut self) {
        self.0.kill().unwrap();
        self.0.wait().unwrap();
    }
}

/// Ends the clients, also when an assertion fails.
struct StopOnDrop<'a>(&'a AtomicBool);

impl Drop for StopOnDrop<'_> {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

fn example() -> Command {
    super::example("key_value")
}

fn start(cluster: &Path, id: usize, address: &str) -> Process {
    Process(
        example()
            .arg("serve")
            .arg(cluster.join(format!("node-{id}")))
            .arg(address)
            .stdout(Stdio::null())
            .spawn()
            .unwrap(),
    )
}

/// Sends one request. Returns `retry` if it was not sent, and `unknown` if it got no response.
fn request(address: &str, line: &str) -> String {
    let Ok(mut stream) = TcpStream::connect(address) else { return "retry".to_owned() };
    stream.set_read_timeout(Some(Duration::from_secs(2))).unwrap();
    let mut response = String::new();
    let read = stream
        .write_all(format!("{line}\n").as_bytes())
        .and_then(|()| BufReader::new(stream).read_line(&mut response));
    response.strip_suffix('\n').filter(|_| read.is_ok()).unwrap_or("unknown").to_owned()
}

#[expect(clippy::disallowed_methods, reason = "other processes cannot be awaited")]
fn pause() {
    thread::sleep(Duration::from_millis(10));
}

fn wait_for<T>(what: &str, mut check: impl FnMut() -> Option<T>) -> T {
    let started = Instant::now();
    loop {
        if let Some(found) = check() {
            return found;
        }
        assert!(started.elapsed() < PATIENCE, "timed out waiting for {what}");
        pause();
    }
}

/// Repeats a request on these nodes until it succeeds, and returns the value.
fn insist(addresses: &[String], line: &str) -> String {
    let mut addresses = addresses.iter().cycle();
    wait_for(line, || {
        request(addresses.next().unwrap(), line).strip_prefix("ok ").map(str::to_owned)
    })
}

/// Sends operations to all nodes in turn, and returns them by key.
fn client(
    id: u64,
    addresses: &[String],
    writes: &AtomicU64,
    stop: &AtomicBool,
) -> Vec<(u64, Operation)> {
    let (mut history, mut seen) = (Vec::new(), BTreeMap::new());
    for (number, address) in
        (0_u64..).zip(addresses.iter().cycle()).take_while(|_| !stop.load(Ordering::Relaxed))
    {
        let (key, value) = (number / 5 % KEYS, format!("{id}-{number}"));
        let (expected, written) = match number % 5 {
            0 | 3 => (None, None),
            1 | 4 => (seen.get(&key).cloned(), Some(value)),
            _ => (None, Some(value)),
        };
        let line = match (&expected, &written) {
            (Some(expected), Some(value)) => format!("cas {key} {expected} {value}"),
            (None, Some(value)) => format!("put {key} {value}"),
            (_, None) => format!("get {key}"),
        };
        let (began, response) = (Instant::now(), request(address, &line));
        if response.starts_with("retry") {
            pause();
            continue;
        }
        let response = (response != "unknown")
            .then(|| (Instant::now(), response.strip_prefix("ok ").unwrap().to_owned()));
        seen.extend(response.as_ref().map(|(_, value)| (key, value.clone())));
        writes.fetch_add(u64::from(response.is_some() && written.is_some()), Ordering::Relaxed);
        history.push((key, Operation { expected, written, began, response }));
    }
    history
}

fn disturb(cluster: &Path, addresses: &[String], writes: &AtomicU64) {
    let start = |id: usize| start(cluster, id, &addresses[id - 1]);
    let status = |id: usize| request(&addresses[id - 1], "status");
    let leader =
        || wait_for("a leader", || (1..=4).find(|id| status(*id).contains("role: Leader")));
    let wait_for_writes = |count| {
        let target = writes.load(Ordering::Relaxed) + count;
        wait_for("writes", || (writes.load(Ordering::Relaxed) >= target).then_some(()));
    };
    let wait_for_transfer = |id| {
        let has_copied =
            |status: String| status.starts_with("ok") && !status.contains("reopenings: 0");
        wait_for("a state transfer", || has_copied(status(id)).then_some(()));
        wait_for("a read", || request(&addresses[id - 1], "get 0").starts_with("ok").then_some(()));
    };
    let mut nodes: BTreeMap<usize, Process> = (1..=3).map(|id| (id, start(id))).collect();
    wait_for_writes(30);

    // The first leader stays down until the others have compacted their logs: 128 writes make a checkpoint.
    let first = leader();
    nodes.remove(&first);
    wait_for_writes(700);
    nodes.insert(first, start(first));
    wait_for_transfer(first);

    let peer = free_address();
    assert!(example().arg("create").arg(cluster).args(["4", &peer]).status().unwrap().success());
    nodes.insert(4, start(4));
    wait_for("the change", || {
        request(&addresses[0], &format!("add 4 {peer}")).starts_with("ok").then_some(())
    });
    wait_for_transfer(4);
    let voters = "voters: [NodeId(1), NodeId(2), NodeId(3), NodeId(4)]";
    wait_for("the promotion", || status(4).contains(voters).then_some(()));

    // Three of four voters are a quorum, so these writes need the new member.
    for _ in 0..2 {
        let id = leader();
        nodes.remove(&id);
        wait_for_writes(30);
        nodes.insert(id, start(id));
        wait_for_writes(30);
    }
}

#[test]
fn the_example_stays_linearizable_through_kills_a_state_transfer_and_a_new_member() {
    let directory = tempfile::tempdir().unwrap();
    let cluster = directory.path().join("cluster");
    let peers = [1, 2, 3].map(|id| (id, free_address()));
    create_cluster(&cluster, &peers.each_ref().map(|(id, address)| (*id, address.as_str())))
        .unwrap();
    let (addresses, writes, stop) =
        (&[(); 4].map(|()| free_address()), &AtomicU64::new(0), &AtomicBool::new(false));
    let history: Vec<_> = thread::scope(|scope| {
        let stopper = StopOnDrop(stop);
        let clients = [1, 2, 3].map(|id| scope.spawn(move || client(id, addresses, writes, stop)));
        disturb(&cluster, addresses, writes);
        drop(stopper);
        clients.into_iter().flat_map(|client| client.join().unwrap()).collect()
    });
    for key in 0..KEYS {
        let operations: Vec<_> =
            history.iter().filter(|it| it.0 == key).map(|it| it.1.clone()).collect();
        let swaps = operations.iter().filter(|it| {
            it.expected.is_some() && it.expected.as_ref() == it.response.as_ref().map(|it| &it.1)
        });
        assert!(operations.len() > 200 && swaps.count() > 0);
        let violation = first_violation(&operations);
        assert!(violation.is_none(), "key {key}: {violation:?}");
    }
}

#[test]
fn the_example_applies_a_write_once_through_a_restore_and_the_loss_of_two_disks() {
    let directory = tempfile::tempdir().unwrap();
    let path = |name: &str| directory.path().join(name);
    let [peers, addresses] = [(); 2].map(|()| [(); 3].map(|()| free_address()));
    create_cluster(path("old"), &Vec::from_iter((1..).zip(peers.iter().map(String::as_str))))
        .unwrap();
    let start_all = |name| [1, 2, 3].map(|id| start(&path(name), id, &addresses[id - 1]));
    let nodes = start_all("old");
    // A write returns the previous value, so a second application would return its own number.
    let put = |number: u64| insist(&addresses, &format!("once write-{number} put key {number}"));
    assert_eq!([put(1), put(1), put(2)], ["-", "-", "1"]);
    let mut stream = TcpStream::connect(&addresses[0]).unwrap();
    stream.write_all(b"backup\n").unwrap();
    std::io::copy(&mut stream, &mut File::create(path("planned.backup")).unwrap()).unwrap();
    assert_eq!([put(3), insist(&addresses[2..], "get key")], ["2", "3"]);
    // The survivor's copy may still be on its way to the disk. In CBOR, a letter gives the length of a short text.
    let segment = path("old/node-3/seg-00000000000000000001.wal");
    wait_for("the copy", || {
        fs::read(&segment).unwrap().windows(8).position(|it| it == b"evaluea3")
    });
    drop(nodes);
    for lost in ["old/node-1", "old/node-2"] {
        fs::remove_dir_all(path(lost)).unwrap();
    }
    let saved = File::create(path("survivor.backup")).unwrap();
    assert!(
        example()
            .arg("backup")
            .arg(path("old/node-3"))
            .stdout(saved)
            .output()
            .unwrap()
            .status
            .success()
    );
    for (name, last) in [("planned", 2), ("survivor", 3)] {
        let files = [path(&format!("{name}.backup")), path(name)];
        assert!(example().arg("restore").args(files).args(&peers).status().unwrap().success());
        let _nodes = start_all(name);
        assert_eq!([put(last), put(9)], [last - 1, last].map(|it| it.to_string()), "{name}");
    }
}

#[test]
fn the_example_has_at_most_200_lines() {
    assert!(include_str!("../../replication/runtime/examples/key_value.rs").lines().count() <= 200);
}
