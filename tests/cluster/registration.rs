//! The registration mode of a new team, and the tokens of its invites.

use serde_json::Value;
use tests::cluster::Cluster;

use crate::{PROGRAMS, chatctl::Profiles};

/// One token in 64 starts with a dash, so this many invites all but certainly include one.
const INVITES_MAX: usize = 2_000;

async fn default_cluster() -> Cluster {
    let mut cluster = Cluster::create(PROGRAMS, 1, &["init"]);
    cluster.spawn_all().await;
    cluster
}

#[tokio::test(flavor = "multi_thread")]
async fn strangers_cannot_sign_up_after_init_and_doctor_reports_when_they_can() {
    let cluster = default_cluster().await;
    let cli = Profiles { cluster: &cluster, home: tempfile::tempdir().unwrap() };
    assert_eq!(cli.failure("eve", &["register", "eve"]).1, "invite_required");
    cli.stdout("ann", &["register", "ann", "--invite", &cluster.owner_token()]);
    assert_eq!(cli.failure("eve", &["register", "eve"]).1, "invite_required");

    let warning = || {
        let report = String::from_utf8(cli.run("ann", &["doctor", "-o", "json"]).stdout).unwrap();
        let mut lines = report.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
        lines.find(|line| line["detail"].as_str().unwrap().contains("registration is open"))
    };
    assert_eq!(warning(), None);
    cli.stdout("ann", &["admin", "settings", "--registration", "open"]);
    cli.stdout("bob", &["register", "bob"]);
    // The node's address is on loopback, like that of a container with a published port.
    let line = warning().unwrap();
    assert_eq!(line["verdict"], "WARN");

    let (_, fix) = line["mend"].as_str().unwrap().split_once("chatctl ").unwrap();
    cli.stdout("ann", &Vec::from_iter(fix.split(' ')));
    assert_eq!(warning(), None);
    assert_eq!(cli.failure("eve", &["register", "eve"]).1, "invite_required");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_invite_token_that_starts_with_a_dash_registers() {
    let cluster = default_cluster().await;
    let owner = cluster.owner().await;
    let cli = Profiles { cluster: &cluster, home: tempfile::tempdir().unwrap() };
    for _ in 0..INVITES_MAX {
        let invite = owner.create_invite(&holdfast_client::InviteTerms::default()).await.unwrap();
        let (_, token) = invite.link.as_deref().unwrap().split_once("#invite=").unwrap();
        if token.starts_with('-') {
            let output = cli.stdout("bob", &["register", "bob", "--invite", token]);
            return assert_eq!(output, "registered as bob (member)\n");
        }
        owner.revoke_invite(invite.id).await.unwrap();
    }
    panic!("no token starts with a dash");
}
