//! Passwords and tokens: failed authentication leaks nothing and does not affect other users.

use std::{
    assert_matches,
    time::{Duration, Instant},
};

use serde_json::{Value, json};
use tests::cluster::PASSWORD;

use crate::node_under_test::{Target, with_shared_node};

async fn login(target: &Target, name: &str, password: &str) -> crate::raw_client::RawResponse {
    let body = json!({"name": name, "password": password});
    target.call("POST", "/v1/login", &[], Some(&body)).await
}

/// Returns the CPU time of the node's process, in clock ticks.
#[cfg(target_os = "linux")]
fn ticks_of(target: &Target) -> u64 {
    let pid = target.cluster.pid(1);
    let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).unwrap();
    // After the process name, which may contain anything: state is field 3, user time 14, system time 15.
    let (_, fields) = stat.rsplit_once(") ").unwrap();
    fields.split(' ').skip(11).take(2).map(|ticks| ticks.parse::<u64>().unwrap()).sum()
}

/// Disables the login rate limits, so only the cost of hashing limits the attempts.
const UNTHROTTLED: &str = "[limits]\nfailed_logins_per_name = 0\nfailed_logins_per_address = 0\n";

/// An unknown username and a wrong password give the same body, status and headers, and cost the same work. Work is
/// measured as CPU time, since wall-clock time depends on other load.
#[cfg(target_os = "linux")]
#[tokio::test(flavor = "multi_thread")]
async fn login_does_not_allow_user_enumeration() {
    use std::collections::BTreeSet;

    const LOGINS: usize = 10;
    let target = Target::start(UNTHROTTLED).await;
    let wrong = login(&target, "alice", "wrong password").await;
    assert_eq!(wrong.error_code(401), "bad_credentials");
    let mut costs = Vec::new();
    for name in ["alice", "nobody", "n\u{f6} name at all"] {
        let before = ticks_of(&target);
        for _ in 0..LOGINS {
            let response = login(&target, name, "wrong password").await;
            assert_eq!((response.status, &response.body), (wrong.status, &wrong.body), "{name}");
            let names = |response: &crate::raw_client::RawResponse| -> BTreeSet<String> {
                response.headers.iter().map(|(name, _)| name.clone()).collect()
            };
            assert_eq!(names(&response), names(&wrong), "{name}");
        }
        costs.push(ticks_of(&target) - before);
    }
    let (least, most) = (costs.iter().min().unwrap(), costs.iter().max().unwrap());
    assert!(*least * 2 >= *most, "CPU time differs between the usernames: {costs:?} ticks");
    target.assert_still_serving().await;
}

/// The rate limit responds identically for existing and unknown usernames.
#[tokio::test(flavor = "multi_thread")]
async fn rate_limit_does_not_allow_user_enumeration() {
    let target = Target::start("[limits]\nfailed_logins_per_name = 3\n").await;
    let mut reported = Vec::new();
    for name in ["alice", "nobody"] {
        let mut responses = Vec::new();
        for _ in 0..5 {
            let response = login(&target, name, "wrong password").await;
            responses.push((response.status, response.error_code(response.status)));
        }
        assert_eq!(responses[0].0, 401, "{responses:?}");
        assert_eq!(responses[4].0, 429, "{responses:?}");
        reported.push(responses);
    }
    assert_eq!(reported[0], reported[1]);
    // The correct password is rate limited too; otherwise a 429 would reveal that a guess was wrong.
    login(&target, "alice", PASSWORD).await.error_code(429);
    assert_eq!(target.get("/v1/me", &target.alice).await.status, 200, "her session still works");
    target.assert_still_serving().await;
}

