//! Checkpoint sections for the undo period and the pending actions.

use super::{
    DELETED_CHANNELS_MAX, Delayed, Pending, Subject, channel::FormerMember, check_undo_within,
};
use crate::{
    checkpoint::section::{Section, all, item},
    id::{AccountId, ConversationId},
    limits,
    retention::RetentionPolicy,
    state::State,
    threads::follows::Follow,
};

/// Has at most one item: the period, and whether the state is from a backup.
pub(crate) const PERIOD: Section = Section {
    tag: 74,
    items: |state| {
        all(Some((state.undo.within_us, state.undo.is_restored))
            .filter(|it| *it != (0, false))
            .into_iter())
    },
    load: |state, bytes| {
        (state.undo.within_us, state.undo.is_restored) = item(bytes)?;
        check_undo_within(state.undo.within_us).ok()
    },
};

pub(crate) const PENDING: Section = Section {
    tag: 75,
    items: |state| all(state.undo.pending.values()),
    load: |state, bytes| {
        let pending = item::<Pending>(bytes)?;
        let is_valid = match pending.action {
            Delayed::DeleteChannel { channel, private, is_default } => {
                let deleted = state.conversations.get(&channel).filter(|it| it.is_deleted())?;
                // Deleted channels sort first.
                state.undo.pending.len() < DELETED_CHANNELS_MAX
                    && if private { !is_default } else { !deleted.is_group() }
            }
            Delayed::ChannelRetention { channel, keep, is_capped } => {
                let is_period_valid = match keep {
                    RetentionPolicy::For { within_us } => limits::retention(within_us).is_ok(),
                    RetentionPolicy::Forever => true,
                    RetentionPolicy::TeamDefault => !is_capped,
                };
                is_period_valid && state.has_conversation(channel) && state.is_channel(channel)
            }
            Delayed::TeamRetention { within_us } | Delayed::FileRetention { within_us } => {
                limits::retention(within_us).is_ok()
            }
            Delayed::UndoPeriod { within_us } => check_undo_within(within_us).is_ok(),
        };
        state.accounts.get(pending.by)?;
        (is_valid && pending.id <= state.applied()).then_some(())?;
        state.undo.pending.push(pending.action.subject(), pending).ok()
    },
};

pub(crate) const MEMBERS: Section = Section {
    tag: 76,
    items: |state| all(state.undo.members.iter()),
    load: |state, bytes| {
        let ((id, account), member) = item::<((ConversationId, AccountId), FormerMember)>(bytes)?;
        let channel = state.conversations.get(&id).filter(|it| it.is_deleted())?;
        state.accounts.get(account)?;
        (member.joined <= state.applied() && member.read_upto <= channel.posts.last_seq())
            .then_some(())?;
        state.undo.members.push((id, account), member).ok()
    },
};

pub(crate) const FOLLOWS: Section = Section {
    tag: 77,
    items: |state| all(state.undo.follows.iter()),
    load: |state, bytes| {
        let (key, follow) = item::<((ConversationId, AccountId, u64), Follow)>(bytes)?;
        let (id, account, root) = key;
        state.undo.members.get(&(id, account))?;
        state.is_valid_follow((id, root), follow).then_some(())?;
        state.undo.follows.push(key, follow).ok()
    },
};

impl State {
    /// Whether every deleted channel has a pending action, without which it would never be erased.
    pub(crate) fn are_deleted_channels_pending(&self) -> bool {
        let mut deleted = self.conversations.iter().filter(|(_, it)| it.is_deleted());
        deleted.all(|(id, _)| self.undo.pending.contains_key(&Subject::Channel(*id)))
    }
}
