//! Browser scenarios. Each test runs one script from `scenarios/` on its own cluster.

use std::process::Command;

use serde_json::{Value, json};
use tests::{
    browser::{run_scenario, unit_tests},
    cluster::Cluster,
    nginx::Nginx,
};

use crate::PROGRAMS;

async fn on_three_nodes(scenario: &str) {
    let mut cluster = Cluster::start(PROGRAMS, 3).await;
    run_scenario(&mut cluster, scenario, Value::Null).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn owners_are_warned_of_failing_checkpoints() {
    let mut cluster = Cluster::init(PROGRAMS, 3);
    cluster.set_load_fault("refuse");
    cluster.spawn_all().await;
    run_scenario(&mut cluster, "checkpoints", Value::Null).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn owners_are_warned_of_a_dead_node() {
    on_three_nodes("findings").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_manual_is_read_and_searched_without_a_quorum() {
    on_three_nodes("help").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_owner_sees_a_failover_and_reloads_without_the_pages_node() {
    on_three_nodes("staying_up").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_reload_continues_on_other_hosts_after_signing_in() {
    let mut cluster = Cluster::on_loopback_hosts(PROGRAMS);
    cluster.spawn_all().await;
    run_scenario(&mut cluster, "other_hosts", Value::Null).await;
}

/// The browser blocks everything that the content security policy forbids.
#[tokio::test(flavor = "multi_thread")]
async fn browser_enforces_the_csp() {
    on_three_nodes("policy").await;
}

/// Covers sign-up, direct and channel messages through two nodes, unread counts, loading history on scroll,
/// editing, deleting, hiding, signing out and in, and reloading.
#[tokio::test(flavor = "multi_thread")]
async fn two_users_chat_through_different_nodes() {
    on_three_nodes("talk").await;
}

/// A moderator deletes for everyone what she has hidden for herself, in a channel and in a thread.
#[tokio::test(flavor = "multi_thread")]
async fn a_hidden_message_can_be_deleted_for_everyone() {
    on_three_nodes("hidden").await;
}

/// The first unread message is visible after opening, reloading, following a link or waking, and with slow
/// responses.
#[tokio::test(flavor = "multi_thread")]
async fn an_unread_conversation_opens_where_reading_stopped() {
    on_three_nodes("unread").await;
}

/// The team name, sidebar sections with a stable order, and onboarding for new users.
#[tokio::test(flavor = "multi_thread")]
async fn sidebar_is_stable_and_guides_new_users() {
    on_three_nodes("frame").await;
}

/// Markdown, code blocks, copying and autocompletion.
#[tokio::test(flavor = "multi_thread")]
async fn formatting_and_autocompletion_work() {
    on_three_nodes("day").await;
}

/// Text is stored as typed. Tables, task lists, links, highlighting and folding work, also after a failover.
#[tokio::test(flavor = "multi_thread")]
async fn messages_are_formatted_from_the_nodes_tree() {
    on_three_nodes("formatting").await;
}

/// Notifications from a background tab, and keyboard navigation.
#[tokio::test(flavor = "multi_thread")]
async fn notifications_and_keyboard_navigation_work() {
    on_three_nodes("calls").await;
}

/// Covers reactions, mentions, threads, marking as unread, pins and saved messages while the leader is killed.
#[tokio::test(flavor = "multi_thread")]
async fn reactions_threads_and_pins_survive_failover() {
    on_three_nodes("threads").await;
}

/// Three people set up a team and use threads, mentions, presence and search while the leader is killed.
#[tokio::test(flavor = "multi_thread")]
async fn a_team_works_through_a_failover() {
    on_three_nodes("teamwork").await;
}

/// Drafts, replies and edits survive switching, renames and signing in again. Links work after signing in.
#[tokio::test(flavor = "multi_thread")]
async fn nothing_typed_is_lost() {
    let mut cluster = Cluster::start(PROGRAMS, 1).await;
    run_scenario(&mut cluster, "drafts", Value::Null).await;
}

/// Files and images are selected, pasted and dropped while the receiving node dies.
#[tokio::test(flavor = "multi_thread")]
async fn attachments_survive_node_failure() {
    on_three_nodes("files").await;
}

/// A message is sent after the user has left its channel. A changed file and an old browser are reported at once.
#[tokio::test(flavor = "multi_thread")]
async fn uploads_finish_in_the_background_or_fail_clearly() {
    let mut cluster = Cluster::start(PROGRAMS, 1).await;
    run_scenario(&mut cluster, "uploads", Value::Null).await;
}

/// Attachments, thumbnails, avatars and custom emoji are stored without their GPS position but keep their
/// orientation.
#[tokio::test(flavor = "multi_thread")]
async fn images_are_uploaded_without_location_data() {
    let mut cluster = Cluster::start(PROGRAMS, 1).await;
    run_scenario(&mut cluster, "location", Value::Null).await;
}

/// With nginx's default body limit no chunk is refused. With a lower limit, chunks shrink until they fit.
#[tokio::test(flavor = "multi_thread")]
async fn large_files_are_uploaded_through_nginx() {
    let mut cluster = Cluster::start(PROGRAMS, 1).await;
    let start = async |directives| Nginx::start(&cluster, directives).await;
    let default = start("").await;
    let strict = start("client_max_body_size 100k;").await;
    let tiny = start("client_max_body_size 1k;").await;
    let urls = json!({"default": default.url(), "strict": strict.url(), "tiny": tiny.url()});
    run_scenario(&mut cluster, "nginx", urls).await;
}

/// Search finds a message from any view and jumps to it while the serving node dies.
#[tokio::test(flavor = "multi_thread")]
async fn search_finds_and_opens_messages() {
    on_three_nodes("search").await;
}

/// Avatars, and custom emoji in messages and reactions.
#[tokio::test(flavor = "multi_thread")]
async fn avatars_and_custom_emoji_are_shown() {
    on_three_nodes("faces").await;
}

/// Thirty conversations and 800 messages: transfer size, optimistic sends and layout shifts. The `browser` benchmark
/// checks the times that the scenario measures, because they depend on the machine and its load.
#[tokio::test(flavor = "multi_thread")]
async fn web_client_meets_its_performance_budget() {
    on_three_nodes("pace").await;
}

/// The account has one more conversation than the first page of the list holds.
#[tokio::test(flavor = "multi_thread")]
async fn long_conversation_list_loads_on_demand() {
    let mut cluster = Cluster::start(PROGRAMS, 1).await;
    run_scenario(&mut cluster, "many", json!({"conversations": 201})).await;
}

/// The web client follows the browser's language until the user selects another.
#[tokio::test(flavor = "multi_thread")]
async fn web_client_is_localized_in_german() {
    on_three_nodes("language").await;
}

/// A user is invited, made admin, suspended and unsuspended. A channel is renamed, moderated and archived.
#[tokio::test(flavor = "multi_thread")]
async fn team_is_created_and_administered() {
    on_three_nodes("team").await;
}

/// Tokens, bots and webhooks are managed, alerts are shown as cards, and slash commands run once.
#[tokio::test(flavor = "multi_thread")]
async fn integrations_are_managed_and_used() {
    let outbound = "[outbound]\nallow = [\"127.0.0.1\"]\n";
    let mut cluster = Cluster::start_with(PROGRAMS, 1, outbound).await;
    run_scenario(&mut cluster, "integrations", Value::Null).await;
}

/// The official MCP client connects with the configuration that the account page shows.
#[tokio::test(flavor = "multi_thread")]
async fn an_assistant_is_connected_and_disconnected() {
    let mut cluster = Cluster::start_with(PROGRAMS, 1, "").await;
    run_scenario(&mut cluster, "assistant", Value::Null).await;
}

/// Buttons, ephemeral messages and a slash command, with a real Bolt bot on another node than the pages.
#[tokio::test(flavor = "multi_thread")]
async fn a_slack_bot_is_connected_and_its_buttons_work() {
    on_three_nodes("slack_bot").await;
}

/// A private channel, keyboard-only use, a password change, and two sessions of one account.
#[tokio::test(flavor = "multi_thread")]
async fn one_account_is_managed_from_two_screens() {
    on_three_nodes("manage").await;
}

/// An owner deletes a channel that others have open, its name is reused, and a last member leaves.
#[tokio::test(flavor = "multi_thread")]
async fn deleted_channels_disappear_from_open_clients() {
    on_three_nodes("deletion").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_owner_undoes_a_retention_and_a_deletion() {
    on_three_nodes("undo").await;
}

/// The serving node and the leader are killed. Every message still arrives once, and in the same order for all
/// users.
#[tokio::test(flavor = "multi_thread")]
async fn a_conversation_survives_node_failures() {
    on_three_nodes("failover").await;
}

/// One host name resolves to three nodes whose cluster certificates the browser does not trust. Two of them die.
#[tokio::test(flavor = "multi_thread")]
async fn a_shared_host_name_survives_node_failures() {
    let mut cluster = Cluster::with_shared_host_name(PROGRAMS);
    cluster.spawn_all().await;
    run_scenario(&mut cluster, "one_name", Value::Null).await;
}

/// A WebSocket dies silently while its node stays responsive.
#[tokio::test(flavor = "multi_thread")]
async fn a_dead_connection_is_noticed_and_replaced() {
    on_three_nodes("asleep").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_page_on_a_crowded_node_sends_requests_over_the_websocket() {
    on_three_nodes("crowded").await;
}

/// The web client reports a TLS proxy that drops the `Upgrade` header or the port in `Host`.
#[tokio::test(flavor = "multi_thread")]
async fn a_misconfigured_proxy_is_reported() {
    on_three_nodes("proxy").await;
}

/// Malicious message bodies are rendered as plain text.
#[tokio::test(flavor = "multi_thread")]
async fn user_content_is_never_executed() {
    on_three_nodes("content").await;
}

/// Accounts are deleted, once with their messages and once without.
#[tokio::test(flavor = "multi_thread")]
async fn a_deleted_account_is_gone_for_the_others() {
    on_three_nodes("account").await;
}

/// Accessibility: screen readers, keyboard-only use and colour contrast.
#[tokio::test(flavor = "multi_thread")]
async fn every_view_is_accessible() {
    on_three_nodes("access").await;
}

/// On a phone-sized screen, the web client shows one pane at a time.
#[tokio::test(flavor = "multi_thread")]
async fn a_phone_goes_from_the_list_to_a_conversation_and_back() {
    on_three_nodes("phone").await;
}

/// The cluster view shows roles, fault tolerance and a dead node.
#[tokio::test(flavor = "multi_thread")]
async fn the_cluster_view_shows_a_dead_node() {
    on_three_nodes("cluster").await;
}

/// Without a browser, a browser test fails and names the package.
#[test]
fn missing_browser_is_reported_with_an_install_hint() {
    let mut other = Command::new(std::env::current_exe().unwrap());
    other.args(["--exact", "scenarios::browser_enforces_the_csp"]);
    let output = other.env("PATH", "/nowhere").output().unwrap();
    let stdout = String::from_utf8(output.stdout).unwrap();
    assert!(!output.status.success(), "{stdout}");
    assert!(
        stdout.contains("is missing. To fix: apt-get install -y chromium-headless-shell"),
        "{stdout}"
    );
}

#[tokio::test]
async fn web_client_unit_tests_pass() {
    unit_tests().await;
}
