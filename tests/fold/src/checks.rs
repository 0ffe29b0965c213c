//! The properties of every reachable state.

mod batches;
mod breach;
pub(crate) mod delivery;
mod destruction;
pub(crate) mod hold;
pub(crate) mod imports;
pub(crate) mod levels;
pub(crate) mod live;
mod model;
mod privacy;
mod queries;
mod readers;
mod retries;
mod scan;
mod transition;

use std::collections::BTreeMap;

use chat::{
    Body, Command, ConversationId, FileId, FileRetention, RequestId, State, SystemAction,
    email::MailStep,
    limits::{DAY_US, LEVEL_16},
    uncertain_time::{Confirmation, UncertainTime},
    undo::UNDO_WITHIN_US_MAX,
    uptime::Uptime,
};
use fastrand::Rng;

pub(crate) use self::{
    batches::batch,
    breach::Breach,
    destruction::Destruction,
    model::Model,
    privacy::Privacy,
    queries::{queries, sample},
    readers::Readers,
    scan::scan,
    transition::{Transition, probe},
};

/// Checks that no policy rule is broken.
pub(crate) fn policy(state: &State, level: u16, has_old_links: bool) {
    let mut broken = state.policy_violations();
    broken.retain(|it| !(has_old_links && it.rule == "issuer_not_allowed"));
    // Level 15 is frozen with this fault.
    broken.retain(|it| !(it.rule == "guest_moderator" && level < LEVEL_16));
    assert_eq!(broken, [], "a policy rule is broken");
}

/// Checks the policy rules, and that a checkpoint loads to an equal state. Returns that state.
pub(crate) fn reloaded(state: &State, level: u16, has_old_links: bool) -> State {
    policy(state, level, has_old_links);
    let loaded = load(&checkpoint(state)).at_level(level);
    if let Some(field) = state.first_difference(&loaded) {
        panic!("the checkpoint changes `{field}`:\n{}", difference(state, &loaded));
    }
    loaded
}

/// Checks that a node that has started from checkpoints agrees with one that has applied every entry.
pub(crate) fn same_state(state: &State, replica: &State) {
    if let Some(field) = state.first_difference(replica) {
        panic!("the replica has another `{field}`:\n{}", difference(state, replica));
    }
    assert!(checkpoint(state) == checkpoint(replica), "the replica writes another checkpoint");
}

/// The state after entries without a command up to `index`. It edits a checkpoint, because they are too many to apply.
pub(crate) fn at_index(state: &State, index: u64) -> State {
    let bytes = checkpoint(state);
    let ((version, _), rest) =
        postcard::take_from_bytes::<(u8, u64)>(&bytes).expect("a checkpoint has a head");
    let head = postcard::to_vec(&(version, index)).expect("numbers encode");
    load(&[&head, rest].concat())
}

fn checkpoint(state: &State) -> Vec<u8> {
    let mut bytes = Vec::new();
    let Ok(()) = state.write_checkpoint(&mut |buffer: &[u8]| {
        bytes.extend_from_slice(buffer);
        Ok::<_, !>(())
    });
    bytes
}

/// Reads the bytes in buffers of an arbitrary size.
fn load(bytes: &[u8]) -> State {
    let buffers = bytes.chunks(Rng::with_seed(bytes.len() as u64).usize(1..10_000));
    State::read_checkpoint(buffers.map(Ok::<_, !>)).expect("the checkpoint loads")
}

/// The first lines in which two states differ.
fn difference(one: &State, other: &State) -> String {
    let texts = [one, other].map(|state| format!("{state:#?}"));
    let equal =
        texts[0].lines().zip(texts[1].lines()).take_while(|(one, other)| one == other).count();
    texts
        .map(|text| {
            text.lines().skip(equal.saturating_sub(8)).take(14).collect::<Vec<_>>().join("\n")
        })
        .join("\n...\n")
}

/// Checks that a backup loads, and returns the state and the level of a cluster that is restored from it. That cluster
/// may accept commands before it is back at `level`.
pub(crate) fn restored(
    state: &State,
    level: u16,
    has_old_links: bool,
    rng: &mut Rng,
) -> (State, u16) {
    let options = [
        std::convert::identity,
        State::without_files,
        State::without_invites,
        State::without_sealed,
        State::with_scheduled_held,
    ];
    let backup = options[rng.usize(..options.len())](state.clone().without_sessions());
    let mut restored = reloaded(&backup, level, has_old_links).at_level(0);
    let level = if rng.u8(..3) == 0 { rng.u16(1..=level) } else { level };
    restored.pass_level(restored.applied() + 1, level);
    (restored, level)
}

/// Checks that the first `count` messages accept their own bodies.
pub(crate) fn bodies(state: &State, log: &BTreeMap<u64, Command>, count: usize) {
    for meta in state.bodies(0, u64::MAX).take(count) {
        let body = meta.body.and_then(|index| log.get(&index));
        assert!(
            state.view(meta.author, &meta, body).is_some(),
            "a message is unreadable: {meta:?}"
        );
    }
}

