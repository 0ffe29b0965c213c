//! An application whose checkpoints are wrong loses nothing.

use replicated_log::{
    Applied, CheckpointError, Chunks, Consistency, IndexSet, LogError, Pace, ReadError,
    ReplicatedLog, Sink, StateMachine, Unsupported,
};

use super::interface::{cluster, options, until};

/// Counts its commands. `BUG` selects a mistake, and the method that shows it.
#[derive(Clone, Debug, Default)]
struct Counter<const BUG: char>(u64);

impl<const BUG: char> StateMachine for Counter<BUG> {
    type Outcome = u64;
    type Event = ();

    fn apply(&mut self, _: u64, _: u64, _: &[u8]) -> Result<Applied<Self>, Unsupported> {
        self.0 += 1;
        Ok(Applied::new(self.0))
    }

    fn write_checkpoint(&self, out: &mut Sink<'_>) -> Result<(), LogError> {
        assert!(BUG != 'p', "a test's fault");
        out.write(&if BUG == '-' { self.0 } else { 0 }.to_le_bytes())
    }

    fn read_checkpoint(chunks: Chunks<'_>, _: u16) -> Result<Self, CheckpointError> {
        if BUG == 'r' {
            return Err(CheckpointError::Malformed("too strict".to_owned()));
        }
        Ok(Self(u64::from_le_bytes(chunks.concat()?.try_into().unwrap())))
    }

    fn difference(&self, loaded: &Self) -> Option<String> {
        (BUG == 'd' && self.0 != loaded.0).then(|| "the count".to_owned())
    }

    fn hash(&self) -> Option<u64> {
        (BUG == 'h').then_some(self.0)
    }

    fn live(&self) -> IndexSet {
        (1..=self.0).filter(|_| BUG == 'l').collect()
    }
}

async fn survives<const BUG: char>(cause: &str) {
    let (_directory, directories, _) = cluster(1);
    let log = ReplicatedLog::open(options(&directories[0]), Counter::<BUG>(0)).await.unwrap();
    let count =
        until("a commit", async || log.propose(Vec::new(), Pace::Now).await.ok()).await.outcome;
    log.checkpoint().await;
    let failure = until("the report", async || log.status().checkpoint_failure).await;
    assert!(failure.reason.contains(cause), "{failure:?}");
    log.close().await;

    // The log has one checkpoint entry, so the fixed version has to request the second.
    let log = ReplicatedLog::open(options(&directories[0]), Counter::<'-'>(0)).await.unwrap();
    until("a compaction", async || {
        matches!(log.subscribe(0).next().await, Err(ReadError::Compacted)).then_some(())
    })
    .await;
    assert_eq!(log.read(Consistency::Stale).await.unwrap().0, count);
    assert_eq!(log.status().checkpoint_failure, None);
    log.close().await;
}

#[tokio::test]
async fn a_wrong_checkpoint_is_reported_and_a_fixed_version_compacts_by_itself() {
    tokio::join!(
        survives::<'r'>("does not load (too strict)"),
        survives::<'p'>("panicked"),
        survives::<'d'>("differs in the count"),
        survives::<'h'>("differs in its hash"),
        survives::<'l'>("differs in its live entries"),
    );
}
