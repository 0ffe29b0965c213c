//! Single sign-on against the stand-in provider: across nodes, under each policy, and with the provider down.

mod recheck;

use std::fs;

use futures_util::{StreamExt as _, stream::FuturesUnordered};
use memchr::memmem;
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};
use tests::{
    api::{Api, ApiResponse, outcome},
    authenticator::totp_code,
    cluster::{Cluster, PASSWORD, eventually},
    oidc_provider::{CLIENT_SECRET, Health, LABEL, OidcProvider},
};
use uuid::Uuid;

use crate::{PROGRAMS, secret_search::files_in};

/// Small segments keep the search of the data directories short.
const CONFIG: &str = "[storage]\nsegment_bytes = 1048576\n[log]\nlevel = 'trace'\n";
/// The node's limit on requests from one address that wait for the provider.
const WAITING_PER_ADDRESS_MAX: usize = 8;

/// A cluster with a provider and an owner.
struct Team {
    cluster: Cluster,
    provider: OidcProvider,
    api: Api,
    /// The node that gets the requests.
    node: u64,
    owner: String,
}

impl Team {
    async fn start(nodes: usize) -> Self {
        Self::start_with(nodes, "").await
    }

    /// Like [`Self::start`], with these lines added to `[sso]`.
    async fn start_with(nodes: usize, lines: &str) -> Self {
        let provider = OidcProvider::start().await;
        let cluster =
            Cluster::start_with(PROGRAMS, nodes, &(provider.config() + lines + CONFIG)).await;
        let owner = cluster.owner().await.token().unwrap();
        Self { api: cluster.api(1), cluster, provider, node: 1, owner }
    }

    /// The client for the current node. An empty token makes it anonymous.
    fn api(&self, token: &str) -> Api {
        self.api.on(self.node).with_token(token)
    }

    async fn call(&self, line: &str, token: &str, body: Value) -> Value {
        self.api(token).send_once(line, body).await.json()
    }

    /// Sends a request once, and asserts its error code or `ok`.
    async fn expect(&self, line: &str, token: &str, body: Value, expected: &str) {
        let response = self.call(line, token, body).await;
        assert_eq!(outcome(&response), expected, "{line}: {response}");
    }

    async fn post_with_key(&self, path: &str, key: Uuid, body: &Value) -> Value {
        let request = self.api("").request_with(&format!("POST {path}"), body, Some(key));
        ApiResponse::of(request).await.json()
    }

    async fn set(&self, settings: Value) {
        self.expect("PATCH /v1/admin/settings", &self.owner, settings, "ok").await;
    }

    /// Starts a flow, and returns the body for `POST /v1/sso/finish`.
    async fn begin(&self, session: &str, start: Value, claims: Value) -> Value {
        self.provider.authorize(&self.call("POST /v1/sso/start", session, start).await, claims)
    }

    async fn flow(&self, session: &str, start: Value, claims: Value) -> Value {
        let session = Some(session).filter(|session| !session.is_empty());
        self.provider.sign_in(&self.cluster, self.node, session, start, claims).await
    }

    /// Signs in the person whose subject and preferred username are `name`.
    async fn sign_in(&self, name: &str) -> Value {
        self.flow("", json!({}), person(name)).await
    }

    async fn confirm(&self, session: &str, claims: Value) -> Value {
        self.flow(session, json!({"purpose": "confirm"}), claims).await
    }

    async fn log_in(&self, name: &str) -> Value {
        self.call("POST /v1/login", "", json!({"name": name, "password": PASSWORD})).await
    }

    async fn invite(&self) -> Value {
        self.call("POST /v1/admin/invites", &self.owner, json!({})).await["link"].clone()
    }

    /// Registers an account with a password, and returns its session token.
    async fn register(&self, name: &str) -> String {
        let body = json!({"name": name, "password": PASSWORD, "invite": self.invite().await});
        token(&self.call("POST /v1/register", "", body).await)
    }

    /// Sets up a second factor in a confirmed session, and returns the recovery codes.
    async fn enroll(&self, session: &str) -> Vec<Value> {
        let begun = self.call("POST /v1/me/totp", session, json!({})).await;
        let code = totp_code(begun["secret"].as_str().unwrap());
        let enrolled = self.call("PUT /v1/me/totp", session, json!({"code": code})).await;
        enrolled["recovery_codes"].as_array().unwrap().clone()
    }

