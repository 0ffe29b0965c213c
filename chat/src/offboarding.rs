//! Offboarding: one command that ends a leaver's access and gives their bots to a successor.
//!
//! [`State::offboarding`] shows its effects beforehand, after the same checks. It names no private conversation.

use alloc::{string::String, vec::Vec};

use crate::{
    api_tokens::TokenScope,
    apply::{Entry, ExecResult},
    audit::AuditAction,
    bots::outgoing::Trigger,
    id::{AccountId, ConversationId, InviteId},
    permissions::Permission,
    rejection::Rejection,
    scheduled::Every,
    state::State,
};

/// The effects of offboarding a person.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Offboarding {
    /// The current username.
    pub user: String,
    /// Whether the account is suspended already.
    pub is_suspended: bool,
    /// The new manager of the bots. There is none without bots, or if the caller is only an admin.
    pub successor: Option<String>,
    /// The user groups that the person leaves.
    pub groups: Vec<String>,
    /// The number of their own API tokens, which end.
    pub tokens: usize,
    /// Their invites, which end.
    pub invites: Vec<InviteId>,
    /// Their repeating messages, which end, each with its channel if that is public.
    pub repeating: Vec<(Option<String>, Every)>,
    /// Their bots.
    pub bots: Vec<OffboardedBot>,
}

/// The effects of an offboarding on one bot.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct OffboardedBot {
    /// Its username.
    pub name: String,
    /// The number of incoming webhooks that keep posting.
    pub hooks: usize,
    /// The number of those that stop, because the bot leaves their channel.
    pub stopped_hooks: usize,
    /// The number of private channels that it leaves, because the successor is no member.
    pub private_channels: usize,
    /// Its API tokens, which end.
    pub tokens: Vec<EndingToken>,
    /// The trigger of its outgoing webhook, which ends.
    pub webhook: Option<Trigger>,
    /// The name and the description of each of its slash commands, which end.
    pub commands: Vec<(String, String)>,
}

/// What it takes to replace a bot's API token.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct EndingToken {
    /// Its label.
    pub label: String,
    /// Whether it can write as well as read.
    pub can_write: bool,
    /// The time from its creation to its expiry, if it has one.
    pub lifetime_us: Option<u64>,
}

impl State {
    /// The effects that offboarding `user` would have at `now_us`. An owner who names no successor gets the bots.
    ///
    /// # Errors
    /// The rejection that the command would get.
    pub fn offboarding(
        &self,
        by: AccountId,
        (user, to): (&str, Option<&str>),
        now_us: u64,
    ) -> Result<Offboarding, Rejection> {
        let (account, successor) = self.check_offboarding(by, user, to)?;
        let invites = self.invites.values().filter(|it| it.by == account && it.is_open(now_us));
        let mut invites: Vec<_> = invites.map(|it| it.id).collect();
        invites.sort_unstable();
        let repeating = self.scheduled_by(account).filter(|(_, it)| it.ended.is_none());
        let repeating = repeating.filter_map(|(id, item)| {
            let (repeat, _) = self.repeat_of(account, id).filter(|_| item.to.is_some())?;
            let channel = self.conversation_of(account, item.to).and_then(|id| self.channel_at(id));
            Some((channel.filter(|it| !it.private).map(|it| it.name.clone()), repeat.every))
        });
        let leaver = self.account_known(account);
        Ok(Offboarding {
            user: leaver.name.clone(),
            is_suspended: leaver.suspended,
            successor: successor.and_then(|id| self.name(id)),
            groups: self
                .user_groups
                .of(account)
                .filter_map(|id| self.user_groups.name(id))
                .collect(),
            tokens: self.api_tokens.of(account).filter(|(_, it)| !it.has_expired(now_us)).count(),
            invites,
            repeating: repeating.collect(),
            bots: self
                .bots_of(account)
                .map(|it| self.offboarded_bot(it, successor, now_us))
                .collect(),
        })
    }

    fn offboarded_bot(
        &self,
        bot: AccountId,
        successor: Option<AccountId>,
        now_us: u64,
    ) -> OffboardedBot {
        let leaves =
            |id: &ConversationId| successor.is_some_and(|it| self.excludes_bots_of(it, *id));
        let (mut hooks, mut tokens) = (Vec::new(), Vec::new());
        for (_, token) in self.api_tokens.of(bot).filter(|(_, it)| !it.has_expired(now_us)) {
            match token.scope {
                TokenScope::Post(id) => hooks.extend(self.hook_posts(bot, id).then_some(id)),
                TokenScope::Read | TokenScope::Write => tokens.push(EndingToken {
                    label: token.label.clone(),
                    can_write: token.scope == TokenScope::Write,
                    lifetime_us: token.expires_us.map(|it| it.saturating_sub(token.created_us)),
                }),
            }
        }
        let stopped_hooks = hooks.iter().filter(|id| leaves(id)).count();
        let account = self.account_known(bot);
        let commands = self.slash_commands().filter(|(_, it)| it.bot == bot);
        OffboardedBot {
            name: account.name.clone(),
            hooks: hooks.len() - stopped_hooks,
            stopped_hooks,
            private_channels: account.conversations.keys().filter(|id| leaves(id)).count(),
            tokens,
            webhook: self.webhooks.get(&bot).map(|it| it.trigger.clone()),
            commands: commands.map(|(name, it)| (name.into(), it.description.clone())).collect(),
        }
    }

    /// Returns the leaver, and the successor if bots are transferred.
    fn check_offboarding(
        &self,
        by: AccountId,
        user: &str,
        to: Option<&str>,
    ) -> Result<(AccountId, Option<AccountId>), Rejection> {
        let account = self.suspendable(by, user)?;
        self.check_not_bot(account)?;
        if let Err(not_allowed) = self.check_permission(by, Permission::TransferLeaversBots) {
            return to.map_or(Ok((account, None)), |_| Err(not_allowed));
        }
        let successor = to.map_or(Ok(by), |name| self.existing_user(name))?;
        if successor == account || !self.can_manage_bots(successor) {
            return Err(Rejection::ManagerInvalid);
        }
        let count = self.bots_of(account).count();
        if count == 0 {
            return Ok((account, None));
        }
        self.check_bot_quota(successor, count).map(|()| (account, Some(successor)))
    }

    pub(crate) fn offboard(
        &mut self,
        entry: Entry,
        by: AccountId,
        user: &str,
        to: Option<&str>,
    ) -> ExecResult {
        let (account, successor) = self.check_offboarding(by, user, to)?;
        if !self.account_known(account).suspended {
            self.set_suspended(account, true);
        }
        self.user_groups.remove_member(account);
        let bots: Vec<_> = self.bots_of(account).collect();
        let transfer = successor.map(|manager| {
            bots.iter().for_each(|bot| self.hand_over_bot(entry, *bot, manager));
            (manager, u32::try_from(bots.len()).unwrap_or(u32::MAX))
        });
        Ok(self.audit_account_change(
            entry,
            by,
            account,
            AuditAction::Offboarded { account, transfer },
        ))
    }
}
