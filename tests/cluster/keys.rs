//! Replacing keys, by the steps of docs/operations/replacing-keys.md, and what a new node directory lacks or revives.

use std::{fs, process::Command};

use engine::backup::contents::Contents;
use tests::{
    cluster::{Cluster, eventually},
    delivery::full_history,
    operator_cli::{Cli, send, status_where, stdout_of},
    workload::{cluster_with_channel, general, set_up_channel},
};

use crate::PROGRAMS;

/// Runs `node` in the cluster's directory, and returns its output.
pub(crate) fn node(cluster: &Cluster, arguments: &str) -> String {
    stdout_of(Command::new(PROGRAMS.node).args(arguments.split(' ')).current_dir(cluster.dir()))
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_ca_keeps_the_data_and_shuts_out_the_old_keys() {
    let (mut cluster, owner) = cluster_with_channel(PROGRAMS, 3).await;
    let sent = send(&owner, "before").await;
    let files = ["node.key", "node.pem", "ca.pem"].map(|name| cluster.node_dir(3).join(name));
    let read = || files.each_ref().map(|file| fs::read(file).unwrap());
    let write = |contents: [Vec<u8>; 3]| {
        files.iter().zip(contents).for_each(|(file, it)| fs::write(file, it).unwrap());
    };
    let [old_key, old_cert, old_ca] = read();
    cluster.kill_all(&[1, 2, 3]);
    node(&cluster, "certs replace-ca --dir .");
    let new = read();
    assert_ne!(new[0], old_key);

    // A thief has the old keys, and is willing to trust the new CA.
    write([old_key, old_cert, [old_ca, new[2].clone()].concat()]);
    cluster.ids().into_iter().for_each(|id| cluster.spawn(id));
    eventually("the old certificate is refused", async || {
        cluster.log(1).contains("invalid peer certificate")
    })
    .await;
    cluster.kill(3);
    write(new);
    cluster.spawn(3);
    cluster.ready(3).await;
    assert_eq!(
        full_history(&cluster.client_with(&[3], owner.token()), &general()).await[0].id,
        sent.id
    );
    node(&cluster, "certs renew --dir .");
}

#[tokio::test(flavor = "multi_thread")]
async fn doctor_fails_until_the_secrets_of_a_replaced_seal_key_are_dropped() {
    let cluster = Cluster::start_with(PROGRAMS, 3, "[outbound]\nallow = ['127.0.0.1']").await;
    let owner = set_up_channel(&cluster).await;
    let cli = Cli::logged_in(&cluster, "owner");
    cli.expect(0, &["admin", "settings", "--push", "on"]);
    let old = owner.cluster().await.unwrap().seal_keys.remove(0);

    cluster
        .ids()
        .into_iter()
        .for_each(|id| fs::remove_file(cluster.node_dir(id).join("seal.key")).unwrap());
    node(&cluster, "certs seal --dir .");
    cluster.ids().into_iter().for_each(|id| cluster.send_sighup(id));
    status_where(&owner, "the new key is loaded", |status| {
        status.nodes.iter().all(|node| node.seal_key.as_deref().is_some_and(|key| key != old))
    })
    .await;
    owner.create_bot("deploy", None).await.unwrap();
    owner.set_webhook("deploy", cluster.url(1), "all").await.unwrap();
    assert!(cli.expect(1, &["doctor"]).contains(&format!("some secrets need seal key {old}")));

    cli.expect(2, &["cluster", "drop-secrets"]);
    // This owner was shown a status from before the keys were replaced.
    assert_eq!(owner.drop_secrets(Some(&old)).await.unwrap_err().code(), "seal_key_differs");
    assert!(owner.cluster().await.unwrap().seal_keys.contains(&old));
    cli.expect(0, &["cluster", "drop-secrets", "--yes"]);
    cli.expect(0, &["doctor"]);
    // The old key and any access token of this session would reveal its login token.
    assert_eq!(owner.remove_webhook("deploy").await.unwrap_err().code(), "session_ended");
    owner.login("owner", tests::cluster::PASSWORD).await.unwrap();
    owner.remove_webhook("deploy").await.unwrap();
    status_where(&owner, "push has a new key", |it| {
        it.seal_keys.first().is_some_and(|key| *key != old)
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn new_node_directories_name_revived_invites_and_missing_sections() {
    let mut cluster = Cluster::start_with(PROGRAMS, 1, "[push]\ndelay = '1s'").await;
    let owner = set_up_channel(&cluster).await;
    let listed = format!(
        "  {}  by @owner",
        owner.create_invite(&holdfast_client::InviteTerms::default()).await.unwrap().id
    );
    let cli = Cli::logged_in(&cluster, "owner");
    cli.expect(0, &["backup", cluster.dir().join("backup").to_str().unwrap()]);
    for (dir, flag, invites) in
        [("kept", " --drop-invites=false", 1), ("dropped", "", 0), ("named", " --drop-invites", 0)]
    {
        let printed =
            node(&cluster, &format!("restore backup --nodes 127.0.0.1 --dir {dir}{flag}"));
        assert_eq!(printed.matches(&listed).count(), invites, "{printed}");
        assert_eq!(printed.contains("All invites (1) are revoked"), invites == 0, "{printed}");
        assert!(
            printed.contains("Repeat any offboarding") && printed.contains("[push]"),
            "{printed}"
        );
        assert_eq!(
            Contents::of(&cluster.dir().join(dir).join("node-1/data/backup"))
                .unwrap()
                .invites
                .len(),
            invites
        );
    }

    let (id, peer) = cluster.create_node();
    cluster.spawn(id);
    owner.add_node(id, &peer, cluster.url(id)).await.unwrap();
    cluster.ready(id).await;
    eventually("doctor compares the nodes", async || {
        cli.run(&["doctor"]).1.contains("[push] differs")
    })
    .await;
    assert!(
        node(&cluster, "certs issue --dir . --node 3 127.0.0.1")
            .contains("[sso], [email], [outbound], [previews], [push] or [backup]")
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restore_names_pending_scheduled_messages_or_holds_them() {
    let (cluster, _) = cluster_with_channel(PROGRAMS, 1).await;
    let cli = Cli::logged_in(&cluster, "owner");
    cli.expect(0, &["send", "#general", "later", "--in", "1h"]);
    cli.expect(0, &["backup", cluster.dir().join("backup").to_str().unwrap()]);
    for (dir, flag, pending) in
        [("kept", " --hold-scheduled=false", 1), ("held", "", 0), ("named", " --hold-scheduled", 0)]
    {
        let printed =
            node(&cluster, &format!("restore backup --nodes 127.0.0.1 --dir {dir}{flag}"));
        assert_eq!(
            printed.matches("  1 by @owner, the first due at").count(),
            pending,
            "{printed}"
        );
        let contents = Contents::of(&cluster.dir().join(dir).join("node-1/data/backup")).unwrap();
        assert_eq!((contents.scheduled.len(), contents.head.entries), (pending, 1));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_recovery_revokes_invites_and_holds_scheduled_messages_by_default() {
    let (mut cluster, owner) = cluster_with_channel(PROGRAMS, 1).await;
    owner.create_invite(&holdfast_client::InviteTerms::default()).await.unwrap();
    Cli::logged_in(&cluster, "owner").expect(0, &["send", "#general", "later", "--in", "1h"]);
    cluster.kill(1);
    for (flags, left) in [(&["--drop-invites=false", "--hold-scheduled=false"][..], 1), (&[], 0)] {
        let (recovered, printed) = cluster.recover_with(flags);
        let contents = Contents::of(&recovered.node_dir(1).join("data/backup")).unwrap();
        assert_eq!((contents.invites.len(), contents.scheduled.len()), (left, left));
        assert_eq!(printed.contains("All scheduled messages (1) are held"), left == 0, "{printed}");
    }
}
