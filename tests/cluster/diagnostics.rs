//! Diagnostics for operators: which nodes are missing, and why a connection fails.

use std::{
    process::{Command, Output, Stdio},
    time::{Duration, Instant},
};

use serde_json::Value;
use tempfile::TempDir;
use tests::cluster::{Cluster, PASSWORD, eventually};

use crate::PROGRAMS;

/// A client that fails within this time has not retried, which it skips only if it knows that retrying cannot help.
const FAILS_WITHIN: Duration = Duration::from_secs(8);

struct BareCli {
    home: TempDir,
}

impl BareCli {
    fn new() -> Self {
        Self { home: tempfile::tempdir().unwrap() }
    }

    fn run(&self, arguments: &[&str]) -> Output {
        let mut command = Command::new(PROGRAMS.chatctl());
        command.env_clear().env("HOME", self.home.path()).env("HOLDFAST_PASSWORD", PASSWORD);
        command.args(arguments).stdin(Stdio::null()).output().unwrap()
    }
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8(bytes.to_vec()).unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cluster_without_a_quorum_reports_the_outage_and_the_missing_nodes() {
    let mut cluster = Cluster::start(PROGRAMS, 3).await;
    let ca = cluster.ca().to_str().unwrap().to_owned();
    let urls: Vec<String> = cluster.ids().iter().map(|id| cluster.url(*id).to_owned()).collect();
    let cli = BareCli::new();
    let run = |arguments: &[&str]| {
        let mut all = vec!["--ca", &ca];
        all.extend(urls.iter().flat_map(|url| ["--endpoint", url]));
        cli.run(&[&all, arguments].concat())
    };
    let token = cluster.owner_token();
    assert!(run(&["register", "owner", "--invite", &token]).status.success());
    assert_eq!(run(&["cluster", "status"]).status.code(), Some(0));

    cluster.kill_all(&[1, 3]);
    let mut outage = run(&["cluster", "status"]);
    eventually("the outage is seen", async || {
        outage = run(&["cluster", "status"]);
        outage.status.code() == Some(3)
    })
    .await;
    let (out, err) = (text(&outage.stdout), text(&outage.stderr));
    let down = "chat is down: start node 1 or 3";
    assert!(
        out.contains(down) && !out.contains("survives") && !out.contains("redundancy"),
        "{out}"
    );
    assert!(
        err.contains(down) && err.contains("chat resumes, and no acknowledged message is lost"),
        "{err}"
    );
    let object = run(&["cluster", "status", "-o", "json"]);
    let status: Value = serde_json::from_slice(&object.stdout).unwrap();
    assert_eq!((object.status.code(), &status["leader"]), (Some(3), &Value::Null));

    let doctor = run(&["doctor"]);
    assert_eq!(doctor.status.code(), Some(1));
    let out = text(&doctor.stdout);
    assert!(
        out.contains(&format!(
            "{down}; see the findings above; once those nodes run, chat resumes"
        )),
        "{out}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn connection_errors_are_explained_immediately() {
    let cluster = Cluster::start(PROGRAMS, 1).await;
    let other = Cluster::init(PROGRAMS, 1);
    let mut plaintext = Cluster::init(PROGRAMS, 1);
    plaintext.serve_plaintext();
    plaintext.spawn_all().await;
    let (ca, wrong) = (cluster.ca(), other.ca());
    let (ca, wrong) = (ca.to_str().unwrap(), wrong.to_str().unwrap());
    let url = cluster.url(1);
    let named = url.replace("127.0.0.1", "localhost");
    let plain = url.replace("https://", "http://");
    let secure = plaintext.url(1).replace("http://", "https://");
    let cli = BareCli::new();
    for (arguments, what, fix) in [
        (&["--endpoint", url][..], "an authority that is not trusted on this machine", "--ca"),
        (
            &["--endpoint", url, "--ca", wrong],
            "an authority that is not trusted on this machine",
            "--ca",
        ),
        (
            &["--endpoint", &named, "--ca", ca],
            "is not valid for this host name, only for",
            "--endpoint",
        ),
        (&["--endpoint", &plain], "this port uses https, not http", "https://"),
        (&["--endpoint", &secure], "this port uses http, not https", "http://"),
    ] {
        for command in [&["login", "owner"][..], &["doctor"]] {
            let started = Instant::now();
            let output = cli.run(&[arguments, command].concat());
            let err = text(&output.stderr);
            assert_eq!(output.status.code(), Some(3), "{arguments:?}: {err}");
            let (message, hint) = err.split_once("\nhint: ").unwrap();
            assert!(message.contains(what) && hint.contains(fix), "{arguments:?}: {err}");
            assert!(started.elapsed() < FAILS_WITHIN, "{arguments:?} took {:?}", started.elapsed());
        }
    }
}
