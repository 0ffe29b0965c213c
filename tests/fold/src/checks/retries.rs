//! A repeated command changes nothing, and gets the first outcome.

use chat::{
    Action, Body, MessageAction, Rejection, State, SystemAction,
    limits::{LEVEL_7, TICK_FILES_MAX, TICK_MESSAGES_MAX},
    link_previews::PreviewStep,
};

use super::Transition;

/// The fields with the remembered requests, a token's last use, and the count of wrong codes.
const CHANGED_BY_REJECTIONS: [&str; 4] = ["accounts", "floor", "api_tokens", "second_factors"];

/// Checks a command that was rejected, or that repeats an earlier entry.
pub(super) fn without_effect(it: Transition<'_>) {
    if it.is_executed() {
        return;
    }
    let mut changed = it.changed_fields();
    if it.applied.outcome.is_err() && !super::imports::is_step(it.command.body()) {
        changed.retain(|field| !CHANGED_BY_REJECTIONS.contains(field));
    }
    // These levels are frozen with this fault.
    if it.level < LEVEL_7 && it.applied.outcome == Err(Rejection::LastModerator) {
        changed.retain(|field| *field != "conversations");
    }
    assert_eq!(changed, [""; 0], "a rejection or a retry has an effect: {}", it.describe());
}

/// Checks the second of two consecutive entries with the same command.
pub(super) fn repeated(first: Transition<'_>, second: Transition<'_>) {
    if is_continued(first) || is_wrong_code(first) {
        return;
    }
    let describe = || format!("{} after {:?}", second.describe(), first.applied);
    assert_eq!(second.applied.event, None, "a retry has an event: {}", describe());
    let mut changed = second.changed_fields();
    changed.retain(|field| !renewed_fields(first).contains(field));
    assert_eq!(changed, [""; 0], "a retry has an effect: {}", describe());
    let is_same = match (first.applied.outcome, second.applied.outcome) {
        // The command may have ended its own session, or the microsecond between the entries may have.
        (_, Err(Rejection::SessionEnded | Rejection::RequestIdExpired)) => true,
        (Ok(_), _) if !returns_first_outcome(first.command.body()) => true,
        (Ok(first), Ok(second)) => second.repeated && first.response == second.response,
        (first, second) => first == second,
    };
    assert!(is_same, "a retry has another outcome: {}", describe());
}

/// Whether the command is a tick that may have stopped at its limit, so that the next one deletes more.
fn is_continued(first: Transition<'_>) -> bool {
    let files = |state: &State| state.file_usage().files + state.file_usage().link_images;
    let body = first.command.body();
    matches!(body, Body::Tick(tick) if tick.upto > TICK_MESSAGES_MAX as u64)
        || (matches!(body, Body::FileTick(_))
            && files(first.before) - files(first.after) == TICK_FILES_MAX)
}

/// Whether the command is a sign-in with a wrong code, which is not remembered, and so counts again.
fn is_wrong_code(first: Transition<'_>) -> bool {
    matches!(first.command.body(), Body::VerifiedSignIn(_))
        && first.applied.outcome == Err(Rejection::SecondFactorInvalid)
}

/// The fields in which a command that the fold does not remember renews its record.
#[expect(clippy::wildcard_enum_match_arm, reason = "no other retry may change anything")]
const fn renewed_fields(first: Transition<'_>) -> &'static [&'static str] {
    match first.command.body() {
        // These store the time of their entry.
        Body::System(SystemAction::LastCheck(..)) => &["identities"],
        Body::System(SystemAction::WebhookAttempts(_)) => &["webhooks"],
        Body::Act { action: Action::Message(MessageAction::MarkAsOf { .. }), .. } => {
            &["api_tokens"]
        }
        Body::Act { .. } if matches!(first.applied.outcome, Err(Rejection::OutOfOrder)) => {
            &["api_tokens"]
        }
        // A new upload replaces the first.
        Body::System(SystemAction::Preview(_, PreviewStep::BeginImage(..))) => {
            &["files", "link_previews"]
        }
        // The fold looks for an earlier record only after this index, and no node names a future one.
        Body::System(SystemAction::BackupTaken { index, .. })
            if *index >= first.after.applied() =>
        {
            &["audit"]
        }
        _ => &[],
    }
}

/// The fold does not remember the outcomes of the nodes' own commands, of import steps, or of `MarkAsOf`.
const fn returns_first_outcome(body: &Body) -> bool {
    !matches!(
        body,
        Body::Tick(_)
            | Body::FileTick(_)
            | Body::System(_)
            | Body::Due(_)
            | Body::RepeatedDue(..)
            | Body::Import(_)
            | Body::SourcedImport(..)
            | Body::Act { action: Action::Message(MessageAction::MarkAsOf { .. }), .. }
    )
}
