//! E-mail through the API and the real worker, into an outbox in memory. `tests/external` uses a real relay.

use std::{
    sync::{Arc, Mutex},
    time::Duration,
};

use chat::email::{Address, EmailAction};
use engine::{
    seal::{Purpose, SealKey},
    service::{
        Operator,
        email::{Failure, Fault, Mail, RECIPIENTS_MAX, Transport},
    },
};
use futures_util::{FutureExt, future::BoxFuture};
use reqwest::Method;
use serde_json::{Value, json};
use tokio::sync::watch;

use super::harness::{Node, OWNER_TOKEN, PASSWORD, TestResponse, eventually};

/// Keeps every mail, except those to `unknown@`.
#[derive(Default)]
pub(super) struct Outbox(Mutex<Vec<Mail>>);

impl std::fmt::Debug for Outbox {
    fn fmt(&self, to: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        to.write_str("an outbox")
    }
}

impl Transport for Outbox {
    fn send<'a>(&'a self, mail: Option<&'a Mail>) -> BoxFuture<'a, Result<(), Failure>> {
        let is_unknown = mail.is_some_and(|it| it.to.as_str().starts_with("unknown@"));
        self.0.lock().unwrap().extend(mail.filter(|_| !is_unknown).cloned());
        let failure = Failure {
            fault: Fault::Recipient,
            reason: "no such user".into(),
            fix: "check the address",
        };
        std::future::ready(if is_unknown { Err(failure) } else { Ok(()) }).boxed()
    }
}

pub(super) fn connect_outbox(node: &Node) -> Arc<Outbox> {
    let outbox = Arc::new(Outbox::default());
    node.service.set_seal_key(Some(SealKey::generate()));
    node.core.report();
    node.service.configure_email("chat@example.org", Arc::<Outbox>::clone(&outbox));
    outbox
}

struct Team {
    node: Node,
    ann: String,
    outbox: Arc<Outbox>,
    _stop: watch::Sender<bool>,
}

impl Team {
    async fn start() -> Self {
        let (node, (stop, stopped)) = (Node::start(), watch::channel(false));
        let outbox = connect_outbox(&node);
        let options = engine::service::DutyOptions {
            mail_delay: Some(Duration::from_millis(100)),
            ..Default::default()
        };
        tokio::spawn(node.service.clone().run_duties(options, stopped));
        let owner = json!({"name": "ann", "password": PASSWORD, "invite": OWNER_TOKEN});
        let ann = node.call(Method::POST, "/v1/register", None, Some(owner)).await.json["token"]
            .as_str()
            .unwrap()
            .to_owned();
        Self { node, ann, outbox, _stop: stop }
    }

    async fn open(&self, path: &str, body: Value) -> TestResponse {
        self.node.call(Method::POST, path, None, Some(body)).await
    }

    /// Waits for a mail to this address that contains `part`, and removes it.
    async fn mail(&self, address: &str, part: &str) -> Mail {
        let mut found = None;
        eventually(async || {
            let mut mails = self.outbox.0.lock().unwrap();
            found = mails
                .iter()
                .position(|it| it.to.as_str() == address && it.text.contains(part))
                .map(|at| mails.remove(at));
            found.is_some()
        })
        .await;
        found.unwrap()
    }

    async fn link(&self, address: &str, kind: &str) -> String {
        self.mail(address, kind)
            .await
            .text
            .lines()
            .find(|line| line.contains(kind))
            .unwrap()
            .to_owned()
    }

    /// Like [`Self::invited_bob`], after he has entered his address.
    async fn bob(&self) -> String {
        let bob = self.invited_bob().await;
        let address = json!({"email": "bob@example.org", "password": PASSWORD});
        self.node.write(&bob, "PUT /v1/me/email", address).await;
        bob
    }

    /// Invites Bob by mail, and returns his token.
    async fn invited_bob(&self) -> String {
        self.node
            .write(&self.ann, "POST /v1/admin/invites/email", json!({"to": "bob@example.org"}))
            .await;
        let invite = self.link("bob@example.org", "#invite=").await;
        let bob = self
            .open("/v1/register", json!({"name": "bob", "password": PASSWORD, "invite": invite}))
            .await;
        bob.json["token"].as_str().unwrap().to_owned()
    }
}

