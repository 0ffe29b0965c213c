//! The checks of release 0.8.0, including its off-site backups.

use std::{
    fs,
    path::{Path, PathBuf},
    process::{Command, Stdio},
    time::Duration,
};

use chat::limits::{LEVEL_19, NEWEST_LEVEL};
use engine::{backup::contents::Contents, config::Config};
use serde_json::json;
use tempfile::TempDir;
use tests::{
    api::text,
    cluster::{Cluster, eventually},
    golden::Release,
    oidc_provider::{Health, OidcProvider},
    operator_cli::{Cli, stdout_of},
    s3::{CREDENTIALS, S3},
};
use tokio::time::sleep;

use super::{
    Source, Team, check_upgrade,
    commands::{self, Log},
    row,
    team::{PROVIDER_PORT, log_in},
};
use crate::PROGRAMS;

const RELEASE: Release = Release(8);

/// Every command of feature level 18, and the older parts that share a batch with one. The release sends a rename and
/// the setting only in batches.
pub(super) const COMMANDS: &[(&str, &str)] = &[
    ("Batch::Setting", "Name"),
    ("Batch::Team", "RenameUser SetRole"),
    ("Batch::Team::Set", "DeviceSnapshots"),
    ("Message", "UnreadInThread"),
    ("Offsite", "On Off Uploaded Damaged"),
    ("System", "NodeId DirectoryEntry"),
];

/// An off-site backup that was downloaded with the release's recovery key.
struct Download {
    point: PathBuf,
    config: PathBuf,
    _dir: TempDir,
}

impl Download {
    /// Fetches the backup with this number. Without `is_chosen`, the command must find that it is the newest.
    fn fetch(bucket: &S3, number: u64, is_chosen: bool) -> Self {
        let dir = tempfile::tempdir().unwrap();
        fs::write(dir.path().join("credentials"), CREDENTIALS).unwrap();
        let mut fetch = Command::new(PROGRAMS.node);
        fetch.args(["offsite", "fetch", &bucket.url("team"), "drill"]).current_dir(&dir);
        fetch.args(["--credentials-file", "credentials", "--key-file"]);
        fetch.arg(RELEASE.file("recovery.key"));
        stdout_of(fetch.args(is_chosen.then(|| format!("--point={number}"))));
        let [point, config] =
            ["point", "config"].map(|it| dir.path().join(format!("drill/{number}.{it}")));
        assert!(!Contents::of(&point).unwrap().is_lossy);
        Self { point, config, _dir: dir }
    }

    fn restore(&self) -> Cluster {
        Cluster::restore_unchanged(PROGRAMS, &self.point, Some(&self.config.join("seal.key")))
    }

    /// Starts a cluster from it, and returns the texts of `#general`.
    async fn texts(&self) -> Vec<String> {
        let mut cluster = self.restore();
        cluster.spawn_all().await;
        let cli = Cli::logged_in(&cluster, "ann");
        let lines =
            stdout_of(&mut cli.command(&["-o", "json", "read", "#general", "--after", "0"]));
        let messages = serde_json::Deserializer::from_str(&lines).into_iter::<serde_json::Value>();
        messages.filter_map(|it| it.unwrap()["text"].as_str().map(str::to_owned)).collect()
    }
}

/// Undoes the deletion that was pending while the undo period was 0, and adds a backup to the release's series.
pub(super) async fn undo_and_continue_series(team: &mut Team) {
    assert_eq!(team.undo_period().await, 7 * 86_400);
    let state = RELEASE.json_lines("state.json").remove(0);
    team.cli.expect(0, &["admin", "undo", text(&state["deletion"])]);
    team.api.post("bob", "/v1/messages", json!({"to": "@carl1", "text": "a former name"})).await;
    team.restart().await;
    assert_eq!(team.texts("pending").await, ["the plan of pending", "a reply", "an alert"]);
    // The release revoked the channel's webhook at the deletion, and nothing revives a revoked token.
    let hook = format!("POST /v1/hooks/{}", text(&state["hook"]));
    assert_eq!(team.cluster.api(1).send(&hook, json!({"text": "late"})).await.text(), "no_service");

    let Some(bucket) = &team.bucket else { return };
    team.api.post("ann", "/v1/messages", json!({"to": "#general", "text": "upgraded"})).await;
    let mut on = Command::new(PROGRAMS.node);
    on.args(["offsite", "on", "--dir"]).arg(team.cluster.node_dir(1)).stdin(Stdio::null());
    let report = stdout_of(&mut on);
    // A year after the release's last backup, the node takes one by itself.
    let number = report.split_once("Backup ").unwrap().1.split_once(' ').unwrap().0;
    let texts = Download::fetch(bucket, number.parse().unwrap(), false).texts().await;
    assert_eq!(texts[2..], ["in backup 1", "in backup 3", "upgraded"]);

    stdout_of(on.args(["--keep=2", "--replace-oldest"]));
    let is_released = |key: &String| (1..=3).any(|it| key.contains(&format!("/index/{it:010}-")));
    let is_rotated = async || !bucket.keys().iter().any(is_released);
    eventually("the release's backups are deleted", is_rotated).await;
}

