//! Rounds and restores with unreadable objects, outages, retention locks and copied buckets.

use std::assert_matches;

use super::{KEEP, KEY, Leader, Log, Memory, with_backups};
use crate::{
    Backup, Catalog, Error, Id, IndexName, Kind, RecoveryKey, Round, SeriesKey,
    round::{REFUSALS_MAX, UNREADABLE_MAX},
};

impl Memory {
    pub(super) fn spoil(&self, name: impl ToString) {
        self.unreadable.borrow_mut().push(name.to_string());
    }

    fn verify(&self, log: Log, mut damaged: Vec<Id>) -> Result<Vec<Id>, Error> {
        let round = Round::begin(self, &KEY.1, log.newest, None)?;
        round.verify(self, |_| true, &mut damaged, usize::MAX).map(|()| damaged)
    }
}

#[test]
fn unreadable_pieces_count_as_damaged_up_to_a_limit() {
    let (store, mut log, mut leader) = with_backups(&[]);
    let index = leader.back_up(&store, &mut log, "abcdefghijklmnopqrst");
    let ids = Vec::from_iter(index.objects().map(|it| it.id));
    store.spoil(ids[3]);
    assert_eq!(store.verify(log, Vec::new()).unwrap(), [ids[3]]);
    let read = |at: usize| index.read_object(&store, &KEY.0, &index.pieces[at].object);
    assert!(matches!(read(3), Err(Error::Unreadable(..))) && read(4).unwrap() == b"e");

    ids.iter().for_each(|id| store.spoil(id));
    let damaged = store.verify(log, Vec::new()).unwrap();
    assert_eq!(damaged, ids[..UNREADABLE_MAX]);
    assert_eq!(store.verify(log, damaged.clone()).unwrap(), damaged, "retries add none");
}

#[test]
fn an_outage_of_reads_is_never_taken_for_damage() {
    let (start, mut log, mut leader) = with_backups(&["a"]);
    let index = leader.back_up(&start, &mut log, "ab");
    for reads in 1..6 {
        let store = start.clone();
        store.outage_reads.set(reads);
        let begun = Round::begin(&store, &KEY.1, log.newest, None);
        assert_eq!(begun.ok().map(|it| it.reusable().len()), (reads == 1).then_some(2));

        store.outage_reads.set(0);
        let round = Round::begin(&store, &KEY.1, log.newest, None).unwrap();
        let mut damaged = Vec::new();
        store.outage_reads.set(reads);
        assert_eq!(round.verify(&store, |_| true, &mut damaged, 9).is_ok(), reads == 1);
        assert_eq!(damaged, []);

        store.outage_reads.set(reads);
        let read = index.read_object(&store, &KEY.0, &index.pieces[0].object);
        assert_matches!((reads, read), (1, Ok(_)) | (2.., Err(Error::Denied(_))));
    }
    start.spoil("/");
    assert_matches!(Catalog::read(&start, &KEY.1, false), Err(Error::Denied("read")));
}

#[test]
fn backups_and_restores_continue_past_an_unreadable_index() {
    let (store, mut log, mut leader) = with_backups(&["a", "b"]);
    store.spoil(log.newest.unwrap());
    assert!(store.catalog().table().contains("2  its index is unreadable: "));
    assert_eq!(store.words(), ["a"]);
    assert_matches!(leader.run(&store, &mut log, "c", Kind::Complete), Err(Error::Damaged(_)));
    leader.back_up(&store, &mut log, "d");
    assert_eq!((store.words(), store.count("/index/")), (["d", "c"].map(str::to_owned).into(), 2));
}

#[test]
fn a_missing_index_is_not_requested() {
    let (store, mut log, mut leader) = with_backups(&["a", "b"]);
    let missing = log.newest.unwrap();
    store.objects.borrow_mut().remove(&missing.key(&KEY.1));
    store.spoil(missing);
    let puts = store.puts.get();
    leader.upload(&store, &mut log, "c", Kind::Complete).unwrap();
    assert_eq!(store.puts.get() - puts, 2, "no failed read has caused a probe");
}