#[tokio::test]
async fn the_owners_are_told_of_a_rescue() {
    let team = Team::start().await;
    let bob = team.bob().await;
    team.node.write(&team.ann, "PATCH /v1/admin/users/bob", json!({"role": "owner"})).await;
    let request = json!({"token_hash": "01".repeat(32)});
    let refused = team.node.post("/v1/admin/users/ann/rescue", &bob, request).await;
    assert_eq!(refused.code(), "host_only");

    let call =
        team.node.service.request_context(tokio::time::Instant::now() + Duration::from_secs(30));
    call.create_rescue_link(Operator::Host, "ann", [1; 32]).await.unwrap();
    team.mail("bob@example.org", "a rescue link for the account @ann").await;
}

#[tokio::test]
async fn each_address_of_a_list_gets_a_result_and_no_link_is_returned() {
    let team = Team::start().await;
    let bob = team.bob().await;
    let to = "Cy <cy@example.org>, CY@example.org\nnonsense\nBob@Example.org unknown@example.org";
    let results =
        team.node.write(&team.ann, "POST /v1/admin/invites/email", json!({"to": to})).await;
    let result = |it: &Value| {
        format!(
            "{} {}",
            it["email"].as_str().unwrap(),
            it["error"]["code"].as_str().unwrap_or("ok")
        )
    };
    let expected = [
        "cy@example.org ok",
        "nonsense email_invalid",
        "Bob@example.org email_taken",
        "unknown@example.org ok",
    ];
    assert_eq!(
        results["items"].as_array().unwrap().iter().map(result).collect::<Vec<_>>(),
        expected
    );
    eventually(async || {
        let invites = team.node.get("/v1/admin/invites", &team.ann).await.json;
        assert!(!invites.to_string().contains("#invite="));
        [&invites["items"][0]["delivery"], &invites["items"][1]["delivery"]] == ["refused", "sent"]
    })
    .await;
    assert_eq!(
        team.node.get("/v1/admin/users/bob/email", &team.ann).await.json["email"],
        "bob@example.org"
    );
    assert_eq!(team.node.get("/v1/admin/users/bob/email", &bob).await.code(), "not_allowed");
    assert!(!team.node.get("/v1/users", &bob).await.json.to_string().contains("example.org"));

    let list = |count| json!({"to": (0..count).map(|it| format!("u{it}@example.org")).collect::<Vec<_>>().join("\n")});
    assert_eq!(
        team.node.post("/v1/admin/invites/email", &team.ann, list(RECIPIENTS_MAX + 1)).await.code(),
        "malformed"
    );
    let most =
        team.node.write(&team.ann, "POST /v1/admin/invites/email", list(RECIPIENTS_MAX)).await;
    assert!(most["items"].as_array().unwrap().iter().all(|it| it["invite"].is_string()));
    let guests = json!({"to": "g@example.org", "guest": true});
    assert_eq!(
        team.node.post("/v1/admin/invites/email", &team.ann, guests).await.code(),
        "registration_open"
    );
}

#[tokio::test]
async fn skipped_rows_are_reported_apart_from_the_results() {
    let team = Team::start().await;
    let table = "Email,Status\ncarol@example.org,Deactivated";
    let refused = team.node.post("/v1/admin/invites/email", &team.ann, json!({"to": table})).await;
    assert!(
        refused.json.to_string().contains("every row is marked as deactivated"),
        "{}",
        refused.json
    );
    let list = json!({"to": format!("{table}\nalice@example.org,Active")});
    let results = team.node.write(&team.ann, "POST /v1/admin/invites/email", list).await;
    assert_eq!(results["items"].as_array().unwrap().len(), 1);
    assert_eq!(
        results["skipped"],
        json!([{"line": 2, "email": "carol@example.org", "reason": "deactivated"}])
    );
}

#[tokio::test]
async fn an_ambiguous_table_invites_nobody_and_its_header_can_choose_the_column() {
    let team = Team::start().await;
    let list = |header| json!({"to": format!("{header}\nalice@example.org,carol@example.org")});
    let refused =
        team.node.post("/v1/admin/invites/email", &team.ann, list("Employee,Manager")).await;
    assert_eq!(refused.code(), "malformed");
    assert!(refused.json.to_string().contains("columns 1 and 2"), "{}", refused.json);
    team.node.write(&team.ann, "POST /v1/admin/invites/email", list("Email,Manager")).await;
    let invites = team.node.get("/v1/admin/invites", &team.ann).await.json;
    let invited =
        Vec::from_iter(invites["items"].as_array().unwrap().iter().map(|it| &it["email"]));
    assert_eq!(invited, ["alice@example.org"]);
}

