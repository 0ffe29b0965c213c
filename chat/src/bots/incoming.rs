//! Incoming webhooks: tokens with which a bot posts to one channel.

use alloc::{format, string::String, vec::Vec};

use serde::{Deserialize, Serialize};

use crate::{
    accounts::Role,
    api_tokens::{ApiToken, TokenScope},
    apply::{Entry, ExecResult},
    audit::AuditAction,
    id::{AccountId, ConversationId, SessionId, TokenHash},
    limits::{LEVEL_14, NAME_BYTES_MAX},
    outcome::CommandResponse,
    permissions::Permission,
    rejection::Rejection,
    state::State,
};

/// The highest number that is appended to the name of a webhook's bot, if the name is taken.
const NAME_SUFFIX_MAX: u32 = 99;

/// The options of a new incoming webhook.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct NewHook {
    /// The channel's name.
    pub channel: String,
    /// A description of its use.
    pub label: String,
    /// The bot that posts, or `None` for one that is named after the label and created if necessary.
    pub bot: Option<String>,
    /// SHA-256 of the token. A retry carries a new one.
    pub token_hash: TokenHash,
}

/// An incoming webhook without its secret.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct HookView {
    /// Its id.
    pub id: SessionId,
    /// Its label.
    pub label: String,
    /// Its bot's username.
    pub bot: String,
    /// Its channel's name, unless the reader can no longer see the channel.
    pub channel: Option<String>,
    /// Whether it can post: its bot is an active member of the channel, which is not archived.
    pub is_active: bool,
    /// The log time of its creation.
    pub created_us: u64,
    /// The log time of its last use.
    pub used_us: Option<u64>,
}

/// The bot of a new webhook.
enum HookBot {
    Existing(AccountId),
    New(String),
}

impl State {
    /// Creates a webhook and adds its bot to the channel.
    pub(crate) fn create_hook(&mut self, entry: Entry, by: AccountId, new: &NewHook) -> ExecResult {
        self.check_permission(by, Permission::ManageBots)?;
        let channel = self.visible_channel(by, &new.channel)?;
        self.check_new_token(&new.label, &new.token_hash)?;
        if self.conversation_known(channel).is_archived() {
            return Err(Rejection::ChannelArchived);
        }
        let bot = match self.hook_bot(by, new, entry.time_us)? {
            HookBot::Existing(bot) => bot,
            // Nothing else can stop a new bot from joining.
            HookBot::New(_) if !self.has_capacity(channel) => {
                return Err(Rejection::ChannelFull);
            }
            HookBot::New(name) => self.add_bot(entry, by, &name, &new.label)?,
        };
        let joined = self.admit_member(entry, by, bot, channel)?;
        let token = ApiToken {
            account: bot,
            label: new.label.clone(),
            scope: TokenScope::Post(channel),
            created_us: entry.time_us,
            expires_us: None,
            used_us: None,
            hashes: Vec::from([new.token_hash]),
        };
        let token = self.add_token(entry, token);
        self.audit(entry, by, self.hook_audit_action(bot, token, channel, true));
        Ok((CommandResponse::TokenCreated { token }, joined))
    }

    /// Webhooks with the same label and manager share a bot.
    fn hook_bot(&self, by: AccountId, new: &NewHook, time_us: u64) -> Result<HookBot, Rejection> {
        if let Some(name) = &new.bot {
            let bot = self.managed_bot(by, name)?;
            return self.check_token_limit(bot, time_us).map(|()| HookBot::Existing(bot));
        }
        let base = username_for(&new.label);
        let numbered = (2..=NAME_SUFFIX_MAX).map(|number| format!("{base}-{number}"));
        let is_reusable = |bot: &AccountId| {
            self.display_name(*bot).is_none_or(|name| name == new.label)
                && self.is_active(*bot)
                && self.check_token_limit(*bot, time_us).is_ok()
        };
        let found = [base.clone()].into_iter().chain(numbered).find_map(|name| {
            let existing = self.managed_bot(by, &name).ok().filter(is_reusable);
            let is_free = self.is_free_username(&name);
            existing.map(HookBot::Existing).or_else(|| is_free.then_some(HookBot::New(name)))
        });
        found.ok_or(Rejection::NameTaken)
    }

