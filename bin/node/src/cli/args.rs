//! The command line of `node`.

use std::path::PathBuf;

use clap::{Args, CommandFactory as _, FromArgMatches as _, Parser, Subcommand, ValueEnum};
use engine::{
    config::{HostPort, PEER_PORT_DEFAULT, is_cluster_name},
    program_name::PROGRAM,
};

use crate::cli::{
    container::VOLUME,
    continue_alone::ContinueAloneArgs,
    help,
    joining::{invite::InviteArgs, join::JoinArgs, retire::RetireArgs, setup::SetupArgs},
    manifests::PlatformArgs,
    offsite::OffsiteCommand,
    public::PublicArgs,
    rescue::RescueArgs,
    restore::{ContentOptions, RestoreOptions},
    wal::args::WalCommand,
};

/// Run a Holdfast chat server node, or set up and maintain a cluster.
#[derive(Clone, Debug, Parser)]
#[command(
    name = "node",
    disable_version_flag = true,
    args_conflicts_with_subcommands = true,
    arg_required_else_help = true,
    after_help = format!("Examples:\n  {PROGRAM} dev                          run a local cluster\n  \
                  {PROGRAM} demo                         watch one survive failures\n  \
                  {PROGRAM} setup a.example.org          start a cluster on this host\n  \
                  {PROGRAM} invite b.example.org         add a host, which runs `{PROGRAM} join`\n  \
                  {PROGRAM} --config chat/node-1/node.toml\n\n\
                  Exit codes: 0 success, 1 failure, 2 invalid usage or configuration, 3 cluster \
                  unreachable, 4 corrupt or forked data.")
)]
pub(crate) struct Cli {
    /// Run a node in the foreground with this configuration file.
    #[arg(long, value_name = "FILE")]
    pub(crate) config: Option<PathBuf>,
    /// Print the program, storage format and protocol versions.
    #[arg(short = 'V', long, conflicts_with = "config")]
    pub(crate) version: bool,
    /// The subcommand, if any.
    #[command(subcommand)]
    pub(crate) command: Option<Command>,
}

/// Commands other than running a node.
#[derive(Clone, Debug, Subcommand)]
pub(crate) enum Command {
    /// Run a local cluster for development, one process per node.
    Dev(DevArgs),
    /// Kill the nodes of a temporary cluster while it is in use, and check that no message is lost.
    Demo(DemoArgs),
    /// Create a cluster on this host, or restore one from a backup, and start its first node.
    Setup(SetupArgs),
    /// Print a token for a new host, and wait until that host has joined.
    Invite(InviteArgs),
    /// Join a cluster with the token from `invite`, and start this host's node.
    Join(JoinArgs),
    /// Keep encrypted backups in an S3 bucket, so that the team survives the loss of every host.
    #[command(subcommand)]
    Offsite(OffsiteCommand),
    /// Stop this host's node permanently, and move its files aside, so that the host can get another.
    Retire(RetireArgs),
    /// Create the files of a whole cluster, for containers or to keep its CA off the hosts.
    Init(InitArgs),
    /// Issue, renew and show certificates, and create the seal key.
    #[command(subcommand)]
    Certs(CertsCommand),
    /// Inspect, verify or repair a node's write-ahead log.
    #[command(subcommand)]
    Wal(WalCommand),
    /// Create a new cluster from a backup, keeping accounts, messages and their ids.
    Restore(RestoreArgs),
    /// Create a new cluster from one node's data after the other nodes are permanently lost.
    Recover(RecoverArgs),
    /// Let this host's node serve after a reboot, although most other nodes are down.
    ContinueAlone(ContinueAloneArgs),
    /// Write the messages that only a forked node has to a file, as JSON lines.
    Salvage(SalvageArgs),
    /// Remove the fork marker from a node's data directory, so that the node can start again.
    ClearFork(ClearForkArgs),
    /// Print a link that gets a locked-out user back in, without a password, a second factor or e-mail.
    Rescue(RescueArgs),
    /// Install a node's directory as this host's service, in /etc/holdfast and /var/lib/holdfast.
    Install(InstallArgs),
    /// Prepare a container's volume and run a node on it. This is the image's default command.
    Container(ContainerArgs),
    /// Check whether the node on this host is ready.
    Health(HealthArgs),
    /// Man pages and shell completions.
    #[command(flatten)]
    Docs(DocsCommand),
}

