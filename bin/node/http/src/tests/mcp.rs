//! `/mcp`: its protocol, its limits, and that it shows nothing more than `/v1`.

use engine::service::assistants::SCANNED_MAX;
use mcp_api::{PAGE_BYTES_MAX, PAGE_ITEMS_MAX};
use reqwest::Method;
use serde_json::{Value, json};

use super::{
    files::upload,
    harness::{Node, TestResponse},
    tokens::team,
};

const VERSION: &str = "2026-07-28";

/// Returns an API token, and the request that revokes it.
async fn token(node: &Node, session: &str, scope: &str) -> (String, String) {
    let created =
        node.write(session, "POST /v1/tokens", json!({"label": "a", "scope": scope})).await;
    (text(&created["token"]), format!("DELETE /v1/tokens/{}", text(&created["id"])))
}

fn text(value: &Value) -> String {
    value.as_str().unwrap_or_else(|| panic!("{value}")).to_owned()
}

fn column(items: &Value, key: &str) -> Vec<Value> {
    items
        .as_array()
        .map(|items| items.iter().map(|it| it[key].clone()).collect())
        .unwrap_or_default()
}

fn rpc(method: &str, params: Value) -> Value {
    json!({"jsonrpc": "2.0", "id": 1, "method": method, "params": params})
}

async fn call(node: &Node, token: &str, tool: &str, arguments: Value) -> Value {
    let body = rpc("tools/call", json!({"name": tool, "arguments": arguments}));
    let response = node.post("/mcp", token, body).await.json;
    let result = &response["result"];
    let content: Value = serde_json::from_str(&text(&result["content"][0]["text"])).unwrap();
    assert!(
        content == result["structuredContent"] && result["isError"] == content["error"].is_object()
    );
    content
}

/// Follows the cursors, checks the limits of every page, and returns the pages' items.
async fn pages(
    node: &Node,
    token: &str,
    tool: &str,
    mut arguments: Value,
    key: &str,
) -> Vec<Value> {
    let mut pages = Vec::new();
    loop {
        let page = call(node, token, tool, arguments.clone()).await;
        assert!(page[key].as_array().unwrap().len() <= PAGE_ITEMS_MAX);
        assert!(page.to_string().len() <= PAGE_BYTES_MAX && pages.len() < 100);
        pages.push(page[key].clone());
        arguments["cursor"] = page["next_cursor"].clone();
        if page["next_cursor"].is_null() {
            return pages;
        }
    }
}

/// Compares every reading tool with `/v1`, and returns the texts that the token can find.
async fn compare(node: &Node, token: &str, thread: &str) -> Vec<Value> {
    let history = "/v1/channels/ops/messages";
    let message = ["id", "conversation", "author", "time", "text"].map(|key| (key, key));
    let mut found = Vec::new();
    for (tool, arguments, path, key, fields) in [
        (
            "list_conversations",
            json!({}),
            "/v1/conversations",
            "conversations",
            &[("unread", "unread")][..],
        ),
        ("find_people", json!({"query": "o"}), "/v1/users?q=o", "people", &[("name", "name")]),
        ("read_messages", json!({"conversation": "#ops"}), history, "messages", &message),
        (
            "read_messages",
            json!({"conversation": "#ops", "since": "2020-01-01"}),
            history,
            "messages",
            &message,
        ),
        (
            "read_messages",
            json!({"conversation": "#ops", "thread": thread}),
            history,
            "messages",
            &message,
        ),
        ("search_messages", json!({"query": "plan"}), "/v1/search?q=plan", "messages", &message),
    ] {
        let (own, mut other) =
            (call(node, token, tool, arguments).await, node.get(path, token).await.json);
        assert_eq!(own["error"]["code"], other["error"]["code"], "{tool}");
        if let Some(items) = other.get_mut("items").and_then(Value::as_array_mut) {
            items.retain(|it| it["deleted"] != true);
        }
        for (name, v1_name) in fields {
            assert_eq!(column(&own[key], name), column(&other["items"], v1_name), "{tool} {name}");
        }
        found = column(&own[key], "text");
    }
    found
}

