//! Log shipping and replay on a store in memory, with a model of the log. A command is one letter, so a log is a word.

use std::{assert_matches, cell::Cell};

use bytes::Bytes;
use replication::EpochId;
use wal::{Entry, EntryKind};

use super::{KEEP, KEY, Memory};
use crate::{
    Backup, Base, Chain, Error, Id, Index, Kind, Link, Log, RecoveryKey, Round, Shipper, Store,
    Tail, TailName,
    round::{KEPT_TAILS_MAX, surplus_tails},
    shipper::{BACKLOG_BYTES_MAX, EXAMINED_MAX, SECOND_US},
    tail::TAIL_BYTES_MAX,
};

const LAG_US: u64 = 60 * SECOND_US;
/// A command that is only bookkeeping.
const QUIET: u8 = b'.';

/// A node's log. The entry at index `n` is from second `n`.
#[derive(Clone)]
struct Node {
    entries: Vec<Entry>,
    first: u64,
    /// The newest backup in the log.
    backup: Option<Index>,
    /// An entry that cannot be read.
    damaged: Cell<u64>,
}

impl Log for Node {
    fn applied(&self) -> (u64, u64) {
        (self.entries.len() as u64, self.entries.iter().map(|it| u64::from(it.checksum)).sum())
    }

    fn first(&self) -> u64 {
        self.first
    }

    fn epoch(&self, index: u64) -> Option<EpochId> {
        self.entries.iter().filter(|it| it.index <= index).filter_map(EpochId::of).next_back()
    }

    fn read(&self, first: u64, last: u64, bytes_max: usize) -> Vec<Entry> {
        let is_wanted = |it: &&Entry| first >= self.first && (first..=last).contains(&it.index);
        let wanted = self.entries.iter().filter(is_wanted).take(bytes_max.min(3));
        wanted.take_while(|it| it.index != self.damaged.get()).cloned().collect()
    }

    fn is_bookkeeping(&self, entry: &Entry) -> bool {
        entry.payload[8] == QUIET && entry.kind == EntryKind::Command
    }
}

impl Node {
    /// A leader with one backup in a new bucket.
    fn start() -> (Memory, Self, Shipper) {
        let (store, damaged) = (Memory::default(), Cell::new(0));
        let mut node = Self { entries: Vec::new(), first: 1, backup: None, damaged };
        let shipper = node.lead(&store).unwrap();
        shipper.set_base(node.back_up(&store, false));
        (store, node, shipper)
    }

    fn now_us(&self) -> u64 {
        self.applied().0 * SECOND_US
    }

    fn push(&mut self, kind: EntryKind, payload: Vec<u8>) {
        self.entries.push(Entry::new(self.entries.len() as u64 + 1, 1, kind, payload.into()));
    }

    fn command(&mut self, bytes: &[u8]) {
        let stamp_us = (self.entries.len() as u64 + 1) * SECOND_US;
        self.push(EntryKind::Command, [&stamp_us.to_le_bytes(), bytes].concat());
    }

    fn write(&mut self, word: &str) {
        word.as_bytes().chunks(1).for_each(|letter| self.command(letter));
    }

    fn lead(&mut self, store: &Memory) -> Result<Shipper, Error> {
        self.push(EntryKind::NoOp, Id::random().0.into());
        let backup = self.backup.as_ref().map(|it| it.name.number);
        let shipper = Shipper::new(KEY.1.clone(), self, backup, self.now_us()).unwrap();
        shipper.resume(store, self, self.now_us()).map(|()| shipper)
    }

    fn ship(&mut self, store: &Memory, shipper: &Shipper, word: &str) -> Result<(), Error> {
        self.write(word);
        shipper.read(self, self.now_us());
        while shipper.is_due(self.now_us(), 0) {
            shipper.upload(store, self.now_us())?;
            shipper.read(self, self.now_us());
        }
        Ok(())
    }

    fn back_up(&mut self, store: &Memory, is_extra: bool) -> Base {
        let (entry, time_us) = (self.applied().0, self.now_us());
        let (mark, scheduled_us) = (self.mark(entry).unwrap(), time_us - u64::from(is_extra));
        let base = Base { mark, time_us, scheduled_us, config: String::new() };
        let (kind, pieces, point) = (Kind::Complete, Vec::new(), Vec::new());
        let backup =
            Backup { kind, time: 0, entry, pieces, point, config: None, base: Some(base.clone()) };
        let previous = self.backup.as_ref().map(|it| it.name);
        let mut round = Round::begin(store, &KEY.1, previous, None).unwrap();
        let index = round.publish(store, backup, KEEP, false).unwrap();
        round.rotate(store, &index).unwrap();
        self.backup = Some(index);
        base
    }

