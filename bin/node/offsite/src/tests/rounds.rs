//! Rounds on a store in memory, with a model of the log. A piece is one letter, so a backup is a word.

mod faults;
mod tails;

use std::{
    assert_matches,
    cell::{Cell, RefCell},
    collections::{BTreeMap, BTreeSet},
    sync::LazyLock,
};

use bytes::Bytes;

use crate::{
    Backup, Catalog, Error, Id, Index, IndexName, Kind, Listed, Listing, RecoveryKey, Round,
    SeriesKey, StateWriter, Store,
    round::{PART_BYTES, UNEXPLAINED_S},
};

const KEEP: usize = 2;
static KEY: LazyLock<(RecoveryKey, SeriesKey)> = LazyLock::new(|| {
    let key = RecoveryKey::generate();
    (key.clone(), key.series_key())
});

#[derive(Clone, Default)]
struct Memory {
    /// The contents of each object, and the time at which it was written.
    objects: RefCell<BTreeMap<String, (Bytes, u64)>>,
    now_s: Cell<u64>,
    /// The number of requests after which all fail.
    requests_left: Cell<Option<usize>>,
    /// A younger object cannot be deleted.
    lock_s: Cell<u64>,
    /// Reads fail for the keys that contain one of these.
    unreadable: RefCell<Vec<String>>,
    /// The number of further reads that fail, whatever their key is.
    outage_reads: Cell<usize>,
    deletes: Cell<usize>,
    puts: Cell<usize>,
}

impl Memory {
    fn request(&self) -> Result<(), Error> {
        let left = self.requests_left.get().map(|it| it.checked_sub(1).ok_or(Error::Interrupted));
        self.requests_left.set(left.transpose()?);
        Ok(())
    }

    fn count(&self, folder: &str) -> usize {
        self.objects.borrow().keys().filter(|key| key.contains(folder)).count()
    }

    fn replace(&self, key: &str, contents: impl Into<Bytes>) {
        self.objects.borrow_mut().insert(key.to_owned(), (contents.into(), self.now_s.get()));
    }

    fn catalog(&self) -> Catalog {
        Catalog::read(self, &KEY.1, true).unwrap()
    }

    /// The word of each backup that claims to be restorable, newest first.
    fn words(&self) -> Vec<String> {
        let choices = self.catalog().choices.into_iter().filter(|it| it.is_restorable);
        let indexes = choices.map(|it| it.index(self, &KEY.1).unwrap());
        let word = |index: Index| {
            assert!(index.objects().all(|it| it.ciphertext(self, &KEY.1).unwrap().is_some()));
            String::from_utf8(
                index.pieces.iter().flat_map(|it| it.record_bytes().unwrap()).collect(),
            )
            .unwrap()
        };
        indexes.map(word).collect()
    }
}

impl Store for Memory {
    fn list(&self, folder: &str) -> Result<Listing, Error> {
        self.request()?;
        let (mut objects, mut folders) = (Vec::new(), BTreeSet::new());
        for (key, (contents, time_s)) in self.objects.borrow().iter() {
            let Some(name) = key.strip_prefix(folder) else { continue };
            match name.split_once('/') {
                Some((folder, _)) => drop(folders.insert(folder.to_owned())),
                None => objects.push(Listed {
                    name: name.to_owned(),
                    bytes: contents.len() as u64,
                    age_s: Some(self.now_s.get() - time_s),
                }),
            }
        }
        Ok(Listing { objects, folders: Vec::from_iter(folders) })
    }

    fn get(&self, key: &str, bytes_max: usize) -> Result<Option<Bytes>, Error> {
        self.request()?;
        let is_down = self.outage_reads.replace(self.outage_reads.get().saturating_sub(1)) > 0;
        if is_down || self.unreadable.borrow().iter().any(|it| key.contains(it)) {
            return Err(Error::Denied("read"));
        }
        Ok(self.objects.borrow().get(key).map(|it| it.0.clone()).filter(|it| it.len() <= bytes_max))
    }

    fn put(&self, key: &str, contents: Bytes) -> Result<(), Error> {
        self.request()?;
        assert!(!self.objects.borrow().contains_key(key), "nothing is overwritten");
        self.puts.set(self.puts.get() + 1);
        self.replace(key, contents);
        Ok(())
    }

