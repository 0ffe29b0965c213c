//! A panic in `apply` stops the nodes, and a recovery leaves out just that command.

use std::{
    assert_matches,
    fs::File,
    io,
    path::{Path, PathBuf},
};

use replicated_log::{
    Applied, CheckpointError, Chunks, CommandId, Consistency, Error, ErrorKind, LogError, Pace,
    ProposeFailure, ReadError, ReplicatedLog, Sink, StateMachine, Stopped, Unsupported,
    backup_directory, backup_directory_without, restore_cluster,
};
use tokio::time::timeout;

use super::{
    PATIENCE, free_address,
    interface::{cluster, options, until},
    versions::{commit, compact, open},
};

/// Joins its commands. One that begins with `!` panics after it has changed the state.
#[derive(Clone, Debug, Default)]
struct Text(Vec<u8>);

type Log = ReplicatedLog<Text>;

impl StateMachine for Text {
    type Outcome = ();
    type Event = ();

    fn apply(&mut self, _: u64, _: u64, command: &[u8]) -> Result<Applied<Self>, Unsupported> {
        self.0.extend(command);
        assert!(!command.starts_with(b"!"), "a bug");
        Ok(Applied::new(()))
    }

    fn write_checkpoint(&self, out: &mut Sink<'_>) -> Result<(), LogError> {
        out.write(&self.0)
    }

    fn read_checkpoint(chunks: Chunks<'_>, _: u16) -> Result<Self, CheckpointError> {
        Ok(Self(chunks.concat()?))
    }

    fn is_canonical(&self, _: u16) -> bool {
        true
    }

    fn difference(&self, loaded: &Self) -> Option<String> {
        (self.0 != loaded.0).then(|| "the text".to_owned())
    }

    fn shares_entries(_: u16) -> bool {
        true
    }

    fn describe(command: &[u8]) -> String {
        assert!(command != b"!!", "the same bug");
        format!("the command {}", command.escape_ascii())
    }
}

async fn failure(log: &Log) -> Error {
    let stopped = timeout(PATIENCE, log.stopped()).await.unwrap();
    let Stopped::Failed(error) = stopped else { panic!("{stopped:?}") };
    error
}

fn backup(directory: &Path, skipped: &[CommandId]) -> Result<(), Error> {
    backup_directory_without(directory, Text::default(), skipped, io::sink()).map(drop)
}

/// Returns the state of a cluster that is restored without these commands.
async fn recovered(root: &Path, directory: &Path, skipped: &[CommandId]) -> Vec<u8> {
    let [file, target]: [PathBuf; 2] = ["backup", "restored"].map(|name| root.join(name));
    backup_directory_without(directory, Text::default(), skipped, File::create(&file).unwrap())
        .unwrap();
    let restored = restore_cluster::<Text>(&file, target, &[(1, &free_address())]).unwrap();
    let log: Log = open(&restored[0]).await;
    let text = log.read(Consistency::AtLeast(commit(&log, b"").await)).await.unwrap().0.clone();
    log.close().await;
    text
}

#[tokio::test(flavor = "multi_thread")]
async fn a_panic_stops_the_node_at_every_start_and_no_reader_sees_its_state() {
    for (is_inline, command) in [(true, "!"), (false, "!"), (true, "!!")] {
        let (root, nodes, _) = cluster(1);
        let mut options = options(&nodes[0]);
        options.apply_inline = is_inline;
        let log = Log::open(options.clone(), Text::default()).await.unwrap();
        log.propose_within(b"a".into(), Pace::Now, PATIENCE).await.unwrap();
        let reader = log.clone();
        let reader = tokio::spawn(async move {
            while let Ok(text) = reader.read(Consistency::Stale).await.map(|it| it.0.clone()) {
                assert_eq!(text, b"a");
                tokio::task::yield_now().await;
            }
        });
        let proposed = log.propose_within(command.into(), Pace::Now, PATIENCE).await;
        assert_eq!(proposed.unwrap_err(), ProposeFailure::Unknown);
        assert_matches!(log.read(Consistency::Stale).await, Err(ReadError::Stopped));
        let error = failure(&log).await;
        reader.await.unwrap();
        let id = error.command().unwrap();
        assert_eq!((error.kind(), id.position), (ErrorKind::StateMachine, 0));

        let again = match Log::open(options, Text::default()).await {
            Ok(log) => failure(&log).await,
            Err(error) => error,
        };
        assert_eq!(again.to_string(), error.to_string());
        assert_eq!(recovered(root.path(), &nodes[0], &[id]).await, b"a");
    }
}

#[tokio::test]
async fn a_recovery_keeps_the_other_commands_of_a_shared_entry() {
    let (root, nodes, _) = cluster(2);
    let logs: [Log; 2] = [open(&nodes[0]).await, open(&nodes[1]).await];
    let leader = until("a leader", async || logs.iter().find(|log| log.status().leads)).await;
    let directory = &nodes[usize::from(!logs[0].status().leads)];
    let purged = CommandId { index: commit(leader, b"").await, position: 0 };
    compact(&[leader]).await;
    let commands = ["a", "!x", "b", "!y", "c"].map(Vec::from).into();
    leader.propose_all(commands, Pace::Now).await.unwrap();
    let error = failure(leader).await;
    for log in &logs {
        log.close().await;
    }
    let (first, text) = (error.command().unwrap(), error.to_string());
    let CommandId { index, position: 1 } = first else { panic!("{text}") };
    for part in [
        &*format!("log entry {index} (the command !x)"),
        &format!("the id {index}:1 "),
        "`backup_directory_without`",
    ] {
        assert!(text.contains(part), "{text}");
    }
    assert_eq!(format!("{index}:1").parse(), Ok(first));

    let error = backup_directory(directory, Text::default(), io::sink()).unwrap_err();
    assert_eq!(error.command(), Some(first));
    let second = backup(directory, &[first]).unwrap_err().command().unwrap();
    assert_eq!(second, CommandId { index, position: 3 });
    for wrong in
        [purged, CommandId { index, position: 5 }, CommandId { index: u64::MAX, position: 0 }]
    {
        let error = backup(directory, &[first, second, wrong]).unwrap_err();
        assert!(
            error.kind() == ErrorKind::Invalid && error.to_string().contains(&wrong.to_string()),
            "{error}"
        );
    }
    assert_eq!(recovered(root.path(), directory, &[second, first]).await, b"abc");
}

#[tokio::test]
async fn an_entry_that_is_no_command_is_not_skipped() {
    let (_root, nodes, _) = cluster(1);
    let log: Log = open(&nodes[0]).await;
    commit(&log, b"a").await;
    log.close().await;
    let error = backup(&nodes[0], &[CommandId { index: 1, position: 0 }]).unwrap_err();
    assert_eq!((error.kind(), error.command()), (ErrorKind::Invalid, None), "{error}");
}

#[test]
fn a_command_id_has_exactly_two_numbers() {
    for text in ["", "7", "7:", ":0", "7:0:0", "7.0", "-7:0", "7:x", "18446744073709551616:0"] {
        text.parse::<CommandId>().unwrap_err();
    }
}
