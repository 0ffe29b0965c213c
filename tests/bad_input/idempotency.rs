//! Idempotency and ordering guarantees, tested with misbehaving clients.

use std::{
    assert_matches,
    time::{SystemTime, UNIX_EPOCH},
};

use holdfast_client::{ClientError, Outgoing};
use serde_json::{Value, json};
use tests::{cluster::PASSWORD, delivery::full_history, workload::cluster_with_channel};
use uuid::{Builder, Uuid};

use crate::{PROGRAMS, node_under_test::with_shared_node};

const YEAR_MS: u64 = 365 * 24 * 60 * 60 * 1000;

fn key() -> String {
    Uuid::now_v7().to_string()
}

/// Returns a request id with this timestamp.
fn key_at(time_ms: u64) -> String {
    let mut random = [0; 10];
    random.copy_from_slice(&Uuid::now_v7().as_bytes()[6..]);
    Builder::from_unix_timestamp_millis(time_ms, &random).into_uuid().to_string()
}

fn now_ms() -> u64 {
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_millis().try_into().unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn same_request_id_and_body_give_the_same_response() {
    with_shared_node(async |target| {
        let (key, body) = (key(), json!({"to": "#general", "text": "once"}));
        let first = target.post_with_key(&key, "/v1/messages", &target.alice, &body).await;
        assert_eq!(first.status, 201, "{first:?}");
        for _ in 0..3 {
            let again = target.post_with_key(&key, "/v1/messages", &target.alice, &body).await;
            assert_eq!((again.status, again.json()), (200, first.json()));
        }
        // Equivalent JSON with different formatting is the same request.
        let other = br##" { "text" : "\u006fnce", "to":"#general" } "##;
        let bearer = format!("Bearer {}", target.alice);
        let headers = [("Authorization", bearer.as_str()), ("Idempotency-Key", key.as_str())];
        let again = target.call_raw("POST", "/v1/messages", &headers, other).await;
        assert_eq!((again.status, again.json()), (200, first.json()));
        // Request ids are scoped to an account.
        let others = target.post_with_key(&key, "/v1/messages", &target.bob, &body).await;
        assert_eq!(others.status, 201, "{others:?}");
        assert_ne!(others.json()["id"], first.json()["id"]);
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn same_request_id_and_another_body_is_a_conflict() {
    with_shared_node(async |target| {
        let (key, body) = (key(), json!({"to": "#general", "text": "once"}));
        let first = target.post_with_key(&key, "/v1/messages", &target.alice, &body).await;
        assert_eq!(first.status, 201, "{first:?}");
        let others = [
            ("/v1/messages", json!({"to": "#general", "text": "twice"})),
            ("/v1/messages", json!({"to": "@bob", "text": "once"})),
            (
                "/v1/messages",
                json!({"to": "#general", "text": "once", "reply_to": first.json()["id"]}),
            ),
            ("/v1/channels", json!({"name": "another"})),
            ("/v1/channels/general/join", Value::Null),
        ];
        for (path, body) in others {
            let response = target.post_with_key(&key, path, &target.alice, &body).await;
            assert_eq!(response.error_code(409), "request_id_conflict", "{path} {body}");
        }
        let again = target.post_with_key(&key, "/v1/messages", &target.alice, &body).await;
        assert_eq!((again.status, again.json()), (200, first.json()));
        // A rejection is recorded as the outcome too.
        let (refused, late) = (Uuid::now_v7().to_string(), json!({"to": "@late", "text": "a"}));
        let response = target.post_with_key(&refused, "/v1/messages", &target.alice, &late).await;
        assert_eq!(response.error_code(404), "no_such_user");
        let response = target.post_with_key(&refused, "/v1/messages", &target.alice, &body).await;
        assert_eq!(response.error_code(409), "request_id_conflict");
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn gaps_and_rollbacks_in_a_stream_are_out_of_order() {
    with_shared_node(async |target| {
        let send = async |key: &str, after: &str, token: &str| {
            let body = json!({"to": "#general", "text": "in order", "after_request": after});
            target.post_with_key(key, "/v1/messages", token, &body).await
        };
        let keys: Vec<String> = (0..4).map(|_| key()).collect();
        let first = json!({"to": "#general", "text": "the first"});
        let (alice, bob) = (&target.alice, &target.bob);
        assert_eq!(target.post_with_key(&keys[0], "/v1/messages", alice, &first).await.status, 201);
        // The second request has not been sent.
        assert_eq!(send(&keys[2], &keys[1], alice).await.error_code(409), "out_of_order");
        assert_eq!(send(&keys[2], &keys[2], alice).await.error_code(409), "out_of_order");
        assert_eq!(send(&keys[1], &keys[0], alice).await.status, 201);
        assert_eq!(send(&keys[2], &keys[1], alice).await.status, 201);
        // Retrying an earlier request does not send it again.
        let again = send(&keys[1], &keys[0], alice).await;
        assert_eq!(again.status, 200);
        assert_eq!(send(&keys[1], &keys[2], alice).await.error_code(409), "request_id_conflict");
        // `after_request` cannot refer to another account's request.
        assert_eq!(send(&keys[3], &keys[2], bob).await.error_code(409), "out_of_order");
        for nonsense in ["", "x", "00000000-0000-4000-8000-000000000000"] {
            assert_eq!(
                send(&keys[3], nonsense, alice).await.error_code(400),
                "request_id_malformed"
            );
        }
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn request_ids_from_a_wrong_clock_are_rejected() {
    with_shared_node(async |target| {
        let (now, body) = (now_ms(), json!({"to": "#general", "text": "what year is it?"}));
        for (time_ms, code) in [
            (0, "request_id_expired"),
            (now - 10 * YEAR_MS, "request_id_expired"),
            (now - 2 * 24 * 60 * 60 * 1000, "request_id_expired"),
            (now + 60_000, "request_id_ahead"),
            (now + 10 * YEAR_MS, "request_id_ahead"),
            ((1 << 48) - 1, "request_id_ahead"),
        ] {
            let response =
                target.post_with_key(&key_at(time_ms), "/v1/messages", &target.alice, &body).await;
            assert_eq!(response.error_code(409), code, "{time_ms}");
            assert!(
                response.header("holdfast-time").is_some(),
                "the response has the cluster's time: {response:?}"
            );
        }
        // The account still works: ids from the future did not move its deduplication window.
        let response = target.post_with_key(&key(), "/v1/messages", &target.alice, &body).await;
        assert_eq!(response.status, 201, "{response:?}");
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn sends_to_missing_or_left_conversations_fail() {
    with_shared_node(async |target| {
        let send = async |to: &str| target.send(&target.alice, to, "anyone?").await;
        assert_eq!(send("@nobody").await.error_code(404), "no_such_user");
        assert_eq!(send("#nowhere").await.error_code(404), "no_such_channel");
        // Users can message themselves.
        assert_eq!(send("@alice").await.status, 201);
        let name = format!("left-{}", now_ms());
        for private in [false, true] {
            let name = format!("{name}-{private}");
            let body = json!({"name": name, "private": private});
            assert_eq!(target.post("/v1/channels", &target.bob, &body).await.status, 201);
            let body = json!({"user": "alice"});
            let invites = format!("/v1/channels/{name}/invites");
            assert_eq!(target.post(&invites, &target.bob, &body).await.status, 204);
            if !private {
                target
                    .post(&format!("/v1/channels/{name}/join"), &target.alice, &Value::Null)
                    .await;
            }
            assert_eq!(send(&format!("#{name}")).await.status, 201);
            let leave = format!("/v1/channels/{name}/leave");
            assert_eq!(target.post(&leave, &target.alice, &Value::Null).await.status, 204);
            let response = send(&format!("#{name}")).await;
            assert_matches!(response.status, 403 | 404, "{response:?}");
            response.error_code(response.status);
        }
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn deleted_account_is_gone_for_all_users() {
    with_shared_node(async |target| {
        let name = format!("brief-{}", now_ms());
        let token = target.register(&name, None).await;
        let to = format!("@{name}");
        assert_eq!(target.send(&target.alice, &to, "hello").await.status, 201);
        let bearer = format!("Bearer {token}");
        let headers = [("Authorization", bearer.as_str())];
        let delete = async |password: &str| {
            let body = json!({"password": password, "erase_messages": true});
            target.call("DELETE", "/v1/me", &headers, Some(&body)).await
        };
        assert_eq!(delete("wrong password").await.status / 100, 4);
        assert_eq!(target.get("/v1/me", &token).await.status, 200, "the account was not deleted");
        assert_eq!(delete(PASSWORD).await.status, 204);
        target.get("/v1/me", &token).await.error_code(401);
        target.send(&token, "@alice", "from beyond").await.error_code(401);
        let response = target.send(&target.alice, &to, "are you there?").await;
        response.error_code(response.status);
        let body = json!({"name": name, "password": PASSWORD});
        assert_eq!(
            target.call("POST", "/v1/login", &[], Some(&body)).await.error_code(401),
            "bad_credentials"
        );
        assert_eq!(
            target.call("POST", "/v1/register", &[], Some(&body)).await.error_code(409),
            "name_taken"
        );
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn two_devices_of_one_user_do_not_disturb_each_other() {
    with_shared_node(async |target| {
        let body = json!({"name": "bob", "password": PASSWORD});
        let opened = target.call("POST", "/v1/login", &[], Some(&body)).await.json();
        let (one, two) = (&target.bob, opened["token"].as_str().unwrap());
        let sends = (0..20).map(|number| {
            let device = if number % 2 == 0 { one } else { two };
            target.send(device, "#general", "from two devices")
        });
        let sent = futures_util::future::join_all(sends).await;
        assert!(sent.iter().all(|response| response.status == 201), "{sent:?}");
        // A request retried from the other device is the same request.
        let (key, body) = (key(), json!({"to": "#general", "text": "once"}));
        let first = target.post_with_key(&key, "/v1/messages", one, &body).await;
        let again = target.post_with_key(&key, "/v1/messages", two, &body).await;
        assert_eq!((first.status, again.status), (201, 200), "{again:?}");
        assert_eq!(first.json(), again.json());
        // The devices share the read marker.
        let seq = first.json()["seq"].clone();
        let mark = json!({"upto": seq});
        assert_eq!(target.post("/v1/channels/general/read", one, &mark).await.status, 204);
        let back = json!({"upto": 1});
        assert_eq!(target.post("/v1/channels/general/read", two, &back).await.status, 204);
        let inbox = target.get("/v1/conversations", two).await.json();
        let general =
            inbox["items"].as_array().unwrap().iter().find(|c| c["conversation"] == "#general");
        assert!(
            general.unwrap()["read_upto"].as_u64() >= seq.as_u64(),
            "the read marker never moves back"
        );
        assert_eq!(target.post("/v1/logout", two, &Value::Null).await.status, 204);
        assert_eq!(target.get("/v1/me", one).await.status, 200);
    })
    .await;
}

/// Kills the leader before, during and after a request, then retries it. Each time it takes effect exactly once.
#[tokio::test(flavor = "multi_thread")]
async fn request_is_idempotent_across_a_leader_change_at_each_step() {
    let (mut cluster, owner) = cluster_with_channel(PROGRAMS, 3).await;
    let mut expected = Vec::new();
    for step in ["before", "during", "after"] {
        let leader = cluster.leader(&owner).await;
        let survivors: Vec<u64> = cluster.ids().into_iter().filter(|id| *id != leader).collect();
        let client = cluster.client_with(&survivors, owner.token());
        let id = Uuid::now_v7();
        let outgoing = Outgoing {
            to: "#general".parse().unwrap(),
            text: step.to_owned(),
            reply_to: None,
            after_request: None,
            request_id: Some(id),
        };
        let first = match step {
            "before" => {
                cluster.kill(leader);
                client.send(&outgoing).await
            }
            "during" => {
                let (client, outgoing) = (client.clone(), outgoing.clone());
                let sending = tokio::spawn(async move { client.send(&outgoing).await });
                tokio::task::yield_now().await;
                cluster.kill(leader);
                sending.await.unwrap()
            }
            _ => {
                let sent = client.send(&outgoing).await;
                cluster.kill(leader);
                sent
            }
        };
        let again = client.send(&outgoing).await.unwrap();
        match first {
            Ok(first) => assert_eq!(first, again, "{step}"),
            Err(ClientError::Unknown { .. } | ClientError::Unavailable { .. }) => {}
            Err(error) => panic!("{step}: {error}"),
        }
        let other = Outgoing { text: format!("not {step}"), ..outgoing.clone() };
        let refused = client.send(&other).await.unwrap_err();
        assert_eq!(refused.code(), "request_id_conflict", "{step}: {refused}");
        let next = Outgoing {
            text: format!("{step}, and then"),
            after_request: Some(id),
            request_id: None,
            ..outgoing
        };
        client.send(&next).await.unwrap();
        expected.extend([step.to_owned(), next.text]);
        cluster.spawn(leader);
        cluster.ready(leader).await;
    }
    let history = full_history(&owner, &"#general".parse().unwrap()).await;
    let texts: Vec<String> = history.into_iter().filter_map(|message| message.text).collect();
    assert_eq!(texts, expected);
}
