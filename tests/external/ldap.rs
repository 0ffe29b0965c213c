//! LDAP sign-in against `slapd` and Samba, with the manual's recipes.

use std::{fs, path::Path, process::Command, time::Duration};

use futures_util::{StreamExt as _, stream::FuturesUnordered};
use memchr::memmem;
use reqwest::RequestBuilder;
use rustls::pki_types::{CertificateDer, pem::PemObject as _};
use serde_json::{Value, json};
use tests::{
    api::{Api, ApiResponse, outcome, text},
    cluster::{Cluster, PASSWORD, eventually, free_ports},
    directory::{
        Directory, MANUAL, PERSON_PASSWORD, SERVICE_PASSWORD, openldap_person, samba_person,
    },
    operator_cli::stdout_of,
};
use uuid::Uuid;

use crate::PROGRAMS;

/// Small segments keep the search of the data directories short.
const CONFIG: &str = "recheck = '1s'\n[storage]\nsegment_bytes = 1048576\n[log]\nlevel = 'trace'\n\
                      [limits]\nfailed_logins_per_name = 100\nfailed_logins_per_address = 100\n";
/// The period in `CONFIG`.
const RECHECK: Duration = Duration::from_secs(1);
/// The node's limit on sign-ins from one address that wait for the directory.
const WAITING_PER_ADDRESS_MAX: usize = 8;
/// The node's limit on all requests to the directory.
const REQUESTS_MAX: usize = 16;

/// A cluster with a directory and an owner.
struct Team {
    cluster: Cluster,
    directory: Directory,
    api: Api,
    owner: String,
}

impl Team {
    async fn start(nodes: usize, directory: Directory, urls: &[&str], lines: &str) -> Self {
        let mut cluster = Cluster::init(PROGRAMS, nodes);
        directory.configure(&cluster, urls, &format!("{lines}{CONFIG}"));
        cluster.spawn_all().await;
        let owner = cluster.owner().await.token().unwrap();
        Self { api: cluster.api(1), cluster, directory, owner }
    }

    async fn call(&self, line: &str, token: &str, body: Value) -> Value {
        send(self.api.with_token(token).request_with(line, &body, None)).await
    }

    async fn try_password(&self, name: &str, password: &str) -> Value {
        self.call("POST /v1/ldap/login", "", json!({"name": name, "password": password})).await
    }

    async fn sign_in(&self, name: &str) -> Value {
        self.try_password(name, PERSON_PASSWORD).await
    }

    async fn accepts(&self, session: &Value) -> bool {
        self.call("GET /v1/me", text(&session["token"]), Value::Null).await["name"].is_string()
    }

    async fn wait_for_recheck(&self, what: &str, condition: impl Fn(&Value) -> bool) {
        let status = async || self.call("GET /v1/admin/sso", &self.owner, Value::Null).await;
        eventually(what, async || condition(&status().await)).await;
    }

    /// Checks that a person whom the directory has locked out cannot sign in, but keeps their session.
    async fn assert_only_locked_out(&self, name: &str, session: &Value) {
        assert_eq!(outcome(&self.sign_in(name).await), "bad_credentials");
        self.assert_prints(&self.owner, &format!("admin ldap {name}"), "matches ldap.filter");
        // A recheck that passes leaves no trace to wait for.
        tokio::time::sleep(3 * RECHECK).await;
        assert!(self.accepts(session).await);
    }

    /// Checks that a disabled person loses their session, and that an admin sees the reason.
    async fn assert_disabled(&self, name: &str, session: &Value, attribute: &str) {
        eventually("the session ends", async || !self.accepts(session).await).await;
        assert_eq!(outcome(&self.sign_in(name).await), "bad_credentials");
        let reason = format!("the account is disabled; change its {attribute}");
        self.assert_prints(&self.owner, &format!("admin ldap {name}"), &reason);
    }

    /// Runs `chatctl` with this token or else the stored session, and returns all its output.
    fn chatctl(&self, token: &str, line: &str) -> String {
        let mut command = Command::new(PROGRAMS.chatctl());
        command
            .env_clear()
            .env("HOME", self.cluster.dir())
            .env("HOLDFAST_PASSWORD", PERSON_PASSWORD);
        command.envs((!token.is_empty()).then_some(("HOLDFAST_TOKEN", token)));
        command.args(["--endpoint", self.cluster.url(1), "--ca"]).arg(self.cluster.ca());
        let output = command.args(line.split(' ')).output().unwrap();
        String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
    }