#[tokio::test]
async fn each_tool_shows_what_v1_shows_also_after_a_permission_is_withdrawn() {
    let (node, olga) = team().await;
    let bob = node.register("bob").await;
    let (reader, _) = token(&node, &bob, "read").await;
    node.write(&bob, "POST /v1/channels/ops/join", Value::Null).await;
    let root = node.send(&olga, "#ops", "plan A").await;
    let reply = json!({"to": "#ops", "text": "plan B", "reply_to": root});
    let reply = text(&node.write(&olga, "POST /v1/messages", reply).await["id"]);
    let note = node.send(&olga, "@olga", "private plan").await;
    assert_eq!(compare(&node, &reader, &root).await, ["plan B", "plan A"]);
    let unread = call(&node, &reader, "list_conversations", json!({"unread": true})).await;
    assert_eq!(
        unread["conversations"],
        json!([{"conversation": "#ops", "unread": 2}]),
        "nothing is marked as read"
    );
    let foreign = json!({"conversation": "#ops", "thread": note});
    assert_eq!(
        call(&node, &reader, "read_messages", foreign).await["error"]["code"],
        "no_such_message"
    );

    node.write(&olga, &format!("DELETE /v1/messages/{reply}"), Value::Null).await;
    assert_eq!(compare(&node, &reader, &root).await, ["plan A"]);
    node.write(&bob, "POST /v1/channels/ops/leave", Value::Null).await;
    assert_eq!(compare(&node, &reader, &root).await, ["plan A"]);
    node.write(&olga, "POST /v1/channels/ops/private", Value::Null).await;
    assert!(compare(&node, &reader, &root).await.is_empty());
    let (writer, _) = token(&node, &bob, "write").await;
    for token in [reader, writer] {
        let own =
            call(&node, &token, "post_message", json!({"conversation": "#ops", "text": "a"})).await;
        let other = node.post("/v1/messages", &token, json!({"to": "#ops", "text": "a"})).await;
        assert_eq!(own["error"]["code"], other.code());
    }
}

#[tokio::test]
async fn only_a_valid_api_token_from_no_foreign_page_is_accepted() {
    let (node, olga) = team().await;
    let (bob, gus) = (node.register("bob").await, node.register("gus").await);
    let list = || rpc("tools/list", json!({}));
    let (revoked, revoke) = token(&node, &olga, "write").await;
    let (suspended, guest) =
        (token(&node, &bob, "read").await.0, token(&node, &gus, "read").await.0);
    for (token, count) in [(&revoked, 5), (&suspended, 4), (&guest, 4)] {
        assert_eq!(
            column(&node.post("/mcp", token, list()).await.json["result"]["tools"], "name").len(),
            count
        );
    }
    let request = || node.request(Method::POST, "/mcp").json(&list());
    let foreign = request().bearer_auth(&revoked).header("origin", "https://other.test");
    assert_eq!(TestResponse::of(foreign).await.status, 403);
    assert_eq!(node.get("/mcp", &revoked).await.status, 405);
    let cookie = TestResponse::of(
        request().header("cookie", format!("holdfast-loopback={olga}; __Host-holdfast={olga}")),
    )
    .await;
    assert_eq!((cookie.status.as_u16(), cookie.header("www-authenticate")), (401, "Bearer"));

    node.write(&olga, &revoke, Value::Null).await;
    node.write(&olga, "PATCH /v1/admin/users/bob", json!({"suspended": true})).await;
    node.write(&olga, "PATCH /v1/admin/settings", json!({"registration": "invite"})).await;
    node.write(&olga, "PATCH /v1/admin/users/gus", json!({"role": "guest"})).await;
    for (token, status) in [(olga, 401), (revoked, 401), (suspended, 401), (guest, 401), (gus, 403)]
    {
        let response = node.post("/mcp", &token, list()).await;
        assert!(
            response.status == status && response.json["error"]["code"].is_i64(),
            "{response:?}"
        );
    }
}

