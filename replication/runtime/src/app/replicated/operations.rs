//! The status, the members and the backups of a replicated [`App`].

use std::{
    io::{self, Write},
    path::{Path, PathBuf},
    time::Duration,
};

use election::NodeId;
use replication::{Change, ProposeError};
use tokio::time::timeout;

use super::{App, CallError, Cause, Machine, Replicated, version_at};
use crate::{
    BackupInfo, ChangeError, CommandId, Error, Metrics, Status, backup_directory_without,
    restore_cluster,
};

/// The time in which the status shows that a node has stopped.
const STATUS_LAG_MAX: Duration = Duration::from_secs(3);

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

    /// Adds, removes or replaces a member, or changes a setting. See [`ReplicatedLog::change`](crate::ReplicatedLog::change).
    ///
    /// # Errors
    /// The change is not allowed, or was not confirmed in time. `Replace` is refused for a node that runs with its admitted
    /// disk, and for one of the last two voters while another member has not caught up.
    pub async fn change(&self, change: Change) -> Result<(), CallError> {
        if let Change::Replace(node, _) = change {
            let is_safe = self.wait_for(|status| obstacle_to_replacing(status, node).is_none());
            drop(timeout(self.timeout.min(STATUS_LAG_MAX), is_safe).await);
            obstacle_to_replacing(&self.status(), node).map_or(Ok(()), |it| Err(refused(it)))?;
        }
        self.log().change(change, self.timeout).await.map(drop).map_err(of_change)
    }

    /// Stores the new address of a member. See [`ReplicatedLog::set_address`](crate::ReplicatedLog::set_address).
    ///
    /// # Errors
    /// The address is invalid or taken, or the change was not confirmed in time.
    pub async fn set_address(&self, node: NodeId, address: &str) -> Result<(), CallError> {
        self.log().set_address(node, address, self.timeout).await.map(drop).map_err(of_change)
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
    pub async fn continue_alone(&self) -> Result<bool, CallError> {
        self.log().continue_alone().await.map_err(of_change)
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
    /// A skipped command does not panic. See also [`backup_directory_without`].
    pub fn backup_directory_without(
        directory: impl AsRef<Path>,
        skipped: &[CommandId],
        mut writer: impl Write,
    ) -> Result<BackupInfo, Error> {
        let (directory, mut sorted) = (directory.as_ref(), skipped.to_vec());
        sorted.sort_unstable();
        sorted.dedup();
        for (count, id) in sorted.iter().enumerate() {
            match backup_directory_without(
                directory,
                Machine::<A>::default(),
                &sorted[..count],
                &mut io::sink() as &mut dyn Write,
            ) {
                Err(error) if error.command() == Some(*id) => {}
                Err(error) => return Err(error),
                Ok(_) => {
                    return Err(Error::invalid(format!(
                        "{id} is no command that panics in this program, so it is not left out: call `backup_directory`"
                    )));
                }
            }
        }
        backup_directory_without(
            directory,
            Machine::<A>::default(),
            skipped,
            &mut writer as &mut dyn Write,
        )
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

fn obstacle_to_replacing(status: &Status, node: NodeId) -> Option<String> {
    let Some(member) = status.members.iter().find(|it| it.node == node) else {
        return Some(format!("node {node} is not a member: admit it with `Change::Add`"));
    };
    if member.lag.is_some() {
        return Some(format!(
            "node {node} runs with the disk that was admitted for it. If you want another disk, stop it first"
        ));
    }
    let is_one_of_two = status.voters.len() == 2 && status.voters.contains(&node);
    let waiting = status.learners.iter().find(|it| is_one_of_two && **it != node)?;
    Some(format!("that would leave one voter: start node {waiting}, and wait until it votes"))
}

const fn refused(reason: String) -> CallError {
    CallError::NotApplied(Cause::Invalid(reason))
}

fn of_change(error: ChangeError) -> CallError {
    match error {
        ChangeError::OutcomeUnknown => CallError::Unknown(Cause::Timeout(
            "the status shows whether the change is in effect".to_owned(),
        )),
        ChangeError::Refused(ProposeError::Stopped) => {
            CallError::Stopped("it takes no changes".to_owned())
        }
        ChangeError::Refused(_) | ChangeError::NoAnswer(_) => refused(error.to_string()),
    }
}
