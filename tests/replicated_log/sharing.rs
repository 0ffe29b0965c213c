//! Commands that share entries, on real threads.

use std::{
    future::poll_fn,
    path::Path,
    sync::{Arc, Mutex},
    task::Poll,
    thread,
};

use replicated_log::{
    Applied, Batch, COMMAND_BYTES_MAX, CheckpointError, Chunks, Consistency, IndexSet, LEVEL_MIN,
    LogError, Observer, Pace, ProposeError, ProposeFailure, ReplicatedLog, Sink, StateMachine,
    Stopped, Submitted, Unsupported, backup_directory, restore_cluster,
    shared_entry::{COMMANDS_MAX, pack},
    testing,
};
use tokio::{task::yield_now, time::timeout};

use super::{
    PATIENCE, free_address,
    interface::{cluster, options, until},
};

const SHARING_LEVEL: u16 = LEVEL_MIN + 1;
const NEVER: u16 = u16::MAX;

/// A list of all commands, with their indexes. It shares entries from the level `FROM`.
#[derive(Clone, Debug, Default, PartialEq)]
struct List<const FROM: u16>(Vec<(u64, Vec<u8>)>);

type Log = ReplicatedLog<List<SHARING_LEVEL>>;

impl<const FROM: u16> StateMachine for List<FROM> {
    /// The command's position.
    type Outcome = usize;
    type Event = ();

    fn apply(&mut self, index: u64, _: u64, command: &[u8]) -> Result<Applied<Self>, Unsupported> {
        let is_inline = thread::current().name() == Some("consensus");
        assert!(
            !is_inline || self.0.last().is_none_or(|it| it.0 < index),
            "a shared entry delays the heartbeats"
        );
        if command == b"?" {
            return Err(Unsupported("a question".to_owned()));
        }
        self.0.push((index, command.to_vec()));
        Ok(Applied::new(self.0.len() - 1))
    }

    fn write_checkpoint(&self, out: &mut Sink<'_>) -> Result<(), LogError> {
        out.write(&postcard::to_vec(&self.0).map_err(Sink::error)?)
    }

    fn read_checkpoint(chunks: Chunks<'_>, _: u16) -> Result<Self, CheckpointError> {
        postcard::from_bytes(&chunks.concat()?).map(Self).map_err(CheckpointError::malformed)
    }

    fn is_canonical(&self, _: u16) -> bool {
        true
    }

    fn shares_entries(level: u16) -> bool {
        level >= FROM
    }

    fn may_use_reserve(command: &[u8]) -> bool {
        command == b"delete"
    }

    fn live(&self) -> IndexSet {
        self.0.iter().filter(|it| it.1 == b"live").map(|it| it.0).collect()
    }

    fn difference(&self, loaded: &Self) -> Option<String> {
        (self.0 != loaded.0).then(|| "the list".to_owned())
    }
}

/// The commands that an observer has seen.
#[derive(Default)]
struct Seen(Mutex<Vec<(u64, Vec<u8>)>>);

impl Observer<List<SHARING_LEVEL>> for Seen {
    fn applied(&self, batch: Batch<'_, List<SHARING_LEVEL>>) {
        let mut seen = self.0.lock().unwrap();
        assert!(
            seen.last().is_none_or(|it| it.0 < batch.entries[0].index),
            "an entry is in one batch"
        );
        assert_eq!(batch.entries.len(), batch.results.len());
        seen.extend(batch.commands().map(|(index, bytes)| (index, bytes.to_vec())));
    }
}

async fn open_with(directory: &Path, seen: Arc<Seen>) -> Log {
    let mut options = options(directory);
    options.level = SHARING_LEVEL;
    Log::open_with_observer(options, List::default(), seen).await.unwrap()
}

async fn open(directory: &Path) -> Log {
    open_with(directory, Arc::default()).await
}

/// Waits until the node has applied the level that shares.
async fn wait_until_sharing(log: &Log) {
    until("the level", async || (log.status().level == SHARING_LEVEL).then_some(())).await;
    until("a read", async || log.read(Consistency::Linearizable).await.ok().map(drop)).await;
}

async fn propose_all<const FROM: u16>(
    log: &ReplicatedLog<List<FROM>>,
    commands: &[Vec<u8>],
) -> Vec<Submitted<usize>> {
    // An election may refuse a batch, or leave its outcome unknown.
    let attempt = async || {
        log.propose_all(commands.to_vec(), Pace::Now)
            .await
            .unwrap()
            .into_iter()
            .collect::<Result<_, _>>()
            .ok()
    };
    until("a whole batch", attempt).await
}

