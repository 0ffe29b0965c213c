//! Channels: creation, listing, membership and moderation.

use chat::{
    Accepted, Action, ChannelPage, ChannelView, CommandResponse, MemberPage, Rejection, RequestId,
    RetentionPolicy, SetChannel, TeamAction, batch::Part, channels::titles::check_title, limits,
    normalize, undo::PendingView,
};

use super::{account::validate_new_name, users::lookup_username};
use crate::service::{
    Caller, Kind, RequestContext, ServiceError,
    context::{page_size, unexpected_result},
};

/// Changes to a channel. `None` leaves a field unchanged.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct ChangeChannel {
    /// Its new name.
    pub name: Option<String>,
    /// Its new title. An empty one removes it.
    pub title: Option<String>,
    /// Whether only moderators and hooks start messages.
    pub is_announcement: Option<bool>,
    /// Its new topic.
    pub topic: Option<String>,
    /// Whether it is archived, and so read-only.
    pub archived: Option<bool>,
    /// Whether it is a default channel, which new accounts join automatically.
    pub is_default: Option<bool>,
    /// Its retention policy.
    pub keep: Option<RetentionPolicy>,
}

/// A channel to create.
#[derive(Clone, Copy, Debug, Default)]
pub struct NewChannel<'a> {
    /// Its name.
    pub name: &'a str,
    /// Its title; may be empty.
    pub title: &'a str,
    /// Its topic; may be empty.
    pub topic: &'a str,
    /// Whether only its members can see it.
    pub private: bool,
}

/// The effects of a departure, besides the end of the membership.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Departure {
    /// Whether the channel was deleted, because it is private and has lost its last member.
    pub is_channel_deleted: bool,
    /// That deletion during its undo period, and the erasure deadline in microseconds.
    pub pending: Option<(PendingView, u64)>,
    /// The number of invites that no longer add people to the channel.
    pub invites_changed: u32,
}

impl RequestContext {
    /// Returns the group DM of the caller and these users, creating it if needed.
    ///
    /// # Errors
    /// There are too few or too many users, or one of them does not exist.
    pub async fn open_group(
        &self,
        caller: Caller,
        request: RequestId,
        users: &[String],
    ) -> Result<ChannelView, ServiceError> {
        let users = users.iter().map(|user| lookup_username(user)).collect::<Result<_, _>>()?;
        let accepted =
            self.execute_team_action(caller, request, TeamAction::OpenGroup { users }).await?;
        let CommandResponse::ChannelCreated { conversation } = accepted.response else {
            return Err(unexpected_result(&accepted));
        };
        let label = self.read_untracked(|state| state.label(caller.account, conversation));
        self.channel(caller, &label.unwrap_or_default())
    }

    /// Checks that a name still belongs to the channel that the caller was shown. Commands name a channel only by its
    /// name, so this misses a change that commits between this check and the command.
    ///
    /// # Errors
    /// The name belongs to another channel or to none, and the request is not a retry.
    pub async fn require_channel_id(
        &self,
        caller: Caller,
        request: RequestId,
        channel: &str,
        id: u64,
    ) -> Result<(), ServiceError> {
        let channel = lookup_channel_name(channel)?;
        self.barrier().await?;
        self.read_untracked(|state| {
            if state.remembers(caller.account, request)
                || state.channel(caller.account, &channel)?.id.0 == id
            {
                return Ok(());
            }
            let message = format!("#{channel} is now the name of another channel");
            let hint = "nothing was changed; look the channel up again";
            Err(ServiceError::new(Kind::Conflict, "channel_differs", message, hint))
        })
    }

