//! A single node that runs on a release's data, and the steps that all releases share.

use std::{fs, path::Path};

use chat::limits::{LEVEL_12, NEWEST_LEVEL};
use engine::feature_level::FLOOR_LEVEL;
use serde_json::Value;
use tests::{
    api::text,
    cluster::{Cluster, PASSWORD, eventually},
    golden::Sessions,
    oidc_provider::OidcProvider,
    operator_cli::Cli,
    s3::S3,
    uploader::{Uploader, random_bytes},
};

use super::{Row, Source};
use crate::PROGRAMS;

/// The port of the single sign-on provider. Identities are bound to its address.
pub(super) const PROVIDER_PORT: u16 = 7420;
/// The port of the bucket, whose URL is sealed in the log.
const BUCKET_PORT: u16 = 7430;
/// The log's growth between checkpoints. A larger checkpoint would raise it, but no release has one.
const CHECKPOINT_BYTES: usize = 128 << 10;
/// File data counts only a quarter towards those bytes.
const FILLER_BYTES: usize = 5 * CHECKPOINT_BYTES;
/// Parts of the codes of the findings that doubt a node's data.
const ALARMS: [&str; 5] = ["checkpoint", "differs", "damaged", "forked", "lost"];

pub(super) struct Team {
    pub(super) row: &'static Row,
    pub(super) source: Source,
    pub(super) cluster: Cluster,
    pub(super) api: Sessions,
    /// `chatctl` with a session of the owner.
    pub(super) cli: Cli,
    pub(super) provider: Option<OidcProvider>,
    pub(super) bucket: Option<S3>,
}

impl Team {
    /// Starts the node, and checks the recorded data.
    pub(super) async fn start(row: &'static Row, cluster: Cluster, source: Source) -> Self {
        Self::start_with(row, cluster, source, row.held.contains(&source)).await
    }

    pub(super) async fn start_with(
        row: &'static Row,
        mut cluster: Cluster,
        source: Source,
        is_held: bool,
    ) -> Self {
        let mut provider = None;
        if row.has_provider {
            let started = OidcProvider::start_at(&row.release.address(PROVIDER_PORT)).await;
            if source == Source::Backup {
                cluster.configure(&started.config());
            }
            provider = Some(started);
        }
        let bucket = (row.has_bucket && source == Source::Directory).then(|| {
            row.release.fill_bucket(S3::start_at(&row.release.address(BUCKET_PORT), 1_000))
        });
        if is_held {
            fs::write(cluster.node_dir(1).join("data/HOLD_LEVEL"), "").unwrap();
        }
        cluster.spawn_all().await;
        let (api, cli) = log_in(row, &cluster).await;
        let mut team = Self { row, source, cluster, api, cli, provider, bucket };
        let has_absent_member = row.has_absent_member && source == Source::Directory;
        let level = match (has_absent_member, is_held) {
            (true, _) => *row.levels.end(),
            (false, true) => FLOOR_LEVEL,
            (false, false) => NEWEST_LEVEL,
        };
        team.await_level(level).await;
        (row.assert_data)(&mut team).await;
        assert_eq!(team.status().await["level"], level, "the level stays");
        team
    }

    /// Like [`Self::start`], with a backup of the unpacked cluster `original`.
    pub(super) async fn restore(row: &'static Row, original: &Cluster, backup: &Path) -> Self {
        Self::start(row, restored(row, original, backup), Source::Backup).await
    }

    /// Raises the level, and checks the recorded data after two restarts: one that replays the old log, and one from a
    /// checkpoint of this build.
    pub(super) async fn upgrade(&mut self) {
        if self.row.held.contains(&self.source) {
            self.assert_writes_at_floor().await;
            self.cli.expect(0, &["cluster", "release-level"]);
        }
        self.await_level(NEWEST_LEVEL).await;
        assert_ne!(self.undo_period().await, 0, "the rise gives every team an undo period");
        self.cluster.configure(&format!("[storage]\ncheckpoint_bytes = {CHECKPOINT_BYTES}"));
        self.restart().await;
        (self.row.assert_data)(self).await;

        // The second checkpoint replaces the last one of the release, and purges its log.
        self.take_checkpoint().await;
        self.take_checkpoint().await;
        self.assert_no_alarm().await;
        self.restart().await;
        self.log_in().await;
        (self.row.assert_data)(self).await;
    }

