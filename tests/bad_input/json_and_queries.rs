//! Bodies and queries: unexpected JSON and out-of-range numbers.

use std::assert_matches;

use serde_json::json;

use crate::node_under_test::with_shared_node;

#[tokio::test(flavor = "multi_thread")]
async fn bad_json_is_malformed() {
    with_shared_node(async |target| {
        let bodies = [
            "",
            " ",
            "{",
            "}",
            "[]",
            "null",
            "1",
            "\"text\"",
            "{'to':'@bob','text':'a'}",
            r#"{"to":"@bob","text":"a",}"#,
            r#"{"to":"@bob","text":"a"}}"#,
            r#"{"to":"@bob","text":"a"}{"to":"@bob","text":"b"}"#,
            r#"{"to":"@bob","text":"a"} // why"#,
            r#"{"to":"@bob","text":NaN}"#,
            r#"{"to":"@bob","text":"a\x41"}"#,
            "{\"to\":\"@bob\",\"text\":\"a\nb\"}",
            "{\"to\":\"@bob\",\"text\":\"\0\"}",
            r#"{"to":["@bob"],"text":"a"}"#,
            r#"{"to":"@bob","text":{"a":1}}"#,
            r#"{"to":"@bob"}"#,
            r#"{"to":null,"text":null}"#,
            "to=%40bob&text=a",
            "<message to='@bob'>a</message>",
        ];
        for body in bodies {
            let response = target.post_raw("/v1/messages", &target.alice, body.as_bytes()).await;
            assert_eq!(response.error_code(400), "malformed", "{body}");
        }
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn deeply_nested_json_is_rejected() {
    with_shared_node(async |target| {
        let deep = [
            "[".repeat(100_000),
            "{\"a\":".repeat(20_000),
            format!("{{\"to\":{}1{}", "[".repeat(50_000), "]".repeat(50_000)),
            format!("{{\"text\":\"a\",\"to\":{}", "{\"to\":".repeat(10_000)),
        ];
        for body in deep {
            for path in ["/v1/messages", "/v1/login", "/v1/channels"] {
                let response = target.post_raw(path, &target.alice, body.as_bytes()).await;
                assert_eq!(response.error_code(400), "malformed");
            }
        }
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn huge_numbers_are_rejected() {
    with_shared_node(async |target| {
        let digits = "9".repeat(100_000);
        let numbers = ["-1", "1e999", "-0.5", "0.5", "1e-3", "18446744073709551616", &digits];
        for number in numbers {
            let body = format!(r#"{{"upto":{number}}}"#);
            let response =
                target.post_raw("/v1/channels/general/read", &target.alice, body.as_bytes()).await;
            assert_eq!(response.error_code(400), "malformed", "{number}");
            let body = format!(r##"{{"to":"#general","text":"a","reply_to":{number}}}"##);
            let response = target.post_raw("/v1/messages", &target.alice, body.as_bytes()).await;
            assert_eq!(response.error_code(400), "malformed", "{number}");
        }
        for id in ["", "-1", "+1", " 1", "1.0", "0x1", "18446744073709551616", "\u{661}"] {
            let body = json!({"to": "#general", "text": "a", "reply_to": id});
            let response = target.post("/v1/messages", &target.alice, &body).await;
            assert_matches!(response.status, 400 | 422, "{id:?}: {response:?}");
            response.error_code(response.status);
        }
        let largest = u64::MAX.to_string();
        let body = json!({"to": "#general", "text": "a", "reply_to": largest});
        let response = target.post("/v1/messages", &target.alice, &body).await;
        response.error_code(response.status);
        // A position past the end may be clamped to the end.
        let mark = json!({"upto": u64::MAX});
        let response = target.post("/v1/channels/general/read", &target.alice, &mark).await;
        assert_matches!(response.status, 204 | 422, "{response:?}");
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn huge_numbers_in_a_query_are_validated() {
    with_shared_node(async |target| {
        let history = "/v1/channels/general/messages";
        for (query, status) in [
            ("limit=0", 422),
            ("limit=201", 422),
            ("limit=18446744073709551615", 422),
            ("limit=18446744073709551616", 400),
            ("limit=-1", 400),
            ("limit=", 400),
            ("limit=1&limit=2", 400),
            ("before=18446744073709551615", 200),
            ("after=18446744073709551615", 200),
            ("around=18446744073709551615", 200),
            ("around=18446744073709551615&limit=200", 200),
            ("before=0", 200),
            ("before=1&after=1", 400),
            ("colour=red", 400),
        ] {
            let response = target.get(&format!("{history}?{query}"), &target.alice).await;
            assert_eq!(response.status, status, "{query}: {response:?}");
            if status != 200 {
                response.error_code(status);
            }
        }
        for id in ["0", "18446744073709551615", "18446744073709551616", "-1", "1e3", "x"] {
            target.get(&format!("/v1/messages/{id}"), &target.alice).await.error_code(404);
        }
        let after = target.get("/v1/conversations?after=18446744073709551615", &target.alice).await;
        assert_eq!(after.status, 200, "{after:?}");
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn duplicate_keys_are_rejected() {
    with_shared_node(async |target| {
        for body in [
            r#"{"to":"@bob","to":"@owner","text":"a"}"#,
            r#"{"to":"@bob","text":"a","text":"b"}"#,
            r#"{"to":"@bob","text":"a","t\u0065xt":"b"}"#,
        ] {
            let response = target.post_raw("/v1/messages", &target.alice, body.as_bytes()).await;
            assert_eq!(response.error_code(400), "malformed", "{body}");
        }
        let login = r#"{"name":"alice","name":"owner","password":"x"}"#;
        target.post_raw("/v1/login", "", login.as_bytes()).await.error_code(400);
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn invalid_utf_8_is_rejected() {
    with_shared_node(async |target| {
        let texts: [&[u8]; 9] = [
            b"\xff",
            b"\xc0\x80",
            b"\xed\xa0\x80",
            b"\xf4\x90\x80\x80",
            b"\xc3",
            b"\x80",
            br"\ud800",
            br"\udc00\ud800",
            br"\ud83d\u0041",
        ];
        for text in texts {
            let body = [br#"{"to":"@bob","text":""#, text, br#""}"#].concat();
            let response = target.post_raw("/v1/messages", &target.alice, &body).await;
            assert_eq!(response.error_code(400), "malformed", "{text:?}");
        }
        let good = r#"{"to":"@bob","text":"a"}"#;
        let marked = [b"\xef\xbb\xbf", good.as_bytes()].concat();
        let wide: Vec<u8> = good.encode_utf16().flat_map(u16::to_le_bytes).collect();
        for body in [marked, wide] {
            target.post_raw("/v1/messages", &target.alice, &body).await.error_code(400);
        }
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn unknown_fields_are_rejected() {
    with_shared_node(async |target| {
        let cases = [
            ("/v1/register", json!({"name": "x", "password": "x", "role": "owner"})),
            ("/v1/login", json!({"name": "alice", "password": "x", "admin": true})),
            ("/v1/messages", json!({"to": "@bob", "text": "a", "author": "owner"})),
            ("/v1/messages", json!({"to": "@bob", "text": "a", "__proto__": {"a": 1}})),
            ("/v1/channels", json!({"name": "x", "owner": "alice"})),
            ("/v1/channels/general/invites", json!({"user": "bob", "role": "owner"})),
            ("/v1/channels/general/read", json!({"upto": 1, "user": "bob"})),
        ];
        for (path, body) in cases {
            let response = target.post(path, &target.alice, &body).await;
            assert_eq!(response.error_code(400), "malformed", "{path} {body}");
        }
    })
    .await;
}

/// Bodies are always parsed as JSON, regardless of the content type.
#[tokio::test(flavor = "multi_thread")]
async fn non_json_body_is_rejected_with_any_content_type() {
    with_shared_node(async |target| {
        let bearer = format!("Bearer {}", target.alice);
        let parts = "--x\r\nContent-Disposition: form-data; name=\"to\"\r\n\r\n@bob\r\n--x--\r\n";
        for (kind, body) in [
            ("application/x-www-form-urlencoded", "to=%40bob&text=a"),
            ("multipart/form-data; boundary=x", parts),
            ("application/xml", "<to>@bob</to>"),
            ("application/octet-stream", "\u{1}\u{2}"),
            ("application/json; charset=utf-16", "\u{1}\u{2}"),
            ("x".repeat(5000).as_str(), "a"),
            ("", ""),
        ] {
            let headers = [("Authorization", bearer.as_str()), ("Content-Type", kind)];
            let response = target.call_raw("POST", "/v1/messages", &headers, body.as_bytes()).await;
            assert_eq!(response.error_code(400), "malformed", "{kind}");
        }
    })
    .await;
}
