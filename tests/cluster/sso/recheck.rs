//! `sso.recheck`: a refusal by the provider ends all access, and an outage or a failover ends none.

use futures_util::SinkExt as _;
use tokio_tungstenite::{connect_async, tungstenite::Message};

use super::*;

fn staff(name: &str) -> Value {
    json!({"sub": name, "preferred_username": name, "groups": ["staff"]})
}

impl Team {
    async fn recheck_status(&self) -> Value {
        self.call("GET /v1/admin/sso", &self.owner, Value::Null).await
    }

    async fn wait_for_counts(&self, checked: u64, refused: u64) {
        let expected =
            json!({"recheck": 2, "checked": checked, "unchecked": 0, "refused": refused});
        eventually(&expected.to_string(), async || self.recheck_status().await == expected).await;
    }

    /// Waits until the provider has seen the successors of both accounts' tokens.
    async fn wait_for_rotation(&self) {
        let before = self.exchanges();
        eventually("tokens are redeemed", async || self.exchanges() >= before + 4).await;
    }

    async fn accepts(&self, token: &str) -> bool {
        let response = self.api(token).request("GET /v1/me").send().await.unwrap();
        assert!([200, 401, 403].contains(&response.status().as_u16()), "{response:?}");
        response.status().is_success()
    }
}

/// Links Ann's account, which she then cannot unlink.
async fn link_permanently(team: &Team, session: &str) {
    let link = json!({"purpose": "link", "password": PASSWORD});
    assert_eq!(team.flow(session, link, staff("ann")).await, json!({}));
    let unlinked =
        team.call("DELETE /v1/me/identity", session, json!({"password": PASSWORD})).await;
    let security = team.call("GET /v1/me/security", session, Value::Null).await;
    assert_eq!((outcome(&unlinked), &security["must_stay_linked"]), ("not_allowed", &json!(true)));
}