    async fn verify(&self, finished: &Value, code: &Value) -> Value {
        let body = json!({"ticket": finished["second_factor_ticket"], "code": code});
        self.call("POST /v1/sso/verify", "", body).await
    }

    /// Approves a session for the token `program`. `body` holds the request's other fields.
    async fn approve(&self, session: &str, program: &str, mut body: Value) -> Value {
        let hash = Sha256::digest(program);
        body["token_hash"] =
            hash.iter().map(|byte| format!("{byte:02x}")).collect::<String>().into();
        self.call("POST /v1/me/approvals", session, body).await
    }

    async fn is_confirmed(&self, session: &str) -> bool {
        self.call("GET /v1/me/security", session, Value::Null).await["confirmed"].as_bool().unwrap()
    }

    fn exchanges(&self) -> usize {
        self.provider.stand_in().requests.iter().filter(|path| *path == "/token").count()
    }
}

fn person(name: &str) -> Value {
    json!({"sub": format!("subject-of-{name}"), "preferred_username": name})
}

#[track_caller]
fn token(response: &Value) -> String {
    response["token"].as_str().unwrap_or_else(|| panic!("no session: {response}")).to_owned()
}

#[track_caller]
fn username(response: &Value) -> &str {
    response["user"]["name"].as_str().unwrap_or_else(|| panic!("no session: {response}"))
}

