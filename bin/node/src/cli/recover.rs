//! `node recover`: creates a single-node cluster from one node's data after the other nodes are permanently lost.
//!
//! ```text
//! data directory ──read-only──► a backup of everything in its log ──► DIR, as after `node restore`
//! ```
//!
//! Invariants:
//! - the old data directory is not modified;
//! - nothing is created without `--force` and either the typed cluster name or `--yes`;
//! - the new cluster has its own id and CA, so no node of the old cluster can join or disturb it.

pub(crate) mod salvage;
mod skip;
mod survey;
#[cfg(test)]
mod tests;
mod text;

use std::{
    fs,
    io::{self, BufRead, IsTerminal, Write},
    path::{Path, PathBuf, absolute},
};

use engine::{
    backup::contents::Contents,
    config::{Config, METRICS_TOKEN_FILE, TlsClient},
    durable_fs,
    durable_fs::Access,
    genesis::{ClusterId, Genesis, GenesisNode, random_u128, token_hash},
    seal::{SealKey, key_path},
};
use replicated_log::datadir::level_hold;
use replication::Settings;

use self::survey::Survey;
use crate::{
    NodeError,
    certs::ca_key_path,
    cli::{
        args::RecoverArgs,
        init,
        init::Layout,
        node_files::{self, set_key},
        output::print,
        restore, restored_access,
    },
};

/// The default output directory, next to the data directory.
const DEFAULT_DIR: &str = "recovered";
/// Maximum length of the confirmation input.
const CONFIRMATION_BYTES_MAX: u64 = 256;

/// Runs the command.
pub(crate) fn command(args: &RecoverArgs) -> Result<(), NodeError> {
    let config = Config::load(&args.config)?;
    let mut survey = Survey::of(&config, &args.skip_entry)?;
    if survey.findings.last.index.0 == 0 {
        return Err(NodeError::Usage(format!(
            "{} has an empty log: there is nothing to recover",
            config.node.data_dir.display()
        )));
    }
    let layout =
        Layout::new(&args.dir.clone().unwrap_or_else(|| default_output_dir(&config.node.data_dir)));
    print(&text::summary(&survey.findings, &config, layout.dir()))?;
    let loss_notice =
        |is_lossy| restore::loss_notice(&config.node.data_dir, is_lossy, args.accept_lossy_load);
    print(&loss_notice(survey.is_lossy)?)?;
    print(&restore::retention_notice(&survey.state, args.content.no_retention))?;
    let (state, ended) = args.content.apply(survey.state);
    survey.state = state;
    print(&ended)?;
    confirm(args, &config.cluster.name, io::stdin().is_terminal().then(|| io::stdin().lock()))?;
    init::ensure_empty_dir(layout.dir())?;
    let created = create_cluster(&survey, &config, &layout).and_then(|contents| {
        // Data from after the checkpoint has now been loaded for the first time.
        print(&loss_notice(contents.is_lossy && !survey.is_lossy)?)?;
        Ok(contents)
    });
    let contents = created.inspect_err(|_error| {
        // The directory was empty before, and a partial cluster would block the next attempt.
        drop(fs::remove_dir_all(layout.dir()));
    })?;
    let level = restore::level_notice(contents.level, level_hold::is_held(&config.node.data_dir));
    let access = level + &restored_access::notice(&contents);
    print(&text::next_steps(&survey.findings, &config, &layout, &access))
}

fn default_output_dir(data_dir: &Path) -> PathBuf {
    data_dir.parent().unwrap_or_else(|| Path::new("")).join(DEFAULT_DIR)
}

/// Requires confirmation. `terminal` is the terminal input, if there is a terminal.
fn confirm(
    args: &RecoverArgs,
    name: &str,
    terminal: Option<impl BufRead>,
) -> Result<(), NodeError> {
    let abort = |reason: &str| Err(NodeError::Usage(format!("{reason}; nothing was changed")));
    if !args.force {
        return abort("to create the new cluster, add --force");
    }
    if args.yes {
        return Ok(());
    }
    let Some(terminal) = terminal else {
        return abort("there is no terminal for the confirmation prompt: add --yes to skip it");
    };
    let failed = |action| move |source| NodeError::System { action, source };
    let mut err = io::stderr().lock();
    write!(err, "Type the cluster's name, {name}, to continue: ")
        .and_then(|()| err.flush())
        .map_err(failed("write the prompt"))?;
    let mut input = String::new();
    terminal
        .take(CONFIRMATION_BYTES_MAX)
        .read_line(&mut input)
        .map_err(failed("read the confirmation"))?;
    if chat::normalize::word(&input) == name {
        return Ok(());
    }
    abort("the name did not match")
}