/// `node container`
#[derive(Args, Clone, Debug)]
#[command(
    after_help = format!("Without --config, this runs a single node. It creates itself in an empty volume, \
                  and prints the owner link until the team has an owner. It listens on port 7411, so \
                  map the port of --public to that one.\n\n\
                  Examples:\n  {PROGRAM} container --public https://chat.example.org --acme\n  \
                  {PROGRAM} container --config /etc/holdfast/node.toml")
)]
pub(crate) struct ContainerArgs {
    /// The node.toml of a cluster's node, from `init --for`.
    #[arg(long, value_name = "FILE", conflicts_with = "PublicArgs")]
    pub(crate) config: Option<PathBuf>,
    /// Until this time, an empty volume gets the genesis from the directory of --config. Otherwise the node waits for
    /// a running cluster.
    #[arg(long, value_name = "TIME", requires = "config", value_parser = super::container::seed::parse_expiry)]
    pub(crate) seed_until: Option<u64>,
    /// The mount point of the volume.
    #[arg(long, value_name = "DIR", default_value = VOLUME)]
    pub(crate) volume: PathBuf,
    #[command(flatten)]
    pub(crate) public: PublicArgs,
}

/// `node health`
#[derive(Args, Clone, Debug)]
#[command(after_help = format!("Example:\n  {PROGRAM} health --config node-1/node.toml\n\n\
                        Exit codes: 0 ready, 2 invalid configuration, 3 not ready or not running."))]
pub(crate) struct HealthArgs {
    /// The node's configuration file (default: /etc/holdfast/node.toml, or that of a container's single node).
    #[arg(long, value_name = "FILE")]
    pub(crate) config: Option<PathBuf>,
}

/// `node salvage`
#[derive(Args, Clone, Debug)]
#[command(
    after_help = format!("A node stops with exit code 4 when its history has forked from the one that the cluster serves. This \
                  command reads its data directory, marks it as salvaged, and writes one JSON object for each message \
                  that was sent or edited after the fork. The file contains private messages, and only its owner \
                  can read it.\n\n\
                  Example:\n  {PROGRAM} salvage --config node-2/node.toml --out salvaged.jsonl")
)]
pub(crate) struct SalvageArgs {
    /// The configuration file of the stopped node.
    #[arg(long, value_name = "FILE", default_value = "/etc/holdfast/node.toml")]
    pub(crate) config: PathBuf,
    /// The directory of that file, in place of --config.
    #[arg(long, value_name = "DIR", conflicts_with = "config")]
    pub(crate) dir: Option<PathBuf>,
    /// Read this former data directory of the host, such as data.old-1. The node may be running.
    #[arg(long, value_name = "DIR")]
    pub(crate) data: Option<PathBuf>,
    /// The file to write. It must not exist.
    #[arg(long, value_name = "FILE")]
    pub(crate) out: PathBuf,
}

/// `node clear-fork`
#[derive(Args, Clone, Debug)]
#[command(
    after_help = format!("Use this to keep the history of the stopped node instead of the one that is being served. First \
                  stop every node of the other history: otherwise this node stops again. If too few nodes of this \
                  history are left to elect a leader, use `{PROGRAM} recover` instead.\n\n\
                  Example:\n  {PROGRAM} clear-fork --config node-2/node.toml")
)]
pub(crate) struct ClearForkArgs {
    /// The configuration file of the stopped node.
    #[arg(long, value_name = "FILE")]
    pub(crate) config: PathBuf,
}

/// `node install`
#[derive(Args, Clone, Debug)]
#[command(
    after_help = format!("Copies the configuration and certificates, and moves the data, because a copy of a data directory must \
     never be started. Stop the node first. The files get the same owner as the --state \
     directory.\n\nExample:\n  {PROGRAM} install node-1\n  systemctl enable --now holdfast")
)]
pub(crate) struct InstallArgs {
    /// The node directory that `node init`, `node certs issue` or `node restore` created for this host.
    #[arg(value_name = "NODE_DIR")]
    pub(crate) node_dir: PathBuf,
    /// Destination of node.toml and the certificates.
    #[arg(long, value_name = "DIR", default_value = "/etc/holdfast")]
    pub(crate) etc: PathBuf,
    /// Parent directory of the installed data directory.
    #[arg(long, value_name = "DIR", default_value = "/var/lib/holdfast")]
    pub(crate) state: PathBuf,
    /// One directory for both, as with `setup --dir`.
    #[arg(long, value_name = "DIR", conflicts_with_all = ["etc", "state"])]
    pub(crate) dir: Option<PathBuf>,
}

