//! The errors of the public interface.

use std::{
    error, fmt,
    sync::{Arc, Mutex},
};

use replication::{Halt, ProposeError, quic};

use crate::{
    CommandId,
    error::{CoreError, StartError, StateError},
    file_error::{FileError, chain},
};

/// The reason why a call has failed, or a node has stopped. Its text says what failed, where, and how to fix it.
#[derive(Clone)]
#[expect(clippy::error_impl_error, reason = "it is the crate's main error, like `io::Error`")]
pub struct Error {
    kind: ErrorKind,
    text: String,
    command: Option<CommandId>,
    cause: Arc<Mutex<Option<StartError>>>,
}

/// The kind of an [`Error`].
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
#[non_exhaustive]
pub enum ErrorKind {
    /// An option, an address or an identity is wrong. Nothing was changed.
    Invalid,
    /// Another process runs as this node, or uses its directory.
    InUse,
    /// The disk or the operating system has failed. Starting the node again may help.
    Io,
    /// The data is damaged, and no peer can repair it.
    Damaged,
    /// The data or the cluster needs a newer version of the application.
    TooOld,
    /// The cluster has removed this node, or knows it with another directory.
    NotMember,
    /// This node has committed other entries than the cluster, or has lost entries that it acknowledged.
    Forked,
    /// The state machine has panicked, is not deterministic, or cannot read its own checkpoint.
    StateMachine,
    /// The members have not confirmed a request in time. It may still take effect.
    Timeout,
    /// The call needs a running node, and this one has stopped.
    Stopped,
}

/// The reason why a read has failed.
#[derive(Clone, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ReadError {
    /// No leader confirmed that this node's state is current. Try again, or try another node.
    #[error("no leader could be confirmed")]
    NoLeader,
    /// The log no longer has the next command. Read the state, and subscribe after its index.
    #[error("the log was compacted, and no longer has that command")]
    Compacted,
    /// The entry cannot be read from this node's disk. If it is damaged, the node is fetching it from a peer.
    #[error("the entry cannot be read")]
    Damaged(#[source] Arc<wal::Error>),
    /// A majority of the voters has another state, so this node's may be wrong. Try another node.
    #[error("{}", ProposeError::Outvoted)]
    Outvoted,
    /// The node has stopped.
    #[error("the node has stopped")]
    Stopped,
}

impl Error {
    /// Returns the kind of the error.
    #[must_use]
    pub const fn kind(&self) -> ErrorKind {
        self.kind
    }

    /// Returns the command at which [`apply`](crate::StateMachine::apply) has panicked, if that is the cause.
    /// [`backup_directory_without`](crate::backup_directory_without) recovers without it.
    #[must_use]
    pub const fn command(&self) -> Option<CommandId> {
        self.command
    }

    /// Takes the typed error of a failed start or node, which the Holdfast server words for its operators.
    #[doc(hidden)]
    #[must_use]
    pub fn into_cause(self) -> StartError {
        let cause = self.cause.lock().ok().and_then(|mut cause| cause.take());
        cause.unwrap_or_else(|| CoreError::Ended("node").into())
    }

    pub(super) fn is_removal(&self) -> bool {
        self.cause.lock().is_ok_and(|cause| {
            matches!(*cause, Some(StartError::Core(CoreError::Halted { halt: Halt::Removed, .. })))
        })
    }

    pub(crate) fn new(kind: ErrorKind, text: impl Into<String>) -> Self {
        Self { kind, text: text.into(), command: None, cause: Arc::default() }
    }

    /// Adds a sentence to the text.
    pub(crate) fn with_note(self, note: &str) -> Self {
        Self { text: format!("{}. {note}", self.text), ..self }
    }

    pub(crate) fn invalid(text: impl Into<String>) -> Self {
        Self::new(ErrorKind::Invalid, text)
    }

    pub(super) fn stopped(fix: &str) -> Self {
        Self::new(ErrorKind::Stopped, format!("the node has stopped: {fix}"))
    }

