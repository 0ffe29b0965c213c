//! Team settings: permissions and partial updates.

use reqwest::{Method, StatusCode};
use serde_json::{Value, json};

use super::harness::{Node, OWNER_TOKEN, PASSWORD};

const SETTINGS: &str = "/v1/admin/settings";

/// The settings that these tests change, and their notice.
fn basic(all: &Value) -> Value {
    let keys = ["name", "registration", "erase_within", "retention", "notice"];
    keys.into_iter().filter_map(|key| Some((key, all.get(key)?.clone()))).collect()
}

#[tokio::test]
async fn settings_support_partial_updates_and_require_permission() {
    let node = Node::start();
    let body = json!({"name": "ann", "password": PASSWORD, "invite": OWNER_TOKEN});
    let owner = node.call(Method::POST, "/v1/register", None, Some(body)).await;
    let owner = owner.json["token"].as_str().unwrap().to_owned();
    let bob = node.register("bob").await;
    let set = async |token: &str, body| node.call(Method::PATCH, SETTINGS, Some(token), body).await;

    let day = 24 * 3600;
    let name = "team";
    let notice = "registration is open: anyone who can reach the cluster can sign up and read all public channels";
    let open = |erase_within| json!({"name": name, "registration": "open", "erase_within": erase_within, "notice": notice});
    let before = open(day);
    assert_eq!(basic(&node.get(SETTINGS, &owner).await.json), before);
    assert_eq!(basic(&set(&owner, Some(json!({}))).await.json), before);
    let changed = set(&owner, Some(json!({"erase_within": 5}))).await;
    assert_eq!(basic(&changed.json), open(5));
    let both = json!({"name": name, "registration": "closed", "erase_within": 365 * day});
    assert_eq!(basic(&set(&owner, Some(both.clone())).await.json), both);
    assert_eq!(basic(&node.get(SETTINGS, &owner).await.json), both);

    let invited = set(&owner, Some(json!({"registration": "invite"}))).await;
    assert_eq!(
        basic(&invited.json),
        json!({"name": name, "registration": "invite", "erase_within": 365 * day})
    );
    assert_eq!(basic(&set(&owner, Some(both.clone())).await.json), both);

    let body = json!({"name": "carol", "password": PASSWORD});
    let late = node.call(Method::POST, "/v1/register", None, Some(body)).await;
    assert_eq!(late.code(), "registration_closed");
    for response in [node.get(SETTINGS, &bob).await, set(&bob, Some(json!({}))).await] {
        assert_eq!((response.status, response.code()), (StatusCode::FORBIDDEN, "not_allowed"));
    }
    // A rejected update changes no other setting.
    let wrong = set(&owner, Some(json!({"registration": "open", "erase_within": 0}))).await;
    assert_eq!(wrong.code(), "erase_within_invalid");
    assert_eq!(basic(&node.get(SETTINGS, &owner).await.json), both);
}

#[tokio::test]
async fn only_owners_change_the_policies_and_a_rejection_changes_nothing() {
    let node = Node::start();
    let body = json!({"name": "ann", "password": PASSWORD, "invite": OWNER_TOKEN});
    let owner = node.call(Method::POST, "/v1/register", None, Some(body)).await;
    let owner = owner.json["token"].as_str().unwrap().to_owned();
    let admin = node.register("bob").await;
    node.write(&owner, "PATCH /v1/admin/users/bob", json!({"role": "admin"})).await;
    let set =
        async |token: &str, body| node.call(Method::PATCH, SETTINGS, Some(token), Some(body)).await;

    let before = node.get(SETTINGS, &owner).await.json;
    for key in ["push", "push_text", "require_second_factor", "sso_signup"] {
        assert_eq!(before[key], false, "{key}");
    }
    assert_eq!(before["password_login"], true);
    for (token, mut change, code) in [
        (&admin, json!({"push_text": true}), "not_allowed"),
        (&owner, json!({"require_second_factor": true}), "enrollment_required"),
        (&owner, json!({"password_login": false}), "sso_not_configured"),
        (&owner, json!({"sso_group": "staff"}), "sso_group_invalid"),
        (&owner, json!({"sso_signup": true, "sso_group": "a\nb"}), "sso_group_invalid"),
    ] {
        change["registration"] = json!("closed");
        assert_eq!(set(token, change).await.code(), code);
        assert_eq!(node.get(SETTINGS, &owner).await.json, before);
    }

    let changed = set(&owner, json!({"sso_signup": true, "sso_group": "staff"})).await.json;
    assert_eq!((&changed["sso_signup"], &changed["sso_group"]), (&json!(true), &json!("staff")));
    // Saving the same values again adds nothing to the audit log.
    set(&owner, json!({"sso_signup": true, "push": false})).await;
    let newest = node.get("/v1/admin/audit?limit=2", &owner).await.json;
    assert_eq!(
        (&newest["items"][0]["act"], &newest["items"][1]["act"]),
        (&json!("sso_signup"), &json!("role"))
    );
    assert_eq!(newest["items"][0]["by_group"], true);
    assert_eq!(set(&owner, json!({"sso_group": ""})).await.json.get("sso_group"), None);
}

