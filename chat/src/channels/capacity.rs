//! The team's limits on channels, group DMs and members.
//!
//! Below [`LEVEL_16`], group DMs count as channels, and suspended accounts count as members.

use super::{CHANNELS_MAX, MEMBERS_MAX, deletion::TOMBSTONE_MEMBERS_MAX};
use crate::{
    id::ConversationId,
    limits::{LEVEL_16, shrinkable},
    rejection::Rejection,
    state::State,
};

/// Group DMs.
pub const GROUP_DMS_MAX: usize = shrinkable(1 << 20);
/// Members of a channel, including the suspended ones. A deletion must be able to record them all.
pub const ALL_MEMBERS_MAX: usize = TOMBSTONE_MEMBERS_MAX;

impl State {
    /// The conversations that count against [`CHANNELS_MAX`].
    pub(crate) const fn counted_channels(&self) -> usize {
        let exempt = if self.level >= LEVEL_16 { self.quotas.group_dms } else { 0 };
        (self.channels.len() + self.undo.abandoned.len()).saturating_sub(exempt)
    }

    /// Checks that the team may have another channel or group DM.
    pub(crate) const fn check_channel_capacity(&self, is_group: bool) -> Result<(), Rejection> {
        let is_full = if is_group && self.level >= LEVEL_16 {
            self.quotas.group_dms >= GROUP_DMS_MAX
        } else {
            self.counted_channels() >= CHANNELS_MAX
        };
        if is_full { Err(Rejection::TooManyChannels) } else { Ok(()) }
    }

    /// The members that count against [`MEMBERS_MAX`]. This visits each member.
    pub(crate) fn counted_members(&self, id: ConversationId) -> usize {
        let members = &self.conversation_known(id).members;
        if self.level < LEVEL_16 {
            return members.len();
        }
        members.keys().filter(|member| self.is_active(**member)).count()
    }

    pub(crate) fn is_channel_full(&self, id: ConversationId) -> bool {
        let all = self.conversation_known(id).members.len();
        all >= ALL_MEMBERS_MAX || all >= MEMBERS_MAX && self.counted_members(id) >= MEMBERS_MAX
    }

    /// Whether another member can join.
    pub(crate) fn has_capacity(&self, id: ConversationId) -> bool {
        !self.conversation_known(id).is_archived() && !self.is_channel_full(id)
    }
}
