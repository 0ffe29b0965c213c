//! The promises of the guide, with several nodes in one process.

use std::{
    assert_matches, fs,
    path::{Path, PathBuf},
    time::Duration,
};

use replicated_log::{
    Applied, Change, CheckpointError, Chunks, Consistency, ErrorKind, IndexSet, LEVEL_MIN,
    LogError, NodeId, Options, Pace, ProposeError, ProposeFailure, ReadError, ReplicatedLog, Sink,
    StateMachine, Stopped, Unsupported, create_cluster, create_node,
};
use tempfile::TempDir;
use tokio::time::{Instant, sleep, timeout};

use super::{PATIENCE, free_address};

/// Keeps the indexes of the commands that begin with `+`, which stay live. It does not support `?`.
#[derive(Clone, Debug, Default)]
pub(super) struct Kept(pub(super) Vec<u64>);

impl StateMachine for Kept {
    type Outcome = usize;
    type Event = ();

    fn apply(&mut self, index: u64, _: u64, command: &[u8]) -> Result<Applied<Self>, Unsupported> {
        if command == b"?" {
            return Err(Unsupported("a question".to_owned()));
        }
        self.0.extend(command.starts_with(b"+").then_some(index));
        Ok(Applied::new(self.0.len()))
    }

    fn write_checkpoint(&self, out: &mut Sink<'_>) -> Result<(), LogError> {
        out.write(&postcard::to_vec(&self.0).unwrap())
    }

    fn read_checkpoint(chunks: Chunks<'_>, _: u16) -> Result<Self, CheckpointError> {
        Ok(Self(postcard::from_bytes(&chunks.concat()?).unwrap()))
    }

    fn live(&self) -> IndexSet {
        self.0.iter().copied().collect()
    }

    fn is_canonical(&self, _: u16) -> bool {
        false
    }

    fn difference(&self, loaded: &Self) -> Option<String> {
        (self.0 != loaded.0).then(|| "the indexes".to_owned())
    }
}

type Mistake = fn(&mut Options);
pub(super) type Log = ReplicatedLog<Kept>;

pub(super) fn cluster(size: u64) -> (TempDir, Vec<PathBuf>, Vec<(u64, String)>) {
    let directory = tempfile::tempdir().unwrap();
    let nodes: Vec<_> = (1..=size).map(|id| (id, free_address())).collect();
    let borrowed: Vec<_> = nodes.iter().map(|(id, address)| (*id, address.as_str())).collect();
    let directories = create_cluster(directory.path().join("cluster"), &borrowed).unwrap();
    (directory, directories, nodes)
}

pub(super) fn options(directory: &Path) -> Options {
    let mut options = Options::new(directory);
    (options.segment_bytes, options.reserve_bytes) = (1 << 20, 0);
    options
}

pub(super) async fn open(directory: &Path) -> Log {
    timeout(PATIENCE, Log::open(options(directory), Kept::default())).await.unwrap().unwrap()
}

pub(super) async fn until<T>(what: &str, mut check: impl AsyncFnMut() -> Option<T>) -> T {
    let deadline = Instant::now() + PATIENCE;
    loop {
        if let Some(found) = check().await {
            return found;
        }
        assert!(Instant::now() < deadline, "timed out waiting for {what}");
        sleep(Duration::from_millis(20)).await;
    }
}

/// Returns the index of the command. After an election it may also be in the log at an earlier one.
pub(super) async fn commit(log: &Log, command: &[u8]) -> u64 {
    tokio::select! {
        biased;
        done = until("a commit", async || log.propose(command.to_vec(), Pace::Now).await.ok()) => done.index,
        reason = log.stopped() => panic!("the node has stopped: {reason:?}"),
    }
}

/// Takes checkpoints until no node has its first command in the log.
pub(super) async fn compact(logs: &[&Log]) {
    for log in logs {
        until("a compaction", async || {
            let index = commit(log, b"-").await;
            // A node that lags by two checkpoints would stop for a state transfer.
            for log in logs {
                log.read(Consistency::AtLeast(index)).await.ok()?;
            }
            for log in logs {
                log.checkpoint().await;
            }
            matches!(log.subscribe(0).next().await, Err(ReadError::Compacted)).then_some(())
        })
        .await;
    }
}

pub(super) fn destroy_checkpoints(directory: &Path) {
    for file in fs::read_dir(directory).unwrap().map(Result::unwrap) {
        if file.file_name().to_string_lossy().starts_with("checkpoint-") {
            fs::write(
                file.path(),
                vec![7; usize::try_from(file.metadata().unwrap().len()).unwrap()],
            )
            .unwrap();
        }
    }
}