    #[track_caller]
    fn assert_prints(&self, token: &str, line: &str, expected: &str) {
        let output = self.chatctl(token, line);
        assert!(output.contains(expected), "{line}: {output}");
    }

    /// Restarts the first node with new contents in one of its files.
    async fn restart_with(&mut self, file: &str, contents: impl AsRef<[u8]>) {
        self.cluster.kill(1);
        fs::write(self.cluster.node_dir(1).join(file), contents).unwrap();
        self.cluster.spawn(1);
        self.cluster.ready(1).await;
    }

    /// Runs the manual's command for the sign-in policies.
    fn set_policies(&self) {
        let line = MANUAL.lines().find(|it| it.contains("$ chatctl admin settings")).unwrap();
        self.assert_prints(&self.owner, line.split_once("$ chatctl ").unwrap().1, "sso-group");
    }
}

async fn send(request: RequestBuilder) -> Value {
    // A sign-in may wait for a directory that hangs.
    ApiResponse::of(request.timeout(Duration::from_secs(30))).await.json()
}

#[track_caller]
fn username(session: &Value) -> &str {
    session["user"]["name"].as_str().unwrap_or_else(|| panic!("{session} is no session"))
}

fn change(dn: &str, lines: &str) -> String {
    format!("dn: {dn},dc=example,dc=org\nchangetype: modify\n{lines}\n\n")
}

fn assert_no_password_in(path: &Path) {
    if path.is_dir() {
        fs::read_dir(path).unwrap().for_each(|it| assert_no_password_in(&it.unwrap().path()));
    } else if !path.is_symlink() && !path.ends_with("ldap.secret") {
        let bytes = fs::read(path).unwrap();
        for password in [PERSON_PASSWORD, SERVICE_PASSWORD] {
            assert_eq!(memmem::find(&bytes, password.as_bytes()), None, "{}", path.display());
        }
    }
}

/// The first URL refuses connections, and the second needs `StartTLS`.
#[tokio::test(flavor = "multi_thread")]
async fn openldap_signs_people_in_by_their_id() {
    let directory = Directory::openldap().await;
    let (down, up) =
        (format!("ldaps://127.0.0.1:{}", free_ports(1)[0] + 1), directory.ldap.clone());
    let mut team = Team::start(3, directory, &[&down, &up], "").await;
    let setup = team.call("GET /v1/setup", "", Value::Null).await;
    assert_eq!((&setup["ldap"]["label"], setup.get("sso")), (&json!("Company account"), None));
    let doctor = team.chatctl(&team.owner, "doctor");
    for (line, count) in [
        (format!("{down}: cannot connect"), 3),
        (format!("{up}: the bind works"), 3),
        ("never checked".to_owned(), 1),
    ] {
        assert_eq!(doctor.matches(&line).count(), count, "{doctor}");
    }
    assert_eq!(outcome(&team.sign_in("ann").await), "sso_account_unknown");
    team.assert_prints(&team.owner, "admin ldap ann", "but has no account");
    links_and_invites(&team).await;
    team.set_policies();
    assert!(!team.chatctl(&team.owner, "doctor").contains("never checked"));
    refusals_look_alike(&team).await;

    // A retry on another node opens no second session.
    let (key, body) = (Uuid::now_v7(), json!({"name": " ANN ", "password": PERSON_PASSWORD}));
    let mut sessions = Vec::new();
    for node in [2, 3] {
        let session =
            send(team.api.on(node).request_with("POST /v1/ldap/login", &body, Some(key))).await;
        let list = team.call("GET /v1/me/sessions", text(&session["token"]), Value::Null).await;
        sessions.push(list["items"].as_array().unwrap().len());
    }
    assert_eq!(sessions[0], sessions[1]);

    team.directory.modify(&format!(
        "dn: uid=bob,dc=example,dc=org\nchangetype: modrdn\nnewrdn: uid=robert\ndeleteoldrdn: 1\n\n{}{}",
        openldap_person("bob"),
        change("cn=chat", "replace: member\nmember: uid=ann,dc=example,dc=org\nmember: uid=robert,dc=example,dc=org\nmember: uid=bob,dc=example,dc=org"),
    ));
    assert_eq!(username(&team.sign_in("robert").await), "bob");
    assert_eq!(username(&team.sign_in("bob").await), "bob-2");
    team.assert_prints(&team.owner, "admin suspend bob-2", "bob-2");
    assert_eq!(outcome(&team.sign_in("bob").await), "account_suspended");
    team.assert_prints(&team.owner, "admin ldap bob", "@bob-2 is suspended");
    second_factor_in_a_terminal(&team);

    for _ in 0..5 {
        assert_eq!(outcome(&team.try_password("Robert", "wrong").await), "bad_credentials");
    }
    assert_eq!(outcome(&team.sign_in("robert").await), "bad_credentials");
    team.assert_prints(&team.owner, "admin ldap robert", "5 wrong passwords");
    team.cluster.kill_all(&[1, 2, 3]);
    assert!(team.cluster.log(1).contains("TRACE") || team.cluster.log(1).contains("DEBUG"));
    assert_no_password_in(&team.cluster.dir());
}

