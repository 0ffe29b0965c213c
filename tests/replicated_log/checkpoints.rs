//! An application whose checkpoints are wrong loses nothing.

use std::{path::PathBuf, sync::Mutex};

use replicated_log::{
    Applied, CheckpointError, Chunks, Consistency, IndexSet, LogError, Pace, ReadError,
    ReplicatedLog, Sink, StateMachine, Unsupported,
};

use super::interface::{cluster, destroy_checkpoints, options, until};

/// A directory, and the number of checkpoints that its disk is still to corrupt before they are read back.
static BAD_DISK: Mutex<(PathBuf, u8)> = Mutex::new((PathBuf::new(), 0));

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
        out.write(&if matches!(BUG, '-' | 'c') { self.0 } else { 0 }.to_le_bytes())
    }

    fn read_checkpoint(chunks: Chunks<'_>, _: u16) -> Result<Self, CheckpointError> {
        if BUG == 'r' {
            return Err(CheckpointError::Malformed("too strict".to_owned()));
        }
        if BUG == 'c'
            && let (directory, left @ 1..) = &mut *BAD_DISK.lock().unwrap()
        {
            *left -= 1;
            destroy_checkpoints(directory);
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

    fn is_canonical(&self, _: u16) -> bool {
        false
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

#[tokio::test]
async fn a_checkpoint_that_the_disk_corrupts_is_written_three_times() {
    for corruptions in [2, 3] {
        let (_directory, directories, _) = cluster(1);
        *BAD_DISK.lock().unwrap() = (directories[0].clone(), corruptions);
        let log = ReplicatedLog::open(options(&directories[0]), Counter::<'c'>(0)).await.unwrap();
        let failure = until("a compaction or a report", async || {
            log.propose(Vec::new(), Pace::Now).await.ok()?;
            log.checkpoint().await;
            let is_compacted = matches!(log.subscribe(0).next().await, Err(ReadError::Compacted));
            let failure = log.status().checkpoint_failure;
            (is_compacted || failure.is_some()).then_some(failure)
        })
        .await;
        let blames_disk = failure.map(|it| it.reason.contains("the disk returns other bytes"));
        assert_eq!(blames_disk, (corruptions == 3).then_some(true));
        assert_eq!(BAD_DISK.lock().unwrap().1, 0);
        log.close().await;
    }
}
