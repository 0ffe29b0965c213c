//! Readable content is live, and dead content stays dead. Compaction keeps the live entries and erases all others.

use std::collections::{BTreeMap, BTreeSet};

use chat::{AccountId, Body, Command, Event, State};

use super::{Model, Readers, Transition};
use crate::focus::Known;

fn live_set(state: &State) -> BTreeSet<u64> {
    let mut count = 0;
    let live: BTreeSet<_> = state.live().inspect(|_| count += 1).collect();
    assert_eq!(count, live.len(), "an entry is live twice");
    live
}

/// Checks that only the command's own content becomes live, and that whatever dies gets an erasure deadline. No erasure
/// may be pending before the command.
pub(super) fn changes(it: Transition<'_>) {
    let (was_live, live, index) = (live_set(it.before), live_set(it.after), it.after.applied());
    let (text, is_chunk) = (it.command.text(), matches!(it.command.body(), Body::FileChunk(_)));
    let may_be_live = (text.is_some() || is_chunk) && it.is_executed();
    let risen = live.difference(&was_live).find(|at| **at != index || !may_be_live);
    assert_eq!(risen, None, "a dead entry becomes live: {}", it.describe());
    if let Some(
        Event::Edited { conversation, seq, .. }
        | Event::Deleted { conversation, seq, only_for: None, .. },
    ) = it.applied.event
    {
        let old = it.before.message_at(AccountId(0), conversation, seq).and_then(|it| it.body);
        let stays = old.map(|old| live.contains(&old));
        assert_eq!(stays, Some(it.before.has_legal_hold()), "the old body after {}", it.describe());
    }
    let has_content = is_chunk || text.is_some_and(|text| !text.is_empty());
    let has_died = !was_live.is_subset(&live) || (has_content && !live.contains(&index));
    assert!(
        !has_died || it.after.checkpoint_due_us().is_some(),
        "dead content has no erasure deadline: {}",
        it.describe()
    );
}

/// The entries that a compaction at the last check would have kept.
#[derive(Debug, Default)]
pub(crate) struct Compaction {
    index: u64,
    kept: BTreeSet<u64>,
}

impl Compaction {
    /// Checks that the state needs no entry that is gone, and then compacts again.
    pub(crate) fn run(&mut self, state: &State) {
        let live = live_set(state);
        let erased = live.range(..=self.index).find(|at| !self.kept.contains(at));
        assert_eq!(erased, None, "an erased entry becomes live");
        *self = Self { index: state.applied(), kept: live };
    }
}

/// Checks that the live texts are exactly the bodies that someone can read or restore, those that a hold has kept,
/// and the scheduled texts.
pub(crate) fn texts(
    state: &State,
    known: &Known,
    (model, readers): (&Model, &Readers),
    log: &BTreeMap<u64, Command>,
) {
    let is_needed = |id| {
        // No account has this id, so it reads exactly the public channels.
        state.member_count(id) > 0 || state.reads(AccountId(0), id) || readers.is_restorable(id)
    };
    let mut needed: BTreeSet<_> =
        model.bodies(is_needed).chain(model.kept.iter().copied()).collect();
    for &author in &known.accounts {
        for (id, item) in state.scheduled_by(author) {
            let text = log.get(&item.revision).and_then(|it| it.scheduled_text(author));
            assert!(text.is_some(), "the live entry of scheduled item {id} has no text");
            needed.insert(item.revision);
        }
    }
    let live: BTreeSet<_> = state.live_without_files().collect();
    assert_eq!(needed.difference(&live).next(), None, "a readable text is dead");
    assert_eq!(live.difference(&needed).next(), None, "an unreadable text is live");
}

/// Checks that every file and image that the uploader or one of these accounts can read is live.
pub(crate) fn files(state: &State, model: &Model, accounts: &[AccountId]) {
    let live: BTreeSet<_> = state.live_files().collect();
    for &(id, uploader) in model.files() {
        let mut readers = [uploader].into_iter().chain(accounts.iter().copied());
        if let Some(file) = readers.find_map(|reader| state.file(reader, id).ok()) {
            let dead = file.chunks.iter().chain(file.preview).find(|at| !live.contains(at));
            assert_eq!(dead, None, "a part of file {id} is dead");
        }
    }
}
