//! `node setup`: `init` or `restore` for one node, followed by `install` and a start.

use std::{fs, net::SocketAddr, path::PathBuf};

use advice::On;
use clap::Args;
use election::NodeId;
use engine::{
    backup::Head,
    config::{Config, HostPort},
    durable_fs::{self, Access},
    program_name::PROGRAM,
    seal::{SealKey, key_path},
};

use super::{
    channel,
    host::{Host, check_client_port},
    move_node, new_node,
};
use crate::{
    NodeError,
    cli::{
        args::{RegistrationPolicy, RestoreArgs, parse_name, parse_node_address},
        init::{self, Layout, Plan, PlannedNode},
        manifests::PlatformArgs,
        node_files,
        output::print,
        public::{PUBLIC_CERT, PUBLIC_KEY, PublicArgs, PublicTls},
        restore::{self, RestoreOptions},
    },
    run::Gateways,
};

/// `node setup`
#[derive(Args, Clone, Debug)]
#[command(
    mut_group("RestoreOptions", |group| group.requires("from")),
    after_help = format!("The node takes hourly backups. With --dir, it runs in the foreground. Repeating the command finishes an \
    interrupted setup, and starts the node.\n\nExamples:\n  sudo {PROGRAM} setup chat1.example.org --public \
    https://chat.example.org --acme\n  {PROGRAM} setup 192.0.2.1 --dir team\n  sudo {PROGRAM} setup chat1.example.org \
    --from friday.backup --seal-key seal.key\n  sudo {PROGRAM} setup 192.0.2.9 --move")
)]
pub(crate) struct SetupArgs {
    /// The name or IP address at which other hosts reach this one, with an optional peer port (default 7410). The
    /// client port is the peer port + 1, or that of --public.
    #[arg(value_name = "HOST[:PORT]", value_parser = parse_node_address)]
    at: HostPort,
    #[command(flatten)]
    host: Host,
    /// Give this host's node this address instead, and keep its data and its place in the cluster.
    #[arg(long = "move", conflicts_with_all = ["name", "PublicArgs", "registration", "from"])]
    is_move: bool,
    /// The cluster's name (default: holdfast, or the name in the backup).
    #[arg(long, value_name = "CLUSTER", value_parser = parse_name)]
    name: Option<String>,
    #[command(flatten)]
    public: PublicArgs,
    /// The sign-up policy for everyone except the owner.
    #[arg(long, value_name = "WHO", default_value = "invite", conflicts_with = "from")]
    registration: RegistrationPolicy,
    /// Restore this backup: a file, `-` for standard input, or a restore point (`*.point`).
    #[arg(long, value_name = "BACKUP", help_heading = "Restore options")]
    from: Option<PathBuf>,
    #[command(flatten, next_help_heading = "Restore options")]
    restore: RestoreOptions,
}

/// Runs the command.
pub(crate) fn command(args: &SetupArgs, gateways: Gateways<'_>) -> Result<(), NodeError> {
    if args.is_move {
        return args.host.start(&move_node::prepare(&args.host, &args.at)?, gateways);
    }
    print(&prepare(args)?)?;
    let config = Config::read(&args.host.etc().join("node.toml"))?;
    args.host.start(&next_steps(&args.host, &config), gateways)
}

/// Creates the node unless it exists, and returns the output.
pub(super) fn prepare(args: &SetupArgs) -> Result<String, NodeError> {
    let Some(config) = args.host.node()? else { return create(args) };
    let differs = |difference| Err(args.host.occupied(&config, difference));
    if config.own().peer != args.at {
        return Err(args.host.elsewhere(&config, "has another address"));
    }
    if args.name.as_ref().is_some_and(|name| *name != config.cluster.name) {
        return differs("has another cluster name");
    }
    if args.public.public.is_some() && args.public.public != config.cluster.public {
        return differs("does not have this public URL");
    }
    if let Some(backup) = &args.from {
        let text = node_files::read(&config.file)?;
        if !String::from_utf8_lossy(&text)
            .contains(&origin(restore::open(backup)?.head(), &args.restore))
        {
            return differs("was not restored from this backup with these flags");
        }
    }
    Ok(format!(
        "This host is already set up, and keeps the settings in {}.\n\n",
        config.file.display()
    ))
}

