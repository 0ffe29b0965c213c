//! All timers follow a long election timeout.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    thread,
    time::Duration,
};

use replicated_log::{Batch, Change, Consistency, NodeId, Observer, Pace};

use super::{
    PATIENCE,
    interface::{Kept, Log, cluster, commit, options, until},
};

/// Pauses a node's consensus thread once, for longer than the default timeouts of requests and links.
struct Pause(AtomicBool);

impl Observer<Kept> for Pause {
    #[expect(clippy::disallowed_methods, reason = "the pause is the purpose")]
    fn applied(&self, _: Batch<'_, Kept>) {
        if thread::current().name() == Some("consensus") && self.0.swap(false, Ordering::SeqCst) {
            thread::sleep(Duration::from_millis(2_200));
        }
    }
}

#[tokio::test]
async fn requests_outlast_a_pause_of_the_leader_within_the_election_timeout() {
    let (_root, directories, _) = cluster(2);
    let (pauses, mut logs) = ([(); 2].map(|()| Arc::new(Pause(false.into()))), Vec::new());
    for (directory, pause) in directories.iter().zip(pauses.clone()) {
        let mut options = options(directory);
        options.election_timeout = Duration::from_secs(6);
        logs.push(Log::open_with_observer(options, Kept::default(), pause).await.unwrap());
    }
    logs[0].change(Change::Transfer(Some(NodeId(1))), PATIENCE).await.unwrap();
    commit(&logs[1], b"-").await;
    pauses[0].0.store(true, Ordering::SeqCst);
    until("the pause", async || {
        drop(logs[0].try_propose("-", Pace::Now));
        (!pauses[0].0.load(Ordering::SeqCst)).then_some(())
    })
    .await;
    let (written, read) = tokio::join!(logs[1].propose(b"-".into(), Pace::Now), async {
        logs[1].read(Consistency::Linearizable).await.map(drop)
    });
    assert!(written.is_ok() && read.is_ok(), "{written:?}, {read:?}");
    for log in logs {
        log.close().await;
    }
}
