//! The properties of every reachable state.

mod queries;
mod readers;

use std::{collections::BTreeMap, convert::Infallible};

use chat::{
    Body, Command, ConversationId, FileId, FileRetention, RequestId, State, SystemAction,
    email::{MailId, MailStep},
    limits::DAY_US,
    undo::UNDO_WITHIN_US_MAX,
};
use fastrand::Rng;

pub(crate) use self::{queries::queries, readers::Readers};

/// Checks that a checkpoint loads to an equal state, and returns that.
pub(crate) fn reloaded(state: &State, level: u16) -> State {
    assert_eq!(state.policy_violations(), [], "a policy rule is broken");
    let mut buffers = Vec::new();
    let Ok(()) = state.write_checkpoint(&mut |buffer: &[u8]| {
        buffers.push(Ok::<_, Infallible>(buffer.to_vec()));
        Ok::<_, Infallible>(())
    });
    let loaded = State::read_checkpoint(buffers).expect("the checkpoint loads").at_level(level);
    assert!(
        loaded == *state,
        "the checkpoint loads to another state:\n{}",
        difference(state, &loaded)
    );
    loaded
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

/// Checks that a backup loads, and returns the state of a cluster that is restored from it.
pub(crate) fn restored(state: &State, level: u16, rng: &mut Rng) -> State {
    let options = [
        std::convert::identity,
        State::without_files,
        State::without_invites,
        State::without_sealed,
        State::with_scheduled_held,
    ];
    let backup = options[rng.usize(..options.len())](state.clone().without_sessions());
    let mut restored = reloaded(&backup, level).at_level(0);
    restored.pass_level(restored.applied() + 1, level);
    restored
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

/// Checks that the leader's ticks and checkpoints remove everything that has expired.
pub(crate) fn expiry(mut state: State) {
    let (entries, now_us) = (state.applied(), state.time_us() + 400 * DAY_US);
    // The first chunk of a file usually follows the entry that began it.
    let uploads: Vec<_> = state.written().map(|(index, by)| (by, FileId(index - 1))).collect();
    let apply = |state: &mut State, body| {
        assert!(state.applied() <= 2 * entries, "ticks make no progress");
        state.apply(state.applied() + 1, now_us, &Command::new(RequestId::new(0, 0), body));
    };
    // After a restore, the first round only restarts the periods.
    for at_us in [now_us - 2 * UNDO_WITHIN_US_MAX, now_us] {
        while let Some(action) = state.undo_due(at_us) {
            assert!(state.applied() <= 2 * entries, "a period never ends");
            let command = Command::new(RequestId::new(0, 0), Body::System(action));
            state.apply(state.applied() + 1, at_us, &command);
        }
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
    assert!((0..entries).all(|id| state.mail(MailId(id)).is_none()), "a mail never expires");
    for meta in state.bodies(0, u64::MAX) {
        assert!(
            state.retention_us(meta.conversation).is_none(),
            "a message never expires: {meta:?}"
        );
    }
    assert_eq!(state.retention_overdue_us(now_us), 0);
    let files = state.file_usage();
    assert!(
        files.limits.keep == FileRetention::AsMessages || files.files == 0,
        "a file never expires"
    );
    assert!(
        uploads.iter().all(|(by, id)| state.upload(*by, *id).is_none()),
        "an upload never expires"
    );
    (0..2).for_each(|_| state.pass_checkpoint(state.applied() + 1));
    assert_eq!(state.checkpoint_due_us(), None, "erasure never ends");
}
