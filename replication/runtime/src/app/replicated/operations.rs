//! The status, the members and the backups of a replicated [`App`].

use std::{
    io::Write,
    path::{Path, PathBuf},
};

use election::NodeId;
use replication::Change;

use super::{App, CallError, Machine, Replicated, version_at};
use crate::{
    BackupInfo, ChangeError, CommandId, Error, Metrics, Status, backup_directory_without,
    restore_cluster,
};

impl<A: App> Replicated<A> {
    /// Returns the leader, the members and the failures that the cluster would survive, as far as this node knows.
    #[must_use]
    pub fn status(&self) -> Status {
        self.log().status()
    }

    /// Waits until the status meets a condition, such as `|status| status.leads`, and returns it.
    ///
    /// # Errors
    /// The node has stopped.
    pub async fn wait_for(
        &self,
        mut condition: impl FnMut(&Status) -> bool,
    ) -> Result<Status, CallError> {
        loop {
            if let Ok(status) = self.log().wait_for(&mut condition).await {
                return Ok(status);
            }
            self.pause().await.map_err(CallError::Stopped)?;
        }
    }

    /// Returns the [`App::VERSION`] that all nodes run, as far as this node knows.
    #[must_use]
    pub fn version(&self) -> u16 {
        version_at(self.status().level)
    }

    /// Returns the node's counters. They begin again when it reopens.
    #[must_use]
    pub fn metrics(&self) -> Metrics {
        let current = self.owner.node.current();
        Metrics { reopenings: current.reopenings, ..current.log.metrics() }
    }

    /// Adds, removes or replaces a member, or changes a setting.
    ///
    /// # Errors
    /// See [`ReplicatedLog::change`](crate::ReplicatedLog::change).
    pub async fn change(&self, change: Change) -> Result<(), ChangeError> {
        self.log().change(change, self.timeout).await.map(drop)
    }

    /// Stores the new address of a member.
    ///
    /// # Errors
    /// See [`ReplicatedLog::set_address`](crate::ReplicatedLog::set_address).
    pub async fn set_address(&self, node: NodeId, address: &str) -> Result<(), ChangeError> {
        self.log().set_address(node, address, self.timeout).await.map(drop)
    }

    /// Keeps the cluster at its version during an upgrade, so that the nodes can go back, or releases it.
    ///
    /// # Errors
    /// See [`ReplicatedLog::hold_level`](crate::ReplicatedLog::hold_level).
    pub async fn hold_version(&self, is_held: bool) -> Result<(), Error> {
        self.log().hold_level(is_held, self.timeout).await
    }

    /// Ends the wait of a last voter after a reboot.
    ///
    /// # Errors
    /// See [`ReplicatedLog::continue_alone`](crate::ReplicatedLog::continue_alone).
    pub async fn continue_alone(&self) -> Result<bool, ChangeError> {
        self.log().continue_alone().await
    }

    /// Asks the leader for a checkpoint now. Checkpoints are automatic, so this is mainly for tests.
    pub async fn checkpoint(&self) {
        self.log().checkpoint().await;
    }

    /// Writes the state for [`restore`](Self::restore), while calls continue. Syncing a file is up to the caller.
    ///
    /// # Errors
    /// See [`ReplicatedLog::backup`](crate::ReplicatedLog::backup).
    pub async fn backup(&self, writer: impl Write + Send + 'static) -> Result<BackupInfo, Error> {
        self.log().backup(writer).await
    }

    /// Writes a backup of a stopped node, to recover when most disks are lost. It blocks.
    ///
    /// # Errors
    /// See [`backup_directory`](crate::backup_directory).
    pub fn backup_directory(
        directory: impl AsRef<Path>,
        writer: impl Write,
    ) -> Result<BackupInfo, Error> {
        Self::backup_directory_without(directory, &[], writer)
    }

    /// Writes a backup of a stopped node without some commands, to recover from a panic in [`App::apply`]. It blocks.
    ///
    /// # Errors
    /// See [`backup_directory_without`].
    pub fn backup_directory_without(
        directory: impl AsRef<Path>,
        skipped: &[CommandId],
        writer: impl Write,
    ) -> Result<BackupInfo, Error> {
        backup_directory_without(directory, Machine::<A>::default(), skipped, writer)
    }

    /// Like [`create_cluster`](crate::create_cluster), but the new cluster begins with the state in the file `backup`.
    ///
    /// # Errors
    /// See [`restore_cluster`].
    pub fn restore(
        backup: impl AsRef<Path>,
        directory: impl AsRef<Path>,
        nodes: &[(u64, &str)],
    ) -> Result<Vec<PathBuf>, Error> {
        restore_cluster::<Machine<A>>(backup, directory, nodes)
    }
}
