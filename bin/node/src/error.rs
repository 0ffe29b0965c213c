//! Fatal errors and their exit codes.
//!
//! `Display` states what failed, and a simple fix. It omits what `source` returns, because `main` prints the whole chain,
//! followed by the steps of [`NodeError::advice`].

use std::{error::Error as _, io, net::SocketAddr, path::PathBuf};

use advice::{Advice, On, When};
use engine::{
    config::ConfigError,
    file_error::{FileError, chain},
    history::StateError,
    site::site,
    wording,
};
use http_api::HttpError;
use replicated_log::{
    datadir::fork_marker::ForkMarker,
    error::{CoreError, StartError},
};
use replication::quic;

/// A fatal error.
#[derive(Debug, thiserror::Error)]
pub enum NodeError {
    /// The configuration is invalid.
    #[error(transparent)]
    Config(#[from] ConfigError),
    /// The command line is invalid.
    #[error("{0}")]
    Usage(String),
    /// A file cannot be used.
    #[error("{}{}", chain(.0), if matches!(.0, FileError::ForeignData { .. }) { ": check node.data_dir" } else { "" })]
    File(FileError),
    /// A system call unrelated to files failed.
    #[error("cannot {action}")]
    System {
        /// The attempted action.
        action: &'static str,
        /// The OS error.
        source: io::Error,
    },
    /// An address cannot be listened on.
    #[error(
        "cannot listen for {what} on {address}: is another process using the port, or does the address \
         belong to another host?"
    )]
    Listen {
        /// "peers" or "clients".
        what: &'static str,
        /// The listen address.
        address: SocketAddr,
        /// The OS error.
        source: io::Error,
    },
    /// A data directory that another process has open. Nothing in it was touched.
    #[error("{} is in use by another process: stop that one first", path.display())]
    InUse {
        /// The data directory.
        path: PathBuf,
    },
    /// A certificate, key or token that must not be used.
    #[error("{}: {problem}", path.display())]
    Certificate {
        /// The file.
        path: PathBuf,
        /// The problem and its fix.
        problem: String,
    },
    /// A node or cluster that is not ready.
    #[error("{0}")]
    NotReady(String),
    /// The data directory has no genesis and cannot join a cluster.
    #[error(
        "{} has no genesis: if this node had data, check that its disk is mounted, and that node.data_dir names \
         the directory with the file `genesis`; if its data is lost and it has no other node, run `{}`, and restore \
         the newest backup with `{}`; to join a running cluster, list one of its nodes in node.toml",
        .0.display(),
        site().command("retire", &On::Here),
        site().command("setup HOST --from BACKUP --seal-key FILE", &On::Here)
    )]
    NoGenesis(PathBuf),
    /// The log cannot be opened, read or written.
    #[error("write-ahead log")]
    Log(#[from] wal::Error),
    /// The transport between nodes does not start.
    #[error("peer transport")]
    Transport(#[from] quic::StartError),
    /// The client API does not start, or failed.
    #[error("client API")]
    Http(#[from] HttpError),
    /// The listener failed while the node ran, or a background task panicked.
    #[error("the node can no longer accept clients")]
    Task(#[source] Box<dyn std::error::Error + Send + Sync>),
    /// A configuration entry that this version cannot read.
    #[error(
        "cannot decode the configuration in log entry {index} ({reason}): run the same version as the other \
         nodes"
    )]
    UnreadableConfig {
        /// The entry's index.
        index: u64,
        /// The decoding error.
        reason: String,
    },
    /// The replication core failed.
    #[error("{}", core_text(.0))]
    Core(CoreError),
    /// A request to a local cluster, or a step of the demonstration, failed.
    #[error("{0}")]
    Failed(String),
    /// The node had to stop.
    #[error("the node stopped: {0}")]
    Stopped(String),
}

fn core_text(error: &CoreError) -> String {
    let causes = error.source().map(|source| format!(": {}", chain(source)));
    wording::core_error(error) + &causes.unwrap_or_default()
}

impl From<FileError> for NodeError {
    fn from(error: FileError) -> Self {
        Self::File(error)
    }
}

impl From<CoreError> for NodeError {
    fn from(error: CoreError) -> Self {
        Self::Core(error)
    }
}

impl From<StartError> for NodeError {
    fn from(error: StartError) -> Self {
        match error {
            StartError::Log(error) => Self::Log(error),
            StartError::Core(error) => Self::Core(error),
            StartError::File(error) => Self::File(error),
            StartError::UnreadableConfig { index, reason } => {
                Self::UnreadableConfig { index, reason }
            }
            StartError::Transport(error) => Self::Transport(error),
            StartError::Thread(source) => Self::System { action: "start a thread", source },
        }
    }
}

impl From<replicated_log::Error> for NodeError {
    fn from(error: replicated_log::Error) -> Self {
        error.into_cause().into()
    }
}

impl From<StateError> for NodeError {
    fn from(error: StateError) -> Self {
        CoreError::from(error).into()
    }
}

impl NodeError {
    /// For `map_err` after a file operation.
    pub(crate) fn io(
        action: &'static str,
        path: impl Into<PathBuf>,
    ) -> impl FnOnce(io::Error) -> Self {
        let path = path.into();
        move |source| FileError::io(action, path)(source).into()
    }

    /// Appends a clause to an error that is only a message.
    pub(crate) fn followed_by(mut self, clause: &str) -> Self {
        if let Self::Usage(text) | Self::NotReady(text) | Self::Failed(text) = &mut self {
            text.extend(["; ", clause]);
        }
        self
    }

    /// The steps that an operator must take, if they are not in the message.
    pub fn advice(&self) -> Advice {
        if let (None, Self::Core(CoreError::State(StateError::Panicked { index, .. }))) =
            (site().own, self)
        {
            let skip = format!("pass --skip-entry {index} to `recover`, which gives up that entry");
            return Advice::from(wording::REPORT_BUG).or(When::Lasts, skip);
        }
        if let Self::File(FileError::Io { source, .. }) = self {
            return wording::io_advice(source);
        }
        // The other commands work on backups and on other nodes' directories.
        match site().own.map(|_| self) {
            Some(Self::File(FileError::Damaged { .. })) => site().unusable_data(false),
            Some(Self::Core(error)) => wording::core_advice(error),
            Some(Self::Log(error)) => wording::log_advice(error),
            Some(_) | None => Advice::default(),
        }
    }

    /// The process exit code: 1 failure, 2 invalid usage or configuration, 3 unreachable, 4 corrupt or forked data.
    #[must_use]
    pub fn exit_code(&self) -> u8 {
        match self {
            Self::File(error) => error.exit_code(),
            Self::Config(_)
            | Self::Usage(_)
            | Self::Listen { .. }
            | Self::InUse { .. }
            | Self::Certificate { .. }
            | Self::NoGenesis(_)
            | Self::Transport(_)
            | Self::Http(_)
            | Self::Log(wal::Error::Locked { .. } | wal::Error::Options { .. }) => 2,
            Self::NotReady(_) => 3,
            Self::Core(CoreError::Halted { halt, .. }) if ForkMarker::of(halt).is_some() => 4,
            Self::Log(wal::Error::Damaged { .. } | wal::Error::Faulty { .. })
            | Self::Core(
                CoreError::State(
                    StateError::Log(wal::Error::Damaged { .. } | wal::Error::Faulty { .. })
                    | StateError::Panicked { .. }
                    | StateError::InvalidCheckpoint(_)
                    | StateError::NoState,
                )
                | CoreError::DivergedState { .. }
                | CoreError::SplitState { .. },
            ) => 4,
            Self::System { .. }
            | Self::Log(_)
            | Self::Task(_)
            | Self::UnreadableConfig { .. }
            | Self::Core(_)
            | Self::Failed(_)
            | Self::Stopped(_) => 1,
        }
    }
}
