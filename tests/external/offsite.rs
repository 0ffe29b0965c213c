//! Off-site backups in SeaweedFS: the loss of every host, and decryption with `age` by the manual.

use std::{
    fs::{self, File},
    path::Path,
    process::{Child, Command, Stdio},
    time::Duration,
};

use serde_json::json;
use tempfile::TempDir;
use tests::{
    authenticator::totp_code,
    cluster::{Cluster, PASSWORD, eventually, free_ports},
    delivery::full_history,
    kill_on_exit,
    mailpit::Mailpit,
    operator_cli::send,
    prerequisites::{program, require},
    s3::CREDENTIALS,
    uploader::{Uploader, random_bytes},
    workload::{general, set_up_channel},
};

use crate::PROGRAMS;

const MANUAL: &str = include_str!("../../docs/internals/offsite.md");
const ADDRESS: &str = "owner@example.org";
const SIGNED: [&str; 4] =
    ["--aws-sigv4", "aws:amz:us-east-1:s3", "--user", "TESTKEY:test/secret+1"];

/// A server on loopback, with the bucket `backups`. Its directory is also the operator's.
struct SeaweedFs {
    child: Child,
    endpoint: String,
    dir: TempDir,
}

impl SeaweedFs {
    async fn start() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let user = |name: &str, actions: &[&str]| json!({"name": name, "actions": actions, "credentials": [{"accessKey": name, "secretKey": "test/secret+1"}]});
        let users = [
            user("TESTKEY", &["Admin", "Read", "Write", "List"]),
            user("READER", &["Read", "List"]),
        ];
        fs::write(dir.path().join("s3.json"), json!({"identities": users}).to_string()).unwrap();
        fs::write(dir.path().join("credentials"), CREDENTIALS).unwrap();
        let mut command = Command::new(require(program("weed", "seaweedfs")));
        command.args(
            "server -s3 -s3.config=s3.json -dir=. -ip=127.0.0.1 -ip.bind=127.0.0.1".split(' '),
        );
        command.args([
            "-master.telemetry=false",
            "-s3.port.iceberg=0",
            "-master.volumeSizeLimitMB=64",
            "-volume.max=50",
        ]);
        let ports = free_ports(4);
        for (server, port) in ["s3", "master", "volume", "filer"].into_iter().zip(&ports) {
            command.args([
                format!("-{server}.port={}", port + 1),
                format!("-{server}.port.grpc={port}"),
            ]);
        }
        let log = File::create(dir.path().join("log")).unwrap();
        command.current_dir(dir.path()).env("HOME", dir.path()).stdout(Stdio::null()).stderr(log);
        let server = Self {
            child: kill_on_exit::start(command).unwrap(),
            endpoint: format!("http://127.0.0.1:{}", ports[0] + 1),
            dir,
        };
        eventually("the bucket is created", async || {
            server.curl(&["-X", "PUT"], "backups").is_some()
        })
        .await;
        server
    }

    fn curl(&self, arguments: &[&str], path: &str) -> Option<Vec<u8>> {
        let mut curl = Command::new("curl");
        curl.args([
            "--silent",
            "--fail",
            "--noproxy",
            "*",
            "-H",
            "x-amz-content-sha256: UNSIGNED-PAYLOAD",
        ]);
        let output = curl
            .args(SIGNED)
            .args(arguments)
            .arg(format!("{}/{path}", self.endpoint))
            .output()
            .unwrap();
        output.status.success().then_some(output.stdout)
    }

    fn keys(&self) -> Vec<String> {
        let listing = String::from_utf8(self.curl(&[], "backups?list-type=2").unwrap()).unwrap();
        let keys = listing.split("<Key>").skip(1).map(|it| it.split_once('<').unwrap().0);
        keys.filter(|it| !it.ends_with('/')).map(str::to_owned).collect()
    }

    /// The last entry in any tail.
    fn tails_end(&self) -> u64 {
        let last = |key: &String| key.split_once("/tail/")?.1.split('-').nth(1)?.parse().ok();
        self.keys().iter().filter_map(last).max().unwrap_or(0)
    }

    /// Copies the bucket into a directory, as `rclone` would.
    fn copy(&self, to: &Path) {
        for key in &self.keys() {
            fs::create_dir_all(to.join(key).parent().unwrap()).unwrap();
            let path = format!("backups/{}", key.replace(' ', "%20").replace('+', "%2B"));
            fs::write(to.join(key), self.curl(&[], &path).unwrap()).unwrap();
        }
    }

    fn node(&self, arguments: &[&str]) -> Command {
        let mut command = Command::new(PROGRAMS.node);
        command.args(arguments).args([
            "--credentials-file",
            "credentials",
            "--key-file",
            "recovery.key",
        ]);
        command.current_dir(self.dir.path()).stdin(Stdio::null());
        command
    }
}

impl Drop for SeaweedFs {
    fn drop(&mut self) {
        self.child.kill().unwrap();
        self.child.wait().unwrap();
    }
}

