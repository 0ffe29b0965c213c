//! Replays of a chat's log, compared with the fold's own state at each entry.

use std::{cell::RefCell, collections::BTreeMap, fs, path::PathBuf};

use bytes::Bytes;
use chat::{AccountId, Action, Body, Command, MessageId, RequestId, SessionId, Target};
use offsite::{Id, IndexName, Listed, Listing, Log, RecoveryKey, Shipper};
use proptest::prelude::*;
use replication::EpochId;
use tempfile::TempDir;

use super::*;
use crate::{
    backup::contents::{Contents, read_state},
    fold::fold_into,
};

const NOW_US: u64 = 1_800_000_000_000_000;

#[derive(Default)]
struct Memory(RefCell<BTreeMap<String, Bytes>>);

impl Store for Memory {
    fn list(&self, folder: &str) -> Result<Listing, offsite::Error> {
        let listed = |key: &String| {
            Some(Listed { name: key.strip_prefix(folder)?.to_owned(), bytes: 0, age_s: None })
        };
        Ok(Listing {
            objects: self.0.borrow().keys().filter_map(listed).collect(),
            folders: vec![],
        })
    }

    fn get(&self, key: &str, _: usize) -> Result<Option<Bytes>, offsite::Error> {
        Ok(self.0.borrow().get(key).cloned())
    }

    fn put(&self, key: &str, contents: Bytes) -> Result<(), offsite::Error> {
        self.0.borrow_mut().insert(key.to_owned(), contents);
        Ok(())
    }

    fn delete(&self, _: &str) -> Result<(), offsite::Error> {
        unreachable!()
    }
}

#[derive(Clone, Debug)]
enum Step {
    Send,
    Edit(usize),
    Delete(usize),
    Register,
    Marker(EntryKind),
    Ship,
}

/// A leader with its log, its state after each entry, and its bucket. The entry at index `n` is from `NOW_US + 2 n`.
struct Team {
    entries: Vec<Entry>,
    states: Vec<State>,
    messages: Vec<u64>,
    /// The bits in which the hash that it reports is wrong.
    hash_error: u64,
    store: Memory,
    key: RecoveryKey,
    dir: TempDir,
}

impl Log for Team {
    fn applied(&self) -> (u64, u64) {
        (self.entries.len() as u64, self.state().hash() ^ self.hash_error)
    }

    fn first(&self) -> u64 {
        1
    }

    fn epoch(&self, _: u64) -> Option<EpochId> {
        Some(EpochId::GENESIS)
    }

    fn read(&self, first: u64, last: u64, _: usize) -> Vec<Entry> {
        self.entries.iter().filter(|it| (first..=last).contains(&it.index)).cloned().collect()
    }

    fn is_bookkeeping(&self, _: &Entry) -> bool {
        false
    }
}

impl Team {
    fn new() -> Self {
        let mut state = State::new(chat::Genesis::default());
        state.pass_level(1, chat::limits::NEWEST_LEVEL);
        let mut team = Self {
            entries: vec![Entry::new(1, 1, EntryKind::NoOp, Bytes::new())],
            states: vec![state],
            messages: Vec::new(),
            hash_error: 0,
            store: Memory::default(),
            key: RecoveryKey::generate(),
            dir: tempfile::tempdir().unwrap(),
        };
        team.run(&[Step::Register], None);
        team.act(Action::CreateChannel {
            name: "general".into(),
            private: false,
            topic: "".into(),
        });
        team.run(&[Step::Send], None);
        team
    }

    fn state(&self) -> &State {
        self.states.last().unwrap()
    }

    /// The entry may be one that stops the fold.
    fn push(&mut self, kind: EntryKind, payload: Vec<u8>) -> u64 {
        let (mut state, index) = (self.state().clone(), self.entries.len() as u64 + 1);
        let stamp = (kind == EntryKind::Command).then_some((NOW_US + 2 * index).to_le_bytes());
        let entry =
            Entry::new(index, 1, kind, stamp.into_iter().flatten().chain(payload).collect());
        drop(fold_into(&mut state, std::slice::from_ref(&entry)));
        self.entries.push(entry);
        self.states.push(state);
        index
    }

