//! Off-site backups on real nodes, against a mock of S3.

mod providers;
mod shipping;

use std::{
    fs,
    io::{Read as _, Write as _},
    path::Path,
    process::Command,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering::SeqCst},
        mpsc::sync_channel,
    },
};

use chat::limits::NEWEST_LEVEL;
use holdfast_client::Client;
use jiff::SignedDuration;
use serde_json::json;
use tests::{
    cluster::{Cluster, PASSWORD, eventually},
    delivery::full_history,
    operator_cli::{Cli, send, status_where},
    s3::{CREDENTIALS, Reply, Request, S3},
    workload::{general, set_up_channel},
};

use super::{Laptop, client, three_laptops};
use crate::{PROGRAMS, secret_search::files_in};

const SECRETS: &str = "--credentials-file credentials --key-file key";

impl Laptop {
    /// Gives it the bucket's credentials, and the recovery key that another laptop has.
    fn with_secrets(self, key_of: Option<&Self>) -> Self {
        fs::write(self.home.path().join("credentials"), CREDENTIALS).unwrap();
        key_of
            .map(|it| fs::copy(it.home.path().join("key"), self.home.path().join("key")).unwrap());
        self
    }

    async fn turn_on(&self, s3: &S3, flags: &str) {
        let command = format!("offsite on {} {SECRETS} --rate 1Gbit {flags}", s3.url("chat"));
        self.run(&command, "").expect(0, "Waiting for a backup").await;
    }

    /// Returns the exit code and all output of `offsite fetch`.
    fn fetch(&self, arguments: &str) -> (i32, String) {
        let mut command = Command::new(PROGRAMS.node);
        command
            .args(format!("offsite fetch {arguments} {SECRETS}").split(' '))
            .current_dir(self.home.path());
        let output = command.output().unwrap();
        (
            output.status.code().unwrap(),
            String::from_utf8([output.stdout, output.stderr].concat()).unwrap(),
        )
    }
}

/// Waits until the status has exactly these findings about off-site backups.
async fn finds(owner: &Client, codes: &[&str]) {
    status_where(owner, &format!("the findings are {codes:?}"), |status| {
        let found = status.findings.iter().cloned().map(|it| it.code);
        found.filter(|it| it.starts_with("offsite_")).eq(codes.iter().copied())
    })
    .await;
}

fn assert_absent(texts: &[&str], dir: &Path) {
    for path in files_in(dir) {
        // A running node may have removed the file.
        let bytes = fs::read(&path).unwrap_or_default();
        let contents = String::from_utf8_lossy(&bytes);
        assert!(!texts.iter().any(|it| contents.contains(it)), "{}", path.display());
    }
}

