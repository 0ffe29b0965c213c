//! New addresses for one node or for all, in edited files. `joining/moves.rs` has `setup --move`.

use std::fs;

use tests::{
    cluster::{Cluster, eventually},
    delivery::full_history,
    operator_cli::{Cli, chatctl_of, send, status_where, stdout_of},
    workload::{cluster_with_channel, general, set_up_channel, under_load},
};

use crate::{PROGRAMS, keys::node};

/// Only Linux has more than one loopback address by default.
const NEW_HOST: &str = if cfg!(target_os = "linux") { "127.0.0.3" } else { "127.0.0.1" };

#[tokio::test(flavor = "multi_thread")]
async fn all_nodes_move_and_keep_their_data_and_sessions() {
    for count in [1, 3] {
        let (mut cluster, owner) = cluster_with_channel(PROGRAMS, count).await;
        let (before, ids) = (send(&owner, "before").await, cluster.ids());
        let (home, old_url) = (tempfile::tempdir().unwrap(), cluster.url(1).to_owned());
        let chatctl = |cluster: &Cluster, arguments: &[&str]| {
            stdout_of(chatctl_of(home.path(), cluster, &ids).args(arguments));
        };
        chatctl(&cluster, &["login", "owner"]);
        cluster.kill_all(&ids);
        let peers = Vec::from_iter(ids.iter().map(|id| cluster.move_node(*id, NEW_HOST)));
        node(&cluster, "certs renew --dir .");
        cluster.spawn_all().await;
        let owner = cluster.client_with(&ids, owner.token());
        let after = send(&owner, "after").await;
        chatctl(&cluster, &["--endpoint", &old_url, "read", "#general"]);
        chatctl(&cluster, &["read", "#general"]);

        let cli = Cli::logged_in(&cluster, "owner");
        // The files were edited by hand, so no node proposes its address.
        let text = cli.run(&["doctor"]).1;
        assert!(
            text.contains("but stored as 127.0.0.1:") && text.contains("setup HOST --move"),
            "{text}"
        );
        for (id, peer) in ids.iter().zip(&peers) {
            cli.expect(
                0,
                &[
                    "cluster",
                    "set-address",
                    &id.to_string(),
                    "--peer",
                    peer,
                    "--client",
                    cluster.url(*id),
                ],
            );
        }
        cluster.converged(&owner).await;
        cluster.kill_all(&ids);
        cluster.spawn_all().await;
        assert!(!cli.run(&["doctor"]).1.contains("stored as"));
        assert!(cli.expect(0, &["admin", "invite"]).contains(NEW_HOST));
        let history = full_history(&owner, &general()).await.into_iter();
        assert!(history.map(|it| (it.id, it.text)).eq([before, after].map(|it| (it.id, it.text))));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_leader_moves_under_load_while_the_others_keep_their_configuration() {
    let (mut cluster, owner) = cluster_with_channel(PROGRAMS, 3).await;
    let id = cluster.leader(&owner).await;
    under_load(&mut cluster, &owner, "move", async |cluster, _| {
        let other = id % 3 + 1;
        let file = cluster.node_dir(other).join("node.toml");
        let stale = fs::read(&file).unwrap();
        cluster.kill(id);
        let peer = cluster.move_node(id, "127.0.0.1");
        fs::write(file, stale).unwrap();
        eventually("the address is stored", async || {
            owner.set_address(id, Some(&peer), Some(cluster.url(id))).await.is_ok()
        })
        .await;
        cluster.spawn(id);
        cluster.ready(id).await;
        cluster.kill(other);
        cluster.spawn(other);
        cluster.ready(other).await;
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_members_url_is_stored() {
    let cluster = Cluster::start(PROGRAMS, 2).await;
    let owner = set_up_channel(&cluster).await;
    let url = cluster.url(1).replace("127.0.0.1", "localhost");
    owner.set_address(1, None, Some(&url)).await.unwrap();
    status_where(&owner, "the URL is stored", |it| it.nodes[0].client.as_ref() == Some(&url)).await;
    owner.set_address(9, None, Some(&url)).await.unwrap_err();
}
