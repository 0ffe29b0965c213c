//! Golden data of release 0.3.0 (`tests/golden/v3-node`): its data directory, backup and configuration files open
//! without loss, and its credentials and sealed secrets still work.

use std::collections::BTreeSet;

use engine::config::Config;
use serde_json::json;
use tests::{
    cluster::{Cluster, PASSWORD, eventually},
    golden::{Api, Release, text},
    oidc_provider::OidcProvider,
    operator_cli::chatctl_of,
};

use super::read_log;
use crate::PROGRAMS;

const RELEASE: Release = Release(3);
/// The port of the single sign-on provider. Identities are bound to its address.
const PROVIDER_PORT: u16 = 7420;

/// Every command of feature levels 7 to 13, except `System::PushKey`. A cluster issues that only once, so it is in the
/// checkpoint.
const COMMANDS: [(&str, &str); 14] = [
    ("Account", "BeginEnrollment ConfirmEnrollment ReplaceRecoveryCodes DisableSecondFactor"),
    ("Account", "RemoveSecondFactor LinkIdentity UnlinkIdentity ConfirmIdentity ApproveSession"),
    ("Account", "SetSsoSignup Subscribe Unsubscribe"),
    ("Bot", "Create Delete Transfer CreateToken RevokeToken CreateHook RevokeHook Post"),
    ("Bot", "SetWebhook RemoveWebhook PauseWebhook SetCommand RemoveCommand"),
    ("DeviceSignIn", "Register Login Reset"),
    ("File", "SetMetadata BeginWithMetadata"),
    ("Import", "Begin Abandon IssueClaimLinks RecordExport"),
    ("Message", "PostInThread Follow MarkThread MarkAll"),
    ("Step", "Account Conversation Members Message Reactions Unlock Finish"),
    ("System", "Acme Delivered BackupTaken WebhookAttempts Pushed"),
    ("Team", "RevokeReset DeleteChannel SetTeamName AcceptInvite"),
    ("Team::Set", "Push PushText RequireSecondFactor SsoOnly"),
    ("VerifiedSignIn", "Login Reset Sso"),
];

