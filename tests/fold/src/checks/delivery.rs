//! An event reaches exactly its readers, and everybody who is affected by an entry is woken.

use chat::{
    AccountId, Action, AffectedAccounts, Body, Event, MessageId, SessionId, State, SystemAction,
    TeamAction, limits::LEVEL_18,
};

use super::{Readers, Transition};

/// Checks that those of the accounts whose subscribers are not woken have nothing to learn from the entry.
pub(crate) fn wakeups(it: Transition<'_>, accounts: &[AccountId]) {
    let Transition { before, after, applied, .. } = it;
    let affected = after.affected_by(it.command, applied.event.as_ref());
    let conversation = applied.event.and_then(|event| after.conversation_audience(&event));
    for &account in accounts {
        // The engine's subscriber list makes the same choice.
        let is_woken = match (affected, conversation) {
            (AffectedAccounts::Nobody, _) => false,
            (AffectedAccounts::Only(two), _) => two.contains(&account),
            (AffectedAccounts::Everyone, Some((id, also))) => {
                also == Some(account) || after.is_member(account, id)
            }
            (AffectedAccounts::Everyone, None) => true,
        };
        if is_woken {
            continue;
        }
        let describe = || format!("account {account} is not woken: {}", it.describe());
        assert!(applied.event.is_none_or(|event| !after.sees(account, &event)), "{}", describe());
        let now_us = after.time_us();
        let access = |state: &State| (state.sessions(account, now_us), state.is_guest(account));
        assert_eq!(access(before), access(after), "{}", describe());
        for token in before.api_tokens(account, SessionId(0), usize::MAX, now_us) {
            let works = |state: &State| state.is_session(account, token.id, now_us);
            assert!(works(after) || !works(before), "{}", describe());
        }
    }
}

/// Checks which of the accounts receive the entry's event. `readers` must have followed the entry.
pub(crate) fn audience(it: Transition<'_>, readers: &Readers, accounts: &[AccountId]) {
    let (state, index) = (it.after, it.after.applied());
    let Some(event) = it.applied.event else { return };
    assert!(it.is_executed() && event.index() == index, "a wrong event: {}", it.describe());
    for &account in accounts {
        let describe = || format!("account {account} and the event of {}", it.describe());
        let receives = state.sees(account, &event);
        assert!(must_receive(it, event, account).is_none_or(|it| it == receives), "{}", describe());
        if state.has_safe_defaults() && matches!(event, Event::Member { .. }) {
            let is_own = |it| matches!(it, Event::Member { account: of, .. } if of == account);
            let is_told = state.bot_departures(&event).any(is_own);
            assert_eq!(is_told, leaves_with_manager(it, account), "{}", describe());
        }
        // A member's departure names the channel to that account for the last time.
        if receives
            && let Some((id, also)) = state.conversation_audience(&event)
            && also != Some(account)
        {
            assert!(readers.may_read(account, id), "{}", describe());
        }
        if receives && let Some((id, seq)) = event.message() {
            let body = state.message_at(account, id, seq).map(|it| it.body);
            let is_deleted = matches!(event, Event::Deleted { .. });
            assert_eq!(body, Some((!is_deleted).then_some(index)), "{}", describe());
        }
    }
}

/// Checks that an entry adds a message only for those who may read it, and changes the unread count only of affected
/// accounts. This visits all conversations of each account.
pub(crate) fn messages(it: Transition<'_>, readers: &Readers, accounts: &[AccountId]) {
    let Transition { before, after, applied, .. } = it;
    let affected = after.affected_by(it.command, applied.event.as_ref());
    for &account in accounts {
        let describe = || format!("account {account} after {}", it.describe());
        let is_affected = affected == AffectedAccounts::Everyone
            || matches!(affected, AffectedAccounts::Only(two) if two.contains(&account));
        if !is_affected && !is_untold(it, account) {
            assert_eq!(before.unread(account), after.unread(account), "{}", describe());
        }
        let Some(event) = applied.event else { continue };
        let is_public = |id| after.reads(AccountId(0), id) && !readers.is_guest(account);
        let is_readable = matches!(event, Event::Message { conversation, .. }
            if after.sees(account, &event) || is_public(conversation));
        let found = after.message(account, MessageId(after.applied()));
        let view = found.ok().and_then(|meta| after.view(account, &meta, Some(it.command)));
        assert_eq!(view.is_some(), is_readable, "{}", describe());
    }
}