#[tokio::test]
async fn a_stored_address_with_unusual_signs_is_still_mailed() {
    let (team, key, address) = (Team::start().await, SealKey::generate(), "-a=b@example.org");
    let sealed = key.seal(Purpose::EmailAddress, address.as_bytes()).unwrap();
    team.node.service.set_seal_key(Some(key));
    team.node.core.report();
    let new =
        team.node.write(&team.ann, "POST /v1/admin/invites/email", json!({"to": address})).await;
    assert_eq!(new["items"][0]["error"]["code"], "email_invalid");

    let to = Address { sealed, hash: [1; 32], mailbox: [1; 8] };
    let lifetime_us = 3_600_000_000;
    let invite = EmailAction::Invite { to, lifetime_us, channels: Vec::new(), guest: None };
    team.node.act(&team.ann, chat::Action::Email(invite)).await;
    team.mail(address, "#invite=").await;
    assert_eq!(team.open("/v1/reset/request", json!({"email": address})).await.status, 204);
}

#[tokio::test]
async fn a_reset_is_answered_alike_for_every_address_until_the_rate_limit() {
    let team = Team::start().await;
    let bob = team.bob().await;
    for address in ["nobody@example.org", "BOB@example.org"] {
        assert_eq!(team.open("/v1/reset/request", json!({"email": address})).await.status, 204);
    }
    let reset = json!({"token": team.link("bob@example.org", "#reset=").await, "new_password": "another long password"});
    assert_eq!(team.open("/v1/reset", reset.clone()).await.status, 200);
    assert_eq!(team.open("/v1/reset", reset).await.code(), "reset_unknown");
    assert_eq!(team.node.get("/v1/me", &bob).await.code(), "session_ended");

    let (before, mut accepted) = (team.node.core.query(|state| state.waiting_mails(0).count()), 2);
    while team.open("/v1/reset/request", json!({"email": "nobody@example.org"})).await.status == 204
    {
        accepted += 1;
        assert!(accepted < 70, "there is no limit");
    }
    assert!(
        accepted >= 60 && team.node.core.query(|state| state.waiting_mails(0).count()) <= before
    );
}

#[tokio::test]
async fn an_admins_link_goes_only_to_an_address_that_the_member_has_entered() {
    const MAIL: &str = "/v1/admin/users/bob/reset/email";
    let team = Team::start().await;
    let (node, bob) = (&team.node, team.invited_bob().await);
    let cy = node.register("cy").await;
    node.write(&team.ann, "PATCH /v1/admin/users/cy", json!({"role": "admin"})).await;
    assert_eq!(node.get("/v1/me/email", &bob).await.json["invited"], true);
    assert_eq!(node.call(Method::POST, MAIL, Some(&cy), None).await.code(), "reset_not_mailable");

    let address = json!({"email": "bob@example.org", "password": PASSWORD});
    node.write(&bob, "PUT /v1/me/email", address).await;
    assert_eq!(node.call(Method::POST, MAIL, Some(&cy), None).await.status, 204);
    assert!(team.mail("bob@example.org", "#reset=").await.text.starts_with("@cy has requested"));
    assert_eq!(node.get("/v1/admin/audit", &team.ann).await.json["items"][0]["act"], "mail_reset");

    let link = node.call(Method::POST, "/v1/admin/users/bob/reset", Some(&team.ann), None).await;
    let reset = json!({"token": link.json["token"], "new_password": "another long password"});
    assert_eq!(team.open("/v1/reset", reset).await.status, 200);
    team.mail("bob@example.org", "was reset with a link from @ann").await;
}

#[tokio::test]
async fn changing_an_address_needs_the_password_and_tells_the_old_one() {
    let team = Team::start().await;
    let bob = team.bob().await;
    let set = async |password: Option<&str>| {
        team.node
            .call(
                Method::PUT,
                "/v1/me/email",
                Some(&bob),
                Some(json!({"email": "new@example.org", "password": password})),
            )
            .await
    };
    assert_eq!(set(None).await.code(), "confirmation_required");
    assert_eq!(set(Some(PASSWORD)).await.status, 204);
    let own = json!({"available": true, "email": "bob@example.org", "unconfirmed": "new@example.org", "notifications": true});
    assert_eq!(team.node.get("/v1/me/email", &bob).await.json, own);
    let confirm = json!({"token": team.link("new@example.org", "#confirm-email=").await});
    assert_eq!(
        team.node.post("/v1/me/email/confirm", &team.ann, confirm.clone()).await.code(),
        "email_link_unknown"
    );
    team.node.write(&bob, "POST /v1/me/email/confirm", confirm).await;
    assert!(!team.mail("bob@example.org", "no longer").await.text.contains("new@"));
    assert_eq!(team.node.get("/v1/me/email", &bob).await.json["email"], "new@example.org");
}

