//! A single node that creates itself in its volume, and prints the owner link.

use std::{
    fs,
    path::{Path, PathBuf},
    time::Duration,
};

use election::NodeId;
use engine::{
    config::{ClientUrl, Config, HostPort, PEER_PORT_DEFAULT},
    durable_fs,
    durable_fs::Access,
    file_error::chain,
    seal::SealKey,
    service::Service,
};
use tokio::{
    sync::watch,
    time::{Instant, interval},
};
use toml::Table;

use crate::{
    NodeError,
    certs::{ca_key_path, is_short_lived},
    cli::{
        args::ContainerArgs,
        certs, init,
        init::{Layout, Plan, PlannedNode},
        output::print,
        public::{ACME_CA, Public, PublicTls},
    },
};

const READINESS_POLL_INTERVAL: Duration = Duration::from_millis(100);
/// The keys of `node.toml` that the flags for the public URL determine.
const PUBLIC_KEYS: [(&str, &str); 7] = [
    ("cluster", "public"),
    ("listen", "client"),
    ("listen", "trusted_proxies"),
    ("tls", "client"),
    ("acme", "directory"),
    ("acme", "contact"),
    ("acme", "ca_file"),
];

/// Prints the team's link when the node is ready.
#[derive(Clone, Debug)]
pub(crate) struct LinkPrinter {
    volume: PathBuf,
    config: Config,
}

pub(super) fn layout(volume: &Path) -> Layout {
    Layout::new(&volume.join("cluster"))
}

/// The single node's `node.toml`. After `node recover`, its id need not be 1.
pub(super) fn config_file(volume: &Path) -> Result<PathBuf, NodeError> {
    let layout = layout(volume);
    let dirs = if layout.dir().exists() { layout.node_dirs()? } else { Vec::new() };
    dirs.first().map(|dir| dir.join("node.toml")).ok_or_else(|| {
        NodeError::Usage(format!("{} contains no node: pass --config", layout.dir().display()))
    })
}

/// Creates the node at the first start, and applies the flags.
pub(super) fn prepare(args: &ContainerArgs) -> Result<Config, NodeError> {
    let volume = &args.volume;
    if volume.join("data").exists() {
        return Err(NodeError::Usage(format!(
            "{} belongs to a node of a cluster: mount its node directory and pass --config",
            volume.display()
        )));
    }
    let public = args.public.check()?.map(|public| Public { is_forwarded: true, ..public });
    if public.as_ref().is_some_and(|public| matches!(public.tls, PublicTls::Files)) {
        return Err(NodeError::Usage("--public needs --acme or --proxy here".to_owned()));
    }
    let peer = HostPort { host: "localhost".to_owned(), port: PEER_PORT_DEFAULT };
    let node = PlannedNode { public, ..PlannedNode::public(NodeId(1), peer) };
    if !layout(volume).dir().exists() {
        create(volume, node.clone())?;
    }
    let file = config_file(volume)?;
    if node.public.is_some() {
        set_public(&Config::read(&file)?, &node)?;
    }
    Ok(Config::load(&file)?)
}

/// Creates the cluster under another name first, so that an interrupted start leaves none.
fn create(volume: &Path, node: PlannedNode) -> Result<(), NodeError> {
    let staged = volume.join("cluster.new");
    if staged.exists() {
        fs::remove_dir_all(&staged).map_err(NodeError::io("remove", &staged))?;
    }
    let plan = Plan {
        name: "holdfast".to_owned(),
        nodes: vec![node],
        registration: chat::Registration::Invite,
        seal_key: SealKey::generate(),
    };
    init::create(&Layout::new(&staged), &plan)?;
    fs::rename(&staged, layout(volume).dir()).map_err(NodeError::io("move", &staged))?;
    fs::File::open(volume).and_then(|dir| dir.sync_all()).map_err(NodeError::io("fsync", volume))
}