/// Whether the account must receive the event, or `None` if it may.
fn must_receive(it: Transition<'_>, event: Event, reader: AccountId) -> Option<bool> {
    let Transition { before, after, .. } = it;
    if is_untold(it, reader) {
        return Some(false);
    }
    let is_own = match it.command.body().action() {
        Some((_, Action::Team(TeamAction::StopRepeating { id, .. }))) => {
            before.scheduled_item(reader, *id).is_some()
        }
        _ => owner(it.command.body()) == Some(reader),
    };
    let (exists, is_guest) = (!after.is_deleted(reader), after.is_guest(reader));
    Some(match event {
        Event::Read { .. }
        | Event::ReadAll { .. }
        | Event::Preference { .. }
        | Event::Saved { .. }
        | Event::Scheduled { .. }
        | Event::Thread { .. }
        | Event::Closed { .. }
        | Event::Deleted { only_for: Some(_), .. } => is_own,
        Event::Message { conversation, .. }
        | Event::Deleted { conversation, only_for: None, .. }
        | Event::Expired { conversation, .. }
        | Event::Pins { conversation, .. } => after.is_member(reader, conversation),
        Event::Edited { conversation, seq, .. }
        | Event::Reaction { conversation, seq, .. }
        | Event::Previews { conversation, seq, .. } => {
            after.is_member(reader, conversation)
                && after.message_at(reader, conversation, seq).is_some_and(|it| it.body.is_some())
        }
        Event::Member { conversation, .. } => {
            before.is_member(reader, conversation) || after.is_member(reader, conversation)
        }
        Event::Channel { conversation, .. } => after.reads(reader, conversation),
        // These levels can lose the name of a channel that is deleted again, and then tell only its members.
        Event::ChannelDeleted { conversation, private: false, .. }
            if it.level < LEVEL_18
                && before.was_restored_since(conversation, 0)
                && before.reads(reader, conversation)
                && !before.is_member(reader, conversation) =>
        {
            return None;
        }
        Event::ChannelDeleted { conversation, .. } | Event::MadePrivate { conversation, .. } => {
            exists && before.reads(reader, conversation)
        }
        Event::AccountChanged { account, .. } | Event::AccountRenamed { account, .. } => {
            exists && after.knows(reader, account)
        }
        // A guest also knows the former members who have written in their conversations.
        Event::AccountDeleted { account, .. } if !before.knows(reader, account) => return None,
        Event::ImportEnded { .. } => exists && !is_guest,
        Event::AccountDeleted { .. }
        | Event::TeamChanged { .. }
        | Event::Emoji { .. }
        | Event::InviteAccepted { .. } => exists,
    })
}

/// The levels below 19 are frozen with this fault: the entry's one event is the manager's.
fn is_untold(it: Transition<'_>, bot: AccountId) -> bool {
    !it.after.has_safe_defaults() && leaves_with_manager(it, bot)
}

/// Whether the account is a bot that leaves a private channel with its manager.
fn leaves_with_manager(it: Transition<'_>, bot: AccountId) -> bool {
    let Some(Event::Member { conversation, .. } | Event::ChannelDeleted { conversation, .. }) =
        it.applied.event
    else {
        return false;
    };
    let leaves =
        |id| it.before.is_member(id, conversation) && !it.after.is_member(id, conversation);
    let is_deletion = matches!(
        it.command.body().action(),
        Some((_, Action::Team(TeamAction::DeleteChannel { .. })))
    );
    let manager = || it.before.undeleted_account(&it.before.bot_manager(bot)?);
    !is_deletion && leaves(bot) && manager().is_some_and(leaves)
}

/// The account whose personal data the command changes.
const fn owner(body: &Body) -> Option<AccountId> {
    if let Some(due) = body.due() {
        Some(due.account)
    } else if let Body::System(SystemAction::Repeat(due)) = body {
        Some(due.account)
    } else if let Body::System(SystemAction::ExpireScheduled(account)) = body {
        Some(*account)
    } else {
        body.account()
    }
}
