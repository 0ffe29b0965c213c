//! `node install`: installs a node's directory for the packaged systemd service.
//!
//! ```text
//! NODE_DIR/node.toml *.pem *.key   copied to    /etc/holdfast
//! NODE_DIR/data                    moved to     /var/lib/holdfast/data
//! ```
//! Invariants: an existing installation is never overwritten, and `node.toml` is written last, so a partly
//! installed node does not start.

#[cfg(test)]
mod tests;

use std::{
    fs::{self, File},
    io,
    os::unix::fs::PermissionsExt as _,
    path::{Path, PathBuf},
};

use advice::Site;
use engine::{
    config::{Config, TlsClient},
    durable_fs,
    durable_fs::Access,
    program_name::PROGRAM,
};

use crate::{
    NodeError,
    certs::{Authority, ca_key_path, client_port},
    cli::{
        args::InstallArgs,
        init,
        node_files::{self, Owner},
    },
};

/// The lock file held by the process that has the log open.
pub(crate) const LOG_LOCK: &str = "LOCK";
/// The only `backup.dir` that is created. Another one may be missing because its file system is not mounted.
pub(crate) const BACKUP_DIR: &str = "/var/backups/holdfast";

/// Runs the command and returns its output.
pub(crate) fn command(args: &InstallArgs) -> Result<String, NodeError> {
    let Some(dir) = &args.dir else { return install(args, Path::new(BACKUP_DIR)) };
    install(
        &InstallArgs { etc: dir.clone(), state: dir.clone(), ..args.clone() },
        &dir.join("backups"),
    )
}

/// Installs a node. If its `backup.dir` is `backups`, that is created.
pub(crate) fn install(args: &InstallArgs, backups: &Path) -> Result<String, NodeError> {
    let config = Config::load(&args.node_dir.join("node.toml"))?;
    let (file, data) = (args.etc.join("node.toml"), args.state.join("data"));
    for existing in [&file, &data] {
        if existing.exists() {
            let existing = existing.display();
            return Err(NodeError::Usage(format!(
                "{existing} already exists: this host already has a node; nothing was changed"
            )));
        }
    }
    // A node that has all its files in one directory can be moved as a whole.
    let text =
        config.with_data_dir(if args.etc == args.state { Path::new("data") } else { &data })?;
    let installed = Config::parse(&file, &text)?;
    let files = files(&config, &installed, &args.etc)?;
    let has_standard_backups = installed.backup.dir.as_deref() == Some(backups);
    if installed.backup.dir != config.backup.dir && !has_standard_backups {
        return Err(NodeError::Usage(format!(
            "backup.dir in {} is a relative path, and the service cannot write to {}: use \
             \"{BACKUP_DIR}\"; nothing was changed",
            config.file.display(),
            args.etc.display()
        )));
    }
    check_stopped(&config.node.data_dir)?;
    let leftover = ca_key_path(&installed);
    if leftover.exists()
        && !ca_key_path(&config).exists()
        && Authority::load(&config.tls.ca, &leftover).is_err()
    {
        return Err(NodeError::Usage(format!(
            "{} is the key of another cluster's CA: move it aside; nothing was changed",
            leftover.display()
        )));
    }

    create_etc(&args.etc)?;
    fs::create_dir_all(&args.state).map_err(NodeError::io("create", &args.state))?;
    let owner = Owner::of(&args.state)?;
    for (from, to) in files {
        let bytes = node_files::read(&from)?;
        let access =
            if from == config.tls.ca { node_files::ca_access(&bytes) } else { Access::Private };
        owner.write(&to, &bytes, access)?;
    }
    move_dir(&config.node.data_dir, &data)?;
    owner.apply_as_root(&data)?;
    if has_standard_backups && !backups.exists() {
        let parent = backups.parent().unwrap_or(backups);
        fs::create_dir_all(parent).map_err(NodeError::io("create", parent))?;
        durable_fs::create_dir(backups)?;
        owner.apply_as_root(backups)?;
    }
    let (admin, client) = (Owner::of(&args.etc)?, chatctl_toml(&installed, &args.etc));
    admin.write(&args.etc.join("chatctl.toml"), client.as_bytes(), Access::Public)?;
    admin.write(&file, text.as_bytes(), Access::Public)?;
    let start = if args.dir.is_some() {
        format!("Start it:   {PROGRAM} --config {}\n", Site::quote(&file))
    } else {
        "Start it now and at boot:   systemctl enable --now holdfast\n\
         Read its log:               journalctl -u holdfast\n"
            .to_owned()
    };
    Ok(format!(
        "Installed node {} of cluster \"{}\": {}, with its data in {}.\n\n{start}",
        config.node.id,
        config.cluster.name,
        file.display(),
        data.display()
    ))
}

