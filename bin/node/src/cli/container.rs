//! `node container`: the image's entry point. It prepares the volume and runs a node.
//!
//! ```text
//! with --config     VOLUME/data           seeded from the `data` directory beside the read-only node.toml
//! without           VOLUME/cluster        a single node that creates itself, laid out as by `node init`
//! both              VOLUME/chatctl.toml   for chatctl inside the container
//! ```
//!
//! A volume that belongs to a cluster's node never becomes a single node.

pub(crate) mod seed;
mod single;
#[cfg(test)]
mod tests;

use std::{
    fs::File,
    path::{Path, PathBuf},
};

use engine::{
    config::{Config, TlsClient},
    durable_fs,
    durable_fs::Access,
    file_error::chain,
};
use toml::Value;

pub(crate) use self::single::LinkPrinter;
use crate::{
    NodeError,
    cli::{args::ContainerArgs, local_http},
    run,
    run::telemetry,
};

/// The mount point of the volume.
pub(crate) const VOLUME: &str = "/var/lib/holdfast";
/// `node.data_dir` of a cluster's node. It is below the mount point, which may contain `lost+found`.
pub(crate) const DATA_DIR: &str = "/var/lib/holdfast/data";
/// The mount point of a cluster node's directory.
pub(crate) const NODE_DIR: &str = "/etc/holdfast";

/// Runs the command.
pub(crate) fn command(args: &ContainerArgs) -> Result<(), NodeError> {
    let _lock = lock(&args.volume)?;
    let config = match &args.config {
        Some(file) => {
            telemetry::start(Config::read(file)?.log);
            prepare_member(file, &args.volume, args.seed_until)?
        }
        None => single::prepare(args)?,
    };
    write_chatctl(&config, &args.volume)?;
    telemetry::start(config.log);
    if args.config.is_some() {
        return run::run(&config, None);
    }
    // A node must also start on a full disk.
    if let Err(error) = single::update_certificates(&args.volume, &config) {
        tracing::warn!(reason = chain(&error), "cannot renew the node's certificate");
    }
    run::run(&config, Some(&LinkPrinter::new(&args.volume, &config)))
}

/// The configuration of the node in this container, or of the installed service.
pub(crate) fn default_config() -> Result<PathBuf, NodeError> {
    let mounted = Path::new(NODE_DIR).join("node.toml");
    if mounted.exists() { Ok(mounted) } else { single::config_file(Path::new(VOLUME)) }
}

/// Keeps a second container from preparing the same volume.
fn lock(volume: &Path) -> Result<File, NodeError> {
    let dir = File::open(volume).map_err(NodeError::io("open", volume))?;
    dir.try_lock().or(Err(NodeError::InUse { path: volume.to_path_buf() }))?;
    Ok(dir)
}

fn prepare_member(
    file: &Path,
    volume: &Path,
    seed_until_us: Option<u64>,
) -> Result<Config, NodeError> {
    let config = Config::read(file)?;
    if single::layout(volume).dir().exists() {
        return Err(NodeError::Usage(format!(
            "{} belongs to a single node: omit --config, or mount another volume",
            volume.display()
        )));
    }
    let data_dir = &config.node.data_dir;
    if !data_dir.exists() {
        durable_fs::create_dir(data_dir)?;
    }
    seed::apply(&file.with_file_name("data"), &config, seed_until_us)?;
    Ok(Config::load(file)?)
}

/// Writes the file that the image's `HOLDFAST_CONFIG` names.
fn write_chatctl(config: &Config, volume: &Path) -> Result<(), NodeError> {
    let address = local_http::local_address(config.listen.client);
    let settings = if config.tls.client == TlsClient::Off {
        format!("endpoints = [\"http://{address}\"]\n")
    } else {
        let ca =
            std::path::absolute(&config.tls.ca).map_err(NodeError::io("find", &config.tls.ca))?;
        let ca = Value::from(ca.display().to_string());
        format!("endpoints = [\"https://localhost:{}\"]\nca = {ca}\n", address.port())
    };
    let text = format!("# For chatctl inside the container. Changes are overwritten.\n{settings}");
    let file = volume.join("chatctl.toml");
    // A node must also start on a full disk.
    if bounded_read::file(&file).is_ok_and(|old| old == text.as_bytes()) {
        return Ok(());
    }
    Ok(durable_fs::replace_file(&file, text.as_bytes(), Access::Public)?)
}
