//! Alternative encodings of a request: equivalent ones are accepted, and ambiguous ones are rejected.

use std::collections::BTreeSet;

use reqwest::{Method, StatusCode, header};
use serde_json::{Value, json};

use super::{
    super::{
        compression::BYTES_MIN,
        parsers::{PARSERS, RequestPart},
    },
    fresh_key,
    harness::{Node, PASSWORD, TestResponse, recv_until_close, send_frame, two_users},
};

/// Returns every request object, with its fields in declaration order.
fn objects() -> Vec<(&'static str, Vec<(&'static str, Value)>)> {
    let message = || {
        vec![
            ("to", json!("@bob")),
            ("text", json!("hi")),
            ("reply_to", json!(null)),
            ("after_request", json!(null)),
        ]
    };
    let frame = [("type", json!("send")), ("request_id", json!(fresh_key()))];
    let hello = |cluster| {
        let (token, after) = (("token", json!("t")), ("after", json!(null)));
        vec![("type", json!("hello")), token, after, ("cluster", json!(cluster))]
    };
    let (name, password) = (("name", json!("ann")), ("password", json!(PASSWORD)));
    let client = ("client", json!("https://b:7411"));
    vec![
        ("Register", vec![name.clone(), password.clone(), ("invite", json!(null))]),
        ("Login", vec![name.clone(), password.clone()]),
        ("DeleteAccount", vec![password.clone(), ("erase_messages", json!(true))]),
        ("SetPassword", vec![password, ("new_password", json!(PASSWORD))]),
        ("CreateChannel", vec![name, ("private", json!(true)), ("topic", json!(""))]),
        ("Invite", vec![("user", json!("bob"))]),
        ("SendMessage", message()),
        ("EditMessage", vec![("text", json!("hi"))]),
        ("Mark", vec![("upto", json!(1))]),
        ("AddNode", vec![("node", json!(6)), ("peer", json!("b:1")), client]),
        ("Replace", vec![("disk", json!(null))]),
        ("ReplaceDisk", vec![("disk", json!(null)), ("new_disk", json!(null))]),
        ("ConfirmTime", vec![("time", json!(null))]),
        ("DropSecrets", vec![("keep", json!(null))]),
        ("SetOffsite", vec![("revision", json!(0)), ("setting", json!(null))]),
        ("NewRescueLink", vec![("token_hash", json!("0a".repeat(32)))]),
        ("ShownChannel", vec![("id", json!("1"))]),
        ("ReportRequest", vec![("report", json!(true))]),
        ("SetAddress", vec![("peer", json!("b:1"))]),
        ("Transfer", vec![("to", json!(2))]),
        (
            "SetCluster",
            vec![
                ("auto_shrink", json!(true)),
                ("dead_after_ms", json!(5000)),
                ("solo_after_ms", json!(700)),
                ("min_copies", json!(1)),
            ],
        ),
        (
            "ChangeSettings",
            vec![
                ("registration", json!("open")),
                ("erase_within", json!(3600)),
                ("retention", json!(null)),
            ],
        ),
        ("ExportTeam", vec![("private", json!(true))]),
        ("Successor", vec![("to", json!("ann"))]),
        ("DeleteUser", vec![("erase_messages", json!(true))]),
        (
            "ChangeFiles",
            vec![
                ("file_bytes", json!(9)),
                ("all_bytes", json!(99)),
                ("retention", json!("forever")),
            ],
        ),
        ("Hello", hello(true)),
        ("ClientFrame", frame.iter().cloned().chain(message()).collect()),
        ("Named", vec![frame[1].clone()]),
    ]
}