    fn delete(&self, key: &str) -> Result<(), Error> {
        self.request()?;
        self.deletes.set(self.deletes.get() + 1);
        if self
            .objects
            .borrow()
            .get(key)
            .is_some_and(|it| self.now_s.get() - it.1 < self.lock_s.get())
        {
            return Err(Error::NotDeletable);
        }
        self.objects.borrow_mut().remove(key);
        Ok(())
    }
}

/// The part of a cluster's log that fences its uploaders.
#[derive(Clone, Copy, Default)]
struct Log {
    newest: Option<IndexName>,
    conflict: bool,
    entry: u64,
}

#[derive(Default)]
struct Leader(Option<Round>);

impl Leader {
    fn upload(
        &mut self,
        store: &Memory,
        log: &mut Log,
        word: &str,
        kind: Kind,
    ) -> Result<Index, Error> {
        let round = self.0.insert(Round::begin(store, &KEY.1, log.newest, self.0.as_ref())?);
        let mut pieces = Vec::new();
        for letter in word.as_bytes().chunks(1) {
            let mut stored = round.reusable().iter().chain(round.uploaded());
            pieces.push(match stored.find(|it| it.record_bytes().unwrap() == letter).cloned() {
                Some(piece) => piece,
                None => round.add_piece(store, letter, letter, false)?,
            });
        }
        log.entry += 1;
        let backup = Backup {
            kind,
            time: 0,
            entry: log.entry,
            pieces,
            point: Vec::new(),
            config: None,
            base: None,
        };
        round.publish(store, backup, KEEP, log.conflict)
    }

    fn rotate(&self, store: &Memory, index: &Index) -> Result<(), Error> {
        self.0.as_ref().unwrap().rotate(store, index)
    }

    fn run(
        &mut self,
        store: &Memory,
        log: &mut Log,
        word: &str,
        kind: Kind,
    ) -> Result<Index, Error> {
        let index = self.upload(store, log, word, kind)?;
        assert!(log.commit(&index));
        self.rotate(store, &index).map(|()| index)
    }

    fn back_up(&mut self, store: &Memory, log: &mut Log, word: &str) -> Index {
        self.run(store, log, word, Kind::Complete).unwrap()
    }
}

impl Log {
    fn commit(&mut self, index: &Index) -> bool {
        let follows = index.previous == self.newest;
        if follows {
            (self.newest, self.conflict) = (Some(index.name), self.conflict || index.conflict);
        }
        follows
    }
}

fn with_backups(words: &[&str]) -> (Memory, Log, Leader) {
    let (store, mut log, mut leader) = <(Memory, Log, Leader)>::default();
    for word in words {
        leader.back_up(&store, &mut log, word);
    }
    (store, log, leader)
}

#[test]
fn a_round_adds_only_new_pieces_and_deleted_ones_leave_after_keep_backups() {
    let (store, mut log, mut leader) = with_backups(&[]);
    leader.run(&store, &mut log, "a", Kind::Partial).unwrap();
    assert!(store.catalog().select(None).unwrap_err().to_string().contains("has not finished"));
    let first = Leader::default().back_up(&store, &mut log, "ab");
    assert_eq!((store.puts.get(), store.count("/index/")), (4, 1));
    assert_eq!(first.pieces[1].object.read(&store, &KEY.0).unwrap(), b"b");

    leader.back_up(&store, &mut log, "ac");
    leader.run(&store, &mut log, "acd", Kind::Partial).unwrap();
    assert_eq!(store.words(), ["ac", "ab"], "a partial index does not count");
    leader.back_up(&store, &mut log, "acd");
    assert_eq!(
        (store.words(), store.count("/data/")),
        (vec!["acd".to_owned(), "ac".to_owned()], 3)
    );
}

#[test]
fn a_leader_that_dies_at_any_request_costs_no_backup() {
    let (start, start_log, _) = with_backups(&["ab", "ac"]);
    for requests in 0.. {
        let (store, mut log) = (start.clone(), start_log);
        store.requests_left.set(Some(requests));
        let is_done = Leader::default().run(&store, &mut log, "ad", Kind::Complete).is_ok();
        store.requests_left.set(None);
        assert!(store.words().len() >= KEEP && store.words().contains(&"ac".to_owned()));

        let mut next = Leader::default();
        next.back_up(&store, &mut log, "ad");
        assert_eq!((store.catalog().doubt, log.conflict, &*store.words()[0]), (None, false, "ad"));
        store.now_s.set(UNEXPLAINED_S + 1);
        next.back_up(&store, &mut log, "ad");
        assert_eq!(
            (store.count("/index/"), store.count("/data/")),
            (KEEP, 2),
            "nothing is left over"
        );
        if is_done {
            return assert!(requests > 10);
        }
    }
}

