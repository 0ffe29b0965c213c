//! The golden data of every release (`tests/golden/vN-node`): its data directory, backups and configuration files open
//! whole, raise no alarm, and the cluster continues from them.
//!
//! A release has a row in [`RELEASES`], a line in `common_tests!`, and a module with its own checks.

mod commands;
mod encodings;
mod team;
mod v1;
mod v2;
mod v3;
mod v4;
mod v5;
mod v6;
mod v7;
mod v8;

use std::{fs, ops::RangeInclusive};

use engine::{backup::contents::Contents, config::Config};
use futures_util::future::LocalBoxFuture;
use tests::golden::Release;

use self::{commands::Log, team::Team};
use crate::PROGRAMS;

/// One of a release's own checks.
type Check = fn(&mut Team) -> LocalBoxFuture<'_, ()>;

/// The parameters of the common steps for one release.
struct Row {
    release: Release,
    /// The feature levels that it added.
    levels: RangeInclusive<u16>,
    /// The commands of those levels in its log, as a prefix and space-separated variants.
    commands: &'static [(&'static str, &'static str)],
    /// The minimum number of cluster configurations in its log.
    configs_min: usize,
    /// Its configuration files, in addition to the one that the node starts with.
    config_files: &'static [&'static str],
    /// The users who log in with the usual password.
    users: &'static [&'static str],
    /// Whether its identities need the single sign-on provider.
    has_provider: bool,
    /// Whether its data directory uploads off-site backups.
    has_bucket: bool,
    has_restore_point: bool,
    /// Whether its data directory has a member that never runs, and keeps the level down until `after_opening`.
    has_absent_member: bool,
    /// The sources that start under a hold of the feature level. With the others, the level must rise by itself.
    held: &'static [Source],
    /// Compares the team with the recorded data. It runs at every stage, and changes nothing.
    assert_data: Check,
    /// Runs after the first start.
    after_opening: Check,
    /// Runs last, at the newest level, and may change the data.
    after_upgrade: Check,
}

/// The origin of a cluster's data.
#[derive(Clone, Copy, Eq, PartialEq)]
enum Source {
    Directory,
    /// A full backup, a restore point, or `node recover`.
    Backup,
}

/// The values that most rows have.
const USUAL: Row = Row {
    release: Release(0),
    levels: 0..=0,
    commands: &[],
    configs_min: 0,
    config_files: &["example.toml", "node-1/full.toml"],
    users: &["ann", "bob"],
    has_provider: false,
    has_bucket: false,
    has_restore_point: true,
    has_absent_member: false,
    held: &[Source::Directory, Source::Backup],
    assert_data: |team| Box::pin(team.api.assert_all_data(team.row.release)),
    after_opening: |_| Box::pin(async {}),
    after_upgrade: |_| Box::pin(async {}),
};

static RELEASES: [Row; 8] = [
    Row {
        release: Release(1),
        levels: 1..=1,
        commands: v1::COMMANDS,
        configs_min: 2,
        config_files: &[],
        users: &["ann"],
        has_restore_point: false,
        held: &[],
        assert_data: |team| Box::pin(async { v1::assert_data(team) }),
        after_upgrade: |team| Box::pin(v1::write_and_restart(team)),
        ..USUAL
    },
    Row {
        release: Release(2),
        levels: 2..=6,
        commands: v2::COMMANDS,
        configs_min: 11,
        config_files: &["configs/example.toml", "configs/public.toml"],
        has_restore_point: false,
        held: &[],
        after_opening: |team| Box::pin(async { v2::use_old_cli_config(team) }),
        after_upgrade: |team| Box::pin(v2::write_and_restart(team)),
        ..USUAL
    },
    Row {
        release: Release(3),
        levels: 7..=13,
        commands: v3::COMMANDS,
        config_files: &["example.toml"],
        has_provider: true,
        has_restore_point: false,
        held: &[],
        after_opening: |team| Box::pin(v3::use_tokens_and_certificate(team)),
        after_upgrade: |team| Box::pin(v3::use_credentials_and_restart(team)),
        ..USUAL
    },
    Row {
        release: Release(4),
        levels: 14..=14,
        commands: v4::COMMANDS,
        config_files: &["example.toml"],
        has_restore_point: false,
        held: &[Source::Directory],
        assert_data: |team| Box::pin(v4::assert_data(team)),
        after_upgrade: |team| Box::pin(v4::mention_group_and_restart(team)),
        ..USUAL
    },
    Row {
        release: Release(5),
        levels: 15..=15,
        commands: v5::COMMANDS,
        after_upgrade: |team| Box::pin(v5::undo_and_use_credentials(team)),
        ..USUAL
    },
    Row {
        release: Release(6),
        levels: 16..=16,
        commands: v6::COMMANDS,
        has_absent_member: true,
        after_opening: |team| Box::pin(v6::remove_learner(team)),
        after_upgrade: |team| Box::pin(v6::read_blocks_and_undo(team)),
        ..USUAL
    },
    Row {
        release: Release(7),
        levels: 17..=17,
        commands: v7::COMMANDS,
        configs_min: 7,
        after_upgrade: |team| Box::pin(v7::reopen_dms_and_undo(team)),
        ..USUAL
    },
    Row {
        release: Release(8),
        levels: 18..=18,
        commands: v8::COMMANDS,
        configs_min: 4,
        has_bucket: true,
        after_upgrade: |team| Box::pin(v8::undo_and_continue_series(team)),
        ..USUAL
    },
];

