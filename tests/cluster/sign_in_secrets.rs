//! Two-factor authentication, single sign-on and push work through `chatctl`, also after the death of the leader and
//! after a restore, and none of their secrets is ever written out.

use std::{
    fs,
    io::{BufRead, BufReader},
    iter,
    path::Path,
    process::{Child, ChildStdout},
};

use engine::seal::{Purpose, SEAL_KEY_FILE, SealKey};
use serde_json::{Value, json};
use tests::{
    api::text,
    authenticator::totp_code_in,
    cluster::{Cluster, PASSWORD, eventually},
    oidc_provider::{CLIENT_SECRET, OidcProvider},
    push_service::{self, PushService},
};
use uuid::Uuid;

use crate::{
    PROGRAMS,
    chatctl::Profiles,
    secret_search::{SecretSearch, files_in},
};

/// Small segments keep the search of the data directories short.
const CONFIG: &str = "[storage]\nsegment_bytes = 1048576\n[log]\nlevel = 'trace'";
/// The text of every message. The search must find it in each data directory and in the backup.
const CONTROL: &str = "a control value, not a secret";

/// The services around the cluster, and everything that the test has learned.
struct World {
    provider: OidcProvider,
    push: PushService,
    secrets: SecretSearch,
    /// The metrics and audit logs so far, each with a text that the search must find in it.
    responses: Vec<(String, &'static str)>,
}

/// A user's authenticator app and unused recovery codes.
struct Factor {
    seed: String,
    recovery_codes: Vec<String>,
}

/// A running `chatctl login --sso`. It is killed when dropped.
struct PendingLogin {
    child: Child,
    stdout: BufReader<ChildStdout>,
    token_hash: String,
}

impl Factor {
    /// The code of the current time step, or of the next one. A node accepts each step once.
    fn code(&self, steps_ahead: u64) -> String {
        totp_code_in(&self.seed, 30 * steps_ahead)
    }

    fn recovery_code(&mut self) -> String {
        self.recovery_codes.pop().unwrap()
    }
}

impl PendingLogin {
    fn start(cli: &Profiles<'_>) -> Self {
        let login = ["login", "--sso", "--wait", "30s", "--read", "stale", "-o", "json"];
        let mut child = cli.command("ann", &login).spawn().unwrap();
        let stdout = BufReader::new(child.stdout.take().unwrap());
        let mut login = Self { child, stdout, token_hash: String::new() };
        let shown = login.next_object();
        let (origin, hash) = text(&shown["url"]).split_once("/#/approve/").unwrap();
        assert!(cli.cluster.ids().into_iter().any(|id| cli.cluster.url(id) == origin), "{origin}");
        assert!(hash.to_uppercase().starts_with(&text(&shown["check_code"]).replace('-', "")));
        hash.clone_into(&mut login.token_hash);
        login
    }

    fn next_object(&mut self) -> Value {
        let mut line = String::new();
        if self.stdout.read_line(&mut line).unwrap() == 0 {
            panic!("{:?}", std::io::read_to_string(self.child.stderr.take().unwrap()));
        }
        serde_json::from_str(&line).unwrap()
    }
}

impl Drop for PendingLogin {
    fn drop(&mut self) {
        // Errors are ignored, because the process has normally exited.
        drop(self.child.kill());
        drop(self.child.wait());
    }
}

/// Sends a browser's request, and retries it on the running nodes while they are unavailable.
async fn post(cluster: &Cluster, path: &str, token: &str, body: Value) -> Value {
    let (api, key) = (cluster.api(1).with_token(token), Some(Uuid::now_v7()));
    let mut nodes = cluster.ids().into_iter().filter(|id| cluster.is_started(*id)).cycle();
    let mut result = Value::Null;
    eventually(&format!("{path} succeeds"), async || {
        let request =
            api.on(nodes.next().unwrap()).request_with(&format!("POST {path}"), &body, key);
        let Ok(response) = request.send().await else { return false };
        let status = response.status();
        result = response.json().await.unwrap();
        assert!(status.is_success() || status.as_u16() > 500, "{path}: {result}");
        status.is_success()
    })
    .await;
    result
}

fn stored_token(cli: &Profiles<'_>, user: &str) -> String {
    let file = cli.home.path().join(format!(".local/state/holdfast/{user}.json"));
    let session: Value = serde_json::from_slice(&fs::read(file).unwrap()).unwrap();
    text(&session["token"]).to_owned()
}

impl World {
    async fn start() -> Self {
        let mut secrets = SecretSearch::new();
        secrets.add("the password", PASSWORD);
        secrets.add("the client secret", CLIENT_SECRET);
        secrets.add("the push endpoint's path", push_service::SECRET_PATH);
        secrets.add("the push auth secret", push_service::AUTH);
        let (provider, push) = (OidcProvider::start().await, PushService::start().await);
        Self { provider, push, secrets, responses: Vec::new() }
    }

