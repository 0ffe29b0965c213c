//! Downtime counts for retention only after `confirm-time`, or within `timing.trusted_downtime`.

use std::{
    io::{Read as _, Write as _},
    time::Duration,
};

use jiff::{Timestamp, tz::TimeZone};
use tests::{
    cluster::Cluster,
    operator_cli::{send, status_where},
};

use crate::{
    PROGRAMS,
    clock_team::{Team, nodes},
};

/// Runs `confirm-time` on a terminal and types the answer. Returns its success and its output.
fn confirm_on_terminal(team: &Team, flags: &[&str], answer: &str) -> (bool, String) {
    let plain = team.cli.command(&["cluster", "confirm-time"]);
    let (mut terminal, device) = pty_process::blocking::open().unwrap();
    writeln!(terminal, "{answer}").unwrap();
    let mut child = pty_process::blocking::Command::new(plain.get_program())
        .args(plain.get_args())
        .args(flags)
        .env_clear()
        .envs(plain.get_envs().filter_map(|(name, value)| Some((name, value?))))
        .spawn(device)
        .unwrap();
    let mut printed = String::new();
    // Linux ends the output of a closed terminal with an error.
    drop(terminal.read_to_string(&mut printed));
    (child.wait().unwrap().success(), printed)
}

/// Runs `confirm-time --date` in a zone where it is about noon, with the date that is `days` ahead there.
fn confirm_day(team: &Team, days: u64) -> Option<i32> {
    let now = Timestamp::now();
    let zone = format!("NOON{}", now.to_zoned_datetime(TimeZone::UTC).hour() - 12);
    let then =
        (now + Duration::from_hours(24 * days)).to_zoned_datetime(TimeZone::posix(&zone).unwrap());
    let mut command =
        team.cli.command(&["cluster", "confirm-time", "--date", &then.date().to_string()]);
    command.env("TZ", zone).output().unwrap().status.code()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_fast_clock_deletes_nothing_unless_the_owner_names_its_date() {
    let mut team = Team::start(nodes(3, "+0"), "30d", "7d").await;
    team.leave_node_3_alone().await;
    team.restart(3, "+300d").await;
    let status = team.cli.run(&["cluster", "status"]).1;
    assert!(status.contains(", but the clock of node 3 shows "), "{status}");

    let refusal = team.cli.expect(2, &["cluster", "confirm-time"]);
    assert!(refusal.contains("messages: 1;") && refusal.contains("--date DATE"), "{refusal}");
    assert_eq!(confirm_day(&team, 0), Some(2));
    team.assert_keeps(&["before"], 1).await;

    assert_eq!(confirm_day(&team, 300), Some(0));
    team.sign_in().await;
    team.await_expiry("before").await;
    assert!(!team.cli.run(&["cluster", "status"]).1.contains("but the clock"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_single_node_deletes_nothing_after_a_jump_without_a_flag() {
    let mut team = Team::start(nodes(1, "+0"), "30d", "7d").await;
    team.restart(1, "+300d").await;
    team.sign_in().await;
    assert!(team.cli.expect(2, &["cluster", "confirm-time"]).contains("--date DATE"));
    team.assert_keeps(&["before"], 1).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_part_time_host_counts_only_the_downtime_that_it_trusts() {
    let cluster = nodes(1, "+0");
    cluster.configure("[timing]\ntrusted_downtime = '4d'");
    let mut team = Team::start(cluster, "4d", "2d").await;
    team.restart(1, "+3d").await;
    send(&team.owner, "day 3").await;
    team.assert_keeps(&["before"], 1).await;
    team.restart(1, "+6d").await;
    team.await_expiry("before").await;
    team.restart(1, "+11d").await;
    team.assert_keeps(&["day 3"], 1).await;

    team.confirm_time();
    team.await_expiry("day 3").await;
    send(&team.owner, "day 11").await;
    for clock in ["+14d", "+17d"] {
        team.restart(1, clock).await;
        team.assert_keeps(&[], 1).await;
        assert_eq!(team.has("day 11").await, clock == "+14d");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_overdue_messages_of_a_restored_backup_wait_for_an_owner() {
    let old = Team::start(nodes(1, "+0"), "2d", "2d").await;
    let backup = old.cluster.dir().join("backup");
    old.cli.expect(0, &["backup", backup.to_str().unwrap()]);
    let mut cluster = Cluster::restore(PROGRAMS, 1, &backup);
    cluster.set_clocks("+5d");
    cluster.spawn_all().await;
    let team = Team::of(cluster).await;
    send(&team.owner, "after").await;
    let is_overdue =
        |status: &holdfast_client::ClusterStatus| status.more.contains_key("expiry_delay_s");
    let status = status_where(&team.owner, "the delay is reported", is_overdue).await;
    let hours = status.more["expiry_delay_s"].as_u64().unwrap() / 3_600;
    assert!((68..=72).contains(&hours), "three days, less the normal delay: {hours} h");
    assert!(team.cli.run(&["doctor"]).1.contains("confirm-time"));

    let (has_confirmed, printed) = confirm_on_terminal(&team, &[], "no");
    assert!(!has_confirmed && printed.contains("messages: 1;"), "{printed}");
    team.assert_keeps(&["before"], 1).await;
    assert!(confirm_on_terminal(&team, &[], "yes").0);
    team.await_expiry("before").await;
    assert!(confirm_on_terminal(&team, &["--yes"], "no").0);
    team.assert_keeps(&["after"], 1).await;
    status_where(&team.owner, "retention has caught up", |status| !is_overdue(status)).await;
}
