//! Search finds exactly the messages that a user can read, in their current form.

use std::{collections::BTreeMap, time::Duration};

use chat::{Action, Command, MessageId, RequestId, Target};
use proptest::prelude::*;
use reqwest::{Method, StatusCode};
use serde_json::{Value, json};
use tokio::{runtime::Runtime, time::Instant};

use super::{
    admin::{patch, start_with_owner},
    files::upload,
    harness::{Node, two_users},
};

/// Returns the bodies of all results, across all pages.
async fn found(node: &Node, token: &str, query: &str) -> Vec<String> {
    let (mut texts, mut next) = (Vec::new(), String::new());
    loop {
        let page = node.get(&format!("/v1/search?{query}{next}"), token).await;
        assert_eq!(page.status, StatusCode::OK, "{}", page.json);
        let items = page.json["items"].as_array().unwrap();
        texts.extend(items.iter().map(|item| item["text"].as_str().unwrap().to_owned()));
        let Some(before) = page.json["next"].as_str() else { return texts };
        next = format!("&next={before}");
    }
}

#[tokio::test]
async fn operators_and_content_filters_select_messages() {
    let node = Node::start();
    let (ann, bob) = two_users(&node).await;
    node.send(&ann, "@bob", "deploy staging").await;
    node.send(&bob, "@ann", "deploy https://example.org").await;
    let upload =
        node.request(Method::POST, "/v1/files").bearer_auth(&ann).header("tus-resumable", "1.0.0");
    let upload = upload.header("upload-length", "0").header("upload-metadata", "filename YS50eHQ=");
    let file = super::harness::TestResponse::of(upload).await.json;
    let sent = node
        .post("/v1/messages", &ann, json!({"to": "@bob", "text": "plan", "files": [file["id"]]}))
        .await;
    assert_eq!(sent.status, StatusCode::CREATED, "{}", sent.json);
    for (query, expected) in [
        ("deploy+-staging", &["deploy https://example.org"][..]),
        ("staging+OR+plan", &["plan", "deploy staging"]),
        ("from:me+-plan", &["deploy staging"]),
        ("has:link", &["deploy https://example.org"]),
        ("has:file", &["plan"]),
    ] {
        assert_eq!(found(&node, &ann, &format!("q={query}")).await, expected, "{query}");
    }
}

/// Sends a message with attachments of these names, and returns its id.
async fn send_files(node: &Node, token: &str, to: &str, text: &str, names: &[&str]) -> String {
    let mut files = Vec::new();
    for name in names {
        files.push(upload(node, token, name, vec![1]).await.json["id"].clone());
    }
    let sent =
        node.post("/v1/messages", token, json!({"to": to, "text": text, "files": files})).await;
    assert_eq!(sent.status, StatusCode::CREATED, "{}", sent.json);
    sent.json["id"].as_str().unwrap().to_owned()
}

