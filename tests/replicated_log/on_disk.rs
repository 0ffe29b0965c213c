//! A state on disk, whose database is one file.

use std::{
    assert_matches,
    fs::{self, File},
    io,
    path::{Path, PathBuf},
};

use replicated_log::{
    Applied, Change, CheckpointError, Chunks, Consistency, ErrorKind, IndexSet, LogError, Pace,
    ProposeFailure, ReplicatedLog, Sink, StateMachine, Stopped, Unsupported, backup_directory,
    create_node, member, restore_cluster, testing,
};
use tokio::time::timeout;

use super::{
    PATIENCE, free_address,
    interface::{cluster, destroy_checkpoints, options, until},
    versions::{commit, compact, failure, open},
};

/// Keeps the bytes of all commands. A file in the node's directory, or a command, turns on a fault.
#[derive(Clone, Debug, Default)]
pub(super) struct Rows {
    pub(super) rows: Vec<u8>,
    directory: PathBuf,
    is_reopened: bool,
    /// The commands that this process has applied.
    applied: usize,
}

pub(super) type Log = ReplicatedLog<Rows>;

impl Rows {
    fn has_fault(&self, name: &str) -> bool {
        self.directory.join("../..").join(name).exists()
    }
}

impl StateMachine for Rows {
    type Outcome = ();
    type Event = ();

    const IS_ON_DISK: bool = true;

    fn apply(&mut self, index: u64, _: u64, command: &[u8]) -> Result<Applied<Self>, Unsupported> {
        self.rows.extend(command);
        self.rows.extend(self.has_fault("odd").then_some(0));
        if self.has_fault("random") {
            self.rows.extend(self.directory.as_os_str().as_encoded_bytes());
        }
        self.applied += 1;
        if command == b"autocommit" {
            self.flush(index - 1).unwrap();
        } else if command == b"stale read" {
            self.rows = Self::reopen(&self.directory).unwrap().unwrap().0.rows;
        }
        Ok(Applied::new(()))
    }

    fn flush(&mut self, index: u64) -> io::Result<()> {
        if self.has_fault("full") || self.has_fault("no-copies") && self.applied == 0 {
            return Err(io::ErrorKind::StorageFull.into());
        } else if self.has_fault("broken") {
            return Err(io::ErrorKind::InvalidData.into());
        }
        fs::write(self.directory.join("rows"), postcard::to_vec(&(index, &self.rows)).unwrap())
    }

    fn reopen(directory: &Path) -> io::Result<Option<(Self, u64)>> {
        let (index, rows) = postcard::from_bytes(&fs::read(directory.join("rows"))?).unwrap();
        Ok(Some((Self { rows, directory: directory.into(), is_reopened: true, applied: 0 }, index)))
    }

    fn write_checkpoint(&self, out: &mut Sink<'_>) -> Result<(), LogError> {
        out.write(&self.rows)
    }

    fn read_checkpoint(chunks: Chunks<'_>, _: u16) -> Result<Self, CheckpointError> {
        let empty = Self { directory: chunks.directory().into(), ..Self::default() };
        assert!(!empty.has_fault("panic"), "a bug");
        Ok(if empty.has_fault("lossy") { empty } else { Self { rows: chunks.concat()?, ..empty } })
    }

    fn is_canonical(&self, _: u16) -> bool {
        true
    }

    /// It misses the zeros of the fault `odd`, so only a checkpoint shows those.
    fn hash(&self) -> Option<u64> {
        Some(self.rows.iter().filter(|row| **row != 0).count() as u64)
    }

    fn live(&self) -> IndexSet {
        (self.rows == b"live").then_some(2).into_iter().collect()
    }

    fn difference(&self, _: &Self) -> Option<String> {
        None
    }
}

/// A fault that lasts until this is dropped.
pub(super) struct Fault(PathBuf);

pub(super) fn fault(directory: &Path, name: &str) -> Fault {
    File::create(directory.join(name)).unwrap();
    Fault(directory.join(name))
}

impl Drop for Fault {
    fn drop(&mut self) {
        fs::remove_file(&self.0).unwrap();
    }
}

pub(super) fn count_files(directory: &Path, prefix: &str) -> usize {
    let names = fs::read_dir(directory).unwrap().map(|file| file.unwrap().file_name());
    names.filter(|name| name.to_string_lossy().starts_with(prefix)).count()
}

