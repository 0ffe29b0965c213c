//! Both programs refuse a file or stdin that is past its limit, under a cap on their memory.

use std::{
    fs::{self, File},
    path::Path,
    process::Command,
};

use crate::PROGRAMS;

/// The cap on the address space, in KiB. Each input would take more than this.
const MEMORY_KIB: u64 = 1 << 20;
const ENDLESS: &str = "/dev/zero";

/// Runs a program in `dir` with an endless stdin, and asserts that it exits with an error that contains `cause`.
#[track_caller]
fn assert_refused(program: &str, dir: &Path, arguments: &str, cause: &str) {
    let mut command = Command::new("/bin/sh");
    command
        .arg("-c")
        .arg(format!("ulimit -v {MEMORY_KIB} && exec \"$0\" {arguments}"))
        .arg(program);
    command.current_dir(dir).env_clear().env("HOME", dir).env("PATH", "/usr/bin:/bin");
    // Each thread reserves address space, and their number would depend on the machine.
    command.env("TOKIO_WORKER_THREADS", "1").env("MALLOC_ARENA_MAX", "1");
    let output = command.stdin(File::open(ENDLESS).unwrap()).output().unwrap();
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.code().is_some_and(|code| code != 0), "{arguments}: {output:?}");
    assert!(stderr.contains(cause), "{arguments}: {stderr}");
}

#[test]
fn chatctl_refuses_endless_files_and_stdin() {
    let (chatctl, home) = (PROGRAMS.chatctl(), tempfile::tempdir().unwrap());
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let node = format!("--endpoint https://{}", listener.local_addr().unwrap());
    let dir = home.path();
    fs::write(dir.join("export.jsonl"), r#"{"type":"version","version":1}"#).unwrap();
    fs::write(dir.join("command.toml"), "password_command = 'cat /dev/zero'").unwrap();
    for (arguments, limit) in [
        (format!("{node} --config {ENDLESS} whoami"), "4 MB"),
        (format!("{node} --ca {ENDLESS} whoami"), "4 MB"),
        (format!("{node} login ann --password-stdin"), "4 KB"),
        (format!("{node} --config command.toml login ann"), "1 MB"),
        (format!("import mattermost export.jsonl --dry-run --map {ENDLESS}"), "64 MB"),
    ] {
        assert_refused(&chatctl, dir, &arguments, &format!("too large: the limit is {limit}"));
    }
}

#[test]
fn chatctl_refuses_records_that_are_large_once_they_are_parsed() {
    let (chatctl, home) = (PROGRAMS.chatctl(), tempfile::tempdir().unwrap());
    let dir = home.path();
    let objects = |count| format!("[{}0]", r#"{"":{"":0}},"#.repeat(count));
    let post = format!(r#"{{"type":"post","post":{{"props":{{"a":{}}}}}}}"#, objects(1_300_000));
    fs::write(dir.join("export.jsonl"), format!("{{\"type\":\"version\",\"version\":1}}\n{post}"))
        .unwrap();
    assert_refused(&chatctl, dir, "import mattermost export.jsonl --dry-run", "JSON objects");

    let record = format!(r#"{{"ts":"1.0","user":"U1","blocks":{}}}"#, objects(300_000));
    fs::create_dir_all(dir.join("slack/general")).unwrap();
    for (path, json) in [
        ("users.json", r#"[{"id":"U1","name":"ann"}]"#),
        ("channels.json", r#"[{"id":"C1","name":"general"}]"#),
        ("general/2020-01-01.json", format!("[{record},{record},{record}]").as_str()),
    ] {
        fs::write(dir.join("slack").join(path), json).unwrap();
    }
    assert_refused(&chatctl, dir, "import slack slack --dry-run", "JSON objects");
}

#[test]
fn the_node_refuses_an_endless_configuration_and_a_huge_certificate() {
    let cluster = tests::cluster::Cluster::init(PROGRAMS, 1);
    let dir = cluster.node_dir(1);
    let flag = format!("--config {ENDLESS}");
    assert_refused(PROGRAMS.node, &dir, &flag, "too large: the limit is 1 MB");
    // The file is sparse.
    File::options().write(true).open(dir.join("node.pem")).unwrap().set_len(4 << 30).unwrap();
    assert_refused(PROGRAMS.node, &dir, "--config node.toml", "too large: the limit is 4 MB");
}