    /// Changes a channel atomically.
    ///
    /// # Errors
    /// The caller is not a moderator of the channel, or a value is invalid.
    pub async fn change_channel(
        &self,
        caller: Caller,
        request: RequestId,
        channel: &str,
        change: ChangeChannel,
    ) -> Result<ChannelView, ServiceError> {
        let ChangeChannel { name, title, topic, archived, is_default, keep, is_announcement } =
            change;
        let channel = lookup_channel_name(channel)?;
        let name = name
            .as_deref()
            .map(|name| validate_new_name(normalize::name(name, '#')))
            .transpose()?;
        let topic = topic.map(|topic| topic.trim_end_matches(['\r', '\n']).to_owned());
        let current_name = name.clone().unwrap_or_else(|| channel.clone());
        let change = SetChannel { channel, name, topic, archived, is_default, keep };
        let has_other = title.is_some()
            || change != SetChannel { channel: change.channel.clone(), ..SetChannel::default() };
        let action = match title {
            Some(title) => TeamAction::SetTitledChannel { change, title: validate_title(&title)? },
            None => TeamAction::SetChannel(change),
        };
        let mut parts = Vec::new();
        if has_other || is_announcement.is_none() {
            parts.push(Part::Team(action));
        }
        if let Some(enabled) = is_announcement {
            let action = TeamAction::SetAnnouncement { channel: current_name.clone(), enabled };
            parts.push(Part::Team(action));
        }
        self.execute_all(caller, request, parts).await?;
        self.channel(caller, &current_name)
    }

    /// Removes a user from a channel.
    ///
    /// # Errors
    /// The caller is not a moderator of the channel, or the user does not exist.
    pub async fn remove_member(
        &self,
        caller: Caller,
        request: RequestId,
        channel: &str,
        user: &str,
    ) -> Result<Departure, ServiceError> {
        let (channel, user) = (lookup_channel_name(channel)?, lookup_username(user)?);
        let action = TeamAction::RemoveMember { channel, user };
        Ok(self.departure(caller, self.execute_team_action(caller, request, action).await?))
    }

    fn departure(&self, caller: Caller, accepted: Accepted) -> Departure {
        if let CommandResponse::ChannelDeleted { conversation } = accepted.response {
            let pending = self.read_untracked(|state| {
                Some((
                    state.pending_deletion(caller.account, conversation)?,
                    state.erase_within_us(),
                ))
            });
            Departure { is_channel_deleted: true, pending, ..Departure::default() }
        } else if let CommandResponse::Removed { invites, .. } = accepted.response {
            Departure { invites_changed: invites, ..Departure::default() }
        } else {
            Departure::default()
        }
    }

    /// Grants or revokes the channel moderator role.
    ///
    /// # Errors
    /// The caller is not a moderator of the channel, or the user is not a member.
    pub async fn set_moderator(
        &self,
        caller: Caller,
        request: RequestId,
        channel: &str,
        user: &str,
        is_moderator: bool,
    ) -> Result<(), ServiceError> {
        let (channel, user) = (lookup_channel_name(channel)?, lookup_username(user)?);
        let action = TeamAction::SetModerator { channel, user, is_moderator };
        self.execute_team_action(caller, request, action).await.map(drop)
    }

    /// Creates a channel with the caller as a member.
    ///
    /// # Errors
    /// The name is taken or invalid, or the topic is too long.
    pub async fn create_channel(
        &self,
        caller: Caller,
        request: RequestId,
        NewChannel { name, title, topic, private }: NewChannel<'_>,
    ) -> Result<ChannelView, ServiceError> {
        let name = validate_new_name(name)?;
        let topic = topic.trim_end_matches(['\r', '\n']).to_owned();
        limits::topic(&topic)?;
        let title = validate_title(title)?;
        let action = if title.is_empty() {
            Action::CreateChannel { name: name.clone(), private, topic }
        } else {
            Action::Team(TeamAction::CreateTitledChannel {
                name: name.clone(),
                title,
                private,
                topic,
            })
        };
        self.execute(caller, request, action).await?;
        self.channel(caller, &name)
    }

    /// Makes the caller a member, who sees the whole history. Joining twice is no error.
    ///
    /// # Errors
    /// There is no such channel, or it is private.
    pub async fn join(
        &self,
        caller: Caller,
        request: RequestId,
        channel: &str,
    ) -> Result<ChannelView, ServiceError> {
        let channel = lookup_channel_name(channel)?;
        self.execute(caller, request, Action::Join { channel: channel.clone() }).await?;
        self.channel(caller, &channel)
    }

    /// Removes the caller from a channel.
    ///
    /// # Errors
    /// The channel does not exist, or the caller is not a member.
    pub async fn leave(
        &self,
        caller: Caller,
        request: RequestId,
        channel: &str,
    ) -> Result<Departure, ServiceError> {
        let action = Action::Leave { channel: lookup_channel_name(channel)? };
        Ok(self.departure(caller, self.execute(caller, request, action).await?))
    }