fn data_keys(s3: &S3) -> Vec<String> {
    s3.keys().into_iter().filter(|it| it.contains("/data/")).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn the_team_survives_a_failover_during_an_upload_and_then_the_loss_of_every_host() {
    let (s3, ([a, b, c], owner)) = (S3::start(2), three_laptops(NEWEST_LEVEL).await);
    let mut laptops = [a, b, c].map(|it| it.with_secrets(None));
    finds(&owner, &["offsite_unset"]).await;
    for number in 0..12 {
        send(&owner, &format!("confidential {number} {}", "x".repeat(3_000))).await;
    }
    let leader = usize::try_from(owner.cluster().await.unwrap().leader.unwrap()).unwrap() - 1;
    // The leader's second piece hangs, and every seventh request fails once.
    let ((hangs, is_hanging), puts, requests) =
        (sync_channel(0), AtomicUsize::new(0), AtomicUsize::new(0));
    s3.set_fault(move |Request { verb, key }| {
        if verb == "PUT" && key.contains("/data/") && puts.fetch_add(1, SeqCst) == 1 {
            while hangs.send(()).is_ok() {}
        }
        (requests.fetch_add(1, SeqCst) % 7 == 6).then(|| Reply::error(503, "SlowDown", ""))
    });
    let operator = (leader + 1) % 3;
    let on =
        laptops[operator].run(&format!("offsite on {} {SECRETS} --rate 1Gbit", s3.url("chat")), "");
    eventually("the upload has begun", async || is_hanging.try_recv().is_ok()).await;
    laptops[leader].node = None;
    drop(is_hanging);
    on.expect(0, "Waiting for a backup").await;
    finds(&owner, &[]).await;
    let history = full_history(&owner, &general()).await;
    let key = fs::read_to_string(laptops[operator].home.path().join("key")).unwrap();
    let secrets = ["confidential", "test/secret+1", key.lines().last().unwrap()];
    assert_absent(&secrets, s3.dir());
    assert_absent(&secrets[1..], &laptops[operator].file(""));

    let mut new = Laptop::new().with_secrets(Some(&laptops[operator]));
    let seal_key = fs::read(laptops[operator].file("seal.key")).unwrap();
    drop(laptops);
    let (objects, from) = (s3.keys(), format!("--from {} {SECRETS}", s3.url("chat")));
    for _repeated in 0..2 {
        new.node = None;
        new.set_up(&from).await;
    }
    let owner = client(&[&new], None);
    owner.login("owner", PASSWORD).await.unwrap();
    assert_eq!(full_history(&owner, &general()).await, history);
    assert!(
        fs::read(new.file("seal.key")).unwrap() == seal_key
            && !new.file("offsite-download").exists()
    );
    finds(&owner, &["offsite_lapsed"]).await;
    assert_eq!(s3.keys(), objects, "a rehearsal uploads nothing");

    // The old key is never overwritten, and no longer restores without a question.
    new.run(&format!("offsite on {} {SECRETS}", s3.url("chat")), "")
        .expect(2, "name a new file")
        .await;
    let old = Laptop::new().with_secrets(Some(&new));
    fs::remove_file(new.home.path().join("key")).unwrap();
    new.turn_on(&s3, "").await;
    finds(&owner, &["offsite_other_series"]).await;
    assert!(objects.iter().all(|it| s3.dir().join(it).exists()));
    let (code, text) = old.fetch(&format!("{} drill", s3.url("chat")));
    assert!(
        code == 2 && text.contains("another recovery key") && text.contains("--point"),
        "{text}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn deleted_text_leaves_the_bucket_and_damage_is_skipped_and_repaired() {
    let (s3, mut a) = (S3::start(1_000), Laptop::new().with_secrets(None));
    a.set_up("").await;
    let (owner, url) = (a.owner().await, s3.url("chat"));
    send(&owner, "kept").await;
    let regretted = send(&owner, "regretted").await;
    a.turn_on(&s3, "--keep 2").await;
    let first = data_keys(&s3);
    owner.delete(regretted.id).await.unwrap();
    a.turn_on(&s3, "--replace-oldest").await;
    s3.set_fault(|it| (it.verb == "DELETE").then(|| Reply::error(403, "AccessDenied", "")));
    a.turn_on(&s3, "--replace-oldest").await;
    finds(&owner, &["offsite_not_deleting"]).await;
    assert_eq!(a.fetch(&format!("{url} --list")).1.matches(" UTC").count(), 3);

    s3.set_fault(|_| None);
    let before = data_keys(&s3);
    a.turn_on(&s3, "--replace-oldest").await;
    eventually("the first backup is gone", async || {
        data_keys(&s3).iter().all(|it| !first.contains(it))
    })
    .await;
    finds(&owner, &[]).await;

    // Only the newest backup has these objects. They keep their size, so only a download shows the damage.
    for path in data_keys(&s3).iter().filter(|it| !before.contains(it)).map(|it| s3.dir().join(it))
    {
        fs::write(&path, vec![0; fs::read(&path).unwrap().len()]).unwrap();
    }
    let (code, text) = a.fetch(&format!("{url} drill"));
    assert!(
        code == 0
            && text.contains("Skipping backup 4")
            && text.contains("3.point is complete, with 1 "),
        "{text}"
    );
    let mut restore = Command::new(PROGRAMS.node);
    restore
        .args(text.lines().find(|it| it.contains(" restore ")).unwrap().split_whitespace().skip(1));
    assert!(
        restore.current_dir(a.home.path()).output().unwrap().status.success(),
        "its hint works"
    );
    assert_eq!(a.fetch(&format!("{url} drill --point 4")).0, 4);
    assert_eq!(a.fetch(&format!("{} copied --point 3", s3.dir().join("chat").display())).0, 0);

    // A repeated download keeps its pieces.
    let reads = Arc::new(AtomicUsize::new(0));
    let counter = Arc::clone(&reads);
    s3.set_fault(move |it| {
        counter.fetch_add((it.verb == "GET" && it.key.contains("/data/")).into(), SeqCst);
        None
    });
    assert_eq!((a.fetch(&format!("{url} drill --point 3")).0, reads.load(SeqCst)), (0, 2));

    data_keys(&s3).iter().for_each(|key| fs::remove_file(s3.dir().join(key)).unwrap());
    a.turn_on(&s3, "--replace-oldest").await;
    finds(&owner, &["offsite_damaged"]).await;
    assert!(a.fetch(&format!("{url} again")).1.contains("5.point is complete"));
    s3.set_fault(|it| {
        (it.verb == "PUT" && it.key.contains("/data/"))
            .then(|| Reply::error(403, "QuotaExceeded", ""))
    });
    a.run("offsite on", "").expect(1, "the bucket is full").await;
    let objects = s3.keys();
    a.run("offsite off", "").expect(0, "").await;
    finds(&owner, &[]).await;
    assert_eq!(s3.keys(), objects);
}

#[tokio::test(flavor = "multi_thread")]
async fn each_mistake_is_named_and_changes_nothing() {
    let (s3, mut a) = (S3::start(1_000), Laptop::new().with_secrets(None));
    a.set_up("").await;
    let (owner, url) = (a.owner().await, s3.url("chat"));
    let late =
        Reply { skew: SignedDuration::from_hours(1), ..Reply::error(403, "AccessDenied", "") };
    let page = Reply { status: 200, body: b"<html>Sign in</html>".to_vec(), ..Reply::default() };
    for (verb, reply, code, cause) in [
        ("LIST", Reply::error(403, "InvalidAccessKeyId", ""), 2, "does not know this access key"),
        (
            "LIST",
            Reply::error(403, "SignatureDoesNotMatch", ""),
            2,
            "the secret access key does not belong",
        ),
        (
            "LIST",
            Reply::error(400, "AuthorizationQueryParametersError", "<Region>eu-1</Region>"),
            2,
            "--region eu-1",
        ),
        ("LIST", Reply::error(301, "PermanentRedirect", ""), 2, "another region"),
        ("LIST", late, 2, "minutes behind the provider's"),
        ("LIST", page.clone(), 2, "not that of an S3 bucket"),
        ("PUT", Reply::error(403, "AccessDenied", ""), 2, "may not write"),
        ("PUT", Reply::error(507, "XMinioStorageFull", ""), 2, "the bucket is full"),
        ("PUT", Reply::error(400, "\u{1b}[2J", ""), 2, "(status 400)"),
        ("GET", page, 1, "other contents"),
    ] {
        s3.set_fault(move |it| (it.verb == verb).then(|| reply.clone()));
        a.run(&format!("offsite on {url} {SECRETS}"), "").expect(code, cause).await;
    }
    s3.set_fault(|_| None);
    for (arguments, cause) in [
        (format!("{} {SECRETS}", url.replace("bucket", "other")), "the bucket does not exist"),
        (format!("s3://bucket/chat {SECRETS}"), "expected https://ENDPOINT/BUCKET/PREFIX"),
        (SECRETS.to_owned(), "are not on, so name"),
        (format!("{url} --key-file key"), "pass --credentials-file"),
        (format!("{url} --credentials-file credentials"), "pass --key-file"),
        (format!("{url} {SECRETS} --virtual-host"), "--virtual-host needs"),
    ] {
        a.run(&format!("offsite on {arguments}"), "").expect(2, cause).await;
    }
    assert!(s3.keys().is_empty() && !a.home.path().join("key").exists());
    finds(&owner, &["offsite_unset"]).await;

    a.turn_on(&s3, "").await;
    let other = Laptop::new().with_secrets(None);
    fs::write(other.home.path().join("key"), ::offsite::RecoveryKey::generate().expose()).unwrap();
    for (prefix, cause) in [("chat", "belong to another key"), ("typo", "check its prefix")] {
        let setup = format!("setup 127.0.0.1:{} --from {} {SECRETS}", other.port, s3.url(prefix));
        other.run(&setup, "").expect(2, cause).await;
        assert!(!other.file("").exists());
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_prompts_take_pasted_secrets_and_ask_for_the_key_back() {
    let (s3, mut a) = (S3::start(1_000), Laptop::new());
    a.set_up("").await;
    let (mut terminal, device) = pty_process::blocking::open().unwrap();
    let command = pty_process::blocking::Command::new(PROGRAMS.node).current_dir(a.home.path());
    let mut child = command
        .args(["offsite", "on", &s3.url("chat"), "--rate", "1Gbit", "--dir", "team"])
        .spawn(device)
        .unwrap();
    let mut answer = |prompt: &str, text: &str| {
        let mut printed = String::new();
        while !printed.ends_with(prompt) {
            let mut byte = [0];
            assert!(terminal.read(&mut byte).is_ok_and(|count| count == 1), "{printed}");
            printed.push(byte[0].into());
        }
        terminal.write_all(text.as_bytes()).unwrap();
        printed
    };
    answer("(not shown): ", " TESTKEY\n\n");
    answer("Secret access key: ", "test/sec\nret+1");
    let printed =
        answer("saved it: ", &format!("{}\n", ::offsite::RecoveryKey::generate().expose()));
    let (start, end) =
        printed.split_whitespace().find(|it| it.starts_with("AGE-")).unwrap().split_at(40);
    assert!(answer("saved it: ", &format!("{start}\n{end}\n")).contains("it is another key"));
    assert!(!answer("this restores the team", "").contains("test/secret"));
    assert!(child.wait().unwrap().success());
}

#[tokio::test(flavor = "multi_thread")]
async fn no_account_reaches_the_setting_and_a_held_cluster_cannot_have_one() {
    let (s3, cluster) = (S3::start(1_000), Cluster::set_up(PROGRAMS, 1).await);
    let token = set_up_channel(&cluster).await.token().unwrap();
    for (method, body) in [("GET", json!(null)), ("PUT", json!({"revision": 0, "setting": null}))] {
        let api = cluster.api(1).with_token(&token);
        let response = api.send_once(&format!("{method} /v1/admin/offsite"), body).await;
        assert!(response.status == 403 && response.text().contains("host_only"));
    }
    let cli = Cli::logged_in(&cluster, "owner");
    eventually("doctor passes with the notice", async || {
        cli.expect(0, &["doctor"]).contains("offsite on URL")
    })
    .await;

    let a = Laptop::new().with_secrets(None);
    std::os::unix::fs::symlink(cluster.node_dir(1), a.home.path().join("team")).unwrap();
    a.turn_on(&s3, "").await;
    assert!(cli.expect(0, &["doctor"]).contains("the newest off-site backup is from 20"));
    assert!(cli.expect(0, &["admin", "audit"]).contains("(host) offsite_on"));
}
