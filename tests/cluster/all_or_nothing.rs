//! Requests with several changes on real nodes: through `chatctl`, an upgrade, and the death of the leader.

use chat::limits::NEWEST_LEVEL;
use engine::feature_level::FLOOR_LEVEL;
use serde_json::json;
use tests::operator_cli::status_where;

use crate::level_hold::{cluster_at, start};

#[tokio::test(flavor = "multi_thread")]
async fn a_refused_command_changes_nothing_before_and_after_the_upgrade() {
    let (mut cluster, owner, cli) = cluster_at(1, FLOOR_LEVEL).await;
    cluster.client(&[1]).register("gus", tests::cluster::PASSWORD, None).await.unwrap();
    cli.expect(0, &["admin", "settings", "--registration", "invite"]);
    for (level, hours) in [(FLOOR_LEVEL, "off"), (NEWEST_LEVEL, "22:00-07:00")] {
        cluster.kill(1);
        start(&mut cluster, &[1], level).await;
        status_where(&owner, "the level applies", |status| status.level == Some(level)).await;
        cli.expect(0, &["admin", "role", "gus", "guest", "--leave-hidden-channels"]);
        cli.expect(1, &["admin", "settings", "--retention", "5s", "--registration", "open"]);
        assert_eq!(owner.team_settings().await.unwrap().retention, None);
        cli.expect(0, &["account", "quiet", hours, "--day", "sat,sun"]);
        let preferences = owner.preferences().await.unwrap();
        assert_eq!([&preferences["quiet:sat"], &preferences["quiet:sun"]], [hours; 2]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn no_reader_sees_half_of_a_request_while_the_leader_dies() {
    const REQUESTS: u64 = 60;
    let (mut cluster, owner, _) = cluster_at(3, NEWEST_LEVEL).await;
    let (mut leader, writer) = (Some(cluster.leader(&owner).await), owner.clone());
    let writes = tokio::spawn(async move {
        for number in 1..=REQUESTS {
            let change = json!({"erase_within": number * 3_600, "name": number.to_string()});
            writer.change_team_settings(change).await.unwrap();
        }
    });
    while !writes.is_finished() {
        let settings = owner.team_settings().await.unwrap();
        let Ok(number) = settings.name.parse::<u64>() else { continue };
        assert_eq!(settings.erase_within, number * 3_600);
        if let Some(leader) = leader.take() {
            cluster.kill(leader);
        }
    }
    writes.await.unwrap();
    assert_eq!(leader, None);
    let audit = owner.audit_log(None, 200).await.unwrap().items;
    for act in ["erase_within", "team_name"] {
        assert_eq!(audit.iter().filter(|it| it.act == act).count() as u64, REQUESTS, "{act}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn failover_settings_change_together() {
    let (_cluster, owner, _) = cluster_at(1, NEWEST_LEVEL).await;
    let before = owner.set_cluster(json!({"dead_after_ms": 6_000})).await.unwrap();
    let change = json!({"dead_after_ms": 7_000, "solo_after_ms": 900, "auto_shrink": false});
    let index = owner.set_cluster(change.clone()).await.unwrap();
    assert!(index < before + 3, "three settings took the entries up to {index}");
    let settings = owner.cluster_settings().await.unwrap();
    assert!(change.as_object().unwrap().iter().all(|(key, value)| settings[key] == *value));
}