    pub(crate) fn revoke_hook(&mut self, entry: Entry, by: AccountId, id: SessionId) -> ExecResult {
        self.check_permission(by, Permission::ManageBots)?;
        let hook = self.api_tokens.get(id).ok_or(Rejection::NoSuchHook)?;
        let channel = self.visible_hook_channel(by, hook).ok_or(Rejection::NoSuchHook)?;
        self.audit(entry, by, self.hook_audit_action(hook.account, id, channel, false));
        self.api_tokens.remove(id);
        Ok((CommandResponse::SettingChanged, None))
    }

    /// Admins read the audit log, and must not learn the name of a private channel from it.
    fn hook_audit_action(
        &self,
        bot: AccountId,
        hook: SessionId,
        channel: ConversationId,
        created: bool,
    ) -> AuditAction {
        let is_public = !self.conversation_known(channel).is_private_channel();
        AuditAction::Hook { bot, hook, conversation: is_public.then_some(channel), created }
    }

    /// Removes the webhooks of a deleted channel. During its undo period they only refuse posts.
    pub(crate) fn remove_hooks_of(&mut self, channel: ConversationId) {
        for bot in self.bots.clone().keys() {
            self.api_tokens.remove_of(*bot, |token| token.scope == TokenScope::Post(channel));
        }
    }

    /// The channel of a webhook that `reader` may know of: it can see the channel, or manages the bot. An owner stands
    /// in for a manager who has lost that role.
    fn visible_hook_channel(&self, reader: AccountId, hook: &ApiToken) -> Option<ConversationId> {
        let TokenScope::Post(channel) = hook.scope else { return None };
        let is_manager = self.bots.get(&hook.account) == Some(&reader);
        let stands_in = self.level >= LEVEL_14
            && self.account_known(reader).role == Role::Owner
            && self.is_unmanaged(hook.account);
        (is_manager || stands_in || self.reads(reader, channel)).then_some(channel)
    }

    /// Up to `limit` of the incoming webhooks that `reader` may see, after the id `after`, oldest first.
    ///
    /// # Errors
    /// [`Rejection::NotAllowed`].
    pub fn hooks(
        &self,
        reader: AccountId,
        after: SessionId,
        limit: usize,
    ) -> Result<Vec<HookView>, Rejection> {
        self.check_permission(reader, Permission::ManageBots)?;
        let visible = self.sorted_hooks().filter(|(id, hook, _)| {
            *id > after && self.visible_hook_channel(reader, hook).is_some()
        });
        let view =
            |(id, hook, channel)| self.hook_view(id, hook, channel, self.reads(reader, channel));
        Ok(visible.take(limit).map(view).collect())
    }

    /// All incoming webhooks, oldest first, for an operator who holds the data.
    #[must_use]
    pub fn all_hooks(&self) -> Vec<HookView> {
        self.sorted_hooks()
            .map(|(id, hook, channel)| self.hook_view(id, hook, channel, true))
            .collect()
    }

    fn sorted_hooks(&self) -> impl Iterator<Item = (SessionId, &ApiToken, ConversationId)> {
        let tokens = self.bots.keys().flat_map(|bot| self.api_tokens.of(*bot));
        let hooks = tokens.filter_map(|(id, token)| match token.scope {
            TokenScope::Post(channel) => Some((id, token, channel)),
            TokenScope::Read | TokenScope::Write => None,
        });
        let mut hooks: Vec<_> = hooks.collect();
        hooks.sort_unstable_by_key(|(id, ..)| *id);
        hooks.into_iter()
    }

    /// Whether a webhook of this bot can post to its channel.
    pub(crate) fn hook_posts(&self, bot: AccountId, channel: ConversationId) -> bool {
        self.is_active(bot)
            && self.is_member(bot, channel)
            && !self.conversation_known(channel).is_archived()
    }

    fn hook_view(
        &self,
        id: SessionId,
        hook: &ApiToken,
        channel: ConversationId,
        shows_channel: bool,
    ) -> HookView {
        HookView {
            id,
            label: hook.label.clone(),
            bot: self.account_known(hook.account).name.clone(),
            channel: self.channel_name(channel).filter(|_| shows_channel),
            is_active: self.hook_posts(hook.account, channel),
            created_us: hook.created_us,
            used_us: hook.used_us,
        }
    }
}

/// Derives a username from a label, leaving space for a suffix: `Uptime Kuma` gives `uptime-kuma`.
fn username_for(label: &str) -> String {
    let words = label.split(|c: char| !c.is_ascii_alphanumeric()).filter(|word| !word.is_empty());
    let mut name = words.collect::<Vec<_>>().join("-").to_ascii_lowercase();
    name.truncate(NAME_BYTES_MAX - "-99".len());
    if name.is_empty() { "webhook".into() } else { name }
}
