//! Group DMs: private channels that are identified by their participants.

use alloc::{format, string::String, sync::Arc, vec::Vec};

use crate::{
    apply::{Entry, ExecResult},
    conversation::{Channel, Conversation, Kind},
    id::{AccountId, ConversationId},
    limits::{CHANNELS_MAX, GROUP_MAX},
    name::Name,
    outcome::{CommandResponse, Event},
    rejection::Rejection,
    state::State,
};

impl State {
    /// Finds or creates the group DM of exactly `by` and these users.
    pub(super) fn open_group(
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
        if self.channels.len() >= CHANNELS_MAX {
            return Err(Rejection::TooManyChannels);
        }
        self.check_channel_quota(by)?;
        people.iter().try_for_each(|person| self.check_membership_quota(by, *person))?;
        people.iter().try_for_each(|person| self.check_conversation_limit(*person))?;
        let mut name = format!("group-{}", entry.index);
        while self.channels.contains_key(name.as_bytes()) {
            name.push('-');
        }
        let id = ConversationId(entry.index);
        self.channels.insert(Name::new(&name), id);
        let channel = Channel::new(name, String::new(), true, entry.time_us);
        let channel = Channel { is_group: true, ..channel };
        self.conversations.insert(id, Arc::new(Conversation::new(Kind::Channel(channel))));
        self.charge_channel(id, by);
        for person in people {
            self.enter(entry, person, id);
            self.charge_membership(by, person, id);
        }
        let event = Event::Channel { index: entry.index, conversation: id };
        Ok((CommandResponse::ChannelCreated { conversation: id }, Some(event)))
    }
}
