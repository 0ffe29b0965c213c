//! `holdfast rescue`, by the steps of docs/admin/sign-in.md.

use std::process::Command;

use chat::limits::NEWEST_LEVEL;
use engine::feature_level::FLOOR_LEVEL;
use serde_json::{Value, json};
use tests::{
    api::text,
    authenticator::totp_code,
    cluster::{Cluster, PASSWORD},
};

use crate::{
    PROGRAMS,
    level_hold::{cluster_at, start},
};

/// Runs the command on a node's host. Returns the link, or the exit code and the error.
pub(crate) fn rescue(
    cluster: &Cluster,
    node: u64,
    arguments: &[&str],
) -> Result<String, (i32, String)> {
    let mut command = Command::new(PROGRAMS.node);
    let output = command
        .arg("rescue")
        .args(arguments)
        .arg("--dir")
        .arg(cluster.node_dir(node))
        .output()
        .unwrap();
    match output.status.code().unwrap() {
        0 => Ok(String::from_utf8(output.stdout).unwrap().trim_end().to_owned()),
        code => Err((code, String::from_utf8(output.stderr).unwrap())),
    }
}

#[track_caller]
fn assert_refused(result: Result<String, (i32, String)>, code: i32, part: &str) {
    let error = result.unwrap_err();
    assert!(error.0 == code && error.1.contains(part), "{error:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_sole_owner_gets_back_in_from_a_member_but_not_from_a_removed_host() {
    let (mut cluster, owner, cli) = cluster_at(3, NEWEST_LEVEL).await;
    let node = cluster.api(1);
    let old = node.with_session(&json!({"token": owner.token()}));
    let seed = old.ok("POST /v1/me/totp", json!({"password": PASSWORD})).await;
    cluster.client(&[1]).register("bob", PASSWORD, None).await.unwrap();
    cli.expect(0, &["admin", "suspend", "bob"]);
    cli.expect(0, &["cluster", "remove", "3", "--yes"]);
    old.ok("PUT /v1/me/totp", json!({"code": totp_code(text(&seed["secret"]))})).await;

    assert_refused(rescue(&cluster, 1, &["bob"]), 1, "suspended");
    assert_refused(rescue(&cluster, 1, &["nobody"]), 1, "no such user");
    assert_refused(rescue(&cluster, 1, &["../owner"]), 2, "USER");
    assert_refused(rescue(&cluster, 3, &["owner"]), 3, "this host's node");
    let link = rescue(&cluster, 2, &["@Owner"]).unwrap();
    assert!(link.starts_with(cluster.url(2)) && link.lines().count() == 1, "{link}");

    let reset = json!({"token": link, "new_password": "a new password"});
    let new = node.with_session(&node.ok("POST /v1/reset", reset.clone()).await);
    let security = new.get("/v1/me/security").await;
    assert_eq!(
        (&security["totp"], &security["resets"][0]["kind"]),
        (&json!(false), &json!("rescue"))
    );
    node.fails("POST /v1/reset", reset, "reset_unknown").await;
    old.fails("GET /v1/me", Value::Null, "session_ended").await;
    let audit = new.get("/v1/admin/audit").await;
    let entry = &audit["items"][0];
    assert_eq!([&entry["act"], &entry["user"], &entry["by"]], ["rescue", "owner", ""]);
    cluster.kill_all(&[1, 2]);
    let token = link.rsplit('=').next().unwrap();
    assert!(!cluster.log(1).contains(token) && !cluster.log(2).contains(token));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_held_level_is_released_only_on_request() {
    let (mut cluster, _, cli) = cluster_at(1, FLOOR_LEVEL).await;
    cli.expect(0, &["cluster", "hold-level"]);
    cluster.kill(1);
    start(&mut cluster, &[1], NEWEST_LEVEL).await;
    assert_refused(rescue(&cluster, 1, &["owner"]), 2, "add --release-level");
    let link = rescue(&cluster, 1, &["owner", "--release-level"]).unwrap();
    let printed = cli.expect(0, &["reset-password", &link]);
    assert!(printed.contains("rescued with a link from a server"), "{printed}");
}