#[tokio::test]
async fn the_url_for_calls_and_profile_details_are_validated_and_shown() {
    let node = Node::start();
    let owner = json!({"name": "ann", "password": PASSWORD, "invite": OWNER_TOKEN});
    let owner = node.call(Method::POST, "/v1/register", None, Some(owner)).await.json;
    let (ann, bob) = (owner["token"].as_str().unwrap(), &node.register("bob").await);
    let patch = async |token: &str, path, body| {
        node.call(Method::PATCH, path, Some(token), Some(body)).await
    };
    let longest = format!("{:x<1$}", "https://meet.test/{room}", chat::calls::CALL_URL_BYTES_MAX);
    for url in [
        "https://meet.test/",
        "javascript:a/{room}",
        "https://{room}/",
        "https://a/{room} @all",
        &format!("{longest}x"),
    ] {
        assert_eq!(
            patch(ann, "/v1/admin/settings", json!({"call_url": url})).await.code(),
            "malformed",
            "{url}"
        );
    }
    assert_eq!(
        patch(bob, "/v1/admin/settings", json!({"call_url": longest})).await.code(),
        "not_allowed"
    );
    patch(ann, "/v1/admin/settings", json!({"call_url": longest})).await;
    assert_eq!(node.get("/v1/me", bob).await.json["call_url"], longest);

    let title = "x".repeat(chat::profiles::about::JOB_TITLE_CHARS_MAX);
    for (key, value) in
        [("job_title", "a\nb"), ("job_title", &format!("{title}x")), ("time_zone", "Mars/Base")]
    {
        assert_eq!(
            patch(bob, "/v1/me", json!({"status": "lost", key: value})).await.code(),
            "profile_invalid"
        );
    }
    patch(bob, "/v1/me", json!({"job_title": title, "time_zone": "UTC"})).await;
    let person = &node.get("/v1/users?match=bob", ann).await.json["items"][0];
    assert_eq!(
        json!([person["job_title"], person["time_zone"], person["status"]]),
        json!([title, "UTC", null])
    );
}

#[tokio::test]
async fn a_job_title_counts_characters_and_each_profile_error_names_only_its_field() {
    let node = Node::start();
    let bob = node.register("bob").await;
    let title = "\u{436}".repeat(chat::profiles::about::JOB_TITLE_CHARS_MAX);
    let me = node.write(&bob, "PATCH /v1/me", json!({"job_title": title})).await;
    assert_eq!(me["job_title"], title);
    for (body, message, hint) in [
        (
            json!({"time_zone": "Berlin"}),
            "the time zone is unknown",
            "use a name such as Europe/Berlin",
        ),
        (
            json!({"job_title": title + "x"}),
            "a job title must be one line of at most 100 characters",
            "make it shorter",
        ),
    ] {
        let error = json!({"code": "profile_invalid", "message": message, "hint": hint});
        let response = node.call(Method::PATCH, "/v1/me", Some(&bob), Some(body)).await;
        assert_eq!((response.status.as_u16(), &response.json["error"]), (422, &error));
    }
}

#[tokio::test]
async fn a_command_that_no_node_could_decode_is_not_proposed() {
    let node = Node::start();
    let (bob, status) = (node.register("bob").await, "x".repeat(chat::limits::COMMAND_BYTES_MAX));
    let response = node.call(Method::PATCH, "/v1/me", Some(&bob), Some(json!({"status": status})));
    assert_eq!(response.await.code(), "too_large");
    node.write(&bob, "PATCH /v1/me", json!({"status": "here"})).await;
}

#[tokio::test]
async fn only_an_owner_can_forbid_snapshots_on_devices() {
    let node = Node::start();
    let body = json!({"name": "ann", "password": PASSWORD, "invite": OWNER_TOKEN});
    let owner = node.call(Method::POST, "/v1/register", None, Some(body)).await;
    let (owner, bob) = (owner.json["token"].as_str().unwrap(), node.register("bob").await);
    node.write(owner, "PATCH /v1/admin/users/bob", json!({"role": "admin"})).await;
    let policy = async || node.get("/v1/me/snapshot-policy", &bob).await.json;
    let session = node.get("/v1/me/sessions", &bob).await.json["items"][0].clone();
    let mut expected = json!({"allowed": true, "cluster_id": format!("{:032}", 7),
        "erase_within": 86_400, "session_expires": session["expires"]});
    assert_eq!(policy().await, expected);

    let off = json!({"device_snapshots": false});
    let refused = node.call(Method::PATCH, SETTINGS, Some(&bob), Some(off.clone())).await;
    assert_eq!(refused.status, StatusCode::FORBIDDEN);
    assert_eq!(
        node.write(owner, &format!("PATCH {SETTINGS}"), off).await["device_snapshots"],
        false
    );
    expected["allowed"] = false.into();
    assert_eq!(policy().await, expected);
}
