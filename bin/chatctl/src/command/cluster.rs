//! `cluster`: the subcommands for operators, and their dispatch.

mod failover;
pub(super) mod health;
mod level;
pub(super) mod links;
pub(super) mod membership;
mod secrets;
pub(super) mod status;
mod time;
mod verify;

use clap::Subcommand;

use crate::{Client, ClientError, app::App, output::visible_line};

#[derive(Debug, Subcommand)]
pub(crate) enum ClusterCommand {
    /// Show the nodes, the leader and which node failures the cluster tolerates
    #[command(
        after_help = "Example:\n  chatctl cluster status\n  chatctl cluster status --watch\n\nExit codes: 0 the cluster \
         has a leader, 3 it has none and chat is down."
    )]
    Status(status::StatusArgs),
    /// Compare the state, message bodies and files of all nodes
    #[command(
        after_help = "Example:\n  chatctl cluster verify\n\nMessage bodies and files are compared only for owners and \
         admins.\n\nExit codes: 0 all nodes agree, 4 a node differs, 3 some nodes could not be compared."
    )]
    Verify,
    /// Add a node as a learner; it is promoted to voter once it has caught up
    #[command(
        after_help = "Example:\n  node certs issue --dir team --node 6 chat6.example.org     # on the host with the \
         cluster's CA\n  node --config node-6/node.toml                            # on the new host\n  \
         chatctl cluster add 6 --peer chat6.example.org:7410 --client https://chat6.example.org:7411\n\nIf the hosts \
         have ca.key, use `holdfast invite HOST` instead."
    )]
    Add(membership::AddArgs),
    /// Permanently remove a node
    #[command(
        after_help = "Example:\n  chatctl cluster remove 2\n  chatctl cluster remove 2 --yes\n\nWipe the removed host: if it holds ca.key, it can pose as any node."
    )]
    Remove(membership::RemoveArgs),
    /// Re-admit a node that lost its disk, with the same id and addresses
    #[command(
        after_help = "Example:\n  chatctl cluster replace 3\n  node --config node-3/node.toml     # on its host, with an \
         empty data directory\n\nThis admits any host that has the node's certificate. If the hosts have ca.key, use \
         `holdfast invite HOST --replace` instead."
    )]
    Replace(membership::ReplaceArgs),
    /// Store the new addresses of a node that has moved
    #[command(
        after_help = "Example:\n  chatctl cluster set-address 2 --peer new.example.org:7410 --client https://new.example.org:7411"
    )]
    SetAddress(membership::SetAddressArgs),
    /// Transfer leadership to another node
    #[command(after_help = "Example:\n  chatctl cluster transfer\n  chatctl cluster transfer 4")]
    Transfer(membership::TransferArgs),
    /// Stop a node from being leader until it restarts; it still votes and serves clients
    #[command(after_help = "Example:\n  chatctl cluster drain 1\n  chatctl cluster drain 1 --undo")]
    Drain(membership::DrainArgs),
    /// Change a failover setting
    #[command(after_help = "\
Settings:
 auto_shrink  on or off: remove unresponsive nodes from the voter set, down to a sole voter
 dead_after   time before an unresponsive node is removed from the voter set, such as 5s
 solo_after   time before one of two voters continues without the other, such as 700ms
 min_copies   1 or 2: minimum copies of an acknowledged message; with 2, a lone node rejects writes

Example:
 chatctl cluster set auto_shrink on
 chatctl cluster set dead_after 10s")]
    Set(failover::SetArgs),
    /// Show the settings that `cluster set` changes
    #[command(after_help = "Example:\n  chatctl cluster settings")]
    Settings,
    /// Test fencing: another node runs its fence command, which switches this node off
    #[command(
        after_help = "Example:\n  chatctl cluster fence 3 --yes\n  chatctl cluster fence 3 --from 1 --yes\n\nExit code 0 when the node was switched off, 1 when the command failed. Start the node again afterwards."
    )]
    Fence(failover::FenceArgs),
    /// Confirm the date, so that retention catches up after a downtime and a clock gap ends (owners only)
    #[command(
        after_help = "Example:\n  chatctl cluster confirm-time\n  chatctl cluster confirm-time --date YYYY-MM-DD\n\nMessages and files that have expired by that date are deleted permanently. On a terminal, the date and their numbers are shown first. Without a terminal or a flag, nothing is deleted while the node's clock differs from the cluster's time."
    )]
    ConfirmTime(time::ConfirmTimeArgs),
    /// Keep the feature level from rising, so that an upgrade can be undone
    #[command(after_help = "Example:\n  chatctl cluster hold-level")]
    HoldLevel,
    /// Let the feature level rise; older versions can then no longer run
    #[command(after_help = "Example:\n  chatctl cluster release-level")]
    ReleaseLevel,
    /// Drop the secrets of a lost or replaced seal key, and end all other sessions (owners only)
    #[command(after_help = "Example:\n  chatctl cluster drop-secrets --yes")]
    DropSecrets {
        /// Do not ask for confirmation
        #[arg(long)]
        yes: bool,
    },
}

pub(super) async fn run(app: &App, command: ClusterCommand) -> Result<(), ClientError> {
    match command {
        ClusterCommand::Status(args) => status::status(app, args).await,
        ClusterCommand::Verify => verify::verify(app).await,
        ClusterCommand::Add(args) => membership::add(app, args).await,
        ClusterCommand::Remove(args) => membership::remove(app, args).await,
        ClusterCommand::Replace(args) => membership::replace(app, args).await,
        ClusterCommand::SetAddress(args) => membership::set_address(app, args).await,
        ClusterCommand::Transfer(args) => membership::transfer(app, args).await,
        ClusterCommand::Drain(args) => membership::drain(app, args).await,
        ClusterCommand::Set(args) => failover::set(app, args).await,
        ClusterCommand::Settings => failover::settings(app).await,
        ClusterCommand::Fence(args) => failover::fence(app, args).await,
        ClusterCommand::ConfirmTime(args) => time::confirm(app, args).await,
        ClusterCommand::HoldLevel => level::hold(app, true).await,
        ClusterCommand::ReleaseLevel => level::hold(app, false).await,
        ClusterCommand::DropSecrets { yes } => secrets::drop_unreadable(app, yes).await,
    }
}

/// The URL of the manual's page for a finding. Only nodes that report findings serve the manual.
pub(super) fn help_url(client: &Client, code: &str) -> String {
    format!("{}/help/findings/{}", client.preferred(), visible_line(code))
}
