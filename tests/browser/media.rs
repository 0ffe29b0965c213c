//! Browser scenarios for search, attachments and emoji.

use serde_json::Value;
use tests::{browser::run_scenario, cluster::Cluster};

use crate::PROGRAMS;

async fn on_one_node(scenario: &str) {
    let mut cluster = Cluster::start(PROGRAMS, 1).await;
    run_scenario(&mut cluster, scenario, Value::Null).await;
}

/// Covers completion, withdrawn hits, going back on a phone, and finding people in the quick switcher.
#[tokio::test(flavor = "multi_thread")]
async fn search_panel_keeps_results_while_a_hit_is_open() {
    on_one_node("search_panel").await;
}

/// Also covers the inline height of images, long file names and dropped directories.
#[tokio::test(flavor = "multi_thread")]
async fn image_viewer_zooms_and_steps_through_images() {
    on_one_node("viewer").await;
}

/// Also covers skin tones, German keywords, and loading the data from another node.
#[tokio::test(flavor = "multi_thread")]
async fn emoji_picker_offers_what_the_nodes_accept() {
    let mut cluster = Cluster::start(PROGRAMS, 3).await;
    run_scenario(&mut cluster, "emoji", Value::Null).await;
}
