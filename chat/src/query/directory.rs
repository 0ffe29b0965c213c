//! Paginated listings of accounts, channels and members, filtered by glob pattern.
//!
//! One page scans at most [`NAMES_SCANNED_MAX`] names. A page can therefore be short or empty and still have a
//! `next` cursor; only a page without `next` is the last.

use alloc::{borrow::ToOwned, string::String, vec::Vec};
use core::ops::Bound;

use crate::{
    account::{Account, Role},
    command::Status,
    conversation::{Conversation, Kind},
    glob::Glob,
    id::{AccountId, ConversationId, FileId},
    limits::{self, NAMES_SCANNED_MAX},
    name::Name,
    persistent_map::Map,
    rejection::Rejection,
    state::State,
};

/// An account, as everyone sees it.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct AccountView {
    /// Its id.
    pub id: AccountId,
    /// Its name.
    pub name: String,
    /// Its role.
    pub role: Role,
    /// Whether the account is deleted. Its username is never reused.
    pub deleted: bool,
    /// Whether the account is suspended.
    pub suspended: bool,
    /// The display name, if set.
    pub display_name: Option<String>,
    /// The status, which may have expired.
    pub status: Option<Status>,
    /// The avatar.
    pub picture: Option<FileId>,
}

/// Accounts by name.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct AccountPage {
    /// The accounts.
    pub items: Vec<AccountView>,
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

/// A channel, as one reader sees it.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct ChannelView {
    /// Its id.
    pub id: ConversationId,
    /// Its name, without `#`.
    pub name: String,
    /// The topic; may be empty.
    pub topic: String,
    /// Only members know of it.
    pub private: bool,
    /// Log time of its creation.
    pub created_us: u64,
    /// The number of members.
    pub members: usize,
    /// Whether the reader is a member.
    pub joined: bool,
    /// Whether the reader is a moderator.
    pub runs: bool,
    /// Whether the channel is archived, and so read-only.
    pub archived: bool,
    /// For a group DM, the other participants' usernames; otherwise empty.
    pub people: Vec<String>,
    /// Whether it is a default channel, which new accounts join automatically.
    pub for_newcomers: bool,
    /// The retention period in microseconds, or `None` for forever.
    pub retention_us: Option<u64>,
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

impl State {
    /// One account.
    #[must_use]
    pub fn account(&self, id: AccountId) -> Option<AccountView> {
        self.accounts.get(id).map(|account| self.account_view(id, account))
    }

    /// One account by its name.
    #[must_use]
    pub fn account_named(&self, name: &str) -> Option<AccountView> {
        self.account(self.accounts.id_of(name)?)
    }

    /// Accounts whose names match `pattern`, after the name `after`.
    ///
    /// # Errors
    /// [`Rejection::GlobInvalid`], [`Rejection::LimitInvalid`].
    pub fn accounts(
        &self,
        pattern: &str,
        after: Option<&str>,
        limit: usize,
    ) -> Result<AccountPage, Rejection> {
        let glob = Glob::parse(pattern)?;
        let (items, next) =
            page(self.accounts.names(), &glob, after, limit, |id| self.account(id))?;
        Ok(AccountPage { items, next })
    }

    /// One channel, by its name without `#`.
    ///
    /// # Errors
    /// [`Rejection::NoSuchChannel`], also for a private channel of others.
    pub fn channel(&self, reader: AccountId, name: &str) -> Result<ChannelView, Rejection> {
        let id = self.channel_seen(reader, name)?;
        self.channel_view(reader, id, self.conversation_known(id)).ok_or(Rejection::NoSuchChannel)
    }

    /// Channels that `reader` may see and whose names match `pattern`, after the name `after`.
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
        let seen = |id| {
            let conversation = self.conversation_known(id);
            if conversation.is_seen_by(reader) {
                self.channel_view(reader, id, conversation)
            } else {
                None
            }
        };
        let (items, next) = page(&self.channels, &glob, after, limit, seen)?;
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
        let conversation = self.conversation_known(self.channel_seen(reader, name)?);
        let limit = limits::page(limit)?;
        let named = |id| Some((self.accounts.get(id)?.name.as_str(), id));
        let mut members: Vec<_> = conversation
            .members
            .keys()
            .filter_map(|&id| named(id))
            .filter(|(name, _)| after.is_none_or(|after| *name > after))
            .collect();
        members.sort_unstable();
        let has_more = members.len() > limit;
        members.truncate(limit);
        let next = members.last().filter(|_| has_more).map(|(name, _)| (*name).to_owned());
        let regular_moderators = self.moderators(conversation);
        let view = |(_, id)| Some((self.account(id)?, regular_moderators.contains(&id)));
        Ok(MemberPage { items: members.into_iter().filter_map(view).collect(), next })
    }

    fn account_view(&self, id: AccountId, account: &Account) -> AccountView {
        let profile = self.team.profiles.get(&id);
        AccountView {
            id,
            name: account.name.clone(),
            role: account.role,
            deleted: account.deleted,
            suspended: account.suspended,
            display_name: self.display_name(id),
            status: profile.map(|profile| profile.status.clone()).filter(|it| !it.text.is_empty()),
            picture: self.images.avatar(id).map(|image| image.file),
        }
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
                topic: channel.topic.clone(),
                private: channel.private,
                created_us: channel.created_us,
                members: conversation.members.len(),
                joined: conversation.members.contains_key(&reader),
                runs: self.is_moderator(conversation, reader),
                archived: channel.archived,
                people: self.group_participants(reader, id),
                for_newcomers: self.team.for_newcomers.contains_key(&id),
                retention_us: self.retention_us(id),
                last_seq: conversation.posts.last_seq(),
            }),
        }
    }
}

/// Collects up to `limit` views of the names after `after` that match `glob`, and the next cursor.
fn page<I: Copy, V>(
    names: &Map<Name, I>,
    glob: &Glob,
    after: Option<&str>,
    limit: usize,
    view: impl Fn(I) -> Option<V>,
) -> Result<(Vec<V>, Option<String>), Rejection> {
    let limit = limits::page(limit)?;
    let prefix = glob.literal_prefix();
    let start = match after {
        Some(after) if after >= prefix => Bound::Excluded(after.as_bytes()),
        Some(_) | None => Bound::Included(prefix.as_bytes()),
    };
    let mut items = Vec::new();
    let mut last = None;
    let names = names.after::<[u8]>(start).map(|(name, id)| (name.as_str(), id));
    let names = names.take_while(|(name, _)| name.starts_with(prefix));
    for (scanned, (name, &id)) in names.enumerate() {
        if items.len() == limit || scanned == NAMES_SCANNED_MAX {
            return Ok((items, last));
        }
        if glob.matches(name) {
            items.extend(view(id));
        }
        last = Some(name.to_owned());
    }
    Ok((items, None))
}
