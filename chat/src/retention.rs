//! Message retention: each channel's policy, and the deletion of expired messages.
//!
//! The leader finds expired messages and proposes a [`Tick`]. The fold checks it against the [uptime](crate::uptime), or
//! below level 17 against the entry's time.

use alloc::vec::Vec;
use core::ops::Bound;

use serde::{Deserialize, Serialize};

use crate::{
    accounts::Role,
    apply::Entry,
    checkpoint::section::{Section, all, item},
    files::FileRetention,
    id::{AccountId, ConversationId, FileId},
    limits::{self, LEVEL_7, shrinkable},
    messages::packed::Post,
    outcome::{Applied, CommandResponse, Event},
    rejection::Rejection,
    state::State,
    undo::{Delayed, is_shorter},
    uptime::{ExpiryTime, normal_delay_us},
};

/// Expired messages that one entry deletes.
pub const TICK_MESSAGES_MAX: usize = shrinkable(1_024);

/// A channel's message retention.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub enum RetentionPolicy {
    /// Use the team's retention.
    TeamDefault,
    /// Keep messages forever.
    Forever,
    /// Keep messages for a fixed period.
    For {
        /// In microseconds.
        within_us: u64,
    },
}

impl RetentionPolicy {
    pub(crate) fn is_valid(self) -> bool {
        self.period_us(false, None).is_none_or(|within_us| limits::retention(within_us).is_ok())
    }

    /// The resulting period under the team's retention `team_us`, or `None` for forever.
    pub(crate) fn period_us(self, is_capped: bool, team_us: Option<u64>) -> Option<u64> {
        let own_us = match self {
            Self::For { within_us } => Some(within_us),
            Self::Forever => None,
            Self::TeamDefault => team_us,
        };
        if is_capped { own_us.into_iter().chain(team_us).min() } else { own_us }
    }
}

/// Deletes expired messages and notices. The leader proposes it, and the fold checks it.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct Tick {
    /// The conversation.
    pub conversation: ConversationId,
    /// Up to this `seq`, but no more than [`TICK_MESSAGES_MAX`] messages.
    pub upto: u64,
}

/// A conversation's retention, and its deletion progress.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub(crate) struct ChannelRetention {
    pub(crate) keep: RetentionPolicy,
    /// All messages up to this `seq` are deleted.
    pub(crate) deleted_upto: u64,
    /// Whether a shorter team retention overrides `keep`. Stored in its own checkpoint section.
    #[serde(skip)]
    pub(crate) is_capped: bool,
}

impl State {
    /// A conversation's retention period in microseconds, or `None` for forever.
    #[must_use]
    pub fn retention_us(&self, id: ConversationId) -> Option<u64> {
        let ChannelRetention { keep, is_capped, .. } = self.channel_retention(id);
        keep.period_us(is_capped, self.settings.retention_us)
    }

    /// Scans up to `count` conversations after `after` for messages that have expired at `time`. Returns a tick
    /// for the first match, if any, and the cursor for the next scan, which wraps around at the end.
    #[must_use]
    pub fn due(
        &self,
        after: ConversationId,
        count: usize,
        time: impl Into<ExpiryTime>,
    ) -> (Option<Tick>, ConversationId) {
        let (time, mut last) = (time.into(), ConversationId::default());
        let all = self.conversations.after(Bound::Excluded(&after));
        for (scanned, &id) in all.map(|(id, _)| id).enumerate() {
            if scanned == count {
                return (None, last);
            }
            last = id;
            let expired = self.expired_messages(id, time, u64::MAX);
            // A full batch of deleted messages needs a tick too, or the ones behind it would never be reached.
            if (expired.len() == TICK_MESSAGES_MAX
                || expired.iter().any(|post| post.text.is_some()))
                && let Some(newest) = expired.last()
            {
                return (Some(Tick { conversation: id, upto: newest.seq }), last);
            }
            let expired_upto_us = self.expired_upto_us(id, time);
            if expired_upto_us
                .is_some_and(|upto| self.notices.oldest_us(id).is_some_and(|oldest| oldest <= upto))
            {
                return (Some(Tick { conversation: id, upto: 0 }), last);
            }
        }
        (None, ConversationId::default())
    }