    fn config(&self) -> String {
        [CONFIG, push_service::NODE_CONFIG, &self.provider.config()].join("\n")
    }

    /// Runs a command that opens a session.
    fn sign_in(&mut self, cli: &Profiles<'_>, user: &str, arguments: &[&str]) {
        cli.stdout(user, arguments);
        self.secrets.add("a session token", &stored_token(cli, user));
    }

    fn add_code(&mut self, name: &str, code: &str) {
        self.secrets.add(name, code);
        self.secrets.add(name, &code.replace('-', ""));
    }

    fn recovery_codes(&mut self, printed: &str) -> Vec<String> {
        printed.lines().for_each(|code| self.add_code("a recovery code", code));
        assert_eq!(printed.lines().count(), 10, "{printed}");
        printed.lines().map(str::to_owned).collect()
    }

    fn enroll(&mut self, cli: &Profiles<'_>, user: &str, flags: &[&str]) -> Factor {
        let seed = cli.stdout(user, &[&["account", "2fa", "enable"], flags].concat());
        let mut factor = Factor { seed: seed.trim().to_owned(), recovery_codes: Vec::new() };
        self.secrets.add("a TOTP seed", &factor.seed);
        let printed = cli.stdout(user, &["account", "2fa", "confirm", &factor.code(0)]);
        factor.recovery_codes = self.recovery_codes(&printed);
        factor
    }

    /// Takes Ann through the provider, and returns the response of `POST /v1/sso/finish`.
    async fn visit_provider(&self, cluster: &Cluster, purpose: &str, token: &str) -> Value {
        let start = json!({"purpose": purpose});
        let started = post(cluster, "/v1/sso/start", token, start).await;
        let claims = json!({"sub": "7", "preferred_username": "ann"});
        let finish = self.provider.authorize(&started, claims);
        post(cluster, "/v1/sso/finish", token, finish).await
    }

    /// Signs Ann's browser in, and returns its session token.
    async fn open_browser(&mut self, cluster: &Cluster, code: Option<&str>) -> String {
        let mut response = self.visit_provider(cluster, "login", "").await;
        if let Some(code) = code {
            let body = json!({"ticket": response["second_factor_ticket"], "code": code});
            response = post(cluster, "/v1/sso/verify", "", body).await;
        }
        self.secrets.add("a session token", text(&response["token"]));
        text(&response["token"]).to_owned()
    }

    /// Approves the login, and shares the browser's confirmation with it.
    async fn approve(
        &mut self,
        cli: &Profiles<'_>,
        browser: &str,
        code: Option<String>,
        mut login: PendingLogin,
    ) {
        self.visit_provider(cli.cluster, "confirm", browser).await;
        let body =
            json!({"token_hash": login.token_hash, "code": code, "share_confirmation": true});
        post(cli.cluster, "/v1/me/approvals", browser, body).await;
        let response = login.next_object();
        assert!(response["user"]["name"] == "ann" && response["expires"].is_string(), "{response}");
        assert!(login.child.wait().unwrap().success());
        self.secrets.add("a session token", &stored_token(cli, "ann"));
    }

    async fn subscribe(&self, cluster: &Cluster, browser: &str, device: &str) {
        post(cluster, "/v1/me/push", browser, self.push.subscription(device)).await;
    }

    /// Checks that a direct message and a test notification reach Ann's only device, and removes it.
    async fn use_push(&self, cli: &Profiles<'_>, device: &str) {
        cli.stdout("owner", &["send", "@ann", CONTROL]);
        eventually("the message is pushed", async || !self.push.pushes(device).is_empty()).await;
        let listed = cli.json("ann", &["account", "push", "list"]).remove(0);
        assert_eq!(listed["service"], "127.0.0.1");
        let test = ["account", "push", "test", text(&listed["id"])];
        assert_eq!(cli.json("ann", &test)[0]["sent"], true);
        assert!(self.push.pushes(device).len() >= 2);
        // Failures are the most likely to log an endpoint.
        self.push.respond(device, push_service::Response::Status(500));
        assert_eq!(cli.failure("ann", &test), (1, "push_failed".to_owned()));
        cli.stdout("ann", &["account", "push", "remove", text(&listed["id"])]);
        assert!(cli.json("ann", &["account", "push", "list"]).is_empty());
    }

    async fn record_metrics_and_audit_log(&mut self, cli: &Profiles<'_>) {
        let (cluster, token) = (cli.cluster, stored_token(cli, "owner"));
        for id in cluster.ids().into_iter().filter(|id| cluster.is_started(*id)) {
            let metrics =
                cluster.api(id).with_token(&token).send_once("GET /metrics", Value::Null).await;
            self.responses.push((metrics.text(), "# TYPE holdfast_"));
        }
        let audit = cli.stdout("owner", &["admin", "audit", "-o", "json"]);
        self.responses.push((audit, "require_second_factor"));
    }

