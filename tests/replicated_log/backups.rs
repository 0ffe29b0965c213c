//! Backups, restores, and recovery from one directory.

use std::{
    assert_matches,
    collections::BTreeMap,
    fs::{self, File},
    path::{Path, PathBuf},
};

use replicated_log::{
    Applied, Change, CheckpointError, Chunks, Consistency, ErrorKind, LogError, Marker, Pace,
    ReplicatedLog, Sink, StateMachine, Stopped, Unsupported, backup_directory, create_node, member,
    restore_cluster,
};
use tokio::time::timeout;

use super::{
    PATIENCE, free_address,
    interface::{Kept, Log, cluster, commit, compact, open, options, until},
};

fn files(directory: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let paths = fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path());
    paths.map(|path| (path.clone(), fs::read(path).unwrap())).collect()
}

fn damage(directory: &Path, text: &[u8]) {
    for (path, mut bytes) in files(directory) {
        if let Some(offset) = bytes.windows(text.len()).position(|it| it == text) {
            bytes[offset] ^= 1;
            fs::write(path, bytes).unwrap();
        }
    }
}

async fn restore(backup: &Path) -> Log {
    open(
        &restore_cluster::<Kept>(backup, backup.with_extension("new"), &[(7, &free_address())])
            .unwrap()[0],
    )
    .await
}

async fn live_commands(log: &Log) -> Vec<String> {
    let indexes = log.read(Consistency::Stale).await.unwrap().0.clone();
    log.entries(indexes)
        .await
        .unwrap()
        .iter()
        .map(|it| it.bytes.escape_ascii().to_string())
        .collect()
}

#[tokio::test]
async fn a_restore_has_the_live_commands_and_refuses_every_damaged_backup() {
    let (directory, directories, _) = cluster(1);
    let (log, backup) = (open(&directories[0]).await, directory.path().join("backup"));
    commit(&log, b"+secret").await;
    commit(&log, b"+in the history").await;
    compact(&[&log]).await;
    let last = commit(&log, b"+in the log").await;
    let info = log
        .backup_with(File::create(&backup).unwrap(), |kept| Kept(kept.0[1..].to_vec()))
        .await
        .unwrap();
    let bytes = fs::read(&backup).unwrap();
    assert!(info.is_current && info.index >= last && info.bytes == bytes.len() as u64, "{info:?}");
    assert!(!bytes.escape_ascii().to_string().contains("secret"));
    assert_eq!(log.backup(std::io::Cursor::new([0; 9])).await.unwrap_err().kind(), ErrorKind::Io);
    assert_eq!(
        backup_directory(&directories[0], Kept::default(), Vec::new()).unwrap_err().kind(),
        ErrorKind::InUse
    );

    let restored = restore(&backup).await;
    assert_eq!(live_commands(&restored).await, ["+in the history", "+in the log"]);
    assert!(commit(&restored, b"-").await > info.index);
    let (target, address) = (directory.path().join("refused"), free_address());
    for offset in (0..bytes.len()).step_by(5) {
        let mut flipped = bytes.clone();
        flipped[offset] ^= 1;
        for damaged in [&flipped, &bytes[..offset]] {
            fs::write(&backup, damaged).unwrap();
            restore_cluster::<Kept>(&backup, &target, &[(1, &address)]).unwrap_err();
            assert!(!target.exists());
        }
    }
}

#[tokio::test]
async fn recovery_reports_what_a_damaged_directory_lacks_and_leaves_it_unchanged() {
    let (directory, directories, _) = cluster(1);
    let (log, backup) = (open(&directories[0]).await, directory.path().join("backup"));
    let old = commit(&log, b"+old and rotten").await;
    compact(&[&log]).await;
    commit(&log, b"+readable").await;
    let new = commit(&log, b"+new and rotten").await;
    commit(&log, b"+after the damage").await;
    log.close().await;
    damage(&directories[0], b"old and rotten");
    damage(&directories[0], b"new and rotten");
    fs::write(directories[0].join("identity.toml"), "rotten").unwrap();
    let before = files(&directories[0]);
    let info =
        backup_directory(&directories[0], Kept::default(), File::create(&backup).unwrap()).unwrap();
    assert_eq!(
        (info.index, info.damaged_from, &info.lost[..], info.is_current),
        (new - 1, Some(new), &[old][..], false)
    );
    assert!(files(&directories[0]) == before);
    assert_eq!(live_commands(&restore(&backup).await).await, ["+readable"]);
}