/// Commands that generate documentation.
#[derive(Clone, Debug, Subcommand)]
pub(crate) enum DocsCommand {
    /// Print a shell completion script.
    #[command(
        after_help = format!("Example:\n  {PROGRAM} completions bash > ~/.local/share/bash-completion/completions/node")
    )]
    Completions {
        /// The shell to generate completions for.
        shell: clap_complete::Shell,
    },
    /// Print the manual page, or write one page per command into a directory.
    #[command(after_help = format!("Example:\n  {PROGRAM} man | man -l -"))]
    Man {
        /// The output directory.
        dir: Option<PathBuf>,
    },
}

/// Returns the command definition, using the name that the program was invoked as.
pub(crate) fn command() -> clap::Command {
    help::by_task(Cli::command().name(PROGRAM.as_str()))
}

/// Parses the process's arguments.
pub(crate) fn parse() -> Result<Cli, clap::Error> {
    Cli::from_arg_matches(&command().try_get_matches()?)
}

/// `node dev`
#[derive(Args, Clone, Debug)]
#[command(
    after_help = format!("In a terminal, press `k` to kill the leader (SIGKILL), a number to kill or start that node, `r` to start all \
     stopped nodes, or `q` to quit. From a pipe, the commands are lines: `k`, `k N` to kill node N, `r N` to \
     restart it, and `q`. Ctrl-C stops all nodes gracefully.\n\nExample:\n  {PROGRAM} dev --nodes 3 --dir /tmp/chat \
     --fresh")
)]
pub(crate) struct DevArgs {
    /// Number of nodes, 1 to 7 (default 5, or the size of the cluster in DIR).
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u8).range(1..=7))]
    pub(crate) nodes: Option<u8>,
    /// Directory for the cluster's files. An existing cluster there is resumed.
    #[arg(long, value_name = "DIR", default_value = "./holdfast-dev")]
    pub(crate) dir: PathBuf,
    /// Base port (default 7400). Node i uses P + 10*i for peers (UDP) and the next port for clients (TCP).
    #[arg(long, value_name = "P", value_parser = clap::value_parser!(u16).range(1024..=65_000))]
    pub(crate) base_port: Option<u16>,
    /// Delete the existing dev cluster in DIR and create a new one.
    #[arg(long)]
    pub(crate) fresh: bool,
}

/// `node demo`
#[derive(Args, Clone, Debug)]
#[command(
    after_help = format!("It needs no input, takes less than a minute, and leaves no process or file behind. The exit code is 0 only \
     if every step held.\n\nExample:\n  {PROGRAM} demo --nodes 5")
)]
pub(crate) struct DemoArgs {
    /// Number of nodes, 3 to 7. With 5 or more, two are killed at once.
    #[arg(long, value_name = "N", default_value_t = 3, value_parser = clap::value_parser!(u8).range(3..=7))]
    pub(crate) nodes: u8,
    /// Base port, as for `dev` (default: any that is free).
    #[arg(long, value_name = "P", value_parser = clap::value_parser!(u16).range(1024..=65_000))]
    pub(crate) base_port: Option<u16>,
}

/// `node init`
#[derive(Args, Clone, Debug)]
#[command(after_help = format!("Example:\n  {PROGRAM} init --dir chat --name team --nodes \
 chat1.example.org,chat2.example.org:7500,192.0.2.7\n\nThen copy chat/node-1 to chat1.example.org, and so on, \
 and run `{PROGRAM} --config node.toml` in each copy.\n\nWith a certificate from Let's Encrypt:\n  {PROGRAM} init --dir chat \
 --nodes a.example.org,b.example.org,c.example.org --public https://chat.example.org --acme\n\nIn \
 containers:\n  {PROGRAM} init --dir chat --for compose"))]
pub(crate) struct InitArgs {
    /// The output directory. It must be empty or not exist.
    #[arg(long, value_name = "DIR")]
    pub(crate) dir: PathBuf,
    /// 1 to 7 hosts, each with an optional peer port (default 7410). The client port is the peer port + 1.
    #[arg(
        long,
        value_name = "HOST[:PORT],...",
        required_unless_present = "platform",
        value_delimiter = ',',
        value_parser = parse_node_address
    )]
    pub(crate) nodes: Vec<HostPort>,
    /// The cluster's name.
    #[arg(long, value_name = "CLUSTER", default_value = "holdfast", value_parser = parse_name)]
    pub(crate) name: String,
    #[command(flatten)]
    pub(crate) public: PublicArgs,
    #[command(flatten)]
    pub(crate) containers: PlatformArgs,
    /// The sign-up policy for everyone except the owner.
    #[arg(long, value_name = "WHO", default_value = "invite")]
    pub(crate) registration: RegistrationPolicy,
}