async fn list<const FROM: u16>(log: &ReplicatedLog<List<FROM>>) -> Vec<(u64, Vec<u8>)> {
    until("a read", async || Some(log.read(Consistency::Linearizable).await.ok()?.0.clone())).await
}

fn numbers(count: usize) -> Vec<Vec<u8>> {
    (0..count).map(|it| it.to_string().into_bytes()).collect()
}

/// The number of commands in each entry.
fn sizes(submitted: &[Submitted<usize>]) -> Vec<usize> {
    submitted.chunk_by(|one, next| one.index == next.index).map(<[_]>::len).collect()
}

#[tokio::test]
async fn a_cluster_opts_in_by_a_rolling_upgrade_and_its_old_commands_stay_as_they_are() {
    let (_directory, directories, _) = cluster(3);
    let mut old = Vec::new();
    for directory in &directories {
        old.push(ReplicatedLog::open(options(directory), List::<NEVER>::default()).await.unwrap());
    }
    let lookalike = pack([&b"a"[..], b"b"].into_iter(), usize::MAX).unwrap().1.to_vec();
    assert_eq!(sizes(&propose_all(&old[0], &[lookalike.clone(), b"c".to_vec()]).await), [1, 1]);

    let (mut new, seen) = (Vec::new(), Arc::<Seen>::default());
    for (log, directory) in old.into_iter().zip(&directories) {
        log.leave(PATIENCE).await;
        new.push(
            open_with(directory, if new.is_empty() { Arc::clone(&seen) } else { Arc::default() })
                .await,
        );
        let refusal = new[0].propose(lookalike.clone(), Pace::Now).await.unwrap_err();
        assert_eq!(refusal, ProposeFailure::NotAccepted(ProposeError::Unsupported));
        if new.len() < 3 {
            assert_eq!(sizes(&propose_all(&new[0], &numbers(2)).await), [1, 1]);
        }
    }
    for log in &new {
        wait_until_sharing(log).await;
        let commands = numbers(COMMANDS_MAX + 2);
        let (submitted, all) = (propose_all(log, &commands).await, list(log).await);
        assert_eq!(sizes(&submitted), [COMMANDS_MAX, 2]);
        assert!(submitted.is_sorted_by_key(|it| it.outcome));
        assert!(
            submitted
                .iter()
                .zip(commands)
                .all(|(it, command)| all[it.outcome] == (it.index, command))
        );
    }

    let (all, mut subscription) = (list(&new[0]).await, new[0].subscribe(0));
    assert!(all[0].1 == lookalike && *seen.0.lock().unwrap() == all && list(&new[2]).await == all);
    for (at, (index, bytes)) in all.iter().enumerate() {
        let (command, is_last) =
            (subscription.next().await.unwrap(), all.get(at + 1).is_none_or(|it| it.0 > *index));
        assert_eq!(
            (command.index, &command.bytes[..], command.is_last),
            (*index, &bytes[..], is_last)
        );
    }
}

#[tokio::test]
async fn large_and_freeing_commands_go_alone_and_shared_ones_survive_a_replay_and_a_backup() {
    let (directory, directories, _) = cluster(1);
    let log = open(&directories[0]).await;
    wait_until_sharing(&log).await;
    let commands =
        [&b"a"[..], b"b", &[0; COMMAND_BYTES_MAX], b"c", b"d", b"delete", b"e"].map(Vec::from);
    assert_eq!(sizes(&propose_all(&log, &commands).await), [2, 1, 2, 1, 1]);
    let queued = [1, COMMAND_BYTES_MAX + 1, 1]
        .map(|bytes| log.try_propose(vec![0; bytes], Pace::Background).unwrap());
    for (proposal, failure) in queued.into_iter().zip([
        None,
        Some(ProposeFailure::NotAccepted(ProposeError::TooLarge)),
        None,
    ]) {
        assert_eq!(proposal.await.err(), failure);
    }
    // A single node computes each checkpoint a second time, from its log.
    log.checkpoint().await;
    until("a checkpoint", async || log.internals().store.archive.checkpoints().pop()).await;
    propose_all(&log, &numbers(3)).await;
    let all = list(&log).await;
    log.close().await;

    let file = directory.path().join("backup");
    backup_directory(
        &directories[0],
        List::<SHARING_LEVEL>::default(),
        std::fs::File::create(&file).unwrap(),
    )
    .unwrap();
    let restored = restore_cluster::<List<SHARING_LEVEL>>(
        &file,
        directory.path().join("new"),
        &[(1, &free_address())],
    )
    .unwrap();
    for directory in [&directories[0], &restored[0]] {
        let log = open(directory).await;
        assert_eq!(list(&log).await, all);
        assert_eq!(sizes(&propose_all(&log, &numbers(3)).await), [3]);
        drop(log.propose_all(vec![b"a".to_vec(), b"?".to_vec()], Pace::Now).await);
        let Stopped::Failed(error) = log.stopped().await else { panic!("the node goes on") };
        assert!(error.to_string().contains("command 2 of 2: a question"), "{error}");
    }
}

