//! The place of this host's node: the packaged service's directories, or one that the operator names.
//!
//! A new node is built in a staging directory, and then installed with `node.toml` last. Keys and data without a `node.toml`
//! are overwritten only if that directory lists them as created by an interrupted attempt.

use std::{
    fs::{self, File},
    io::ErrorKind,
    net::{Ipv4Addr, SocketAddr, TcpListener},
    path::{Path, PathBuf},
    process::Command,
};

use advice::{Advice, On, Site, When};
use clap::Args;
use engine::{
    config::Config,
    durable_fs::{self, Access},
    program_name::PROGRAM,
    seal::SEAL_KEY_FILE,
};
use replicated_log::threads::is_in_memory;

use crate::{
    NodeError,
    certs::CA_KEY_FILE,
    cli::{
        args::InstallArgs,
        container::{NODE_DIR, VOLUME, default_config},
        init,
        install::{self, BACKUP_DIR, LOG_LOCK},
        node_files::Owner,
        output::print,
    },
    run::{self, telemetry},
};

/// The private keys beside a `node.toml`.
pub(super) const KEY_FILES: [&str; 3] = [CA_KEY_FILE, SEAL_KEY_FILE, "node.key"];

const UNFINISHED: &str = ".holdfast-unfinished";

/// The file in it that lists the keys and data that an installation creates, one name per line.
const CREATED: &str = "created";

/// The flag that selects the place.
#[derive(Args, Clone, Debug)]
pub(crate) struct Host {
    /// The directory with all of this host's files, which needs neither root nor systemd (default: the packaged
    /// service, in /etc/holdfast, /var/lib/holdfast and /var/backups/holdfast).
    #[arg(long, value_name = "DIR")]
    pub(super) dir: Option<PathBuf>,
}

/// The flag of the commands that create a data directory.
#[derive(Args, Clone, Copy, Debug)]
pub(super) struct Durability {
    /// Accept a data directory in memory (tmpfs), which loses all its data at the next reboot.
    #[arg(long)]
    allow_data_loss: bool,
}

/// The exclusive right to create this host's node.
pub(super) struct Staging<'a> {
    host: &'a Host,
    has_created_dir: bool,
    /// Whether files outside the staging directory may have been written, also by an earlier attempt.
    has_begun_install: bool,
    created: String,
    _lock: File,
}

impl Host {
    pub(crate) fn etc(&self) -> &Path {
        self.dir.as_deref().unwrap_or_else(|| Path::new(NODE_DIR))
    }

    pub(super) fn state(&self) -> &Path {
        self.dir.as_deref().unwrap_or_else(|| Path::new(VOLUME))
    }

