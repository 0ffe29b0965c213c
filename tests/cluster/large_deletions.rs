//! A deletion that is too large for one entry, across a failover.

use futures_util::{StreamExt as _, stream};
use tests::{
    cluster::{Cluster, PASSWORD, eventually},
    uploader::{Uploader, random_bytes},
    workload::{set_up_channel, to_general},
};

use crate::PROGRAMS;

#[tokio::test(flavor = "multi_thread")]
async fn a_new_leader_finishes_the_erasure_of_an_account() {
    let mut cluster = Cluster::start(PROGRAMS, 3).await;
    let (owner, author) = (set_up_channel(&cluster).await, cluster.client(&cluster.ids()));
    author.register("author", PASSWORD, None).await.unwrap();
    author.join("general").await.unwrap();
    let send = async |_| drop(author.send(&to_general("farewell")).await.unwrap());
    stream::iter(0..chat::cleanup::CLEANUP_WORK_MAX / 4).for_each_concurrent(16, send).await;
    // The cleanup reaches the last message last, and only then frees the storage of its file.
    let uploader = Uploader::new(&cluster, &cluster.ids(), &author.token().unwrap());
    let file = uploader.send(&random_bytes("file", 1_000)).await;
    let last = uploader.post("#general", "farewell", &[&file]).await;
    let leader = cluster.leader(&owner).await;

    author.delete_account(PASSWORD, true).await.unwrap();
    cluster.kill(leader);
    let last = owner.message(last["id"].as_str().unwrap().parse().unwrap()).await.unwrap();
    assert!(last.files.is_empty() && !format!("{last:?}").contains("farewell"), "{last:?}");
    eventually("the cleanup", async || owner.file_quota().await.is_ok_and(|it| it.files == 0))
        .await;
}