#[tokio::test]
async fn a_version_that_would_read_the_log_differently_is_refused() {
    async fn assert_refused<const FROM: u16>(directory: &Path, advice: &str) {
        let mut options = options(directory);
        options.level = SHARING_LEVEL + 1;
        let opened = ReplicatedLog::open(options, List::<FROM>::default()).await.map(drop);
        let saved = backup_directory(directory, List::<FROM>::default(), Vec::new()).map(drop);
        for error in [opened.unwrap_err(), saved.unwrap_err()] {
            assert!(error.to_string().contains(advice), "{error}");
        }
    }
    let (_directory, directories, _) = cluster(1);
    let directory = &directories[0];
    let old = ReplicatedLog::open(options(directory), List::<NEVER>::default()).await.unwrap();
    until("the level", async || (old.status().level == LEVEL_MIN).then_some(())).await;
    propose_all(&old, &numbers(2)).await;
    old.close().await;
    assert_refused::<0>(directory, "only above that level").await;
    assert_refused::<LEVEL_MIN>(directory, "only above that level").await;

    let log = open(directory).await;
    wait_until_sharing(&log).await;
    assert_eq!(sizes(&propose_all(&log, &numbers(3)).await), [3]);
    let all = list(&log).await;
    log.close().await;
    let advice = format!("must return `level >= {SHARING_LEVEL}`");
    assert_refused::<NEVER>(directory, &advice).await;
    assert_refused::<{ SHARING_LEVEL + 1 }>(directory, &advice).await;
    assert_refused::<0>(directory, &advice).await;

    // A damaged record is written again.
    let record = directory.join("SHARING_LEVEL");
    std::fs::write(&record, [0xff, 0]).unwrap();
    assert_eq!(list(&open(directory).await).await, all);
    assert_eq!(std::fs::read_to_string(record).unwrap(), format!("{SHARING_LEVEL}\n"));
}

#[tokio::test]
async fn a_proposer_that_is_dropped_or_forgotten_at_any_point_holds_up_no_other() {
    let (_directory, directories, _) = cluster(1);
    let log = open(&directories[0]).await;
    wait_until_sharing(&log).await;
    let mut forgotten = Vec::new();
    for (number, command) in numbers(200).into_iter().enumerate() {
        let (polls, is_kept) = (number / 2 % 5, number % 2 == 0);
        let mut proposer = Box::pin(log.propose(command, Pace::Now));
        for _ in 0..polls {
            if poll_fn(|context| Poll::Ready(proposer.as_mut().poll(context).is_ready())).await {
                break;
            }
            yield_now().await;
        }
        forgotten.extend(is_kept.then_some(proposer));
        let other =
            timeout(PATIENCE, log.propose(b"other".to_vec(), Pace::Now)).await.unwrap().unwrap();
        assert_eq!(log.read(Consistency::Stale).await.unwrap().0[other.outcome].1, b"other");
    }
    let applied = list(&log)
        .await
        .into_iter()
        .filter_map(|it| String::from_utf8(it.1).unwrap().parse::<usize>().ok());
    let applied = Vec::from_iter(applied);
    assert!(applied.is_sorted_by(|a, b| a < b) && applied.len() > 100, "{applied:?}");
}

#[test]
fn the_test_kit_shares_indexes_and_refuses_live_commands() {
    let check = |level, command| {
        testing::check_at_level(List::<SHARING_LEVEL>::default(), level, ["a", command, "b", "c"])
    };
    check(SHARING_LEVEL, "x").unwrap();
    check(LEVEL_MIN, "live").unwrap();
    assert!(check(SHARING_LEVEL, "live").unwrap_err().to_string().contains("`live` is not empty"));
}