    /// The value of `backup.dir`.
    pub(super) const fn backup_dir(&self) -> &'static str {
        if self.dir.is_some() { "backups" } else { BACKUP_DIR }
    }

    /// Fails if the packaged service is meant, but out of reach.
    pub(super) fn check_access(&self) -> Result<(), NodeError> {
        if self.dir.is_none() && !(rustix::process::geteuid().is_root() && self.state().is_dir()) {
            return Err(NodeError::Usage(
                "install the Holdfast package and run this command with sudo, or pass --dir DIR"
                    .to_owned(),
            ));
        }
        Ok(())
    }

    /// Returns the node that this host already has.
    pub(crate) fn node(&self) -> Result<Option<Config>, NodeError> {
        self.check_access()?;
        let file = self.etc().join("node.toml");
        Ok(file.exists().then(|| Config::read(&file)).transpose()?)
    }

    /// Returns the node for a command that only sends it requests. In a container, that needs neither root nor `--dir`.
    pub(crate) fn running_node(&self) -> Result<Config, NodeError> {
        let has_keys = |file: &PathBuf| File::open(file.with_file_name(SEAL_KEY_FILE)).is_ok();
        match default_config().ok().filter(|file| self.dir.is_none() && has_keys(file)) {
            Some(file) => Ok(Config::read(&file)?),
            None => self.node()?.ok_or_else(|| {
                let etc = self.etc().display();
                NodeError::Usage(format!(
                    "{etc} has no node: run this command on a host of the cluster"
                ))
            }),
        }
    }

    /// The error for a host whose node is not the requested one.
    pub(super) fn occupied(&self, config: &Config, difference: &str) -> NodeError {
        self.in_the_way(&describe(config, difference))
    }

    fn in_the_way(&self, problem: &str) -> NodeError {
        let retire = self.site().command("retire", &On::Here);
        NodeError::Usage(format!(
            "{problem}: choose another --dir, or, if that node is no longer needed, run `{retire}`; nothing was changed"
        ))
    }

    /// The error for a host whose node has another address than the requested one.
    pub(super) fn elsewhere(&self, config: &Config, difference: &str) -> NodeError {
        let advice = self.if_moved().or(When::Otherwise, self.site().retire(On::Here));
        NodeError::Usage(
            advice.after(format_args!("{}; nothing was changed", describe(config, difference))),
        )
    }

    pub(super) fn if_moved(&self) -> Advice {
        Advice::default().or(When::Moved(On::Here), self.site().move_node(On::Here))
    }

    /// Prepares for a new node. `seal_key` is a file that the node gets anyway, and may already be in its place.
    pub(super) fn stage(&self, seal_key: Option<&Path>) -> Result<Staging<'_>, NodeError> {
        let (state, unfinished, data) =
            (self.state(), self.state().join(UNFINISHED), self.state().join("data"));
        let has_created_dir = !state.exists();
        if has_created_dir {
            init::ensure_empty_dir(state)?;
        }
        let lock = self.lock()?;
        if self.node()?.is_some() {
            return Err(NodeError::InUse { path: state.to_path_buf() });
        }
        let has_run = data.join(LOG_LOCK).exists();
        let earlier = bounded_read::text_file(unfinished.join(CREATED)).ok().filter(|_| !has_run);
        let supplied = seal_key.and_then(|path| path.canonicalize().ok());
        let keys = KEY_FILES.map(|name| (name, self.etc().join(name)));
        let mut created = String::new();
        for (name, path) in keys.into_iter().chain([("data", data.clone())]) {
            if name == SEAL_KEY_FILE && supplied.is_some() && path.canonicalize().ok() == supplied {
                continue;
            }
            if path.exists() && !earlier.iter().flat_map(|it| it.lines()).any(|line| line == name) {
                return Err(
                    self.in_the_way(&format!("{} may belong to an earlier node", path.display()))
                );
            }
            created.extend([name, "\n"]);
        }
        let has_begun_install = earlier.is_some();
        Staging { host: self, has_created_dir, has_begun_install, created, _lock: lock }.emptied()
    }

    /// Prepares for building files from which the existing node takes what it needs.
    pub(super) fn stage_readmission(&self) -> Result<Staging<'_>, NodeError> {
        let (created, lock) = (String::new(), self.lock()?);
        Staging {
            host: self,
            has_created_dir: false,
            has_begun_install: false,
            created,
            _lock: lock,
        }
        .emptied()
    }

    /// Excludes the other commands that change this host's node.
    pub(super) fn lock(&self) -> Result<File, NodeError> {
        let lock = File::open(self.state()).map_err(NodeError::io("open", self.state()))?;
        if matches!(lock.try_lock(), Err(fs::TryLockError::WouldBlock)) {
            return Err(NodeError::InUse { path: self.state().to_path_buf() });
        }
        Ok(lock)
    }

    /// Starts the node, and prints `next_steps`. With `--dir`, this process becomes the node.
    pub(super) fn start(&self, next_steps: &str) -> Result<(), NodeError> {
        remove_dir(&self.state().join(UNFINISHED))?;
        let config = Config::load(&self.etc().join("node.toml"))?;
        if self.dir.is_some() {
            print(&format!(
                "{next_steps}\nThe node runs in this terminal. To start it again, repeat this command.\n"
            ))?;
            telemetry::start(config.log);
            return run::run(&config, None);
        }
        let started = Command::new("systemctl").args(["enable", "--now", "holdfast"]).status();
        let action = "run `systemctl`, which starts the installed node";
        if !started.map_err(|source| NodeError::System { action, source })?.success() {
            return Err(NodeError::Failed(
                "the node is installed, but its service did not start: see `journalctl -u holdfast`, and then repeat \
                 this command"
                    .to_owned(),
            ));
        }
        print(next_steps)
    }

    /// Whether the service would not start at the next boot.
    pub(super) fn is_disabled(&self) -> bool {
        let query =
            || Command::new("systemctl").args(["is-enabled", "--quiet", "holdfast"]).status();
        self.dir.is_none() && !query().is_ok_and(|status| status.success())
    }

    /// Stops the packaged service. A node that runs in a terminal must have been stopped there.
    pub(super) fn stop(&self, config: &Config) -> Result<(), NodeError> {
        self.stop_service(&["stop"])?;
        install::check_stopped(&config.node.data_dir)
    }

    /// Stops the packaged service, also for later boots.
    pub(super) fn disable(&self) -> Result<(), NodeError> {
        self.stop_service(&["disable", "--now", "--quiet"])
    }

    fn stop_service(&self, arguments: &[&str]) -> Result<(), NodeError> {
        if self.dir.is_none() {
            let action = "run `systemctl`, which stops the installed node";
            let stopped = Command::new("systemctl").args(arguments).arg("holdfast").status();
            stopped.map_err(|source| NodeError::System { action, source })?;
        }
        Ok(())
    }

    /// Spells the commands for this place.
    pub(crate) fn site(&self) -> Site {
        Site::new(PROGRAM.as_str(), self.etc())
    }
}

