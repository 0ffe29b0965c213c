//! Two-factor authentication with codes from `oathtool`, through a failover and a restore.

use std::{
    fs,
    path::Path,
    process::Command,
    time::{SystemTime, UNIX_EPOCH},
};

use futures_util::future::join_all;
use serde_json::{Value, json};
use tests::{
    api::{Api, outcome},
    cluster::{Cluster, PASSWORD},
    operator_cli::stdout_of,
    prerequisites::{program, require},
};
use uuid::Uuid;

use crate::PROGRAMS;

const STEP_S: u64 = 30;

/// An anonymous client that also waits for rate limits, and for new nodes to learn each other's seal keys.
fn anonymous(cluster: &Cluster, node: u64) -> Api {
    cluster.api(node).also_retrying(|it| it.status == 429 || outcome(&it.json()) == "no_seal_key")
}

async fn log_in(api: &Api, name: &str, code: Option<&str>) -> Value {
    api.call("POST /v1/login", json!({"name": name, "password": PASSWORD, "code": code})).await
}

/// An authenticator app and the recovery codes that go with it.
struct Factor {
    secret: String,
    last_step: u64,
    recovery_codes: Vec<String>,
}

impl Factor {
    fn new(seed: &Value) -> Self {
        let secret = seed["secret"].as_str().unwrap_or_else(|| panic!("no seed: {seed}"));
        Self { secret: secret.to_owned(), last_step: 0, recovery_codes: Vec::new() }
    }

    fn oathtool(&self, option: &str) -> String {
        let arguments = ["--totp", "--base32", option, &self.secret];
        stdout_of(Command::new("oathtool").args(arguments)).trim().to_owned()
    }

    /// An unused code. A node accepts the next step too, so two are available without waiting.
    fn next_code(&mut self) -> String {
        let now_s = SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_secs();
        self.last_step = (self.last_step + 1).max(now_s / STEP_S);
        self.oathtool(&format!("--now=@{}", self.last_step * STEP_S))
    }

    /// A code that is five minutes old.
    fn stale_code(&self) -> String {
        self.oathtool(&format!("--now=@{}", (self.last_step - 10) * STEP_S))
    }

    fn recovery_code(&mut self) -> String {
        self.recovery_codes.pop().unwrap()
    }

    fn seed(&self) -> Vec<u8> {
        let report = self.oathtool("--verbose");
        let hex = report.lines().find_map(|line| line.strip_prefix("Hex secret: ")).unwrap();
        let byte = |at| u8::from_str_radix(hex.get(at..at + 2).unwrap(), 16).unwrap();
        (0..hex.len()).step_by(2).map(byte).collect()
    }
}

struct Team {
    cluster: Cluster,
    /// Two followers, and the first leader, which is killed.
    nodes: [Api; 3],
    leader: u64,
    owner: Api,
    /// Every secret that must not be stored or logged.
    secrets: Vec<Vec<u8>>,
}

impl Team {
    async fn start() -> Self {
        let cluster = Cluster::start(PROGRAMS, 3).await;
        let owner = cluster.owner().await;
        let leader = cluster.leader(&owner).await;
        let nodes = [0, 1, 2].map(|offset| anonymous(&cluster, (leader + offset) % 3 + 1));
        let owner = nodes[0].with_token(&owner.token().unwrap());
        Self { cluster, nodes, leader, owner, secrets: Vec::new() }
    }

    /// Sends a request to both followers with one key, and expects the same successful response.
    async fn repeat(&self, session: &Api, request: &str, body: Value) -> Value {
        let (key, other) = (Uuid::now_v7(), session.on((self.leader + 1) % 3 + 1));
        let first = session.send_with_key(request, &body, key).await.json();
        assert_eq!(outcome(&first), "ok", "{request}: {first}");
        assert_eq!(other.send_with_key(request, &body, key).await.json(), first);
        first
    }

    fn keep_recovery_codes(&mut self, factor: &mut Factor, response: &Value) {
        factor.recovery_codes = serde_json::from_value(response["recovery_codes"].clone()).unwrap();
        assert_eq!(factor.recovery_codes.len(), 10);
        factor.recovery_codes.iter().for_each(|code| self.add_secret(code));
    }

    fn add_secret(&mut self, code: &str) {
        self.secrets.extend([code.into(), code.replace('-', "").into()]);
    }

