//! The parts of earlier releases' golden data that expire: sessions, links, unsent uploads, messages and undo periods.

use std::{
    collections::BTreeSet,
    fs,
    process::Command,
    time::{Duration, Instant},
};

use chat::limits::NEWEST_LEVEL;
use serde_json::{Value, json};
use tests::{
    api::text,
    cluster::{Cluster, PASSWORD, eventually},
    golden::{Release, Sessions},
    operator_cli::Cli,
};
use tokio::time::sleep;

use crate::{PROGRAMS, clock_team::RETENTION_RUNS};

/// Unpacks the cluster with its clock set back to the day on which the data was written. Returns it with `state.json`.
fn unpack_on_that_day(release: Release) -> (Cluster, Value) {
    let archive = release.file("team.tar.gz");
    let mut cluster = release.unpack(PROGRAMS);
    // The renewed certificate is not yet valid on that day, so restore the original. The test's real clock may
    // reject that one as expired, so use plain HTTP.
    let mut tar = Command::new("tar");
    tar.arg("-xzf").arg(&archive).arg("-C").arg(cluster.dir().parent().unwrap());
    assert!(tar.arg("team/node-1/node.pem").status().unwrap().success());
    cluster.serve_plaintext();
    let state = release.json_lines("state.json").remove(0);
    let offset_s = state["time"].as_i64().unwrap() + 60 - jiff::Timestamp::now().as_second();
    cluster.set_clocks(&format!("{offset_s:+}"));
    (cluster, state)
}

async fn start_on_that_day(release: Release) -> (Cluster, Value) {
    let (mut cluster, state) = unpack_on_that_day(release);
    cluster.spawn_all().await;
    (cluster, state)
}

/// Checks the recorded responses under a hold of the feature level, because its rise changes some, and then releases it.
async fn upgrade_on_that_day(release: Release) -> (Cluster, Sessions) {
    let (mut cluster, state) = unpack_on_that_day(release);
    fs::write(cluster.node_dir(1).join("data/HOLD_LEVEL"), "").unwrap();
    cluster.spawn_all().await;
    let api = resume_sessions(&cluster, &state);
    api.assert_responses(release, "expiring.jsonl").await;
    Cli::logged_in(&cluster, "ann").expect(0, &["cluster", "release-level"]);
    eventually("the level rises", async || {
        api.get("ann", "/v1/cluster").await["level"] == NEWEST_LEVEL
    })
    .await;
    (cluster, api)
}

/// Registers a user with an invite's token, and returns the names of their conversations.
async fn register(api: &mut Sessions, user: &'static str, invite: &str) -> Vec<String> {
    let body = json!({"name": user, "password": PASSWORD, "invite": invite});
    let session = api.post("", "/v1/register", body).await;
    api.tokens.insert(user, text(&session["token"]).to_owned());
    let page = api.get(user, "/v1/conversations").await;
    let joined = page["items"].as_array().unwrap().iter();
    let joined = BTreeSet::from_iter(joined.map(|it| text(&it["conversation"]).to_owned()));
    joined.into_iter().collect()
}

/// Asserts that the invite of each round still works, and opens only its public channel.
async fn assert_invites_open_no_private_channel(api: &mut Sessions, release: Release) {
    let rounds = release.json_lines("credentials.jsonl");
    for (user, round) in ["new1", "new2", "new3"].into_iter().zip(rounds) {
        assert_eq!(register(api, user, text(&round["invite"])).await, ["#general"]);
    }
}

fn resume_sessions(cluster: &Cluster, state: &Value) -> Sessions {
    let mut api = Sessions::new(cluster);
    api.tokens =
        ["ann", "bob"].map(|user| (user, text(&state["sessions"][user]).to_owned())).into();
    api
}

#[tokio::test(flavor = "multi_thread")]
async fn sessions_links_and_uploads_of_0_2_survive_the_upgrade() {
    let release = Release(2);
    let _lock = release.lock_address().await;
    let (cluster, state) = start_on_that_day(release).await;
    let mut api = Sessions::new(&cluster);
    for user in ["ann", "bob"] {
        let file = cluster.dir().join(format!("state/holdfast/{user}.json"));
        let session: Value = serde_json::from_slice(&fs::read(file).unwrap()).unwrap();
        api.tokens.insert(user, text(&session["token"]).to_owned());
    }
    api.assert_responses(release, "expiring.jsonl").await;

    let token = |link: &str| text(&state[link]).rsplit('=').next().unwrap().to_owned();
    let joined = register(&mut api, "fritz", &token("invite")).await;
    assert_eq!(joined, ["#general", "#project1", "#project2"]);

    api.post("", "/v1/reset", json!({"token": token("reset"), "new_password": "a new password"}))
        .await;
    api.post("", "/v1/login", json!({"name": "dora2", "password": "a new password"})).await;

    let body = json!({"to": "@ann", "text": "", "files": [state["unsent"]]});
    assert_eq!(api.post("bob", "/v1/messages", body).await["files"][0]["name"], "unsent.gif");
}