#[cfg(test)]
impl InitArgs {
    /// Parses the flags of a cluster named "team".
    pub(crate) fn for_test(dir: &std::path::Path, flags: &str) -> Result<Self, clap::Error> {
        let words = ["node", "init", "--name", "team", "--dir", dir.to_str().unwrap()];
        let cli = Cli::try_parse_from(words.into_iter().chain(flags.split_whitespace()))?;
        let Some(Command::Init(args)) = cli.command else { panic!("not `init`: {cli:?}") };
        Ok(args)
    }
}

/// The rule for registering new accounts.
#[derive(Clone, Copy, Debug, Eq, PartialEq, ValueEnum)]
pub(crate) enum RegistrationPolicy {
    /// Anyone can sign up.
    Open,
    /// Signing up requires an invite.
    Invite,
    /// Sign-ups are closed.
    Closed,
}

impl From<RegistrationPolicy> for chat::Registration {
    fn from(policy: RegistrationPolicy) -> Self {
        match policy {
            RegistrationPolicy::Open => Self::Open,
            RegistrationPolicy::Invite => Self::Invite,
            RegistrationPolicy::Closed => Self::Closed,
        }
    }
}

/// `node restore`
#[derive(Args, Clone, Debug)]
#[command(
    after_help = format!("Example:\n  chatctl backup friday.backup\n  {PROGRAM} restore friday.backup --dir chat --nodes \
     chat1.example.org,chat2.example.org,chat3.example.org\n  gunzip < friday.gz | {PROGRAM} restore - --dir chat --nodes \
     chat1.example.org\n\nThe whole backup is verified, and an invalid one leaves nothing behind. After a kill, run the \
     same command again. Then continue as after `{PROGRAM} init`: copy each node directory to its host and start it. Users \
     must sign in again, with their existing passwords.\n\nExit codes: 0 success, 2 not a backup or invalid \
     usage, 4 corrupt backup.")
)]
pub(crate) struct RestoreArgs {
    /// A backup file, `-` for standard input, or a restore point (`*.point`) with the directory of its pieces beside it.
    #[arg(value_name = "FILE")]
    pub(crate) file: PathBuf,
    /// The output directory. It must be empty or not exist.
    #[arg(long, value_name = "DIR")]
    pub(crate) dir: PathBuf,
    /// 1 to 7 hosts, each with an optional peer port (default 7410). The client port is the peer port + 1.
    #[arg(
        long,
        value_name = "HOST[:PORT],...",
        required_unless_present = "platform",
        value_delimiter = ',',
        value_parser = parse_node_address
    )]
    pub(crate) nodes: Vec<HostPort>,
    /// A new name for the cluster (default: the name in the backup).
    #[arg(long, value_name = "CLUSTER", value_parser = parse_name)]
    pub(crate) name: Option<String>,
    #[command(flatten)]
    pub(crate) public: PublicArgs,
    #[command(flatten)]
    pub(crate) containers: PlatformArgs,
    #[command(flatten)]
    pub(crate) options: RestoreOptions,
}

/// `node recover`
#[derive(Args, Clone, Debug)]
#[command(
    after_help = format!("Without --force, this only reports what the data directory contains, what may be missing, and the \
     alternatives. The data directory is never modified.\n\nExamples:\n  {PROGRAM} recover --config \
     node-3/node.toml\n  {PROGRAM} recover --force --config node-3/node.toml\n\nThe new cluster has one node, with \
     the addresses and settings of that node.toml. Accounts and messages keep their ids. Users must sign in \
     again. The old nodes can never join it.\n\nExit codes: 0 success, 2 nothing was done (no --force, not \
     confirmed, node still running, invalid usage), 4 the data is too corrupt to recover.")
)]
pub(crate) struct RecoverArgs {
    /// The node.toml of the surviving node. Stop the node first.
    #[arg(long, value_name = "FILE")]
    pub(crate) config: PathBuf,
    /// The output directory. It must be empty or not exist (default: `recovered`, next to the data directory).
    #[arg(long, value_name = "DIR")]
    pub(crate) dir: Option<PathBuf>,
    /// Go on although this version drops data when it loads the state. The new cluster lacks that data.
    #[arg(long)]
    pub(crate) accept_lossy_load: bool,
    /// Go on without this log entry, at which a bug stops the nodes. May be repeated.
    #[arg(long, value_name = "N")]
    pub(crate) skip_entry: Vec<u64>,
    #[command(flatten)]
    pub(crate) content: ContentOptions,
    /// Create the new cluster. Prompts for the cluster's name to confirm.
    #[arg(long)]
    pub(crate) force: bool,
    /// Skip the confirmation prompt.
    #[arg(long)]
    pub(crate) yes: bool,
}

