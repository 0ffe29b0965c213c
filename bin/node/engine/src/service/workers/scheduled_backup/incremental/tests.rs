//! Tests of restore points on a real log and directory: their cost, erasure, interruptions and damage.

use std::{assert_matches, cell::Cell, collections::BTreeSet, path::PathBuf, time::Duration};

use chat::{AccountId, Action, Body, Command, MessageId, RequestId, SessionId, State, Target};
use tempfile::TempDir;
use wal::{Entry, EntryKind, Log, Op};

use super::{
    super::{
        directory::file_names,
        former,
        packing::{MERGED_PIECES, full_bytes},
        pieces::Turn,
    },
    *,
};
use crate::{
    backup::{Head, contents::Contents},
    fold::{BodySelection, fold_into},
    history::History,
    service::operations::backup::Entries,
    test_log,
};

const HOUR: Duration = Duration::from_hours(1);
const NOW_US: u64 = 1_800_000_000_000_000;

/// A node's chat state and log.
struct Team {
    state: State,
    log: Log,
    store: Store,
    _dir: TempDir,
}

impl Team {
    fn new() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let log = test_log::create(dir.path(), test_log::options());
        let store = test_log::store(dir.path(), &log);
        let mut team = Self { state: State::new(chat::Genesis::default()), log, store, _dir: dir };
        team.state.pass_level(1, chat::limits::NEWEST_LEVEL);
        team.log.stage(1, Op::Append(vec![Entry::new(1, 1, EntryKind::NoOp, Bytes::new())]));
        team.commit(Body::Register(chat::Register {
            name: "ann".to_owned(),
            password_hash: "$argon2id$".to_owned(),
            invite: None,
            token_hash: [1; 32],
        }));
        team.act(Action::CreateChannel {
            name: "general".into(),
            private: false,
            topic: "".into(),
        });
        team
    }

    fn commit(&mut self, body: Body) -> u64 {
        let index = self.state.applied() + 1;
        let command = Command::new(RequestId::new(NOW_US / 1_000, index.into()), body).encode();
        let payload = [&(NOW_US + index).to_le_bytes()[..], &command].concat();
        let entry = Entry::new(index, 1, EntryKind::Command, payload.into());
        fold_into(&mut self.state, std::slice::from_ref(&entry)).unwrap();
        self.log.stage(index, Op::Append(vec![entry]));
        self.log.write().unwrap();
        index
    }

    fn act(&mut self, action: Action) -> u64 {
        self.commit(Body::Act { account: AccountId(2), session: SessionId(2), action })
    }

    fn send(&mut self, text: String) -> u64 {
        let to = Target::Channel("general".to_owned());
        self.act(Action::Send { to, text, reply_to: None, after_request: None })
    }

    /// Sends messages of 2 kB, and returns their ids.
    fn send_many(&mut self, count: usize) -> Vec<u64> {
        (0..count).map(|_| self.send("x".repeat(2_000))).collect()
    }

    fn delete(&mut self, message: u64) {
        self.act(Action::Delete { message: MessageId(message) });
    }

    fn live_entries(&self) -> Vec<Entry> {
        let live: BTreeSet<u64> = self.state.live().collect();
        self.store.pick(&Vec::from_iter(live)).unwrap()
    }

    fn try_back_up(
        &mut self,
        directory: &Directory,
        is_cancelled: &dyn Fn() -> bool,
    ) -> Result<Written, ScheduledError> {
        self.log.sync().unwrap();
        let turn = Turn { sequence: directory.next_sequence()?, every: HOUR };
        let inventory = Inventory::take(directory, Some(turn), is_cancelled)?;
        let fold = test_log::fold_at(self.state.clone());
        let (state, bodies) = fold.bodies_after(&self.store, 0, BodySelection::All).unwrap();
        let (index, entries) = (state.applied(), bodies.remaining());
        let head = Head { index, term: 1, time_us: NOW_US, entries, cluster_name: "team".into() };
        let reusable = reusable_pieces(directory, bodies.live(), &self.store)?;
        let entries = Entries::new(bodies, state.clone(), self.store.clone(), History::default());
        let data = BackupData { head, settings: None, state, entries };
        store(directory, &inventory, (data, reusable), Verdict::Loads, 0, is_cancelled)
    }

    /// Takes a backup, and checks that it restores to the team's live entries.
    fn back_up(&mut self, directory: &Directory) -> Written {
        let written = self.try_back_up(directory, &|| false).unwrap();
        clean(directory);
        assert_eq!(restored(&written.file.path).unwrap(), self.live_entries());
        written
    }
}

