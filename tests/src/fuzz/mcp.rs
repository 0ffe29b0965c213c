//! Fuzz target for the requests of AI assistants. The input is three lines of headers, and then the body.

use mcp_api::{Headers, Request};

use super::Target;

pub(super) const TARGET: Target = Target {
    name: "mcp",
    run,
    seeds: || {
        let meta = r#""_meta":{"io.modelcontextprotocol/protocolVersion":"2026-07-28",
            "io.modelcontextprotocol/clientCapabilities":{}}"#;
        let read = r##""name":"read_messages","arguments":{"conversation":"#a","thread":"7",
            "since":"2026-01-31T09:00:00.5+01:00","limit":50,"cursor":"after-3"}"##;
        let list = r#""name":"list_conversations","arguments":{"unread":true}"#;
        [
            ("\n\n", "initialize", r#""protocolVersion":"2025-06-18""#.to_owned()),
            ("2025-11-25\n\n", "tools/call", list.to_owned()),
            ("2026-07-28\nserver/discover\n", "server/discover", meta.to_owned()),
            ("2026-07-28\ntools/call\nread_messages", "tools/call", format!("{read},{meta}")),
        ]
        .map(|(headers, method, params)| {
            let body =
                format!(r#"{{"jsonrpc":"2.0","id":1,"method":"{method}","params":{{{params}}}}}"#);
            format!("{headers}\n{body}").into_bytes()
        })
        .into()
    },
    // Two bytes of JSON can become an element of an array that doubles.
    allocation_max: |len| 64 * len + (1 << 16),
    rounds: 5_000,
};

fn run(bytes: &[u8]) -> bool {
    let mut parts = bytes.splitn(4, |byte| *byte == b'\n');
    let mut header = || {
        let line = parts.next().filter(|line| !line.is_empty());
        line.map(|line| String::from_utf8_lossy(line).into_owned())
    };
    let headers = Headers { version: header(), method: header(), name: header() };
    let parsed = Request::parse(&headers, parts.next().unwrap_or_default());
    if let Err(error) = &parsed {
        assert!([200, 400, 404].contains(&error.status));
        let message = &error.json()["error"]["message"];
        assert!(message.as_str().is_some_and(|it| (1..400).contains(&it.len())), "{message}");
    }
    parsed.is_ok()
}