#[test]
fn a_failed_round_is_continued_but_a_losers_uploads_are_not_reused() {
    let (store, mut log, mut leader) = with_backups(&["a"]);
    let uncommitted = leader.upload(&store, &mut log, "ab", Kind::Complete).unwrap();
    let loser = leader.upload(&store, &mut log, "ab", Kind::Complete).unwrap();
    assert_eq!(loser.pieces, uncommitted.pieces);
    Leader::default().back_up(&store, &mut log, "a");
    assert!(!log.commit(&loser));
    assert_ne!(leader.back_up(&store, &mut log, "ab").pieces, loser.pieces);
    assert!(!log.conflict);
}

#[test]
fn a_leader_that_is_paused_before_it_deletes_harms_no_later_backup() {
    let (store, mut log, mut paused) = with_backups(&["ab", "ac"]);
    store.now_s.set(UNEXPLAINED_S + 1);
    let index = paused.upload(&store, &mut log, "ad", Kind::Complete).unwrap();
    assert!(log.commit(&index));
    Leader::default().back_up(&store, &mut log, "abde");
    store.now_s.set(3 * UNEXPLAINED_S);
    paused.rotate(&store, &index).unwrap();
    assert_eq!(store.words(), ["abde", "ad"]);
}

#[test]
fn a_clone_or_a_rollback_stops_all_deletion_and_makes_a_restore_ask() {
    let (store, mut log, mut leader) = with_backups(&["a", "ab"]);
    let (mut copy, mut other) = (log, Leader::default());
    leader.back_up(&store, &mut log, "abc");
    leader.back_up(&store, &mut log, "abcd");
    for word in ["x", "xy", "xyz"] {
        other.back_up(&store, &mut copy, word);
        let error = store.catalog().select(None).unwrap_err().to_string();
        assert!(
            copy.conflict && error.contains("two clusters") && error.contains("--point"),
            "{error}"
        );
    }
    leader.back_up(&store, &mut log, "e");
    assert!(log.conflict);
    assert_eq!(store.words(), ["e", "xyz", "xy", "x", "abcd", "abc"]);
    assert_eq!(store.catalog().select(Some("4")).unwrap().len(), 1);
}

#[test]
fn the_first_backup_after_a_rollback_does_not_hide_a_newer_one() {
    let (store, mut log, mut leader) = with_backups(&["a"]);
    let mut rolled_back = log;
    log.entry += 100;
    leader.back_up(&store, &mut log, "ab");
    Leader::default().back_up(&store, &mut rolled_back, "a");
    assert!(store.catalog().doubt.is_some());
}

#[test]
fn the_newest_complete_backup_outlasts_incomplete_ones() {
    let (store, mut log, mut leader) = with_backups(&["a", "b"]);
    for word in ["c", "d", "e"] {
        leader.run(&store, &mut log, word, Kind::Incomplete).unwrap();
    }
    assert_eq!(
        (store.words(), store.count("/data/")),
        (["e", "d", "b"].map(str::to_owned).into(), 3)
    );
    leader.back_up(&store, &mut log, "f");
    assert_eq!((store.words(), store.count("/data/")), (["f", "e"].map(str::to_owned).into(), 2));
}

#[test]
fn damaged_and_missing_pieces_are_uploaded_again() {
    let (store, mut log, mut leader) = with_backups(&[]);
    let pieces = leader.back_up(&store, &mut log, "abcd").pieces;
    let [a, b, c] = [0, 1, 2].map(|at| pieces[at].object.id.key(&KEY.1));
    store.replace(&a, vec![0; store.get(&a, usize::MAX).unwrap().unwrap().len()]);
    // Anybody who knows the public key can make a valid ciphertext.
    store.replace(&b, KEY.1.encrypt(&[b'x'; 999]));
    store.delete(&c).unwrap();
    assert!(
        pieces[..3]
            .iter()
            .all(|it| matches!(it.object.read(&store, &KEY.0), Err(Error::Damaged(_))))
    );
    assert!(store.catalog().table().contains("missing or truncated: 2"));

    let mut round = Round::begin(&store, &KEY.1, log.newest, None).unwrap();
    let mut damaged = Vec::new();
    round.verify(&store, |_| false, &mut damaged, 9).unwrap();
    round.verify(&store, |_| true, &mut damaged, 0).unwrap();
    assert_eq!(damaged, []);
    round.verify(&store, |_| true, &mut damaged, 9).unwrap();
    round.discard(|id| damaged.contains(id));
    assert_eq!((round.reusable(), round.broken_pieces), (&pieces[3..], 3));
}