    pub(crate) fn of(error: impl Into<StartError>) -> Self {
        let error = error.into();
        let kind = match &error {
            StartError::Log(error) => kind_of_log(error),
            StartError::Core(error) => kind_of_core(error),
            StartError::File(FileError::Io { .. }) | StartError::Thread(_) => ErrorKind::Io,
            StartError::File(FileError::Other { .. } | FileError::ForeignData { .. })
            | StartError::Transport(_) => ErrorKind::Invalid,
            StartError::File(FileError::Damaged { .. }) => ErrorKind::Damaged,
            StartError::File(FileError::Newer { .. }) | StartError::UnreadableConfig { .. } => {
                ErrorKind::TooOld
            }
        };
        let command = if let StartError::Core(CoreError::State(StateError::Panicked {
            index,
            position: Some(position),
            ..
        })) = error
        {
            Some(CommandId { index, position })
        } else {
            None
        };
        let text = if let Some(id) = command {
            format!(
                "{error}. To go on without that command, which is at position {} of its entry, stop all nodes, pass \
                 the id {id} to `backup_directory_without`, and restore that backup",
                id.position
            )
        } else if let StartError::Transport(quic::StartError::Tls { what, source }) = &error {
            format!(
                "the {what} cannot be used ({}): move this node's `certificate.toml` from `renew_node` into its directory",
                chain(source)
            )
        } else if let StartError::Log(wal::Error::Options { name: "entry_bytes_max", .. }) = error {
            "`segment_bytes` is too small: use at least 1 MiB".to_owned()
        } else {
            chain(&error)
        };
        Self { kind, text, command, cause: Arc::new(Mutex::new(Some(error))) }
    }
}

const fn kind_of_core(error: &CoreError) -> ErrorKind {
    match error {
        CoreError::State(StateError::Log(error)) => kind_of_log(error),
        CoreError::State(
            StateError::UnreadableCommand { .. } | StateError::UnreadableCheckpoint(_),
        ) => ErrorKind::TooOld,
        CoreError::State(StateError::NoState) => ErrorKind::Damaged,
        CoreError::State(
            StateError::Panicked { .. }
            | StateError::LoaderPanicked { .. }
            | StateError::InvalidCheckpoint(_),
        )
        | CoreError::DivergedState { .. }
        | CoreError::SplitState { .. } => ErrorKind::StateMachine,
        CoreError::State(StateError::Database { .. })
        | CoreError::LogFailed(_)
        | CoreError::Ended(_) => ErrorKind::Io,
        CoreError::Halted { halt, .. } => match halt {
            Halt::BoundElsewhere { .. } | Halt::Removed => ErrorKind::NotMember,
            Halt::TooOld { .. } => ErrorKind::TooOld,
            Halt::Diverged { .. } | Halt::Forked { .. } | Halt::RolledBack { .. } => {
                ErrorKind::Forked
            }
            Halt::DuplicateProcess { .. } => ErrorKind::InUse,
        },
    }
}

const fn kind_of_log(error: &wal::Error) -> ErrorKind {
    if matches!(error, wal::Error::Locked { .. }) {
        ErrorKind::InUse
    } else if matches!(error, wal::Error::Options { .. } | wal::Error::Missing { .. }) {
        ErrorKind::Invalid
    } else if matches!(
        error,
        wal::Error::Damaged { .. } | wal::Error::Faulty { .. } | wal::Error::Rotten { .. }
    ) {
        ErrorKind::Damaged
    } else {
        ErrorKind::Io
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

impl fmt::Debug for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Error")
            .field("kind", &self.kind)
            .field("text", &self.text)
            .finish_non_exhaustive()
    }
}

impl error::Error for Error {}

impl From<wal::Error> for ReadError {
    fn from(error: wal::Error) -> Self {
        if matches!(error, wal::Error::Purged { .. }) {
            Self::Compacted
        } else if matches!(error, wal::Error::Poisoned) {
            Self::Stopped
        } else {
            Self::Damaged(Arc::new(error))
        }
    }
}
