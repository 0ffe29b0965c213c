//! `node setup`: `init` or `restore` for one node, followed by `install` and a start.

use std::{
    net::SocketAddr,
    path::{Path, PathBuf},
};

use advice::On;
use clap::Args;
use election::NodeId;
use engine::{
    backup::Head,
    config::{Config, HostPort},
    durable_fs::{self, Access},
    program_name::PROGRAM,
    seal::{SEAL_KEY_FILE, SealKey, key_path},
};

use super::{
    channel,
    host::{Durability, Host, Staging, check_client_port, remove_dir},
    move_node, new_node,
};
use crate::{
    NodeError,
    cli::{
        args::{RegistrationPolicy, RestoreArgs, parse_name, parse_node_address},
        init::{self, Layout, Plan, PlannedNode},
        manifests::PlatformArgs,
        node_files,
        offsite::{self, FetchOptions, fetch::fetch, saved_config::SavedConfig},
        output::print,
        public::{PUBLIC_CERT, PUBLIC_KEY, PublicArgs, PublicTls},
        restore::{self, RestoreOptions},
    },
};

/// `node setup`
#[derive(Args, Clone, Debug)]
#[command(
    mut_group("RestoreOptions", |group| group.requires("from")),
    mut_group("ContentOptions", |group| group.requires("from")),
    after_help = format!("The node takes hourly backups. With --dir, it runs in the foreground. Repeating the command finishes an \
    interrupted setup, and starts the node.\n\nExamples:\n  sudo {PROGRAM} setup chat1.example.org --public \
    https://chat.example.org --acme\n  {PROGRAM} setup 192.0.2.1 --dir team\n  sudo {PROGRAM} setup chat1.example.org \
    --from https://s3.example.org/BUCKET/PREFIX\n  sudo {PROGRAM} setup chat1.example.org --from friday.backup --seal-key seal.key\n  sudo {PROGRAM} setup 192.0.2.9 --move")
)]
pub(crate) struct SetupArgs {
    /// The name or IP address at which other hosts reach this one, with an optional peer port (default 7410). The
    /// client port is the peer port + 1, or that of --public.
    #[arg(value_name = "HOST[:PORT]", value_parser = parse_node_address)]
    at: HostPort,
    #[command(flatten)]
    host: Host,
    #[command(flatten)]
    durability: Durability,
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
    /// Restore this backup: the URL of off-site backups, a file, `-` for standard input, or a restore point (`*.point`).
    #[arg(long, value_name = "BACKUP", help_heading = "Restore options")]
    from: Option<PathBuf>,
    #[command(flatten, next_help_heading = "Restore options")]
    restore: RestoreOptions,
    #[command(flatten, next_help_heading = "Options for a URL in --from")]
    fetch: FetchOptions,
}

/// The directory in which an off-site backup waits for its restore. It outlasts an interruption.
const DOWNLOAD_DIR: &str = "offsite-download";

/// Runs the command.
pub(crate) fn command(args: &SetupArgs) -> Result<(), NodeError> {
    if args.is_move {
        return args.host.start(&move_node::prepare(&args.host, &args.at)?);
    }
    print(&prepare(args)?)?;
    let config = Config::read(&args.host.etc().join("node.toml"))?;
    args.host.start(&next_steps(&args.host, &config))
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
        let source = match args.offsite_source()? {
            Some(source) => source,
            None => describe(restore::open(backup)?.head()),
        };
        let text = String::from_utf8_lossy(&node_files::read(&config.file)?).into_owned();
        if !origins(&source, &args.restore).iter().any(|origin| text.contains(origin)) {
            return differs("was not restored from this backup with these flags");
        }
        remove_dir(&args.host.state().join(DOWNLOAD_DIR))?;
    }
    Ok(format!(
        "This host is already set up, and keeps the settings in {}.\n\n",
        config.file.display()
    ))
}

