//! `chatctl` with default settings over a distant or narrow link.

use std::fs;

use holdfast_client::EventKind;
use tests::{
    cluster::{Cluster, PASSWORD},
    operator_cli::Cli,
    relay::Conditions,
    workload::set_up_channel,
};

use crate::PROGRAMS;

#[tokio::test(flavor = "multi_thread")]
async fn chatctl_works_over_a_satellite_link_and_a_narrow_one() {
    let mut cluster = Cluster::init(PROGRAMS, 3);
    let relay = cluster.relay_clients(Conditions::default());
    cluster.spawn_all().await;
    let owner = set_up_channel(&cluster).await;
    let cli = Cli::logged_in(&cluster, "owner");

    relay.set_all(Conditions::new(1_500, 0));
    let mut follow = owner.follow(None);
    assert_eq!(follow.next().await.unwrap().kind, EventKind::Ready);
    cli.expect(0, &["send", "#general", "from afar"]);
    assert_eq!(follow.next().await.unwrap().message.unwrap().text.unwrap(), "from afar");

    relay.set_all(Conditions::new(50, 0).limited(500_000, 0));
    let (file, traffic) =
        (cluster.dir().join("photo"), || (1..=3).map(|id| relay.bytes_to(id)).sum::<u64>());
    fs::write(&file, vec![7; 300_000]).unwrap();
    let before = traffic();
    cli.expect(0, &["send", "#general", "--file", file.to_str().unwrap(), "a photo"]);
    assert!(traffic() - before < 330_000, "no chunk is sent twice");
}

/// Logins and chunks of files get more time than other requests, but only at a node that has accepted the connection.
#[tokio::test(flavor = "multi_thread")]
async fn a_login_gets_past_two_frozen_nodes() {
    let cluster = Cluster::start(PROGRAMS, 5).await;
    let leader = cluster.leader(&cluster.owner().await).await;
    let mut ids = cluster.ids();
    ids.sort_by_key(|id| *id == leader);
    ids[..2].iter().for_each(|id| cluster.pause(*id));
    cluster.client_with(&ids, None).login("owner", PASSWORD).await.unwrap();
}
