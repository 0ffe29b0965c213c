//! Browser scenarios for the outbox, touch screens, and what a team uses in its first week.

use serde_json::Value;
use tests::{browser::run_scenario, cluster::Cluster};

use crate::PROGRAMS;

#[tokio::test(flavor = "multi_thread")]
async fn unsent_messages_survive_a_browser_restart() {
    run_scenario(&mut Cluster::start(PROGRAMS, 1).await, "outbox", Value::Null).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn every_message_arrives_once_and_in_order_through_random_faults() {
    run_scenario(&mut Cluster::start(PROGRAMS, 3).await, "outbox_chaos", Value::Null).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn people_see_who_reads_along() {
    run_scenario(&mut Cluster::start(PROGRAMS, 1).await, "readers", Value::Null).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_team_gets_through_its_first_week() {
    run_scenario(&mut Cluster::start(PROGRAMS, 3).await, "first_week", Value::Null).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn touch_screens_work_at_every_width() {
    run_scenario(&mut Cluster::start(PROGRAMS, 1).await, "touch", Value::Null).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn groups_announcements_pauses_and_reminders_work_through_a_failover() {
    run_scenario(&mut Cluster::start(PROGRAMS, 3).await, "on_call", Value::Null).await;
}