    /// The longest time for which a message or an attachment has outlived its retention period by the date. It is 0 while
    /// that is within the normal delay, and during a legal hold. This visits every conversation.
    #[must_use]
    pub fn retention_overdue_us(&self, date_us: u64) -> u64 {
        if self.has_legal_hold() {
            return 0;
        }
        let messages = self.conversations.iter().filter_map(|(id, conversation)| {
            let period_us = self.retention_us(*id)?;
            let posts = conversation.posts.after(self.channel_retention(*id).deleted_upto);
            let mut expired =
                posts.take_while(|it| it.time_us <= date_us.saturating_sub(period_us));
            Some((expired.find(|post| post.text.is_some())?.time_us, period_us))
        });
        let oldest_file = self.files.iter().next().map(|(_, file)| file.begun_us);
        let oldest = messages.chain(oldest_file.zip(self.files.limits.keep.period_us()));
        let overdue = oldest.filter_map(|(since_us, period_us)| {
            let overdue_us = date_us.saturating_sub(period_us).saturating_sub(since_us);
            (overdue_us > normal_delay_us(period_us)).then_some(overdue_us)
        });
        overdue.max().unwrap_or(0)
    }

    /// The numbers of messages and of attachments that confirming this date would delete, at once or after a legal hold.
    #[must_use]
    pub fn expired_at(&self, date_us: u64) -> (usize, usize) {
        let aged_upto_us = |period_us| self.uncertain_times.aged_upto_us(period_us, date_us);
        let messages = self.conversations.iter().filter_map(|(id, conversation)| {
            let upto_us = aged_upto_us(self.retention_us(*id)?)?;
            let posts = conversation.posts.after(self.channel_retention(*id).deleted_upto);
            let expired = posts.take_while(|post| post.time_us <= upto_us);
            Some(expired.filter(|post| post.text.is_some()).count())
        });
        let files = self.files.old(aged_upto_us, false, FileId(u64::MAX));
        let sent = files.filter_map(|id| self.files.get(id)?.attached_to);
        (messages.sum(), sent.count())
    }

    /// Whether the team, a channel or the files have a retention period.
    #[must_use]
    pub fn has_retention(&self) -> bool {
        self.retention_periods_us().next().is_some()
    }

    /// Removes every retention period, including the pending ones, so that nothing expires after a restore.
    #[must_use]
    pub fn without_retention(mut self) -> Self {
        (self.settings.retention_us, self.files.limits.keep) = (None, FileRetention::AsMessages);
        self.undo.withdraw_retentions();
        for id in self.retention.keys().copied().collect::<Vec<_>>() {
            if self.retention_us(id).is_some() {
                self.store_channel_retention(id, RetentionPolicy::TeamDefault, false);
            }
        }
        self
    }

    /// The log time up to which a conversation has expired. Nothing does during a legal hold.
    fn expired_upto_us(&self, id: ConversationId, time: ExpiryTime) -> Option<u64> {
        self.aged_upto_us(self.retention_us(id).filter(|_| !self.has_legal_hold())?, time)
    }

    /// The oldest expired messages up to `upto` that no earlier tick has processed.
    fn expired_messages(&self, id: ConversationId, time: ExpiryTime, upto: u64) -> Vec<Post> {
        let Some(period_us) = self.retention_us(id) else { return Vec::new() };
        let Some(upto_us) = self.expired_upto_us(id, time) else { return Vec::new() };
        let Some(conversation) = self.conversations.get(&id) else { return Vec::new() };
        let deleted_upto = self.retention.get(&id).map_or(0, |retention| retention.deleted_upto);
        let posts = conversation.posts.after(deleted_upto).take(TICK_MESSAGES_MAX);
        // An imported message has its original time, which says nothing about when it was logged.
        let is_recent_import = |post: &Post| {
            post.seq <= conversation.annotations.imported.upto
                && post.time_us > time.date_us.saturating_sub(period_us)
        };
        posts
            .take_while(|it| it.seq <= upto && it.time_us <= upto_us && !is_recent_import(it))
            .collect()
    }

