//! Group DMs: private channels that are identified by their participants.

use alloc::{format, string::String, sync::Arc, vec::Vec};

use crate::{
    apply::{Entry, ExecResult},
    channels::Channel,
    checkpoint::section::{Section, all, channels, item},
    conversations::{Conversation, Kind},
    id::{AccountId, ConversationId},
    limits::{LEVEL_14, NAME_BYTES_MAX},
    name::Name,
    outcome::{CommandResponse, Event},
    rejection::Rejection,
    state::State,
};

/// Participants of a new group DM. The minimum is three.
pub const GROUP_MAX: usize = 16;

impl State {
    /// Finds or creates the group DM of exactly `by` and these users.
    pub(crate) fn open_group(
        &mut self,
        entry: Entry,
        by: AccountId,
        users: &[String],
    ) -> ExecResult {
        if users.len() > GROUP_MAX {
            return Err(Rejection::GroupInvalid);
        }
        let others = users.iter().map(|user| self.existing_user(user));
        let mut people = others.collect::<Result<Vec<_>, _>>()?;
        people.push(by);
        people.sort_unstable();
        people.dedup();
        if !(3..=GROUP_MAX).contains(&people.len()) {
            return Err(Rejection::GroupInvalid);
        }
        let known = self.account_known(by).conversations.keys().copied().find(|id| {
            let conversation = self.conversation_known(*id);
            conversation.is_group() && conversation.members.keys().eq(people.iter())
        });
        if let Some(conversation) = known {
            return Ok((CommandResponse::ChannelCreated { conversation }, None));
        }
        self.check_channel_capacity(true)?;
        for person in &people {
            self.check_manager_present(*person, |manager| people.contains(&manager))?;
        }
        self.check_channel_quota(by)?;
        people.iter().try_for_each(|person| self.check_membership_quota(by, *person))?;
        people.iter().try_for_each(|person| self.check_conversation_limit(*person))?;
        let name = self.free_group_name(entry.index)?;
        let id = ConversationId(entry.index);
        self.channels.insert(Name::new(&name), id);
        let channel = Channel::new(name, String::new(), true, entry.time_us);
        let mut channel = Channel { is_group: true, ..channel };
        // All members join at once, so the oldest account would otherwise moderate.
        if self.level >= LEVEL_14 && !self.is_bot(by) {
            channel.moderators.insert(by, ());
        }
        self.conversations.insert(id, Arc::new(Conversation::new(Kind::Channel(channel))));
        self.charge_channel(id, by);
        self.quotas.group_dms += 1;
        for person in people {
            self.add_member(entry, person, id);
            self.charge_membership(by, person, id);
        }
        let event = Event::Channel { index: entry.index, conversation: id };
        Ok((CommandResponse::ChannelCreated { conversation: id }, Some(event)))
    }

    /// Released logs depend on the names with trailing hyphens, so those come first.
    fn free_group_name(&self, index: u64) -> Result<String, Rejection> {
        let stem = format!("group-{index}");
        let mut padded = (stem.len()..=NAME_BYTES_MAX).map(|width| format!("{stem:-<width$}"));
        let free = padded.find(|name| !self.channels.contains_key(name.as_bytes()));
        free.map_or_else(|| self.free_channel_name(&stem), Ok)
    }

    /// For a group DM, the other participants' usernames; otherwise empty.
    #[must_use]
    pub fn group_participants(&self, reader: AccountId, id: ConversationId) -> Vec<String> {
        let group = self.conversations.get(&id).filter(|conversation| conversation.is_group());
        let people = group.into_iter().flat_map(|conversation| conversation.members.keys());
        let others = people.filter(|person| **person != reader).take(GROUP_MAX);
        others.filter_map(|person| self.name(*person)).collect()
    }
}

pub(crate) const GROUPS: Section = Section {
    tag: 11,
    name: "group_dms",
    items: |state| {
        let groups =
            |(id, conversation): (_, &Arc<Conversation>)| conversation.is_group().then_some(id);
        all(state.conversations.iter().filter_map(groups))
    },
    load: |state, bytes| {
        let id = item::<ConversationId>(bytes)?;
        let channel = state.channel_at(id)?;
        state.quotas.group_dms += usize::from(!channel.is_group && !channel.is_deleted);
        state.channel_known_mut(id)?.is_group = true;
        Some(())
    },
    check: |state, policy| {
        for (id, channel) in channels(state) {
            policy.require(id, "public_group", !channel.is_group || channel.private);
        }
    },
};
