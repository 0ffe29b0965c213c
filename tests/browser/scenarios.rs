//! What people do on the page: one script of `scenarios/` each, on three nodes of its own.

use std::process::Command;

use serde_json::{Value, json};
use tests::{
    browser::{can_name, can_play, play, unit_tests},
    cluster::Cluster,
    mark::MUST_RUN,
    nginx::Nginx,
};

use crate::PROGRAMS;

async fn on_three_nodes(scenario: &str) {
    if !can_play().await {
        return;
    }
    let mut cluster = Cluster::start(PROGRAMS, 3).await;
    play(&mut cluster, scenario, Value::Null).await;
}

/// The browser refuses what the policy forbids.
#[tokio::test(flavor = "multi_thread")]
async fn the_policy_holds_in_a_browser() {
    on_three_nodes("policy").await;
}

/// Sign up, talk directly and in a channel through two nodes, unread counts, history on scrolling,
/// edit, delete, hide, sign out and in, reload.
#[tokio::test(flavor = "multi_thread")]
async fn two_people_talk_through_two_nodes() {
    on_three_nodes("talk").await;
}

/// The first unread message is in sight after opening, a reload, a link, a sleep, and with late answers.
#[tokio::test(flavor = "multi_thread")]
async fn an_unread_conversation_opens_where_reading_stopped() {
    on_three_nodes("unread").await;
}

/// The team's name, conversations in sections that keep their order, a beginning for who is new.
#[tokio::test(flavor = "multi_thread")]
async fn the_list_is_calm_and_leads_on() {
    on_three_nodes("frame").await;
}

/// Marked texts, code, copying, completing.
#[tokio::test(flavor = "multi_thread")]
async fn a_team_talks_all_day() {
    on_three_nodes("day").await;
}

/// Notifications of a page out of view; the keyboard alone.
#[tokio::test(flavor = "multi_thread")]
async fn people_are_called_and_get_there_by_keys() {
    on_three_nodes("calls").await;
}

/// Reactions, mentions, threads, unread again, pins, saved messages, while the leader dies.
#[tokio::test(flavor = "multi_thread")]
async fn more_is_done_with_messages_than_writing() {
    on_three_nodes("threads").await;
}

/// Files and pictures, chosen, pasted and dropped, while the node that takes them dies.
#[tokio::test(flavor = "multi_thread")]
async fn files_go_with_messages() {
    on_three_nodes("files").await;
}

/// Attachments, thumbnails, avatars and custom emoji arrive without their GPS position, and upright.
#[tokio::test(flavor = "multi_thread")]
async fn images_are_uploaded_without_location_data() {
    if can_play().await {
        let mut cluster = Cluster::start(PROGRAMS, 1).await;
        play(&mut cluster, "location", Value::Null).await;
    }
}

/// With nginx's default body limit no chunk is refused. With a lower limit, chunks shrink until they fit.
#[tokio::test(flavor = "multi_thread")]
async fn large_files_are_uploaded_through_nginx() {
    if !can_play().await {
        return;
    }
    let mut cluster = Cluster::start(PROGRAMS, 1).await;
    let start = async |directives| Nginx::start(&cluster, directives).await;
    let Some(default) = start("").await else { return };
    let strict = start("client_max_body_size 100k;").await.unwrap();
    let tiny = start("client_max_body_size 1k;").await.unwrap();
    let urls = json!({"default": default.url(), "strict": strict.url(), "tiny": tiny.url()});
    play(&mut cluster, "nginx", urls).await;
}

/// Texts are found from anywhere, and opened at their place, while the serving node dies.
#[tokio::test(flavor = "multi_thread")]
async fn messages_are_found_by_their_texts() {
    on_three_nodes("search").await;
}

/// Pictures of people, and the team's own emoji in texts and reactions.
#[tokio::test(flavor = "multi_thread")]
async fn people_have_pictures_and_the_team_its_emoji() {
    on_three_nodes("faces").await;
}

/// Thirty conversations and 800 messages: times, bytes, and nothing that jumps.
#[tokio::test(flavor = "multi_thread")]
async fn the_page_keeps_its_pace() {
    on_three_nodes("pace").await;
}

