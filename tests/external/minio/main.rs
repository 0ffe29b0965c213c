//! Off-site backups in MinIO, which refuses to return an object that is corrupt on its disk. `run` starts it.

use std::{
    fs,
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
};

use tempfile::TempDir;
use tests::{
    cluster::{Cluster, PASSWORD, Programs, eventually, free_ports},
    kill_on_exit,
    operator_cli::{send, status_where},
    prerequisites::{program, require},
    s3::CREDENTIALS,
    uploader::{Uploader, random_bytes},
    workload::cluster_with_channel,
};

const PROGRAMS: Programs = Programs { node: env!("CARGO_BIN_EXE_test_tool") };

/// A server on loopback, with the bucket `backups`. Its directory is also the operator's.
struct Minio {
    child: Child,
    url: String,
    dir: TempDir,
}

impl Minio {
    async fn start() -> Self {
        let (dir, address) =
            (tempfile::tempdir().unwrap(), format!("127.0.0.1:{}", free_ports(1)[0]));
        fs::write(dir.path().join("credentials"), CREDENTIALS).unwrap();
        let mut command = Command::new(require(program("minio", "minio-server")));
        command.args(["server", "--quiet", "--address", &address, "disk"]).current_dir(dir.path());
        command.env("HOME", dir.path()).stdout(Stdio::null()).envs([
            ("MINIO_ROOT_USER", "TESTKEY"),
            ("MINIO_ROOT_PASSWORD", "test/secret+1"),
            ("MINIO_BROWSER", "off"),
            // It would otherwise ask its maker for a newer release.
            ("MINIO_UPDATE", "off"),
        ]);
        let child = kill_on_exit::start(command).unwrap();
        let server = Self { child, url: format!("http://{address}/backups"), dir };
        let mut curl = Command::new("curl");
        curl.args(["--silent", "--fail", "--noproxy", "*", "-X", "PUT", &server.url]);
        curl.args(["--aws-sigv4", "aws:amz:us-east-1:s3", "--user", "TESTKEY:test/secret+1"]);
        eventually("the bucket is created", async || curl.status().unwrap().success()).await;
        server
    }

    /// Runs `node offsite`, which must end with this code, and returns all its output.
    fn offsite(&self, code: i32, verb: &str, arguments: &str) -> String {
        let mut command = Command::new(PROGRAMS.node);
        command
            .args(["offsite", verb, &format!("{}/our chat+1", self.url)])
            .args(arguments.split(' '));
        command.args(["--credentials-file", "credentials", "--key-file", "recovery.key"]);
        let output = command.current_dir(self.dir.path()).stdin(Stdio::null()).output().unwrap();
        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert_eq!(output.status.code(), Some(code), "{text}");
        text
    }

    /// Flips a bit in the middle of the bucket's largest file.
    fn flip_bit(&self) {
        let files = files_in(&self.dir.path().join("disk/backups"));
        let largest = files.iter().max_by_key(|it| it.metadata().unwrap().len()).unwrap();
        let mut bytes = fs::read(largest).unwrap();
        let middle = bytes.len() / 2;
        bytes[middle] ^= 1;
        fs::write(largest, bytes).unwrap();
    }
}

impl Drop for Minio {
    fn drop(&mut self) {
        self.child.kill().unwrap();
        self.child.wait().unwrap();
    }
}

fn files_in(path: &Path) -> Vec<PathBuf> {
    let Ok(entries) = fs::read_dir(path) else { return vec![path.to_owned()] };
    entries.flat_map(|it| files_in(&it.unwrap().path())).collect()
}

/// A flipped bit stops neither a restore nor further backups.
#[tokio::main]
async fn main() {
    let (s3, (cluster, owner)) = (Minio::start().await, cluster_with_channel(PROGRAMS, 1).await);
    // With this interval, each backup verifies all pieces.
    let flags = format!("--every 30d --dir {}", cluster.node_dir(1).display());
    send(&owner, "before the file").await;
    s3.offsite(0, "on", &flags);
    let (uploader, file) =
        (Uploader::new(&cluster, &[1], &owner.token().unwrap()), random_bytes("file", 600_000));
    let file_id = uploader.send(&file).await;
    uploader.post("#general", "the plan", &[&file_id]).await;
    s3.offsite(0, "on", &flags);

    s3.flip_bit();
    let text = s3.offsite(0, "fetch", "older");
    assert!(text.contains("Skipping backup 2: ") && text.contains("is unreadable: "), "{text}");
    assert!(text.contains("1.point is complete"), "{text}");
    s3.offsite(4, "fetch", "chosen --point 2");

    s3.offsite(0, "on", &flags);
    status_where(&owner, "the damage is reported", |status| {
        status.findings.iter().any(|it| it.code == "offsite_damaged")
    })
    .await;
    drop(cluster);
    assert!(s3.offsite(0, "fetch", "newest").contains("3.point is complete"));
    let [point, key] =
        ["3.point", "3.config/seal.key"].map(|it| s3.dir.path().join("newest").join(it));
    let mut restored = Cluster::restore_sealed(PROGRAMS, 1, &point, &key);
    restored.spawn_all().await;
    let owner = restored.client(&[1]);
    owner.login("owner", PASSWORD).await.unwrap();
    assert!(Uploader::new(&restored, &[1], &owner.token().unwrap()).get(&file_id).await == file);
}
