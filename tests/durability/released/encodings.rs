//! Every checkpoint and backup of every release encodes to its stored bytes after it is loaded, so none raises an alarm.

use std::{fs, path::Path, process::Command, sync::Arc};

use engine::{backup::contents::Contents, history::Start};
use replicated_log::{backup::StoppedLog, check::Encoding, start::Levels};
use tests::golden::Release;
use wal::{Overlay, RealIo};

use super::RELEASES;

/// Checks everything in a file, an archive or a directory. Counts the checkpoints and the backups.
fn check(path: &Path, counts: &mut (usize, usize)) {
    let extension = path.extension().unwrap_or_default();
    if path.join("ARCHIVE").exists() {
        let disk = Overlay::over(Arc::new(RealIo::read_only(path).unwrap())).unwrap();
        let log = StoppedLog::open(disk).unwrap();
        let archive = &log.store.archive;
        for id in archive.checkpoints() {
            let start = Start::from_checkpoint(archive, id, Levels::up_to(u16::MAX)).unwrap();
            assert_eq!(start.check_load(archive), Ok(Encoding::Same), "{id:?} in {path:?}");
            counts.0 += 1;
        }
    } else if path.is_dir() {
        fs::read_dir(path).unwrap().for_each(|entry| check(&entry.unwrap().path(), counts));
    } else if extension == "gz" {
        let dir = tempfile::tempdir().unwrap();
        let tar = Command::new("tar").arg("-xzf").arg(path).current_dir(&dir).status();
        assert!(tar.unwrap().success());
        check(dir.path(), counts);
    } else if extension == "backup" || extension == "point" {
        assert!(!Contents::of(path).unwrap().is_lossy, "{path:?}");
        counts.1 += 1;
    }
}

#[test]
fn released_checkpoints_and_backups_load_without_a_mismatch() {
    let releases = (1..).map(|number| Release(number).file("")).take_while(|dir| dir.exists());
    let releases = Vec::from_iter(releases);
    assert_eq!(releases.len(), RELEASES.len(), "every release has a row");
    for dir in releases {
        let mut counts = (0, 0);
        check(&dir, &mut counts);
        assert!(counts.0 > 0 && counts.1 > 0, "{counts:?} in {dir:?}");
    }
}