    /// Writes an upload that is never posted, and so changes no recorded response.
    pub(super) async fn assert_writes_at_floor(&self) {
        self.await_level(FLOOR_LEVEL).await;
        self.uploader("ann").send(&random_bytes("held", 10)).await;
        assert_eq!(self.status().await["level"], FLOOR_LEVEL, "the level stays");
    }

    /// Restarts the node. The sessions stay.
    pub(super) async fn restart(&mut self) {
        assert_eq!(self.cluster.terminate(1).await, Some(0));
        self.cluster.spawn_all().await;
        let tokens = std::mem::take(&mut self.api.tokens);
        self.api = Sessions::new(&self.cluster);
        self.api.tokens = tokens;
    }

    /// Replaces the sessions.
    pub(super) async fn log_in(&mut self) {
        (self.api, self.cli) = log_in(self.row, &self.cluster).await;
    }

    pub(super) fn uploader(&self, user: &str) -> Uploader {
        Uploader::new(&self.cluster, &[1], &self.api.tokens[user])
    }

    pub(super) async fn texts(&self, channel: &str) -> Vec<Value> {
        let page = self.api.get("ann", &format!("/v1/channels/{channel}/messages?after=0")).await;
        page["items"].as_array().unwrap().iter().map(|it| it["text"].clone()).collect()
    }

    /// The undo period in seconds.
    pub(super) async fn undo_period(&self) -> u64 {
        self.api.get("ann", "/v1/undo").await["undo_within"].as_u64().unwrap()
    }

    /// Compares the state with the hash in this line of `state.json`.
    pub(super) async fn assert_hash(&self, line: usize) {
        let state = self.row.release.json_lines("state.json").remove(line);
        let hash = self.api.get("ann", &format!("/v1/cluster/hash?index={}", state["index"])).await;
        assert_eq!(hash["hash"], state["hash"], "the same entries produce the same state");
    }

    /// Asserts that neither the status, nor `cluster verify`, nor the node's log reports a problem with the data.
    pub(super) async fn assert_no_alarm(&self) {
        let status = self.status().await;
        for finding in status["findings"].as_array().unwrap() {
            assert!(!ALARMS.iter().any(|it| text(&finding["code"]).contains(it)), "{finding}");
        }
        let node = &status["nodes"][0];
        assert!(
            node["checkpoint_failure"].is_null() && node["checkpoint_warning"].is_null(),
            "{node}"
        );
        self.cli.expect(0, &["cluster", "verify"]);
        self.assert_clean_log();
    }

    /// Asserts that the node logged no problem. Golden data ages, so from a week after it was written the node rightly
    /// warns about the time since it last ran. It also rightly warns if the temporary directory is not on a real disk.
    fn assert_clean_log(&self) {
        let log = self.cluster.log(1);
        let is_expected = |line: &str| {
            line.contains("WARN engine::monitor: the clock has jumped by more than")
            || line.contains("WARN replicated_log::threads::fsync_check")
            // The learner in the data of 0.6.0 never runs.
            || line.contains("cannot connect; trying on peer=4")
        };
        let mut lines = log.lines().filter(|line| !is_expected(line));
        assert!(!lines.any(|line| line.contains("WARN") || line.contains("ERROR")), "{log}");
    }

    /// Fills the log with an upload that is never posted, and so changes no recorded response.
    async fn take_checkpoint(&self) {
        let count = || self.cluster.log(1).matches("checkpoint index=").count();
        let before = count();
        self.uploader("ann").send(&random_bytes("filler", FILLER_BYTES)).await;
        eventually("a new checkpoint is installed", async || count() > before).await;
    }

    async fn status(&self) -> Value {
        self.api.get("ann", "/v1/cluster").await
    }

    pub(super) async fn await_level(&self, level: u16) {
        eventually("the feature level is reached", async || self.status().await["level"] == level)
            .await;
    }
}

pub(super) fn restored(row: &Row, original: &Cluster, backup: &Path) -> Cluster {
    // Nothing is sealed below this level.
    let key = (*row.levels.end() >= LEVEL_12).then(|| original.node_dir(1).join("seal.key"));
    Cluster::restore_unchanged(PROGRAMS, backup, key.as_deref())
}

pub(super) async fn log_in(row: &Row, cluster: &Cluster) -> (Sessions, Cli) {
    let mut api = Sessions::new(cluster);
    for &user in row.users {
        let client = cluster.client(&[1]);
        client.login(user, PASSWORD).await.unwrap();
        api.tokens.insert(user, client.token().unwrap());
    }
    (api, Cli::logged_in(cluster, "ann"))
}
