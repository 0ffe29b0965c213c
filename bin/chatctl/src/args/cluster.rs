//! What the commands about channels and the cluster take.

use clap::{Subcommand, ValueEnum};
use serde_json::{Value, json};

use super::{
    ChannelName, Name,
    parse::{KeepTime, duration},
};

#[derive(Debug, Subcommand)]
pub(crate) enum ChannelCommand {
    /// Make a channel and join it
    #[command(after_help = "Example:\n  chatctl channel create general --topic 'all of us'")]
    Create {
        name: ChannelName,
        /// Only its members see it
        #[arg(long)]
        private: bool,
        /// What it is about
        #[arg(long)]
        topic: Option<String>,
    },
    /// Join a channel
    #[command(after_help = "Example:\n  chatctl channel join general")]
    Join { name: ChannelName },
    /// Leave a channel
    #[command(after_help = "Example:\n  chatctl channel leave general")]
    Leave { name: ChannelName },
    /// Let somebody join a private channel
    #[command(after_help = "Example:\n  chatctl channel invite staff @bob")]
    Invite { name: ChannelName, user: Name },
    /// Say what a channel is about
    #[command(after_help = "Example:\n  chatctl channel topic general 'all of us'")]
    Topic { name: ChannelName, topic: String },
    /// Give a channel another name; everything in it stays
    #[command(after_help = "Example:\n  chatctl channel rename ops on-call")]
    Rename { name: ChannelName, to: ChannelName },
    /// Have somebody be in a channel no longer
    #[command(after_help = "Example:\n  chatctl channel kick general @bob")]
    Kick { name: ChannelName, user: Name },
    /// Have nobody write to a channel any more; what is there can still be read
    #[command(
        after_help = "Example:\n  chatctl channel archive ops\n  chatctl channel archive ops --undo"
    )]
    Archive {
        name: ChannelName,
        /// People write to it again
        #[arg(long)]
        undo: bool,
    },
    /// Say how long a channel keeps its messages: a time such as 30d, forever, or default
    #[command(
        after_help = "Example:\n  chatctl channel retention random 30d\n  chatctl channel retention random default"
    )]
    Retention { name: ChannelName, time: KeepTime },
    /// Have a member run a channel too, or no longer
    #[command(
        after_help = "Example:\n  chatctl channel runner ops @bob\n  chatctl channel runner ops @bob --undo"
    )]
    Runner {
        name: ChannelName,
        user: Name,
        /// No longer
        #[arg(long)]
        undo: bool,
    },
    /// Have whoever registers be in a channel from the start: for owners and admins
    #[command(
        after_help = "Example:\n  chatctl channel newcomers general\n  chatctl channel newcomers general --undo"
    )]
    Newcomers {
        name: ChannelName,
        /// No longer
        #[arg(long)]
        undo: bool,
    },
    /// List the members of a channel
    #[command(after_help = "Example:\n  chatctl channel members general")]
    Members { name: ChannelName },
}

#[derive(Debug, Subcommand)]
pub(crate) enum ClusterCommand {
    /// Show the nodes, the leader and which losses are survived
    #[command(
        after_help = "Example:\n  chatctl cluster status\n  chatctl cluster status --watch\n\nExit code 0 when a node leads, 3 when none does: then chat is down."
    )]
    Status {
        /// Again every second, until Ctrl-C
        #[arg(long)]
        watch: bool,
    },
    /// Compare the state of all nodes at one index
    #[command(
        after_help = "Example:\n  chatctl cluster verify\n\nExit code 0 when all agree, 4 when one differs, 3 when not all could be compared."
    )]
    Verify,
    /// Admit a node: it learns what there is, and votes by itself when it has caught up
    #[command(
        after_help = "Example:\n  node certs issue --dir team --node 6 chat6.example.org     # where the cluster was made\n  node --config node-6/node.toml                            # there\n  chatctl cluster add 6 --peer chat6.example.org:7410 --client https://chat6.example.org:7411"
    )]
    Add {
        /// Its number, as in its certificate
        node: u64,
        /// Where its peers reach it
        #[arg(long, value_name = "HOST:PORT")]
        peer: String,
        /// Where its clients reach it
        #[arg(long, value_name = "URL")]
        client: String,
        /// Stay until it votes, also without a terminal
        #[arg(long)]
        wait: bool,
    },
    /// Have a node leave for good
    #[command(
        after_help = "Example:\n  chatctl cluster remove 2\n  chatctl cluster remove 2 --yes"
    )]
    Remove {
        /// Its number
        node: u64,
        /// Do not ask
        #[arg(long)]
        yes: bool,
    },
    /// Take a node whose disk is lost for a new one under its old number and addresses
    #[command(
        after_help = "Example:\n  chatctl cluster replace 3\n  node --config node-3/node.toml     # there, with an empty data directory"
    )]
    Replace {
        /// Its number
        node: u64,
        /// Do not ask
        #[arg(long)]
        yes: bool,
        /// Stay until it votes, also without a terminal
        #[arg(long)]
        wait: bool,
    },
    /// Give leadership to a node, or to the best there is
    #[command(after_help = "Example:\n  chatctl cluster transfer\n  chatctl cluster transfer 4")]
    Transfer {
        /// The node that is to lead
        node: Option<u64>,
    },
    /// Have a node lead no more until that is undone or it is started again; it votes and serves on
    #[command(after_help = "Example:\n  chatctl cluster drain 1\n  chatctl cluster drain 1 --undo")]
    Drain {
        /// Its number
        node: u64,
        /// It may lead again
        #[arg(long)]
        undo: bool,
    },
    /// Set what the cluster does by itself when nodes fall silent
    #[command(after_help = "\
Settings:
  auto_shrink  on: go on with fewer voters when some are silent, down to the last one; or off
  dead_after   who is silent for so long is left out, such as 5s
  solo_after   one of two goes on alone after so long without the other one, such as 700ms
  min_copies   on how many disks an acknowledged message is at least: 1, or 2 (then a lone node takes none)

Example:
  chatctl cluster set auto_shrink on
  chatctl cluster set dead_after 10s")]
    Set {
        /// Which one
        key: ClusterKey,
        /// Its value
        value: String,
    },
}

/// A setting of the cluster.
#[derive(Clone, Copy, Debug, Eq, PartialEq, ValueEnum)]
#[value(rename_all = "snake_case")]
pub(crate) enum ClusterKey {
    AutoShrink,
    DeadAfter,
    SoloAfter,
    MinCopies,
}

impl ClusterKey {
    /// The setting as the API takes it.
    pub(crate) fn with(self, value: &str) -> Result<Value, String> {
        let millis = || duration(value).map(|time| time.as_millis());
        match (self, value) {
            (Self::AutoShrink, "on") => Ok(json!({"auto_shrink": true})),
            (Self::AutoShrink, "off") => Ok(json!({"auto_shrink": false})),
            (Self::AutoShrink, _) => Err(format!("{value:?} is neither on nor off")),
            (Self::DeadAfter, _) => Ok(json!({"dead_after_ms": millis()?})),
            (Self::SoloAfter, _) => Ok(json!({"solo_after_ms": millis()?})),
            (Self::MinCopies, "1") => Ok(json!({"min_copies": 1})),
            (Self::MinCopies, "2") => Ok(json!({"min_copies": 2})),
            (Self::MinCopies, _) => Err(format!("{value:?} is neither 1 nor 2")),
        }
    }
}