fn directory(keep: usize) -> (Directory, TempDir) {
    let dir = tempfile::tempdir().unwrap();
    let (path, prefix) = (dir.path().to_path_buf(), "team-2a-node1-07-".to_owned());
    (Directory { path, prefix, keep, floor_bytes: 0 }, dir)
}

/// Deletes unlisted pieces, and returns the paths of the broken restore points.
fn clean(directory: &Directory) -> Vec<PathBuf> {
    let inventory = Inventory::take(directory, None, &|| false).unwrap();
    let broken = inventory.clean(directory, &|| false).unwrap();
    broken.iter().map(|it| directory.path.join(&it.name)).collect()
}

fn restored(point: &Path) -> Result<Vec<Entry>, FileError> {
    Contents::of(point)?;
    let mut source = Source::open(point)?;
    while source.state()?.is_some() {}
    std::iter::from_fn(|| source.entry().transpose()).collect()
}

/// The files in the directory of the pieces.
fn piece_files(directory: &Directory) -> Vec<PathBuf> {
    let path = directory.path.join(directory.pieces_name());
    file_names(&path).unwrap().iter().map(|name| path.join(name)).collect()
}

fn piece_with(directory: &Directory, text: &str) -> Option<PathBuf> {
    let has_text =
        |path: &PathBuf| memchr::memmem::find(&fs::read(path).unwrap(), text.as_bytes()).is_some();
    piece_files(directory).into_iter().find(has_text)
}

fn flip_last_byte(path: &Path) {
    let mut bytes = fs::read(path).unwrap();
    *bytes.last_mut().unwrap() ^= 1;
    fs::write(path, bytes).unwrap();
}

#[test]
fn a_day_with_few_changes_writes_at_most_a_twentieth() {
    let (mut team, (directory, _dir)) = (Team::new(), directory(7));
    let messages = team.send_many(2_000);
    let full = team.back_up(&directory);
    assert!(full.added_bytes > 4_000_000 && full.added_bytes == full.file.bytes);

    team.send_many(20);
    messages.iter().skip(200).step_by(400).for_each(|message| team.delete(*message));
    let next = team.back_up(&directory);
    let state_bytes = fs::metadata(&next.file.path).unwrap().len();
    assert!(next.added_bytes - state_bytes <= full.added_bytes / 20, "{next:?}");
    assert_eq!(directory.newest().unwrap().unwrap().bytes, next.file.bytes);

    let before = piece_files(&directory);
    team.back_up(&directory);
    assert_eq!(piece_files(&directory), before, "without a change, no piece is written");
}

#[test]
fn a_piece_stays_a_small_part_of_any_store() {
    let (mut bytes, mut pieces) = (0, 0);
    while bytes < 4 << 40 {
        assert!(full_bytes(bytes) <= (bytes / 500).clamp(16 << 10, 16 << 20));
        (bytes, pieces) = (bytes + full_bytes(bytes), pieces + 1);
    }
    assert!(pieces < 270_000, "{pieces}");
}

#[test]
fn a_deleted_message_leaves_with_the_last_restore_point_that_had_it() {
    let (mut team, (directory, _dir)) = (Team::new(), directory(2));
    team.send_many(20);
    let secret = team.send("the secret".to_owned());
    team.send_many(20);
    let (first, entries) = (team.back_up(&directory).file.path, team.live_entries());
    team.delete(secret);
    team.back_up(&directory);
    assert_eq!(restored(&first).unwrap(), entries);
    assert!(piece_with(&directory, "the secret").is_some());
    team.back_up(&directory);
    assert!(!first.exists());
    assert_eq!(piece_with(&directory, "the secret"), None);
}

#[test]
fn an_attempt_that_stops_at_any_step_leaves_earlier_restore_points_whole() {
    let (mut team, (directory, _dir)) = (Team::new(), directory(2));
    let messages = team.send_many(30);
    let (first, entries) = (team.back_up(&directory).file.path, team.live_entries());
    team.delete(messages[3]);
    team.send_many(30);
    for steps in 0.. {
        let step = Cell::new(0);
        let result = team.try_back_up(&directory, &|| step.replace(step.get() + 1) >= steps);
        assert_eq!(restored(&first).unwrap(), entries);
        if result.is_ok() {
            break;
        }
        assert!(clean(&directory).is_empty());
    }

    let directory = Directory { floor_bytes: u64::MAX, ..directory };
    let error = team.try_back_up(&directory, &|| false).unwrap_err();
    assert_matches!(error, ScheduledError::NoSpace { .. });
}

