//! A month with everything switched on as the manual recommends: single sign-on with rechecks, no passwords for
//! members, two factors, guests, mail, bots and undo. Ann joins, is away for two weeks, and leaves. Gus is a guest.

use std::collections::BTreeMap;

use serde_json::{Value, json};
use tempfile::TempDir;
use tests::{
    authenticator::totp_code_in,
    cluster::{Cluster, PASSWORD, eventually},
    mailpit::Mailpit,
    oidc_provider::{Health, OidcProvider},
    operator_cli::{chatctl_of, status_where},
};

use crate::PROGRAMS;

const DAY_S: u64 = 86_400;

struct Team {
    cluster: Cluster,
    provider: OidcProvider,
    relay: Mailpit,
    home: TempDir,
    day: u64,
    tokens: BTreeMap<&'static str, String>,
    seeds: BTreeMap<&'static str, String>,
}

#[track_caller]
fn field(response: &Value, name: &str) -> String {
    response[name].as_str().unwrap_or_else(|| panic!("no {name} in {response}")).to_owned()
}

fn staff(name: &str) -> Value {
    json!({"sub": name, "preferred_username": name, "groups": ["staff"]})
}

impl Team {
    async fn start() -> Self {
        let (provider, relay) = (OidcProvider::start().await, Mailpit::start().await);
        let mut cluster = Cluster::init(PROGRAMS, 3);
        cluster.configure(
            &(provider.config()
                + "recheck = '1s'\nrequired_group = 'staff'\n"
                + &relay.config("300ms")),
        );
        cluster.spawn_all().await;
        let owner = cluster.owner().await;
        status_where(&owner, "the newest level", |it| it.level == Some(chat::limits::NEWEST_LEVEL))
            .await;
        let (tokens, home) =
            ([("owner", owner.token().unwrap())].into(), tempfile::tempdir().unwrap());
        Self { cluster, provider, relay, home, day: 0, tokens, seeds: BTreeMap::new() }
    }

    /// Sends a request as this user, to another node each day.
    async fn call(&self, user: &str, line: &str, body: Value) -> Value {
        let token = self.tokens.get(user).map_or("", String::as_str);
        let api = self.cluster.api(self.day % 3 + 1).with_token(token);
        let mut response = Value::Null;
        eventually(line, async || {
            // A key from this host's clock would be days behind the nodes' clocks.
            response = api.send_once(line, body.clone()).await.json();
            // Nodes need a moment after their start to learn each other's seal keys.
            response["error"]["code"] != "no_seal_key"
        })
        .await;
        response
    }

    async fn ok(&self, user: &str, line: &str, body: Value) -> Value {
        let response = self.call(user, line, body).await;
        assert!(response["error"].is_null(), "day {}, {user}, {line}: {response}", self.day);
        response
    }

    async fn has_access(&self, user: &str) -> bool {
        self.call(user, "GET /v1/me", Value::Null).await["name"] == user
    }

    fn run(&self, line: &str) -> std::process::Output {
        let mut command = chatctl_of(self.home.path(), &self.cluster, &self.cluster.ids());
        command.env("HOLDFAST_TOKEN", &self.tokens["owner"]).args(line.split(' ')).output().unwrap()
    }

    /// Runs `chatctl` as the owner, and returns all of its output.
    fn chatctl(&self, line: &str) -> String {
        let output = self.run(line);
        let text = String::from_utf8([output.stderr, output.stdout].concat()).unwrap();
        assert!(output.status.success(), "{line}: {text}");
        text
    }

    /// The lines of `doctor` about the team that do not pass.
    fn warnings(&self) -> String {
        let is_about_team = |line: &&str| {
            ["bots", "email", "sign-in", "invites", "recheck"]
                .iter()
                .any(|it| line.starts_with(&format!("WARN  {it}")))
        };
        Vec::from_iter(self.chatctl("doctor").lines().filter(is_about_team)).join("\n")
    }

    fn code(&self, user: &str) -> String {
        totp_code_in(&self.seeds[user], self.day * DAY_S)
    }