fn objects_of_a_team() -> Vec<(&'static str, Vec<(&'static str, Value)>)> {
    let mut profile = vec![("display_name", json!("Ann")), ("status", json!("away"))];
    profile.push(("status_until", json!(null)));
    vec![
        ("NewInvite", vec![("uses", json!(1)), ("expires_in", json!(60)), ("channels", json!([]))]),
        ("EphemeralClick", vec![("button", json!("AAAA"))]),
        ("NewUserGroup", vec![("name", json!("oncall")), ("users", json!([]))]),
        ("SetUserGroupMembers", vec![("users", json!(["ann"]))]),
        ("ChangeUserGroup", vec![("bot", json!("rota"))]),
        ("SetPreferences", vec![("items", json!({"quiet": ""}))]),
        ("SetUserGroupBot", vec![("bot", json!("rota"))]),
        ("PauseNotifications", vec![("until", json!(null))]),
        ("SetKeywords", vec![("keywords", json!(["outage"]))]),
        ("UndoAction", vec![("name", json!("ops"))]),
        ("DiscardAction", vec![("password", json!("secret"))]),
        ("PreviewText", vec![("text", json!("hi"))]),
        ("NewScheduled", vec![("text", json!("hi")), ("at", json!("2030-01-01T00:00:00Z"))]),
        ("Reschedule", vec![("text", json!("hi")), ("at", json!("2030-01-01T00:00:00Z"))]),
        ("ChangeUser", vec![("role", json!("admin")), ("suspended", json!(false))]),
        ("Reset", vec![("token", json!("AAAA")), ("new_password", json!("correct horse"))]),
        ("SetProfile", profile),
        (
            "ChangeChannel",
            vec![
                ("name", json!("ops")),
                ("topic", json!("")),
                ("archived", json!(true)),
                ("newcomers", json!(true)),
                ("retention", json!("forever")),
            ],
        ),
        ("SetPreference", vec![("value", json!("all"))]),
        ("OpenGroup", vec![("users", json!(["bob"]))]),
        ("AcceptInvite", vec![("token", json!("AAAA"))]),
        ("SetFace", vec![("file", json!("42"))]),
        ("NewBot", vec![("name", json!("deploy")), ("display_name", json!("Deploy"))]),
        ("TransferBot", vec![("manager", json!("bob"))]),
        ("NewToken", vec![("label", json!("CI")), ("scope", json!("read"))]),
        ("NewHook", vec![("channel", json!("ops")), ("label", json!("CI"))]),
        ("SetWebhook", vec![("url", json!("https://example.org")), ("on", json!("all"))]),
        ("ChangeTotp", vec![("password", json!(PASSWORD)), ("code", json!("287082"))]),
        ("ConfirmTotp", vec![("code", json!("287082"))]),
        ("LdapLogin", vec![("name", json!("ann")), ("password", json!(PASSWORD))]),
        ("StartSso", vec![("purpose", json!("login")), ("token", json!("AAAA"))]),
        ("FinishSso", ["ticket", "code", "state"].map(|field| (field, json!("AAAA"))).to_vec()),
        ("VerifySso", vec![("ticket", json!("AAAA")), ("code", json!("287082"))]),
        ("UnlinkIdentity", vec![("password", json!(PASSWORD))]),
        ("ApproveSession", vec![("token_hash", json!("0a".repeat(32)))]),
        (
            "NewPushDevice",
            vec![("endpoint", json!("https://push.test/device")), ("keys", push_keys())],
        ),
        ("BeginImport", vec![("digest", json!("0a".repeat(32)))]),
        ("ImportSteps", vec![("import", json!("1")), ("first", json!(0)), ("steps", json!([]))]),
        ("ImportProfiles", vec![("profiles", json!([]))]),
        ("IssueClaimLinks", vec![("after", json!("1"))]),
        ("MailInvites", vec![("to", json!("ann@example.org"))]),
        ("MailClaimLinks", vec![("recipients", json!([]))]),
        ("SetEmail", vec![("email", json!("ann@example.org"))]),
        ("ChangeEmail", vec![("notifications", json!(true))]),
        ("RemoveEmail", vec![("password", json!("secret"))]),
        ("ConfirmEmail", vec![("token", json!("secret"))]),
        ("RequestReset", vec![("email", json!("ann@example.org"))]),
        ("TestEmail", vec![("email", json!("ann@example.org"))]),
        ("PauseWebhook", vec![("paused", json!(true))]),
        ("SetCommand", vec![("bot", json!("deploy")), ("url", json!("https://example.org"))]),
        ("RunCommand", vec![("to", json!("#ops")), ("text", json!("web"))]),
    ]
}

