//! `cargo bench-cluster wide` times every route, WebSocket request, Slack method and MCP tool, or excuses it.

#[expect(dead_code, reason = "the benchmark uses the rest")]
#[path = "../../benches/cluster/src/wide/table.rs"]
mod table;

use std::{collections::BTreeSet, fs};

use serde_json::Value;
use tidy::{files, root};

use self::table::{Class, Row, first_word, route_of, routes_in};

fn read(path: &str) -> String {
    fs::read_to_string(root().join(path)).unwrap()
}

/// Returns the first string literal of each line that meets a condition.
fn literals(text: &str, condition: impl Fn(&str) -> bool) -> impl Iterator<Item = &str> {
    text.lines()
        .map(str::trim)
        .filter(move |line| condition(line))
        .map(|line| line.split('"').nth(1).unwrap())
}

/// The routes that a `request` frame can carry, which have the flag `socket`.
fn socket_routes() -> Vec<String> {
    let mut routes = Vec::new();
    for (_, text) in files("bin/node/http/src/api", &["rs"]) {
        for line in text.lines().filter(|line| line.contains("\" => ")) {
            if line.split_once(" [").is_some_and(|(_, flags)| flags.contains("socket")) {
                let (method, path) = (first_word(line).0, line.split('"').nth(1).unwrap());
                routes.push(format!("request {} {path}", method.to_uppercase()));
            }
        }
    }
    routes
}

fn frames(document: &Value) -> Vec<String> {
    let variants = document["components"]["schemas"]["ClientFrame"]["oneOf"].as_array().unwrap();
    let types = variants.iter().map(|variant| {
        let object = variant.pointer("/allOf/1").unwrap_or(variant);
        object["properties"]["type"]["enum"][0].as_str().unwrap()
    });
    types.filter(|name| *name != "request").map(|name| format!("frame {name}")).collect()
}

fn slack_methods() -> Vec<String> {
    let text = read("bin/node/slack/src/methods.rs");
    let names = literals(&text, |line| line.starts_with('"') && line.contains("\" => "));
    names.map(|name| format!("slack {name}")).collect()
}

fn mcp_tools() -> Vec<String> {
    let text = read("bin/node/mcp/src/tools/table.rs");
    literals(&text, |line| line.starts_with("name: \"")).map(|name| format!("mcp {name}")).collect()
}

/// Returns the operation that a row calls, unless it is a command or a route outside the API.
fn operation(row: &Row, routes: &[String]) -> Option<String> {
    let route = |method, path| {
        route_of(routes, method, path).cloned().unwrap_or_else(|| format!("{method} {path}"))
    };
    let (target, rest) = first_word(row.arguments);
    match (row.verb, row.http()) {
        (_, Some((method, path))) => (path.starts_with("/v1/")
            || route_of(routes, method, path).is_some())
        .then(|| route(method, path)),
        ("connect", _) => Some("GET /v1/events".to_owned()),
        ("request", _) => Some(format!("request {}", route(target, first_word(rest).0))),
        ("frame" | "slack" | "mcp", _) => Some(format!("{} {target}", row.verb)),
        _ => None,
    }
}

#[test]
fn every_operation_is_timed_or_excused() {
    let document = serde_json::from_str(&read("bin/node/http/src/openapi/document.json")).unwrap();
    let routes = routes_in(&document);
    let kinds = [routes.clone(), socket_routes(), frames(&document), slack_methods(), mcp_tools()];
    let existing: BTreeSet<String> = kinds.into_iter().flatten().collect();

    let rows = table::blocks().into_iter().flat_map(|block| block.rows);
    let timed = rows.filter(|row| row.class != Class::Untimed);
    let mut listed: BTreeSet<String> = timed.filter_map(|row| operation(&row, &routes)).collect();
    for (name, _) in table::excused() {
        assert!(listed.insert(name.to_owned()), "{name} is timed, so it needs no excuse");
    }

    let file = "benches/cluster/src/wide/operations.txt";
    let missing = Vec::from_iter(existing.difference(&listed));
    assert!(missing.is_empty(), "{file}: add a row for each of {missing:#?}");
    let unknown = Vec::from_iter(listed.difference(&existing));
    assert!(unknown.is_empty(), "{file}: these do not exist: {unknown:#?}");
}