/// Ann links the account `anna`, and Bob uses an invite.
async fn links_and_invites(team: &Team) {
    let invite = async || team.call("POST /v1/admin/invites", &team.owner, json!({})).await;
    let account = json!({"name": "anna", "password": PASSWORD, "invite": invite().await["link"]});
    let anna = team.call("POST /v1/register", "", account).await;
    let anna = text(&anna["token"]);
    for (own, expected) in [
        (None, "confirmation_required"),
        (Some("not the password"), "bad_credentials"),
        (Some(PASSWORD), "ok"),
    ] {
        let link = json!({"purpose": "link", "name": "ann", "password": PERSON_PASSWORD, "account_password": own});
        assert_eq!(outcome(&team.call("POST /v1/ldap/login", anna, link).await), expected);
    }
    assert_eq!(username(&team.sign_in("ann").await), "anna");
    let invited = format!("login --ldap bob --invite {}", text(&invite().await["link"]));
    team.assert_prints("", &invited, "logged in as bob (member)");
    let as_bob = json!({"purpose": "confirm", "name": "bob", "password": PERSON_PASSWORD});
    assert_eq!(outcome(&team.call("POST /v1/ldap/login", anna, as_bob).await), "identity_mismatch");
    assert_eq!(
        outcome(&team.call("GET /v1/admin/ldap?name=bob", anna, Value::Null).await),
        "not_allowed"
    );
}

async fn refusals_look_alike(team: &Team) {
    let wrong = team.try_password("ann", "wrong").await;
    assert_eq!(outcome(&wrong), "bad_credentials");
    assert_eq!(team.try_password("ann", "").await, wrong);
    for name in ["eve", "nobody", "", "*", "an*", "\\61nn", "ann)(uid=*", "x)(|(uid=ann", "ann\0"] {
        assert_eq!(team.sign_in(name).await, wrong, "{name}");
    }
    team.assert_prints(
        &team.owner,
        "admin ldap eve",
        "eve cannot sign in: the entry does not match ldap.filter",
    );
    team.assert_prints(&team.owner, "admin ldap nobody", "no entry under ldap.base_dn");
    team.assert_prints(&team.owner, "admin ldap ann", "is linked to @anna");
}

/// The stored session is of the account `bob`, which has no local password.
fn second_factor_in_a_terminal(team: &Team) {
    team.assert_prints("", "account 2fa enable", "--ldap NAME --confirm");
    team.assert_prints("", "login --ldap robert --confirm", "confirmed");
    let json = |line: &str| {
        let output = team.chatctl("", line);
        serde_json::from_str::<Value>(output.lines().next().unwrap()).expect(&output)
    };
    let secret = json("-o json account 2fa enable")["secret"].clone();
    let oathtool = Command::new("oathtool").args(["--totp", "--base32", text(&secret)]).output();
    let totp = String::from_utf8(oathtool.expect("apt-get install -y oathtool").stdout).unwrap();
    let codes = json(&format!("-o json account 2fa confirm {}", totp.trim()));
    team.assert_prints("", "login --ldap robert", "second_factor_required");
    let with_code = format!("login --ldap robert --code {}", text(&codes["recovery_codes"][0]));
    team.assert_prints("", &with_code, "logged in as bob");
    for line in ["admin suspend bob", "admin suspend bob --undo"] {
        team.assert_prints(&team.owner, line, "bob");
    }
    team.assert_prints("", "whoami", "login --ldap robert");
}