    async fn enroll(&mut self, user: &'static str, credentials: Value) {
        self.seeds
            .insert(user, field(&self.ok(user, "POST /v1/me/totp", credentials).await, "secret"));
        self.ok(user, "PUT /v1/me/totp", json!({"code": self.code(user)})).await;
    }

    async fn at_provider(&self, session: &str, start: Value, user: &str) -> Value {
        let started = self.ok(session, "POST /v1/sso/start", start).await;
        self.ok(session, "POST /v1/sso/finish", self.provider.authorize(&started, staff(user)))
            .await
    }

    async fn link(&self, user: &str, fragment: &str) -> String {
        let text =
            field(&self.relay.wait_for(&format!("{user}@example.org"), fragment).await, "Text");
        text.lines().find(|line| line.contains(fragment)).unwrap().to_owned()
    }

    async fn await_rechecks(&self) {
        let count =
            || self.provider.stand_in().requests.iter().filter(|it| *it == "/token").count();
        let before = count();
        eventually("every account is rechecked", async || count() >= before + 6).await;
    }

    /// A running node doubts a clock that jumps, so the nodes restart. The provider is down meanwhile, or it could
    /// replace a token when no quorum is left to store the next.
    async fn go_to(&mut self, day: u64) {
        let owner =
            self.cluster.client_with(&self.cluster.ids(), self.tokens.get("owner").cloned());
        self.provider.set_health(Health::Down);
        eventually("the outage is reported", async || self.warnings().contains("503")).await;
        self.cluster.converged(&owner).await;
        self.cluster.kill_all(&[1, 2, 3]);
        self.day = day;
        self.cluster.set_clocks(&format!("+{day}d"));
        self.provider.set_clock(day * DAY_S);
        self.cluster.spawn_all().await;
        self.provider.set_health(Health::Up);
        self.await_rechecks().await;
        eventually("every node has reached the provider", async || {
            self.run("doctor").status.success()
        })
        .await;
    }

    async fn switch_everything_on(&mut self) {
        self.chatctl("admin settings --registration invite --undo-within 7d");
        self.chatctl("channel create board --private");
        let invite = field(&self.ok("owner", "POST /v1/admin/invites", json!({})).await, "token");
        self.ok(
            "",
            "POST /v1/register",
            json!({"name": "old", "password": PASSWORD, "invite": invite}),
        )
        .await;
        self.enroll("owner", json!({"password": PASSWORD})).await;
        let output = self.chatctl("admin settings --password-login off --require-2fa on");
        assert!(
            output.contains("old will be unable to sign in")
                && output.contains("old will be signed out"),
            "{output}"
        );
        assert!(self.warnings().contains("@old: passwords are off"));
        self.chatctl("admin suspend old");
    }

    /// Returns the link of an earlier invite that Ann did not use.
    async fn join(&mut self) -> String {
        self.chatctl("admin invite --channel board --email ann@example.org");
        let spare = self.link("ann", "#invite=").await;
        self.chatctl("admin invite --channel board --email ann@example.org,bob@example.org");
        eventually("Ann has a second mail", async || self.link("ann", "#invite=").await != spare)
            .await;
        for user in ["ann", "bob"] {
            let session = self
                .at_provider("", json!({"token": self.link(user, "#invite=").await}), user)
                .await;
            self.tokens.insert(user, field(&session, "token"));
            self.at_provider(user, json!({"purpose": "confirm"}), user).await;
            self.enroll(user, json!({})).await;
            self.ok(user, "PUT /v1/me/email", json!({"email": format!("{user}@example.org")}))
                .await;
        }
        self.chatctl("admin role ann admin");
        self.ok("ann", "POST /v1/channels", json!({"name": "project"})).await;
        self.ok("ann", "POST /v1/bots", json!({"name": "robot"})).await;
        self.ok("ann", "POST /v1/channels/project/invites", json!({"user": "robot"})).await;
        let token = self
            .ok("ann", "POST /v1/tokens", json!({"bot": "robot", "label": "x", "scope": "write"}))
            .await;
        self.tokens.insert("robot", field(&token, "token"));
        self.chatctl("admin invite --guest --channel project --email gus@example.org");
        let gus = json!({"name": "gus", "password": PASSWORD, "invite": self.link("gus", "#invite=").await});
        self.tokens.insert("gus", field(&self.ok("", "POST /v1/register", gus).await, "token"));
        self.enroll("gus", json!({"password": PASSWORD})).await;
        let address = json!({"email": "gus@example.org", "password": PASSWORD});
        self.ok("gus", "PUT /v1/me/email", address).await;
        spare
    }

