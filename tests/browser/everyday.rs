//! Browser scenarios for the outbox, touch screens, other browsers, and what a team uses in its first week.

use serde_json::{Value, json};
use tests::{
    browser::run_scenario,
    cluster::Cluster,
    prerequisites::{program, require},
};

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
async fn only_what_was_seen_becomes_read() {
    run_scenario(&mut Cluster::start(PROGRAMS, 1).await, "seen", Value::Null).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn no_width_panel_or_route_loses_the_place() {
    run_scenario(&mut Cluster::start(PROGRAMS, 1).await, "places", Value::Null).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn sending_reloads_and_links_keep_unread_messages_and_the_place() {
    run_scenario(&mut Cluster::start(PROGRAMS, 1).await, "daily_use", Value::Null).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn forms_keep_the_changes_of_other_devices_and_show_their_results() {
    run_scenario(&mut Cluster::start(PROGRAMS, 1).await, "forms", Value::Null).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_main_screens_are_whole_in_every_language() {
    run_scenario(&mut Cluster::start(PROGRAMS, 1).await, "translations", Value::Null).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_message_box_acts_on_the_right_thing() {
    run_scenario(&mut Cluster::start(PROGRAMS, 1).await, "message_box", Value::Null).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_app_opens_from_a_snapshot_without_a_network() {
    run_scenario(&mut Cluster::start(PROGRAMS, 1).await, "snapshot", Value::Null).await;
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

#[tokio::test(flavor = "multi_thread")]
async fn a_page_that_reconnects_shows_the_same_as_a_fresh_one() {
    run_scenario(&mut Cluster::start(PROGRAMS, 1).await, "reconnect", Value::Null).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn what_people_type_and_paste_is_understood() {
    run_scenario(&mut Cluster::start(PROGRAMS, 3).await, "writing", Value::Null).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn people_catch_up_by_unreads_sections_and_keywords() {
    run_scenario(&mut Cluster::start(PROGRAMS, 3).await, "catching_up", Value::Null).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_small_phone_shows_what_is_new_elsewhere() {
    run_scenario(&mut Cluster::start(PROGRAMS, 1).await, "small_screen", Value::Null).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn another_tab_takes_over_a_frozen_upload() {
    run_scenario(&mut Cluster::start(PROGRAMS, 1).await, "frozen_tab", Value::Null).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn everyday_workflows_work_in_webkit() {
    require(program("WebKitWebDriver", "webkit2gtk-driver"));
    require(program("Xvfb", "xvfb"));
    run_scenario(&mut Cluster::start(PROGRAMS, 3).await, "webkit", Value::Null).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn pasting_keeps_words_lines_and_columns() {
    run_scenario(&mut Cluster::start(PROGRAMS, 1).await, "pasting", Value::Null).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn people_find_things_in_a_large_team() {
    run_scenario(&mut Cluster::start(PROGRAMS, 1).await, "finding", Value::Null).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_long_conversation_is_trimmed_around_the_reader() {
    run_scenario(&mut Cluster::start(PROGRAMS, 1).await, "trimming", Value::Null).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn scrolling_marks_only_the_messages_that_were_reached() {
    run_scenario(&mut Cluster::start(PROGRAMS, 1).await, "scrolling", Value::Null).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn live_pages_equal_new_ones_and_move_only_on_input() {
    let settings = json!({"secondsMax": 400});
    run_scenario(&mut Cluster::start(PROGRAMS, 3).await, "live_pages", settings).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn people_tidy_up_vote_and_keep_things_at_hand() {
    run_scenario(&mut Cluster::start(PROGRAMS, 1).await, "at_hand", Value::Null).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn links_get_previews_and_people_have_calls_and_profiles() {
    let mut cluster = Cluster::start_with(PROGRAMS, 1, "[previews]\nallow = ['127.0.0.1']").await;
    run_scenario(&mut cluster, "sharing", Value::Null).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_call_rings_on_every_device_until_one_answers() {
    run_scenario(&mut Cluster::start(PROGRAMS, 3).await, "ringing", Value::Null).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_owner_answers_the_requests_that_reach_an_admin() {
    let settings = json!({"secondsMax": 400});
    run_scenario(&mut Cluster::start(PROGRAMS, 3).await, "admin_requests", settings).await;
}