    /// The letters after the newest backup, and the reason why they end early.
    fn replay(&self, store: &Memory) -> (String, String) {
        replay(store, self.backup.as_ref().unwrap()).unwrap()
    }
}

fn replay(store: &Memory, index: &Index) -> Result<(String, String), Error> {
    let (cache, mark) = (tempfile::tempdir().unwrap(), index.base.as_ref().unwrap().mark);
    let mut chain = Chain::open(store, &KEY.0, (index.name, mark), cache.path().to_owned())?;
    let (mut word, mut last) = (String::new(), mark.entry);
    loop {
        let entries = match chain.next(store)? {
            Link::Entries(entries, _) => entries,
            Link::End => return Ok((word, String::new())),
            Link::Broken(reason) => return Ok((word, reason)),
        };
        for entry in entries {
            last += 1;
            assert_eq!(entry.index, last);
            word.extend((entry.kind == EntryKind::Command).then(|| char::from(entry.payload[8])));
        }
    }
}

fn whole(word: &str) -> (String, String) {
    (word.to_owned(), String::new())
}

impl Memory {
    fn tails(&self) -> Vec<TailName> {
        TailName::list(self, &KEY.1).unwrap().into_iter().collect()
    }

    fn tail(&self, name: TailName) -> Bytes {
        self.get(&name.key(&KEY.1), usize::MAX).unwrap().unwrap()
    }
}

/// A bucket with the tails `ab`, `cd` and `ef`.
fn three_tails() -> (Memory, Node, Shipper) {
    let (store, mut node, shipper) = Node::start();
    ["ab", "cd", "ef"].iter().for_each(|word| node.ship(&store, &shipper, word).unwrap());
    (store, node, shipper)
}

#[test]
fn a_tail_is_due_one_lag_after_its_first_change_and_bookkeeping_waits() {
    let (store, mut node, shipper) = Node::start();
    node.ship(&store, &shipper, "...").unwrap();
    assert!(store.tails().is_empty() && !shipper.is_due(u64::MAX, LAG_US));
    assert_eq!(shipper.standing().pending_since_us, None, "an idle cluster is not behind");

    node.write("ab");
    shipper.read(&node, node.now_us());
    let since_us = node.now_us() - SECOND_US;
    assert_eq!(shipper.standing().pending_since_us, Some(since_us));
    assert!(
        !shipper.is_due(since_us + LAG_US - 1, LAG_US) && shipper.is_due(since_us + LAG_US, LAG_US)
    );
    shipper.upload(&store, 100 * LAG_US).unwrap();
    assert_eq!((node.replay(&store), shipper.standing().pending_since_us), (whole("...ab"), None));

    node.write("c");
    shipper.read(&node, 100 * LAG_US);
    assert!(!shipper.is_due(100 * LAG_US + 1, LAG_US), "an old timestamp causes no early upload");
    assert!(shipper.is_due(50 * LAG_US, LAG_US), "a clock that is set back stops none");
}

#[test]
fn a_leader_that_stops_at_any_request_leaves_no_gap() {
    for (requests, is_replaced) in (0..).flat_map(|it| [(it, false), (it, true)]) {
        let (store, mut node, _) = three_tails();
        node.write("g");
        store.requests_left.set(Some(requests));
        let mut shipper = node.lead(&store).ok();
        let shipped =
            shipper.iter().flat_map(|it| ["h", "i"].map(|word| node.ship(&store, it, word)));
        let is_done = shipped.filter(Result::is_ok).count() == 2;
        store.requests_left.set(None);
        let (word, reason) = node.replay(&store);
        assert!("abcdefghi".starts_with(&word) && word.len() >= 6 && reason.is_empty());

        let expected = if shipper.is_some() { "abcdefghij" } else { "abcdefgj" };
        shipper.take_if(|_| is_replaced);
        let shipper = shipper.unwrap_or_else(|| node.lead(&store).unwrap());
        node.ship(&store, &shipper, "j").unwrap();
        assert_eq!(
            (node.replay(&store), shipper.standing().needs_backup),
            (whole(expected), false)
        );
        if is_done {
            return assert!(requests >= 8);
        }
    }
}

#[test]
fn an_outage_at_any_request_of_a_replay_is_an_error_and_not_an_early_end() {
    let (store, node, _) = three_tails();
    for requests in 0..=4 {
        store.requests_left.set(Some(requests));
        let result = replay(&store, node.backup.as_ref().unwrap());
        assert_eq!(result.ok(), (requests == 4).then(|| whole("abcdef")));
    }
}

#[test]
fn the_tails_of_two_leaders_may_overlap() {
    let (store, mut node, deposed) = three_tails();
    node.write("gh");
    let (mut old, new) = (node.clone(), node.lead(&store).unwrap());
    node.ship(&store, &new, "i").unwrap();
    old.ship(&store, &deposed, "").unwrap();
    node.ship(&store, &new, "j").unwrap();
    assert_eq!((node.replay(&store), store.tails().len()), (whole("abcdefghij"), 6));
    assert!(!node.lead(&store).unwrap().standing().needs_backup);
}