    /// Deletes each expired message as its author would, which keeps unread counts correct.
    pub(crate) fn tick(&mut self, entry: Entry, tick: &Tick) -> Applied {
        let Tick { conversation: id, upto } = *tick;
        let expired = self.expired_messages(id, self.expiry_time(entry), upto);
        if let Some(upto_us) = self.expired_upto_us(id, self.expiry_time(entry)) {
            self.notices.remove_upto(id, upto_us);
        }
        let mut is_changed = false;
        for post in &expired {
            if let Some(author) = self.accounts.author(post.author) {
                self.remove_files_of(entry, id, post.seq);
                if self.conversation_known_mut(id).delete_own(author, *post) {
                    self.uncount_former_own(id, author, post.seq);
                    is_changed = true;
                }
            }
        }
        if let Some(last) = expired.last() {
            self.retention.insert(
                id,
                ChannelRetention { deleted_upto: last.seq, ..self.channel_retention(id) },
            );
        }
        if is_changed {
            self.erasure.record_deletion(entry.time_us);
        }
        let upto = expired.last().map_or(0, |last| last.seq);
        let event = Event::Expired { index: entry.index, conversation: id, upto };
        Applied::fresh(Ok((CommandResponse::SettingChanged, is_changed.then_some(event))))
    }

    /// Sets a conversation's retention. Deleted messages stay deleted.
    ///
    /// From [`LEVEL_7`] on, only an owner's value can exceed the team's retention. Repeating the current value
    /// does not lower it, so saving an unchanged setting never deletes messages.
    pub(crate) fn set_channel_retention(
        &mut self,
        entry: Entry,
        by: AccountId,
        id: ConversationId,
        keep: RetentionPolicy,
    ) -> Result<(), Rejection> {
        if let RetentionPolicy::For { within_us } = keep {
            limits::retention(within_us)?;
        }
        let before = self.channel_retention(id);
        let is_capped = self.level >= LEVEL_7
            && self.account_known(by).role != Role::Owner
            && keep != RetentionPolicy::TeamDefault
            && (before.is_capped || keep != before.keep);
        // A team retention that is about to take effect counts too, or the channel would get only the rest of its period.
        let teams_us = [
            self.settings.retention_us,
            self.undo.team_retention_us().or(self.settings.retention_us),
        ];
        let shortens = teams_us.into_iter().any(|team_us| {
            is_shorter(
                keep.period_us(is_capped, team_us),
                before.keep.period_us(before.is_capped, team_us),
            )
        });
        self.perform_or_delay(
            entry,
            by,
            Delayed::ChannelRetention { channel: id, keep, is_capped },
            shortens,
        );
        Ok(())
    }

    pub(crate) fn store_channel_retention(
        &mut self,
        id: ConversationId,
        keep: RetentionPolicy,
        is_capped: bool,
    ) {
        let deleted_upto = self.channel_retention(id).deleted_upto;
        if keep == RetentionPolicy::TeamDefault && deleted_upto == 0 {
            self.retention.remove(&id);
        } else {
            self.retention.insert(id, ChannelRetention { keep, deleted_upto, is_capped });
        }
    }

    fn channel_retention(&self, id: ConversationId) -> ChannelRetention {
        let default = ChannelRetention {
            keep: RetentionPolicy::TeamDefault,
            deleted_upto: 0,
            is_capped: false,
        };
        self.retention.get(&id).copied().unwrap_or(default)
    }
}

pub(crate) const CHANNEL_RETENTION: Section = Section {
    tag: 13,
    name: "channel_retention",
    items: |state| all(state.retention.iter()),
    load: |state, bytes| {
        let (id, kept) = item::<(ConversationId, ChannelRetention)>(bytes)?;
        (kept.keep.period_us(false, None) <= Some(limits::RETENTION_US_MAX)).then_some(())?;
        state.retention.push(id, kept).ok()
    },
    check: |state, policy| {
        for (&id, kept) in state.retention.iter() {
            let last = state.conversations.get(&id).map(|it| it.posts.last_seq());
            let mut require = policy.about(id);
            require("invalid_period", kept.keep.is_valid());
            require("missing_message", Some(kept.deleted_upto) <= last);
            require("empty", kept.keep != RetentionPolicy::TeamDefault || kept.deleted_upto > 0);
        }
    },
};

pub(crate) const CAPPED_RETENTION: Section = Section {
    tag: 27,
    name: "capped_retention",
    items: |state| {
        all(state.retention.iter().filter(|(_, retention)| retention.is_capped).map(|(id, _)| id))
    },
    load: |state, bytes| {
        let retention = state.retention.get_mut(&item::<ConversationId>(bytes)?)?;
        retention.is_capped = true;
        Some(())
    },
    check: |state, policy| {
        for (&id, kept) in state.retention.iter().filter(|(_, it)| it.is_capped) {
            policy.require(id, "capped_default", kept.keep != RetentionPolicy::TeamDefault);
        }
    },
};