impl SetupArgs {
    /// The URL in `--from`, or a directory that was copied from one.
    fn offsite(&self) -> Result<Option<&Path>, NodeError> {
        match &self.from {
            Some(from) if offsite::location(from)?.is_some() || from.is_dir() => Ok(Some(from)),
            _ if self.fetch == FetchOptions::default() => Ok(None),
            _ => Err(NodeError::Usage("the flags for a bucket need its URL in --from".to_owned())),
        }
    }

    fn offsite_source(&self) -> Result<Option<String>, NodeError> {
        let source = |from| {
            let point = self.fetch.point.as_deref().unwrap_or("newest");
            let until = self.fetch.until.map(|it| format!(" until {it}")).unwrap_or_default();
            format!("{from:?} at point {point:?}{until}")
        };
        Ok(self.offsite()?.map(source))
    }

    /// Validates the addresses, and that the node can listen. Returns it with the files of its public certificate.
    fn plan_node(
        &self,
        saved: Option<&SavedConfig>,
    ) -> Result<(PlannedNode, Vec<PathBuf>), NodeError> {
        new_node::check_address(&self.at, self.public.public.as_ref())?;
        let node = PlannedNode {
            public: self.public.check()?,
            ..PlannedNode::public(NodeId(1), self.at.clone())
        };
        let has_own_certificate =
            node.public.as_ref().is_some_and(|it| matches!(it.tls, PublicTls::Files));
        let names = if has_own_certificate { [PUBLIC_CERT, PUBLIC_KEY].as_slice() } else { &[] };
        let in_etc =
            names.iter().map(|name| Some(self.host.etc().join(name)).filter(|it| it.is_file()));
        let in_backup = || {
            let saved = saved.filter(|it| it.public().public == self.public.public)?;
            names.iter().map(|name| saved.file(name)).collect()
        };
        let Some(certificate) = in_etc.collect::<Option<_>>().or_else(in_backup) else {
            return Err(NodeError::Usage(format!(
                "--public needs a certificate: add --acme or --proxy, or first put {PUBLIC_CERT} and {PUBLIC_KEY} into {}",
                self.host.etc().display()
            )));
        };
        channel::bind(SocketAddr::new(node.listen, node.peer.port))?;
        check_client_port(SocketAddr::new(node.listen, node.client_port()))?;
        Ok((node, certificate))
    }
}

fn create(args: &SetupArgs) -> Result<String, NodeError> {
    args.durability.check(&args.host.state().join("data"))?;
    let Some(place) = args.offsite()? else {
        args.plan_node(None)?;
        return build(args, args.host.stage(args.restore.seal_key.as_deref())?, None);
    };
    // An occupied port must not show only after hours of downloading.
    channel::bind(SocketAddr::new(
        PlannedNode::public(NodeId(1), args.at.clone()).listen,
        args.at.port,
    ))?;
    let (staging, download) =
        (args.host.stage(args.restore.seal_key.as_deref())?, args.host.state().join(DOWNLOAD_DIR));
    let fetched = fetch(place, &download, &args.fetch)?;
    let (saved, mut local) = (SavedConfig::read(&fetched.config)?, args.clone());
    local.from = Some(fetched.point);
    if local.public.public.is_none() {
        local.public = saved.public();
    }
    if local.restore.seal_key.is_none() && !local.restore.forget_sealed {
        local.restore.seal_key = saved.file(SEAL_KEY_FILE);
    }
    let text = build(&local, staging, args.offsite_source()?.map(|source| (&saved, source)))?;
    remove_dir(&download)?;
    Ok(text)
}

