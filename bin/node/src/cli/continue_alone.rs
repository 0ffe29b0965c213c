//! `node continue-alone`: ends the wait of this host's node for its peers after a reboot.

use clap::Args;
use engine::program_name::PROGRAM;

use crate::{
    NodeError,
    cli::joining::{channel::block_on, host::Host, local_node::LocalNode},
};

/// `node continue-alone`
#[derive(Args, Clone, Debug)]
#[command(after_help = format!("After a reboot, the last voters of a cluster wait until a majority of its nodes has \
    confirmed that their disks are no older copies. Starting those nodes ends the wait. Use this command only if their \
    disks are lost, or if this host's disk was not restored from a snapshot or a copy. An older copy would overrule the \
    newer messages on the other disks.\n\nExample:\n  sudo {PROGRAM} continue-alone"))]
pub(crate) struct ContinueAloneArgs {
    #[command(flatten)]
    host: Host,
}

/// Runs the command and returns its output.
pub(crate) fn command(ContinueAloneArgs { host }: &ContinueAloneArgs) -> Result<String, NodeError> {
    let config = host.running_node()?;
    let node = LocalNode::new(&config)?;
    let response = block_on(node.call("POST", "/v1/admin/cluster/continue-alone", ""))?;
    let id = config.node.id;
    Ok(if response["was_waiting"] == true {
        format!(
            "Node {id} no longer waits for the other nodes. If chat stays down, `chatctl cluster status` says what else it needs.\n"
        )
    } else {
        format!("Node {id} is not waiting for other nodes, so nothing was changed.\n")
    })
}