#[tokio::test(flavor = "multi_thread")]
async fn sessions_push_devices_and_claim_links_of_0_3_survive_the_upgrade() {
    let release = Release(3);
    let _lock = release.lock_address().await;
    let (cluster, state) = start_on_that_day(release).await;
    let api = resume_sessions(&cluster, &state);
    api.assert_responses(release, "expiring.jsonl").await;
    for round in release.json_lines("credentials.jsonl") {
        api.post("", "/v1/reset", json!({"token": round["claim"], "new_password": PASSWORD})).await;
        api.post("", "/v1/login", json!({"name": round["imported"], "password": PASSWORD})).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn guests_reminders_and_mailed_links_of_0_5_survive_the_upgrade() {
    let release = Release(5);
    let _lock = release.lock_address().await;
    let (cluster, state) = start_on_that_day(release).await;
    let mut api = resume_sessions(&cluster, &state);
    api.assert_responses(release, "expiring.jsonl").await;
    for (number, round) in release.json_lines("credentials.jsonl").iter().enumerate() {
        let password = "a new password";
        for (link, user) in [("claim", "imported"), ("reset", "user")] {
            api.post("", "/v1/reset", json!({"token": round[link], "new_password": password}))
                .await;
            api.post("", "/v1/login", json!({"name": round[user], "password": password})).await;
        }
        let body = json!({"name": format!("new{number}"), "password": password, "invite": round["invite"]});
        let session = api.post("", "/v1/register", body).await;
        api.tokens.insert("guest", text(&session["token"]).to_owned());
        assert_eq!(api.get("guest", "/v1/me").await["role"], "guest");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn undo_periods_and_mail_failures_of_0_6_survive_the_upgrade() {
    let release = Release(6);
    let _lock = release.lock_address().await;
    let (cluster, state) = start_on_that_day(release).await;
    resume_sessions(&cluster, &state).assert_responses(release, "expiring.jsonl").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn undo_periods_and_guests_of_0_7_survive_and_its_invites_lose_the_converted_channels() {
    let release = Release(7);
    let _lock = release.lock_address().await;
    let (_cluster, mut api) = upgrade_on_that_day(release).await;
    let pending = api.get("ann", "/v1/undo").await;
    assert_eq!((count_undoable(&api).await, &pending["undo_within"]), (5, &json!(90 * 86_400)));
    assert_invites_open_no_private_channel(&mut api, release).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_upgrade_from_0_8_revokes_the_links_that_open_too_much_and_keeps_the_others() {
    let release = Release(8);
    let _lock = release.lock_address().await;
    let (cluster, mut api) = upgrade_on_that_day(release).await;
    // A person was removed from the private channel that each invite named.
    assert_invites_open_no_private_channel(&mut api, release).await;
    for round in release.json_lines("credentials.jsonl") {
        let body = |link: &str| json!({"token": round[link], "new_password": "a new password"});
        cluster.api(1).fails("POST /v1/reset", body("admins_reset"), "reset_unknown").await;
        api.post("", "/v1/reset", body("owners_reset")).await;
    }
}

async fn count_messages(api: &Sessions, channel: &str) -> usize {
    let page = api.get("ann", &format!("/v1/channels/{channel}/messages?after=0")).await;
    page["items"].as_array().unwrap().iter().filter(|it| it["text"].is_string()).count()
}

async fn count_undoable(api: &Sessions) -> usize {
    api.get("ann", "/v1/undo").await["items"].as_array().unwrap().len()
}

/// Confirms the date. `#daily` loses its two overdue messages, and keeps the one from the uncertain period.
async fn confirm_time_of_0_6(cli: &Cli, api: &Sessions) {
    assert_eq!(count_messages(api, "daily").await, 3);
    cli.expect(0, &["cluster", "confirm-time", "--yes"]);
    eventually("retention catches up", async || count_messages(api, "daily").await <= 1).await;
    sleep(RETENTION_RUNS).await;
    assert_eq!(count_messages(api, "daily").await, 1);
}

/// Starts the data of 0.6.0, whose learner keeps it at level 16.
async fn start_0_6() -> (Cluster, Cli, Sessions) {
    let (cluster, state) = start_on_that_day(Release(6)).await;
    let (cli, api) = (Cli::logged_in(&cluster, "ann"), resume_sessions(&cluster, &state));
    (cluster, cli, api)
}

#[tokio::test(flavor = "multi_thread")]
async fn overdue_content_of_0_6_waits_for_a_period_or_a_confirmation_and_undo_begins_again() {
    /// The retention of `#brief`.
    const PERIOD: Duration = Duration::from_secs(15);
    let _lock = Release(6).lock_address().await;
    let (_cluster, cli, api) = start_0_6().await;
    let upgraded = Instant::now();
    cli.expect(0, &["cluster", "remove", "4", "--yes"]);
    eventually("#brief expires", async || count_messages(&api, "brief").await < 2).await;
    assert!(upgraded.elapsed() >= PERIOD);
    let doctor = cli.run(&["doctor"]).1;
    assert!(doctor.contains("no date is confirmed"), "{doctor}");
    confirm_time_of_0_6(&cli, &api).await;
    // The length of the overdue undo period was not stored, so it begins again with the current 90 days.
    assert_eq!(count_undoable(&api).await, 3);
}
