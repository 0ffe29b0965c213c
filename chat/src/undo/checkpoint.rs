//! Checkpoint sections for the undo period and the pending actions.

use super::{
    DELETED_ACCOUNTS_MAX, DELETED_CHANNELS_MAX, Delayed, Pending, Subject, channel::FormerMember,
    check_undo_within,
};
use crate::{
    checkpoint::section::{Section, all, channels, item},
    id::{AccountId, ConversationId},
    limits,
    retention::RetentionPolicy,
    threads::follows::Follow,
    uptime::Period,
};

/// Has at most one item: the period, and whether the state is from a backup.
pub(crate) const PERIOD: Section = Section {
    tag: 74,
    name: "undo_period",
    items: |state| {
        all(Some((state.undo.within_us, state.undo.is_restored))
            .filter(|it| *it != (0, false))
            .into_iter())
    },
    load: |state, bytes| {
        (state.undo.within_us, state.undo.is_restored) = item(bytes)?;
        check_undo_within(state.undo.within_us).ok()
    },
    check: |_, _| {},
};

pub(crate) const PENDING: Section = Section {
    tag: 75,
    name: "pending_actions",
    items: |state| all(state.undo.pending.values()),
    load: |state, bytes| {
        let pending = item::<Pending>(bytes)?;
        // Performing the action needs its channel, and a period that cannot overflow.
        let can_perform = match pending.action {
            Delayed::DeleteChannel { channel, .. } => {
                state.conversations.get(&channel)?.is_deleted()
            }
            Delayed::ChannelRetention { channel, keep, .. } => {
                state.has_channel(channel)
                    && keep.period_us(false, None) <= Some(limits::RETENTION_US_MAX)
            }
            Delayed::TeamRetention { within_us } | Delayed::FileRetention { within_us } => {
                within_us <= limits::RETENTION_US_MAX
            }
            Delayed::UndoPeriod { within_us } => check_undo_within(within_us).is_ok(),
            Delayed::EndLegalHold => true,
            Delayed::DeleteAccount { account, .. } => {
                state.accounts.get(account).is_some_and(|it| it.suspended && !it.deleted)
                    && !state.is_bot(account)
            }
        };
        state.accounts.get(pending.by).filter(|_| can_perform)?;
        state.undo.pending.push(pending.action.subject(), pending).ok()
    },
    check: |state, policy| {
        policy.limit(state.deleted_by_owners(), DELETED_CHANNELS_MAX);
        policy.limit(state.deleted_accounts().count(), DELETED_ACCOUNTS_MAX);
        for (id, _) in channels(state).filter(|(_, it)| it.is_deleted) {
            policy.require(
                id,
                "never_erased",
                state.undo.pending.contains_key(&Subject::Channel(id)),
            );
        }
        for &Pending { id, action, .. } in state.undo.pending.values() {
            let is_valid = match action {
                Delayed::DeleteChannel { private: true, is_default, .. } => !is_default,
                Delayed::DeleteChannel { channel, .. } => !state.is_direct_or_group(channel),
                Delayed::ChannelRetention { keep, is_capped, .. } => {
                    keep.is_valid() && !(is_capped && keep == RetentionPolicy::TeamDefault)
                }
                Delayed::TeamRetention { within_us } | Delayed::FileRetention { within_us } => {
                    limits::retention(within_us).is_ok()
                }
                Delayed::UndoPeriod { .. }
                | Delayed::EndLegalHold
                | Delayed::DeleteAccount { .. } => true,
            };
            let mut require = policy.about(id);
            require("invalid_action", is_valid);
            require("future_index", id <= state.applied().max(state.undo.ahead_id));
        }
    },
};

/// Has at most one item.
pub(crate) const AHEAD_ID: Section = Section {
    tag: 97,
    name: "pending_ahead_id",
    items: |state| all(Some(state.undo.ahead_id).filter(|id| *id > 0).into_iter()),
    load: |state, bytes| {
        state.undo.ahead_id = item(bytes)?;
        Some(())
    },
    check: |_, _| {},
};

pub(crate) const MEMBERS: Section = Section {
    tag: 76,
    name: "former_members",
    items: |state| all(state.undo.members.iter()),
    load: |state, bytes| {
        let ((id, account), member) = item::<((ConversationId, AccountId), FormerMember)>(bytes)?;
        let channel = state.conversations.get(&id);
        state.accounts.get(account)?;
        (id.0 <= state.applied()
            && channel.is_none_or(|it| member.read_upto <= it.posts.last_seq()))
        .then_some(())?;
        state.undo.members.push((id, account), member).ok()
    },
    check: |state, policy| {
        for (&key, member) in state.undo.members.iter() {
            let mut require = policy.about(key);
            require("not_deleted", state.channel_at(key.0).is_some_and(|it| it.is_deleted));
            require("future_index", member.joined <= state.applied());
        }
    },
};

pub(crate) const FOLLOWS: Section = Section {
    tag: 77,
    name: "former_follows",
    items: |state| all(state.undo.follows.iter()),
    load: |state, bytes| {
        let (key, follow) = item::<((ConversationId, AccountId, u64), Follow)>(bytes)?;
        state.undo.follows.push(key, follow).ok()
    },
    check: |state, policy| {
        for (&(id, account, root), &follow) in state.undo.follows.iter() {
            let mut require = policy.about((id, account));
            require("not_a_member", state.undo.members.contains_key(&(id, account)));
            require("invalid_thread", state.is_valid_follow((id, root), follow));
        }
    },
};

pub(crate) const PENDING_PERIODS: Section = Section {
    tag: 95,
    name: "pending_periods",
    items: |state| all(state.undo.pending.iter().filter_map(|(key, it)| Some((key, it.period?)))),
    load: |state, bytes| {
        let (subject, period) = item::<(Subject, Period)>(bytes)?;
        state.undo.pending.get_mut(&subject)?.period = Some(period);
        Some(())
    },
    check: |state, policy| {
        for it in state.undo.pending.values() {
            policy.require(
                it.id,
                "invalid_period",
                it.period.is_some() == state.uptime().is_some(),
            );
        }
    },
};

pub(crate) const ABANDONED: Section = Section {
    tag: 106,
    name: "abandoned_channels",
    items: |state| all(state.undo.abandoned.keys()),
    load: |state, bytes| {
        let id = item::<ConversationId>(bytes)?;
        state.undo.is_pending(Subject::Channel(id)).then(|| state.charge_abandoned(id))
    },
    check: |_, _| {},
};