/// Defines the common tests for each release, so that they run in parallel and a failure names its release.
macro_rules! common_tests {
    ($($name:ident: $number:literal,)*) => {
        const _: () = assert!([$($number),*].len() == RELEASES.len(), "every row has its tests");
        $(mod $name {
            #[tokio::test(flavor = "multi_thread")]
            async fn the_data_directory_opens_intact_and_continues() {
                super::check_directory(super::row($number)).await;
            }

            #[tokio::test(flavor = "multi_thread")]
            async fn the_backups_restore_completely_and_continue() {
                super::check_backups(super::row($number)).await;
            }
        })*
    };
}

common_tests! {
    release_0_1: 1,
    release_0_2: 2,
    release_0_3: 3,
    release_0_4: 4,
    release_0_5: 5,
    release_0_6: 6,
    release_0_7: 7,
    release_0_8: 8,
}

fn row(number: u8) -> &'static Row {
    RELEASES.iter().find(|row| row.release.0 == number).unwrap()
}

async fn check_directory(row: &'static Row) {
    let _lock = row.release.lock_address().await;
    let cluster = row.release.unpack(PROGRAMS);
    let log = Log::read(&cluster, *row.levels.start());
    assert_eq!(log.names(..), commands::expand(row.commands));
    assert!(log.configs >= row.configs_min, "members have come and gone");
    for file in row.config_files {
        Config::read(&cluster.dir().join(file)).unwrap();
    }
    let team = Team::start(row, cluster, Source::Directory).await;
    team.assert_hash(0).await;
    check_upgrade(team).await;
}

async fn check_backups(row: &'static Row) {
    // The provider listens on the release's address.
    let _lock = if row.has_provider { Some(row.release.lock_address().await) } else { None };
    let original = row.release.unpack(PROGRAMS);
    let mut backups = vec![row.release.file("team.backup")];
    assert_eq!(Contents::of(&backups[0]).unwrap().level, *row.levels.end());
    if row.has_restore_point {
        let files = fs::read_dir(original.dir().join("backups")).unwrap();
        let mut paths = files.map(|it| it.unwrap().path());
        backups.push(paths.find(|path| path.extension().is_some_and(|it| it == "point")).unwrap());
    }
    for backup in backups {
        check_upgrade(Team::restore(row, &original, &backup).await).await;
    }
}

/// The other tests of these releases let the level rise by itself.
#[tokio::test(flavor = "multi_thread")]
async fn under_a_hold_the_oldest_data_rises_to_the_floor_and_takes_writes() {
    for row in RELEASES.iter().filter(|row| !row.held.contains(&Source::Backup)) {
        let _lock = row.release.lock_address().await;
        let original = row.release.unpack(PROGRAMS);
        let restored = team::restored(row, &original, &row.release.file("team.backup"));
        Team::start_with(row, restored, Source::Backup, true).await.assert_writes_at_floor().await;
        if row.held.is_empty() {
            Team::start_with(row, original, Source::Directory, true)
                .await
                .assert_writes_at_floor()
                .await;
        }
    }
}

async fn check_upgrade(mut team: Team) {
    (team.row.after_opening)(&mut team).await;
    team.upgrade().await;
    (team.row.after_upgrade)(&mut team).await;
    team.assert_no_alarm().await;
}
