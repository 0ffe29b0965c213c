//! State machines that are slow, large or wrong, and readers that hold the state.

use std::{
    assert_matches,
    path::Path,
    sync::{Arc, Mutex},
    thread,
    time::{Duration, Instant},
};

use replicated_log::{
    Applied, CheckpointError, Chunks, Consistency, ErrorKind, LogError, Pace, ReplicatedLog, Sink,
    StateMachine, Stopped, Unsupported,
};
use tokio::time::timeout;

use super::{
    PATIENCE,
    interface::{cluster, options, until},
};

/// Records the work that runs on the consensus thread. A command takes a millisecond for each of its bytes.
#[derive(Debug, Default)]
struct Probe {
    inline: Arc<Mutex<Vec<&'static str>>>,
    /// Every outcome holds a reference to this.
    outcome: Arc<()>,
    hash: u64,
}

impl Probe {
    fn record(&self, work: &'static str) {
        if thread::current().name() == Some("consensus") {
            self.inline.lock().unwrap().push(work);
        }
    }

    async fn open(&self, directory: &Path) -> ReplicatedLog<Self> {
        ReplicatedLog::open(options(directory), self.clone()).await.unwrap()
    }
}

impl Clone for Probe {
    fn clone(&self) -> Self {
        self.record("clone");
        Self {
            inline: Arc::clone(&self.inline),
            outcome: Arc::clone(&self.outcome),
            hash: self.hash,
        }
    }
}

impl StateMachine for Probe {
    type Outcome = Arc<()>;
    type Event = ();

    fn apply(&mut self, _: u64, _: u64, command: &[u8]) -> Result<Applied<Self>, Unsupported> {
        self.record(match command {
            b"" => "fast",
            b"?" => "announced",
            _ => "slow",
        });
        let until = Instant::now() + Duration::from_millis(command.len() as u64);
        while let Some(left) = until.checked_duration_since(Instant::now()) {
            thread::park_timeout(left);
        }
        Ok(Applied::new(Arc::clone(&self.outcome)))
    }

    fn is_quick(command: &[u8]) -> bool {
        command != b"?"
    }

    fn write_checkpoint(&self, _: &mut Sink<'_>) -> Result<(), LogError> {
        Err(Sink::error("a key is not a string"))
    }

    fn read_checkpoint(_: Chunks<'_>, _: u16) -> Result<Self, CheckpointError> {
        Err(CheckpointError::malformed("there is no checkpoint"))
    }

    fn hash(&self) -> Option<u64> {
        Some(self.hash)
    }

    fn is_canonical(&self, _: u16) -> bool {
        false
    }

    fn difference(&self, _: &Self) -> Option<String> {
        None
    }
}

#[tokio::test]
async fn slow_commands_and_clones_leave_the_consensus_thread() {
    let ((_directory, directories, _), probe) = (cluster(1), Probe::default());
    let log = probe.open(&directories[0]).await;
    let count = |work| probe.inline.lock().unwrap().iter().filter(|it| **it == work).count();
    let fast_path = async || {
        let before = count("fast");
        until("the fast path", async || {
            log.propose(Vec::new(), Pace::Now).await.ok().filter(|_| count("fast") > before)
        })
        .await;
    };
    for _ in 0..10 {
        fast_path().await;
        log.propose("?".into(), Pace::Now).await.unwrap();
    }
    assert_eq!(count("announced"), 0);
    log.checkpoint().await;
    let failure = until("a checkpoint", async || log.status().checkpoint_failure).await;
    assert!(failure.reason.contains("a key is not a string"), "{failure:?}");
    for proposal in Vec::from_iter((0..200).map(|_| log.try_propose("slow.", Pace::Now).unwrap())) {
        proposal.await.unwrap();
    }
    // Each batch that finds the apply thread idle may run one command inline.
    assert!(count("clone") == 0 && count("slow") < 5, "{probe:?}");
    fast_path().await;
}

#[tokio::test]
async fn no_outcome_is_kept_once_its_proposer_has_it() {
    let ((_directory, directories, _), probe) = (cluster(2), Probe::default());
    let logs = [probe.open(&directories[0]).await, probe.open(&directories[1]).await];
    for log in logs.iter().cycle().take(200) {
        until("a commit", async || log.propose(Vec::new(), Pace::Now).await.ok()).await;
    }
    // The copies of the state hold a few references.
    until("the outcomes to be freed", async || {
        (Arc::strong_count(&probe.outcome) < 10).then_some(())
    })
    .await;
}

#[tokio::test]
async fn a_read_does_not_block_its_thread_behind_a_waiting_command() {
    let (_directory, directories, _) = cluster(1);
    let log = Probe::default().open(&directories[0]).await;
    log.propose_within(Vec::new(), Pace::Now, PATIENCE).await.unwrap();
    let guard = log.read(Consistency::Stale).await.unwrap();
    let proposal = log.try_propose("", Pace::Now).unwrap();
    until("a read that waits", async || {
        timeout(Duration::from_millis(20), log.read(Consistency::Stale)).await.err()
    })
    .await;
    let other = log.clone();
    let reader = tokio::spawn(async move { other.read(Consistency::Stale).await.unwrap().index() });
    tokio::task::yield_now().await;
    drop(guard);
    timeout(PATIENCE, reader).await.unwrap().unwrap();
    proposal.await.unwrap();
}

#[tokio::test]
async fn a_node_with_another_initial_state_stops() {
    let ((_directory, directories, _), probe) = (cluster(3), Probe::default());
    let right = [probe.open(&directories[0]).await, probe.open(&directories[1]).await];
    let wrong = Probe { hash: 1, ..Probe::default() }.open(&directories[2]).await;
    let stopped = timeout(PATIENCE, wrong.stopped()).await.unwrap();
    assert_matches!(&stopped, Stopped::Failed(error) if error.kind() == ErrorKind::StateMachine,
        "{stopped:?}");
    until("a commit", async || right[0].propose(Vec::new(), Pace::Now).await.ok()).await;
}
