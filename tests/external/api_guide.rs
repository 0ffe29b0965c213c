//! The shell examples in the API guide print what the guide shows.

use std::process::Command;

use tests::{
    cluster::Cluster,
    prerequisites::{program, require},
};

use crate::PROGRAMS;

const GUIDE: &str =
    concat!(include_str!("../../docs/api/README.md"), include_str!("../../docs/api/files.md"));

/// Concatenates the guide's code blocks in this language.
fn code_blocks(language: &str) -> String {
    let fence = format!("```{language}\n");
    GUIDE.split(&fence).skip(1).filter_map(|rest| rest.split("```").next()).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn the_examples_print_the_documented_output() {
    for name in ["bash", "curl", "jq"] {
        require(program(name, name));
    }
    let mut cluster = Cluster::create(PROGRAMS, 1, &["init", "--name", "team"]);
    cluster.spawn_all().await;
    let invite = cluster
        .owner()
        .await
        .create_invite(&holdfast_client::InviteTerms::default())
        .await
        .unwrap();
    let directory = tempfile::tempdir().unwrap();
    let output = Command::new("bash")
        .args(["-euo", "pipefail", "-c", &code_blocks("sh")])
        .current_dir(directory.path())
        .env_clear()
        .env("PATH", std::env::var_os("PATH").unwrap())
        .env("URL", cluster.url(1))
        .env("INVITE", invite.link.unwrap())
        .env("CURL_CA_BUNDLE", cluster.ca())
        .output()
        .unwrap();
    assert!(output.status.success(), "{output:?}");
    let expected = code_blocks("text");
    assert!(!expected.is_empty());
    assert_eq!(String::from_utf8_lossy(&output.stdout), expected);
}