fn has_valid_mark(directory: &Path) -> bool {
    let mut files = fs::read_dir(directory).unwrap().map(Result::unwrap);
    files.any(|it| {
        it.file_name().to_string_lossy().starts_with("STATE-") && it.metadata().unwrap().len() == 0
    })
}

/// Opens a node, reads its current state, and closes it.
pub(super) async fn state_of(directory: &Path) -> Rows {
    let log: Log = open(directory).await;
    let read = async || log.read(Consistency::Linearizable).await.ok().map(|it| it.clone());
    let state = until("a read", read).await;
    log.close().await;
    state
}

/// Leaves "a" in the checkpoints, and "b" in the log.
pub(super) async fn with_rows(directory: &Path) -> Log {
    let log = open(directory).await;
    commit(&log, b"a").await;
    compact(&[&log]).await;
    commit(&log, b"b").await;
    log
}

#[tokio::test]
async fn a_restart_loads_no_row_unless_the_database_is_lost() {
    let (_root, nodes, _) = cluster(1);
    let (log, databases) = (with_rows(&nodes[0]).await, nodes[0].join("state"));
    log.close().await;
    fs::create_dir(databases.join("left-by-a-crash")).unwrap();
    let state = state_of(&nodes[0]).await;
    assert_eq!((&state.rows[..], state.is_reopened, state.applied), (&b"ab"[..], true, 0));
    fs::write(state.directory.join("rows"), "").unwrap();
    for _ in ["it does not open", "it was deleted"] {
        let state = state_of(&nodes[0]).await;
        assert_eq!((&state.rows[..], state.is_reopened), (&b"ab"[..], false));
        assert_eq!(count_files(&databases, ""), 1);
        fs::remove_dir_all(&databases).unwrap();
    }
    let _bug = fault(&nodes[0], "panic");
    let error = Log::open(options(&nodes[0]), Rows::default()).await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::StateMachine);
    assert!(error.to_string().contains("the checkpoint at index"), "{error}");
}

#[tokio::test]
async fn a_node_that_cannot_start_keeps_its_database() {
    let (_root, nodes, _) = cluster(1);
    let (log, _disk) = (with_rows(&nodes[0]).await, fault(&nodes[0], "broken"));
    log.propose(Vec::new(), Pace::Now).await.unwrap_err();
    log.stopped().await;
    destroy_checkpoints(&nodes[0]);
    for _ in 0..2 {
        let error = Log::open(options(&nodes[0]), Rows::default()).await.unwrap_err();
        assert_eq!(
            (error.kind(), count_files(&nodes[0].join("state"), "")),
            (ErrorKind::Damaged, 1)
        );
    }
}

#[tokio::test]
async fn a_new_voter_and_a_restored_cluster_read_every_row() {
    let (root, nodes, _) = cluster(1);
    let (log, path, address) =
        (with_rows(&nodes[0]).await, |it| root.path().join(it), free_address());
    let second = create_node(path("cluster"), 2, &address).unwrap();
    let new: Log = open(&second).await;
    log.change(Change::Add(member(2, &address)), PATIENCE).await.unwrap();
    assert_matches!(timeout(PATIENCE, new.stopped()).await.unwrap(), Stopped::Transferred);
    assert!(!has_valid_mark(&second));
    log.backup(File::create(path("running")).unwrap()).await.unwrap();
    let new = super::disputes::open_caught_up(&second).await;
    assert_eq!(super::disputes::rows(&new).await, b"ab");
    new.close().await;
    log.close().await;
    backup_directory(&nodes[0], Rows::default(), File::create(path("stopped")).unwrap()).unwrap();
    for (backup, cluster) in [("running", "one"), ("stopped", "two")] {
        let nodes = restore_cluster::<Rows>(path(backup), path(cluster), &[(1, &address)]).unwrap();
        for is_reopened in [false, true] {
            let state = state_of(&nodes[0]).await;
            assert_eq!((&state.rows[..], state.is_reopened), (&b"ab"[..], is_reopened));
        }
        assert_eq!(count_files(&path(cluster), "replicated-log"), 0);
    }
}