/// `node certs`
#[derive(Clone, Debug, Subcommand)]
pub(crate) enum CertsCommand {
    /// Create the directory for a new node: certificate, node.toml and an empty data directory.
    #[command(after_help = format!("Example:\n  {PROGRAM} certs issue --dir chat --node 4 d.example.org"))]
    Issue {
        /// The directory created by `node init`.
        #[arg(long, value_name = "DIR")]
        dir: PathBuf,
        /// The new node's id.
        #[arg(long, value_name = "N")]
        node: u64,
        /// The new node's host and peer port. The client port is the peer port + 1.
        #[arg(value_name = "HOST[:PORT]", value_parser = parse_node_address)]
        at: HostPort,
    },
    /// Renew node certificates and their CA for 100 years, keeping their keys and host names.
    #[command(after_help = format!("Example:\n  {PROGRAM} certs renew --dir chat --node 2"))]
    Renew {
        /// The directory created by `node init`, or a directory with one node's node.toml.
        #[arg(long, value_name = "DIR")]
        dir: PathBuf,
        /// Renew only this node's certificate.
        #[arg(long, value_name = "N")]
        node: Option<u64>,
    },
    /// Replace the cluster's CA, and the key and certificate of every node, after a key has leaked.
    #[command(
        after_help = format!("All nodes must then be stopped and get their new files.\n\nExample:\n  {PROGRAM} certs replace-ca \
        --dir chat")
    )]
    ReplaceCa {
        /// The directory created by `node init`, or a directory with one node's node.toml.
        #[arg(long, value_name = "DIR")]
        dir: PathBuf,
    },
    /// Create seal.key, which encrypts the secrets that the cluster stores, for nodes that lack it.
    #[command(
        after_help = format!("An existing key is reused and never replaced. Run this once per cluster, and copy the \
        key to the other hosts.\n\nExamples:\n  {PROGRAM} certs seal --dir chat\n  {PROGRAM} certs seal --dir /etc/holdfast")
    )]
    Seal {
        /// The directory created by `node init`, or a directory with one node's node.toml.
        #[arg(long, value_name = "DIR")]
        dir: PathBuf,
    },
    /// List the node certificates and their expiry dates.
    #[command(after_help = format!("Example:\n  {PROGRAM} certs show --dir chat"))]
    Show {
        /// The directory created by `node init`, or a directory with one node's node.toml.
        #[arg(long, value_name = "DIR")]
        dir: PathBuf,
        /// Show only this node's certificate.
        #[arg(long, value_name = "N")]
        node: Option<u64>,
    },
}

pub(crate) fn parse_node_address(text: &str) -> Result<HostPort, String> {
    match HostPort::parse_or_port(chat::normalize::word(text), PEER_PORT_DEFAULT) {
        Some(address) if address.port < u16::MAX => Ok(address),
        Some(_) => Err("PORT must be at most 65534, because the client port is PORT + 1".to_owned()),
        None => Err("expected HOST or HOST:PORT, where HOST is a DNS name, an IPv4 address or an IPv6 address in brackets"
            .to_owned()),
    }
}

pub(crate) fn parse_name(text: &str) -> Result<String, String> {
    if is_cluster_name(text) {
        Ok(text.to_owned())
    } else {
        Err(format!("allowed: {}", engine::config::CLUSTER_NAME_ALLOWED))
    }
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    use super::*;

    #[test]
    fn the_clap_definition_is_valid() {
        Cli::command().debug_assert();
    }

    #[test]
    fn node_addresses_are_validated() {
        let parse = |text: &str| parse_node_address(text).map(|at| at.to_string());
        assert_eq!(parse("a.example.org"), Ok("a.example.org:7410".to_owned()));
        assert_eq!(parse(" a.example.org\r\n"), Ok("a.example.org:7410".to_owned()));
        assert_eq!(parse("10.0.0.1:99"), Ok("10.0.0.1:99".to_owned()));
        assert_eq!(parse("[::1]:99"), Ok("[::1]:99".to_owned()));
        assert_eq!(parse("[::1]"), Ok("[::1]:7410".to_owned()));
        for invalid in
            ["", ":7410", "a b", "a:", "a:0", "a:65536", "a:65535", "::1", "1.2.3", "a_b", "-a"]
        {
            assert!(parse(invalid).is_err(), "{invalid:?} was accepted");
        }
    }
}
