//! The checks of release 0.3.0: its credentials and sealed secrets still work, and its imports can be continued.

use serde_json::json;
use tests::{
    api::text,
    cluster::{PASSWORD, eventually},
    golden::Release,
    operator_cli::chatctl_of,
};

use super::{Source, Team, row};
use crate::PROGRAMS;

const RELEASE: Release = Release(3);

/// Every command of feature levels 7 to 13, except `System::PushKey`. A cluster issues that only once, so it is in the
/// checkpoint.
pub(super) const COMMANDS: &[(&str, &str)] = &[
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

/// Uses the bots' API tokens and the ACME certificate, which only the data directory must keep.
pub(super) async fn use_tokens_and_certificate(team: &mut Team) {
    if team.source != Source::Directory {
        return;
    }
    let (api, state) = (&mut team.api, RELEASE.json_lines("state.json").remove(0));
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
}

/// Uses the second factors, identities, webhooks and push key, and reads the result back after a restart.
pub(super) async fn use_credentials_and_restart(team: &mut Team) {
    let (cluster, api, provider) = (&team.cluster, &team.api, team.provider.as_ref().unwrap());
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
        api.request("", &format!("POST {hook}"), json!({"text": "a later alert"})).await;
    }
    team.restart().await;
    let api = &team.api;
    let newest = api.get("bob", "/v1/channels/general/messages?limit=2").await;
    assert_eq!([0, 1].map(|at| text(&newest["items"][at]["text"])), ["a later alert"; 2]);
    api.assert_downloads(RELEASE).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_later_export_continues_an_import_of_the_release() {
    let _lock = RELEASE.lock_address().await;
    let team = Team::start(row(3), RELEASE.unpack(PROGRAMS), Source::Directory).await;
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
    let [mut login, mut import] = [(); 2].map(|()| chatctl_of(home.path(), &team.cluster, &[1]));
    assert!(login.args(["login", "ann"]).output().unwrap().status.success());
    import.args(["import", "slack", "--yes"]).arg(home.path());
    let report = String::from_utf8(import.output().unwrap().stderr).unwrap();
    assert!(report.contains("greta1 is @greta1") && report.contains("old1 is #old1"), "{report}");
    let history = team.api.get("ann", "/v1/channels/old1/messages?after=2").await;
    let [added] = &history["items"].as_array().unwrap()[..] else { panic!("{history} {report}") };
    assert_eq!(
        json!([added["text"], added["author"], added["thread"]]),
        json!(["later", "greta1", 1])
    );
}