    /// Deletes a channel with its messages and files. This is permanent once the undo period has ended.
    ///
    /// # Errors
    /// The caller is not an owner, or cannot see the channel.
    pub async fn delete_channel(
        &self,
        caller: Caller,
        request: RequestId,
        channel: &str,
    ) -> Result<(), ServiceError> {
        let action = TeamAction::DeleteChannel { channel: lookup_channel_name(channel)? };
        self.execute_team_action(caller, request, action).await.map(drop)
    }

    /// Makes a public channel private, permanently. Idempotent.
    ///
    /// # Errors
    /// The caller is not an owner who is a member, or it is a default channel, or has a pending action or import.
    pub async fn make_private(
        &self,
        caller: Caller,
        request: RequestId,
        channel: &str,
    ) -> Result<ChannelView, ServiceError> {
        let channel = lookup_channel_name(channel)?;
        let action = TeamAction::MakePrivate { channel: channel.clone() };
        self.execute_team_action(caller, request, action).await?;
        self.channel(caller, &channel)
    }

    /// Adds a user to a channel.
    ///
    /// # Errors
    /// The channel or user does not exist, or the caller is not a member.
    pub async fn invite(
        &self,
        caller: Caller,
        request: RequestId,
        channel: &str,
        user: &str,
    ) -> Result<(), ServiceError> {
        let (channel, user) = (lookup_channel_name(channel)?, lookup_username(user)?);
        self.execute(caller, request, Action::Invite { channel, user }).await.map(drop)
    }

    /// Returns a channel.
    ///
    /// # Errors
    /// It does not exist or is not visible to the caller.
    pub fn channel(&self, caller: Caller, channel: &str) -> Result<ChannelView, ServiceError> {
        let channel = lookup_channel_name(channel)?;
        Ok(self.read_state(|state| state.channel(caller.account, &channel))?)
    }

    /// Derives a free channel name from a title. It is taken only if the title is that name, or the channel with that
    /// name has the same title, so that a duplicate is still refused.
    ///
    /// # Errors
    /// The title is invalid.
    pub fn channel_name_for(&self, caller: Caller, title: &str) -> Result<String, ServiceError> {
        let title = validate_title(title)?;
        let derived = || {
            // In a title, these separate words.
            let name = words::transliterated(&title.replace(['.', '_'], " "));
            let name = name.as_deref().unwrap_or("untitled");
            self.read_untracked(|state| state.channel_name_for(caller.account, name, &title))
        };
        Ok(lookup_channel_name(&title).or_else(|_not_a_name| derived())?)
    }

    /// Lists public channels and the caller's private channels by name.
    ///
    /// # Errors
    /// `limit` is too large.
    pub fn channels(
        &self,
        caller: Caller,
        glob: &str,
        after: Option<&str>,
        limit: Option<usize>,
    ) -> Result<ChannelPage, ServiceError> {
        let (glob, limit) = (normalize::name(glob, '#'), page_size(limit)?);
        Ok(self.read_state(|state| state.channels(caller.account, glob, after, limit))?)
    }

    /// Lists the members of a channel by name.
    ///
    /// # Errors
    /// The channel does not exist, or `limit` is too large.
    pub fn members(
        &self,
        caller: Caller,
        channel: &str,
        after: Option<&str>,
        limit: Option<usize>,
    ) -> Result<MemberPage, ServiceError> {
        let (limit, channel) = (page_size(limit)?, lookup_channel_name(channel)?);
        Ok(self.read_state(|state| state.members(caller.account, &channel, after, limit))?)
    }
}

fn validate_title(title: &str) -> Result<String, Rejection> {
    let title = normalize::word(title);
    check_title(title).map(|()| title.to_owned())
}

/// Normalizes a channel name for lookup. An invalid name is reported as a nonexistent channel.
pub(crate) fn lookup_channel_name(name: &str) -> Result<String, Rejection> {
    limits::name(normalize::name(name, '#')).map_err(|_invalid| Rejection::NoSuchChannel)
}