#[tokio::test(flavor = "multi_thread")]
async fn only_a_refusal_ends_access_and_signing_in_restores_it() {
    let provider = OidcProvider::start().await;
    let mut cluster = Cluster::init(PROGRAMS, 3);
    cluster.serve_plaintext();
    cluster.configure(&(provider.config() + "recheck = '2s'\nrequired_group = 'staff'\n" + CONFIG));
    cluster.spawn_all().await;
    let client = cluster.owner().await;
    let (node, owner) = (cluster.leader(&client).await, client.token().unwrap());
    let mut team = Team { api: cluster.api(1), cluster, provider, node, owner };
    team.set(json!({"sso_signup": true})).await;

    // Ann links an account with a password. Bob signs up at the provider, and adds a second factor.
    let ann = team.register("ann").await;
    link_permanently(&team, &ann).await;
    let bob = token(&team.flow("", json!({}), staff("bob")).await);
    assert_eq!(team.confirm(&bob, staff("bob")).await, json!({}));
    let codes = team.enroll(&bob).await;
    let script = json!({"label": "script", "scope": "read"});
    let ann_script = token(&team.call("POST /v1/tokens", &ann, script.clone()).await);
    let bob_script = token(&team.call("POST /v1/tokens", &bob, script).await);
    team.wait_for_rotation().await;
    team.wait_for_counts(2, 0).await;

    // The outage also keeps the leader from dying between redeeming a token and storing its successor.
    team.provider.set_health(Health::Down);
    eventually("the outage is reported", async || team.recheck_status().await["error"].is_string())
        .await;
    team.cluster.converged(&client).await;
    team.cluster.kill(node);
    let survivors = team.cluster.client_with(&[node % 3 + 1], Some(team.owner.clone()));
    eventually("another node leads", async || {
        team.node = team.cluster.leader(&survivors).await;
        team.node != node
    })
    .await;
    eventually("the new leader tries", async || team.recheck_status().await["error"].is_string())
        .await;
    team.provider.set_health(Health::Up);
    team.wait_for_rotation().await;
    team.wait_for_counts(2, 0).await;
    for token in [&ann, &bob, &ann_script, &bob_script] {
        assert!(team.accepts(token).await);
    }

    // The rest happens on the follower.
    team.node = 6 - node - team.node;
    check_refusal(&team, [&ann, &ann_script], || {
        team.provider.stand_in().people.remove("ann");
    })
    .await;
    assert_eq!(outcome(&team.log_in("ann").await), "sso_refused");
    assert!(team.accepts(&bob).await);
    assert_eq!(username(&team.flow("", json!({}), staff("ann")).await), "ann");
    assert_eq!(username(&team.log_in("ann").await), "ann");
    assert!(team.accepts(&ann_script).await && !team.accepts(&ann).await);

    check_refusal(&team, [&bob, &bob_script], || {
        team.provider
            .stand_in()
            .people
            .insert("bob".into(), json!({"sub": "bob", "groups": ["all"]}));
    })
    .await;
    let pending = team.flow("", json!({}), staff("bob")).await;
    assert!(!team.accepts(&bob_script).await, "the second factor is still missing");
    assert_eq!(username(&team.verify(&pending, &codes[0]).await), "bob");
    team.wait_for_rotation().await;
    team.wait_for_counts(2, 0).await;
    assert!(team.accepts(&bob_script).await);

    team.cluster.kill_all(&[team.node, 6 - node - team.node]);
    let secrets = team.provider.stand_in().issued.clone();
    for file in files_in(&team.cluster.dir()) {
        let bytes = fs::read(&file).unwrap();
        for secret in &secrets {
            assert_eq!(memmem::find(&bytes, secret.as_bytes()), None, "{secret} is in {file:?}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_provider_gets_no_token_of_the_old_one_and_signs_nobody_out() {
    let (provider, new_provider) = (OidcProvider::start().await, OidcProvider::start().await);
    let mut cluster = Cluster::init(PROGRAMS, 1);
    cluster.serve_plaintext();
    cluster.configure(&(provider.config() + "recheck = '2s'\n" + CONFIG));
    cluster.set_feature_level(1, engine::feature_level::FLOOR_LEVEL);
    cluster.spawn_all().await;
    let owner = cluster.owner().await.token().unwrap();
    let mut team = Team { api: cluster.api(1), cluster, provider, node: 1, owner };
    team.set(json!({"sso_signup": true})).await;

    // Ann's token names no issuer. She is suspended, so that no recheck replaces it with one that does.
    team.sign_in("ann").await;
    team.expect("PATCH /v1/admin/users/ann", &team.owner, json!({"suspended": true}), "ok").await;
    let bob = token(&team.sign_in("bob").await);
    team.cluster.terminate(1).await;
    team.cluster.set_feature_level(1, chat::limits::NEWEST_LEVEL);
    team.cluster.spawn_all().await;
    team.wait_for_rotation().await;
    team.wait_for_counts(1, 0).await;

    team.cluster.terminate(1).await;
    let file = team.cluster.node_dir(1).join("node.toml");
    let text = fs::read_to_string(&file).unwrap();
    fs::write(&file, text.replace(&team.provider.config(), &new_provider.config())).unwrap();
    team.provider = new_provider;
    team.cluster.spawn_all().await;
    team.expect("PATCH /v1/admin/users/ann", &team.owner, json!({"suspended": false}), "ok").await;
    let cat = token(&team.sign_in("cat").await);
    team.wait_for_rotation().await;

    // The new provider would have refused the two older tokens.
    let expected = json!({"recheck": 2, "checked": 1, "unchecked": 2, "refused": 0});
    assert_eq!(team.recheck_status().await, expected);
    assert!(team.accepts(&bob).await && team.accepts(&cat).await);
}

/// Checks that `refuse` stops these tokens, and closes the sockets that they have opened.
async fn check_refusal(team: &Team, tokens: [&str; 2], refuse: impl FnOnce()) {
    let url = format!("{}/v1/events", team.cluster.url(team.node).replace("http://", "ws://"));
    let mut sockets = Vec::new();
    for token in tokens {
        let mut socket = connect_async(&url).await.unwrap().0;
        socket
            .send(Message::text(json!({"type": "hello", "token": token}).to_string()))
            .await
            .unwrap();
        let ready = socket.next().await.unwrap().unwrap();
        assert!(ready.to_text().unwrap().contains(r#""ready""#), "{ready}");
        sockets.push(tokio::spawn(socket.count()));
    }
    refuse();
    team.wait_for_counts(1, 1).await;
    for (token, socket) in tokens.into_iter().zip(sockets) {
        eventually("the socket closes", async || socket.is_finished()).await;
        assert!(!team.accepts(token).await);
    }
}
