//! The conversations, people and events that an account may know of. Every query that takes a reader decides here.
//!
//! A member knows of every public channel and every account. A guest knows only of the conversations that they are in,
//! and of the people in those. To a guest, anything else does not exist. The messages of a readable conversation keep
//! the names of their authors, also after those have left it.

use crate::{
    accounts::AccountView,
    conversations::{Conversation, Kind},
    directory::Names,
    id::{AccountId, ConversationId},
    outcome::Event,
    rejection::Rejection,
    state::State,
};

impl State {
    /// Whether `reader` may know of the conversation, and read it.
    pub(crate) fn is_visible(&self, conversation: &Conversation, reader: AccountId) -> bool {
        let is_public = matches!(&conversation.kind, Kind::Channel(channel) if !channel.private);
        (is_public && !self.is_guest(reader)) || conversation.members.contains_key(&reader)
    }

    /// Whether `reader` may know of the account.
    #[must_use]
    pub fn knows(&self, reader: AccountId, account: AccountId) -> bool {
        !self.is_guest(reader)
            || account == reader
            // A direct conversation keeps the name of a deleted account.
            || self.direct(reader, account).is_some()
            || self.account_known(reader).conversations.keys().any(|id| self.is_member(account, *id))
    }

    /// The number of members in the account's largest channel. A guest knows that the team is at least this large.
    #[must_use]
    pub fn largest_channel_of(&self, account: AccountId) -> usize {
        let conversations = self.account_known(account).conversations.keys();
        conversations.map(|id| self.member_count(*id)).max().unwrap_or(0)
    }

    /// Looks up a username as `reader`. The account may be deleted.
    pub(crate) fn known_user(&self, reader: AccountId, name: &str) -> Result<AccountId, Rejection> {
        self.accounts.id_of(name).filter(|id| self.knows(reader, *id)).ok_or(Rejection::NoSuchUser)
    }

    /// The account of this name, unless it is deleted or hidden from `reader`.
    #[must_use]
    pub fn find_user(&self, reader: AccountId, name: &str) -> Option<AccountId> {
        self.known_user(reader, name).ok().filter(|id| self.is_undeleted(*id))
    }

    /// The user group of this name. Guests know of none.
    #[must_use]
    pub fn find_user_group(&self, reader: AccountId, name: &str) -> Option<AccountId> {
        self.user_group_id(name).filter(|_| !self.is_guest(reader))
    }

    /// An account as `reader` sees it, unless it is hidden.
    #[must_use]
    pub fn account_for(&self, reader: AccountId, id: AccountId) -> Option<AccountView> {
        self.knows(reader, id).then(|| self.known_account_for(reader, id))?
    }

    /// Like [`account_for`](Self::account_for), for an account that `reader` is known to know.
    pub(crate) fn known_account_for(
        &self,
        reader: AccountId,
        id: AccountId,
    ) -> Option<AccountView> {
        let mut view = self.account(id)?;
        if self.is_guest(reader) && id != reader {
            view.guest_until_us = None;
            view.manager.take_if(|name| self.known_user(reader, name).is_err());
        }
        Some(view)
    }

    /// The accounts to list for `reader`. A page's cursor is a name, so a guest's list must not have others.
    pub(crate) fn listed_accounts(
        &self,
        reader: AccountId,
    ) -> Names<'_, AccountId, impl Fn(AccountId) -> bool> {
        let (all, is_guest) = (self.accounts.names(), self.is_guest(reader));
        let is_known = move |id| !is_guest || self.knows(reader, id);
        if !is_guest {
            return Names::filtered(all, is_known);
        }
        let known = self.account_known(reader).conversations.keys().flat_map(|id| {
            let conversation = self.conversation_known(*id);
            let pair = if let Kind::Direct(one, other) = conversation.kind {
                Some([one, other])
            } else {
                None
            };
            conversation.members.keys().copied().chain(pair.into_iter().flatten())
        });
        let known = known.filter(|id| *id != reader).chain([reader]);
        Names::among(all, is_known, known, |id| Some(&self.accounts.get(id)?.name))
    }

    /// The channels to list for `reader`, of which some may be private. A guest's list has only their own.
    pub(crate) fn listed_channels(
        &self,
        reader: AccountId,
    ) -> Names<'_, ConversationId, impl Fn(ConversationId) -> bool> {
        let is_guest = self.is_guest(reader);
        let is_listed = move |id| !is_guest || self.is_member(reader, id);
        if !is_guest {
            return Names::filtered(&self.channels, is_listed);
        }
        let own = self.account_known(reader).conversations.keys().copied();
        Names::among(&self.channels, is_listed, own, |id| Some(&self.channel_at(id)?.name))
    }

    /// The guests among the members of a conversation.
    pub(crate) fn guests_in<'a>(
        &'a self,
        conversation: &'a Conversation,
    ) -> impl Iterator<Item = AccountId> + 'a {
        // Walk the shorter of the two lists.
        let (guests, members) = (self.accounts.guests(), &conversation.members);
        let has_fewer_guests = guests.len() < members.len();
        let from_guests = guests
            .keys()
            .take_while(move |_| has_fewer_guests)
            .filter(|id| members.contains_key(id));
        let from_members = members
            .keys()
            .take_while(move |_| !has_fewer_guests)
            .filter(|id| guests.contains_key(id));
        from_guests.chain(from_members).copied()
    }

    /// Whether a guest may receive an event that goes to the whole team. A new kind of event is hidden.
    pub(crate) fn guest_sees(&self, guest: AccountId, event: &Event) -> bool {
        if let Event::AccountChanged { account, .. } | Event::AccountRenamed { account, .. } =
            *event
        {
            self.knows(guest, account)
        } else if let Event::AccountDeleted { index, .. } | Event::ChannelDeleted { index, .. } =
            *event
        {
            self.was_member_at_deletion(guest, index)
        } else if let Event::MadePrivate { conversation, .. } = *event {
            self.is_member(guest, conversation)
        } else {
            // An accepted invite is delivered as membership events, which are checked one by one.
            matches!(
                event,
                Event::TeamChanged { .. } | Event::Emoji { .. } | Event::InviteAccepted { .. }
            )
        }
    }
}