#[test]
fn a_replay_stops_where_two_histories_part_and_a_backup_leads_on() {
    // A disk that is restored with its memory goes on in the same epoch.
    for keeps_epoch in [false, true] {
        let (store, mut node, shipper) = three_tails();
        node.write("g");
        let mut clone = node.clone();
        node.ship(&store, &shipper, "hi").unwrap();
        node.ship(&store, &shipper, "jklmn").unwrap();
        clone.write(if keeps_epoch { "xy" } else { "" });
        let other = clone.lead(&store).unwrap();
        assert!(other.standing().needs_backup);
        clone.ship(&store, &other, "z").unwrap();
        let (word, reason) = clone.replay(&store);
        assert!(word == "abcdefg" && reason.contains("two histories"), "{word}: {reason}");

        other.set_base(clone.back_up(&store, true));
        assert!(!other.standing().needs_backup);
        clone.ship(&store, &other, "u").unwrap();
        let (word, reason) = clone.replay(&store);
        assert!(word == "u" && reason.contains("another history"), "{word}: {reason}");
        clone.ship(&store, &other, "vwvwvw").unwrap();
        assert_eq!(clone.replay(&store), whole("uvwvwvw"));
    }
}

#[test]
fn purged_entries_are_a_gap_only_if_they_were_not_read() {
    let (store, mut node, shipper) = Node::start();
    node.write("ab");
    shipper.read(&node, node.now_us());
    node.first = node.applied().0 + 1;
    node.ship(&store, &shipper, "c").unwrap();
    node.first = node.applied().0 + 1;
    let shipper = node.lead(&store).unwrap();
    node.ship(&store, &shipper, "d").unwrap();
    assert_eq!((node.replay(&store), shipper.standing().needs_backup), (whole("abcd"), false));

    let (early, since_us) = (node.back_up(&store, false), node.now_us());
    node.write("ef");
    node.first = node.applied().0;
    node.ship(&store, &shipper, "").unwrap();
    node.ship(&store, &shipper, "g").unwrap();
    assert_eq!(node.replay(&store).1, "entries 7 to 8 are missing");
    shipper.set_base(early);
    for standing in [shipper.standing(), node.clone().lead(&store).unwrap().standing()] {
        assert_eq!((standing.needs_backup, standing.pending_since_us), (true, Some(since_us)));
    }
    shipper.set_base(node.back_up(&store, true));
    node.ship(&store, &shipper, "h").unwrap();
    assert_eq!((node.replay(&store), shipper.standing().needs_backup), (whole("h"), false));
}

#[test]
fn a_damaged_log_entry_counts_as_pending_until_it_is_repaired() {
    let (store, mut node, shipper) = three_tails();
    let since_us = node.now_us();
    node.damaged.set(node.applied().0 + 1);
    node.ship(&store, &shipper, "gh").unwrap();
    assert_eq!(shipper.standing().pending_since_us, Some(since_us));
    node.damaged.set(0);
    node.ship(&store, &shipper, "").unwrap();
    assert_eq!(node.replay(&store), whole("abcdefgh"));
}

#[test]
fn the_backlog_and_each_tail_have_a_limit() {
    let (store, mut node, shipper) = Node::start();
    let (large, count) = (vec![b'x'; 1 << 20], 60);
    (0..count).for_each(|_| node.command(&large));
    shipper.read(&node, node.now_us());
    node.first = node.applied().0;
    assert!(shipper.is_due(node.now_us(), u64::MAX), "a full tail does not wait");
    node.ship(&store, &shipper, "").unwrap();
    let read = node.replay(&store).0.len() as u64;
    assert!(read == BACKLOG_BYTES_MAX >> 20 && shipper.standing().needs_backup, "{read}");
    assert!(store.tails().into_iter().all(|it| store.tail(it).len() <= TAIL_BYTES_MAX));
}

#[test]
fn a_missing_tail_is_found_by_a_listing_and_by_a_new_leader() {
    let (store, mut node, shipper) = three_tails();
    shipper.check(&store).unwrap();
    assert!(!shipper.standing().needs_backup);
    store.delete(&store.tails()[1].key(&KEY.1)).unwrap();
    assert_eq!(node.replay(&store), ("ab".to_owned(), "entries 4 to 5 are missing".to_owned()));
    shipper.check(&store).unwrap();
    assert!(shipper.standing().needs_backup && node.lead(&store).unwrap().standing().needs_backup);
}

