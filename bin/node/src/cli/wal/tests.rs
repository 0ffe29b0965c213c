//! Tests the text, JSON and exit code of each command on each kind of directory.

use std::{
    fs,
    path::PathBuf,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
};

use clap::Parser;
use serde_json::{Value, json};
use tempfile::TempDir;
use wal::{Archive, Entry, EntryKind, HardState, Identity, Io, Log, Op, Options, RealIo, Vote};

use super::{CommandOutput, execute};
use crate::cli::args::{Cli, Command};

const FIRST: &str = "seg-00000000000000000001.wal";
const IDENTITY: Identity = Identity { cluster: 7, node: 3, store: 0xfeed };

struct Data {
    dir: TempDir,
}

impl Data {
    /// A log of ten entries in two terms, closed cleanly or not.
    fn used(closed: bool) -> Self {
        let data = Self { dir: tempfile::tempdir().unwrap() };
        Log::create(&data.io(), IDENTITY, &small()).unwrap();
        let mut log = data.open();
        log.stage(1, Op::Bind { node: 3, store: 0xfeed });
        let vote = Vote { node: 3, store: 0xfeed };
        log.stage(2, Op::HardState(HardState { term: 2, voted_for: Some(vote) }));
        for index in 1..=10 {
            let kind = if index == 4 { EntryKind::Config } else { EntryKind::Command };
            let entry = Entry::new(index, 1 + index / 6, kind, vec![7; 1_000].into());
            log.stage(index + 2, Op::Append(vec![entry]));
            log.write().unwrap();
            log.sync().unwrap();
        }
        if closed {
            log.close().unwrap();
        }
        data
    }

    fn io(&self) -> Arc<dyn Io> {
        Arc::new(RealIo::new(self.dir.path()).unwrap())
    }

    fn open(&self) -> Log {
        Log::open(self.io(), small()).unwrap().0
    }

