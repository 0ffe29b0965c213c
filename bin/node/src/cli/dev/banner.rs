//! The banner that `node dev` prints once the cluster is up: addresses and next steps. It fits a terminal of 80 by
//! 24, and ends with the link.

use std::{collections::BTreeMap, path::Path};

use election::NodeId;

use super::prepare::Cluster;

/// The command that runs chatctl: the binary next to this one, if it exists.
pub(super) fn chatctl() -> String {
    let sibling = std::env::current_exe().ok().map(|exe| exe.with_file_name("chatctl"));
    match sibling {
        Some(path) if path.is_file() => quote(&path),
        Some(_) | None => "cargo run --quiet --bin chatctl --".to_owned(),
    }
}

/// Returns the banner. `chatctl` is the command that runs chatctl, and `usage` describes the interactive commands.
pub(super) fn text(
    cluster: &Cluster,
    pids: &BTreeMap<NodeId, u32>,
    chatctl: &str,
    usage: &str,
    has_owner: bool,
) -> String {
    let config = quote(&cluster.dir.join("chatctl.toml"));
    let token = &cluster.owner_token;
    let url = cluster.nodes.first().map(|node| node.own().client.to_string()).unwrap_or_default();
    let nodes: String = cluster
        .nodes
        .iter()
        .map(|node| {
            let id = node.node.id;
            let pid = pids.get(&id).map_or_else(|| "-".to_owned(), u32::to_string);
            format!(
                "  node {id}   {}   pid {pid}   logs to node-{id}/node.log\n",
                node.own().client
            )
        })
        .collect();
    // Whether the browser or chatctl creates the owner is not known yet, so the command covers both.
    let (register, link) = if has_owner {
        (String::new(), format!("Open the web client:\n{url}"))
    } else {
        (
            format!(" ||\n    chatctl register alice --invite {token}"),
            format!(
                "Open this link to create your account and set up the team:\n{url}/#setup={token}"
            ),
        )
    };
    format!(
        r#"{nodes}
To chat from a second terminal in this directory, if your username is alice:
  chatctl() {{ {chatctl} "$@"; }}
  export HOLDFAST_CONFIG={config}
  chatctl login alice{register}
  chatctl send @alice 'a note to myself'
  chatctl cluster status

{usage}
{link}
"#
    )
}

/// Quotes a path as one shell word, relative to the current directory if it is below that.
pub(super) fn quote(path: &Path) -> String {
    let below = std::env::current_dir().ok().and_then(|dir| path.strip_prefix(dir).ok());
    let path = below.map_or_else(|| path.to_owned(), |below| Path::new(".").join(below));
    let text = path.to_string_lossy();
    let plain = |byte: u8| byte.is_ascii_alphanumeric() || b"/._-+=:@,".contains(&byte);
    if text.bytes().all(plain) {
        text.into_owned()
    } else {
        format!("'{}'", text.replace('\'', r"'\''"))
    }
}