#[tokio::test(flavor = "multi_thread")]
async fn openldap_signs_out_only_a_person_whom_it_excludes() {
    let directory = Directory::openldap().await;
    let url = directory.ldaps.clone();
    let mut team = Team::start(1, directory, &[&url], "").await;
    team.set_policies();
    let (ann, bob) = (team.sign_in("ann").await, team.sign_in("bob").await);
    let has_error = |part: &'static str| {
        move |it: &Value| it["error"].as_str().is_some_and(|it| it.contains(part))
    };
    let is_healthy = |it: &Value| it["error"].is_null() && it["checked"] == 2;

    // The filter matches nobody.
    let members = |team: &Team, names: [&str; 2]| {
        let lines = names.map(|name| format!("\nmember: uid={name},dc=example,dc=org")).concat();
        team.directory.modify(&change("cn=chat", &format!("replace: member{lines}")));
    };
    members(&team, ["nobody", "none"]);
    team.wait_for_recheck("entries are missing", has_error("finds no entry")).await;
    team.assert_prints(
        &team.owner,
        "doctor",
        "the filter finds no entry with uid and one entryUUID",
    );

    // The service account is refused.
    let set_password =
        |it: &str| change("cn=holdfast", &format!("replace: userPassword\nuserPassword: {it}"));
    team.directory.modify(&set_password("changed"));
    team.wait_for_recheck("the bind fails", has_error("ldap.bind_dn failed")).await;
    assert_eq!(outcome(&team.sign_in("ann").await), "sso_unavailable");
    team.wait_for_recheck("the binds pause", has_error("paused")).await;
    members(&team, ["ann", "bob"]);
    team.directory.modify(&set_password(SERVICE_PASSWORD));
    team.restart_with("ldap.secret", SERVICE_PASSWORD).await;
    team.wait_for_recheck("both pass", is_healthy).await;

    hanging_delays_no_chat_request(&team, text(&ann["token"])).await;
    team.wait_for_recheck("both pass again", is_healthy).await;
    assert!(team.accepts(&ann).await && team.accepts(&bob).await);

    team.directory.modify(&change(
        "uid=bob",
        "add: pwdAccountLockedTime\npwdAccountLockedTime: 000001010000Z",
    ));
    team.wait_for_recheck("Bob is refused", |it| it["refused"] == 1).await;
    assert!(team.accepts(&ann).await && !team.accepts(&bob).await);
    assert_eq!(outcome(&team.sign_in("bob").await), "bad_credentials");
    team.directory.modify(&change("uid=bob", "delete: pwdAccountLockedTime"));
    assert!(team.accepts(&team.sign_in("bob").await).await);
}

/// Ann is the only linked account, so no other passes a recheck.
#[tokio::test(flavor = "multi_thread")]
async fn openldap_signs_out_a_disabled_person_but_not_one_who_is_locked_out() {
    let directory = Directory::openldap().await;
    let url = directory.ldaps.clone();
    let team = Team::start(1, directory, &[&url], "").await;
    team.set_policies();
    let modify = |lines: &str| team.directory.modify(&change("uid=ann", lines));
    team.directory.modify(
        "dn: cn=policy,dc=example,dc=org\nobjectClass: device\nobjectClass: pwdPolicy\npwdAttribute: userPassword\n\
         pwdLockout: TRUE\npwdMaxFailure: 2\npwdLockoutDuration: 3600\n",
    );
    modify("add: pwdPolicySubentry\npwdPolicySubentry: cn=policy,dc=example,dc=org");
    let ann = team.sign_in("ann").await;
    for _ in 0..2 {
        assert_eq!(outcome(&team.try_password("ann", "wrong").await), "bad_credentials");
    }
    team.assert_only_locked_out("ann", &ann).await;

    modify("replace: pwdAccountLockedTime\npwdAccountLockedTime: 000001010000Z");
    team.assert_disabled("ann", &ann, "pwdAccountLockedTime").await;
    modify("delete: pwdAccountLockedTime");
    let ann = team.sign_in("ann").await;
    assert!(team.accepts(&ann).await);

    modify(
        "add: objectClass\nobjectClass: extensibleObject\n-\nadd: nsAccountLock\nnsAccountLock: TRUE",
    );
    team.assert_disabled("ann", &ann, "nsAccountLock").await;
}

async fn hanging_delays_no_chat_request(team: &Team, token: &str) {
    team.directory.signal("STOP");
    let sign_ins = (0..=WAITING_PER_ADDRESS_MAX).map(|_| team.sign_in("ann"));
    let mut sign_ins: FuturesUnordered<_> = sign_ins.collect();
    assert_eq!(outcome(&sign_ins.next().await.unwrap()), "too_fast");
    // An admin's lookups share the node's limit.
    let lookup = |_| team.call("GET /v1/admin/ldap?name=ann", &team.owner, Value::Null);
    let mut lookups: FuturesUnordered<_> =
        (WAITING_PER_ADDRESS_MAX..=REQUESTS_MAX).map(lookup).collect();
    let refused = lookups.next().await.unwrap();
    assert!(refused.to_string().contains("waiting for the directory"), "{refused}");
    tokio::select! {
        biased;
        early = sign_ins.next() => panic!("the directory was released first: {early:?}"),
        created = team.call("POST /v1/channels", token, json!({"name": "news"})) => assert_eq!(outcome(&created), "ok"),
    }
    while let Some(response) = sign_ins.next().await {
        assert_eq!(outcome(&response), "sso_unavailable");
    }
    team.directory.signal("CONT");
}

