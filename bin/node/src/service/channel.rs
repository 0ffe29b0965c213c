//! Channels: make, find, join, leave, invite.

use chat::{
    Action, ChannelPage, ChannelView, Keep, MemberPage, Rejection, RequestId, SetChannel, TeamAct,
    limits, plain,
};

use super::{Call, Caller, Refusal, account::new_name, call::page, team::known_user};

/// What is to become of a channel.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct ChangeChannel {
    /// Its new name.
    pub name: Option<String>,
    /// What it is about.
    pub topic: Option<String>,
    /// Nobody writes to an archived channel.
    pub archived: Option<bool>,
    /// New accounts are members from the start.
    pub for_newcomers: Option<bool>,
    /// How long its messages are kept.
    pub keep: Option<Keep>,
}

impl Call {
    /// Changes a channel: all that is asked, or nothing.
    ///
    /// # Errors
    /// The caller does not run it, or a value is none.
    pub async fn change_channel(
        &self,
        caller: Caller,
        request: RequestId,
        (channel, change): (&str, ChangeChannel),
    ) -> Result<ChannelView, Refusal> {
        let ChangeChannel { name, topic, archived, for_newcomers, keep } = change;
        let channel = named(channel)?;
        let name = name.as_deref().map(|name| new_name(plain::name(name, '#'))).transpose()?;
        let topic = topic.map(|topic| topic.trim_end_matches(['\r', '\n']).to_owned());
        let now = name.clone().unwrap_or_else(|| channel.clone());
        let change = SetChannel { channel, name, topic, archived, for_newcomers, keep };
        self.act_in_team(caller, request, TeamAct::SetChannel(change)).await?;
        self.channel(caller, &now)
    }

    /// Has somebody be in a channel no longer.
    ///
    /// # Errors
    /// The caller does not run it, or there is no such account.
    pub async fn remove_member(
        &self,
        caller: Caller,
        request: RequestId,
        (channel, user): (&str, &str),
    ) -> Result<(), Refusal> {
        let (channel, user) = (named(channel)?, known_user(user)?);
        let act = TeamAct::RemoveMember { channel, user };
        self.act_in_team(caller, request, act).await.map(drop)
    }

    /// Has a member run a channel too, or no longer.
    ///
    /// # Errors
    /// The caller does not run it, or the other one is no member.
    pub async fn set_runner(
        &self,
        caller: Caller,
        request: RequestId,
        (channel, user, runs): (&str, &str, bool),
    ) -> Result<(), Refusal> {
        let (channel, user) = (named(channel)?, known_user(user)?);
        let act = TeamAct::SetRunner { channel, user, runs };
        self.act_in_team(caller, request, act).await.map(drop)
    }

    /// Makes a channel; its creator is a member.
    ///
    /// # Errors
    /// The name is taken or none, or the topic is too long.
    pub async fn create_channel(
        &self,
        caller: Caller,
        request: RequestId,
        (name, topic, private): (&str, &str, bool),
    ) -> Result<ChannelView, Refusal> {
        let name = new_name(name)?;
        let topic = topic.trim_end_matches(['\r', '\n']).to_owned();
        limits::topic(&topic)?;
        let action = Action::CreateChannel { name: name.clone(), private, topic };
        self.act(caller, request, action).await?;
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
    ) -> Result<ChannelView, Refusal> {
        let channel = named(channel)?;
        self.act(caller, request, Action::Join { channel: channel.clone() }).await?;
        self.channel(caller, &channel)
    }

    /// Makes the caller a member no longer.
    ///
    /// # Errors
    /// There is no such channel, or the caller is no member.
    pub async fn leave(
        &self,
        caller: Caller,
        request: RequestId,
        channel: &str,
    ) -> Result<(), Refusal> {
        self.act(caller, request, Action::Leave { channel: named(channel)? }).await.map(drop)
    }

    /// Permanently deletes a channel with its messages and files.
    ///
    /// # Errors
    /// The caller is not an owner, or cannot see the channel.
    pub async fn delete_channel(
        &self,
        caller: Caller,
        request: RequestId,
        channel: &str,
    ) -> Result<(), Refusal> {
        let act = TeamAct::DeleteChannel { channel: named(channel)? };
        self.act_in_team(caller, request, act).await.map(drop)
    }

    /// Makes someone a member.
    ///
    /// # Errors
    /// There is no such channel or account, or the caller is no member.
    pub async fn invite(
        &self,
        caller: Caller,
        request: RequestId,
        (channel, user): (&str, &str),
    ) -> Result<(), Refusal> {
        let (channel, user) = (named(channel)?, known_user(user)?);
        self.act(caller, request, Action::Invite { channel, user }).await.map(drop)
    }

    /// One channel.
    ///
    /// # Errors
    /// There is none such, as far as the caller may know.
    pub fn channel(&self, caller: Caller, channel: &str) -> Result<ChannelView, Refusal> {
        let channel = named(channel)?;
        Ok(self.look(|state| state.channel(caller.account, &channel))?)
    }

    /// Channels by name: public ones, and private ones that the caller is a member of.
    ///
    /// # Errors
    /// The page is too large.
    pub fn channels(
        &self,
        caller: Caller,
        glob: &str,
        after: Option<&str>,
        limit: Option<usize>,
    ) -> Result<ChannelPage, Refusal> {
        let (glob, limit) = (plain::name(glob, '#'), page(limit)?);
        Ok(self.look(|state| state.channels(caller.account, glob, after, limit))?)
    }

    /// The members of a channel, by name.
    ///
    /// # Errors
    /// There is no such channel, or the page is too large.
    pub fn members(
        &self,
        caller: Caller,
        channel: &str,
        after: Option<&str>,
        limit: Option<usize>,
    ) -> Result<MemberPage, Refusal> {
        let (limit, channel) = (page(limit)?, named(channel)?);
        Ok(self.look(|state| state.members(caller.account, &channel, after, limit))?)
    }
}

/// The name of a channel that there may be, with its case folded. What cannot be a name is that of nothing.
pub(super) fn named(name: &str) -> Result<String, Rejection> {
    limits::name(plain::name(name, '#')).map_err(|_invalid| Rejection::NoSuchChannel)
}