    async fn be_away(&mut self) {
        for day in [5, 10, 14] {
            self.go_to(day).await;
            let blocks = json!([{"type": "markdown", "text": format!("day {day}")}]);
            self.ok(
                "robot",
                "POST /slack/api/chat.postMessage",
                json!({"channel": "project", "blocks": blocks}),
            )
            .await;
        }
        assert!(!self.has_access("ann").await, "only a sign-in renews her session");
        self.ok(
            "gus",
            "POST /v1/messages",
            json!({"to": "#project", "text": "@ann, are you back?"}),
        )
        .await;
        self.link("ann", "#unsubscribe=").await;
        self.ok("owner", "DELETE /v1/channels/project", Value::Null).await;
        self.go_to(16).await;
        let pending = self.at_provider("", json!({}), "ann").await;
        let verify = json!({"ticket": pending["second_factor_ticket"], "code": self.code("ann")});
        self.tokens
            .insert("ann", field(&self.ok("", "POST /v1/sso/verify", verify).await, "token"));
        let deletion =
            field(&self.ok("owner", "GET /v1/undo", Value::Null).await["items"][0], "id");
        self.chatctl(&format!("admin undo {deletion}"));
        let history = self
            .ok("robot", "POST /slack/api/conversations.history", json!({"channel": "project"}))
            .await;
        assert_eq!(history["messages"][3]["blocks"][0]["text"], "day 5");
    }

    /// While its user directory is down, Authelia accepts everybody and sends no groups.
    async fn survive_an_outage_of_the_directory(&self) {
        let set = |claims: fn(&str) -> Value| {
            self.provider
                .stand_in()
                .people
                .extend(["ann", "bob"].map(|it| (it.to_owned(), claims(it))));
        };
        set(|name| json!({"sub": name}));
        self.await_rechecks().await;
        assert!(self.warnings().contains("no groups claim"));
        set(staff);
        eventually("the outage is over", async || self.warnings().is_empty()).await;
        assert!(self.has_access("ann").await && self.has_access("robot").await);
    }

    async fn leave(&mut self) {
        self.go_to(21).await;
        self.provider.stand_in().people.insert("ann".into(), Value::Null);
        eventually("doctor names her", async || {
            self.warnings().contains("@ann: its rechecks fail")
        })
        .await;
        assert!(self.has_access("ann").await);
        self.provider.stand_in().people.insert("ann".into(), json!({"sub": "ann"}));
        eventually("her access ends", async || !self.has_access("ann").await).await;
        assert!(!self.has_access("robot").await);
        for text in [self.warnings(), self.chatctl("bots")] {
            assert!(
                text.contains("robot has stopped: the single sign-on provider no longer"),
                "{text}"
            );
        }
        self.chatctl("admin suspend ann");
        self.ok("owner", "PATCH /v1/bots/robot", json!({"manager": "owner"})).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn somebody_joins_is_away_for_two_weeks_and_leaves() {
    let mut team = Team::start().await;
    team.switch_everything_on().await;
    let spare = team.join().await;
    let second =
        team.provider.sign_in(&team.cluster, 1, None, json!({"token": spare}), staff("ann2")).await;
    assert_eq!(second["error"]["code"], "invite_unknown");
    team.be_away().await;
    team.survive_an_outage_of_the_directory().await;
    team.leave().await;

    team.go_to(30).await;
    team.ok("", "POST /v1/reset/request", json!({"email": "gus@example.org"})).await;
    let reset = json!({"token": team.link("gus", "#reset=").await, "new_password": "another long phrase", "code": team.code("gus")});
    team.tokens.insert("gus", field(&team.ok("", "POST /v1/reset", reset).await, "token"));
    let history = team.ok("gus", "GET /v1/channels/project/messages", Value::Null).await;
    assert_eq!((history["items"].as_array().unwrap().len(), team.warnings()), (4, String::new()));
}