/// The keys from RFC 8291, section 5.
fn push_keys() -> Value {
    json!({
        "p256dh": "BCVxsr7N_eNgVRqvHtD0zTZsEc6-VV-JvLexhqUzORcxaOzi6-AYWXvTBHm4bjyPjs7Vd8pZGH6SRpkNtoIAiw4",
        "auth": "BTBZMqHH6r4Tts7J_aSIgg",
    })
}

/// A nested object, because browsers define this format.
#[test]
fn array_is_not_accepted_as_push_keys() {
    let parser = PARSERS.iter().find(|parser| parser.name == "NewPushDevice").unwrap();
    let keys = push_keys();
    let body =
        json!({"endpoint": "https://push.test/device", "keys": [keys["p256dh"], keys["auth"]]});
    assert!(
        parser
            .parse(body.to_string().as_bytes())
            .unwrap_err()
            .contains("an object with named fields")
    );
}

#[test]
fn array_is_not_accepted_as_offsite_setting() {
    let parser = PARSERS.iter().find(|parser| parser.name == "SetOffsite").unwrap();
    let refusal = parser.parse(br#"{"revision": 0, "setting": []}"#).unwrap_err();
    assert!(refusal.contains("an object with named fields"), "{refusal}");
}

/// A client that sent values without field names would be misread once a field is added.
#[test]
fn array_is_not_accepted_as_an_object() {
    let mut tried = BTreeSet::new();
    for (name, fields) in objects().into_iter().chain(objects_of_a_team()) {
        let parser = PARSERS.iter().find(|parser| parser.name == name).unwrap();
        let object: Value = fields.iter().map(|(name, value)| (*name, value.clone())).collect();
        let list: Value = fields.into_iter().map(|(_, value)| value).collect();
        parser.parse(object.to_string().as_bytes()).unwrap();
        let rejected = parser.parse(list.to_string().as_bytes()).unwrap_err();
        assert!(rejected.contains("an object with named fields"), "{name}: {rejected}");
        tried.insert(name);
    }
    let of_json =
        PARSERS.iter().filter(|one| matches!(one.part, RequestPart::Body | RequestPart::Frame));
    assert_eq!(of_json.map(|one| one.name).collect::<BTreeSet<_>>(), tried);
}

/// A nested struct would accept an array again, unless it is wrapped in `json::Object` too.
#[test]
fn request_objects_are_not_nested() {
    let document = super::super::openapi::document();
    let schemas = &document["components"]["schemas"];
    for name in
        objects().into_iter().chain(objects_of_a_team()).map(|(name, _)| name).chain(["SendFrame"])
    {
        for (field, schema) in schemas[name]["properties"].as_object().into_iter().flatten() {
            let text = schema.to_string();
            assert!(!text.contains("\"properties\""), "{name}.{field}");
            for referred in text.split("#/components/schemas/").skip(1) {
                let referred = referred.split('"').next().unwrap();
                let is_wrapped = matches!(
                    referred,
                    "PushKeys"
                        | "ImportStep"
                        | "StepOrigin"
                        | "ImportedProfile"
                        | "Claimant"
                        | "OffsiteSetting"
                );
                assert!(
                    is_wrapped || schemas[referred]["properties"].is_null(),
                    "{name}.{field}: {referred}"
                );
            }
        }
    }
}

#[tokio::test]
async fn array_is_rejected_over_http_and_websocket() {
    let node = Node::start();
    let (ann, _) = two_users(&node).await;
    let list = json!(["@bob", "hi", null, null]);
    let response = node.post("/v1/messages", &ann, list).await;
    assert_eq!((response.status, response.code()), (StatusCode::BAD_REQUEST, "malformed"));
    let mut silent = node.connect().await;
    send_frame(&mut silent, &json!(["hello", ann, null, false])).await;
    let (mut greeted, _) = node.follow(&ann, None).await;
    send_frame(&mut greeted, &json!(["send", fresh_key(), "@bob", "hi", null, null])).await;
    for socket in [&mut silent, &mut greeted] {
        let (frames, _) = recv_until_close(socket).await;
        assert_eq!(frames[0]["error"]["code"], "malformed", "{frames:?}");
    }
    let sent = node.get("/v1/conversations", &ann).await;
    assert_eq!(sent.json["items"], json!([]), "nothing was sent");
}

#[tokio::test]
async fn whole_numbers_are_accepted_in_any_notation() {
    let node = Node::start();
    let (ann, bob) = two_users(&node).await;
    let id = node.send(&bob, "@ann", "one").await;
    let send = async |path: &str, body: String| {
        let request = node.request(Method::POST, path).bearer_auth(&ann).body(body);
        TestResponse::of(request).await.status.as_u16()
    };
    for upto in ["1", "1.0", "1e0", "10.00e-1"] {
        assert_eq!(
            send("/v1/direct/bob/read", format!("{{\"upto\":{upto}}}")).await,
            204,
            "{upto}"
        );
    }
    for upto in ["1.5", "1e400", "-1.0", "\"1.0\"", "18446744073709551616.0"] {
        assert_eq!(
            send("/v1/direct/bob/read", format!("{{\"upto\":{upto}}}")).await,
            400,
            "{upto}"
        );
    }
    let reply = format!("{{\"to\":\"@bob\",\"text\":\"1.0\",\"reply_to\":{id}.0}}");
    assert_eq!(send("/v1/messages", reply).await, 201);
    let last = node.get("/v1/direct/bob/messages?limit=1", &ann).await.json["items"][0].clone();
    assert_eq!((&last["text"], &last["reply_to"]), (&json!("1.0"), &json!(id)));
}

#[tokio::test]
async fn compressed_body_is_rejected_with_accept_encoding() {
    let node = Node::start();
    let (ann, _) = two_users(&node).await;
    let json = json!({"to": "@bob", "text": "hi"}).to_string().into_bytes();
    let send = async |coding: Option<&str>, body: &[u8]| {
        let request = node.request(Method::POST, "/v1/messages").bearer_auth(&ann);
        let request = match coding {
            Some(coding) => request.header(header::CONTENT_ENCODING, coding),
            None => request,
        };
        TestResponse::of(request.body(body.to_vec())).await
    };
    let gzip: &[u8] = b"\x1f\x8b\x08\x00\x00\x00\x00\x00\x00\x03\xabV*\xc9W\xb2R";
    for (coding, body) in [(Some("gzip"), gzip), (None, gzip), (Some("identity, br"), &json[..])] {
        let response = send(coding, body).await;
        assert_eq!((response.status.as_u16(), response.code()), (415, "encoding_unknown"));
        assert_eq!(response.header("accept-encoding"), "identity");
    }
    assert_eq!(send(Some("Identity"), &json).await.status, StatusCode::CREATED);
}

#[tokio::test]
async fn long_lists_are_compressed_and_other_responses_are_not() {
    let node = Node::start();
    let (ann, _) = two_users(&node).await;
    let get = async |path: &str, codings: &str| {
        let request = node.request(Method::GET, path).bearer_auth(&ann);
        let response = request.header("accept-encoding", codings).send().await.unwrap();
        let is_compressed = response.headers().contains_key("content-encoding");
        (is_compressed, response.bytes().await.unwrap())
    };
    let (list, limit) = ("/v1/direct/bob/messages", usize::try_from(BYTES_MIN).unwrap());
    let id = node.send(&ann, "@bob", "a").await;
    let edit = async |length: usize| {
        node.write(&ann, &format!("PATCH /v1/messages/{id}"), json!({"text": "b".repeat(length)}))
            .await
    };
    edit(1).await;
    let rest = limit - get(list, "gzip").await.1.len();
    edit(rest).await;
    assert!(!get(list, "gzip").await.0, "one byte below the limit");

    edit(rest + 1).await;
    let ((is_compressed, compressed), (_, plain)) =
        (get(list, "br, gzip").await, get(list, "gzip;q=0").await);
    assert!(is_compressed && plain.len() == limit);
    let decoded = std::io::read_to_string(flate2::read::GzDecoder::new(&compressed[..])).unwrap();
    assert_eq!(decoded.as_bytes(), plain);

    edit(2 * limit).await;
    assert!(!get(&format!("/v1/messages/{id}"), "gzip").await.0);
}
