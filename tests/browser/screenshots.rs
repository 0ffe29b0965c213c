//! Regenerates the pictures in `docs/images` from a real three-node cluster: `cargo screenshots`.

use serde_json::json;
use tests::{
    browser::run_scenario,
    cluster::{Cluster, Programs},
};

const PROGRAMS: Programs = Programs { node: env!("CARGO_BIN_EXE_test_tool") };
const DIR: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/images");

#[tokio::main]
async fn main() {
    let mut cluster = Cluster::start(PROGRAMS, 3).await;
    run_scenario(&mut cluster, "screenshots", json!({"folder": DIR})).await;
}