    fn commit(&mut self, body: Body) -> u64 {
        let request = RequestId::new(NOW_US / 1_000, self.entries.len() as u128);
        self.push(EntryKind::Command, Command::new(request, body).encode())
    }

    /// Acts in a session that the backup must have for this to be accepted in a replay.
    fn act(&mut self, action: Action) -> u64 {
        self.commit(Body::Act { account: AccountId(2), session: SessionId(2), action })
    }

    fn run(&mut self, steps: &[Step], shipper: Option<&Shipper>) {
        for step in steps {
            let (number, text) = (self.entries.len(), format!("text {}", self.entries.len()));
            let message = |at: &usize| MessageId(self.messages[at % self.messages.len()]);
            match step {
                Step::Send => {
                    let to = Target::Channel("general".to_owned());
                    let id =
                        self.act(Action::Send { to, text, reply_to: None, after_request: None });
                    assert!(self.state().live().any(|it| it == id));
                    self.messages.push(id);
                }
                Step::Edit(at) => _ = self.act(Action::Edit { message: message(at), text }),
                Step::Delete(at) => _ = self.act(Action::Delete { message: message(at) }),
                Step::Register => {
                    self.commit(Body::Register(chat::Register {
                        name: format!("user{number}"),
                        password_hash: "$argon2id$".to_owned(),
                        invite: None,
                        token_hash: [u8::try_from(number).unwrap(); 32],
                    }));
                }
                Step::Marker(kind) => _ = self.push(*kind, Vec::new()),
                Step::Ship => shipper.into_iter().for_each(|shipper| {
                    shipper.read(self, NOW_US);
                    shipper.upload(&self.store, NOW_US).unwrap();
                }),
            }
        }
    }

    fn live_entries(&self, state: &State) -> Vec<Entry> {
        let live = machine::live_set(state);
        self.entries.iter().filter(|it| live.contains(it.index)).cloned().collect()
    }

    fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    /// Writes a backup with an exact state and two entries in each piece, and begins to ship after it.
    fn back_up(&self) -> (Base, Shipper) {
        let (state, dir) = (self.state(), self.path(PIECES_DIR));
        fs::create_dir(&dir).unwrap();
        let mut output = Output { dir: &dir, pieces: Vec::new(), open: PieceBuilder::default() };
        let live = self.live_entries(state);
        for pair in live.chunks(2) {
            pair.iter().try_for_each(|it| output.add(it)).and_then(|()| output.close()).unwrap();
        }
        let (index, entries) = (state.applied(), live.len() as u64);
        let head = Head { index, term: 1, time_us: NOW_US, entries, cluster_name: "team".into() };
        let list = PieceList { directory: PIECES_DIR.to_owned(), pieces: output.pieces };
        let mut file = fs::File::create(self.path("base")).unwrap();
        let encode = |mut out: &mut dyn FnMut(&[u8]) -> _| state.write_checkpoint(&mut out);
        Writer::point(&head, None, Some(state.level()), &list, encode, |it| file.write_all(&it))
            .unwrap();
        let (mark, time_us) = (self.mark(index).unwrap(), NOW_US + 2 * index);
        let base = Base { mark, time_us, scheduled_us: time_us, config: String::new() };
        (base, Shipper::new(self.key.series_key(), self, None, NOW_US).unwrap())
    }

    /// Restores, compares the result with the fold's state, and returns its index.
    fn restore(&self, base: &Base, until_us: Option<u64>) -> Result<u64, ReplayError> {
        self.restore_until(base, until_us.map(Until::Time))
    }

    fn restore_until(&self, base: &Base, until: Option<Until>) -> Result<u64, ReplayError> {
        let start = (IndexName { number: 1, id: Id([0; 16]) }, base.mark);
        let chain = Chain::open(&self.store, &self.key, start, self.path(""))?;
        let replay = Replay::run(&self.path("base"), base, (&self.store, chain), until)?;
        let ((index, _), path) = (replay.end(), self.path("point"));
        replay.write(&self.store, &path)?;
        assert_eq!(Source::open(&path)?.exact_level(), None);
        self.assert_restores(&path, index);
        fs::remove_file(path).unwrap();
        Ok(index)
    }

