//! One node's findings reach the status, the metrics and `chatctl` on the others.

use std::{fs, time::Duration};

use jiff::Timestamp;
use serde_json::Value;
use tests::{
    certificates::shorten_certificate,
    cluster::Cluster,
    operator_cli::{Cli, status_where},
};

use crate::{PROGRAMS, metrics::gauge};

#[tokio::test(flavor = "multi_thread")]
async fn every_node_lists_the_findings_of_another_until_that_is_down() {
    let mut cluster = Cluster::init(PROGRAMS, 3);
    let expires = Timestamp::now() + Duration::from_hours(29 * 24);
    shorten_certificate(&cluster, 3, expires.as_second().unsigned_abs());
    let file = cluster.node_dir(3).join("node.toml");
    let sections = "\n[previews]\nallow = ['wiki.test']\n[backup]\ndir = 'unmounted'\n";
    fs::write(&file, fs::read_to_string(&file).unwrap() + sections).unwrap();
    cluster.spawn_all().await;
    let token = cluster.owner().await.token().unwrap();
    let (node_1, cli) =
        (cluster.client_with(&[1], Some(token.clone())), Cli::logged_in(&cluster, "owner"));
    let codes = ["certificate_expiring", "backup_failed", "config_drift", "node_down"];
    let lists = async |expected: [bool; 4]| {
        status_where(&node_1, "node 1 has the findings", |status| {
            let found = &status.findings;
            codes.map(|code| found.iter().any(|it| it.code == code)) == expected
        })
        .await;
    };

    lists([true, true, true, false]).await;
    let renew = format!("certs renew --dir {}`", cluster.node_dir(3).display());
    for text in [cli.expect(0, &["cluster", "status"]), cluster.log(3)] {
        assert!(text.contains(&renew), "{text}");
    }
    let doctor = cli.expect(1, &["doctor", "-o", "json"]);
    let lines = Vec::from_iter(doctor.lines().flat_map(serde_json::from_str::<Value>));
    for code in &codes[..3] {
        assert_eq!(lines.iter().filter(|it| it["code"] == *code).count(), 1, "{doctor}");
    }
    let help = &lines.iter().find(|it| it["code"] == "backup_failed").unwrap()["help"];
    let page = cluster.http().get(help.as_str().unwrap()).send().await.unwrap();
    let target =
        page.headers().get("location").map_or_else(|| page.url().path(), |it| it.to_str().unwrap());
    assert!(target.starts_with("/help/operations/backup"), "{help}: {target}");
    assert!(cli.expect(0, &["cluster", "status"]).contains("/help/findings/backup_failed\n"));
    assert!(doctor.contains("[previews] differs on node 3 from nodes 1 and 2"), "{doctor}");
    let metric = r#"holdfast_findings{code="backup_failed",severity="serious"}"#;
    assert_eq!(gauge(&cluster, 1, &token, metric).await, Some(1));

    cluster.kill(3);
    lists([false, false, false, true]).await;
    assert_eq!(gauge(&cluster, 1, &token, metric).await, None);
    assert!(cli.run(&["cluster", "status"]).1.contains("`chatctl cluster replace 3`"));
    assert!(cli.expect(0, &["cluster", "remove", "3", "--yes"]).contains("can pose as any node"));
    lists([false; 4]).await;
}