/// Builds and installs the node. `offsite` has the configuration of an off-site backup, and its name for [`origins`].
fn build(
    args: &SetupArgs,
    staging: Staging<'_>,
    offsite: Option<(&SavedConfig, String)>,
) -> Result<String, NodeError> {
    let (saved, mut source) = offsite.unzip();
    let (node, certificate) = args.plan_node(saved)?;
    let layout = Layout::new(&staging.path());
    let (mut owner_token, mut notices) = (None, String::new());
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
        source.get_or_insert_with(|| describe(&restored.head));
        let configuration = if saved.is_some() {
            "It has the old node's settings, except for its members, listeners and fence command. Off-site backups are \
             paused until you turn them on again, which creates a new recovery key."
        } else {
            "A backup has no node.toml. Add any [ldap], [sso], [email], [outbound], [previews] and [push] sections, and \
             restart the node before you invite other hosts."
        };
        notices = format!(
            "It has the old cluster's data up to entry {}.\n\n{}{configuration}\n\n",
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
    let (node_dir, backup_dir) = (layout.node(node.id), args.host.backup_dir());
    init::share_ca_key(&layout, node.id)?;
    let sections = match saved {
        Some(saved) => saved.shared_sections(&node_dir, backup_dir)?,
        None => init::backup_toml(backup_dir),
    };
    let text = source.map(|it| origins(&it, &args.restore).swap_remove(0)).unwrap_or_default()
        + &init::node_toml(&node, &plan.name, &[node.listed()])
        + &sections;
    durable_fs::replace_file(&node_dir.join("node.toml"), text.as_bytes(), Access::Public)?;
    for file in &certificate {
        durable_fs::link_file(file, &node_dir.join(file.file_name().unwrap_or_default()))?;
    }
    staging.install(&node_dir, owner_token.as_deref())?;
    let public = node
        .public
        .as_ref()
        .filter(|_| certificate.is_empty())
        .map(|it| it.instructions("this host"));
    let backups = if saved.is_some() {
        String::new()
    } else {
        format!(
            "Each node keeps its last 48 hourly backups in {}, so deleted messages stay there for two days. They are lost \
             with the hosts, unless you turn on off-site backups, or copy that directory elsewhere.\n",
            args.host.etc().join(backup_dir).display()
        )
    };
    Ok(format!(
        "Created cluster \"{}\" in {}.\n\n{notices}{}{backups}",
        plan.name,
        args.host.etc().display(),
        public.unwrap_or_default()
    ))
}

fn describe(backup: &Head) -> String {
    format!("the backup of entry {} at log time {}", backup.index, backup.time_us)
}

/// The comments in `node.toml` by which a repeated command recognizes its backup. The first is the one to write.
///
/// Release 0.8.0 kept invites and scheduled messages by default, and wrote nothing for that. Its command must still
/// start the node, but one that asks for the opposite must not.
pub(super) fn origins(source: &str, options: &RestoreOptions) -> Vec<String> {
    let spellings = |flag: &str, value| match value {
        Some(true) => vec![format!(" {flag}")],
        Some(false) => vec![format!(" {flag}=false"), String::new()],
        None => vec![format!(" {flag}"), String::new()],
    };
    let sealed = if options.forget_sealed { " --forget-sealed" } else { "" };
    let retention = if options.content.no_retention { " --no-retention" } else { "" };
    let mut all = Vec::new();
    for invites in spellings("--drop-invites", options.content.drop_invites) {
        for scheduled in spellings("--hold-scheduled", options.content.hold_scheduled) {
            all.push(format!("# Restored from {source}{sealed}{invites}{scheduled}{retention}\n"));
        }
    }
    all
}

fn next_steps(host: &Host, config: &Config) -> String {
    let public = config.cluster.public.as_ref();
    let url = public.unwrap_or_else(|| &config.own().client).origin();
    let link = match bounded_read::text_file(Layout::new(host.etc()).owner_token()) {
        Ok(token) => format!("Set up the team in a browser:   {url}/#setup={}", token.trim()),
        Err(_) => format!("Sign in as before:              {url}"),
    };
    let warning = if public.is_none() {
        "Without --public, browsers warn about the certificate.\n"
    } else {
        ""
    };
    format!(
        "Save a copy of {} on another machine: restoring a local backup needs it.\n{warning}\n{link}\n\
         Add each further host:          {}\nBack up to an S3 bucket:        {}\n",
        key_path(config).display(),
        host.site().command("invite HOST", &On::Here),
        host.site().command("offsite on https://ENDPOINT/BUCKET/PREFIX", &On::Here)
    )
}