#[tokio::test]
async fn a_post_fetches_no_link_and_notifies_only_the_people_that_it_names() {
    let (node, olga) = team().await;
    let (writer, _) = token(&node, &olga, "write").await;
    node.write(&node.register("bob").await, "POST /v1/channels/ops/join", Value::Null).await;
    node.write(&olga, "PATCH /v1/admin/settings", json!({"link_previews": "all"})).await;
    let body = "/remind @channel @here @bob https://a.test/";
    let post = async || {
        call(&node, &writer, "post_message", json!({"conversation": "#ops", "text": body})).await
    };
    let path = format!("/v1/messages/{}", text(&post().await["message"]["id"]));
    let message = node.get(&path, &olga).await.json;
    assert_eq!([&message["text"], &message["mentions"]], [&json!(body), &json!(["bob"])]);
    node.write(&olga, &format!("PATCH {path}"), json!({"text": "https://b.test/"})).await;
    assert_eq!(node.core.query(|state| state.queued_links().count()), 0);
}

#[tokio::test]
async fn pages_stay_within_their_limits_and_skip_nothing() {
    let (node, olga) = team().await;
    let (reader, _) = token(&node, &olga, "read").await;
    let largest = format!("plan{}", "\"".repeat(chat::limits::TEXT_BYTES_MAX - 4));
    let mut files = Vec::new();
    for _ in 0..chat::limits::FILES_PER_MESSAGE_MAX {
        let name = "n".repeat(chat::limits::FILE_NAME_BYTES_MAX);
        files.push(upload(&node, &olga, &name, vec![1]).await.json["id"].clone());
    }
    node.write(&olga, "POST /v1/messages", json!({"to": "#ops", "text": largest, "files": files}))
        .await;
    let texts = (0..2).map(|_| largest.clone()).chain((0..60).map(|n| format!("plan {n}")));
    node.send_many(&olga, "#ops", texts).await;
    let ids =
        column(&node.get("/v1/channels/ops/messages?limit=200", &olga).await.json["items"], "id");
    let read = async |tool, arguments| -> Vec<Vec<Value>> {
        pages(&node, &reader, tool, arguments, "messages")
            .await
            .iter()
            .map(|it| column(it, "id"))
            .collect()
    };
    assert_eq!(
        read("read_messages", json!({"conversation": "#ops", "since": "2020-01-01"}))
            .await
            .concat(),
        ids
    );
    let mut backward = read("read_messages", json!({"conversation": "#ops"})).await;
    backward.reverse();
    assert_eq!(backward.concat(), ids);
    assert!(read("search_messages", json!({"query": "plan"})).await.concat().iter().rev().eq(&ids));

    for number in 0..PAGE_ITEMS_MAX {
        let name = format!("user{number}");
        node.send(&node.register(&name).await, "@olga", "hi").await;
    }
    for (tool, arguments, key) in [
        ("list_conversations", json!({}), "conversations"),
        ("find_people", json!({"query": ""}), "people"),
    ] {
        let pages = pages(&node, &reader, tool, arguments, key).await;
        assert_eq!(
            pages.iter().map(|it| column(it, "").len()).collect::<Vec<_>>(),
            [PAGE_ITEMS_MAX, 1]
        );
    }
}

#[tokio::test]
async fn an_integer_may_have_a_zero_fraction() {
    let (node, olga) = team().await;
    let (reader, _) = token(&node, &olga, "read").await;
    node.send_many(&olga, "#ops", (0..3).map(|n| format!("plan {n}"))).await;
    let arguments = json!({"conversation": "#ops", "limit": 2.0});
    let page = call(&node, &reader, "read_messages", arguments).await;
    assert_eq!(column(&page["messages"], "id").len(), 2, "{page}");
}

