//! A node of the `replicated-log` library, whose state machine adds up the sizes of the commands.

use std::{env, path::Path, process};

use anyhow::Result;
use replicated_log::{
    Applied, CheckpointError, Chunks, Consistency, LogError, Options, Pace, ReplicatedLog, Role,
    Sink, StateMachine, Unsupported, create_cluster,
};

use super::{Cluster, Host, Node, app::AppNode, loopback_hosts, serve};

/// The first argument of a node's process, for each kind of [`Entries`].
const ROLES: [&str; 4] =
    ["holdfast-node", "holdfast-sharing-node", "holdfast-call-node", "holdfast-once-node"];

/// The entries of the measured log.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Entries {
    /// Each command has its own.
    Single,
    /// Concurrent commands share one.
    Shared,
    /// They share one, and go through `Replicated::call`.
    Calls,
    /// They share one, and go through `Replicated::call_once` with a new key each.
    KeyedCalls,
}

#[derive(Clone, Debug, Default)]
struct Sum<const SHARES: bool>(u64);

impl<const SHARES: bool> StateMachine for Sum<SHARES> {
    type Outcome = u64;
    type Event = ();

    fn apply(&mut self, _: u64, _: u64, command: &[u8]) -> Result<Applied<Self>, Unsupported> {
        self.0 += command.len() as u64;
        Ok(Applied::new(self.0))
    }

    fn write_checkpoint(&self, out: &mut Sink<'_>) -> Result<(), LogError> {
        out.write(&self.0.to_le_bytes())
    }

    fn read_checkpoint(chunks: Chunks<'_>, _: u16) -> Result<Self, CheckpointError> {
        let bytes = chunks.concat()?.try_into().map(u64::from_le_bytes);
        bytes.map(Self).map_err(|_other| CheckpointError::Malformed("not a sum".to_owned()))
    }

    fn shares_entries(_level: u16) -> bool {
        SHARES
    }

    fn is_canonical(&self, _level: u16) -> bool {
        true
    }

    fn difference(&self, loaded: &Self) -> Option<String> {
        (self.0 != loaded.0).then(|| "the sum".to_owned())
    }
}

impl<const SHARES: bool> Node for ReplicatedLog<Sum<SHARES>> {
    fn is_leader(&self) -> bool {
        let status = self.status();
        status.role == Role::Leader && status.is_available
    }

    fn led_term(&self) -> Option<u64> {
        let status = self.status();
        status.leader.map(|_| status.term)
    }

    async fn propose(&self, command: Vec<u8>) -> Result<()> {
        self.propose(command, Pace::Now).await?;
        Ok(())
    }

    async fn propose_all(&self, commands: Vec<Vec<u8>>) -> Result<()> {
        for result in self.propose_all(commands, Pace::Now).await? {
            result?;
        }
        Ok(())
    }

    async fn read(&self) -> Result<()> {
        self.read(Consistency::Linearizable).await?;
        Ok(())
    }

    fn newest_checkpoint(&self) -> u64 {
        self.status().checkpoint
    }
}

/// Starts up to three nodes on loopback, below `dir`, with the default options except for the size of a segment.
///
/// # Errors
/// A node fails.
pub fn start(nodes: usize, dir: &Path, segment_bytes: u64) -> Result<Cluster> {
    let mut hosts = loopback_hosts(&env::current_exe()?)?;
    hosts.truncate(nodes);
    start_on(hosts, dir, segment_bytes, Entries::Single)
}

/// Like [`start`], on the given hosts.
///
/// # Errors
/// A node fails.
pub fn start_on(
    hosts: Vec<Host>,
    dir: &Path,
    segment_bytes: u64,
    entries: Entries,
) -> Result<Cluster> {
    let dir = tempfile::tempdir_in(dir)?;
    let addresses: Vec<String> = hosts.iter().map(|host| host.address.to_string()).collect();
    let nodes: Vec<_> = (1..).zip(addresses.iter().map(String::as_str)).collect();
    create_cluster(dir.path().join("nodes"), &nodes)?;
    Cluster::start(dir, hosts, &[ROLES[entries as usize], &segment_bytes.to_string()])
}

/// In a process that [`start`] has started, runs the node and exits.
///
/// # Errors
/// The node fails.
#[expect(clippy::exit, reason = "the process has no other job")]
pub fn serve_if_requested() -> Result<()> {
    if let [_, role, segment_bytes, _id, dir] = &env::args().collect::<Vec<_>>()[..]
        && let Some(kind) = ROLES.iter().position(|it| it == role)
    {
        let mut options = Options::new(dir);
        options.segment_bytes = segment_bytes.parse()?;
        // Only a smoke run has segments so small that this changes the default.
        options.checkpoint_bytes = options.checkpoint_bytes.min(options.segment_bytes);
        match [Entries::Single, Entries::Shared, Entries::Calls, Entries::KeyedCalls][kind] {
            Entries::Single => {
                serve(async { Ok(ReplicatedLog::open(options, Sum::<false>::default()).await?) })
            }
            Entries::Shared => {
                serve(async { Ok(ReplicatedLog::open(options, Sum::<true>::default()).await?) })
            }
            entries @ (Entries::Calls | Entries::KeyedCalls) => {
                serve(AppNode::open(options, entries == Entries::KeyedCalls))
            }
        }?;
        process::exit(0);
    }
    Ok(())
}