/// One conversation more than are listed at first.
#[tokio::test(flavor = "multi_thread")]
async fn very_many_conversations_are_listed_when_asked() {
    if can_play().await {
        let mut cluster = Cluster::start(PROGRAMS, 1).await;
        play(&mut cluster, "many", json!({"conversations": 201})).await;
    }
}

/// The browser's language, and the one that somebody chose.
#[tokio::test(flavor = "multi_thread")]
async fn the_page_speaks_german() {
    on_three_nodes("language").await;
}

/// Invited by a link, made admin, suspended and back; a channel renamed, rid of a secret, archived.
#[tokio::test(flavor = "multi_thread")]
async fn a_team_is_founded_and_looked_after() {
    on_three_nodes("team").await;
}

/// A private channel, the keyboard alone, a new password, two screens of one account.
#[tokio::test(flavor = "multi_thread")]
async fn one_account_is_managed_from_two_screens() {
    on_three_nodes("manage").await;
}

/// An owner deletes a channel that others have open, its name is reused, and a last member leaves.
#[tokio::test(flavor = "multi_thread")]
async fn deleted_channels_disappear_from_open_clients() {
    on_three_nodes("deletion").await;
}

/// The serving node and the leader are killed; everything arrives once, in one order for all.
#[tokio::test(flavor = "multi_thread")]
async fn a_conversation_survives_its_nodes() {
    on_three_nodes("failover").await;
}

/// One name leads to three nodes, whose own certificates the browser does not take; two of them die.
#[tokio::test(flavor = "multi_thread")]
async fn one_address_outlives_its_nodes() {
    if !can_play().await || !can_name().await {
        return;
    }
    let mut cluster = Cluster::behind_one_name(PROGRAMS);
    cluster.spawn_all().await;
    play(&mut cluster, "one_name", Value::Null).await;
}

/// A socket dies in silence while its node answers.
#[tokio::test(flavor = "multi_thread")]
async fn a_dead_connection_is_noticed_and_replaced() {
    on_three_nodes("asleep").await;
}

/// A proxy with TLS in front of a node drops `Upgrade`, or the port of `Host`.
#[tokio::test(flavor = "multi_thread")]
async fn a_faulty_proxy_is_named() {
    on_three_nodes("proxy").await;
}

/// Hostile texts are text.
#[tokio::test(flavor = "multi_thread")]
async fn what_others_wrote_is_shown_and_never_run() {
    on_three_nodes("content").await;
}

/// Accounts are deleted, with their messages and without.
#[tokio::test(flavor = "multi_thread")]
async fn a_deleted_account_is_gone_for_the_others() {
    on_three_nodes("account").await;
}

/// Screen readers, keyboards, colours.
#[tokio::test(flavor = "multi_thread")]
async fn everyone_can_use_every_view() {
    on_three_nodes("access").await;
}

/// One pane at a time on a phone.
#[tokio::test(flavor = "multi_thread")]
async fn a_phone_goes_from_the_list_to_a_conversation_and_back() {
    on_three_nodes("phone").await;
}

/// Roles, what is survived, and a dead node.
#[tokio::test(flavor = "multi_thread")]
async fn the_cluster_view_shows_a_dead_node() {
    on_three_nodes("cluster").await;
}

/// Rust is enough to test the rest: what else is needed is named, and that fails nothing.
#[test]
fn a_machine_without_a_browser_is_told_what_brings_one() {
    let mut other = Command::new(std::env::current_exe().unwrap());
    other.args(["--exact", "scenarios::the_policy_holds_in_a_browser"]);
    let output = other.env("PATH", "/nowhere").env_remove(MUST_RUN).output().unwrap();
    let said = String::from_utf8(output.stderr).unwrap();
    assert!(output.status.success(), "{said}");
    assert!(
        said.contains("LEFT OUT: the page in a browser, since chromium-headless-shell is missing"),
        "{said}"
    );
    assert!(said.contains("apt-get install"), "{said}");
}

#[tokio::test]
async fn the_pages_modules_pass_their_own_tests() {
    unit_tests().await;
}