#[test]
fn the_provider_can_make_a_replay_stop_but_never_change_it() {
    let (start, node, _) = three_tails();
    let [first, second, third] = start.tails()[..] else { panic!() };
    let original = start.tail(second);
    let body = &original[b"HFLOGTAIL".len() + 32..];
    let mut flipped = original.to_vec();
    *flipped.last_mut().unwrap() ^= 1;
    for (what, file) in [
        ("replayed", start.tail(first)),
        ("swapped", start.tail(third)),
        ("forged", Tail::sign(body, &RecoveryKey::generate().series_key())),
        ("signed as an index", Index::sign(body, &KEY.1).into()),
        ("flipped", flipped.into()),
        ("truncated", original.slice(..original.len() - 1)),
        ("oversized", vec![0; TAIL_BYTES_MAX + 1].into()),
    ] {
        let store = start.clone();
        store.replace(&second.key(&KEY.1), file);
        let (word, reason) = node.replay(&store);
        assert!(word == "ab" && reason.ends_with("is damaged or forged"), "{what}: {reason}");
    }
    start.spoil(second);
    assert_eq!(node.replay(&start).0, "ab");

    let later = Tail::sign(b"\x0d\0\0\0{\"version\":2}", &KEY.1);
    assert_matches!(Tail::decode(&later, second, &KEY.1), Err(Error::Newer));
}

#[test]
fn a_new_leader_trusts_no_name_and_examines_few() {
    for copies in [1, EXAMINED_MAX] {
        let (store, mut node, _) = three_tails();
        let newest = *store.tails().last().unwrap();
        node.write("gh");
        for _ in 0..copies {
            let name = TailName {
                first: newest.last + 1,
                last: newest.last + 2,
                id: Id::random(),
                ..newest
            };
            store.replace(&name.key(&KEY.1), store.tail(newest));
        }
        let shipper = node.lead(&store).unwrap();
        node.ship(&store, &shipper, "i").unwrap();
        assert_eq!(node.replay(&store), whole("abcdefghi"));
        let after = if copies == 1 { newest.last } else { 1 };
        assert_eq!(store.tails().last().unwrap().first, after + 1);
    }
}

#[test]
fn a_tail_that_cannot_be_read_back_is_uploaded_again_only_if_others_can() {
    let (store, mut node, shipper) = three_tails();
    store.outage_reads.set(usize::MAX);
    (0..3).for_each(|_| assert_matches!(node.ship(&store, &shipper, "g"), Err(Error::Denied(_))));
    store.outage_reads.set(0);
    assert_eq!(store.tails().len(), 4);
    store.spoil(store.tails()[3]);
    assert_matches!(node.ship(&store, &shipper, ""), Err(Error::ReadBack));
    node.ship(&store, &shipper, "").unwrap();
    assert_eq!(node.replay(&store), whole("abcdefggg"));
}

#[test]
fn tails_leave_with_their_backup_and_extra_backups_do_not_count() {
    let (store, mut node, shipper) = Node::start();
    let mut back_up = |word, is_extra| {
        node.ship(&store, &shipper, word).unwrap();
        node.back_up(&store, is_extra);
        let oldest = store.catalog().choices.pop().unwrap().index(&store, &KEY.1).unwrap();
        (replay(&store, &oldest).unwrap(), store.tails().len(), store.count("/index/"))
    };
    assert_eq!(back_up("a", false), (whole("a"), 1, KEEP));
    assert_eq!(back_up("b", true), (whole("ab"), 2, KEEP + 1));
    assert_eq!(back_up("c", true), (whole("abc"), 3, KEEP + 2));
    assert_eq!(back_up("d", false), (whole("bcd"), 3, KEEP + 2));
    assert_eq!(back_up("e", false), (whole("e"), 1, KEEP));
}

#[test]
fn too_many_tails_are_deleted_but_none_after_the_newest_backup() {
    let name = |last| TailName { last, first: last, time_s: 0, id: Id([0; 16]) };
    let tails = std::collections::BTreeSet::from_iter((1..=KEPT_TAILS_MAX as u64 + 5).map(name));
    let count = |(oldest, newest)| surplus_tails(tails.clone(), oldest, newest).len();
    assert_eq!([(1, 9), (1, 3), (7, 9)].map(count), [5, 3, 7]);
}

#[test]
fn the_windows_leave_out_a_gap() {
    let (store, mut node, shipper) = three_tails();
    node.back_up(&store, true);
    ["gh", "ij"].iter().for_each(|word| node.ship(&store, &shipper, word).unwrap());
    let windows = || {
        let text = store.catalog().windows(&store, &KEY.1).unwrap();
        text.replace("1970-01-01 00:00:", "").replace(" UTC", "")
    };
    assert_eq!(windows(), "  from 01 to 11\n");
    store.delete(&store.tails()[1].key(&KEY.1)).unwrap();
    assert_eq!(windows(), "  from 07 to 11\n  from 01 to 03\n");
}