#[test]
fn missing_and_damaged_pieces_are_named_and_written_again() {
    let (mut team, (directory, _dir)) = (Team::new(), directory(7));
    let texts = ["missing", "flipped", "truncated"];
    for text in texts {
        team.send_many(10);
        team.send(text.to_owned());
    }
    let (first, entries) = (team.back_up(&directory).file.path, team.live_entries());
    let [missing, flipped, truncated] = texts.map(|text| piece_with(&directory, text).unwrap());
    let is_named = |piece: &Path| {
        let error = restored(&first).unwrap_err();
        error.exit_code() == 4 && error.to_string().contains(piece.to_str().unwrap())
    };
    fs::write(&truncated, "").unwrap();
    assert!(is_named(&truncated));
    flip_last_byte(&flipped);
    assert!(is_named(&flipped));
    fs::remove_file(&missing).unwrap();
    assert!(is_named(&missing));
    assert_eq!(clean(&directory), std::slice::from_ref(&first));

    team.send_many(3);
    assert_eq!(team.back_up(&directory).repaired_pieces, 3);
    assert_eq!(restored(&first).unwrap(), entries, "the older restore point is repaired too");
    assert!(clean(&directory).is_empty());
}

#[test]
fn damage_that_the_node_cannot_repair_is_reported_until_a_copy_returns() {
    let (mut team, (directory, _dir)) = (Team::new(), directory(7));
    let deleted = team.send("deleted later".to_owned());
    team.send_many(20);
    let first = team.back_up(&directory).file.path;
    let piece = piece_with(&directory, "deleted later").unwrap();
    team.delete(deleted);
    let second = team.back_up(&directory).file.path;
    flip_last_byte(&piece);
    flip_last_byte(&second);
    assert_eq!(team.back_up(&directory).repaired_pieces, 0);
    assert_eq!(clean(&directory), [first, second.clone()]);
    flip_last_byte(&piece);
    assert_eq!(clean(&directory), std::slice::from_ref(&second));
    fs::write(&second, "HFRPOINT").unwrap();
    assert_eq!(clean(&directory), [second]);
}

#[test]
fn a_copied_restore_point_keeps_its_pieces_and_other_nodes_keep_theirs() {
    let (mut team, (directory, _dir)) = (Team::new(), directory(2));
    let message = team.send("kept".to_owned());
    let prefix = "team-2a-node2-08-".to_owned();
    let other = Directory { path: directory.path.clone(), prefix, ..directory };
    let of_other = team.back_up(&other).file.path;
    let (first, entries) = (team.back_up(&directory).file.path, team.live_entries());
    let kept = directory.path.join("end of year.point");
    fs::copy(&first, &kept).unwrap();
    team.delete(message);
    team.back_up(&directory);
    team.back_up(&directory);
    assert!(!first.exists());
    assert_eq!(restored(&kept).unwrap(), entries);

    // A newer release may list pieces in a way that this one cannot read.
    fs::write(&kept, b"HFRPOINT\x03\0\0\0").unwrap();
    let inventory = Inventory::take(&directory, None, &|| false).unwrap();
    let error = inventory.clean(&directory, &|| false).unwrap_err();
    assert_matches!(error, ScheduledError::UnreadablePoint(_));
    assert!(piece_with(&directory, "kept").is_some());

    fs::remove_file(&kept).unwrap();
    clean(&directory);
    assert_eq!(piece_files(&directory), [""; 0].map(PathBuf::from));
    assert_eq!(restored(&of_other).unwrap(), entries);
}

#[test]
fn a_disk_that_was_rolled_back_reuses_only_the_shared_history() {
    let (directory, _dir) = directory(7);
    let [mut lost, mut current] = ["lost", "current"].map(|text| {
        let mut team = Team::new();
        team.send_many(100);
        for _ in 0..20 {
            team.send(text.repeat(300));
        }
        team
    });
    let full = lost.back_up(&directory);
    assert!(current.back_up(&directory).added_bytes < full.added_bytes / 3);
}

