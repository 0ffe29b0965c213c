//! The name that the program was invoked as. Cargo builds it as `node`; packages install it as `holdfast`, because
//! `node` is Node.js on many machines.
//!
//! Messages are written with `node` and rewritten here before they are printed.

use std::{borrow::Cow, env, path::Path, sync::OnceLock};

/// The name in Cargo builds and in all messages.
const CARGO_NAME: &str = "node";
/// The name in packages.
const PACKAGE_NAME: &str = "holdfast";
/// Words that mark a preceding `node` as a command.
const COMMAND_WORDS: [&str; 16] = [
    "--config",
    "--help",
    "--version",
    "certs",
    "clear-fork",
    "completions",
    "container",
    "dev",
    "health",
    "init",
    "install",
    "man",
    "recover",
    "restore",
    "salvage",
    "wal",
];

pub(crate) fn name() -> &'static str {
    static NAME: OnceLock<&str> = OnceLock::new();
    NAME.get_or_init(|| {
        let argv0 = env::args_os().next().unwrap_or_default();
        if Path::new(&argv0).file_name().is_some_and(|name| name == PACKAGE_NAME) {
            PACKAGE_NAME
        } else {
            CARGO_NAME
        }
    })
}

/// Rewrites the commands in a message to use the invoked name.
pub(crate) fn text(message: &str) -> Cow<'_, str> {
    if name() == CARGO_NAME { Cow::Borrowed(message) } else { Cow::Owned(renamed(message, name())) }
}

fn renamed(message: &str, name: &str) -> String {
    let mut text = String::with_capacity(message.len() * 2);
    let mut parts = message.split(CARGO_NAME);
    text.push_str(parts.next().unwrap_or_default());
    for after in parts {
        let starts_word = text.chars().next_back().is_none_or(|c| c.is_whitespace() || c == '`');
        let next = after.strip_prefix(' ').and_then(|after| after.split([' ', '\n', '`']).next());
        let is_command = starts_word && next.is_some_and(|next| COMMAND_WORDS.contains(&next));
        text.push_str(if is_command { name } else { CARGO_NAME });
        text.push_str(after);
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn commands_are_renamed_and_nothing_else() {
        for (message, expected) in [
            ("`node init` makes it", "`holdfast init` makes it"),
            ("run `node certs renew --dir DIR`", "run `holdfast certs renew --dir DIR`"),
            (
                "Examples:\n  node --config node-1/node.toml\n",
                "Examples:\n  holdfast --config node-1/node.toml\n",
            ),
            ("`node salvage`, `node clear-fork`", "`holdfast salvage`, `holdfast clear-fork`"),
            ("node dev --nodes 3", "holdfast dev --nodes 3"),
            ("node 3 waits; the node is down", "node 3 waits; the node is down"),
            ("/srv/node init", "/srv/node init"),
        ] {
            assert_eq!(renamed(message, PACKAGE_NAME), expected);
        }
    }
}
