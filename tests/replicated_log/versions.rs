//! A version of an application that loads another state than it has stored destroys nothing.

use std::{
    assert_matches,
    fs::{self, File},
    io,
    path::{Path, PathBuf},
};

use replicated_log::{
    Applied, Change, CheckpointError, Chunks, Consistency, ErrorKind, IndexSet, LogError, Pace,
    ReadError, ReplicatedLog, Sink, StateMachine, Stopped, Unsupported, backup_directory,
    backup_directory_lossy, create_node, member, restore_cluster, restore_cluster_lossy,
};
use tokio::time::timeout;

use super::{
    PATIENCE, free_address,
    interface::{cluster, options, until},
};

const LOSSY: &str = "does not encode to the stored bytes";

/// Keeps one command and a value. It has neither `hash` nor `difference`.
#[derive(Clone, Debug, Default)]
struct Note<const DROPS: bool, const IS_CANONICAL: bool = true> {
    index: Option<u64>,
    value: u8,
}

type Good = Note<false>;
type Lossy = Note<true>;

impl<const DROPS: bool, const IS_CANONICAL: bool> StateMachine for Note<DROPS, IS_CANONICAL> {
    type Outcome = ();
    type Event = ();

    fn apply(&mut self, index: u64, _: u64, command: &[u8]) -> Result<Applied<Self>, Unsupported> {
        match command {
            b"note" => self.index = Some(index),
            b"vary" => self.value = 1,
            _ => {}
        }
        Ok(Applied::new(()))
    }

    fn write_checkpoint(&self, out: &mut Sink<'_>) -> Result<(), LogError> {
        out.write(&postcard::to_vec(&(self.index, self.value)).unwrap())
    }

    fn read_checkpoint(chunks: Chunks<'_>, _: u16) -> Result<Self, CheckpointError> {
        let (index, value) = postcard::from_bytes(&chunks.concat()?).unwrap();
        Ok(if DROPS { Self::default() } else { Self { index, value } })
    }

    fn is_canonical(&self, _: u16) -> bool {
        IS_CANONICAL
    }

    fn live(&self) -> IndexSet {
        self.index.into_iter().collect()
    }

    /// Only the bytes show what the loader drops.
    fn difference(&self, _: &Self) -> Option<String> {
        None
    }
}

pub(super) async fn open<S: StateMachine + Default>(directory: &Path) -> ReplicatedLog<S> {
    ReplicatedLog::open(options(directory), S::default()).await.unwrap()
}

pub(super) async fn commit<S: StateMachine>(log: &ReplicatedLog<S>, command: &[u8]) -> u64 {
    until("a commit", async || log.propose(command.to_vec(), Pace::Now).await.ok()).await.index
}

/// Takes checkpoints until the first node has purged everything that it has now.
pub(super) async fn compact<S: StateMachine>(logs: &[&ReplicatedLog<S>]) {
    let index = commit(logs[0], b"").await;
    until("a compaction", async || {
        commit(logs[0], b"").await;
        for log in logs {
            log.checkpoint().await;
        }
        matches!(logs[0].subscribe(index).next().await, Err(ReadError::Compacted)).then_some(())
    })
    .await;
}

pub(super) async fn failure<S: StateMachine>(log: &ReplicatedLog<S>) -> String {
    until("the report", async || log.status().checkpoint_failure).await.reason
}

/// Leaves a note that only the checkpoints and the history have.
async fn with_note(directory: &Path) -> ReplicatedLog<Good> {
    let log = open(directory).await;
    commit(&log, b"note").await;
    compact(&[&log]).await;
    log
}

async fn assert_whole(directory: &Path) {
    let log = open::<Good>(directory).await;
    compact(&[&log]).await;
    let index = log.read(Consistency::Stale).await.unwrap().index.unwrap();
    assert_eq!(log.entries(vec![index]).await.unwrap()[0].bytes, "note");
    let status = log.status();
    assert_eq!((status.checkpoint_failure, status.checkpoint_warning), (None, None));
    log.close().await;
}

