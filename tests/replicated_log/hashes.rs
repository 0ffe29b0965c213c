//! Nodes notice a differing hash within two seconds, at any load.

use std::{
    assert_matches,
    time::{Duration, Instant},
};

use replicated_log::{
    Applied, CheckpointError, Chunks, ErrorKind, LogError, Pace, ReplicatedLog, Sink, StateMachine,
    Stopped, Unsupported,
};
use tokio::time::{sleep, timeout};

use super::{
    PATIENCE,
    interface::{cluster, options},
    versions::commit,
};

/// Counts its commands, and has the count as its hash.
#[derive(Clone, Debug)]
struct Count {
    count: u64,
    /// The amount that the command `vary` adds on this node.
    error: u64,
    has_hash: bool,
}

impl StateMachine for Count {
    type Outcome = ();
    type Event = ();

    fn apply(&mut self, _: u64, _: u64, command: &[u8]) -> Result<Applied<Self>, Unsupported> {
        self.count += 1 + if command == b"vary" { self.error } else { 0 };
        Ok(Applied::new(()))
    }

    /// No checkpoint is compared, so only the hashes can show a difference.
    fn write_checkpoint(&self, _: &mut Sink<'_>) -> Result<(), LogError> {
        Err(Sink::error("there is no checkpoint"))
    }

    fn read_checkpoint(_: Chunks<'_>, _: u16) -> Result<Self, CheckpointError> {
        Err(CheckpointError::malformed("there is no checkpoint"))
    }

    fn is_canonical(&self, _: u16) -> bool {
        false
    }

    fn difference(&self, _: &Self) -> Option<String> {
        None
    }

    fn hash(&self) -> Option<u64> {
        self.has_hash.then_some(self.count)
    }
}

/// Opens a node with each error and `has_hash`.
async fn open_all(nodes: [(u64, bool); 3]) -> (tempfile::TempDir, Vec<ReplicatedLog<Count>>) {
    let ((root, directories, _), mut logs) = (cluster(3), Vec::new());
    for (directory, (error, has_hash)) in directories.iter().zip(nodes) {
        let initial = Count { count: 0, error, has_hash };
        logs.push(ReplicatedLog::open(options(directory), initial).await.unwrap());
    }
    for log in &logs {
        commit(log, b"").await;
    }
    (root, logs)
}

#[tokio::test]
async fn a_node_whose_hash_differs_after_one_command_stops_within_two_seconds() {
    // The commands per round, and the pause between rounds: idle, too few for 1,024 entries, and as many as possible.
    for (commands, pause_ms) in [(0, 10), (1, 5), (1_000, 0)] {
        let (_root, logs) = open_all([(0, true), (0, true), (1 << 32, true)]).await;
        let load = async {
            let end = Instant::now() + PATIENCE;
            while Instant::now() < end {
                drop(logs[0].propose_all(vec![Vec::new(); commands], Pace::Now).await);
                sleep(Duration::from_millis(pause_ms)).await;
            }
        };
        let differ = async {
            commit(&logs[0], b"vary").await;
            timeout(Duration::from_secs(2), logs[2].ending()).await
        };
        let stopped = tokio::select! {
            stopped = differ => stopped,
            () = load => panic!("no commit"),
        };
        assert_matches!(&stopped, Ok(Stopped::Failed(error)) if error.kind() == ErrorKind::StateMachine,
            "{commands} commands");
        for log in &logs[..2] {
            commit(log, b"").await;
        }
        for log in logs {
            log.close().await;
        }
    }
}

#[tokio::test]
async fn a_version_without_a_hash_is_not_compared() {
    for has_hash in [false, true] {
        let (_root, logs) = open_all([(0, has_hash), (0, has_hash), (0, !has_hash)]).await;
        timeout(Duration::from_secs(1), logs[2].stopped()).await.unwrap_err();
        for log in logs {
            assert_matches!(log.close().await, Stopped::Closed);
        }
    }
}
