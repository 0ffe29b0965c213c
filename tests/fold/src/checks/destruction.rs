//! No action of anybody but an owner destroys more than one message of other existing accounts before an undo period
//! has passed.
//!
//! A message is destroyed when the entry with its text or with an attachment stops being live. The leader's commands
//! destroy on behalf of whoever has shortened a retention or deleted a channel, so the model charges them to that
//! action. It counts the uptime itself.

use std::collections::{BTreeMap, BTreeSet};

use chat::{
    AccountId, Action, Body, ConversationId, Event, FileAction, FileId, FileRetention,
    MessageAction, Role, Setting, State, SystemAction, TeamAction,
    import::Step,
    limits::{DAY_US, PAGE_MAX},
    undo::Subject,
};

use super::{Breach, Transition};

const DEFAULT_PERIOD_US: u64 = 7 * DAY_US;

#[derive(Debug, Default)]
pub(crate) struct Destruction {
    /// The message to which each entry with a text or the start of an attachment belongs.
    content: BTreeMap<u64, Message>,
    /// It is wider than the state's, which saturates.
    uptime_us: u128,
    /// Whether an owner has replaced the default undo period.
    is_period_chosen: bool,
    /// The actions that wait for the end of their period, by the id that the state gave them.
    delayed: BTreeMap<u64, (Subject, Cause)>,
    /// The last action that has hidden a channel or shortened a retention.
    causes: BTreeMap<Subject, Cause>,
}

#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
struct Message {
    conversation: ConversationId,
    seq: u64,
    author: AccountId,
}

/// An action of somebody who is no owner.
#[derive(Clone, Debug)]
struct Cause {
    index: u64,
    by: Option<AccountId>,
    /// The uptime at which its undo period has passed.
    until_us: u128,
    destroyed: BTreeSet<Message>,
}

impl Destruction {
    /// Forgets the actions that the old rules have allowed. `before` is the last state under those rules.
    pub(crate) fn begin_safe_defaults(&mut self, before: &State) {
        self.is_period_chosen &= before.undo_within_us() > 0;
        self.delayed.clear();
        self.causes.clear();
    }

    /// Checks an executed command. This visits all content, and must precede [`Self::follow`].
    pub(crate) fn check(
        &mut self,
        it: Transition<'_>,
        conversations: &[ConversationId],
    ) -> Option<Breach> {
        let (body, index) = (it.command.body(), it.after.applied());
        let by = body.account();
        if by.and_then(|id| it.before.account(id)).is_some_and(|it| it.role == Role::Owner) {
            return None;
        }
        let period_us =
            if self.is_period_chosen { it.before.undo_within_us() } else { DEFAULT_PERIOD_US };
        let until_us = self.uptime_us + u128::from(period_us);
        let mut own = Cause { index, by, until_us, destroyed: BTreeSet::new() };
        if let Some(by) = by {
            self.record_cause(it, by, &own, conversations);
        }
        for message in self.destroyed(it) {
            let (kind, subject) = delayed_effect(body, message.conversation).unzip();
            let cause = subject.map_or(Some(&mut own), |it| self.causes.get_mut(&it));
            let Some(cause) = cause.filter(|it| self.uptime_us < it.until_us) else { continue };
            if cause.by != Some(message.author) && !it.after.is_deleted(message.author) {
                cause.destroyed.insert(message);
            }
            if cause.destroyed.len() > 1 {
                let Cause { index, destroyed, .. } = cause;
                let detail = format!("entry {index} destroys {destroyed:?}");
                return Some(Breach { kind: kind.unwrap_or(Breach::DESTROYED_AT_ONCE), detail });
            }
        }
        None
    }

    /// Checks that a command during a legal hold takes no text and no attachment of any message out of the live set.
    pub(crate) fn check_hold(&self, it: Transition<'_>) {
        let live = BTreeSet::from_iter(it.after.live());
        let lost = it.before.live().find(|at| self.content.contains_key(at) && !live.contains(at));
        assert_eq!(lost, None, "content leaves the live set during a hold: {}", it.describe());
    }

    /// Follows an executed command.
    pub(crate) fn follow(&mut self, it: Transition<'_>) {
        self.record_content(it);
        let body = it.command.body();
        if let Body::System(SystemAction::Uptime(uptime)) = body {
            self.uptime_us += u128::from(uptime.elapsed_us);
        } else if let Body::System(SystemAction::EndUndoPeriod(id)) = body {
            self.causes.extend(self.delayed.remove(id));
        } else if let Some((by, action)) = body.action()
            && it.before.account(by).is_some_and(|it| it.role == Role::Owner)
        {
            let sets_period = |action: &Action| {
                matches!(action, Action::Team(TeamAction::Set(Setting::UndoWithin { .. })))
            };
            self.is_period_chosen |= if let Action::Batch(parts) = action {
                parts.iter().any(|part| part.action(it.before).is_ok_and(|it| sets_period(&it)))
            } else {
                sets_period(action)
            };
        }
    }

