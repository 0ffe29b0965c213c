//! The reasons why a person cannot sign in, a bot has stopped or an invite does not work, as admins see them.

use crate::{
    accounts::{Registration, Role},
    id::AccountId,
    invites::Invite,
    state::State,
};

/// A reason why something does not work.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Problem {
    /// Its stable name in the API.
    pub code: &'static str,
    /// Its description.
    pub message: &'static str,
    /// Its fix.
    pub hint: &'static str,
}

const NOT_LINKED: Problem = Problem {
    code: "not_linked",
    message: "passwords are off, and the account is not linked to the provider",
    hint: "an owner can send a password-reset link, with which the person can choose single sign-on",
};
const GUEST_NEEDS_UPGRADE: Problem = Problem {
    code: "guest_needs_upgrade",
    message: "passwords are off, and guests keep theirs only from feature level 16 on",
    hint: "finish the upgrade, or run `chatctl admin settings --password-login on`",
};
/// The provider has ended a person's access.
pub const REFUSED: Problem = Problem {
    code: "refused",
    message: "the provider no longer accepts the account",
    hint: "suspend it if the person has left; otherwise they must sign in through the provider",
};
const RECHECK_FAILING: Problem = Problem {
    code: "recheck_failing",
    message: "its rechecks fail, although those of other accounts pass",
    hint: "suspend it if the person has left; otherwise they should sign in again",
};
const UNMANAGED: Problem = Problem {
    code: "unmanaged",
    message: "its manager is no longer an active admin",
    hint: "an owner can transfer the bot, which then needs new tokens, or delete it",
};
const MANAGER_REFUSED: Problem = Problem {
    code: "manager_refused",
    message: "the single sign-on provider no longer accepts its manager",
    hint: "the manager must sign in again; if they have left, suspend them and transfer the bot",
};
const MANAGER_NOT_LINKED: Problem = Problem {
    code: "manager_not_linked",
    message: "passwords are off, and its manager is not linked to the provider",
    hint: "the manager must link their account",
};
const MANAGER_EXPIRED: Problem = Problem {
    code: "manager_expired",
    message: "the single sign-on provider has not confirmed its manager for 7 days",
    hint: "the manager must sign in again; a working sso.recheck prevents this",
};
const REGISTRATION_CLOSED: Problem = Problem {
    code: "registration_closed",
    message: "registration is closed",
    hint: "run `chatctl admin settings --registration invite`, or revoke the invite",
};
const NO_CHANNELS: Problem = Problem {
    code: "no_channels",
    message: "its channels are deleted, made private, archived or full, or somebody was removed from them, or its creator has left them",
    hint: "revoke it, and invite the guest again",
};

impl State {
    /// Whether the account is an active person who has signed in before.
    #[must_use]
    pub fn is_active_person(&self, account: AccountId) -> bool {
        self.is_active(account) && !self.is_bot(account) && !self.is_unclaimed(account)
    }

    /// Whether a person cannot sign in while passwords are off.
    #[must_use]
    pub fn depends_on_passwords(&self, account: AccountId) -> bool {
        self.is_active_person(account)
            && !self.has_identity(account)
            && !self.keeps_password(self.account_known(account).role, false)
    }

    /// The problem with a person's sign-in.
    #[must_use]
    pub fn sign_in_problem(&self, account: AccountId) -> Option<Problem> {
        if self.settings.sso_only && self.depends_on_passwords(account) {
            Some(if self.is_guest(account) { GUEST_NEEDS_UPGRADE } else { NOT_LINKED })
        } else if self.is_active(account) && self.identities.is_refused(account) {
            Some(REFUSED)
        } else {
            self.recheck_failure(account).map(|_| RECHECK_FAILING)
        }
    }

    /// All people with a [problem](Self::sign_in_problem).
    pub fn sign_in_problems(&self) -> impl Iterator<Item = (AccountId, Problem)> {
        self.accounts.iter().filter_map(|(id, _)| Some((id, self.sign_in_problem(id)?)))
    }

    /// The reason why a bot's tokens and outgoing webhook have stopped, unless an admin has suspended it. Incoming
    /// webhooks do not depend on the manager, so a bot that has nothing else has no problem.
    #[must_use]
    pub fn bot_problem(&self, bot: AccountId, now_us: u64) -> Option<Problem> {
        let manager = *self.bots.get(&bot).filter(|_| self.is_active(bot))?;
        let has_only_hooks =
            self.api_tokens.of(bot).map(|(_, it)| it.scope.is_hook()).min() == Some(true);
        if has_only_hooks && !self.webhooks.contains_key(&bot) {
            None
        } else if self.is_unmanaged(bot) {
            Some(UNMANAGED)
        } else if !self.has_stale_sso(bot, now_us.max(self.time_us())) {
            None
        } else if self.identities.is_refused(manager) {
            Some(MANAGER_REFUSED)
        } else {
            Some(if self.has_identity(manager) { MANAGER_EXPIRED } else { MANAGER_NOT_LINKED })
        }
    }

    pub(crate) fn invite_problem(&self, invite: &Invite) -> Option<Problem> {
        if self.registration == Registration::Closed {
            return Some(REGISTRATION_CLOSED);
        }
        invite.guest?;
        if self.settings.sso_only && !self.keeps_password(Role::Guest, false) {
            return Some(GUEST_NEEDS_UPGRADE);
        }
        self.leads_guests_nowhere(invite).then_some(NO_CHANNELS)
    }
}