#[test]
fn an_unreadable_index_stops_deletion_until_it_rotates_out() {
    let (store, mut log, _) = with_backups(&["a", "b"]);
    store.replace(&log.newest.unwrap().key(&KEY.1), "garbage");
    let mut leader = Leader::default();
    assert_matches!(leader.run(&store, &mut log, "c", Kind::Complete), Err(Error::Damaged(_)));
    assert_eq!((store.words(), store.count("/data/")), (["c", "a"].map(str::to_owned).into(), 3));
    leader.back_up(&store, &mut log, "d");
    assert_eq!(
        (store.words(), store.count("/index/"), log.conflict),
        (["d", "c"].map(str::to_owned).into(), 2, false)
    );
}

#[test]
fn the_provider_cannot_forge_or_rename_a_backup() {
    let (store, mut log, mut leader) = with_backups(&["a"]);
    let old = log.newest.unwrap();
    leader.back_up(&store, &mut log, "b");
    let name = |number| IndexName { number, id: Id::random() };
    let (renamed, forged) = (name(u64::MAX), name(99));
    store.replace(&renamed.key(&KEY.1), store.get(&old.key(&KEY.1), usize::MAX).unwrap().unwrap());
    let index = Index { name: forged, ..Index::read(&store, &KEY.1, old).unwrap().unwrap() };
    let other = RecoveryKey::generate().series_key();
    store.replace(&forged.key(&KEY.1), Index::sign(&serde_json::to_vec(&index).unwrap(), &other));
    assert_eq!(store.words(), ["b", "a"]);
    assert_eq!(leader.back_up(&store, &mut log, "c").name.number, 3);
    assert_eq!(store.words(), ["c", "b"], "they do not stop the rotation");

    let later = Index::sign(br#"{"version":2}"#, &KEY.1);
    assert_matches!(Index::decode(&later, forged, &KEY.1), Err(Error::Newer));
    assert!(
        Catalog::read(&store, &other, false)
            .unwrap_err()
            .to_string()
            .contains("belong to another key")
    );
}

#[test]
fn other_series_and_foreign_objects_are_never_deleted() {
    let (store, mut log, mut leader) = with_backups(&["a"]);
    let foreign = [
        format!("0123456789abcdef/index/{}.json", log.newest.unwrap()),
        format!("{}/data/notes.txt", KEY.1.series()),
    ];
    store.now_s.set(1);
    foreign.iter().for_each(|key| store.replace(key, "x"));
    assert!(store.catalog().doubt.unwrap().contains("another recovery key"));

    store.now_s.set(2 * UNEXPLAINED_S);
    store.lock_s.set(u64::MAX);
    leader.back_up(&store, &mut log, "b");
    assert_matches!(leader.run(&store, &mut log, "c", Kind::Complete), Err(Error::NotDeletable));
    assert_eq!(store.words().len(), 3);
    store.lock_s.set(0);
    leader.back_up(&store, &mut log, "d");
    assert_eq!(store.count("/data/"), KEEP + 1);
    assert!(leader.0.unwrap().has_other_series && foreign.iter().all(|key| store.count(key) == 1));
}

#[test]
fn a_state_is_split_at_the_size_of_a_part() {
    let (store, log, _) = with_backups(&[]);
    let round = Round::begin(&store, &KEY.1, log.newest, None).unwrap();
    let mut writer = StateWriter::new(&round, &store);
    writer.write(&vec![0; PART_BYTES - 1]).unwrap();
    writer.write(b"ab").unwrap();
    let parts = writer.finish().unwrap();
    assert_eq!((parts.len(), parts[1].read(&store, &KEY.0).unwrap()), (2, b"b".to_vec()));
}
