//! An import notifies nobody, and its entries are either kept or erased.

use chat::{AccountId, AffectedAccounts, Body};

use super::Transition;

pub(super) const fn is_step(body: &Body) -> bool {
    matches!(body, Body::Import(_) | Body::SourcedImport(..))
}

/// Checks a step's erasure deadline. No erasure may be pending before it.
pub(super) fn step(it: Transition<'_>) {
    let is_erased = it.after.checkpoint_due_us().is_some();
    let message = it.command.body().imported_message();
    if message.is_some_and(|it| !it.text.is_empty() || !it.files.is_empty()) {
        let is_kept = it.after.live().any(|index| index == it.after.applied());
        assert_ne!(is_kept, is_erased, "a message is either kept or erased: {}", it.describe());
    } else if is_step(it.command.body()) && !it.is_executed() {
        assert!(!is_erased, "a step without content needs erasure: {}", it.describe());
    }
}

/// Checks that a step gives these accounts nothing new to read.
pub(crate) fn is_silent(it: Transition<'_>, accounts: &[AccountId]) {
    let Transition { before, after, applied, .. } = it;
    if !is_step(it.command.body()) {
        return;
    }
    let affected = after.affected_by(it.command, applied.event.as_ref());
    assert!(applied.event.is_some() || affected == AffectedAccounts::Nobody);
    for &account in accounts {
        assert_eq!(before.unread(account), after.unread(account), "{}", it.describe());
        assert_eq!(
            after.backlog(account, before.applied()).page(after, 1),
            [],
            "{}",
            it.describe()
        );
    }
}
