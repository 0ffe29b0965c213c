//! Checks the system calls of scheduled backups, because killing a process cannot reveal a missing fsync.

use std::{collections::BTreeSet, fs, path::Path, process::Command};

use tests::{
    backups::{await_backups, incremental_schedule, schedule},
    cluster::{Cluster, eventually},
    operator_cli::send,
    prerequisites::require,
    strace,
    workload::set_up_channel,
};

use crate::PROGRAMS;

/// Replays a trace, and returns the first call after which a power cut could cost a backup.
fn first_unsafe_call<'a>(dir: &Path, trace: impl Iterator<Item = &'a str>) -> Option<&'a str> {
    let mut unsynced = BTreeSet::<&Path>::new();
    let is_backup =
        |path: &Path| path.extension().is_some_and(|it| it == "backup" || it == "point");
    let is_piece = |path: &Path| path.extension().is_some_and(|it| it == "piece");
    for line in trace {
        let call = line.split_whitespace().nth(1).unwrap_or_default();
        let paths = Vec::from_iter(
            line.split(['<', '>', '"']).map(Path::new).filter(|it| it.starts_with(dir)),
        );
        match paths[..] {
            [file] if call.starts_with("write(") => drop(unsynced.insert(file)),
            [path] if call.contains("sync(") => drop(unsynced.remove(path)),
            // A file gets its name after its contents are durable, and a restore point after its pieces' names.
            [from, to] if call.starts_with("rename") && (is_backup(to) || is_piece(to)) => {
                if unsynced.contains(from)
                    || (is_backup(to) && unsynced.iter().any(|it| it.is_dir()))
                {
                    return Some(line);
                }
                unsynced.insert(to.parent().unwrap());
            }
            // An old backup goes once the new one is durable, and a piece once its restore point cannot return.
            [path] if call.starts_with("unlink") && (is_backup(path) || is_piece(path)) => {
                if unsynced.contains(dir) {
                    return Some(line);
                }
                unsynced.extend(is_backup(path).then_some(dir));
            }
            _ => {}
        }
    }
    None
}

#[tokio::test(flavor = "multi_thread")]
async fn no_power_cut_can_cost_a_finished_backup() {
    require(strace::prerequisites());
    let kinds = [(schedule as fn(&Path) -> String, ".backup"), (incremental_schedule, ".piece")];
    for (settings, rotated) in kinds {
        let dir = tempfile::tempdir().unwrap();
        let dir = &dir.path().canonicalize().unwrap();
        let mut cluster = Cluster::start_with(PROGRAMS, 1, &settings(dir)).await;
        let (owner, file) = (set_up_channel(&cluster).await, cluster.dir().join("trace"));
        let mut tracer = Command::new("strace");
        tracer.args([
            "-f",
            "-qq",
            "-y",
            "-s",
            "0",
            "-e",
            "trace=write,fsync,fdatasync,/^rename,/^unlink",
            "-o",
        ]);
        let mut tracer =
            tracer.arg(&file).args(["-p", &cluster.pid(1).to_string()]).spawn().unwrap();
        let trace = || fs::read_to_string(&file).unwrap_or_default();
        eventually("files are written and rotated", async || {
            let sent = send(&owner, "soon deleted").await;
            await_backups(dir, 1, 2).await;
            owner.delete(sent.id).await.unwrap();
            trace()
                .lines()
                .filter(|it| it.contains("unlink") && it.contains(&format!("{rotated}\"")))
                .count()
                > 1
        })
        .await;
        cluster.kill(1);
        tracer.wait().unwrap();

        let trace = trace();
        assert_eq!(first_unsafe_call(dir, trace.lines()), None);
        let subdirs =
            fs::read_dir(dir).unwrap().map(|it| it.unwrap().path()).filter(|it| it.is_dir());
        let dirs = subdirs.chain([dir.clone()]).map(|it| format!("{}>", it.display()));
        for synced in dirs.chain([".tmp>".to_owned()]) {
            let without =
                trace.lines().filter(|it| !(it.contains("sync(") && it.contains(&synced)));
            assert!(
                first_unsafe_call(dir, without).is_some(),
                "the syncs of {synced} are not missed"
            );
        }
    }
}