/// Creates the directory of the configuration if it is missing. The service must enter it, whatever the umask is.
pub(crate) fn create_etc(dir: &Path) -> Result<(), NodeError> {
    if dir.exists() {
        return Ok(());
    }
    fs::create_dir_all(dir)
        .and_then(|()| fs::set_permissions(dir, fs::Permissions::from_mode(0o755)))
        .map_err(NodeError::io("create", dir))
}

fn chatctl_toml(config: &Config, etc: &Path) -> String {
    let own = &config.own().client;
    let others = config.cluster.nodes.iter().map(|node| &node.client).filter(|url| *url != own);
    let urls: Vec<_> = [own].into_iter().chain(others).cloned().collect();
    let uses_cluster_ca = match config.tls.client {
        TlsClient::Off => false,
        TlsClient::Cluster => true,
        TlsClient::Acme | TlsClient::Files { .. } => {
            config.cluster.public.as_ref().is_some_and(|it| it.at.host != own.at.host)
        }
    };
    let ca = config.tls.ca.strip_prefix(etc).unwrap_or(&config.tls.ca);
    init::chatctl_toml(&urls, uses_cluster_ca.then_some(ca))
}

/// The source and destination of each file in the configuration. Files with absolute paths are not copied.
fn files(old: &Config, new: &Config, etc: &Path) -> Result<Vec<(PathBuf, PathBuf)>, NodeError> {
    let paths = |config: &Config| {
        let own = [config.tls.cert.clone(), config.tls.key.clone(), client_port::path(config)];
        own.into_iter().chain(node_files::shared(config).into_iter().map(|file| file.path))
    };
    let mut files = Vec::new();
    for (from, to) in paths(old).zip(paths(new)) {
        if from == to || !from.exists() {
            continue;
        }
        if to.parent() != Some(etc) {
            return Err(NodeError::Usage(format!(
                "{} refers to {}, which is in another directory: use an absolute path; nothing was changed",
                old.file.display(),
                from.display()
            )));
        }
        files.push((from, to));
    }
    Ok(files)
}

/// Fails if a running node holds the log's lock.
pub(crate) fn check_stopped(data_dir: &Path) -> Result<(), NodeError> {
    match File::open(data_dir.join(LOG_LOCK)) {
        Ok(lock) if lock.try_lock().is_err() => {
            Err(NodeError::InUse { path: data_dir.to_path_buf() })
        }
        Ok(_) | Err(_) => Ok(()),
    }
}

/// Renames a directory. Across file systems, copies it completely before removing the original.
fn move_dir(from: &Path, to: &Path) -> Result<(), NodeError> {
    match node_files::rename(from, to) {
        Err(error) if error.kind() == io::ErrorKind::CrossesDevices => {
            let staged = to.with_extension("new");
            if staged.exists() {
                fs::remove_dir_all(&staged).map_err(NodeError::io("remove", &staged))?;
            }
            copy_dir(from, &staged)?;
            node_files::rename(&staged, to).map_err(NodeError::io("move", &staged))?;
            fs::remove_dir_all(from).map_err(NodeError::io("remove", from))
        }
        moved => moved.map_err(NodeError::io("move", from)),
    }
}

fn copy_dir(from: &Path, to: &Path) -> Result<(), NodeError> {
    durable_fs::create_dir(to)?;
    for entry in fs::read_dir(from).map_err(NodeError::io("read", from))? {
        let entry = entry.map_err(NodeError::io("read", from))?;
        let (from, to) = (entry.path(), to.join(entry.file_name()));
        if from.is_dir() {
            copy_dir(&from, &to)?;
        } else {
            durable_fs::write_file(&to, Access::Private, |file| {
                let mut old = File::open(&from).map_err(NodeError::io("read", &from))?;
                io::copy(&mut old, file).map(drop).map_err(NodeError::io("write", &to))
            })?;
        }
    }
    Ok(())
}