/// The action that ends an open period of uncertain timestamps, without which nothing in it expires.
fn confirmation(state: &State) -> Option<SystemAction> {
    let end = Some(Confirmation { at_us: state.time_us(), lag_us: 0 });
    Some(SystemAction::UncertainTime(UncertainTime { since_us: state.uncertain_since_us()?, end }))
}

/// From level 17, logs the uptime that outlasts every period which has begun.
fn outlast_periods(state: &mut State, stamp_us: u64) {
    for elapsed_us in [0, 400 * DAY_US] {
        let Some(table) = state.uptime() else { return };
        let uptime =
            SystemAction::Uptime(Uptime { after: table.index(), elapsed_us, confirms: None });
        state.apply(
            state.applied() + 1,
            stamp_us,
            &Command::new(RequestId::new(0, 0), Body::System(uptime)),
        );
    }
}

/// Checks that the leader's ticks and checkpoints remove everything that has expired.
pub(crate) fn expiry(mut state: State, entries: u64) {
    let (index_max, now_us) = (state.applied() + entries, state.time_us() + 400 * DAY_US);
    // The first chunk of a file usually follows the entry that began it.
    let uploads: Vec<_> = state.written().map(|(index, by)| (by, FileId(index - 1))).collect();
    let apply = |state: &mut State, body| {
        assert!(state.applied() <= index_max, "ticks make no progress");
        state.apply(state.applied() + 1, now_us, &Command::new(RequestId::new(0, 0), body));
    };
    // After a restore, the first round only restarts the periods. They may count from log time, so no entry before
    // that round may have a later timestamp.
    for at_us in [now_us - 2 * UNDO_WITHIN_US_MAX, now_us] {
        outlast_periods(&mut state, at_us);
        while let Some(action) = confirmation(&state).or_else(|| state.undo_due(at_us)) {
            assert!(state.applied() <= index_max, "a period never ends");
            let command = Command::new(RequestId::new(0, 0), Body::System(action));
            state.apply(state.applied() + 1, at_us, &command);
        }
    }
    while let Some(action) = state.cleanup_due() {
        apply(&mut state, Body::System(action));
    }
    if state.has_legal_hold() {
        // No owner has ended it.
        let (tick, _) = state.due(ConversationId(0), usize::MAX, now_us);
        assert_eq!(tick, None, "a held message expires");
        return;
    }
    assert_eq!(state.kept_texts().next(), None, "a version stays after its hold");
    // These deletions have waited for the kept versions.
    outlast_periods(&mut state, now_us);
    while let Some(action) = state.undo_due(now_us).or_else(|| state.cleanup_due()) {
        apply(&mut state, Body::System(action));
        outlast_periods(&mut state, now_us);
    }
    assert_eq!(state.undo_due(u64::MAX), None, "an action stays pending");
    assert_eq!(state.texts().count(), state.bodies(0, u64::MAX).count(), "a deleted channel stays");
    let mut after = ConversationId(0);
    while let (Some(tick), _) = state.due(after, usize::MAX, now_us) {
        after = ConversationId(tick.conversation.0 - 1);
        apply(&mut state, Body::Tick(tick));
    }
    while let Some(tick) = state.files_due(now_us) {
        apply(&mut state, Body::FileTick(tick));
    }
    apply(&mut state, Body::System(SystemAction::HoldOverdue));
    while let round @ [_, ..] = state.due_scheduled(now_us).as_slice() {
        for due in round {
            apply(&mut state, Body::Due(due.clone().into()));
        }
    }
    assert_eq!(state.due_scheduled(u64::MAX), [], "an item is never due");
    while let Some(author) = state.author_of_expired_item(now_us) {
        apply(&mut state, Body::System(SystemAction::ExpireScheduled(author)));
    }
    while let Some(guest) = state.guest_due(now_us) {
        apply(&mut state, Body::System(SystemAction::EndGuest(guest)));
    }
    apply(&mut state, Body::System(SystemAction::Mail(MailStep::Sweep)));
    assert_eq!(state.unneeded_mails(u64::MAX).next(), None, "a mail never expires");
    for meta in state.bodies(0, u64::MAX) {
        let retention_us = state.retention_us(meta.conversation);
        assert_eq!(retention_us, None, "a message never expires: {meta:?}");
    }
    assert_eq!(state.retention_overdue_us(now_us), 0);
    let files = state.file_usage();
    assert!(
        files.limits.keep == FileRetention::AsMessages || files.files + files.link_images == 0,
        "a file never expires"
    );
    assert!(
        uploads.iter().all(|(by, id)| state.upload(*by, *id).is_none()),
        "an upload never expires"
    );
    (0..2).for_each(|_| state.pass_checkpoint(state.applied() + 1));
    assert_eq!(state.checkpoint_due_us(), None, "erasure never ends");
}