    /// Records everything that may destroy messages later because of this command.
    fn record_cause(
        &mut self,
        Transition { before, after, .. }: Transition<'_>,
        by: AccountId,
        cause: &Cause,
        conversations: &[ConversationId],
    ) {
        let mut record = |subject| self.causes.insert(subject, cause.clone());
        for &id in conversations.iter().filter(|id| before.has_conversation(**id)) {
            let [old_us, new_us] =
                [before, after].map(|it| it.retention_us(id).unwrap_or(u64::MAX));
            if !after.has_conversation(id) {
                record(Subject::Channel(id));
            } else if new_us < old_us {
                record(Subject::ChannelRetention(id));
            }
        }
        if file_retention_us(after) < file_retention_us(before) {
            record(Subject::FileRetention);
        }
        // The id of a new action is at least the index of its entry.
        let [old, new] = [before, after]
            .map(|it| it.pending_actions(by, before.applied(), PAGE_MAX).unwrap_or_default());
        for pending in new.iter().filter(|it| old.iter().all(|old| old.id != it.id)) {
            if after.name(by).is_some_and(|name| name == pending.by) {
                self.delayed.insert(pending.id, (pending.subject, cause.clone()));
            }
        }
    }

    /// The messages that lose their text or an attachment.
    fn destroyed(&self, it: Transition<'_>) -> Vec<Message> {
        let [before, after] = [it.before, it.after].map(|it| readable(it).collect::<Vec<_>>());
        if after.starts_with(&before) {
            return Vec::new();
        }
        let after = BTreeSet::from_iter(after);
        let dead = before.iter().filter(|index| !after.contains(index));
        dead.filter_map(|index| self.content.get(index).copied()).collect()
    }

    fn record_content(&mut self, it: Transition<'_>) {
        let (body, index) = (it.command.body(), it.after.applied());
        let (conversation, seq, files) = if let Body::Import(import)
        | Body::SourcedImport(import, _) = body
            && let Step::Message(new) = &import.step
        {
            (new.conversation, new.seq, new.files.as_slice())
        } else if let Some(
            Event::Message { conversation, seq, .. } | Event::Edited { conversation, seq, .. },
        ) = it.applied.event
        {
            (conversation, seq, attachments(body))
        } else {
            return;
        };
        let stored = it.after.message_at(AccountId(0), conversation, seq);
        let Some(stored) = stored.filter(|it| it.body == Some(index)) else { return };
        let uploader = body.account().unwrap_or_default();
        let starts =
            files.iter().filter_map(|id| it.before.file(uploader, *id).ok()?.chunks.iter().next());
        let message = Message { conversation, seq, author: stored.author };
        self.content.extend(starts.chain([index]).map(|index| (index, message)));
    }
}

/// The live entries without those that a legal hold keeps. For members, such a message is gone at its deletion.
fn readable(state: &State) -> impl Iterator<Item = u64> {
    let kept = BTreeSet::from_iter(state.kept_texts().chain(state.kept_files()));
    state.live().filter(move |index| !kept.contains(index))
}

/// If the command carries out an earlier decision: the kind of breach, and the subject of that decision.
const fn delayed_effect(body: &Body, id: ConversationId) -> Option<(&'static str, Subject)> {
    if let Body::Tick(_) = body {
        Some((Breach::MESSAGES_EXPIRED, Subject::ChannelRetention(id)))
    } else if let Body::FileTick(_) = body {
        Some((Breach::FILES_EXPIRED, Subject::FileRetention))
    } else if let Body::System(SystemAction::EndUndoPeriod(_)) = body {
        Some((Breach::PURGED_EARLY, Subject::Channel(id)))
    } else {
        None
    }
}

fn file_retention_us(state: &State) -> u64 {
    match state.file_usage().limits.keep {
        FileRetention::For { within_us } => within_us,
        FileRetention::AsMessages => u64::MAX,
    }
}

fn attachments(body: &Body) -> &[FileId] {
    if let Some((
        _,
        Action::File(FileAction::Post { files, .. })
        | Action::Message(MessageAction::PostInThread { files, .. }),
    )) = body.action()
    {
        files
    } else {
        &[]
    }
}
