//! Closed DMs: the direct conversations and group DMs that a member has removed from their sidebar.
//!
//! The membership stores the index at which it was closed. Any later message therefore reopens it without a write, and
//! the record ends with the membership.

use crate::{
    apply::{Entry, ExecResult},
    checkpoint::section::{Section, all, conversation_mut, conversations, item},
    command::Target,
    conversations::{Conversation, Member},
    id::{AccountId, ConversationId},
    outcome::{CommandResponse, Event},
    rejection::Rejection,
    state::State,
};

impl Conversation {
    /// Whether the member has closed the conversation after its last message.
    pub(crate) fn is_closed(&self, member: &Member) -> bool {
        member.closed > self.posts.last_index()
    }
}

impl State {
    pub(crate) fn set_closed(
        &mut self,
        entry: Entry,
        account: AccountId,
        to: &Target,
        closed: bool,
    ) -> ExecResult {
        let unchanged = Ok((CommandResponse::SettingChanged, None));
        // A direct conversation is not listed before its first message, which would reopen it.
        let Some(id) = self.resolve(account, to)? else { return unchanged };
        if !self.is_direct_or_group(id) {
            return Err(Rejection::NotClosable);
        }
        let conversation = self.conversation_known(id);
        let member = conversation.members.get(&account).ok_or(Rejection::NotAMember)?;
        if conversation.is_closed(member) == closed {
            return unchanged;
        }
        if let Some(member) = self.conversation_known_mut(id).members.get_mut(&account) {
            member.closed = if closed { entry.index } else { 0 };
        }
        let event = Event::Closed { index: entry.index, account, conversation: id, closed };
        Ok((CommandResponse::SettingChanged, Some(event)))
    }
}

pub(crate) const CLOSED_DMS: Section = Section {
    tag: 99,
    name: "closed_dms",
    items: |state| {
        all(conversations(state).flat_map(|(id, conversation)| {
            let members = conversation.members.iter().filter(|(_, it)| it.closed > 0);
            members.map(move |(account, member)| (id, account, member.closed))
        }))
    },
    load: |state, bytes| {
        let (id, account, index) = item::<(ConversationId, AccountId, u64)>(bytes)?;
        conversation_mut(state, id)?.members.get_mut(&account)?.closed = index;
        Some(())
    },
    check: |state, policy| {
        for (id, conversation) in conversations(state) {
            for (&account, member) in conversation.members.iter().filter(|(_, it)| it.closed > 0) {
                let mut require = policy.about((id, account));
                require("future_index", member.closed <= state.applied());
                require("closed_channel", state.is_direct_or_group(id));
            }
        }
    },
};