#[tokio::test]
async fn an_upgrade_to_a_lossy_loader_keeps_the_checkpoint_and_passes_no_backup() {
    for verify_checkpoints in [true, false] {
        let (_directory, directories, _) = cluster(1);
        with_note(&directories[0]).await.close().await;
        let mut options = options(&directories[0]);
        options.verify_checkpoints = verify_checkpoints;
        let log = ReplicatedLog::open(options, Lossy::default()).await.unwrap();
        assert!(log.backup(io::sink()).await.unwrap_err().to_string().contains(LOSSY));
        for _ in 0..10 {
            log.checkpoint().await;
            commit(&log, b"").await;
        }
        assert!(failure(&log).await.contains(LOSSY));
        log.close().await;
        assert_whole(&directories[0]).await;
    }
}

#[tokio::test]
async fn the_read_back_finds_a_lossy_loader_without_difference() {
    let (_directory, directories, _) = cluster(1);
    let log = open::<Lossy>(&directories[0]).await;
    commit(&log, b"vary").await;
    assert!(log.backup(io::sink()).await.unwrap_err().to_string().contains(LOSSY));
    log.checkpoint().await;
    assert!(failure(&log).await.contains(LOSSY));
    log.close().await;
}

#[tokio::test]
async fn a_mismatch_is_only_a_warning_unless_the_encoding_is_canonical() {
    let (_directory, directories, _) = cluster(1);
    with_note(&directories[0]).await.close().await;
    let log = open::<Note<true, false>>(&directories[0]).await;
    compact(&[&log]).await;
    log.backup(io::sink()).await.unwrap();
    assert_eq!(log.status().checkpoint_failure, None);
    assert!(log.status().checkpoint_warning.unwrap().contains("encodes to other bytes"));
    log.close().await;
}

#[tokio::test]
async fn restore_and_recovery_go_on_after_a_lossy_load_only_on_request() {
    let (directory, directories, _) = cluster(1);
    let [file, target] = ["backup", "restored"].map(|name| directory.path().join(name));
    let (old, address) = (&directories[0], free_address());
    with_note(old).await.close().await;
    backup_directory(old, Good::default(), File::create(&file).unwrap()).unwrap();
    let (bytes, nodes) = (fs::read(&file).unwrap(), [(1, &*address)]);
    for error in [
        backup_directory(old, Lossy::default(), io::sink()).unwrap_err(),
        restore_cluster::<Lossy>(&file, &target, &nodes).unwrap_err(),
    ] {
        assert!(
            error.kind() == ErrorKind::StateMachine && error.to_string().contains("_lossy`"),
            "{error}"
        );
    }
    backup_directory_lossy(old, Lossy::default(), io::sink()).unwrap();
    let restored = restore_cluster_lossy::<Lossy>(&file, &target, &nodes).unwrap();
    let log = open::<Lossy>(&restored[0]).await;
    compact(&[&log]).await;
    log.close().await;
    assert_eq!(fs::read(&file).unwrap(), bytes);
    assert_whole(old).await;
}

/// Opens node 4 of the cluster in this temporary directory, and admits it.
async fn join<S: StateMachine + Default>(
    root: &Path,
    at: &ReplicatedLog<Good>,
) -> (ReplicatedLog<S>, PathBuf) {
    let address = free_address();
    let directory = create_node(root.join("cluster"), 4, &address).unwrap();
    let log = open(&directory).await;
    at.change(Change::Add(member(4, &address)), PATIENCE).await.unwrap();
    (log, directory)
}

/// Waits for a state transfer, and returns the state that the node then starts from.
async fn transferred(log: ReplicatedLog<Good>, directory: &Path) -> Good {
    assert_matches!(timeout(PATIENCE, log.stopped()).await, Ok(Stopped::Transferred));
    let log = open::<Good>(directory).await;
    let state = Good::clone(&log.read(Consistency::Stale).await.unwrap());
    log.close().await;
    state
}

#[tokio::test]
async fn a_lossy_loader_adopts_no_transferred_checkpoint() {
    let (root, directories, _) = cluster(1);
    let leader = with_note(&directories[0]).await;
    let (log, directory) = join::<Lossy>(root.path(), &leader).await;
    let reason = failure(&log).await;
    assert!(reason.contains(LOSSY), "{reason}");
    assert_matches!(log.close().await, Stopped::Closed);
    assert!(transferred(open(&directory).await, &directory).await.index.is_some());
    leader.close().await;
}
