//! The first start of a single node. `cargo bench-cluster restart` measures its duration.

use replicated_log::threads::platform::IS_FALLBACK;
use tests::cluster::{Cluster, WAIT_TIMEOUT};

use crate::PROGRAMS;

#[tokio::test(flavor = "multi_thread")]
async fn a_fresh_single_node_serves_without_waiting_for_an_election_timeout() {
    let timing = format!("[timing]\nelection_ms = {}", 2 * WAIT_TIMEOUT.as_millis());
    let cluster = Cluster::start_with(PROGRAMS, 1, &timing).await;
    assert_eq!(cluster.owner().await.cluster().await.unwrap().leader, Some(1));
    assert_eq!(cluster.log(1).contains("only Linux is tested for production"), IS_FALLBACK);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_empty_data_directory_points_to_the_mount_before_a_new_cluster() {
    let mut cluster = Cluster::init(PROGRAMS, 1);
    cluster.wipe(1);
    cluster.spawn(1);
    assert_eq!(cluster.wait_for_exit(1).await, Some(2));
    let log = cluster.log(1);
    assert!(
        log.split(" init`").next().unwrap().contains("is mounted, and that node.data_dir"),
        "{log}"
    );
}
