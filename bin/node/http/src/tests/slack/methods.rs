//! The small methods, and the forms of arguments that Slack's libraries send.

use serde_json::json;

use super::{Team, text, texts};
use crate::tests::harness::TestResponse;

#[tokio::test]
async fn pins_reactions_and_links_end_with_their_message() {
    let team = Team::start(false).await;
    team.node.send(&team.bob, "#ops", "@here 🌮").await;
    let ts = &team.ok("chat.postMessage", json!({"channel": "ops", "text": "rules"})).await["ts"];
    let call = |method| {
        team.call(method, json!({"channel": "ops", "ts": ts, "timestamp": ts, "message_ts": ts, "name": "taco", "limit": 1}))
    };
    for (method, error) in [
        ("pins.add", None),
        ("pins.remove", None),
        ("pins.remove", Some("no_pin")),
        ("pins.add", None),
        ("pins.add", Some("already_pinned")),
        ("reactions.add", None),
    ] {
        assert_eq!(call(method).await["error"].as_str(), error, "{method}");
    }
    let link = text(&call("chat.getPermalink").await["permalink"]);
    assert!(link.ends_with(&format!("/#/m/{}", text(&team.last().await["id"]))));
    assert_eq!(call("pins.list").await["items"][0]["message"]["permalink"], link);
    assert_eq!(call("reactions.get").await["message"]["reactions"][0]["name"], "taco");

    call("chat.delete").await;
    assert_eq!(call("pins.list").await["items"], json!([]));
    for method in ["chat.getPermalink", "reactions.get", "pins.add"] {
        assert_eq!(call(method).await["error"], "message_not_found", "{method}");
    }
    assert_eq!(texts(&call("conversations.history").await), ["<!here> :taco:"]);
}

#[tokio::test]
async fn a_users_profile_and_visible_conversations_are_returned() {
    let team = Team::start(false).await;
    let (ann, bob) = (team.user_id("ann").await, team.user_id("bob").await);
    let profile = json!({"status": "busy", "job_title": "Designer", "time_zone": "Europe/Oslo"});
    team.node.write(&team.bob, "PATCH /v1/me", profile).await;
    let users = team.ok("users.list", json!({})).await;
    let user = users["members"].as_array().unwrap().iter().find(|it| it["id"] == *bob).unwrap();
    assert_eq!([&user["profile"]["title"], &user["tz"]], ["Designer", "Europe/Oslo"]);
    for (name, private) in [("open", false), ("hidden", true)] {
        team.node
            .write(&team.bob, "POST /v1/channels", json!({"name": name, "private": private}))
            .await;
    }
    for (user, expected) in [(json!(null), "ops"), (json!(bob), "open ops")] {
        let page = team
            .ok(
                "users.conversations",
                json!({"user": user, "types": "public_channel,private_channel,im"}),
            )
            .await;
        let names: Vec<_> =
            page["channels"].as_array().unwrap().iter().map(|it| text(&it["name"])).collect();
        assert_eq!(names.join(" "), expected);
    }
    assert_eq!(
        team.ok("users.profile.get", json!({"user": bob})).await["profile"]["status_text"],
        "busy"
    );

    let form =
        format!("--x\r\nContent-Disposition: form-data; name=\"users\"\r\n\r\n{ann},{bob}\r\n--x");
    let send = |body: String| {
        TestResponse::of(
            team.request("users.info")
                .header("Content-Type", "multipart/form-data; boundary=x")
                .body(body),
        )
    };
    assert_eq!(send(form.clone()).await.json["error"], "invalid_form_data");
    assert_eq!(send(form + "--\r\n").await.json["users"][1]["name"], "bob");
}
