//! `node retire`: keeps this host's node from starting again, and frees the host for another.
//!
//! Invariants:
//! - nothing is deleted: the data is renamed, and each file is copied before it is removed;
//! - `node.toml` goes last, so repeating the command finishes an interrupted one.

use std::path::{Path, PathBuf};

use clap::Args;
use engine::{
    config::Config,
    durable_fs::{self, Access},
    program_name::PROGRAM,
};

use super::host::{Host, KEY_FILES};
use crate::{
    NodeError,
    cli::{install::check_stopped, node_files},
};

/// `node retire`
#[derive(Args, Clone, Debug)]
#[command(after_help = format!("This disables the service, and moves the node's data, keys and configuration aside. It \
    deletes nothing, and does not change the cluster: to remove a member, use `chatctl cluster remove`.\n\n\
    Example:\n  sudo {PROGRAM} retire"))]
pub(crate) struct RetireArgs {
    #[command(flatten)]
    pub(super) host: Host,
}

/// Runs the command and returns its output.
pub(crate) fn command(RetireArgs { host }: &RetireArgs) -> Result<String, NodeError> {
    host.check_access()?;
    let (etc, data) = (host.etc(), host.state().join("data"));
    let removed = KEY_FILES.into_iter().chain(["node.toml"]).map(|name| etc.join(name));
    let removed = Vec::from_iter(removed.filter(|path| path.exists()));
    if removed.is_empty() && !data.exists() {
        return Ok(format!("{} has no node.\n", etc.display()));
    }
    host.disable()?;
    let _lock = host.lock()?;
    // A node with a broken configuration can be retired too.
    let config = Config::read(&etc.join("node.toml")).ok();
    check_stopped(config.as_ref().map_or(&data, |it| &it.node.data_dir))?;

    let mut kept = Vec::new();
    if data.exists() {
        kept.push(node_files::set_aside(&data, false)?);
    }
    kept.extend(config.as_ref().map(|it| it.node.data_dir.clone()).filter(|dir| dir.exists()));
    if !removed.is_empty() {
        let copies = node_files::free_name(&etc.join("config"));
        durable_fs::create_dir(&copies)?;
        // The next node may overwrite these. They also stay in place, because a recovered node uses them.
        let named = config.iter().flat_map(named_files).filter(|it| it.parent() == Some(etc));
        for path in named.filter(|it| it.exists()).chain(removed.clone()) {
            copy_into(&copies, &path)?;
        }
        kept.push(copies);
    }
    removed.iter().try_for_each(|path| durable_fs::remove_file(path))?;
    let kept = String::from_iter(kept.iter().flat_map(|it| ["\n  ", it.to_str().unwrap_or("?")]));
    Ok(format!(
        "This host's node is retired. Its data and keys are in:{kept}\nThey contain private and deleted messages, and \
         the seal.key that its backups need. Delete them when you no longer need them.\n"
    ))
}

fn named_files(config: &Config) -> impl Iterator<Item = PathBuf> {
    let own = [config.tls.cert.clone(), config.tls.key.clone()];
    node_files::shared(config).into_iter().map(|file| file.path).chain(own)
}

fn copy_into(dir: &Path, file: &Path) -> Result<(), NodeError> {
    let bytes = node_files::read(file)?;
    let copy = dir.join(file.file_name().unwrap_or_default());
    Ok(durable_fs::replace_file(&copy, &bytes, Access::Private)?)
}