#[tokio::test]
async fn a_failed_flush_stops_the_node_before_the_outcome() {
    for (name, is_reopened) in [("full", true), ("broken", false)] {
        let (_root, nodes, _) = cluster(1);
        let log: Log = open(&nodes[0]).await;
        commit(&log, b"a").await;
        let fault = fault(&nodes[0], name);
        assert_eq!(log.propose(b"b".into(), Pace::Now).await.unwrap_err(), ProposeFailure::Unknown);
        assert_matches!(log.stopped().await, Stopped::Failed(it) if it.kind() == ErrorKind::Io);
        log.read(Consistency::Stale).await.unwrap_err();
        drop(fault);
        let state = state_of(&nodes[0]).await;
        assert_eq!((&state.rows[..], state.is_reopened), (&b"ab"[..], is_reopened));
    }
}

#[tokio::test]
async fn a_lossy_load_is_never_reopened() {
    let (_root, nodes, _) = cluster(1);
    with_rows(&nodes[0]).await.close().await;
    fs::remove_dir_all(nodes[0].join("state")).unwrap();
    let (bug, log): (_, Log) = (fault(&nodes[0], "lossy"), open(&nodes[0]).await);
    assert!(failure(&log).await.contains("does not encode to the stored bytes"));
    log.close().await;
    drop(bug);
    assert_eq!(state_of(&nodes[0]).await.rows, b"ab");
}

#[tokio::test]
async fn a_database_whose_checkpoint_fails_its_check_is_rebuilt() {
    let (_root, nodes, _) = cluster(1);
    let (log, bug) = (with_rows(&nodes[0]).await, fault(&nodes[0], "panic"));
    log.checkpoint().await;
    let reason = failure(&log).await;
    assert!(reason.contains("panicked") && reason.contains("restart the node"), "{reason}");
    log.close().await;
    drop(bug);
    assert!(!state_of(&nodes[0]).await.is_reopened);
}

#[tokio::test]
async fn an_outvoted_database_is_never_reopened() {
    let (_root, nodes, _) = cluster(3);
    let _damage = fault(&nodes[2], "odd");
    let logs: [Log; 3] = [open(&nodes[0]).await, open(&nodes[1]).await, open(&nodes[2]).await];
    until("the report", async || {
        // The read fails once the node is outvoted.
        drop(logs[2].read(Consistency::AtLeast(commit(&logs[0], b"").await)).await);
        for log in logs.iter().filter(|_| count_files(&nodes[2], "checkpoint-") == 0) {
            log.checkpoint().await;
        }
        logs[2].status().checkpoint_failure
    })
    .await;
    logs[2].close().await;
    assert!(has_valid_mark(&nodes[0]) && !has_valid_mark(&nodes[2]));
    for log in logs {
        log.close().await;
    }
}

#[tokio::test]
async fn restarts_neither_postpone_nor_lose_a_checkpoint() {
    let (_root, nodes, _) = cluster(1);
    let mut options = options(&nodes[0]);
    options.checkpoint_bytes = 10_000;
    for is_due in [false, true] {
        let log = Log::open(options.clone(), Rows::default()).await.unwrap();
        commit(&log, b"").await;
        let _fault = fault(&nodes[0], "no-copies");
        commit(&log, &[1; 6_000]).await;
        if is_due {
            assert!(failure(&log).await.contains("a copy of the database cannot be written"));
        }
        log.close().await;
    }
    // A crash before the check leaves no such marker.
    fs::remove_file(nodes[0].join("CHECK")).unwrap();
    let log = Log::open(options, Rows::default()).await.unwrap();
    until("checkpoints", async || (count_files(&nodes[0], "checkpoint-") == 2).then_some(())).await;
    log.close().await;
}

#[test]
fn the_test_kit_checks_a_database() {
    let check = |command| testing::check(Rows::default(), [command, "b"]);
    assert_eq!(check("a").unwrap().rows, b"ab");
    let mistake = testing::check(Rows::default(), ["a", "stale read"]).unwrap_err();
    assert!(mistake.to_string().contains("share one `flush`"), "{mistake}");
    for (command, text) in [("autocommit", "committed before `flush`"), ("live", "no `live`")] {
        let mistake = check(command).unwrap_err();
        assert!(mistake.command == Some(0) && mistake.to_string().contains(text), "{mistake}");
    }
}