/// Uses the second factors, identities, webhooks and push key, and reads the result back after a restart.
async fn use_credentials_and_restart(cluster: &mut Cluster, api: &Api, provider: &OidcProvider) {
    assert_eq!(api.get("bob", "/v1/push").await, RELEASE.json_lines("state.json")[0]["push"]);
    for round in RELEASE.json_lines("credentials.jsonl") {
        for code in
            [&tests::authenticator::totp_code(text(&round["seed"])), text(&round["recovery_code"])]
        {
            api.post(
                "",
                "/v1/login",
                json!({"name": round["user"], "password": PASSWORD, "code": code}),
            )
            .await;
        }
        // Sign-up through the provider is off, so only a linked identity gets a session.
        let session =
            provider.sign_in(cluster, 1, None, json!({}), json!({"sub": round["subject"]})).await;
        assert!(session["token"].is_string(), "{session}");
        let hook = format!("/v1/hooks/{}", text(&round["hook"]));
        api.request("", reqwest::Method::POST, &hook, json!({"text": "a later alert"})).await;
    }
    assert_eq!(cluster.terminate(1).await, Some(0));
    cluster.spawn_all().await;
    let api = Api::log_in(cluster).await;
    let newest = api.get("bob", "/v1/channels/general/messages?limit=2").await;
    assert_eq!([0, 1].map(|at| text(&newest["items"][at]["text"])), ["a later alert"; 2]);
    api.assert_downloads(RELEASE).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_data_directory_opens_intact_and_continues() {
    let _lock = RELEASE.lock_address().await;
    let provider = OidcProvider::start_at(&RELEASE.address(PROVIDER_PORT)).await;
    let mut cluster = RELEASE.unpack(PROGRAMS);
    let expected = COMMANDS
        .iter()
        .flat_map(|(group, names)| names.split(' ').map(move |name| format!("{group}::{name}")));
    assert_eq!(read_log(&cluster, 7).0, expected.collect::<BTreeSet<_>>());
    Config::read(&cluster.dir().join("example.toml")).unwrap();

    cluster.spawn_all().await;
    let state = RELEASE.json_lines("state.json").remove(0);
    let mut api = Api::log_in(&cluster).await;
    let hash = api.get("ann", &format!("/v1/cluster/hash?index={}", state["index"])).await;
    assert_eq!(hash["hash"], state["hash"], "the same entries produce the same state");
    api.assert_all_data(RELEASE).await;
    for round in RELEASE.json_lines("credentials.jsonl") {
        api.tokens.insert("bot", text(&round["api_token"]).to_owned());
        assert_eq!(api.get("bot", "/v1/me").await["name"], round["bot"]);
    }

    let root = reqwest::Certificate::from_pem(text(&state["acme_root"]).as_bytes()).unwrap();
    let public = reqwest::Client::builder().no_proxy().tls_certs_only([root]);
    let public =
        public.resolve("chat.test", RELEASE.address(7411).parse().unwrap()).build().unwrap();
    eventually("the ACME certificate is served", async || {
        public.get("https://chat.test:7411/readyz").send().await.is_ok()
    })
    .await;

    use_credentials_and_restart(&mut cluster, &api, &provider).await;
    super::assert_clean_log(&cluster);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_backup_restores_completely_and_continues() {
    let _lock = RELEASE.lock_address().await;
    let provider = OidcProvider::start_at(&RELEASE.address(PROVIDER_PORT)).await;
    let original = RELEASE.unpack(PROGRAMS);
    let key = original.node_dir(1).join("seal.key");
    let mut cluster = Cluster::restore_sealed(PROGRAMS, 1, &RELEASE.file("team.backup"), &key);
    cluster.configure(&provider.config());
    cluster.spawn_all().await;
    let api = Api::log_in(&cluster).await;
    api.assert_all_data(RELEASE).await;
    use_credentials_and_restart(&mut cluster, &api, &provider).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_later_export_continues_an_import_of_the_release() {
    let _lock = RELEASE.lock_address().await;
    let mut cluster = RELEASE.unpack(PROGRAMS);
    cluster.spawn_all().await;
    let api = Api::log_in(&cluster).await;
    eventually("the feature level has risen", async || {
        api.get("ann", "/v1/cluster").await["level"] == chat::limits::NEWEST_LEVEL
    })
    .await;
    let (home, root) = (tempfile::tempdir().unwrap(), "1551432600.000000");
    let message = |ts, text| json!({"user": "U1", "ts": ts, "thread_ts": root, "text": text});
    std::fs::create_dir(home.path().join("old1")).unwrap();
    for (path, json) in [
        ("users.json", json!([{"id": "U1", "name": "greta1"}])),
        ("channels.json", json!([{"id": "C1", "name": "old1", "created": 1_551_430_800}])),
        ("old1/2019-03-01.json", json!([message(root, "Hello"), message("1551439999.0", "later")])),
    ] {
        std::fs::write(home.path().join(path), json.to_string()).unwrap();
    }
    let [mut login, mut import] = [(); 2].map(|()| chatctl_of(home.path(), &cluster, &[1]));
    assert!(login.args(["login", "ann"]).output().unwrap().status.success());
    import.args(["import", "slack", "--yes"]).arg(home.path());
    let report = String::from_utf8(import.output().unwrap().stderr).unwrap();
    assert!(report.contains("greta1 is @greta1") && report.contains("old1 is #old1"), "{report}");
    let history = api.get("ann", "/v1/channels/old1/messages?after=2").await;
    let [added] = &history["items"].as_array().unwrap()[..] else { panic!("{history} {report}") };
    assert_eq!(
        json!([added["text"], added["author"], added["thread"]]),
        json!(["later", "greta1", 1])
    );
}