/// Creates all files of the new cluster. Returns the summary of the backup that it starts from.
fn create_cluster(
    survey: &Survey,
    config: &Config,
    layout: &Layout,
) -> Result<Contents, NodeError> {
    let (id, name, own) = (config.node.id, &config.cluster.name, config.own());
    let cluster = ClusterId(random_u128());
    let authority = init::create_authority(layout, cluster, name)?;
    let public = config.cluster.public.as_ref().map(|public| &public.at.host);
    // With ACME, every name but the public one is served with the node's own certificate.
    let is_acme = config.tls.client == TlsClient::Acme;
    let uses_cluster_ca =
        config.tls.client == TlsClient::Cluster || (is_acme && public != Some(&own.client.at.host));
    let mut hosts = vec![own.peer.host.clone()];
    if uses_cluster_ca && own.client.at.host != own.peer.host {
        hosts.push(own.client.at.host.clone());
    }
    hosts.extend(public.filter(|public| is_acme && **public != own.peer.host).cloned());
    let seal_key = SealKey::load(&key_path(config))?;
    let toml = node_toml(config)?;
    init::write_node_dir(
        layout,
        id,
        &hosts,
        &toml,
        init::Signer {
            cluster,
            authority: &authority,
            seal_key: seal_key.as_ref(),
            metrics_token: init::metrics_token(config)?.as_deref(),
        },
    )?;
    if ca_key_path(config).exists() {
        init::share_ca_key(layout, id)?;
    }
    let backup = survey.write_backup(&layout.data(id), name)?;
    // Reading the whole backup also verifies that the node can start from it.
    let contents = Contents::of(&backup)?;
    let genesis = Genesis {
        cluster,
        cluster_name: name.clone(),
        node: id,
        joined: false,
        nodes: vec![GenesisNode {
            node: id,
            peer: own.peer.to_string(),
            client: own.client.to_string(),
        }],
        // The owner token is discarded, because the owner already has an account.
        owner_token_hash: token_hash(&format!("{:032x}", random_u128())),
        backup: Some(contents.digest),
        // With `min_copies` 2, a single node could not commit a sign-in or add a node.
        settings: Settings { min_copies: 1, ..survey.findings.members.settings },
        // The backup contains the sign-up policy.
        registration: chat::Registration::Open,
    };
    let genesis_file = Genesis::path(&layout.data(id));
    durable_fs::create_file(&genesis_file, &genesis.encode(), Access::Private)?;
    if level_hold::is_held(&config.node.data_dir) {
        level_hold::hold(&layout.data(id))?;
    }
    init::write_chatctl(layout, std::slice::from_ref(&own.client), uses_cluster_ca)?;
    Ok(contents)
}

/// The old `node.toml`, adapted to a single node in a new directory.
fn node_toml(config: &Config) -> Result<String, NodeError> {
    let mut table = node_files::copy_config(config, std::slice::from_ref(config.own()))?;
    // It may name a node that the new cluster does not have.
    if let Some(cluster) = table.get_mut("cluster").and_then(toml::Value::as_table_mut) {
        cluster.remove("preferred_survivor");
    }
    // The new directory has its own CA and metrics token. The other files stay where they are.
    let files = node_files::shared(config)
        .into_iter()
        .filter(|file| !["ca.pem", METRICS_TOKEN_FILE].contains(&file.name));
    let files = files.filter_map(|file| Some((file.key?, file.path)));
    for (key, path) in files.chain(config.backup.dir.clone().map(|dir| ("backup.dir", dir))) {
        let path = absolute(&path).map_err(NodeError::io("find", &path))?;
        set_key(&mut table, key, path.display().to_string());
    }
    if config.metrics.token_file.is_file() {
        set_key(&mut table, "metrics.token_file", METRICS_TOKEN_FILE);
    }
    Ok(format!(
        "# Node {} of cluster {}, recovered with the settings of {}.\n\n{table}",
        config.node.id,
        config.cluster.name,
        config.file.display()
    ))
}