    fn assert_restores(&self, path: &Path, index: u64) {
        let expected = &self.states[usize::try_from(index).unwrap() - 1];
        assert!(!Contents::of(path).unwrap().is_lossy);
        let mut source = Source::open(path).unwrap();
        let state = read_state(&mut source).unwrap().state;
        assert_eq!(state.first_difference(&expected.clone().without_sessions().at_level(0)), None);
        let entries = std::iter::from_fn(|| source.entry().unwrap());
        assert_eq!(Vec::from_iter(entries), self.live_entries(expected));
    }

    /// Follows the advice of a replay that stops, and returns its reason and the index that is then restored.
    fn restore_as_advised(&self, base: &Base, until_us: Option<u64>) -> (String, u64) {
        let Err(ReplayError::Stops { reason, until_us: until_us @ Some(_) }) =
            self.restore(base, until_us)
        else {
            panic!("it does not stop")
        };
        (reason, self.restore(base, until_us).unwrap())
    }
}

fn steps() -> impl Strategy<Value = Vec<Step>> {
    let step = prop_oneof![
        4 => Just(Step::Send),
        2 => any::<usize>().prop_map(Step::Edit),
        2 => any::<usize>().prop_map(Step::Delete),
        1 => Just(Step::Register),
        1 => Just(Step::Marker(EntryKind::Checkpoint)),
        1 => Just(Step::Marker(EntryKind::NoOp)),
        2 => Just(Step::Ship),
    ];
    proptest::collection::vec(step, 0..16)
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(12))]

    #[test]
    fn a_restore_to_any_entry_equals_the_folds_state_there(before in steps(), after in steps()) {
        let mut team = Team::new();
        team.run(&before, None);
        let (base, shipper) = team.back_up();
        team.run(&[&after[..], &[Step::Ship]].concat(), Some(&shipper));
        team.assert_restores(&team.path("base"), base.mark.entry);
        assert_eq!(team.restore(&base, None).unwrap(), team.applied().0);
        let mut previous = base.mark.entry;
        for entry in team.entries.iter().filter(|it| it.index > base.mark.entry) {
            assert_eq!(team.restore_until(&base, Some(Until::Entry(entry.index + 1))).unwrap(), entry.index);
            let Some(time_us) = stamp_us(entry) else { continue };
            assert_eq!(team.restore(&base, Some(time_us - 1)).unwrap(), previous);
            assert_eq!(team.restore(&base, Some(time_us)).unwrap(), entry.index);
            previous = entry.index;
        }
    }
}

/// A team with a backup at entry 4, and the tails 5 to 6, 7 to 8, and 9. `spoil` precedes entry 8.
fn three_tails(spoil: impl FnOnce(&mut Team)) -> (Team, Base) {
    let mut team = Team::new();
    let (base, shipper) = team.back_up();
    team.run(&[Step::Send, Step::Send, Step::Ship, Step::Send], Some(&shipper));
    spoil(&mut team);
    team.run(&[Step::Ship], Some(&shipper));
    team.push(EntryKind::Command, Vec::new());
    team.run(&[Step::Ship], Some(&shipper));
    (team, base)
}

#[test]
fn a_replay_that_stops_names_a_time_that_works() {
    let (team, base) = three_tails(|team| team.run(&[Step::Send], None));
    let (reason, index) = team.restore_as_advised(&base, None);
    assert!(reason.contains("entry 9") && index == 8, "an unreadable command: {reason}");

    team.store.0.borrow_mut().pop_last();
    let (reason, index) = team.restore_as_advised(&base, Some(NOW_US + 17));
    assert!(reason.contains("no later entry") && index == 8, "{reason}");

    team.store.0.borrow_mut().pop_first();
    let (reason, index) = team.restore_as_advised(&base, None);
    assert!(reason.contains("5 to 6 are missing") && index == 4, "{reason}");

    let (team, base) = three_tails(|team| {
        team.run(&[Step::Send], None);
        team.hash_error = 1;
    });
    let (reason, index) = team.restore_as_advised(&base, None);
    assert!(reason.contains("entry 8 differs") && index == 6, "{reason}");
}