#[test]
fn archived_backups_stay_and_are_no_conflict_when_they_return() {
    let (store, mut log, mut leader) = with_backups(&["x", "y", "a", "b"]);
    for word in ["c", "d", "e"] {
        store.unreadable.replace(store.objects.borrow().keys().cloned().collect());
        assert_matches!(leader.run(&store, &mut log, word, Kind::Complete), Err(Error::Damaged(_)));
    }
    store.unreadable.take();
    assert_eq!(store.words(), ["e", "d", "c", "b", "a"]);
    leader.back_up(&store, &mut log, "f");
    assert_eq!((store.words().len(), store.catalog().doubt, log.conflict), (KEEP, None, false));
}

#[test]
fn under_a_retention_lock_everything_goes_once_it_may() {
    let (store, mut log, _) = with_backups(&[]);
    store.lock_s.set(4);
    let words = ["ab", "ac", "ad", "ae", "xf", "xg", "xh", "xi", "xj"];
    for (age, word) in words.into_iter().enumerate() {
        // A new leader knows nothing about the surplus indexes yet.
        let result = Leader::default().run(&store, &mut log, word, Kind::Complete);
        let is_expected = match age {
            0..KEEP => result.is_ok(),
            KEEP..4 => matches!(result, Err(Error::NotDeletable)),
            _ => matches!(result, Err(Error::Locked)),
        };
        assert!(is_expected, "{word}: {result:?}");
        let kept = Vec::from_iter(words[..=age].iter().rev().take(4).copied());
        assert_eq!(store.words(), kept, "each remaining index has its objects");
        store.now_s.set(store.now_s.get() + 1);
    }
    assert_eq!(store.count("/data/"), 5);
}

#[test]
fn one_held_backup_keeps_only_its_own_objects() {
    let (store, mut log, mut leader) = with_backups(&[]);
    let held = leader.back_up(&store, &mut log, "ab").name.key(&KEY.1);
    store.lock_s.set(1);
    for word in ["ac", "ad", "ae", "af"] {
        store.now_s.set(store.now_s.get() + 1);
        store.objects.borrow_mut().get_mut(&held).unwrap().1 = store.now_s.get();
        drop(leader.run(&store, &mut log, word, Kind::Complete));
    }
    assert_eq!(
        (store.words(), store.count("/data/")),
        (["af", "ae", "ab"].map(str::to_owned).into(), 4)
    );
}

#[test]
fn a_rotation_stops_asking_after_many_refusals() {
    let (store, mut log, mut leader) = with_backups(&["a", "a"]);
    store.lock_s.set(u64::MAX);
    for _ in 0..=REFUSALS_MAX {
        store.replace(&IndexName { number: 0, id: Id::random() }.key(&KEY.1), "x");
    }
    leader.run(&store, &mut log, "a", Kind::Complete).unwrap_err();
    assert_eq!(store.deletes.get(), REFUSALS_MAX);
}

#[test]
fn the_newest_series_is_found_by_its_indexes_whatever_the_stores_times_are() {
    let (store, new) = (Memory::default(), RecoveryKey::generate().series_key());
    let publish = |key: &SeriesKey, kind, time| {
        let backup = Backup {
            kind,
            time,
            entry: 1,
            pieces: Vec::new(),
            point: Vec::new(),
            config: None,
            base: None,
        };
        Round::begin(&store, key, None, None).unwrap().publish(&store, backup, KEEP, false).unwrap()
    };
    let asks = |key| Catalog::read(&store, key, false).unwrap().select(None).is_err();
    publish(&new, Kind::Partial, 150);
    // As in a copy, the older series is written later.
    store.now_s.set(1_000);
    publish(&KEY.1, Kind::Complete, 100);
    assert!(!asks(&KEY.1), "the other key has no backup yet");
    store.now_s.set(0);
    let newest = publish(&new, Kind::Complete, 200);
    store.now_s.set(1_000);
    assert!(asks(&KEY.1) && !asks(&new));
    store.spoil(newest.name);
    assert!(store.catalog().doubt.unwrap().contains("may be newer"));
}
