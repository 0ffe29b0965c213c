//! The banner that `node dev` prints once the cluster is up: addresses and next steps.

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

/// Returns the banner. `chatctl` is the command that runs chatctl.
pub(super) fn text(cluster: &Cluster, pids: &BTreeMap<NodeId, u32>, chatctl: &str) -> String {
    let dir = quote(&cluster.dir);
    let config = quote(&cluster.dir.join("chatctl.toml"));
    let token = &cluster.owner_token;
    let url = cluster.nodes.first().map(|node| node.own().client.to_string()).unwrap_or_default();
    let nodes: String = cluster
        .nodes
        .iter()
        .map(|node| {
            let pid = pids.get(&node.node.id).map_or_else(|| "-".to_owned(), u32::to_string);
            format!("  node {}   {}   pid {pid}\n", node.node.id, node.own().client)
        })
        .collect();
    let failover_demo = failover_demo(&dir, cluster.nodes.len());
    format!(
        r#"
{nodes}
  web client and API                    {url}
  set up the team (works once)          {url}/#setup={token}
  owner's sign-up token (works once)    {token}

In a second terminal, in this directory, sign up as alice and watch for messages:

  chatctl() {{ {chatctl} "$@"; }}
  export HOLDFAST_CONFIG={config} HOLDFAST_PROFILE=alice
  chatctl register alice --invite {token}
  chatctl follow

In a third terminal, sign up as bob and message her:

  chatctl() {{ {chatctl} "$@"; }}
  export HOLDFAST_CONFIG={config} HOLDFAST_PROFILE=bob
  chatctl register bob
  chatctl send @alice 'hello from bob'
{failover_demo}
Here: r N starts or restarts node N, k N kills it (-9), k kills the leader, q or Ctrl-C stops all nodes.
Node N logs to {dir}/node-N/node.log
"#
    )
}

/// Instructions for a failover demo: kill the leader, then the next leader.
fn failover_demo(dir: &str, count: usize) -> String {
    if count < 3 {
        return "\nShow the cluster status:\n\n  chatctl cluster status\n".to_owned();
    }
    let (wait, survivors) = match count {
        // With three nodes, the quorum is two until the voter set has shrunk.
        3 => ("\n  sleep 1", "The last node continues alone"),
        4 => ("\n  sleep 1", "The remaining two continue"),
        _ => ("", "The other nodes continue"),
    };
    format!(
        r#"
Kill the leader (or type k here), and keep chatting:

  leader() {{ chatctl cluster status -o json | sed 's/.*"leader":\([0-9]*\).*/\1/'; }}
  kill -9 $(cat {dir}/node-$(leader)/pid)
  chatctl send @alice 'the leader is dead'

Kill the next leader. {survivors}:
{wait}
  kill -9 $(cat {dir}/node-$(leader)/pid)
  chatctl send @alice 'and one more'

Type `r N` here for each dead node N, and watch them catch up:

  chatctl cluster status
"#
    )
}

/// Quotes a path as one shell word.
fn quote(path: &Path) -> String {
    let text = path.to_string_lossy();
    let plain = |byte: u8| byte.is_ascii_alphanumeric() || b"/._-+=:@,".contains(&byte);
    if text.bytes().all(plain) {
        text.into_owned()
    } else {
        format!("'{}'", text.replace('\'', r"'\''"))
    }
}
