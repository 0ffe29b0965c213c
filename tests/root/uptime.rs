//! Periods count the cluster's uptime: no wrong clock shortens them, and no downtime pauses them.

use std::time::{Duration, Instant};

use serde_json::Value;
use tests::{
    cluster::{PASSWORD, eventually},
    operator_cli::{send, status_where},
};
use tokio::time::sleep;

use crate::clock_team::{RETENTION_RUNS, Team, days_ahead, has_gap, nodes};

/// A running node accepts a step of its clock after this time.
const STEP_ACCEPTED: Duration = Duration::from_secs(30);

/// Steps the clocks of the running nodes, as a time service does.
async fn step_to(team: &Team, day: i64) {
    team.cluster.set_clocks(&format!("+{day}d"));
    sleep(STEP_ACCEPTED).await;
    team.await_day(day).await;
}

/// Steps the clock of a running single node by so much that it has a gap.
async fn step_into_gap(team: &Team, day: i64) {
    team.cluster.set_clocks(&format!("+{day}d"));
    sleep(STEP_ACCEPTED).await;
    status_where(&team.owner, "the node has a gap", has_gap).await;
}

/// Restarts a single node on a day that opens a clock gap. It then seems to run for 25 hours, which ends the gap.
async fn outlast_the_gap(team: &mut Team, day: u64) {
    team.cluster.fake_monotonic_clocks();
    team.restart_all(&format!("+{day}d")).await;
    status_where(&team.owner, "the node has a gap", has_gap).await;
    team.cluster.set_clocks(&format!("+{}h", 24 * day + 25));
    eventually("the node trusts its clock", async || {
        // A session from before the gap may have expired by the new date.
        team.owner.login("owner", PASSWORD).await.is_ok()
            && team.owner.cluster().await.is_ok_and(|status| !has_gap(&status))
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn confirming_a_clock_that_was_just_corrected_deletes_nothing() {
    let mut team = Team::start(nodes(1, "+0"), "90d", "7d").await;
    team.restart_all("+300d").await;
    team.add_content("meanwhile").await;
    team.cluster.set_clocks("+0");
    assert!(team.cli.run(&["doctor"]).1.contains("confirm-time"));
    team.confirm_time();
    team.add_content("after").await;
    team.assert_keeps(&["before", "meanwhile", "after"], 3).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_fast_clock_that_has_lasted_for_a_day_deletes_nothing() {
    let mut team = Team::start(nodes(1, "+0"), "90d", "7d").await;
    outlast_the_gap(&mut team, 300).await;
    team.assert_keeps(&["before"], 1).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_step_of_all_running_clocks_deletes_nothing() {
    let team = Team::start(nodes(3, "+0"), "90d", "7d").await;
    step_to(&team, 120).await;
    team.assert_keeps(&["before"], 1).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restart_with_only_fast_clocks_deletes_nothing() {
    for count in [1, 3] {
        let mut team = Team::start(nodes(count, "+0"), "2d", "2d").await;
        team.restart_all("+3d").await;
        team.await_day(3).await;
        team.assert_keeps(&["before"], 1).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_host_without_a_hardware_clock_keeps_what_was_sent_before_its_time_was_set() {
    let mut team = Team::start(nodes(1, "+0"), "7d", "7d").await;
    // After ten days without power, the clock continues from the shutdown.
    team.restart_all("+0").await;
    team.add_content("misdated").await;
    step_into_gap(&team, 10).await;
    outlast_the_gap(&mut team, 10).await;
    team.assert_keeps(&["misdated"], 2).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn confirming_the_correction_of_a_slow_clock_ends_no_undo_period() {
    // On day 30, the host boots with the date of day 0. It last ran on either day.
    for last_run in ["+0", "+30d"] {
        let mut team = Team::start(nodes(1, last_run), "90d", "7d").await;
        team.restart_all("+0").await;
        team.add_content("misdated").await;
        if last_run == "+0" {
            step_into_gap(&team, 30).await;
        } else {
            team.cluster.set_clocks("+30d");
        }
        team.confirm_time();
        team.await_day(30).await;
        team.assert_keeps(&["before", "misdated"], 2).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn short_daily_runs_after_two_weeks_of_downtime_add_up() {
    let mut team = Team::start(nodes(1, "+0"), "10s", "10s").await;
    let sent = Instant::now();
    team.add_content("last").await;
    for day in 14..28 {
        team.restart(1, &format!("+{day}d")).await;
        sleep(RETENTION_RUNS).await;
        let left = (team.has("last").await, team.undoable().await > 0);
        assert!(left == (true, true) || sent.elapsed() >= Duration::from_secs(10), "day {day}");
        if left == (false, false) {
            return;
        }
    }
    panic!("the periods have not ended after four times their length");
}

#[tokio::test(flavor = "multi_thread")]
async fn periods_go_on_after_the_last_node_has_rebooted() {
    let mut team = Team::start(nodes(3, "+0"), "10s", "10s").await;
    team.leave_node_3_alone().await;
    let sent = Instant::now();
    team.add_content("last").await;
    team.restart(3, "+120").await;
    team.await_expiry("last").await;
    assert!(sent.elapsed() >= Duration::from_secs(10));
    team.assert_keeps(&[], 0).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn suspends_neither_pause_retention_nor_count_in_full() {
    let cluster = nodes(1, "+0");
    cluster.fake_monotonic_clocks();
    let team = Team::start(cluster, "40s", "1d").await;
    // The boot-time clock is out of libfaketime's reach, so the node takes a while to accept the date.
    step_to(&team, 2).await;
    let sent = Instant::now();
    send(&team.owner, "between suspends").await;
    for seconds in [15, 30, 45, 60] {
        team.cluster.set_clocks(&format!("+{}", 2 * 86_400 + seconds));
        sleep(RETENTION_RUNS).await;
    }
    team.await_expiry("between suspends").await;
    // Each suspend may count as one poll of 5 s.
    assert!(sent.elapsed() >= Duration::from_secs(40 - 4 * 5), "{:?}", sent.elapsed());
    assert_eq!(team.undoable().await, 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn messages_tokens_and_invites_that_are_dated_ahead_end_after_their_periods() {
    let mut team = Team::start(nodes(1, "+0"), "90d", "7d").await;
    team.cli.expect(0, &["admin", "settings", "--registration", "invite"]);
    team.restart_all("+6d").await;
    team.restart_all("+0").await;
    assert_eq!(days_ahead(&send(&team.owner, "dated ahead").await), 6);
    assert!(team.owner.cluster().await.unwrap().more.contains_key("times_stand"));

    // No invite can be shorter.
    let (lifetime, created) = (Duration::from_secs(60), Instant::now());
    let [invite, token] = ["admin invite --uses 2", "token create --label brief"].map(|command| {
        let line = format!("-o json {command} --expires {}s", lifetime.as_secs());
        let printed = team.cli.expect(0, &Vec::from_iter(line.split(' ')));
        let made: Value = serde_json::from_str(printed.lines().next().unwrap()).unwrap();
        made["token"].as_str().unwrap().to_owned()
    });
    let (script, newcomer) =
        (team.cluster.client_with(&[1], Some(token)), team.cluster.client(&[1]));
    team.assert_keeps(&["before", "dated ahead"], 1).await;
    newcomer.register("nia", PASSWORD, Some(&invite)).await.unwrap();
    sleep((lifetime - RETENTION_RUNS).saturating_sub(created.elapsed())).await;
    eventually("the token ends", async || script.me().await.is_err()).await;
    assert!(created.elapsed() >= lifetime);
    let refusal = newcomer.register("late", PASSWORD, Some(&invite)).await.unwrap_err();
    assert_eq!(refusal.code(), "invite_unknown");
}