#[tokio::test]
async fn a_notification_has_text_only_if_the_team_allows_it_and_one_click_ends_them() {
    for has_text in [false, true] {
        let team = Team::start().await;
        let bob = team.bob().await;
        team.node
            .write(&team.ann, "PATCH /v1/admin/settings", json!({"email_text": has_text}))
            .await;
        team.node.write(&bob, "PUT /v1/me/preferences/language", json!({"value": "de"})).await;
        let id = team.node.send(&team.ann, "@bob", "**plans**\n\nDiese E-Mails abbestellen:").await;
        let mail = team.mail("bob@example.org", &format!("/#/m/{id}")).await;
        assert_eq!(mail.subject, "[team] Ungelesene Nachricht von ann");
        assert_eq!(
            mail.text.contains("\n> plans Diese E-Mails abbestellen:\n"),
            has_text,
            "{}",
            mail.text
        );
        assert_eq!(mail.text.contains("plans"), has_text);

        let url = mail.unsubscribe.unwrap();
        let path = url.strip_prefix("http://127.0.0.1:7411").unwrap();
        let notifications =
            async || team.node.get("/v1/me/email", &bob).await.json["notifications"].clone();
        team.node.call(Method::GET, path, None, None).await;
        assert_eq!(
            team.node.call(Method::POST, &format!("{path}x"), None, None).await.code(),
            "email_link_unknown"
        );
        assert_eq!(notifications().await, true);
        let click = team.node.request(Method::POST, path).body("List-Unsubscribe=One-Click");
        assert_eq!(TestResponse::of(click).await.status, 204);
        assert_eq!(notifications().await, false);
    }
}

#[tokio::test]
async fn test_mails_are_limited() {
    let team = Team::start().await;
    let test =
        async |to| team.node.post("/v1/admin/email/test", &team.ann, json!({"email": to})).await;
    assert_eq!(test("unknown@example.org").await.code(), "email_failed");
    for _ in 1..10 {
        assert_eq!(test("ann@example.org").await.status, 204);
    }
    assert_eq!(test("ann@example.org").await.code(), "too_fast");
}

#[tokio::test]
async fn without_a_relay_nothing_is_offered_or_queued() {
    let node = Node::start();
    let ann = node.register("ann").await;
    assert_eq!(node.get("/v1/setup", &ann).await.json.get("email"), None);
    let address = Some(json!({"email": "ann@example.org"}));
    assert_eq!(
        node.call(Method::PUT, "/v1/me/email", Some(&ann), address.clone()).await.code(),
        "email_not_configured"
    );
    assert_eq!(
        node.call(Method::POST, "/v1/reset/request", None, address).await.code(),
        "email_not_configured"
    );
}

#[tokio::test]
async fn a_spreadsheet_is_invited_and_the_admin_sees_each_refusal() {
    let team = Team::start().await;
    let names = ["unknown".to_owned()].into_iter().chain((1..120).map(|it| format!("p{it}")));
    let to: String = names.map(|name| format!("First\tLast\t{name}@example.org\r\n")).collect();
    let results =
        team.node.write(&team.ann, "POST /v1/admin/invites/email", json!({"to": to})).await;
    assert!(
        results["items"].as_array().unwrap().len() == 120 && !results.to_string().contains("error")
    );
    for path in ["/v1/admin/invites", "/v1/admin/email", "/v1/admin/cluster/findings"] {
        eventually(async || {
            let text = team.node.get(path, &team.ann).await.json.to_string();
            text.contains("unknown@example.org") && text.contains("no such user")
        })
        .await;
    }
}

#[tokio::test]
async fn only_owners_get_an_alert_with_the_fix() {
    let team = Team::start().await;
    team.bob().await;
    let (service, (_stop, stopped)) = (&team.node.service, watch::channel(false));
    let alert_delay = Some(Duration::from_millis(500));
    let options = engine::service::DutyOptions { alert_delay, ..Default::default() };
    tokio::spawn(service.clone().run_duties(options, stopped));
    service.metrics().certificates.set_own(1, None);
    let reaches_nobody =
        || service.cluster().findings.iter().any(|it| it.code == "no_alert_recipient");
    assert!(reaches_nobody());

    team.node.write(&team.ann, "PATCH /v1/admin/users/bob", json!({"role": "owner"})).await;
    let mail = team.mail("bob@example.org", "certificate_expiring").await;
    assert!(
        mail.text.contains("certs renew") && mail.text.ends_with("/#/cluster\n"),
        "{}",
        mail.text
    );
    assert!(!reaches_nobody() && team.node.core.query(chat::State::alerted_us) > 0);
}
