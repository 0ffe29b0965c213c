//! Starts under systemd's conditions: before the clock is set, as a user without privileges, and with a timeout.

use std::{
    fs,
    os::unix::{fs::chown, net::UnixDatagram, process::CommandExt as _},
    process::Command,
};

use tests::{
    cluster::{Cluster, WAIT_TIMEOUT},
    kill_on_exit,
};

use crate::PROGRAMS;

const NOBODY: u32 = 65_534;

#[tokio::test(flavor = "multi_thread")]
async fn a_node_starts_although_its_clock_is_before_that_of_its_setup() {
    let mut cluster = Cluster::init(PROGRAMS, 1);
    cluster.set_clocks("-2000d");
    cluster.spawn_all().await;
    assert_eq!(cluster.terminate(1).await, Some(0));
}

#[test]
fn an_error_names_what_root_owns() {
    let cluster = Cluster::init(PROGRAMS, 1);
    let (data, program) = (cluster.node_dir(1).join("data"), cluster.dir().join("node"));
    // A copy by this process could be busy: another test's child may inherit the open file.
    assert!(Command::new("cp").arg(PROGRAMS.node).arg(&program).status().unwrap().success());
    fs::write(data.join("ALIVE"), "").unwrap();
    for (path, expected) in
        [(data.join("ALIVE"), "data/ALIVE"), (data, "data: Permission denied: its owner is user 0")]
    {
        let all = Command::new("chown")
            .args(["-R", &NOBODY.to_string()])
            .arg(cluster.dir().join(".."))
            .status();
        assert!(all.unwrap().success());
        chown(path, Some(0), None).unwrap();
        let mut command = Command::new(&program);
        command.uid(NOBODY).gid(NOBODY).arg("--config").arg(cluster.node_dir(1).join("node.toml"));
        let error = String::from_utf8(command.output().unwrap().stderr).unwrap();
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn a_node_that_is_loading_keeps_extending_its_timeout() {
    let cluster = Cluster::init(PROGRAMS, 1);
    let (data, path) = (cluster.node_dir(1).join("data"), cluster.dir().join("notify"));
    // The node blocks while it reads this, as on a slow disk.
    fs::remove_file(data.join("genesis")).unwrap();
    assert!(Command::new("mkfifo").arg(data.join("genesis")).status().unwrap().success());
    let socket = UnixDatagram::bind(&path).unwrap();
    socket.set_read_timeout(Some(WAIT_TIMEOUT)).unwrap();
    let mut command = Command::new(PROGRAMS.node);
    command.env("NOTIFY_SOCKET", path).arg("--config").arg(cluster.node_dir(1).join("node.toml"));
    let mut node = kill_on_exit::start(command).unwrap();
    for mut datagram in [[0; 64]; 2] {
        socket.recv(&mut datagram).unwrap();
        assert!(datagram.starts_with(b"EXTEND_TIMEOUT_USEC="));
    }
    node.kill().unwrap();
    node.wait().unwrap();
}
