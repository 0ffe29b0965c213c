//! The spelling of a host's commands, which depends on how the node was installed.

use std::path::{Path, PathBuf};

use crate::{Action, Advice, On};

/// The directory of the packaged service's `node.toml`.
pub const PACKAGED_DIR: &str = "/etc/holdfast";

/// The installation that gives the advice. It assumes that all hosts are installed in the same way.
#[derive(Clone, Debug)]
pub struct Site {
    /// The name of the `node` program.
    pub program: &'static str,
    /// The directory of `node.toml`, or `None` for the packaged service.
    pub dir: Option<PathBuf>,
    /// Whether the hosts have the CA's key, which `invite` needs.
    pub can_invite: bool,
    /// The node that this process runs.
    pub own: Option<Own>,
}

/// The node that gives the advice.
#[derive(Clone, Debug)]
pub struct Own {
    /// Its id.
    pub id: u64,
    /// Its peer address.
    pub address: String,
    /// Whether its configuration lists no other node.
    pub is_alone: bool,
}

impl Site {
    /// The installation whose `node.toml` is in this directory.
    #[must_use]
    pub fn new(program: &'static str, dir: &Path) -> Self {
        let dir = (dir != Path::new(PACKAGED_DIR)).then(|| dir.to_owned());
        Self { program, dir, can_invite: true, own: None }
    }

    /// A command of the `node` program that takes `--dir`. `filling` explains its placeholder.
    pub fn run(&self, arguments: &str, on: impl Into<On>, filling: &str) -> Advice {
        let on = on.into();
        Action::Run(self.command(arguments, &on), filling.to_owned()).on(on)
    }

    /// Spells such a command.
    #[must_use]
    pub fn command(&self, arguments: &str, on: &On) -> String {
        let flag = self.dir.as_ref().map(|_| format!(" --dir {}", self.path(on, "")));
        format!("{} {arguments}{}", self.program(), flag.unwrap_or_default())
    }

    pub(crate) fn program(&self) -> String {
        format!("{}{}", if self.dir.is_some() { "" } else { "sudo " }, self.program)
    }

    /// The path of a node's directory, followed by `suffix`. Only a node itself knows one that its operator has chosen.
    pub(crate) fn path(&self, on: &On, suffix: &str) -> String {
        match &self.dir {
            None => format!("{PACKAGED_DIR}{suffix}"),
            Some(dir) if self.is_own(on) => {
                Self::quote(Path::new(&format!("{}{suffix}", dir.display())))
            }
            Some(_) => format!("DIR{suffix}"),
        }
    }

    fn is_own(&self, on: &On) -> bool {
        *on == On::Here || self.own.as_ref().is_some_and(|own| *on == own.id.into())
    }

    /// Spells a path as one word of a shell.
    #[must_use]
    pub fn quote(path: &Path) -> String {
        // Only a NUL byte cannot be quoted, and no path has one.
        shlex::try_quote(&path.to_string_lossy()).unwrap_or_default().into_owned()
    }
}