#[tokio::test(flavor = "multi_thread")]
async fn sign_in_survives_the_leader_and_a_restore_and_writes_no_secret() {
    let mut team = Team::start(3).await;
    team.set(json!({"sso_signup": true})).await;
    let owner = team.cluster.client_with(&team.cluster.ids(), Some(team.owner.clone()));
    team.cluster.converged(&owner).await;
    let leader = team.cluster.leader(&owner).await;
    team.node = leader;
    let callback = team.begin("", json!({}), person("ann")).await;
    team.cluster.kill(leader);

    let key = Uuid::now_v7();
    team.node = leader % 3 + 1;
    let session = team.post_with_key("/v1/sso/finish", key, &callback).await;
    assert_eq!(username(&session), "ann");
    team.node = team.node % 3 + 1;
    assert_eq!(team.post_with_key("/v1/sso/finish", key, &callback).await, session);
    assert_eq!(team.exchanges(), 1, "a retry does not reach the provider");
    team.expect("POST /v1/sso/finish", "", callback.clone(), "sso_failed").await;

    team.provider.stand_in().rotate_key();
    assert_eq!(username(&team.sign_in("ann").await), "ann");

    assert!(team.cluster.log(team.node).contains("invalid_grant"), "the refusal is logged");

    // After a restart, this node knows nothing of the dead voter's seal key.
    team.cluster.kill(team.node);
    team.cluster.spawn(team.node);
    team.cluster.ready(team.node).await;
    team.api = team.cluster.api(1);
    assert_eq!(username(&team.sign_in("ann").await), "ann");

    let backup = team.cluster.dir().join("team.backup");
    for (path, file) in [("/v1/admin/backup", &backup), ("/metrics", &backup.with_extension("txt"))]
    {
        fs::write(file, team.api(&team.owner).download(path).await).unwrap();
    }
    team.cluster.kill_all(&[team.node, 6 - leader - team.node]);
    let mut secrets = team.provider.stand_in().issued.clone();
    let ticket = callback["ticket"].as_str().unwrap();
    secrets.extend([CLIENT_SECRET, ticket, &token(&session), "subject-of-ann"].map(str::to_owned));
    for file in files_in(&team.cluster.dir()) {
        let bytes = fs::read(&file).unwrap();
        for secret in &secrets {
            assert_eq!(memmem::find(&bytes, secret.as_bytes()), None, "{secret} is in {file:?}");
        }
    }

    let mut restored = Cluster::restore(PROGRAMS, 1, &backup);
    restored.configure(&team.provider.config());
    restored.spawn_all().await;
    let renamed = json!({"sub": "subject-of-ann", "preferred_username": "other"});
    assert_eq!(
        username(&team.provider.sign_in(&restored, 1, None, json!({}), renamed).await),
        "ann"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn accounts_come_from_the_sign_up_rule_an_invite_or_a_link() {
    let team = Team::start(1).await;
    check_sign_up(&team).await;
    check_linking(&team).await;
    check_tickets(&team).await;
    check_linking_with_a_group(&team).await;
}

async fn check_sign_up(team: &Team) {
    assert_eq!(outcome(&team.sign_in("ann").await), "sso_account_unknown");
    let invite = json!({"token": team.invite().await});
    let claims = json!({"sub": "subject-of-ann", "email": "Ann@example.org", "name": " Ann\nLee"});
    let ann = token(&team.flow("", invite.clone(), claims).await);
    let me = team.call("GET /v1/me", &ann, Value::Null).await;
    assert_eq!([&me["name"], &me["display_name"], &me["role"]], ["ann", "Ann Lee", "member"]);
    assert_ne!(outcome(&team.flow("", invite, person("bob")).await), "ok", "the invite is used up");

    team.set(json!({"sso_signup": true, "sso_group": "staff"})).await;
    let bob_in = |group| json!({"sub": "b", "preferred_username": "bob", "groups": ["all", group]});
    assert_eq!(outcome(&team.flow("", json!({}), bob_in("Staff")).await), "sso_account_unknown");
    assert_eq!(username(&team.flow("", json!({}), bob_in("staff")).await), "bob");

    team.set(json!({"sso_group": ""})).await;
    let namesake = team.sign_in("owner").await;
    assert_eq!(namesake["user"], json!({"name": "owner-2", "role": "member"}));

    team.call("PATCH /v1/admin/users/ann", &team.owner, json!({"suspended": true})).await;
    assert_eq!(outcome(&team.sign_in("ann").await), "account_suspended");
    team.set(json!({"sso_signup": false})).await;
}

async fn check_linking(team: &Team) {
    let cat = team.register("cat").await;
    assert_eq!(outcome(&team.sign_in("cat").await), "sso_account_unknown", "a name links nothing");
    for (session, start, expected) in [
        ("", json!({"purpose": "link", "password": PASSWORD}), "unauthenticated"),
        (&cat, json!({"purpose": "link"}), "confirmation_required"),
        (&cat, json!({"purpose": "link", "password": "not the password"}), "bad_credentials"),
        (&cat, json!({"purpose": "confirm"}), "no_such_identity"),
    ] {
        team.expect("POST /v1/sso/start", session, start, expected).await;
    }
    let link = json!({"purpose": "link", "password": PASSWORD});
    for (name, expected) in [("ann", "identity_taken"), ("cat", "ok")] {
        let callback = team.begin(&cat, link.clone(), person(name)).await;
        // The second request is a retry.
        for _ in 0..2 {
            team.expect("POST /v1/sso/finish", "", callback.clone(), expected).await;
        }
    }
    assert_eq!(username(&team.sign_in("cat").await), "cat");
    let unlinked = team.call("DELETE /v1/me/identity", &cat, json!({"password": PASSWORD})).await;
    assert_eq!(
        (outcome(&unlinked), outcome(&team.sign_in("cat").await)),
        ("ok", "sso_account_unknown")
    );

    let callback = team.begin(&cat, link, person("cat")).await;
    team.call("POST /v1/logout", &cat, Value::Null).await;
    team.expect("POST /v1/sso/finish", "", callback, "session_ended").await;

    let reset = team.call("POST /v1/admin/users/cat/reset", &team.owner, Value::Null).await;
    let start = json!({"token": reset["link"]});
    assert_eq!(username(&team.flow("", start.clone(), person("kitty")).await), "cat");
    assert_eq!(username(&team.sign_in("kitty").await), "cat");
    assert_ne!(outcome(&team.flow("", start, person("eve")).await), "ok", "the link is used up");
    assert_eq!(outcome(&team.log_in("cat").await), "bad_credentials");
}

async fn check_linking_with_a_group(team: &Team) {
    let dan = team.register("dan").await;
    team.set(json!({"sso_signup": true, "sso_group": "staff"})).await;
    let link = json!({"purpose": "link", "password": PASSWORD});
    let dan_in = |group| json!({"sub": "d", "groups": [group]});
    let callback = team.begin(&dan, link.clone(), dan_in("guests")).await;
    let refused = team.api("").send_once("POST /v1/sso/finish", callback).await;
    assert_eq!(refused.status, 403);
    assert_eq!(outcome(&refused.json()), "sso_failed");
    assert_eq!(team.call("GET /v1/me/security", &dan, Value::Null).await["sso_linked"], false);
    assert_eq!(team.flow(&dan, link.clone(), dan_in("staff")).await, json!({}));
    assert_eq!(team.flow(&team.owner, link, person("boss")).await, json!({}), "owners are exempt");
}

async fn check_tickets(team: &Team) {
    let own = team.begin("", json!({}), person("kitty")).await;
    let other = team.begin("", json!({}), person("kitty")).await;
    // The last case passes the node's checks, and PKCE stops it at the provider.
    for (field, value) in
        [("ticket", &json!("AAAA")), ("state", &other["state"]), ("code", &other["code"])]
    {
        let mut callback = own.clone();
        callback[field] = value.clone();
        assert_eq!(
            outcome(&team.call("POST /v1/sso/finish", "", callback).await),
            "sso_failed",
            "{field}"
        );
    }
    let wrong_step =
        team.verify(&json!({"second_factor_ticket": own["ticket"]}), &json!("123456")).await;
    assert_eq!(outcome(&wrong_step), "sso_failed");
    assert_eq!(username(&team.call("POST /v1/sso/finish", "", own).await), "cat");
}

#[tokio::test(flavor = "multi_thread")]
async fn confirmation_replaces_the_password_and_the_second_factor_still_applies() {
    let team = Team::start(1).await;
    team.set(json!({"sso_signup": true})).await;
    check_confirmation(&team).await;
    check_second_factor(&team).await;
}

async fn check_confirmation(team: &Team) {
    let ann = token(&team.sign_in("ann").await);
    let program = "the-token-of-a-program";
    let approve = async || team.approve(&ann, program, json!({})).await;
    assert_eq!(outcome(&team.confirm(&ann, person("bob")).await), "identity_mismatch");
    let stale = json!({"sub": "subject-of-ann", "auth_time": 1});
    assert_eq!(outcome(&team.confirm(&ann, stale).await), "sso_failed");
    assert_eq!(outcome(&approve().await), "confirmation_required");
    team.expect("DELETE /v1/me", &ann, json!({}), "confirmation_required").await;

    assert_eq!(team.confirm(&ann, person("ann")).await, json!({}));
    assert_eq!(approve().await, json!({}));
    assert_eq!(team.call("GET /v1/me", program, Value::Null).await["name"], "ann");
    assert!(!team.is_confirmed(program).await);
    team.expect("DELETE /v1/me", program, json!({}), "confirmation_required").await;
    let trusted = "the-token-of-a-trusted-program";
    assert_eq!(team.approve(&ann, trusted, json!({"share_confirmation": true})).await, json!({}));
    assert!(team.is_confirmed(trusted).await);
    team.expect("DELETE /v1/me/identity", &ann, json!({}), "password_required").await;
    team.expect("DELETE /v1/me", &ann, json!({}), "ok").await;
    assert_eq!(username(&team.sign_in("ann").await), "ann-2");
}

async fn check_approval_needs_the_code(team: &Team, recovery_code: &Value) {
    let program = "the-token-of-the-owners-program";
    for (body, expected) in
        [(json!({}), "second_factor_required"), (json!({"code": "wrong"}), "second_factor_invalid")]
    {
        assert_eq!(outcome(&team.approve(&team.owner, program, body).await), expected);
        team.expect("GET /v1/me", program, Value::Null, "session_ended").await;
    }
    assert_eq!(team.approve(&team.owner, program, json!({"code": recovery_code})).await, json!({}));
    assert_eq!(team.call("GET /v1/me", program, Value::Null).await["name"], "owner");
}

async fn check_second_factor(team: &Team) {
    team.flow(&team.owner, json!({"purpose": "link", "password": PASSWORD}), person("owner")).await;
    team.confirm(&team.owner, person("owner")).await;
    check_approval_needs_the_code(team, &team.enroll(&team.owner).await[0]).await;
    team.set(json!({"require_second_factor": true})).await;

    let enroll_bob = async || {
        let bob = token(&team.sign_in("bob").await);
        team.expect("GET /v1/channels", &bob, Value::Null, "enrollment_required").await;
        assert_eq!(team.confirm(&bob, person("bob")).await, json!({}));
        team.enroll(&bob).await
    };
    let codes = enroll_bob().await;
    let pending = team.sign_in("bob").await;
    assert_eq!(pending.as_object().unwrap().keys().collect::<Vec<_>>(), ["second_factor_ticket"]);
    let ticket = &pending["second_factor_ticket"];
    let wrong_step = json!({"ticket": ticket, "code": "", "state": ""});
    team.expect("POST /v1/sso/finish", "", wrong_step, "sso_failed").await;
    assert_eq!(outcome(&team.verify(&pending, &json!("wrong")).await), "second_factor_invalid");
    let (key, body) = (Uuid::now_v7(), json!({"ticket": ticket, "code": codes[0]}));
    let session = team.post_with_key("/v1/sso/verify", key, &body).await;
    assert_eq!(username(&session), "bob");
    assert_eq!(team.post_with_key("/v1/sso/verify", key, &body).await, session);
    assert_eq!(
        outcome(&team.verify(&pending, &codes[1]).await),
        "sso_failed",
        "the ticket is used"
    );

    let pending = team.sign_in("bob").await;
    team.call("DELETE /v1/admin/users/bob/totp", &team.owner, Value::Null).await;
    assert_eq!(
        outcome(&team.verify(&pending, &codes[1]).await),
        "sso_failed",
        "the factor is removed"
    );
    let codes = enroll_bob().await;
    assert_eq!(
        outcome(&team.verify(&pending, &codes[0]).await),
        "sso_failed",
        "the factor is another"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn owners_keep_their_password_while_the_provider_is_down() {
    let mut team = Team::start(1).await;
    team.register("ann").await;
    team.set(json!({"password_login": false, "sso_signup": true})).await;
    let setup = team.call("GET /v1/setup", "", Value::Null).await;
    assert_eq!(
        (&setup["password_login"], &setup["sso"]),
        (&json!(false), &json!({"label": LABEL}))
    );
    assert_eq!(outcome(&team.log_in("ann").await), "password_login_disabled");
    let callback = team.begin("", json!({}), person("bob")).await;

    team.provider.set_health(Health::Stalled);
    team.cluster.kill(1);
    team.cluster.spawn_all().await;
    team.api = team.cluster.api(1);
    let start = || team.call("POST /v1/sso/start", "", json!({}));
    let mut waiting: FuturesUnordered<_> = (0..=WAITING_PER_ADDRESS_MAX).map(|_| start()).collect();
    assert_eq!(outcome(&waiting.next().await.unwrap()), "too_fast");
    assert_eq!(username(&team.log_in("owner").await), "owner");

    team.provider.set_health(Health::Down);
    while let Some(response) = waiting.next().await {
        assert_eq!(outcome(&response), "sso_unavailable");
    }
    assert_eq!(team.api("").send_once("POST /v1/sso/finish", callback.clone()).await.status, 502);

    team.provider.set_health(Health::Up);
    eventually("discovery succeeds", async || outcome(&start().await) == "ok").await;
    assert_eq!(username(&team.call("POST /v1/sso/finish", "", callback).await), "bob");
}

#[tokio::test(flavor = "multi_thread")]
async fn without_force_login_a_confirmation_needs_no_auth_time() {
    let team = Team::start_with(1, "force_login = false\n").await;
    team.set(json!({"sso_signup": true})).await;
    let ann = token(&team.sign_in("ann").await);
    let claims = json!({"sub": "subject-of-ann", "auth_time": null});
    assert_eq!(team.confirm(&ann, claims).await, json!({}));
    team.expect("DELETE /v1/me", &ann, json!({}), "ok").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn doctor_reports_the_provider_and_the_required_group_is_checked_every_time() {
    let team = Team::start_with(1, "required_group = 'staff'\n").await;
    let doctor = async || {
        let mut command = tokio::process::Command::new(PROGRAMS.chatctl());
        command.env_clear().env("HOME", team.cluster.dir()).current_dir(team.cluster.dir());
        let output = command.args(["--config", "chatctl.toml", "doctor"]).output().await.unwrap();
        (output.status.success(), String::from_utf8(output.stdout).unwrap())
    };
    team.set(json!({"sso_signup": true})).await;
    team.provider.set_health(Health::Down);
    let (passes, report) = doctor().await;
    assert!(!passes && report.contains("FAIL  sso"), "{report}");
    team.provider.set_health(Health::Up);
    eventually("doctor passes", async || doctor().await.1.contains("PASS  sso")).await;

    let sign_in = async |groups: Vec<String>| {
        team.flow("", json!({}), json!({"sub": "7", "preferred_username": "ann", "groups": groups}))
            .await
    };
    let many = (0..2_000).map(|number| format!("{number:064}")).chain(["staff".to_owned()]);
    assert_eq!(username(&sign_in(many.collect()).await), "ann");
    assert_eq!(outcome(&sign_in(Vec::new()).await), "sso_failed");
    eventually("a missing claim is logged", async || {
        assert_eq!(outcome(&team.sign_in("ben").await), "sso_failed");
        team.cluster.log(1).contains("no groups claim")
    })
    .await;
}
