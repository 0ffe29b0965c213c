//! Channel views, and the paginated lists of channels and members.

use alloc::{string::String, vec::Vec};

use crate::{
    accounts::directory::AccountView,
    conversations::{Conversation, Kind},
    directory::{Names, page},
    glob::Glob,
    id::{AccountId, ConversationId},
    rejection::Rejection,
    state::State,
};

/// A channel, as one reader sees it.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct ChannelView {
    /// Its id.
    pub id: ConversationId,
    /// Its name, without `#`.
    pub name: String,
    /// The title; may be empty.
    pub title: String,
    /// Whether only moderators and hooks start messages.
    pub is_announcement: bool,
    /// Its latest former names, newest first.
    pub former_names: Vec<String>,
    /// The topic; may be empty.
    pub topic: String,
    /// Only members know of it.
    pub private: bool,
    /// Log time of its creation.
    pub created_us: u64,
    /// The number of members.
    pub members: usize,
    /// Whether a member is a guest who is not suspended.
    pub has_guests: bool,
    /// Whether the reader is a member.
    pub joined: bool,
    /// Whether the reader is a moderator.
    pub is_moderator: bool,
    /// Whether the channel is archived, and so read-only.
    pub archived: bool,
    /// For a group DM, the other participants' usernames; otherwise empty.
    pub people: Vec<String>,
    /// Whether it is a default channel, which new accounts join automatically.
    pub is_default: bool,
    /// The retention period in microseconds, or `None` for forever.
    pub retention_us: Option<u64>,
    /// Whether a legal hold keeps what is deleted or expires.
    pub is_held: bool,
    /// `seq` of its last message; 0 without one.
    pub last_seq: u64,
}

/// Channels by name.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct ChannelPage {
    /// The channels.
    pub items: Vec<ChannelView>,
    /// The cursor for the next page, which starts after this name.
    pub next: Option<String>,
}

/// Members of a channel by name.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct MemberPage {
    /// The members, and whether each is a moderator.
    pub items: Vec<(AccountView, bool)>,
    /// The cursor for the next page, which starts after this name.
    pub next: Option<String>,
}

impl State {
    /// One channel, by its name without `#`.
    ///
    /// # Errors
    /// [`Rejection::NoSuchChannel`], also for a private channel of others.
    pub fn channel(&self, reader: AccountId, name: &str) -> Result<ChannelView, Rejection> {
        let id = self.visible_channel(reader, name)?;
        self.channel_view(reader, id, self.conversation_known(id)).ok_or(Rejection::NoSuchChannel)
    }

    /// Channels that `reader` may see and whose names match `pattern`, after the name `after`. A pattern that no name
    /// can match, such as one with a space, is compared with the titles.
    ///
    /// # Errors
    /// [`Rejection::GlobInvalid`], [`Rejection::LimitInvalid`].
    pub fn channels(
        &self,
        reader: AccountId,
        pattern: &str,
        after: Option<&str>,
        limit: usize,
    ) -> Result<ChannelPage, Rejection> {
        let glob = Glob::parse(pattern)?;
        let (glob, title) =
            if glob.can_match_names() { (glob, None) } else { (Glob::parse("*")?, Some(glob)) };
        let seen = |id| {
            let conversation = self.conversation_known(id);
            let has_title =
                title.as_ref().is_none_or(|it| it.matches(&self.channel_title(id).to_lowercase()));
            if has_title && self.is_visible(conversation, reader) {
                self.channel_view(reader, id, conversation)
            } else {
                None
            }
        };
        let (items, next) = page(&self.listed_channels(reader), &glob, after, limit, seen)?;
        Ok(ChannelPage { items, next })
    }

    /// Members of a channel that `reader` may see, by name, after the name `after`.
    ///
    /// # Errors
    /// [`Rejection::NoSuchChannel`], also for a private channel of others;
    /// [`Rejection::LimitInvalid`].
    pub fn members(
        &self,
        reader: AccountId,
        name: &str,
        after: Option<&str>,
        limit: usize,
    ) -> Result<MemberPage, Rejection> {
        let conversation = self.conversation_known(self.visible_channel(reader, name)?);
        let names = Names::among(
            self.accounts.names(),
            |id| conversation.members.contains_key(&id),
            conversation.members.keys().copied(),
            |id| Some(&self.accounts.get(id)?.name),
        );
        let moderators = self.moderators(conversation);
        let view = |id| Some((self.known_account_for(reader, id)?, moderators.contains(&id)));
        let (items, next) = page(&names, &Glob::parse("*")?, after, limit, view)?;
        Ok(MemberPage { items, next })
    }

    fn channel_view(
        &self,
        reader: AccountId,
        id: ConversationId,
        conversation: &Conversation,
    ) -> Option<ChannelView> {
        match &conversation.kind {
            Kind::Direct(..) => None,
            Kind::Channel(channel) => Some(ChannelView {
                id,
                name: channel.name.clone(),
                title: channel.title.clone(),
                is_announcement: channel.is_announcement,
                former_names: channel.former_names.clone(),
                topic: channel.topic.clone(),
                private: channel.private,
                created_us: channel.created_us,
                members: conversation.members.len(),
                has_guests: self.guests_in(conversation).any(|id| self.is_active(id)),
                joined: conversation.members.contains_key(&reader),
                is_moderator: self.is_moderator(conversation, reader),
                archived: channel.archived,
                people: self.group_participants(reader, id),
                is_default: self.default_channels.contains_key(&id),
                retention_us: self.retention_us(id),
                is_held: self.has_legal_hold(),
                last_seq: conversation.posts.last_seq(),
            }),
        }
    }
}
