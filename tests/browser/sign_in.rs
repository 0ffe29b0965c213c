//! Two-factor authentication and single sign-on, against outside programs.

use std::fs;

use serde_json::{Value, json};
use tests::{
    browser::run_scenario,
    cluster::{Cluster, free_ports},
    directory::{Directory, PERSON_PASSWORD},
    mailpit::Mailpit,
    prerequisites::{program, require},
};

use crate::PROGRAMS;

const CLIENT_ID: &str = "holdfast";
const CLIENT_SECRET: &str = "a-secret-for-browser-tests";

/// Requires the programs that stand in for an authenticator app.
fn require_authenticator() {
    require(program("zbarimg", "zbar-tools"));
    require(program("oathtool", "oathtool"));
}

/// Covers the setup by QR code, signing in, recovery codes, the reset link, forced enrollment and an admin's removal.
#[tokio::test(flavor = "multi_thread")]
async fn two_factor_authentication_works_with_an_authenticator_app() {
    require_authenticator();
    let mut cluster = Cluster::start(PROGRAMS, 1).await;
    run_scenario(&mut cluster, "two_factor", Value::Null).await;
}

/// Covers sign-up, linking, `chatctl login --sso`, key rotation, the second factor and a provider that is down.
#[tokio::test(flavor = "multi_thread")]
async fn single_sign_on_works_with_oidc_provider() {
    with_provider(1, "sso", "").await;
}

/// The leader dies between redirect and callback. The new user then deletes her account without a password.
#[tokio::test(flavor = "multi_thread")]
async fn single_sign_on_survives_the_loss_of_its_node() {
    with_provider(3, "sso_failover", "").await;
}

/// An open page is signed out when its user is deleted or leaves the group, but not by an outage.
#[tokio::test(flavor = "multi_thread")]
async fn rechecks_work_with_oidc_provider() {
    with_provider(1, "sso_recheck", "recheck = '1s'\nrequired_group = 'staff'").await;
}

/// Covers linking, a reset link, a second factor, an assistant, the loss of the leader, and a disabled person.
#[tokio::test(flavor = "multi_thread")]
async fn ldap_works_from_sign_in_to_offboarding() {
    require_authenticator();
    let samba = Directory::samba(env!("CARGO_TARGET_TMPDIR"));
    let mut cluster = Cluster::init(PROGRAMS, 3);
    samba.configure(&cluster, &[&samba.ldaps, &samba.ldap], "recheck = '2s'");
    cluster.spawn_all().await;
    let settings = json!({"password": PERSON_PASSWORD, "ldapmodify": samba.admin_arguments()});
    run_scenario(&mut cluster, "ldap", settings).await;
}

/// Covers a sign-in before the claim link, renames with drafts and unsent files, and the directory's name and address.
#[tokio::test(flavor = "multi_thread")]
async fn people_keep_their_account_and_their_name() {
    let samba = Directory::samba(env!("CARGO_TARGET_TMPDIR"));
    let mailpit = Mailpit::start_with("starttls", &[]).await;
    let mut cluster = Cluster::init(PROGRAMS, 3);
    samba.configure(
        &cluster,
        &[&samba.ldaps],
        &format!("recheck = '2s'\n{}", mailpit.config("1s")),
    );
    cluster.spawn_all().await;
    let settings = json!({
        "password": PERSON_PASSWORD,
        "ldapmodify": samba.admin_arguments(),
        "mailpit": mailpit.api_url(""),
    });
    run_scenario(&mut cluster, "people", settings).await;
}

/// Runs a scenario on nodes that are configured for the provider that it starts. `lines` are added to `[sso]`.
async fn with_provider(nodes: usize, scenario: &str, lines: &str) {
    require_authenticator();
    let mut cluster = Cluster::init(PROGRAMS, nodes);
    let issuer = format!("http://127.0.0.1:{}", free_ports(1)[0] + 1);
    let secret_file = cluster.dir().join("client-secret");
    fs::write(&secret_file, CLIENT_SECRET).unwrap();
    cluster.configure(&format!(
        "[sso]\nissuer = \"{issuer}\"\nclient_id = \"{CLIENT_ID}\"\nclient_secret_file = \"{}\"\nlabel = \"Acme ID\"\n{lines}",
        secret_file.display()
    ));
    cluster.spawn_all().await;
    let settings = json!({
        "issuer": issuer,
        "clientId": CLIENT_ID,
        "clientSecret": CLIENT_SECRET,
        "chatctl": PROGRAMS.chatctl(),
        "home": cluster.dir(),
        "ca": cluster.ca(),
    });
    run_scenario(&mut cluster, scenario, settings).await;
}
