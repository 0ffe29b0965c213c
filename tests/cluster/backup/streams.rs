//! Backups and exports to pipes, and a restore from one.

use std::{
    fs,
    io::{Read as _, Write as _},
    os::unix::fs::{FileTypeExt as _, symlink},
    path::Path,
    process::{Child, Command, Stdio},
    thread,
    time::Duration,
};

use engine::backup::contents::Contents;
use tests::{
    cluster::Cluster,
    operator_cli::Cli,
    uploader::{Uploader, random_bytes},
    workload::cluster_with_channel,
};

use crate::PROGRAMS;

async fn team_with_a_file(bytes: usize) -> (Cluster, Cli) {
    let (cluster, owner) = cluster_with_channel(PROGRAMS, 1).await;
    let uploader = Uploader::new(&cluster, &[1], &owner.token().unwrap());
    uploader.post("#general", "", &[&uploader.send(&random_bytes("file", bytes)).await]).await;
    let cli = Cli::logged_in(&cluster, "owner");
    (cluster, cli)
}

/// Starts `node restore -`, and writes the first bytes of its input.
fn restore(dir: &Path, bytes: &[u8]) -> Child {
    let mut command = Command::new(PROGRAMS.node);
    command.args(["restore", "-", "--nodes", "127.0.0.1", "--dir"]).arg(dir);
    let mut child =
        command.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::piped()).spawn().unwrap();
    child.stdin.as_mut().unwrap().write_all(bytes).unwrap();
    child
}

#[tokio::test(flavor = "multi_thread")]
async fn streams_get_the_data_and_only_a_regular_file_is_replaced() {
    let (cluster, cli) = team_with_a_file(100).await;
    let path = |name: &str| cluster.dir().join(name);
    let run = |arguments: &[&str]| {
        let output = cli.command(arguments).current_dir(cluster.dir()).output().unwrap();
        assert!(output.status.success(), "{arguments:?}: {output:?}");
        (output.stdout, String::from_utf8(output.stderr).unwrap())
    };
    let check = |bytes: Vec<u8>| {
        fs::write(path("received"), bytes).unwrap();
        Contents::of(&path("received")).unwrap();
    };
    symlink("/dev/fd/1", path("stdout")).unwrap();
    for name in ["-", "stdout"] {
        let (bytes, summary) = run(&["backup", name]);
        assert!(summary.contains("verified backup"), "{summary}");
        check(bytes);
    }
    for arguments in [&["export", "-"][..], &["account", "export", "-"]] {
        let (bytes, summary) = run(arguments);
        assert!(bytes.starts_with(b"PK") && bytes[bytes.len() - 22..].starts_with(b"PK\x05\x06"));
        assert!(summary.contains("complete export"), "{summary}");
    }

    let fifo = path("fifo");
    assert!(Command::new("mkfifo").arg(&fifo).status().unwrap().success());
    let reader = thread::spawn(move || fs::read(fifo).unwrap());
    run(&["backup", "fifo"]);
    assert!(path("fifo").metadata().unwrap().file_type().is_fifo());
    check(reader.join().unwrap());

    fs::write(path("old"), "").unwrap();
    symlink("old", path("link")).unwrap();
    run(&["backup", "link"]);
    check(fs::read(path("old")).unwrap());
    assert!(path("link").is_symlink() && path("stdout").is_symlink() && !path("-").exists());

    let _socket = std::os::unix::net::UnixListener::bind(path("socket")).unwrap();
    assert!(
        cli.expect(2, &["backup", path("socket").to_str().unwrap()]).contains("not a regular file")
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stream_that_breaks_at_either_end_fails_and_does_not_restore() {
    // This is more than the sockets and the pipe can buffer.
    let (mut cluster, cli) = team_with_a_file(24 << 20).await;
    let begin = |what| {
        let mut child = cli
            .command(&[what, "-"])
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .unwrap();
        let mut start = vec![0; 1_000];
        child.stdout.as_mut().unwrap().read_exact(&mut start).unwrap();
        (child, start)
    };
    let (mut export, _) = begin("export");
    drop(export.stdout.take());
    assert!(!export.wait().unwrap().success());

    let (backup, start) = begin("backup");
    cluster.kill(1);
    cluster.spawn(1);
    let output = backup.wait_with_output().unwrap();
    assert_eq!(output.status.code(), Some(3));
    assert!(String::from_utf8_lossy(&output.stderr).contains("the backup is cut off"));
    let dir = cluster.dir().join("new");
    assert_eq!(restore(&dir, &[start, output.stdout].concat()).wait().unwrap().code(), Some(4));
    assert!(!dir.exists());
}

#[tokio::test(flavor = "multi_thread")]
async fn streams_outlast_a_pause_of_their_reader() {
    let (_cluster, cli) = team_with_a_file(24 << 20).await;
    let children = ["backup", "export"]
        .map(|it| cli.command(&[it, "-"]).stdout(Stdio::piped()).spawn().unwrap());
    // This exceeds the other timeouts of a connection, on both sides.
    tokio::time::sleep(Duration::from_secs(45)).await;
    for child in children {
        assert!(child.wait_with_output().unwrap().status.success());
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restore_from_a_pipe_continues_after_a_kill_and_shows_its_progress() {
    let (cluster, cli) = team_with_a_file(5 << 20).await;
    let (bytes, dir) =
        (cli.command(&["backup", "-"]).output().unwrap().stdout, cluster.dir().join("new"));
    let (start, rest) = bytes.split_at(4 << 20);
    let mut killed = restore(&dir, start);
    killed.kill().unwrap();
    killed.wait().unwrap();
    let mut pieces = fs::read_dir(dir.join("restoring/backup-pieces")).unwrap().flatten();
    let piece = pieces.find(|it| it.path().extension().unwrap() == "piece").unwrap();
    let written = piece.metadata().unwrap().modified().unwrap();

    let mut again = restore(&dir, start);
    tokio::time::sleep(Duration::from_secs(2)).await;
    again.stdin.as_mut().unwrap().write_all(rest).unwrap();
    let output = again.wait_with_output().unwrap();
    assert!(
        output.status.success() && output.stderr.ends_with(b" % of the backup.\n"),
        "{output:?}"
    );
    let kept = dir.join("node-1/data/backup-pieces").join(piece.file_name());
    assert_eq!(kept.metadata().unwrap().modified().unwrap(), written);
    Contents::of(&dir.join("node-1/data/backup")).unwrap();
    assert!(!dir.join("restoring").exists());
}