/// Logins beyond the hashing queue get 429 immediately, while other users keep sending.
#[tokio::test(flavor = "multi_thread")]
async fn login_flood_is_rejected_while_sends_continue() {
    const LOGINS: usize = 100;
    let target =
        Target::start(&format!("{UNTHROTTLED}password_hashes = 1\npassword_queue = 8\n")).await;
    let body = json!({"name": "alice", "password": "wrong password"});
    let flood = futures_util::future::join_all(
        (0..LOGINS).map(|_| target.call("POST", "/v1/login", &[], Some(&body))),
    );
    let sends = async {
        let mut slowest = Duration::ZERO;
        for number in 0..20 {
            let started = Instant::now();
            let sent =
                target.send(&target.alice, "@bob", &format!("through the flood {number}")).await;
            assert_eq!(sent.status, 201, "{sent:?}");
            slowest = slowest.max(started.elapsed());
        }
        slowest
    };
    let (responses, slowest) = tokio::join!(flood, sends);
    let mut rejected = 0;
    for response in &responses {
        if response.status == 429 {
            assert_eq!(response.error_code(429), "too_fast");
            assert_eq!(response.header("retry-after"), Some("1"));
            rejected += 1;
        } else {
            assert_eq!(response.error_code(401), "bad_credentials");
        }
    }
    assert!(rejected > 0 && rejected < LOGINS, "{rejected} of {LOGINS}");
    assert!(slowest < Duration::from_secs(5), "{slowest:?}");
    target.assert_still_serving().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn invalid_tokens_are_rejected() {
    with_shared_node(async |target| {
        let token = &target.alice;
        let (short, long) = (token.split_at(42).0, format!("{token}A"));
        let swapped: String = token
            .chars()
            .map(|c| if c.is_lowercase() { c.to_ascii_uppercase() } else { c.to_ascii_lowercase() })
            .collect();
        let headers = [
            "".to_owned(),
            "Bearer".to_owned(),
            "Bearer ".to_owned(),
            token.clone(),
            format!("Basic {token}"),
            format!("Bearer{token}"),
            format!("Bearer {short}"),
            format!("Bearer {long}"),
            format!("Bearer {swapped}"),
            format!("Bearer \"{token}\""),
            format!("Bearer {token} {token}"),
            format!("Bearer {token},Bearer {token}"),
            format!("Bearer {}", "A".repeat(20_000)),
            "Bearer \u{fc}\u{1f44d}".to_owned(),
            "Bearer ' or 1=1 --".to_owned(),
        ];
        for header in headers {
            let response = target.call("GET", "/v1/me", &[("Authorization", &header)], None).await;
            let code = response.error_code(401);
            assert_matches!(code.as_str(), "unauthenticated" | "session_ended", "{header}: {code}");
            assert_eq!(response.header("www-authenticate"), Some("Bearer"));
        }
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn token_in_a_url_or_cookie_does_not_authenticate() {
    with_shared_node(async |target| {
        let token = &target.alice;
        for name in ["token", "access_token", "authorization", "bearer", "key"] {
            let response = target.call("GET", &format!("/v1/me?{name}={token}"), &[], None).await;
            assert_matches!(response.status, 400 | 401, "{response:?}");
            response.error_code(response.status);
        }
        for cookie in [format!("__Host-holdfast={token}"), format!("token={token}")] {
            let headers = [("Cookie", cookie.as_str()), ("Sec-Fetch-Site", "same-origin")];
            target.call("GET", "/v1/me", &headers, None).await.error_code(401);
            let body = json!({"to": "@bob", "text": "a"});
            target.call("POST", "/v1/messages", &headers, Some(&body)).await.error_code(401);
        }
        let user_info = format!("http://{token}@{}/v1/me", target.address);
        let response = target.call("GET", &user_info, &[], None).await;
        assert_matches!(response.status, 400 | 401, "{response:?}");
        let twice = [("Authorization", "Bearer x"), ("Authorization", &format!("Bearer {token}"))];
        target.call("GET", "/v1/me", &twice, None).await.error_code(401);
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn revoked_token_is_rejected_on_every_route() {
    with_shared_node(async |target| {
        let opened = login(target, "bob", PASSWORD).await.json();
        let token = opened["token"].as_str().unwrap();
        assert_eq!(target.get("/v1/me", token).await.status, 200);
        assert_eq!(target.post("/v1/logout", token, &Value::Null).await.status, 204);
        for (method, path) in [
            ("GET", "/v1/me"),
            ("GET", "/v1/me?consistency=stale"),
            ("GET", "/v1/conversations"),
            ("GET", "/v1/cluster"),
            ("POST", "/v1/messages"),
            ("POST", "/v1/logout"),
            ("DELETE", "/v1/me"),
        ] {
            let bearer = format!("Bearer {token}");
            let body = json!({"to": "@alice", "text": "a"});
            let headers = [("Authorization", bearer.as_str())];
            let response = target.call(method, path, &headers, Some(&body)).await;
            assert_eq!(response.error_code(401), "session_ended", "{method} {path}");
        }
        assert_eq!(
            target.get("/v1/me", &target.bob).await.status,
            200,
            "the other session still works"
        );
    })
    .await;
}

/// Other users' resources appear not to exist.
#[tokio::test(flavor = "multi_thread")]
async fn token_gives_no_access_to_other_users_data() {
    with_shared_node(async |target| {
        let sent = target.send(&target.owner, "@alice", "between us").await.json();
        let id = sent["id"].as_str().unwrap();
        let bob = &target.bob;
        target.get(&format!("/v1/messages/{id}"), bob).await.error_code(404);
        let bearer = format!("Bearer {bob}");
        let headers = [("Authorization", bearer.as_str())];
        let path = format!("/v1/messages/{id}");
        target
            .call("PATCH", &path, &headers, Some(&json!({"text": "forged"})))
            .await
            .error_code(404);
        target.call("DELETE", &path, &headers, None).await.error_code(404);
        let reply = json!({"to": "@alice", "text": "a", "reply_to": id});
        let response = target.post("/v1/messages", bob, &reply).await;
        assert_eq!(response.error_code(422), "reply_unknown");

        let sessions = target.get("/v1/me/sessions", &target.alice).await.json();
        let session = sessions["items"][0]["id"].as_str().unwrap().to_owned();
        let path = format!("/v1/me/sessions/{session}");
        assert_eq!(
            target.call("DELETE", &path, &headers, None).await.error_code(404),
            "no_such_session"
        );
        assert_eq!(target.get("/v1/me", &target.alice).await.status, 200);

        let private = json!({"name": "private", "private": true});
        let made = target.post("/v1/channels", &target.owner, &private).await;
        assert_matches!(made.status, 201 | 409, "{made:?}");
        for path in [
            "/v1/channels/private",
            "/v1/channels/private/messages",
            "/v1/channels/private/members",
        ] {
            target.get(path, bob).await.error_code(404);
        }
        target.post("/v1/channels/private/join", bob, &Value::Null).await.error_code(404);
        assert_eq!(target.send(bob, "#private", "a").await.error_code(404), "no_such_channel");
        let body = json!({"user": "bob"});
        target.post("/v1/channels/private/invites", bob, &body).await.error_code(404);
        let listed = target.get("/v1/channels", bob).await;
        assert!(!listed.body.contains("\"private\","), "{listed:?}");
    })
    .await;
}
