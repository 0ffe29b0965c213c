//! The layers of the engine: a module uses only modules in lower layers. Cargo enforces the layers between crates.

use std::collections::BTreeSet;

use super::sources;

/// The layers, from top to bottom. Modules in the same layer do not use each other.
const LAYERS: [&[&str]; 11] = [
    &["lib", "test_log"],
    &["service"],
    &["monitor", "offsite_replay", "search"],
    &["fold", "presence"],
    &["history", "wording"],
    &["metrics"],
    &["offsite_target", "peers"],
    &["backup", "datadir", "genesis", "joining", "seal"],
    &["durable_fs", "site"],
    &["allocator", "clock", "config", "file_error", "feature_level", "markdown", "units"],
    &["program_name"],
];

/// Returns every path under `root` that a source names, with groups expanded: `a::{b, c::d}` gives `a::b` and
/// `a::c::d`.
pub(super) fn named_paths(root: &str, code: &str) -> BTreeSet<String> {
    let mut paths = BTreeSet::new();
    for after in code.split(&format!("{root}::")).skip(1) {
        expand(root, after, &mut paths);
    }
    paths
}

/// Adds the paths that follow `prefix::`, and returns the remaining text.
fn expand<'a>(prefix: &str, rest: &'a str, paths: &mut BTreeSet<String>) -> &'a str {
    let rest = rest.trim_start();
    if let Some(mut group) = rest.strip_prefix('{') {
        loop {
            group = expand(prefix, group, paths).trim_start();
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
        Some(rest) => expand(&path, rest, paths),
        None => {
            paths.insert(path);
            // Skip an `as` alias.
            let renamed = rest.strip_prefix(" as ");
            renamed.map_or(rest, |name| {
                name.trim_start_matches(|c: char| c.is_alphanumeric() || c == '_')
            })
        }
    }
}

#[test]
fn import_groups_are_expanded() {
    let code = "use crate::{a::{self, b}, c::d as e,\n    f,\n};\nlet x = crate::g::h(crate::i);";
    let found: Vec<String> = named_paths("crate", code).into_iter().collect();
    let expected =
        ["crate::a::b", "crate::a::self", "crate::c::d", "crate::f", "crate::g::h", "crate::i"];
    assert_eq!(found, expected);
}

/// The top-level module that a file belongs to.
fn module(path: &str) -> Option<&str> {
    let below = path.strip_prefix("bin/node/engine/src/")?;
    Some(below.split('/').next()?.trim_end_matches(".rs"))
}

/// A gateway only translates a protocol: it never reads the chat state or builds a command.
#[test]
fn gateways_do_not_bypass_the_service() {
    let gateways = ["bin/node/http/src", "bin/node/mcp/src", "bin/node/slack/src"].map(sources);
    assert!(gateways.iter().all(|files| !files.is_empty()));
    for (path, text) in gateways.iter().flatten().filter(|(path, _)| !path.contains("/tests")) {
        let code = code_of(text);
        for past in ["chat::State", "chat::Command", "chat::Body"] {
            let named = named_paths("chat", &code);
            assert!(!named.iter().any(|name| name.starts_with(past)), "{path} names {past}");
        }
    }
}

#[test]
fn modules_use_only_lower_layers() {
    let sources = sources("bin/node/engine/src");
    let layer = |module: &str| {
        let layer = LAYERS.iter().position(|modules| modules.contains(&module));
        layer.unwrap_or_else(|| panic!("add the module `{module}` to `LAYERS`"))
    };
    let mut wrong = BTreeSet::new();
    for (path, text) in &sources {
        if path.contains("/tests") {
            continue;
        }
        let own = module(path).unwrap();
        for named in named_paths("crate", &code_of(text)) {
            let used = named.split("::").nth(1).unwrap();
            if used != own && layer(own) >= layer(used) {
                wrong.insert(format!("{own} -> {used}"));
            }
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}

/// Strips comments and the inline test module. A `mod tests;` declaration does not end the code.
pub(super) fn code_of(text: &str) -> String {
    without_comments(text.split("\n#[cfg(test)]\nmod tests {").next().unwrap_or_default())
}

pub(super) fn without_comments(code: &str) -> String {
    code.lines()
        .map(|line| line.split("//").next().unwrap_or_default())
        .collect::<Vec<_>>()
        .join("\n")
}
