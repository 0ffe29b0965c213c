//! Uploads with `chatctl` and the client library, from files whose size is not known in advance.

use std::{
    fs::{self, File},
    io::Write as _,
    path::Path,
    process::{Output, Stdio},
};

use serde_json::Value;
use tests::{
    operator_cli::chatctl_of,
    uploader::{Uploader, random_bytes},
    workload::cluster_with_channel,
};
use uuid::Uuid;

use crate::PROGRAMS;

fn json_of(output: &Output) -> Value {
    assert!(output.status.success(), "{output:?}");
    serde_json::from_slice(&output.stdout).unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn chatctl_sends_exactly_what_it_reads_and_a_location_only_on_request() {
    let (cluster, owner) = cluster_with_channel(PROGRAMS, 1).await;
    let uploader = Uploader::new(&cluster, &[1], &owner.token().unwrap());
    let home = tempfile::tempdir().unwrap();
    let chatctl = |arguments: &[&str], stdin: &[u8]| {
        let mut command = chatctl_of(home.path(), &cluster, &[1]);
        command.args(["-o", "json"]).args(arguments);
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut child = command.spawn().unwrap();
        child.stdin.take().unwrap().write_all(stdin).unwrap();
        child.wait_with_output().unwrap()
    };
    json_of(&chatctl(&["login", "owner"], b""));
    let images = Path::new(env!("CARGO_MANIFEST_DIR")).join("browser/images");
    let [gps, plain] = ["gps.jpg", "plain.jpg"].map(|name| images.join(name).display().to_string());
    let piped = random_bytes("piped", 300_000);
    // `stat` reports 0 bytes in /proc, and a whole page in /sys.
    for path in ["/proc/version", "/sys/devices/system/cpu/possible", "/dev/stdin", &gps, &plain] {
        let is_pipe = path == "/dev/stdin";
        let expected = if is_pipe { piped.clone() } else { fs::read(path).unwrap() };
        let mut arguments = vec!["send", "#general", "--file", path];
        arguments.extend((path == gps).then_some("--keep-location"));
        let output = chatctl(&arguments, if is_pipe { &piped } else { b"" });
        let id = json_of(&output)["files"][0]["id"].clone();
        assert!(uploader.get(id.as_str().unwrap()).await == expected, "{path}");
    }
    let stored = owner.file_quota().await.unwrap().files;
    for command in [
        ["send", "#general", "--file"].as_slice(),
        &["account", "picture"],
        &["emoji", "add", "home"],
    ] {
        let output = chatctl(&[command, &[gps.as_str()]].concat(), b"");
        assert_eq!(output.status.code(), Some(2), "{output:?}");
        assert!(String::from_utf8_lossy(&output.stderr).contains("GPS"), "{output:?}");
    }
    assert_eq!(owner.file_quota().await.unwrap().files, stored);
    assert_eq!(chatctl(&["send", "#general", "--file", "/dev/zero"], b"").status.code(), Some(2));

    let (file, id) = (File::open("/proc/version").unwrap(), Uuid::now_v7());
    let uploaded = owner.upload(&file, ("version", "text/plain"), id, drop).await.unwrap();
    assert_eq!(uploader.get(&uploaded.id.to_string()).await, fs::read("/proc/version").unwrap());
}