#[tokio::test(flavor = "multi_thread")]
async fn openldap_without_tls_is_a_warning() {
    let directory = Directory::openldap().await;
    let url = directory.ldap.clone();
    let team = Team::start(1, directory, &[&url], "plaintext = true\n").await;
    team.assert_prints(&team.owner, "doctor", "passwords are sent without encryption");
}

#[tokio::test(flavor = "multi_thread")]
async fn openldap_takes_names_and_files_as_people_bring_them() {
    let directory = Directory::openldap().await;
    let url = directory.ldaps.clone();
    let mut team = Team::start(1, directory, &[&url], "").await;
    team.set_policies();
    team.directory.modify(
        &[
            openldap_person("иванов"),
            change("cn=chat", "add: member\nmember: uid=иванов,dc=example,dc=org"),
            change("uid=ann", "add: mail\nmail: a.lee@example.org\nmail: both@example.org"),
            change("uid=bob", "add: mail\nmail: both@example.org"),
            change("uid=eve", "add: mail\nmail: outsider@example.org"),
        ]
        .concat(),
    );
    assert_eq!(username(&team.sign_in("иванов").await), "ivanov");
    for name in ["A.Lee@example.org", "ann@example.org", "TEAM\\ann"] {
        assert_eq!(username(&team.sign_in(name).await), "ann", "{name}");
    }
    for name in ["both@example.org", "outsider@example.org", "TEAM\\eve", "TEAM\\", "*@example.org"]
    {
        assert_eq!(outcome(&team.sign_in(name).await), "bad_credentials", "{name}");
    }

    let read = |file| fs::read_to_string(team.cluster.node_dir(1).join(file)).unwrap();
    let (pem, config) = (read("ldap-ca.pem"), read("node.toml"));
    let der = CertificateDer::from_pem_slice(pem.as_bytes()).unwrap().to_vec();
    let filter = "(memberOf=cn=chat,dc=example,dc=org)";
    assert!(config.contains(filter));
    let wrapped = format!("(&{filter}\\n  (! (pwdAccountLockedTime=000001010000Z)))");
    for (file, contents) in [
        ("ldap-ca.pem", format!("\u{feff}{pem}").into_bytes()),
        ("ldap-ca.pem", der),
        ("node.toml", config.replace(filter, &wrapped).into_bytes()),
    ] {
        team.restart_with(file, contents).await;
        assert_eq!(username(&team.sign_in("ann").await), "ann", "{file}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn openldap_with_a_version_1_certificate_gets_advice() {
    let directory = Directory::openldap_with(|dir| {
        // OpenSSL 3.2 and later need `-x509v1`, and earlier ones do not know it.
        let script = "openssl req -new -newkey rsa:2048 -nodes -subj /CN=127.0.0.1 -keyout server.key -out request && \
                      { openssl req -x509v1 -in request -key server.key -config /dev/null -out server.pem || \
                      openssl x509 -req -in request -key server.key -out server.pem; } && cp server.pem ca.pem";
        stdout_of(Command::new("sh").args(["-c", script]).current_dir(dir));
    })
    .await;
    let url = directory.ldaps.clone();
    let team = Team::start(1, directory, &[&url], "").await;
    team.assert_prints(&team.owner, "doctor", "issue one with extensions");
}

#[tokio::test(flavor = "multi_thread")]
async fn samba_ends_an_expired_account_and_keeps_the_search_account_unlocked() {
    let directory = Directory::samba(env!("CARGO_TARGET_TMPDIR"));
    let url = directory.ldaps.clone();
    let mut team = Team::start(1, directory, &[&url], "").await;
    team.set_policies();
    let (ann, bob) = (team.sign_in("EXAMPLE\\ann").await, team.sign_in("bob@example.org").await);
    assert_eq!((username(&ann), username(&bob)), ("ann", "bob"));
    let matches = team.chatctl(&team.owner, "admin ldap bob");
    assert!(matches.contains("matches ldap.filter") && !matches.contains("can sign in"));

    team.directory.modify(
        "dn: dc=example,dc=org\nchangetype: modify\nreplace: lockoutThreshold\nlockoutThreshold: 6\n",
    );
    team.restart_with("ldap.secret", "mistyped").await;
    for _ in 0..8 {
        assert_eq!(outcome(&team.sign_in("ann").await), "sso_unavailable");
    }
    team.assert_prints(&team.owner, "doctor", "so it is paused for");
    team.restart_with("ldap.secret", SERVICE_PASSWORD).await;
    assert_eq!(username(&team.sign_in("ann").await), "ann");

    let expire = |name: &str, ticks: u64| {
        let lines = format!("replace: accountExpires\naccountExpires: {ticks}");
        team.directory.modify(&change(&format!("cn={name},cn=Users"), &lines));
    };
    expire("ann", 0);
    expire("bob", 132_223_104_000_000_000);
    team.wait_for_recheck("Bob is refused", |it| it["refused"] == 1).await;
    assert!(team.accepts(&ann).await && !team.accepts(&bob).await);
    let expired = "bob cannot sign in: the account expired at 2020-01-01T00:00:00Z";
    team.assert_prints(&team.owner, "admin ldap bob", expired);
}

#[tokio::test(flavor = "multi_thread")]
async fn samba_signs_out_a_disabled_person_but_not_one_who_is_locked_out() {
    let directory = Directory::samba(env!("CARGO_TARGET_TMPDIR"));
    let url = directory.ldaps.clone();
    let team = Team::start(1, directory, &[&url], "").await;
    team.set_policies();
    team.directory.modify(
        "dn: dc=example,dc=org\nchangetype: modify\nreplace: lockoutThreshold\nlockoutThreshold: 2\n",
    );
    let ann = team.sign_in("ann").await;
    for _ in 0..2 {
        assert_eq!(outcome(&team.try_password("ann", "wrong").await), "bad_credentials");
    }
    team.assert_only_locked_out("ann", &ann).await;

    // Disabled, with a password that never expires.
    let disable = "replace: userAccountControl\nuserAccountControl: 66050";
    team.directory.modify(&change("cn=ann,cn=Users", disable));
    team.assert_disabled("ann", &ann, "userAccountControl").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn samba_admits_nested_groups_and_excludes_disabled_people() {
    let directory = Directory::samba(env!("CARGO_TARGET_TMPDIR"));
    let (ldaps, ldap) = (directory.ldaps.clone(), directory.ldap.clone());
    let team = Team::start(1, directory, &[&ldaps, &ldap], "").await;
    team.set_policies();
    let doctor = team.chatctl(&team.owner, "doctor");
    assert_eq!(doctor.matches("the bind works").count(), 2, "{doctor}");
    let (ann, bob) = (team.sign_in("ANN ").await, team.sign_in("bob").await);
    assert_eq!((username(&ann), username(&bob)), ("ann", "bob"));
    let me = team.call("GET /v1/me", text(&bob["token"]), Value::Null).await;
    assert_eq!(me["display_name"], "bob Example");
    for (name, password) in
        [("ann", ""), ("ann", "wrong"), ("eve", PERSON_PASSWORD), ("an*", PERSON_PASSWORD)]
    {
        assert_eq!(outcome(&team.try_password(name, password).await), "bad_credentials", "{name}");
    }

    team.directory.modify(&format!(
        "{}dn: cn=ann,cn=Users,dc=example,dc=org\nchangetype: modrdn\nnewrdn: cn=anne\ndeleteoldrdn: 1\n\n{}{}",
        change("cn=ann,cn=Users", "replace: sAMAccountName\nsAMAccountName: anne"),
        samba_person("ann", PERSON_PASSWORD),
        change("cn=chat,cn=Users", "add: member\nmember: cn=ann,cn=Users,dc=example,dc=org"),
    ));
    assert_eq!(username(&team.sign_in("anne").await), "ann");
    assert_eq!(username(&team.sign_in("ann").await), "ann-2");

    team.directory
        .modify(&change("cn=bob,cn=Users", "replace: userAccountControl\nuserAccountControl: 514"));
    team.wait_for_recheck("Bob is refused", |it| it["refused"] == 1 && it["checked"] == 2).await;
    assert!(team.accepts(&ann).await && !team.accepts(&bob).await);
    assert_eq!(outcome(&team.sign_in("bob").await), "bad_credentials");
}