/// Updates `node.toml` if the flags have changed. Its other keys are kept.
fn set_public(config: &Config, node: &PlannedNode) -> Result<(), NodeError> {
    if let Some(file) = node.public.as_ref().and_then(Public::acme_ca) {
        let roots = bounded_read::file(file).map_err(NodeError::io("read", file))?;
        let copy = config.file.with_file_name(ACME_CA);
        if !bounded_read::file(&copy).is_ok_and(|old| old == roots) {
            durable_fs::replace_file(&copy, &roots, Access::Public)?;
        }
    }
    let target: Table = init::node_toml(node, &config.cluster.name, &[])
        .parse()
        .expect("the generated node.toml is TOML");
    let old = config.table()?;
    let mut new = old.clone();
    for (section, key) in PUBLIC_KEYS {
        if let Some(value) = target.get(section).and_then(|section| section.get(key)) {
            let section = new.entry(section).or_insert_with(|| Table::new().into());
            section.as_table_mut().and_then(|table| table.insert(key.to_owned(), value.clone()));
        } else {
            new.get_mut(section).and_then(|section| section.as_table_mut()?.remove(key));
        }
    }
    let listed =
        new.get_mut("cluster").and_then(|cluster| cluster.get_mut("nodes")?.as_array_mut());
    for (entry, listed) in listed.into_iter().flatten().zip(&config.cluster.nodes) {
        if let Some(client) = entry.get_mut("client").filter(|_| listed.id == config.node.id) {
            *client = node.client().to_string().into();
        }
    }
    if new != old {
        let text = new.to_string();
        Config::parse(&config.file, &text)?;
        durable_fs::replace_file(&config.file, text.as_bytes(), Access::Public)?;
    }
    Ok(())
}

/// Gives the node its CA's key, and replaces the one-year certificate of an earlier release, even an expired one.
pub(super) fn update_certificates(volume: &Path, config: &Config) -> Result<(), NodeError> {
    if !ca_key_path(config).exists() {
        init::share_ca_key(&layout(volume), config.node.id)?;
    }
    if is_short_lived(certs::read(&config.tls.cert)?.not_after_s) {
        certs::renew(layout(volume).dir(), Some(config.node.id))?;
        tracing::info!("the node's certificate was renewed");
    }
    Ok(())
}

impl LinkPrinter {
    pub(super) fn new(volume: &Path, config: &Config) -> Self {
        Self { volume: volume.to_path_buf(), config: config.clone() }
    }

    fn print_link(&self, has_owner: bool) {
        let url: &ClientUrl =
            self.config.cluster.public.as_ref().unwrap_or_else(|| &self.config.own().client);
        let url = url.origin();
        // A restored cluster has no token.
        let token = bounded_read::text_file(layout(&self.volume).owner_token()).ok();
        let line = match token.filter(|_| !has_owner) {
            Some(token) => format!("Set up the team in a browser: {url}/#setup={}\n", token.trim()),
            None => format!("Holdfast is ready: {url}\n"),
        };
        if let Err(error) = print(&line) {
            tracing::warn!(reason = chain(&error), "cannot print the team's link");
        }
    }

    async fn run(self, service: Service) {
        let mut polls = interval(READINESS_POLL_INTERVAL);
        let timeout = Duration::from_millis(self.config.timing.request_ms);
        let setup = loop {
            polls.tick().await;
            if service.readiness().is_ok()
                && let Ok(setup) = service.request_context(Instant::now() + timeout).setup().await
            {
                break setup;
            }
        };
        self.print_link(setup.has_owner);
    }

    /// Prints the link once the node is ready, unless it stops first.
    pub(crate) async fn print_when_ready(
        self,
        service: Service,
        mut shutdown: watch::Receiver<bool>,
    ) {
        tokio::select! {
            () = self.run(service) => {}
            _ = shutdown.wait_for(|is_closing| *is_closing) => {}
        }
    }
}
