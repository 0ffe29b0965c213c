//! The rooms of `bin/node/src` and the arrows between them: a room uses only rooms below it.

use std::collections::BTreeSet;

use super::{all_sources, sources};

/// The rooms from the top floor down; those of one floor know nothing of each other.
const FLOORS: [&[&str]; 16] = [
    &["main", "lib"],
    &["program"],
    &["recover", "run", "small_log"],
    &["dev", "docs", "install", "issue", "offline", "restore"],
    &["init"],
    &["args", "certs", "output", "systemd", "telemetry"],
    &["error", "fork_marker"],
    &["http"],
    &["service"],
    &["driver", "search"],
    &["fold"],
    &["history"],
    &["metrics"],
    &["peers"],
    &["alive", "backup", "durable", "genesis", "memory"],
    &["allocator", "called", "clock", "config", "errors", "level", "pem"],
];

/// Every path in `root` that a source names, with groups taken apart: `a::{b, c::d}` is `a::b` and
/// `a::c::d`.
pub(super) fn named_paths(root: &str, code: &str) -> BTreeSet<String> {
    let mut paths = BTreeSet::new();
    for after in code.split(&format!("{root}::")).skip(1) {
        take_apart(root, after, &mut paths);
    }
    paths
}

/// Adds what follows `prefix::` and gives the rest.
fn take_apart<'a>(prefix: &str, rest: &'a str, paths: &mut BTreeSet<String>) -> &'a str {
    let rest = rest.trim_start();
    if let Some(mut group) = rest.strip_prefix('{') {
        loop {
            group = take_apart(prefix, group, paths).trim_start();
            match group.strip_prefix(',') {
                Some(next) if !next.trim_start().starts_with('}') => group = next,
                Some(next) => return next.trim_start().strip_prefix('}').unwrap_or_default(),
                None => return group.strip_prefix('}').unwrap_or_default(),
            }
        }
    }
    let end = rest.find(|sign: char| !sign.is_alphanumeric() && sign != '_').unwrap_or(rest.len());
    let (name, rest) = rest.split_at(end);
    let path = format!("{prefix}::{name}");
    match rest.strip_prefix("::") {
        Some(rest) => take_apart(&path, rest, paths),
        None => {
            paths.insert(path);
            // Another name for it here.
            let renamed = rest.strip_prefix(" as ");
            renamed.map_or(rest, |name| {
                name.trim_start_matches(|c: char| c.is_alphanumeric() || c == '_')
            })
        }
    }
}

#[test]
fn groups_are_taken_apart() {
    let code = "use crate::{a::{self, b}, c::d as e,\n    f,\n};\nlet x = crate::g::h(crate::i);";
    let found: Vec<String> = named_paths("crate", code).into_iter().collect();
    let expected =
        ["crate::a::b", "crate::a::self", "crate::c::d", "crate::f", "crate::g::h", "crate::i"];
    assert_eq!(found, expected);
}

/// The room of a file: its first part below `src`.
fn room(path: &str) -> Option<&str> {
    let below = path.strip_prefix("bin/node/src/")?;
    Some(below.split('/').next()?.trim_end_matches(".rs"))
}

/// Does this source implement `service::Gateway`?
fn is_gateway(text: &str) -> bool {
    text.lines().any(|line| line.starts_with("impl") && line.contains("Gateway for "))
}

/// A gateway translates: it sees no state of the chat, and makes no command. A gateway is a file that implements
/// the trait, with the folder of its name.
#[test]
fn no_gateway_goes_past_the_service() {
    let sources = all_sources();
    let gateways: Vec<&str> = sources
        .iter()
        .filter(|(_, text)| is_gateway(text))
        .map(|(path, _)| path.trim_end_matches(".rs"))
        .collect();
    assert!(gateways.contains(&"bin/node/src/http"), "HTTP is among {gateways:?}");
    for (path, text) in &sources {
        let mut rests = gateways.iter().filter_map(|gateway| path.strip_prefix(*gateway));
        if path.contains("/tests") || !rests.any(|rest| rest == ".rs" || rest.starts_with('/')) {
            continue;
        }
        let code = code_of(text);
        for past in ["chat::State", "chat::Command", "chat::Body"] {
            let named = named_paths("chat", &code);
            assert!(!named.iter().any(|name| name.starts_with(past)), "{path} names {past}");
        }
    }
}

#[test]
fn a_room_uses_only_rooms_below_it() {
    let sources = sources("bin/node/src");
    let floor = |room: &str| {
        let floor = FLOORS.iter().position(|rooms| rooms.contains(&room));
        floor.unwrap_or_else(|| panic!("the room `{room}` has a floor of its own"))
    };
    let mut wrong = BTreeSet::new();
    for (path, text) in &sources {
        if path.contains("/tests") {
            continue;
        }
        let own = room(path).unwrap();
        for named in named_paths("crate", &code_of(text)) {
            let used = named.split("::").nth(1).unwrap();
            let used = if used == "NodeError" { "error" } else { used };
            if used != own && floor(own) >= floor(used) {
                wrong.insert(format!("{own} -> {used}"));
            }
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}

/// A source without its comments and its tests. `mod tests;`, without a brace, may stand above all the code.
fn code_of(text: &str) -> String {
    without_comments(text.split("\n#[cfg(test)]\nmod tests {").next().unwrap_or_default())
}

pub(super) fn without_comments(code: &str) -> String {
    code.lines()
        .map(|line| line.split("//").next().unwrap_or_default())
        .collect::<Vec<_>>()
        .join("\n")
}