    /// Sets up a factor. `code` is from the one that it replaces.
    async fn enroll(&mut self, session: &Api, code: Option<&str>) -> Factor {
        let proof = json!({"password": PASSWORD, "code": code});
        let mut factor = Factor::new(&self.repeat(session, "POST /v1/me/totp", proof).await);
        let first = json!({"code": factor.next_code()});
        session
            .fails("PUT /v1/me/totp", json!({"code": factor.stale_code()}), "second_factor_invalid")
            .await;
        let codes = self.repeat(session, "PUT /v1/me/totp", first).await;
        self.keep_recovery_codes(&mut factor, &codes);
        self.secrets.extend([factor.secret.clone().into(), factor.seed()]);
        factor
    }

    async fn add_user(&mut self, name: &str) -> (Api, Factor) {
        let body = json!({"name": name, "password": PASSWORD});
        let session =
            self.nodes[0].with_session(&self.nodes[0].ok("POST /v1/register", body).await);
        let factor = self.enroll(&session, None).await;
        (session, factor)
    }

    async fn a_code_works_once(&mut self) {
        let (ann, mut factor) = self.add_user("ann").await;
        // An old chatctl sends this body, and prints the message and the hint.
        let body = json!({"name": "ann", "password": PASSWORD});
        let refused = self.nodes[1].call("POST /v1/login", body).await;
        assert_eq!(outcome(&refused), "second_factor_required");
        let text = |field| refused["error"][field].as_str().unwrap();
        assert!(text("message").contains("two-factor") && text("hint").contains("upgrade chatctl"));

        for code in [factor.next_code(), factor.recovery_code().to_lowercase()] {
            let guess = json!({"name": "ann", "password": "not the password", "code": code});
            self.nodes[0].fails("POST /v1/login", guess, "bad_credentials").await;
            let logins =
                join_all(self.nodes.iter().map(|node| log_in(node, "ann", Some(&code)))).await;
            let mut errors: Vec<_> = logins.iter().map(outcome).collect();
            errors.sort_unstable();
            assert_eq!(errors, ["ok", "second_factor_invalid", "second_factor_invalid"]);
        }
        let security = ann.get("/v1/me/security").await;
        assert_eq!(
            (&security["totp"], &security["recovery_codes_left"]),
            (&json!(true), &json!(9))
        );
    }

    async fn changes_need_the_password_and_a_code(&mut self) {
        let (bob, mut old) = self.add_user("bob").await;
        let proof = |code: String| json!({"password": PASSWORD, "code": code});
        for request in ["POST /v1/me/totp", "DELETE /v1/me/totp", "POST /v1/me/totp/recovery-codes"]
        {
            bob.fails(request, json!({"password": PASSWORD}), "second_factor_required").await;
            bob.fails(request, json!({"code": old.recovery_codes[0]}), "confirmation_required")
                .await;
        }
        let replaced = old.recovery_code();
        let request = "POST /v1/me/totp/recovery-codes";
        let codes = self.repeat(&bob, request, proof(old.recovery_code())).await;
        self.keep_recovery_codes(&mut old, &codes);
        assert_eq!(outcome(&log_in(&bob, "bob", Some(&replaced)).await), "second_factor_invalid");

        let other_session =
            bob.with_session(&log_in(&bob, "bob", Some(&old.recovery_code())).await);
        let mut new = self.enroll(&bob, Some(&old.next_code())).await;
        other_session.fails("GET /v1/me", Value::Null, "session_ended").await;
        bob.fails("DELETE /v1/me/totp", proof(old.recovery_code()), "second_factor_invalid").await;
        self.repeat(&bob, "DELETE /v1/me/totp", proof(new.next_code())).await;
        assert_eq!(outcome(&log_in(&bob, "bob", None).await), "ok");
    }

