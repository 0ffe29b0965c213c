//! With default settings, one member neither destroys a channel nor returns to it through a link.

use serde_json::Value;
use tests::{
    cluster::{Cluster, PASSWORD},
    operator_cli::Cli,
    workload::set_up_channel,
};

use crate::PROGRAMS;

#[tokio::test(flavor = "multi_thread")]
async fn a_retention_waits_a_removal_closes_links_and_the_last_member_can_return() {
    let cluster = Cluster::start(PROGRAMS, 1).await;
    let owner = set_up_channel(&cluster).await;
    let eve = cluster.client(&[1]);
    eve.register("eve", PASSWORD, None).await.unwrap();
    cluster.client(&[1]).register("bob", PASSWORD, None).await.unwrap();
    let bob = Cli::logged_in(&cluster, "bob");
    bob.expect(0, &["channel", "create", "board", "--private"]);
    bob.expect(0, &["channel", "invite", "board", "owner"]);
    let invite = owner.create_invite(&tests::workload::invite_terms(20, "board")).await.unwrap();
    let link = invite.link.unwrap();
    eve.accept_invite(&link).await.unwrap();
    bob.expect(0, &["send", "#board", "the budget"]);

    let shortened = bob.expect(0, &["channel", "retention", "board", "6m"]);
    assert!(shortened.contains("becomes 6 minutes at"), "{shortened}");
    assert_eq!(owner.channel("board").await.unwrap().retention, None);

    let removed = bob.expect(0, &["channel", "kick", "board", "eve"]);
    assert!(removed.contains("1 invite link no longer adds people to it"), "{removed}");
    assert!(eve.accept_invite(&link).await.unwrap().channels.is_empty());

    assert!(!owner.leave("board").await.unwrap().channel_deleted);
    let left = bob.expect(0, &["channel", "leave", "board"]);
    let pending: Value =
        serde_json::from_str(&bob.expect(0, &["-o", "json", "admin", "undo"])).unwrap();
    let id = pending["id"].as_str().unwrap();
    let hint = format!("to undo it, run: chatctl admin undo {id}");
    assert!(left.contains("was deleted") && left.contains(&hint), "{left}");
    bob.expect(0, &["admin", "undo", id]);
    assert!(bob.expect(0, &["read", "#board"]).contains("the budget"));
}
