//! Lookups for Slack's API, which names users and conversations by id, and messages by time.
//!
//! Each lookup fails for what its caller cannot see, exactly like the lookup by name.

use std::collections::BTreeMap;

use chat::{
    AccountId, AccountView, ConversationId, MessageMeta, MessageView, Rejection, State, Target,
    normalize::marks,
};
use slack_format::{history::Workspace, id::Id};

pub use super::mrkdwn::escape;
use super::{
    mrkdwn::{self, References},
    presence::{member_label, resolve},
};
pub use crate::presence::ConversationKey;
use crate::service::{Caller, RequestContext, ServiceError};

/// Ids in one payload that are resolved.
const NAMES_MAX: usize = 4_096;

/// The names of the users and channels whose ids are in a payload.
#[derive(Debug, Default)]
pub struct Names(BTreeMap<String, String>);

impl Workspace for Names {
    fn user(&self, id: &str) -> Option<&str> {
        self.0.get(id).filter(|_| id.starts_with('U')).map(String::as_str)
    }

    fn channel(&self, id: &str) -> Option<&str> {
        self.0.get(id).filter(|_| !id.starts_with('U')).map(String::as_str)
    }
}

impl RequestContext {
    /// Checks that the caller is a bot.
    ///
    /// # Errors
    /// It is a person.
    pub fn require_bot(&self, caller: Caller) -> Result<(), ServiceError> {
        let is_bot = self.read_untracked(|state| state.is_bot(caller.account));
        Ok(is_bot.ok_or(Rejection::NotAllowed)?)
    }

    /// Returns an account, which may be deleted.
    ///
    /// # Errors
    /// There is no such account.
    pub fn account_by_id(
        &self,
        caller: Caller,
        id: AccountId,
    ) -> Result<AccountView, ServiceError> {
        Ok(self
            .read_state(|state| state.account_for(caller.account, id))
            .ok_or(Rejection::NoSuchUser)?)
    }

    /// Returns the id of the account with this name, unless it is deleted.
    #[must_use]
    pub fn account_id(&self, caller: Caller, name: &str) -> Option<AccountId> {
        self.read_state(|state| state.find_user(caller.account, name))
    }

    /// Returns the caller's name for a conversation.
    ///
    /// # Errors
    /// It does not exist or is not visible to the caller.
    pub fn target(&self, caller: Caller, key: ConversationKey) -> Result<Target, ServiceError> {
        let label = self.read_state(|state| match key {
            ConversationKey::Channel(id) => channel_label(state, caller.account, id),
            ConversationKey::Direct(..) => member_label(state, caller.account, key),
        });
        Ok(Target::parse(&label.ok_or(Rejection::NoSuchChannel)?)?)
    }

    /// Looks up `#channel` or `@user`.
    ///
    /// # Errors
    /// It does not exist or is not visible to the caller.
    pub fn conversation_key(
        &self,
        caller: Caller,
        label: &str,
    ) -> Result<ConversationKey, ServiceError> {
        Ok(self
            .read_state(|state| resolve(state, caller.account, label))
            .ok_or(Rejection::NoSuchChannel)?)
    }

    /// Returns the last message of a conversation up to a log time.
    ///
    /// # Errors
    /// The conversation does not exist or is not visible to the caller.
    pub fn message_until(
        &self,
        caller: Caller,
        to: &Target,
        time_us: u64,
    ) -> Result<Option<MessageMeta>, ServiceError> {
        Ok(self.read_state(|state| state.message_until(caller.account, to, time_us))?)
    }

    /// Returns the message with this sequence number, if the caller can see the conversation.
    #[must_use]
    pub fn message_at(&self, caller: Caller, to: &Target, seq: u64) -> Option<MessageMeta> {
        self.read_state(|state| {
            state.message_at(caller.account, state.resolve(caller.account, to).ok()??, seq)
        })
    }

    /// Whether an account is in a conversation that the caller can see.
    #[must_use]
    pub fn is_member(&self, caller: Caller, key: ConversationKey, account: AccountId) -> bool {
        self.target(caller, key).is_ok()
            && self.read_state(|state| member_label(state, account, key).is_some())
    }

    /// The link that opens a message in the web client.
    #[must_use]
    pub fn permalink(&self, message: chat::MessageId) -> String {
        format!("{}/#/m/{message}", self.service.address().trim_end_matches('/'))
    }

    /// Resolves the ids in a payload, as far as `reader` can see them.
    #[must_use]
    pub fn names_in(&self, reader: AccountId, payload: &str) -> Names {
        let words = payload.split(|c: char| !c.is_ascii_uppercase() && !c.is_ascii_digit());
        // In JSON, an id may directly follow an escape such as `\u003C`.
        let ids = words.filter_map(|word| word.get(word.rfind(['U', 'C', 'G'])?..));
        let ids = ids.filter_map(|id| Some((id, Id::parse(id, &['U', 'C', 'G'])?)));
        let named = ids.take(NAMES_MAX).filter_map(|(id, number)| {
            let name = self.read_untracked(|state| {
                if id.starts_with('U') {
                    Some(state.account_for(reader, AccountId(number))?.name)
                } else {
                    Some(channel_label(state, reader, ConversationId(number))?.split_off(1))
                }
            });
            Some((id.to_owned(), name?))
        });
        Names(named.collect())
    }

    /// Converts a message's text to `mrkdwn`, with ids for the users and channels that the caller can see.
    #[must_use]
    pub fn mrkdwn(&self, caller: Caller, message: &MessageView) -> String {
        let references = References {
            uses_shortcodes: true,
            user: &|name| self.account_id(caller, name).map(Id::user),
            everyone: message.details.mentions.iter().any(|name| name == crate::markdown::EVERYONE),
            channel: &|name| self.channel(caller, name).ok().map(|it| (Id('C', it.id.0), it.name)),
        };
        let text = message.content.as_ref().map_or("", |content| &content.text);
        marks::strip(&mrkdwn::from_markdown(text, &references))
    }
}

fn channel_label(state: &State, reader: AccountId, id: ConversationId) -> Option<String> {
    state.label(reader, id).filter(|_| state.is_channel(id) && state.reads(reader, id))
}