    async fn a_reset_link_needs_a_code_unless_an_admin_removes_the_factor(&mut self) {
        let (cat, mut factor) = self.add_user("cat").await;
        let link = self.owner.ok("POST /v1/admin/users/cat/reset", Value::Null).await;
        let reset = async |code: Option<String>| {
            let body = json!({"token": link["token"], "new_password": PASSWORD, "code": code});
            self.nodes[1].call("POST /v1/reset", body).await
        };
        assert_eq!(outcome(&reset(None).await), "second_factor_required");
        assert_eq!(outcome(&reset(Some(factor.stale_code())).await), "second_factor_invalid");
        let cat = cat.with_session(&reset(Some(factor.next_code())).await);

        for request in ["GET /v1/admin/users/ann/totp", "DELETE /v1/admin/users/ann/totp"] {
            cat.fails(request, Value::Null, "not_allowed").await;
        }
        assert_eq!(self.owner.get("/v1/admin/users/cat/totp").await, json!({"totp": true}));
        self.owner.ok("DELETE /v1/admin/users/cat/totp", Value::Null).await;
        assert_eq!(self.owner.get("/v1/admin/users/cat/totp").await, json!({"totp": false}));
        assert_eq!(outcome(&log_in(&cat, "cat", None).await), "ok");
        assert_eq!(self.audited_removal("cat").await["by"], "owner");
    }

    async fn audited_removal(&self, user: &str) -> Value {
        let audit = self.owner.get("/v1/admin/audit").await;
        let mut entries = audit["items"].as_array().unwrap().iter();
        let found = entries.find(|it| it["act"] == "remove_second_factor" && it["user"] == user);
        found.unwrap_or_else(|| panic!("{audit}")).clone()
    }

    async fn guesses_share_one_limit_through_a_failover(&mut self) {
        let (dan, mut factor) = self.add_user("dan").await;
        let login = json!({"name": "dan", "password": PASSWORD, "code": factor.recovery_code()});
        let key = Uuid::now_v7();
        assert_eq!(outcome(&dan.send_with_key("POST /v1/login", &login, key).await.json()), "ok");
        let guess = factor.stale_code();
        for node in &self.nodes {
            assert_eq!(outcome(&log_in(node, "dan", Some(&guess)).await), "second_factor_invalid");
        }
        self.cluster.kill(self.leader);
        for node in &self.nodes[..2] {
            assert_eq!(outcome(&log_in(node, "cat", None).await), "ok", "there is a new leader");
        }
        let guesses = (0..8).map(|number| log_in(&self.nodes[number % 2], "dan", Some(&guess)));
        let mut responses = join_all(guesses).await;
        responses.retain(|response| outcome(response) != "second_factor_invalid");
        assert!(responses.len() >= 6, "only two of the five guesses were left: {responses:?}");
        responses.push(log_in(&dan, "dan", Some(&factor.next_code())).await);
        for response in responses {
            assert_eq!(outcome(&response), "second_factor_locked");
            let message = response["error"]["message"].as_str().unwrap();
            assert!(message.ends_with("try again in 1 minute"), "{message}");
        }
        let retry = self.nodes[1].send_with_key("POST /v1/login", &login, key).await.json();
        assert_eq!(outcome(&retry), "ok", "a retry is not a guess");
        assert_eq!(outcome(&log_in(&dan, "dan", Some(&factor.recovery_code())).await), "ok");
    }

    /// Returns the owner's factor.
    async fn the_requirement_makes_users_enroll(&mut self) -> Factor {
        let (owner, on) = (self.owner.clone(), json!({"require_second_factor": true}));
        owner.fails("PATCH /v1/admin/settings", on.clone(), "enrollment_required").await;
        let mut factor = self.enroll(&owner, None).await;
        let before = owner.with_session(&log_in(&owner, "cat", None).await);
        owner.ok("PATCH /v1/admin/settings", on).await;
        before.fails("GET /v1/me", Value::Null, "session_ended").await;
        let cat = owner.with_session(&log_in(&owner, "cat", None).await);
        cat.fails("GET /v1/channels", Value::Null, "enrollment_required").await;
        self.enroll(&cat, None).await;
        cat.get("/v1/channels").await;
        let proof = json!({"password": PASSWORD, "code": factor.recovery_code()});
        owner.fails("DELETE /v1/me/totp", proof, "second_factor_mandatory").await;
        factor
    }