#[tokio::test]
async fn commands_are_followed_kept_through_compaction_and_recovered() {
    let (_directory, directories, _) = cluster(1);
    let log = open(&directories[0]).await;
    let mut subscription = log.subscribe(0);
    let (kept, dropped) = (commit(&log, b"+kept").await, commit(&log, b"dropped").await);
    for (index, bytes) in [(kept, "+kept"), (dropped, "dropped")] {
        let command = subscription.next().await.unwrap();
        assert_eq!((command.index, &command.bytes[..]), (index, bytes.as_bytes()));
    }
    let too_large = log.propose(vec![0; (64 << 10) - 7], Pace::Now).await.unwrap_err();
    assert_eq!(too_large, ProposeFailure::NotAccepted(ProposeError::TooLarge));
    commit(&log, &vec![0; (64 << 10) - 8]).await;
    compact(&[&log]).await;
    until("the level", async || (log.status().level == LEVEL_MIN).then_some(())).await;

    let in_use = Log::open(options(&directories[0]), Kept::default()).await.unwrap_err();
    assert_eq!(in_use.kind(), ErrorKind::InUse, "{in_use}");
    assert_matches!(log.close().await, Stopped::Closed);
    assert_matches!(log.read(Consistency::Stale).await, Err(ReadError::Stopped));
    assert_matches!(log.propose(Vec::new(), Pace::Now).await, Err(ProposeFailure::NotAccepted(_)));

    let log = open(&directories[0]).await;
    assert_eq!(log.read(Consistency::AtLeast(dropped)).await.unwrap().0, [kept]);
    let entries = log.entries(vec![u64::MAX, kept, 0]).await.unwrap();
    assert_eq!(Vec::from_iter(entries.iter().map(|it| &it.bytes[..])), [b"+kept"]);

    commit(&log, b"-").await;
    assert_eq!(log.propose(b"?".to_vec(), Pace::Now).await.unwrap_err(), ProposeFailure::Unknown);
    let Stopped::Failed(error) = log.stopped().await else { panic!("it was not closed") };
    assert!(
        error.kind() == ErrorKind::TooOld && error.to_string().contains("a question"),
        "{error}"
    );
}

#[tokio::test]
async fn a_node_gets_back_lost_checkpoints_and_a_lost_directory() {
    let (directory, directories, nodes) = cluster(3);
    let [one, two, three] =
        [open(&directories[0]).await, open(&directories[1]).await, open(&directories[2]).await];
    let kept = commit(&one, b"+kept").await;
    compact(&[&one, &two, &three]).await;

    three.leave(PATIENCE).await;
    destroy_checkpoints(&directories[2]);
    let three = open(&directories[2]).await;
    assert!(three.read(Consistency::AtLeast(kept)).await.unwrap().0.contains(&kept));

    three.close().await;
    fs::remove_dir_all(&directories[2]).unwrap();
    let replacement = create_node(directory.path().join("cluster"), 3, &nodes[2].1).unwrap();
    let three = open(&replacement).await;
    one.change(Change::Replace(NodeId(3), None), PATIENCE).await.unwrap();
    assert_matches!(timeout(PATIENCE, three.stopped()).await.unwrap(), Stopped::Transferred);
    let three = open(&replacement).await;
    assert_eq!(three.entries(vec![kept]).await.unwrap()[0].bytes, "+kept");
    until("redundancy", async || (one.status().survives.len() == 3).then_some(())).await;

    two.close().await;
    three.close().await;
    let needs =
        until("the outage", async || Some(one.status().needs).filter(|needs| needs.len() == 2))
            .await;
    assert_eq!(needs, [[NodeId(2)], [NodeId(3)]]);
    assert_matches!(one.read(Consistency::Linearizable).await, Err(ReadError::NoLeader));
    assert!(one.read(Consistency::Stale).await.unwrap().0.contains(&kept));
    one.close().await;
}

/// A child process that another thread is spawning holds the closed node's socket in this way.
#[tokio::test]
async fn opening_waits_for_a_port_that_is_about_to_be_free() {
    let (_directory, directories, nodes) = cluster(1);
    let held = std::net::UdpSocket::bind(&nodes[0].1).unwrap();
    let release = async {
        sleep(Duration::from_millis(500)).await;
        drop(held);
    };
    tokio::join!(open(&directories[0]), release).0.close().await;
}

#[tokio::test]
async fn mistakes_are_refused_with_their_fix() {
    let (directory, directories, nodes) = cluster(1);
    let (existing, new) = (directory.path().join("cluster"), directory.path().join("new"));
    let mut errors = vec![
        (create_cluster(&new, &[]).unwrap_err(), "1 to"),
        (create_cluster(&new, &[(0, "a:1")]).unwrap_err(), "start at 1"),
        (create_cluster(&new, &[(1, "a")]).unwrap_err(), "HOST:PORT"),
        (create_cluster(&new, &[(1, "a:1"), (1, "b:1")]).unwrap_err(), "another node"),
        (create_cluster(&new, &[(1, "a:1"), (2, "a:1")]).unwrap_err(), "another node"),
        (create_cluster(&existing, &[(1, "a:1")]).unwrap_err(), "already exists"),
        (create_node(&existing, 1, "a:1").unwrap_err(), "already exists"),
        (create_node(&new, 2, "a:1").unwrap_err(), "`create_cluster`"),
    ];
    assert!(!new.exists());
    let _taken = std::net::UdpSocket::bind(&nodes[0].1).unwrap();
    let mistakes: [(Mistake, &str); 6] = [
        (|options| options.directory.push("missing"), "`create_cluster`"),
        (|options| options.level = LEVEL_MIN - 1, "`level`"),
        (|options| options.heartbeat = options.election_timeout, "`heartbeat`"),
        (|options| options.seeds.push((2, "b".to_owned())), "HOST:PORT"),
        (|options| options.segment_bytes = 1, "segment_bytes"),
        (|_| {}, &nodes[0].1),
    ];
    for (mistake, text) in mistakes {
        let mut options = options(&directories[0]);
        mistake(&mut options);
        errors.push((Log::open(options, Kept::default()).await.unwrap_err(), text));
    }
    for (error, text) in errors {
        assert!(
            error.kind() == ErrorKind::Invalid && error.to_string().contains(text),
            "{error:?}"
        );
    }
}
