//! Imported history, claim links and the export of one's own data.

use serde_json::Value;
use tests::{browser::run_scenario, cluster::Cluster};

use crate::PROGRAMS;

/// Also covers drafts in a channel that the import replaces, in a page that is open and in one that is closed.
#[tokio::test(flavor = "multi_thread")]
async fn imported_history_is_marked_claimed_and_exported() {
    let mut cluster = Cluster::start(PROGRAMS, 1).await;
    run_scenario(&mut cluster, "import", Value::Null).await;
}