#[test]
fn frequent_backups_do_not_add_files_without_limit() {
    let (mut team, (directory, _dir)) = (Team::new(), directory(2));
    for _ in 0..MERGED_PIECES {
        team.send("hello".to_owned());
        team.back_up(&directory);
    }
    assert_eq!(piece_files(&directory).len(), MERGED_PIECES);
    team.back_up(&directory);
    team.back_up(&directory);
    assert_eq!(piece_files(&directory).len(), 1);
}

#[test]
fn every_file_is_verified_once_within_thirty_days() {
    for (bytes, every, turns) in
        [(1 << 20, HOUR, 1), (1 << 30, HOUR, 16), (1 << 40, HOUR, 512), (1 << 40, 1_000 * HOUR, 1)]
    {
        for name in ["a", "b", "c"] {
            let is_due = |sequence: &u64| Turn { sequence: *sequence, every }.includes(name, bytes);
            assert_eq!((5..5 + turns).filter(is_due).count(), 1, "{bytes} {name}");
        }
    }
}

#[test]
fn the_next_attempt_reuses_the_finished_pieces_and_drops_those_that_it_does_not_need() {
    let (mut team, (directory, _dir)) = (Team::new(), directory(2));
    let secret = team.send("the secret".repeat(500));
    team.send_many(200);
    team.try_back_up(&directory, &|| piece_files(&directory).len() > 20).unwrap_err();
    let finished = piece_files(&directory);
    clean(&directory);
    assert_eq!(piece_files(&directory), finished);

    team.delete(secret);
    let written = team.back_up(&directory);
    assert!(
        written.added_bytes < written.file.bytes / 3 && written.repaired_pieces == 0,
        "{written:?}"
    );
    assert_eq!(piece_with(&directory, "the secret"), None);
}

#[test]
fn a_restore_point_keeps_its_pieces_whichever_of_its_bytes_is_damaged() {
    let (mut team, (directory, _dir)) = (Team::new(), directory(1));
    let message = team.send("only in the kept point".to_owned());
    let (whole, entries) =
        (fs::read(team.back_up(&directory).file.path).unwrap(), team.live_entries());
    let kept = directory.path.join("2026.point");
    fs::write(&kept, &whole).unwrap();
    team.delete(message);
    team.back_up(&directory);
    for at in 0..whole.len() {
        let mut damaged = whole.clone();
        damaged[at] ^= 1;
        fs::write(&kept, damaged).unwrap();
        drop(Inventory::take(&directory, None, &|| false).unwrap().clean(&directory, &|| false));
    }
    team.back_up(&directory);
    fs::write(&kept, whole).unwrap();
    assert_eq!(restored(&kept).unwrap(), entries);
}

#[test]
fn a_former_disks_restore_points_go_as_new_ones_replace_them_and_no_others() {
    let (mut team, (own, dir)) = (Team::new(), directory(3));
    let disk =
        |prefix: &str| Directory { path: dir.path().to_owned(), prefix: prefix.to_owned(), ..own };
    let [old, removed, member, unknown, foreign] =
        ["2a-node1-05", "2a-node3-05", "2a-node2-05", "2a-node4-05", "2b-node1-05"]
            .map(|it| disk(&format!("team-{it}-")));
    let secret = team.send("a secret".to_owned());
    for directory in [&old, &old, &removed, &member, &unknown, &foreign] {
        team.back_up(directory);
    }
    team.delete(secret);
    let left_after = |since_us| {
        let facts = former::Team {
            prefix: "team-2a-node".to_owned(),
            others: vec![2],
            highest_id: 3,
            since_us,
        };
        former::rotate(&own, &facts, &|| false).unwrap();
        [&old, &removed].map(|it| it.backups().unwrap().len()).iter().sum::<usize>()
    };
    assert_eq!(left_after(0), 3, "nothing has replaced them yet");
    team.back_up(&own);
    assert_eq!(left_after(NOW_US + 1), 3, "this team began after them, from the same genesis");
    for left in [2, 1, 0] {
        assert_eq!(left_after(NOW_US), left);
        team.back_up(&own);
        assert_eq!(left_after(NOW_US + 1), left, "nor does a later team continue that rotation");
        old.backups().unwrap().iter().for_each(|it| drop(restored(&it.path).unwrap()));
    }
    let names = file_names(dir.path()).unwrap();
    for (disk, stays) in
        [(&old, false), (&removed, false), (&member, true), (&unknown, true), (&foreign, true)]
    {
        assert_eq!(
            names.iter().any(|name| name.to_str().unwrap().starts_with(&disk.prefix)),
            stays,
            "{disk:?}"
        );
    }
}
