//! The ids of the team and of conversations.

use chat::{AccountId, ChannelView, ConversationId, Rejection, Target};
use engine::service::slack::ConversationKey;
use slack_format::id::Id;

use crate::{Bot, Error};

/// The id of every team. Bots store it, so it must survive renames and restores.
pub(crate) const TEAM: &str = "THOLDFAST00";

/// A conversation that the bot can see.
#[derive(Clone, Debug)]
pub(crate) struct Conversation {
    pub(crate) key: ConversationKey,
    pub(crate) to: Target,
    /// `None` for a direct conversation.
    pub(crate) channel: Option<ChannelView>,
}

impl Conversation {
    pub(crate) fn of_channel(channel: ChannelView) -> Self {
        Self {
            key: ConversationKey::Channel(channel.id),
            to: Target::channel(&channel.name),
            channel: Some(channel),
        }
    }

    pub(crate) fn is_group(&self) -> bool {
        self.channel.as_ref().is_some_and(|channel| !channel.people.is_empty())
    }

    pub(crate) fn id(&self) -> String {
        conversation_id(self.key, self.is_group())
    }

    /// The name that `conversations.list` has for its type.
    pub(crate) fn kind(&self) -> &'static str {
        match &self.channel {
            None => "im",
            Some(_) if self.is_group() => "mpim",
            Some(channel) if channel.private => "private_channel",
            Some(_) => "public_channel",
        }
    }
}

/// A direct conversation has no id of its own before its first message, so its id names the two accounts.
pub(crate) fn conversation_id(key: ConversationKey, is_group: bool) -> String {
    match key {
        ConversationKey::Channel(id) => Id(if is_group { 'G' } else { 'C' }, id.0).to_string(),
        ConversationKey::Direct(one, other) => format!("{}{}", Id('D', one.0), Id::user(other)),
    }
}

pub(crate) fn direct(one: AccountId, other: AccountId) -> ConversationKey {
    ConversationKey::Direct(one.min(other), one.max(other))
}

pub(crate) fn account(id: &str) -> Result<AccountId, Rejection> {
    Id::parse(id, &['U', 'B']).map(AccountId).ok_or(Rejection::NoSuchUser)
}

fn parse_key(id: &str, bot: AccountId) -> Option<ConversationKey> {
    let pair = || {
        let (one, other) = id.split_at(id.find('U')?);
        Some(direct(AccountId(Id::parse(one, &['D'])?), account(other).ok()?))
    };
    let channel = Id::parse(id, &['C', 'G']).map(|id| ConversationKey::Channel(ConversationId(id)));
    channel.or_else(|| Some(direct(bot, account(id).ok()?))).or_else(pair)
}

impl Bot {
    /// Looks up the id of a conversation or a user, `#channel`, `@user`, or a channel's bare name.
    pub(crate) fn conversation(&self, name: &str) -> Result<Conversation, Error> {
        let key = match parse_key(name, self.caller.account) {
            Some(key) => key,
            None if name.starts_with(['#', '@']) => {
                self.context().conversation_key(self.caller, name)?
            }
            None => self.context().conversation_key(self.caller, &format!("#{name}"))?,
        };
        self.conversation_at(key)
    }

    pub(crate) fn conversation_at(&self, key: ConversationKey) -> Result<Conversation, Error> {
        let to = self.context().target(self.caller, key)?;
        Ok(match &to {
            Target::Channel(name) => {
                Conversation::of_channel(self.context().channel(self.caller, name)?)
            }
            Target::User(_) | Target::Neither => Conversation { key, to, channel: None },
        })
    }
}