    fn file(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    fn change(&self, name: &str, change: impl FnOnce(&mut Vec<u8>)) {
        let mut bytes = fs::read(self.file(name)).unwrap();
        change(&mut bytes);
        fs::write(self.file(name), bytes).unwrap();
    }

    /// Returns a command's output, with the path replaced by `DIR`, and its exit code.
    fn run_command(&self, command: &str) -> (String, u8) {
        let (text, code) = run_command(&format!("{command} {}", self.dir.path().display()));
        (text.replace(self.dir.path().to_str().unwrap(), "DIR"), code)
    }

    fn json(&self, command: &str) -> (Value, u8) {
        let (text, code) = self.run_command(&format!("{command} --json"));
        assert_eq!(text.matches('\n').count(), 1, "one object, one line: {text}");
        (serde_json::from_str(&text).unwrap(), code)
    }
}

fn small() -> Options {
    Options {
        segment_bytes: 1 << 20,
        small_segment_bytes: 1 << 20,
        spare_segments: 0,
        ..Options::default()
    }
}

fn run_command(command: &str) -> (String, u8) {
    let words = format!("node wal {command}");
    let Some(Command::Wal(command)) = Cli::parse_from(words.split(' ')).command else {
        panic!("{words} is no such command");
    };
    match execute(&command) {
        Ok(CommandOutput { text, outcome }) => {
            (text, outcome.map_or_else(|e| e.exit_code(), |()| 0))
        }
        Err(error) => (error.to_string(), error.exit_code()),
    }
}

#[test]
fn inspect_describes_an_intact_log() {
    let data = Data::used(true);
    let (text, code) = data.run_command("inspect");
    assert_eq!(code, 0);
    let store = format!("{:032x}", 0xfeed);
    for line in [
        "DIR",
        "  state     intact, clean shutdown",
        &format!("  owner     node 3, cluster {:032x}, disk {store}", 7),
        "  opened    once",
        "  entries   1 to 10, the last of term 2",
        &format!("  term      term 2, voted for node 3, disk {store}"),
        "  terms     1 from 1, 2 from 6",
        &format!("  disks     3 = {store}"),
        "  configs   4",
        "The log can be opened. To check every byte: node wal verify DIR",
    ] {
        assert!(text.lines().any(|there| there == line), "no {line:?} in\n{text}");
    }
    let row = text.lines().find(|line| line.contains(FIRST)).unwrap();
    let cells: Vec<_> = row.split_whitespace().collect();
    assert_eq!(cells[..2], [FIRST, "active"]);
    assert!(row.contains("1 - 10") && row.ends_with("1 MB  -"), "{row}");
}

#[test]
fn the_json_has_every_key_that_the_help_names() {
    let data = Data::used(false);
    let (found, code) = data.json("inspect");
    assert_eq!(code, 0);
    assert_eq!((&found["verdict"], &found["end"]), (&json!("whole"), &json!("clean")));
    assert_eq!(found["contents"]["last_index"], 10);
    assert_eq!(found["contents"]["terms"][1], json!({"term": 2, "first_index": 6}));
    assert_eq!(found["contents"]["configs"], json!([4]));
    assert_eq!(found["identity"]["node"], 3);
    assert_eq!(found["voted"]["voted_for"]["store"], format!("{:032x}", 0xfeed));
    assert_eq!(found["segments"][0]["state"], "active");
    let (repaired, _) = data.json("repair --dry-run");
    let help = |command| {
        let words = ["node", "wal", command, "--help"];
        Cli::try_parse_from(words).unwrap_err().to_string()
    };
    let help = help("inspect") + &help("repair");
    let mut keys = Vec::new();
    keys_of(&found, &mut keys);
    keys_of(&repaired, &mut keys);
    assert!(keys.len() > 40, "{keys:?}");
    for key in keys {
        assert!(help.contains(&key), "the help does not mention {key}");
    }
}

fn keys_of(value: &Value, keys: &mut Vec<String>) {
    if let Some(object) = value.as_object() {
        for (key, value) in object {
            keys.push(key.clone());
            keys_of(value, keys);
        }
    }
    for value in value.as_array().into_iter().flatten() {
        keys_of(value, keys);
    }
}

#[test]
fn corruption_is_reported_with_file_offset_and_advice() {
    let data = Data::used(false);
    data.change(FIRST, |bytes| bytes[4096 + 512 + 300] ^= 1);
    let (text, code) = data.run_command("inspect");
    assert_eq!(code, 4);
    for part in [
        "  state     DAMAGED\n",
        "\nfaults\n  seg-00000000000000000001.wal, byte 4608: ",
        "Keep a copy of DIR",
        "If it does not start, follow its last error",
        "node restore FILE",
    ] {
        assert!(text.contains(part), "no {part:?} in\n{text}");
    }
    let (found, code) = data.json("inspect");
    assert_eq!((code, &found["verdict"]), (4, &json!("damaged")));
    assert_eq!(
        (&found["faults"][0]["file"], &found["faults"][0]["byte"]),
        (&json!(FIRST), &json!(4608))
    );
}

/// The second batch of data holds the second entry alone.
#[test]
fn lost_entries_are_named_and_the_rest_is_counted() {
    let data = Data::used(false);
    let second = data.json("inspect").0["segments"][0]["used_bytes"].as_u64().unwrap();
    let second = usize::try_from(second).unwrap() - 9 * 1536;
    data.change(FIRST, |bytes| bytes[second + 300] ^= 1);
    let (found, code) = data.json("verify");
    assert_eq!((code, &found["verdict"]), (4, &json!("damaged")));
    assert_eq!(found["faults"][0]["byte"], second);
    let lost = json!({
        "first_index": 2, "last_index": 2, "lowest_term": 1, "highest_term": 1, "kind": "corrupt"
    });
    assert_eq!(found["lost"], json!([lost]));
    assert_eq!(found["contents"]["last_index"], 10);
    let (text, _) = data.run_command("verify");
    assert!(text.contains("\nlost entries\n  2 (term 1, acknowledged)\n"), "{text}");
    assert!(text.contains("If it does not start, follow its last error"), "{text}");
    let before = fs::read(data.file(FIRST)).unwrap();
    assert_eq!(data.run_command("repair").1, 4);
    assert!(fs::read(data.file(FIRST)).unwrap() == before, "the corrupt file is unchanged");
}

/// The corrupt region stays on disk, but the log no longer needs it.
#[test]
fn repaired_entries_no_longer_count_as_damage() {
    let data = Data::used(false);
    let used = data.json("inspect").0["segments"][0]["used_bytes"].as_u64().unwrap();
    let second = usize::try_from(used).unwrap() - 9 * 1536;
    data.change(FIRST, |bytes| bytes[second + 300] ^= 1);
    assert_eq!(data.run_command("verify").1, 4);
    let mut log = data.open();
    let lost = Entry::new(2, 1, EntryKind::Command, vec![7; 1_000].into());
    log.stage(1, Op::Repair(lost));
    log.write().unwrap();
    log.sync().unwrap();
    log.close().unwrap();
    for command in ["verify", "inspect"] {
        let (found, code) = data.json(command);
        assert_eq!((code, &found["verdict"]), (0, &json!("whole")), "{found}");
        assert_eq!(found["faults"][0]["byte"], second, "the region is still reported");
        assert!(data.run_command(command).0.contains("Nothing is lost, and the node starts."));
    }
}

#[test]
fn invalid_paths_are_rejected_with_a_hint() {
    let data = Data::used(true);
    let empty = Data { dir: tempfile::tempdir().unwrap() };
    let (text, code) = empty.run_command("inspect");
    assert!(code == 2 && text.starts_with("there is no log in DIR: pass a node's data "), "{text}");
    assert_eq!(fs::read_dir(empty.dir.path()).unwrap().count(), 0, "it stays empty");
    assert_eq!(run_command("inspect /nowhere"), ("there is no directory /nowhere".to_owned(), 2));
    let (text, code) = run_command(&format!("inspect {}", data.file("MANIFEST").display()));
    assert!(code == 2 && text.contains("MANIFEST is not a directory: pass"), "{text}");
}

#[test]
fn a_log_in_a_newer_format_is_rejected() {
    let data = Data::used(true);
    data.change(FIRST, |bytes| {
        bytes[8] = 9;
        let crc = crc32fast::hash(&bytes[..124]).to_le_bytes();
        bytes[124..128].copy_from_slice(&crc);
    });
    let (text, code) = data.run_command("inspect");
    assert_eq!(code, 2, "{text}");
    assert!(text.contains("has format 9") && text.contains("use a newer version"), "{text}");
}

#[test]
fn verify_reports_bytes_read_and_finds_what_inspect_finds() {
    let data = Data::used(true);
    let (text, code) = data.run_command("verify");
    assert_eq!(code, 0, "{text}");
    assert!(text.starts_with("DIR\n  state     intact, clean shutdown\n"), "{text}");
    assert!(text.contains("KB in 1 segment, "), "{text}");
    assert_eq!(data.json("verify").0["verdict"], "whole");
    data.change(FIRST, |bytes| bytes[4096 + 512 + 300] ^= 1);
    let (text, code) = data.run_command("verify");
    assert!(code == 4 && text.contains("  state     DAMAGED\n"), "{text}");
    assert_eq!(data.json("verify").1, 4);
}

#[test]
fn verify_and_repair_also_read_the_archive() {
    let data = Data::used(true);
    assert!(data.run_command("verify").0.contains("\n  archive   nothing\n"));
    let archive = Archive::open(data.io(), IDENTITY, &small()).unwrap();
    let mut checkpoint = archive.begin_checkpoint(5, 1).unwrap();
    checkpoint.write(&[7; 100_000]).unwrap();
    checkpoint.finish().unwrap();
    drop(archive);
    let (text, code) = data.run_command("verify");
    assert_eq!(code, 0, "{text}");
    assert!(text.contains("\n  archive   history up to 0, checkpoints at 5; 97.6 KB\n"), "{text}");

    let file = "checkpoint-00000000000000000001.wal";
    data.change(file, |bytes| bytes[50_000] ^= 1);
    assert_eq!(data.run_command("inspect").1, 0, "it reads no more than the next start does");
    let (text, code) = data.run_command("verify");
    assert_eq!(code, 4);
    for part in ["DAMAGED archive; the log is intact", file, "node restore FILE"] {
        assert!(text.contains(part), "no {part:?} in\n{text}");
    }
    let (found, _) = data.json("verify");
    assert_eq!((&found["verdict"], &found["faults"]), (&json!("damaged"), &json!([])));
    assert_eq!(found["archive"]["faults"][0]["file"], file);
    for command in ["repair --dry-run", "repair"] {
        let (text, code) = data.run_command(command);
        assert!(code == 4 && text.contains("cannot repair") && text.contains(file), "{text}");
    }
}

/// A log whose last batch was being written at a power failure: one of its sectors is missing.
fn torn() -> Data {
    let data = Data::used(false);
    let used = data.json("inspect").0["segments"][0]["used_bytes"].as_u64().unwrap();
    let end = usize::try_from(used).unwrap();
    data.change(FIRST, |bytes| bytes[end - 1024..end - 512].fill(0));
    data
}

#[test]
fn a_torn_tail_is_not_damage_and_repair_truncates_it() {
    let data = torn();
    let (found, code) = data.json("inspect");
    assert_eq!((code, &found["end"], &found["verdict"]), (0, &json!("torn"), &json!("whole")));
    let torn_bytes = found["torn_bytes"].as_u64().unwrap();
    assert_eq!(found["contents"]["last_index"], 9);
    let (text, _) = data.run_command("inspect");
    assert!(text.contains("never acknowledged and will be truncated at the next start"), "{text}");

    let before = fs::read(data.file(FIRST)).unwrap();
    let (text, code) = data.run_command("repair --dry-run");
    assert_eq!(code, 0);
    assert!(text.contains("KB of unacknowledged data would be truncated (bytes "), "{text}");
    assert!(text.ends_with("\nThe log would then be intact.\n"), "{text}");
    assert!(fs::read(data.file(FIRST)).unwrap() == before, "a dry run changes nothing");

    let (done, code) = data.json("repair");
    assert_eq!((code, &done["dry_run"], &done["end"]), (0, &json!(false), &json!("clean")));
    let [change] = &done["changes"].as_array().unwrap()[..] else { panic!("{done}") };
    assert_eq!((&change["file"], &change["action"]), (&json!(FIRST), &json!("cut")));
    let byte = |key: &str| change[key].as_u64().unwrap();
    assert_eq!(byte("last_byte") + 1 - byte("first_byte"), torn_bytes);
    let (text, code) = data.run_command("repair");
    assert_eq!((&*text, code), ("DIR\n  intact: nothing to repair\n", 0));
}

/// F17: one bad slot is reported but is not damage, and repair rewrites it.
#[test]
fn a_bad_slot_is_reported_and_repaired() {
    for (name, size, sound) in [
        ("MANIFEST", 64 * 1024, "  MANIFEST  write 2 in both slots"),
        ("VOTE", 4096, "write 3 in both slots; term 2"),
    ] {
        let data = Data::used(true);
        let (text, _) = data.run_command("inspect");
        assert!(text.contains(sound), "{text}");
        data.change(name, |bytes| bytes[size + 40] ^= 1);
        let (text, code) = data.run_command("inspect");
        assert_eq!(code, 0, "{text}");
        assert!(text.contains(" / unreadable: nothing is lost, the next start"), "{text}");
        let (text, code) = data.run_command("repair");
        assert_eq!(code, 0, "{text}");
        assert!(
            text.ends_with(&format!(
                "  {name}: a bad slot was rewritten\n\nThe log is now intact.\n"
            )),
            "{text}"
        );
        let (text, code) = data.run_command("repair");
        assert_eq!((&*text, code), ("DIR\n  intact: nothing to repair\n", 0));
    }
}

/// F17, F23: after a clean shutdown, a lost file is reported and repair recreates it.
#[test]
fn a_lost_manifest_or_vote_file_is_reported_and_recreated() {
    for name in ["MANIFEST", "VOTE"] {
        let data = Data::used(true);
        let whole = data.json("inspect").0;
        fs::remove_file(data.file(name)).unwrap();
        let (text, code) = data.run_command("inspect");
        assert_eq!(code, 4, "{text}");
        for part in [
            "DAMAGED, but no live data is affected: the node can start",
            &format!("\n  {name}, byte 0: the file is "),
            "Nothing is lost, and the node starts.",
        ] {
            assert!(text.contains(part), "no {part:?} in\n{text}");
        }
        let found = data.json("inspect").0;
        for key in ["identity", "contents", "segments"] {
            assert_eq!(found[key], whole[key], "{key} without {name}");
        }
        let (text, code) = data.run_command("repair");
        assert!(text.contains(&format!("  {name}: was recreated\n")), "{text}");
        assert_eq!(code, 0, "{text}");
        assert_eq!(data.run_command("inspect").1, 0);
    }
}

#[test]
fn repair_never_modifies_possibly_acknowledged_data() {
    let data = Data::used(false);
    data.change(FIRST, |bytes| bytes[4096 + 512 + 300] ^= 1);
    let before = fs::read(data.file(FIRST)).unwrap();
    for command in ["repair --dry-run", "repair"] {
        let (text, code) = data.run_command(command);
        assert_eq!(code, 4, "{text}");
        assert!(text.contains("\nfaults\n") && text.contains("Keep a copy"), "{text}");
        assert!(fs::read(data.file(FIRST)).unwrap() == before, "the corrupt file is unchanged");
    }
}

#[test]
fn verify_and_repair_reject_locked_empty_and_missing_directories() {
    let data = Data::used(true);
    let log = data.open();
    let in_use = "DIR is in use by another process: stop that one first".to_owned();
    for command in ["verify", "repair", "repair --dry-run"] {
        assert_eq!(data.run_command(command), (in_use.clone(), 2), "{command} of a log in use");
    }
    drop(log);
    for command in ["verify", "repair"] {
        let empty = Data { dir: tempfile::tempdir().unwrap() };
        assert_eq!(empty.run_command(command).1, 2, "{command} of an empty directory");
        assert_eq!(fs::read_dir(empty.dir.path()).unwrap().count(), 0);
        assert_eq!(run_command(&format!("{command} /nowhere")).1, 2);
    }
}

/// An inspection sees all earlier acknowledged writes and does not report concurrent ones as corruption.
#[test]
fn inspect_works_during_concurrent_writes() {
    let data = Data::used(true);
    let mut log = data.open();
    let is_over = AtomicBool::new(false);
    let written = AtomicU64::new(10);
    std::thread::scope(|scope| {
        scope.spawn(|| {
            for index in 11.. {
                let entry = Entry::new(index, 2, EntryKind::Command, vec![7; 3_000].into());
                log.stage(index + 2, Op::Append(vec![entry]));
                log.write().unwrap();
                log.sync().unwrap();
                written.store(index, Ordering::SeqCst);
                log.upkeep().unwrap();
                if is_over.load(Ordering::SeqCst) {
                    return;
                }
            }
        });
        for _ in 0..30 {
            let before = written.load(Ordering::SeqCst);
            let (found, code) = data.json("inspect");
            let last = found["contents"]["last_index"].as_u64();
            if code != 0 || last.is_none_or(|last| last < before) {
                is_over.store(true, Ordering::SeqCst);
            }
            assert_eq!((code, &found["verdict"]), (0, &json!("whole")), "{found}");
            assert!(last.unwrap() >= before, "{last:?} of {before}");
        }
        is_over.store(true, Ordering::SeqCst);
    });
    assert!(written.into_inner() > 10, "it was written to meanwhile");
    let (text, code) = data.run_command("inspect");
    assert!(code == 0 && text.contains("This is normal for a running node"), "{text}");
}
