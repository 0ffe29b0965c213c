//! `chatctl` accepts what it prints and what people type: titles, groups, thread ids and excluded words.

use serde_json::Value;
use tests::{
    cluster::{Cluster, PASSWORD},
    operator_cli::Cli,
};

use crate::PROGRAMS;

#[tokio::test(flavor = "multi_thread")]
async fn titles_groups_threads_and_exclusions_work_as_typed() {
    let mut cluster = Cluster::start(PROGRAMS, 3).await;
    for name in ["ann", "bob", "cy"] {
        cluster.client(&[1]).register(name, PASSWORD, None).await.unwrap();
    }
    let cli = Cli::logged_in(&cluster, "ann");
    let prints = |args: &[&str], expected: &str| {
        let output = cli.expect(0, args);
        assert!(output.contains(expected), "{output}");
        output
    };
    prints(&["channel", "create", "продажи"], "#prodazhi \"продажи\"");
    prints(&["channel", "title", "prodazhi", "Sales"], "#prodazhi \"Sales\"");
    cluster.kill(1);
    prints(&["channels"], "#prodazhi \"Sales\"");

    let root = cli.expect(0, &["--quiet", "-o", "json", "send", "@bob @cy", "deploy staging"]);
    let root: Value = serde_json::from_str(&root).unwrap();
    let [id, group] = ["id", "conversation"].map(|key| root[key].as_str().unwrap());
    prints(&["inbox"], "@bob @cy");
    cli.expect(0, &["send", "@cy @bob", "deploy production", "--reply-to", id, "--thread-only"]);
    prints(&["read", group], &format!("deploy production (in thread {id})"));
    let found = prints(&["search", "deploy", "-staging", "--limit", "5"], "production");
    assert!(!found.contains("staging"), "{found}");
}