fn run(command: &mut Command) -> (Option<i32>, String) {
    let output = command.output().unwrap();
    (output.status.code(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
}

async fn confirm_address(owner: &holdfast_client::Client, relay: &Mailpit) {
    // New nodes need a moment to learn each other's seal keys.
    eventually("the address is set", async || {
        owner.set_email(ADDRESS, Some(PASSWORD)).await.is_ok()
    })
    .await;
    let mail = relay.wait_for(ADDRESS, "#confirm-email=").await;
    let link = mail["Text"].as_str().unwrap().lines().find(|it| it.contains("#confirm-email="));
    owner.confirm_email(link.unwrap()).await.unwrap();
}

/// Runs the script of the manual on a copy of the bucket.
fn restore_with_standard_tools(s3: &SeaweedFs) {
    let copy = s3.dir.path().join("copy");
    s3.copy(&copy);
    let series = fs::read_dir(copy.join("our chat+1")).unwrap().next().unwrap().unwrap().path();
    fs::copy(s3.dir.path().join("recovery.key"), series.join("recovery.key")).unwrap();
    let script = MANUAL.split("```sh\n").nth(1).unwrap().split_once("```").unwrap().0;
    let (code, text) = run(Command::new("bash").args(["-c", script]).current_dir(&series));
    assert_eq!(code, Some(0), "{text}");
    let [point, key] = ["backup.point", "seal.key"].map(|name| series.join("restored").join(name));
    drop(Cluster::restore_sealed(PROGRAMS, 1, &point, &key));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_team_comes_back_from_seaweedfs_with_its_files_second_factors_and_mail() {
    require(program("age", "age"));
    let (s3, relay, mut old) =
        (SeaweedFs::start().await, Mailpit::start().await, Cluster::init(PROGRAMS, 3));
    old.configure(&relay.config("1h"));
    old.spawn_all().await;
    let (owner, file) = (set_up_channel(&old).await, random_bytes("file", 600_000));
    let uploader = Uploader::new(&old, &old.ids(), &owner.token().unwrap());
    let file_id = uploader.send(&file).await;
    uploader.post("#general", "the plan", &[&file_id]).await;
    send(&owner, "before the backup").await;
    confirm_address(&owner, &relay).await;
    let seed = owner.begin_totp(Some(PASSWORD), None).await.unwrap().secret.expose().to_owned();
    let used_code = totp_code(&seed);
    owner.confirm_totp(&used_code).await.unwrap();

    let (url, dir) = (format!("{}/backups/our chat+1", s3.endpoint), old.node_dir(2));
    let on = |url: &str| {
        run(s3.node(&["offsite", "on", url, "--rate=1Gbit", "--lag=1s"]).arg("--dir").arg(&dir))
    };
    for (credentials, url, cause) in [
        (CREDENTIALS.replace("+1", "+2"), &url, "the secret access key does not belong"),
        (CREDENTIALS.replace("TESTKEY", "OTHER"), &url, "does not know this access key"),
        (CREDENTIALS.replace("TESTKEY", "READER"), &url, "may not write"),
        (CREDENTIALS.to_owned(), &url.replace("backups", "missing"), "the bucket does not exist"),
    ] {
        fs::write(s3.dir.path().join("credentials"), credentials).unwrap();
        let (code, text) = on(url);
        assert!(
            code == Some(2) && text.contains(cause) && text.contains("nothing was changed"),
            "{text}"
        );
    }
    let (code, text) = on(&url);
    assert_eq!(code, Some(0), "{text}");
    relay.wait_for(ADDRESS, "now go to").await;
    let last = send(&owner, "before the fire").await.id;
    eventually("the log is shipped", async || s3.tails_end() >= last).await;
    let history = full_history(&owner, &general()).await;
    drop(old);

    restore_with_standard_tools(&s3);

    let [credentials, key] =
        ["credentials", "recovery.key"].map(|name| s3.dir.path().join(name).display().to_string());
    let new = Cluster::set_up_with(
        PROGRAMS,
        1,
        &["--from", &url, "--credentials-file", &credentials, "--key-file", &key],
    )
    .await;
    let owner = new.client(&[1]);
    assert_eq!(owner.login("owner", PASSWORD).await.unwrap_err().code(), "second_factor_required");
    // A code works once, and the next comes within 30 s.
    while totp_code(&seed) == used_code {
        tokio::time::sleep(Duration::from_millis(200)).await;
    }
    owner.login_with_code("owner", PASSWORD, &totp_code(&seed)).await.unwrap();
    assert_eq!(full_history(&owner, &general()).await, history);
    assert!(Uploader::new(&new, &[1], &owner.token().unwrap()).get(&file_id).await == file);
    owner.test_email(Some("after@example.org")).await.unwrap();
    relay.wait_for("after@example.org", "").await;

    let mut on = Command::new(PROGRAMS.node);
    on.args(["offsite", "on", &url, "--rate=1Gbit", "--key-file=second.key"]);
    on.args(["--credentials-file", &credentials]);
    assert_eq!(run(on.arg("--dir").arg(new.node_dir(1)).current_dir(s3.dir.path())).0, Some(0));
    let (_, text) = run(&mut s3.node(&["offsite", "fetch", &url, "--list"]));
    assert!(text.contains("newer backups that belong to another recovery key"), "{text}");
}