fn create(args: &SetupArgs) -> Result<String, NodeError> {
    new_node::check_address(&args.at, args.public.public.as_ref())?;
    let node = PlannedNode {
        public: args.public.check()?,
        ..PlannedNode::public(NodeId(1), args.at.clone())
    };
    let has_own_certificate =
        node.public.as_ref().is_some_and(|it| matches!(it.tls, PublicTls::Files));
    let supplied = if has_own_certificate { [PUBLIC_CERT, PUBLIC_KEY].as_slice() } else { &[] };
    if supplied.iter().any(|name| !args.host.etc().join(name).is_file()) {
        return Err(NodeError::Usage(format!(
            "--public needs a certificate: add --acme or --proxy, or first put {PUBLIC_CERT} and {PUBLIC_KEY} into {}",
            args.host.etc().display()
        )));
    }
    channel::bind(SocketAddr::new(node.listen, node.peer.port))?;
    check_client_port(SocketAddr::new(node.listen, node.client_port()))?;

    let staging = args.host.stage(args.restore.seal_key.as_deref())?;
    let layout = Layout::new(&staging.path());
    let (mut owner_token, mut comment, mut notices) = (None, String::new(), String::new());
    let plan = if let Some(backup) = &args.from {
        let restored = restore::create(&RestoreArgs {
            file: backup.clone(),
            dir: staging.path(),
            nodes: vec![args.at.clone()],
            name: args.name.clone(),
            public: args.public.clone(),
            containers: PlatformArgs::default(),
            options: args.restore.clone(),
        })?;
        comment = origin(&restored.head, &args.restore);
        notices = format!(
            "It has the old cluster's data up to entry {}.\n\n{}A backup has no node.toml. Add any [ldap], [sso], [email], \
             [outbound], [previews] and [push] sections, and restart the node before you invite other hosts.\n\n",
            restored.head.index, restored.notices
        );
        restored.plan
    } else {
        let name = args.name.clone().unwrap_or_else(|| "holdfast".to_owned());
        let registration = args.registration.into();
        let plan =
            Plan { name, nodes: vec![node.clone()], registration, seal_key: SealKey::generate() };
        owner_token = Some(init::create(&layout, &plan)?);
        plan
    };
    let node_dir = layout.node(node.id);
    init::share_ca_key(&layout, node.id)?;
    let text = comment
        + &init::node_toml(&node, &plan.name, &[node.listed()])
        + &init::backup_toml(args.host.backup_dir());
    durable_fs::replace_file(&node_dir.join("node.toml"), text.as_bytes(), Access::Public)?;
    for name in supplied {
        durable_fs::link_file(&args.host.etc().join(name), &node_dir.join(name))?;
    }
    staging.install(&node_dir, owner_token.as_deref())?;
    let public = node
        .public
        .as_ref()
        .filter(|_| !has_own_certificate)
        .map(|it| it.instructions("this host"));
    Ok(format!(
        "Created cluster \"{}\" in {}.\n\n{notices}{}Each node keeps its last 48 hourly backups in {}, so deleted \
         messages stay there for two days. Copy that directory to another machine regularly, or the backups are lost with \
         this host.\n",
        plan.name,
        args.host.etc().display(),
        public.unwrap_or_default(),
        args.host.etc().join(args.host.backup_dir()).display()
    ))
}

/// The comment in `node.toml` by which a repeated command recognizes its backup.
fn origin(backup: &Head, options: &RestoreOptions) -> String {
    let flags = [
        (options.forget_sealed, " --forget-sealed"),
        (options.drop_invites, " --drop-invites"),
        (options.hold_scheduled, " --hold-scheduled"),
        (options.no_retention, " --no-retention"),
    ];
    let flags: String =
        flags.into_iter().filter_map(|(is_set, flag)| is_set.then_some(flag)).collect();
    format!(
        "# Restored from the backup of entry {} at log time {}{flags}\n",
        backup.index, backup.time_us
    )
}

fn next_steps(host: &Host, config: &Config) -> String {
    let public = config.cluster.public.as_ref();
    let url = public.unwrap_or_else(|| &config.own().client).origin();
    let link = match fs::read_to_string(Layout::new(host.etc()).owner_token()) {
        Ok(token) => format!("Set up the team in a browser:   {url}/#setup={}", token.trim()),
        Err(_) => format!("Sign in as before:              {url}"),
    };
    let warning = if public.is_none() {
        "Without --public, browsers warn about the certificate.\n"
    } else {
        ""
    };
    format!(
        "Save a copy of {} on another machine: restoring a backup needs it.\n{warning}\n{link}\n\
         Add each further host:          {}\n",
        key_path(config).display(),
        host.site().command("invite HOST", &On::Here)
    )
}