#[tokio::test]
async fn a_read_examines_a_limited_number_of_deleted_messages() {
    let (node, olga) = team().await;
    let (bob, (reader, _)) = (node.register("bob").await, token(&node, &olga, "read").await);
    node.send(&olga, "#ops", "kept").await;
    node.write(&bob, "POST /v1/channels/ops/join", Value::Null).await;
    node.send_many(&bob, "#ops", (0..SCANNED_MAX).map(|n| n.to_string())).await;
    node.act(&bob, chat::Action::DeleteAccount { password_generation: 0, erase_messages: true })
        .await;
    let pages =
        pages(&node, &reader, "read_messages", json!({"conversation": "#ops"}), "messages").await;
    assert_eq!(
        pages.iter().map(|it| column(it, "text")).collect::<Vec<_>>(),
        [vec![], vec![json!("kept")]]
    );
}

#[tokio::test]
async fn malformed_requests_get_specific_errors() {
    let (node, olga) = team().await;
    let (reader, _) = token(&node, &olga, "read").await;
    let stateless = |method, version: &str| {
        let meta = json!({"io.modelcontextprotocol/protocolVersion": version,
            "io.modelcontextprotocol/clientCapabilities": {}});
        rpc(method, json!({"name": "list_conversations", "_meta": meta})).to_string()
    };
    let older = |method| rpc(method, json!({"name": "delete"})).to_string();
    let tool = "tools/call";
    for (headers, body, status, code) in [
        (&[][..], "{".to_owned(), 400, Some(-32_700)),
        (&[], "[".repeat(9_999), 400, Some(-32_700)),
        (&[], format!("[{}]", older("ping")), 400, Some(-32_600)),
        (&[], " ".repeat(200_000), 413, Some(-32_600)),
        (&[], older("prompts/list"), 200, Some(-32_601)),
        (&[], older(tool), 200, Some(-32_602)),
        (&[], r#"{"jsonrpc":"2.0","method":"notifications/initialized"}"#.to_owned(), 202, None),
        (&["2025-06-18"], older("ping"), 200, None),
        (&["2024-11-05"], older("ping"), 400, Some(-32_022)),
        (&[VERSION, tool], older(tool), 400, Some(-32_602)),
        (&[], stateless(tool, VERSION), 400, Some(-32_020)),
        (&[VERSION, "tools/list"], stateless(tool, VERSION), 400, Some(-32_020)),
        (&[VERSION, tool, "find_people"], stateless(tool, VERSION), 400, Some(-32_020)),
        (&[VERSION, tool, "list_conversations"], stateless(tool, VERSION), 200, None),
        (&[VERSION, "ping"], stateless("ping", VERSION), 404, Some(-32_601)),
        (&["2099-01-01", "tools/list"], stateless("tools/list", "2099-01-01"), 400, Some(-32_022)),
    ] {
        let mut request = node.request(Method::POST, "/mcp").bearer_auth(&reader).body(body);
        for (name, value) in ["mcp-protocol-version", "mcp-method", "mcp-name"].iter().zip(headers)
        {
            request = request.header(*name, *value);
        }
        let response = TestResponse::of(request).await;
        assert_eq!(
            (response.status.as_u16(), response.json["error"]["code"].as_i64()),
            (status, code),
            "{response:?}"
        );
    }
    for (name, value) in [
        ("limit", json!(51)),
        ("limit", json!(1.5)),
        ("since", json!("today")),
        ("cursor", json!("7")),
        ("thread", json!(-1)),
        ("x", json!(1)),
    ] {
        let error =
            &call(&node, &reader, "read_messages", json!({"conversation": "#ops", name: value}))
                .await["error"];
        assert!(
            error["code"] == "malformed" && text(&error["message"]).contains(&format!("`{name}`")),
            "{error}"
        );
    }
}