    /// Adds the seal key, and the private VAPID key that it unseals from the backup.
    fn add_keys(&mut self, key_file: &Path, backup: &Path) {
        self.secrets.add_bytes("the seal key", &fs::read(key_file).unwrap());
        let mut reader = engine::backup::Source::open(backup).unwrap();
        let state = chat::State::read_checkpoint(iter::from_fn(|| reader.state().transpose()));
        let sealed = state.unwrap().push_key().unwrap().private.clone();
        let key = SealKey::load(key_file).unwrap().unwrap();
        self.secrets.add_bytes("the VAPID key", &key.open(Purpose::VapidKey, &sealed).unwrap());
    }

    /// Searches everything that these stopped clusters have written or returned.
    fn search(mut self, clusters: [&Cluster; 2], backup: &Path) {
        for issued in &self.provider.stand_in().issued {
            self.secrets.add("a code or token of the provider", issued);
        }
        let search = |place: &str, bytes: &[u8], control: &str| {
            self.secrets.assert_absent(place, bytes);
            let mut controls = SecretSearch::new();
            controls.add("the control", control);
            controls.find(bytes).is_some()
        };
        for (response, control) in &self.responses {
            assert!(search(response, response.as_bytes(), control), "{response}");
        }
        let mut with_control = Vec::new();
        for file in clusters.iter().flat_map(|cluster| files_in(&cluster.dir())) {
            let (place, bytes) = (file.display().to_string(), fs::read(&file).unwrap());
            if file.ends_with(SEAL_KEY_FILE) {
                assert_eq!(self.secrets.find(&bytes), Some("the seal key as raw bytes"));
            } else if file.ends_with("node.log") {
                assert!(search(&place, &bytes, "DEBUG node::run"), "{place} is verbose");
            } else if search(&place, &bytes, CONTROL) {
                with_control.push(file);
            }
        }
        let data = |it: &Cluster| {
            it.ids().into_iter().map(|id| it.node_dir(id).join("data")).collect::<Vec<_>>()
        };
        for place in clusters.into_iter().flat_map(data).chain([backup.to_owned()]) {
            assert!(with_control.iter().any(|file| file.starts_with(&place)), "{place:?}");
        }
    }
}

/// Turns on all three features. Returns the factors of the owner, who has a password, and of Ann, who has none.
async fn set_up(world: &mut World, cli: &Profiles<'_>) -> (Factor, Factor) {
    world.sign_in(cli, "owner", &["register", "owner", "--invite", &cli.cluster.owner_token()]);
    cli.stdout("owner", &["admin", "settings", "--sso-signup", "on"]);
    let browser = world.open_browser(cli.cluster, None).await;
    world.approve(cli, &browser, None, PendingLogin::start(cli)).await;
    let factors = (world.enroll(cli, "owner", &[]), world.enroll(cli, "ann", &[]));
    let flags = "admin settings --push on --push-text on --require-2fa on --sso-group staff";
    let shown = cli.stdout("owner", &flags.split(' ').collect::<Vec<_>>());
    let expected = "push            on\npush-text       on\nrequire-2fa     on\npassword-login  on\n\
                    sso-signup      on\nsso-group       staff\nlink-previews   off\nsnapshots       on\n";
    assert!(shown.ends_with(expected), "{shown}");
    cli.stdout("ann", &["send", "@owner", CONTROL]);
    factors
}

/// A new member must enroll, and then needs the factor even with a reset link, until an admin removes it.
fn require_and_remove_a_factor(world: &mut World, cli: &Profiles<'_>) {
    world.sign_in(cli, "bob", &["register", "bob"]);
    assert_eq!(cli.failure("bob", &["inbox"]), (1, "enrollment_required".to_owned()));
    let mut bob = world.enroll(cli, "bob", &[]);
    let link = cli.stdout("owner", &["admin", "reset-password", "bob"]);
    let reset = ["reset-password", link.trim()];
    assert_eq!(cli.failure("bob", &reset), (1, "second_factor_required".to_owned()));
    world.sign_in(cli, "bob", &[&reset[..], &["--code", &bob.recovery_code()]].concat());
    let status = cli.stdout("bob", &["account", "2fa", "status"]);
    assert_eq!(status, "on (required by the team); recovery codes left: 9\n");
    let replace = ["account", "2fa", "recovery-codes", "--code", &bob.recovery_code()];
    bob.recovery_codes = world.recovery_codes(&cli.stdout("bob", &replace));
    world.enroll(cli, "bob", &["--code", &bob.recovery_code()]);
    cli.stdout("owner", &["admin", "remove-2fa", "bob"]);
    assert_eq!(cli.failure("bob", &["whoami"]).0, 1);
    let again = cli.run("owner", &["admin", "remove-2fa", "bob"]);
    assert!(String::from_utf8(again.stderr).unwrap().contains("nothing to remove"));
}

/// The owner gets back in with access to a node's host.
fn rescue_the_owner(world: &mut World, cli: &Profiles<'_>) {
    let link = crate::rescue::rescue(cli.cluster, 2, &["owner"]).unwrap();
    world.secrets.add("the rescue link", link.rsplit('=').next().unwrap());
    world.sign_in(cli, "owner", &["reset-password", &link]);
    assert_eq!(cli.json("owner", &["account", "2fa", "status"])[0]["must_enroll"], true);
    world.enroll(cli, "owner", &[]);
    let audit = cli.stdout("owner", &["admin", "audit"]);
    for entry in [
        "(host) rescue user=owner",
        "owner remove_second_factor user=bob",
        "owner require_second_factor enabled=true",
        "owner push_text enabled=true",
        "owner sso_signup by_group=true enabled=true",
    ] {
        assert!(audit.contains(entry), "{entry}: {audit}");
    }
}

async fn use_restored(world: &mut World, cli: &Profiles<'_>, mut owner: Factor, mut ann: Factor) {
    assert_eq!(cli.failure("owner", &["login", "owner"]), (1, "second_factor_required".to_owned()));
    world.sign_in(cli, "owner", &["login", "owner", "--code", &owner.recovery_code()]);
    let browser = world.open_browser(cli.cluster, Some(&ann.code(1))).await;
    world.approve(cli, &browser, Some(ann.recovery_code()), PendingLogin::start(cli)).await;
    world.subscribe(cli.cluster, &browser, "tablet").await;
    world.use_push(cli, "tablet").await;

    // The shared confirmation replaces the password that Ann does not have.
    cli.stdout("owner", &["admin", "settings", "--require-2fa", "off"]);
    cli.stdout("ann", &["account", "2fa", "disable", "--code", &ann.recovery_code()]);
    assert_eq!(cli.failure("ann", &["account", "unlink-sso"]), (1, "password_required".to_owned()));
    let passwd = cli.with_input("ann", &["passwd", "--password-stdin"], PASSWORD);
    assert!(passwd.status.success(), "{passwd:?}");
    cli.stdout("ann", &["account", "unlink-sso"]);
    assert_eq!(cli.json("ann", &["account", "2fa", "status"])[0]["sso_linked"], false);
    world.record_metrics_and_audit_log(cli).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn sign_in_and_push_survive_a_failover_and_a_restore_and_no_secret_is_written_out() {
    let mut world = World::start().await;
    let mut cluster = Cluster::start_with(PROGRAMS, 3, &world.config()).await;
    let cli = Profiles { cluster: &cluster, home: tempfile::tempdir().unwrap() };
    let (owner, mut ann) = set_up(&mut world, &cli).await;
    let browser = world.open_browser(&cluster, Some(&ann.recovery_code())).await;
    world.subscribe(&cluster, &browser, "phone").await;
    let code = owner.code(1);
    world.sign_in(&cli, "owner", &["login", "owner", "--code", &code]);
    world.record_metrics_and_audit_log(&cli).await;

    // The leader dies while a login polls it.
    cli.stdout("owner", &["cluster", "transfer", "1"]);
    cli.stdout("ann", &["logout"]);
    cluster.converged(&cluster.client_with(&[1], Some(stored_token(&cli, "owner")))).await;
    let (login, home) = (PendingLogin::start(&cli), cli.home);
    cluster.kill(1);
    let cli = Profiles { cluster: &cluster, home };
    world.approve(&cli, &browser, Some(ann.recovery_code()), login).await;
    let replay = cli.failure("owner", &["login", "owner", "--code", &code]);
    assert_eq!(replay, (1, "second_factor_invalid".to_owned()));
    world.use_push(&cli, "phone").await;
    require_and_remove_a_factor(&mut world, &cli);
    let backup = cluster.dir().join("team.backup");
    cli.stdout("owner", &["backup", backup.to_str().unwrap()]);
    rescue_the_owner(&mut world, &cli);
    world.record_metrics_and_audit_log(&cli).await;
    cluster.kill_all(&[2, 3]);

    let key_file = cluster.node_dir(1).join(SEAL_KEY_FILE);
    let mut restored = Cluster::restore_sealed(PROGRAMS, 1, &backup, &key_file);
    restored.configure(&world.config());
    restored.spawn_all().await;
    let cli = Profiles { cluster: &restored, home: tempfile::tempdir().unwrap() };
    use_restored(&mut world, &cli, owner, ann).await;
    restored.kill(1);

    world.add_keys(&key_file, &backup);
    world.search([&cluster, &restored], &backup);
}