#[tokio::test]
async fn file_names_are_found_with_and_without_the_index() {
    let (node, olga) = start_with_owner().await;
    send_files(&node, &olga, "#general", "", &["report.pdf"]).await;
    node.send_many(&olga, "#general", (0..600).map(|n| format!("filler {n}"))).await;
    let names = ["q3.png", "Q3_report-final.pdf"];
    let edited = send_files(&node, &olga, "#general", "draft", &names).await;
    patch(&node, &format!("/v1/messages/{edited}"), &olga, json!({"text": "numbers"})).await;
    node.send_many(&olga, "#general", (0..600).map(|n| format!("filler {n}"))).await;
    node.send(&olga, "#general", "a report").await;
    let check = async || {
        for (query, expected) in [
            ("report", &["a report", "numbers", ""][..]),
            ("report&limit=1", &["a report", "numbers", ""]),
            ("report.pdf", &[""]),
            ("Q3_report-final.pdf", &["numbers"]),
            ("numbers+pdf", &["numbers"]),
            ("report+-final", &["a report", ""]),
            ("report+has:file", &["numbers", ""]),
            ("png+OR+nothing", &["numbers"]),
            ("report+before:2001-01-01", &[]),
        ] {
            assert_eq!(found(&node, &olga, &format!("q={query}")).await, expected, "{query}");
        }
    };
    check().await;
    let dir = tempfile::tempdir().unwrap();
    let _index = node.service.start_index(dir.path().to_owned(), 1).unwrap();
    let indexed = async {
        while !dir.path().join("search/1.part").exists() {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    tokio::time::timeout(Duration::from_secs(60), indexed).await.unwrap();
    check().await;
    for (query, excerpt) in [
        ("q3+final", json!(["", "Q3", "_report-", "final", ".pdf"])),
        ("numbers+final", json!(["", "numbers", ""])),
    ] {
        let page = node.get(&format!("/v1/search?q={query}&format=rich"), &olga).await;
        assert_eq!(page.json["items"][0]["excerpt"], excerpt, "{query}");
    }
}

#[tokio::test]
async fn an_emoji_finds_its_shortcode_and_is_marked_in_the_excerpt() {
    let node = Node::start();
    let (ann, bob) = two_users(&node).await;
    node.send(&ann, "@bob", "go :rocket:").await;
    let page = node.get("/v1/search?q=go+🚀", &bob).await;
    assert_eq!(page.json["items"][0]["excerpt"], json!(["", "go", " ", "🚀", ""]));
}

#[tokio::test]
async fn names_of_unreadable_files_are_not_found() {
    let (node, olga) = start_with_owner().await;
    let ann = node.register("ann").await;
    channel(&node, &olga, "secret", true).await;
    node.post("/v1/channels/secret/invites", &olga, json!({"user": "ann"})).await;
    upload(&node, &ann, "plan-unsent.txt", vec![1]).await;
    send_files(&node, &olga, "#secret", "private", &["plan.txt"]).await;
    let public = send_files(&node, &olga, "#general", "public", &["plan.txt"]).await;
    assert_eq!(found(&node, &ann, "q=plan").await, ["public", "private"]);
    assert!(found(&node, &ann, "q=plan+from:me").await.is_empty());
    node.call(Method::DELETE, "/v1/channels/secret/members/ann", Some(&olga), None).await;
    assert_eq!(found(&node, &ann, "q=plan").await, ["public"]);
    node.call(Method::DELETE, &format!("/v1/messages/{public}"), Some(&olga), None).await;
    assert!(found(&node, &ann, "q=plan").await.is_empty());
    assert_eq!(found(&node, &olga, "q=plan").await, ["private"]);
}

async fn channel(node: &Node, token: &str, name: &str, private: bool) {
    let created = node.post("/v1/channels", token, json!({"name": name, "private": private})).await;
    assert_eq!(created.status, StatusCode::CREATED, "{}", created.json);
}

#[tokio::test]
async fn search_finds_only_readable_messages() {
    let node = Node::start();
    let (ann, bob) = two_users(&node).await;
    channel(&node, &ann, "general", false).await;
    channel(&node, &ann, "hush", true).await;
    node.send(&ann, "#general", "lunch in the open").await;
    node.send(&ann, "#hush", "lunch in secret").await;
    let direct = node.send(&ann, "@bob", "lunch, you and me").await;
    assert_eq!(found(&node, &bob, "q=lunch").await, ["lunch, you and me", "lunch in the open"]);
    assert_eq!(found(&node, &ann, "q=lunch&limit=1").await.len(), 3);
    assert_eq!(found(&node, &bob, "q=lunch&in=%23general").await, ["lunch in the open"]);
    assert_eq!(found(&node, &bob, "q=lunch%20in:@ann").await, ["lunch, you and me"]);
    assert_eq!(found(&node, &bob, "from=bob").await, [""; 0]);
    assert_eq!(found(&node, &bob, "q=lunch&before=2026-01-01").await, [""; 0]);
    assert_eq!(found(&node, &bob, "q=lunch&after=2026-01-01").await.len(), 2);
    let page = node.get("/v1/search?q=lunch%20you", &bob).await.json;
    let item = &page["items"][0];
    assert_eq!((&item["id"], &item["conversation"]), (&json!(direct), &json!("@ann")));
    assert_eq!(item["excerpt"], json!(["", "lunch", ", ", "you", " and me"]));
    // A message that one user hides is still found by the others.
    node.call(Method::DELETE, &format!("/v1/messages/{direct}"), Some(&bob), None).await;
    assert_eq!(found(&node, &bob, "q=lunch").await, ["lunch in the open"]);
    assert_eq!(found(&node, &ann, "q=you").await, ["lunch, you and me"]);
}

#[tokio::test]
async fn edits_and_deletions_affect_search_immediately() {
    let node = Node::start();
    let (ann, _) = two_users(&node).await;
    channel(&node, &ann, "general", false).await;
    let id = node.send(&ann, "#general", "first words").await;
    let path = format!("/v1/messages/{id}");
    node.call(Method::PATCH, &path, Some(&ann), Some(json!({"text": "second thoughts"}))).await;
    assert_eq!(found(&node, &ann, "q=first").await, [""; 0]);
    assert_eq!(found(&node, &ann, "q=second").await, ["second thoughts"]);
    node.call(Method::DELETE, &path, Some(&ann), None).await;
    assert_eq!(found(&node, &ann, "q=second").await, [""; 0]);
}

#[tokio::test]
async fn invalid_search_is_rejected() {
    let node = Node::start();
    let (ann, bob) = two_users(&node).await;
    channel(&node, &ann, "hush", true).await;
    for (query, status, code) in [
        ("", 400, "search_malformed"),
        ("q=%3F%21", 400, "search_malformed"),
        ("q=a&before=soon", 400, "search_malformed"),
        ("q=from:ann&from=ann", 400, "search_malformed"),
        ("q=a&to=ann", 400, "malformed"),
        ("q=a&limit=0", 422, "limit_invalid"),
        ("q=a&from=nobody", 404, "no_such_user"),
        ("q=a&in=@nobody", 404, "no_such_user"),
        // Another user's private channel looks like one that does not exist.
        ("q=a&in=%23hush", 404, "no_such_channel"),
        ("q=a&in=nowhere", 404, "no_such_channel"),
    ] {
        let response = node.get(&format!("/v1/search?{query}"), &bob).await;
        assert_eq!((response.status.as_u16(), response.code()), (status, code), "{query}");
    }
}

const USERS: [&str; 3] = ["ann", "bob", "cat"];
const CHANNELS: [&str; 2] = ["open", "hush"];
const CONVERSATIONS: [&str; 5] = ["#open", "#hush", "@ann", "@bob", "@cat"];
const WORDS: [&str; 6] = ["red", "Reddish", "infrared", "blue", "bluebell", "bell"];

/// Generates an action and the index of the user who performs it.
fn act() -> impl Strategy<Value = (usize, Action)> {
    let text = || {
        let words = prop::collection::vec(0..WORDS.len(), 1..4);
        words.prop_map(|words| words.iter().map(|at| WORDS[*at]).collect::<Vec<_>>().join(", "))
    };
    let message = || (5..60_u64).prop_map(MessageId);
    let channel = || (0..2_usize).prop_map(|at| CHANNELS[at].to_owned());
    let send = (0..CONVERSATIONS.len(), text()).prop_map(|(to, text)| Action::Send {
        to: Target::parse(CONVERSATIONS[to]).unwrap(),
        text,
        reply_to: None,
        after_request: None,
    });
    let act = prop_oneof![
        12 => send,
        3 => (message(), text()).prop_map(|(message, text)| Action::Edit { message, text }),
        3 => message().prop_map(|message| Action::Delete { message }),
        1 => channel().prop_map(|channel| Action::Join { channel }),
        1 => channel().prop_map(|channel| Action::Leave { channel }),
        1 => (channel(), 0..USERS.len())
            .prop_map(|(channel, user)| Action::Invite { channel, user: USERS[user].to_owned() }),
    ];
    (0..USERS.len(), act)
}

/// Returns every message that a user sees in the conversation histories, newest first.
async fn shown(node: &Node, token: &str) -> Vec<Value> {
    let mut messages = BTreeMap::new();
    for conversation in CONVERSATIONS {
        let (kind, name) = match conversation.strip_prefix('#') {
            Some(name) => ("channels", name),
            None => ("direct", conversation.trim_start_matches('@')),
        };
        let page = node.get(&format!("/v1/{kind}/{name}/messages?limit=200"), token).await.json;
        for item in page["items"].as_array().into_iter().flatten() {
            messages.insert(item["id"].as_str().unwrap().parse::<u64>().unwrap(), item.clone());
        }
    }
    messages.into_values().rev().filter(|message| message["text"].is_string()).collect()
}

/// Reference implementation of word matching.
fn has(text: &str, word: &str) -> bool {
    let text = text.to_lowercase();
    text.split(", ").any(|it| it.starts_with(word) || word.len() >= 4 && it.contains(word))
}

async fn check(history: Vec<(usize, Action)>) {
    let node = Node::start();
    let mut tokens = Vec::new();
    for name in USERS {
        tokens.push(node.register(name).await);
    }
    channel(&node, &tokens[0], "open", false).await;
    channel(&node, &tokens[0], "hush", true).await;
    for (who, action) in history {
        let request = RequestId::parse(&super::fresh_key()).unwrap();
        let command = Command::new(request, node.body(&tokens[who], action));
        let soon = Instant::now() + Duration::from_secs(60);
        // Many generated actions are rejected, because their target does not exist.
        node.service.submit(&command, soon).await.unwrap();
    }
    for token in &tokens {
        let shown = shown(&node, token).await;
        for (query, words) in [
            ("red", &["red"][..]),
            ("bell", &["bell"]),
            ("blue%20red", &["blue", "red"]),
            ("from:bob%20re", &["re"]),
            ("in:open%20blue", &["blue"]),
        ] {
            let expected = shown.iter().filter(|message| {
                words.iter().all(|word| has(message["text"].as_str().unwrap(), word))
                    && (!query.starts_with("from") || message["author"] == "bob")
                    && (!query.starts_with("in") || message["conversation"] == "#open")
            });
            let expected: Vec<&str> = expected.map(|it| it["text"].as_str().unwrap()).collect();
            assert_eq!(
                found(&node, token, &format!("q={query}&limit=3")).await,
                expected,
                "{query}"
            );
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 12, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn search_matches_a_linear_scan(history in prop::collection::vec(act(), 1..80)) {
        Runtime::new().unwrap().block_on(check(history));
    }
}