#[test]
fn every_command_is_before_the_last_checkpoint_and_in_the_log_tail() {
    commands::assert_complete(row(8));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_newest_offsite_backup_restores_completely_and_continues() {
    let (bucket, original) = (RELEASE.fill_bucket(S3::start(5)), RELEASE.unpack(PROGRAMS));
    let download = Download::fetch(&bucket, 3, false);
    let config = Config::read(&download.config.join("node.toml")).unwrap();
    assert!(config.sso.is_some() && config.email.is_some());
    let read = |dir: &Path| fs::read(dir.join("seal.key")).unwrap();
    assert_eq!(read(&download.config), read(&original.node_dir(1)));
    check_upgrade(Team::start(row(8), download.restore(), Source::Backup).await).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_older_offsite_backups_restore_their_own_messages() {
    let bucket = RELEASE.fill_bucket(S3::start(5));
    let texts = ["the plan of general", "a reply", "in backup 1", "only in backup 2"];
    assert_eq!(Download::fetch(&bucket, 1, true).texts().await, texts[..3]);
    assert_eq!(Download::fetch(&bucket, 2, true).texts().await, texts);
}

/// A restored cluster passes every level again.
#[tokio::test(flavor = "multi_thread")]
async fn a_restore_keeps_what_the_owner_has_chosen_since_the_upgrade() {
    let original = RELEASE.unpack(PROGRAMS);
    let team = Team::restore(row(8), &original, &RELEASE.file("team.backup")).await;
    assert_eq!(team.undo_period().await, 0);
    team.cli.expect(0, &["admin", "settings", "--undo-within", "1s"]);
    team.cli.expect(0, &["cluster", "release-level"]);
    team.await_level(NEWEST_LEVEL).await;
    assert_eq!(team.undo_period().await, 1, "the rise replaces only 0");
    team.api.request("ann", "PATCH /v1/admin/settings", json!({"undo_within": 0})).await;
    eventually("the period is lowered", async || team.undo_period().await == 0).await;
    team.api.post("ann", "/v1/admin/invites", json!({"channels": ["board1", "converted1"]})).await;
    let invites = team.api.get("ann", "/v1/admin/invites").await;
    assert_eq!(invites["items"][0]["channels"].as_array().unwrap().len(), 2);

    let backup = original.dir().join("upgraded.backup");
    team.cli.expect(0, &["backup", backup.to_str().unwrap()]);
    let key = original.node_dir(1).join("seal.key");
    let mut cluster = Cluster::restore_unchanged(PROGRAMS, &backup, Some(&key));
    cluster.spawn_all().await;
    let (api, _) = log_in(row(8), &cluster).await;
    eventually("the level is reached", async || {
        api.get("ann", "/v1/cluster").await["level"] == NEWEST_LEVEL
    })
    .await;
    assert_eq!(api.get("ann", "/v1/undo").await["undo_within"], 0);
    assert_eq!(api.get("ann", "/v1/admin/invites").await, invites);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_refresh_tokens_are_bound_to_the_issuer_at_the_rise() {
    let _lock = RELEASE.lock_address().await;
    let (old, new) = (
        OidcProvider::start_at(&RELEASE.address(PROVIDER_PORT)).await,
        OidcProvider::start().await,
    );
    // It has not issued those tokens, and so would refuse them.
    old.set_health(Health::Down);
    let cluster = RELEASE.unpack(PROGRAMS);
    let file = cluster.node_dir(1).join("node.toml");
    let plain = fs::read_to_string(&file).unwrap();
    let choose = |provider: &OidcProvider| {
        fs::write(&file, format!("{plain}\n{}recheck = '1h'\n", provider.config())).unwrap();
    };
    let counts = async |team: &Team| {
        let status = team.api.get("ann", "/v1/admin/sso").await;
        ["checked", "unchecked", "refused"].map(|key| status[key].as_u64().unwrap())
    };
    choose(&old);
    let mut team = Team::start(row(8), cluster, Source::Directory).await;
    team.cli.expect(0, &["cluster", "release-level"]);
    team.await_level(NEWEST_LEVEL).await;
    // The leader checks for unbound tokens once a second, and only its log shows the result.
    eventually("the tokens are bound", async || {
        sleep(Duration::from_secs(2)).await;
        team.cluster.terminate(1).await;
        let names = Log::read(&team.cluster, LEVEL_19).names(..);
        team.cluster.spawn_all().await;
        names.contains("System::BindOldTokens")
    })
    .await;

    for (provider, expected) in [(&new, [0, 3, 0]), (&old, [3, 0, 0])] {
        choose(provider);
        team.restart().await;
        assert_eq!(counts(&team).await, expected);
    }
    assert!(!new.stand_in().requests.iter().any(|path| path == "/token"));
}