#[tokio::test]
async fn a_damaged_node_opens_and_takes_a_backup_without_a_quorum() {
    let (_directory, directories, _) = cluster(2);
    let [one, two] = [open(&directories[0]).await, open(&directories[1]).await];
    let readable = commit(&one, b"+readable").await;
    commit(&one, b"+rotten").await;
    commit(&one, b"-").await;
    one.close().await;
    two.close().await;
    damage(&directories[0], b"+rotten");
    let info = open(&directories[0]).await.backup(Vec::new()).await.unwrap();
    assert!(!info.is_current && info.index >= readable, "{info:?}");
}

/// A state whose checkpoint depends on the feature level.
#[derive(Clone, Debug)]
struct Level(u16);

impl StateMachine for Level {
    type Outcome = ();
    type Event = ();

    fn apply(&mut self, _: u64, _: u64, _: &[u8]) -> Result<Applied<Self>, Unsupported> {
        Ok(Applied::new(()))
    }

    fn pass(&mut self, _: u64, marker: Marker) {
        if let Marker::Level(level) = marker {
            assert!(std::mem::replace(&mut self.0, level) <= level, "the level falls");
        }
    }

    fn write_checkpoint(&self, out: &mut Sink<'_>) -> Result<(), LogError> {
        out.write(&self.0.to_le_bytes())
    }

    fn read_checkpoint(chunks: Chunks<'_>, level: u16) -> Result<Self, CheckpointError> {
        (chunks.concat()? == level.to_le_bytes())
            .then_some(Self(level))
            .ok_or_else(|| CheckpointError::malformed(level))
    }

    fn is_canonical(&self, _: u16) -> bool {
        false
    }

    fn difference(&self, loaded: &Self) -> Option<String> {
        (self.0 != loaded.0).then(|| "the level".to_owned())
    }
}

#[tokio::test]
async fn a_restored_cluster_and_its_new_members_keep_the_feature_level() {
    let (directory, directories, nodes) = cluster(1);
    let [backup, new] = ["backup", "new"].map(|name| directory.path().join(name));
    let open = async |directory: &Path, level| {
        let mut options = options(directory);
        options.level = level;
        ReplicatedLog::open(options, Level(0)).await
    };
    let log = open(&directories[0], 20).await.unwrap();
    until("the level", async || {
        (log.read(Consistency::Stale).await.unwrap().0 == 20).then_some(())
    })
    .await;
    assert_eq!(log.backup(File::create(&backup).unwrap()).await.unwrap().level, 20);
    log.close().await;

    let founder = restore_cluster::<Level>(&backup, &new, &[(1, &nodes[0].1)]).unwrap().remove(0);
    assert_eq!(open(&founder, 19).await.unwrap_err().kind(), ErrorKind::TooOld);
    let (one, address) = (open(&founder, 20).await.unwrap(), free_address());
    assert_eq!(one.status().level, 20);
    let joiner = create_node(&new, 2, &address).unwrap();
    let two = open(&joiner, 20).await.unwrap();
    one.change(Change::Add(member(2, &address)), PATIENCE).await.unwrap();
    assert_matches!(timeout(PATIENCE, two.stopped()).await.unwrap(), Stopped::Transferred);
    let two = open(&joiner, 20).await.unwrap();
    until("a commit", async || two.propose(Vec::new(), Pace::Now).await.ok()).await;
}