impl Durability {
    /// Refuses a new data directory that would be in memory.
    pub(super) fn check(self, data_dir: &Path) -> Result<(), NodeError> {
        if self.allow_data_loss || !is_in_memory(data_dir) {
            return Ok(());
        }
        Err(NodeError::Usage(format!(
            "{} is in memory (tmpfs), so a reboot would lose all messages in it: choose a directory on a disk, or add \
             --allow-data-loss for a trial; nothing was changed",
            data_dir.display()
        )))
    }
}

impl Staging<'_> {
    /// An empty directory in which to build the node.
    pub(super) fn path(&self) -> PathBuf {
        self.host.state().join(UNFINISHED).join("files")
    }

    fn emptied(self) -> Result<Self, NodeError> {
        let unfinished = self.host.state().join(UNFINISHED);
        if !unfinished.exists() {
            durable_fs::create_dir(&unfinished)?;
        }
        remove_dir(&self.path())?;
        durable_fs::create_dir(&self.path())?;
        Ok(self)
    }

    /// Makes a complete node directory this host's node.
    pub(super) fn install(
        mut self,
        node_dir: &Path,
        owner_token: Option<&str>,
    ) -> Result<(), NodeError> {
        let (etc, state) = (self.host.etc().to_path_buf(), self.host.state().to_path_buf());
        durable_fs::replace_file(
            &state.join(UNFINISHED).join(CREATED),
            self.created.as_bytes(),
            Access::Private,
        )?;
        self.has_begun_install = true;
        remove_dir(&state.join("data"))?;
        install::create_etc(&etc)?;
        let (owner, token_file) = (Owner::of(&etc)?, init::Layout::new(&etc).owner_token());
        match owner_token {
            Some(token) => {
                owner.write(&token_file, format!("{token}\n").as_bytes(), Access::Private)?;
            }
            None if token_file.exists() => durable_fs::remove_file(&token_file)?,
            None => {}
        }
        let backups = etc.join(self.host.backup_dir());
        install::install(
            &InstallArgs { node_dir: node_dir.to_path_buf(), etc, state, dir: None },
            &backups,
        )
        .map(drop)
    }
}

impl Drop for Staging<'_> {
    fn drop(&mut self) {
        // The error that has ended the attempt is more useful than one of these.
        if !self.has_begun_install
            && remove_dir(&self.host.state().join(UNFINISHED)).is_ok()
            && self.has_created_dir
        {
            drop(fs::remove_dir(self.host.state()));
        }
    }
}

fn describe(config: &Config, difference: &str) -> String {
    let (file, Config { node, cluster, .. }) = (config.file.display(), config);
    format!(
        "{file} belongs to node {} of cluster \"{}\" at {}, which {difference}",
        node.id,
        cluster.name,
        config.own().peer
    )
}

/// Fails if the node could not listen for clients.
pub(super) fn check_client_port(address: SocketAddr) -> Result<(), NodeError> {
    // A node's wildcard always covers IPv4, and the host may have no IPv6.
    let ip =
        if address.ip().is_unspecified() { Ipv4Addr::UNSPECIFIED.into() } else { address.ip() };
    let bound = TcpListener::bind((ip, address.port()));
    bound.map(drop).map_err(|source| NodeError::Listen { what: "clients", address, source })
}

pub(super) fn remove_dir(dir: &Path) -> Result<(), NodeError> {
    match fs::remove_dir_all(dir) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        removed => removed.map_err(NodeError::io("remove", dir)),
    }
}