    /// Returns the owner's new factor.
    async fn an_operator_rescues_the_owner(&mut self, mut lost: Factor) -> Factor {
        let dir = self.cluster.node_dir(self.leader % 3 + 1);
        let link =
            stdout_of(Command::new(PROGRAMS.node).args(["rescue", "@Owner", "--dir"]).arg(dir));
        self.add_secret(link.trim_end().rsplit('=').next().unwrap());
        let node = self.nodes[1].clone();
        for _ in 0..5 {
            log_in(&node, "owner", Some(&lost.stale_code())).await;
        }
        let locked = log_in(&node, "owner", Some(&lost.next_code())).await;
        assert_eq!(outcome(&locked), "second_factor_locked");

        let reset = json!({"token": link, "new_password": PASSWORD});
        let owner = self.owner.with_session(&node.ok("POST /v1/reset", reset.clone()).await);
        self.owner.fails("GET /v1/me", Value::Null, "session_ended").await;
        assert_eq!(owner.get("/v1/me/security").await["must_enroll"], true);
        let factor = self.enroll(&owner, None).await;
        self.owner = owner;
        assert_eq!(outcome(&node.call("POST /v1/reset", reset).await), "second_factor_required");
        factor
    }

    async fn factors_survive_a_restore_only_with_the_seal_key(&mut self, mut factor: Factor) {
        let backup = self.cluster.dir().join("backup");
        fs::write(&backup, self.owner.download("/v1/admin/backup").await).unwrap();
        let used_since = factor.recovery_code();
        assert_eq!(outcome(&log_in(&self.owner, "owner", Some(&used_since)).await), "ok");
        let metrics = self.owner.send_once("GET /metrics", Value::Null).await;
        self.assert_no_secret_in("the metrics", &metrics.body);
        self.cluster.kill_all(&[self.leader % 3 + 1, (self.leader + 1) % 3 + 1]);
        self.assert_no_secret_under(&self.cluster.dir());

        let key = self.cluster.node_dir(1).join("seal.key");
        let restore = |flag: &str| {
            let dir = tempfile::tempdir().unwrap();
            let arguments = ["restore", flag, "--nodes", "127.0.0.1", "--dir"];
            stdout_of(
                Command::new(PROGRAMS.node)
                    .args(arguments)
                    .arg(dir.path().join("team"))
                    .arg(&backup),
            )
        };
        let printed = restore(&format!("--seal-key={}", key.display()));
        assert!(printed.contains("Second factors (4) are as they were"), "{printed}");
        assert!(restore("--forget-sealed").contains("All second factors (4) were deleted"));

        let mut kept = Cluster::restore_sealed(PROGRAMS, 1, &backup, &key);
        let mut forgotten = Cluster::restore_without_sealed(PROGRAMS, 1, &backup);
        tokio::join!(kept.spawn_all(), forgotten.spawn_all());
        let node = anonymous(&kept, 1);
        assert_eq!(outcome(&log_in(&node, "owner", None).await), "second_factor_required");
        for code in [factor.next_code(), used_since] {
            assert_eq!(outcome(&log_in(&node, "owner", Some(&code)).await), "ok");
        }
        let node = anonymous(&forgotten, 1);
        let owner = node.with_session(&log_in(&node, "owner", None).await);
        owner.fails("GET /v1/channels", Value::Null, "enrollment_required").await;
        owner.ok("POST /v1/me/totp", json!({"password": PASSWORD})).await;
    }

    /// Searches data directories, logs and the backup.
    fn assert_no_secret_under(&self, path: &Path) {
        if path.is_dir() {
            for entry in fs::read_dir(path).unwrap() {
                self.assert_no_secret_under(&entry.unwrap().path());
            }
        } else if path.is_file() {
            self.assert_no_secret_in(&path.display().to_string(), &fs::read(path).unwrap());
        }
    }

    fn assert_no_secret_in(&self, place: &str, bytes: &[u8]) {
        // Log segments are preallocated with zeros.
        let is_used = |block: &[u8]| *block != [0; 4_096][..block.len()];
        let blocks = bytes.chunks(4_096).rposition(is_used).map_or(0, |last| last + 1);
        let used = &bytes[..bytes.len().min(blocks * 4_096)];
        for secret in &self.secrets {
            let found = memchr::memmem::find(used, secret);
            assert_eq!(found, None, "{place} contains {}", secret.escape_ascii());
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn second_factors_work_through_a_failover_and_a_restore() {
    require(program("oathtool", "oathtool"));
    let mut team = Team::start().await;
    team.a_code_works_once().await;
    team.changes_need_the_password_and_a_code().await;
    team.a_reset_link_needs_a_code_unless_an_admin_removes_the_factor().await;
    team.guesses_share_one_limit_through_a_failover().await;
    let lost = team.the_requirement_makes_users_enroll().await;
    let factor = team.an_operator_rescues_the_owner(lost).await;
    team.factors_survive_a_restore_only_with_the_seal_key(factor).await;
}
