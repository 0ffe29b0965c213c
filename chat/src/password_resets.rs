//! Password-reset links: single-use tokens with which a user sets a new password without logging in.
//!
//! A rescue link is one that somebody on a member's host has created. It needs no second factor, and removes that.

use alloc::{string::String, vec::Vec};

use serde::{Deserialize, Serialize};

use crate::{
    apply::{Entry, ExecResult},
    audit::{AuditAction, NO_ACCOUNT},
    checkpoint::section::{Section, all, item},
    email::Purpose,
    hash::{self, Tag},
    id::{AccountId, TokenHash},
    limits::{self, DAY_US, LEVEL_7, SECOND_US, shrinkable},
    outcome::{Applied, CommandResponse},
    permissions::Permission,
    rejection::Rejection,
    request::{Admission, RequestId},
    reset_notices::ResetKind,
    second_factor::CodeCheck,
    state::State,
};

/// Active password-reset links per team.
pub const RESETS_MAX: usize = shrinkable(1_024);
/// Lifetime of a password-reset link.
pub const RESET_LIFETIME_US: u64 = DAY_US;
/// Lifetime of a rescue link.
pub const RESCUE_LIFETIME_US: u64 = 3_600 * SECOND_US;
/// A used claim link is kept among the reset links for this long, for retries.
const USED_CLAIM_KEPT_US: u64 = 600 * SECOND_US;

/// Sets a new password through a reset link, and opens a session. Needs no existing session.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct Reset {
    /// The account whose password is set.
    pub account: AccountId,
    /// SHA-256 of the link's token.
    pub link: TokenHash,
    /// The new password as an argon2 PHC string, salted as in [`Register`](crate::Register).
    pub password_hash: String,
    /// SHA-256 of the token that opens the session. A retry carries a new one.
    pub token_hash: TokenHash,
}

/// A single-use password-reset link. A used one is kept until it expires, for retries.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub(crate) struct ResetLink {
    pub(crate) account: AccountId,
    pub(crate) expires_us: u64,
    pub(crate) is_used: bool,
    /// The account that created the link; unknown below [`LEVEL_7`], and [`NO_ACCOUNT`] for a rescue link. Stored in its
    /// own checkpoint section.
    #[serde(skip)]
    pub(crate) issuer: Option<AccountId>,
}

impl State {
    pub(crate) fn open_reset(
        &mut self,
        entry: Entry,
        by: AccountId,
        user: &str,
        token: TokenHash,
    ) -> ExecResult {
        let account = self.account_to_reset(by, self.reset_link_permission(), user)?;
        let expires_us = entry.time_us + RESET_LIFETIME_US;
        let issuer = (self.level >= LEVEL_7).then_some(by);
        let link = ResetLink { account, expires_us, is_used: false, issuer };
        self.add_reset_link(token, link, entry.time_us);
        self.audit(entry, by, AuditAction::ResetOpened { account });
        Ok((CommandResponse::ResetOpened { account, expires_us }, None))
    }

    pub(crate) fn open_rescue(
        &mut self,
        entry: Entry,
        account: AccountId,
        token: TokenHash,
    ) -> Result<(), Rejection> {
        if let Some(known) = self.find_link(&token) {
            // A retry changes nothing, even after the link was used.
            let is_retry = known.account == account && known.issuer == Some(NO_ACCOUNT);
            return is_retry.ok_or(Rejection::Malformed);
        }
        self.is_undeleted(account).ok_or(Rejection::NoSuchUser)?;
        self.check_resettable(account)?;
        let expires_us = entry.time_us + RESCUE_LIFETIME_US;
        let link = ResetLink { account, expires_us, is_used: false, issuer: Some(NO_ACCOUNT) };
        self.add_reset_link(token, link, entry.time_us);
        self.audit_system(entry, AuditAction::RescueOpened { account });
        Ok(())
    }

    /// The expiry of a rescue link that can still be used. `now_us` is the node's clock.
    #[must_use]
    pub fn rescue_link_expires_us(&self, link: &TokenHash, now_us: u64) -> Option<u64> {
        let link =
            self.resets.get(link).filter(|it| it.issuer == Some(NO_ACCOUNT) && !it.is_used)?;
        (now_us.max(self.time_us()) < link.expires_us).then_some(link.expires_us)
    }

    /// Whether a sign-in with this link needs no second factor.
    #[must_use]
    pub fn is_rescue_link(&self, link: &TokenHash, now_us: u64) -> bool {
        self.rescue_link_expires_us(link, now_us).is_some()
    }

    /// The permission that the creator of a reset link needs.
    pub(crate) fn reset_link_permission(&self) -> Permission {
        if self.has_safe_defaults() {
            Permission::ReceiveResetLink
        } else {
            Permission::ResetPassword
        }
    }

    pub(crate) fn account_to_reset(
        &self,
        by: AccountId,
        permission: Permission,
        user: &str,
    ) -> Result<AccountId, Rejection> {
        self.check_permission(by, permission)?;
        let account = self.existing_user(user)?;
        self.check_permission_on(by, permission, account)?;
        self.check_resettable(account).map(|()| account)
    }

    fn check_resettable(&self, account: AccountId) -> Result<(), Rejection> {
        self.check_not_bot(account)?;
        if self.account_known(account).suspended {
            return Err(Rejection::AccountSuspended);
        }
        Ok(())
    }

    /// Gives the account's link with this expiry the token of a retry.
    pub(crate) fn replace_reset_token(
        &mut self,
        account: AccountId,
        expires_us: u64,
        token: TokenHash,
    ) {
        let is_same = |link: &ResetLink| link.account == account && link.expires_us == expires_us;
        let before = self.resets.iter().find(|(_, link)| is_same(link)).map(|(token, _)| *token);
        if let Some(before) = before
            && let Some(link) = self.resets.remove(&before)
        {
            self.resets.insert(token, link);
        }
    }

    /// Sets a new password through a reset link, ends all sessions and API tokens, and opens a new one.
    pub(crate) fn reset(
        &mut self,
        entry: Entry,
        request: RequestId,
        reset: &Reset,
        check: Option<CodeCheck>,
    ) -> Applied {
        let Reset { account, link, password_hash, token_hash } = reset;
        let known = self.find_link(link).filter(|link| link.account == *account);
        let Some(known) = known else { return Applied::rejected(Rejection::ResetUnknown) };
        let body_hash = hash::continued(hash::START, &(Tag::Reset, link, password_hash));
        match self.account_known(*account).requests.admit(request, body_hash, entry) {
            Admission::Rejected(rejection) => Applied::rejected(rejection),
            Admission::Repeated(result) => {
                Applied::repeated(self.reopen_session(entry, *account, result, *token_hash))
            }
            Admission::Fresh => {
                if known.is_used || known.expires_us <= entry.time_us {
                    return Applied::rejected(Rejection::ResetUnknown);
                }
                if !limits::is_password_hash(password_hash) || self.tokens.contains_key(token_hash)
                {
                    return Applied::rejected(Rejection::Malformed);
                }
                let allowed = self.check_password_login(*account).and_then(|()| {
                    self.check_factor_with_link(entry, *account, Some(*link), check)
                });
                if let Err(rejection) = allowed {
                    return Applied::rejected(rejection);
                }
                self.use_reset_link(entry, *account, *link);
                self.replace_password(*account, password_hash);
                let result = self.open_session(entry, *account, *token_hash);
                self.remember(*account, request, body_hash, result);
                Applied::fresh(result.map(|response| (response, None)))
            }
        }
    }

    /// Uses up a link, and revokes everything that an attacker who held the account may have created to keep access.
    pub(crate) fn use_reset_link(&mut self, entry: Entry, account: AccountId, link: TokenHash) {
        let issuer =
            self.reset_issuer(&link).filter(|it| self.has_safe_defaults() && *it != NO_ACCOUNT);
        let by = issuer.unwrap_or(account);
        if self.is_rescue_link(&link, entry.time_us) {
            self.drop_second_factor(account);
            self.record_reset(account, NO_ACCOUNT, ResetKind::Rescue);
        } else {
            self.record_reset(account, by, ResetKind::Password);
        }
        // With an address of their own, the attacker could reset the password again.
        if !self.use_mailed_link(account, &link) {
            self.drop_address(entry, account, by);
        }
        if let Some(&claim) = self.claims.link(&link).filter(|claim| claim.account == account) {
            let expires_us = claim.expires_us.min(self.time_us() + USED_CLAIM_KEPT_US);
            self.claims.revoke_for(account);
            self.add_reset_link(link, ResetLink { expires_us, ..claim }, self.time_us());
        }
        if let Some(link) = self.resets.get_mut(&link) {
            link.is_used = true;
        }
        self.end_all_sessions(account);
        self.revoke_links_after_reset(account);
        self.identities.unlink(account);
        self.forget_directory_entry(account);
        for bot in self.bots_of(account).collect::<Vec<_>>() {
            self.revoke_bot_secrets(bot);
        }
    }

    /// The account that has created a reset link or had it mailed. A claim link resets nothing.
    fn reset_issuer(&self, link: &TokenHash) -> Option<AccountId> {
        let mail = self.usable_mail(link, 0).filter(|it| matches!(it.purpose, Purpose::Reset(_)));
        mail.map(|it| it.by).or_else(|| self.resets.get(link)?.issuer)
    }

    /// A password-reset link or a claim link.
    pub(crate) fn find_link(&self, link: &TokenHash) -> Option<ResetLink> {
        self.resets
            .get(link)
            .or_else(|| self.claims.link(link))
            .copied()
            .or_else(|| self.mailed_reset_link(link))
    }

    /// The account of a link that can still be used.
    #[must_use]
    pub fn unused_reset_link(&self, link: &TokenHash, now_us: u64) -> Option<AccountId> {
        self.reset_link(link, now_us).filter(|_| self.find_link(link).is_some_and(|it| !it.is_used))
    }

    pub(crate) fn revoke_reset(&mut self, entry: Entry, by: AccountId, user: &str) -> ExecResult {
        self.check_permission(by, Permission::ResetPassword)?;
        let account = self.existing_user(user)?;
        // Users may revoke a link to their own account, which an admin could not have created.
        if account != by {
            self.check_permission_on(by, Permission::ResetPassword, account)?;
        }
        let is_active = |link: &ResetLink| {
            link.account == account && !link.is_used && entry.time_us < link.expires_us
        };
        if !self.resets.values().chain(self.claims.link_of(account)).any(is_active)
            && !self.has_mailed_reset_link(account, entry.time_us)
        {
            return Err(Rejection::NoSuchReset);
        }
        self.drop_resets(account);
        self.audit(entry, by, AuditAction::ResetRevoked { account });
        Ok((CommandResponse::SettingChanged, None))
    }

    /// Adds a password-reset link, replacing the account's previous one. At the limit, evicts the link that expires
    /// first.
    fn add_reset_link(&mut self, token: TokenHash, link: ResetLink, time_us: u64) {
        let is_over =
            |other: &ResetLink| other.account == link.account || other.expires_us <= time_us;
        let over = self.resets.iter().filter(|(_, other)| is_over(other));
        for token in over.map(|(token, _)| *token).collect::<Vec<_>>() {
            self.resets.remove(&token);
        }
        if self.resets.len() >= RESETS_MAX
            && let Some((&first, _)) = self.resets.iter().min_by_key(|(_, link)| link.expires_us)
        {
            self.resets.remove(&first);
        }
        self.resets.insert(token, link);
    }

    pub(crate) fn drop_resets(&mut self, account: AccountId) {
        self.claims.revoke_for(account);
        self.revoke_mailed_links(account);
        let own = self.resets.iter().find(|(_, link)| link.account == account);
        if let Some((&token, _)) = own {
            self.resets.remove(&token);
        }
    }

    /// The account that a reset or claim link is for, until the link expires. A used link is included, for retries.
    /// `now_us` is the node's clock.
    #[must_use]
    pub fn reset_link(&self, link: &TokenHash, now_us: u64) -> Option<AccountId> {
        let link = self.find_link(link)?;
        (now_us.max(self.time_us()) < link.expires_us).then_some(link.account)
    }
}

pub(crate) const RESETS: Section = Section {
    tag: 2,
    name: "reset_links",
    items: |state| all(state.resets.iter()),
    load: |state, bytes| {
        let (token, link) = item::<(TokenHash, ResetLink)>(bytes)?;
        // A deleted account that signed in could be deleted again.
        state.is_undeleted(link.account).then_some(())?;
        state.resets.push(token, link).ok()
    },
    check: |state, policy| {
        policy.limit(state.resets.len(), RESETS_MAX);
    },
};

pub(crate) const RESET_ISSUERS: Section = Section {
    tag: 26,
    name: "reset_issuers",
    items: |state| all(state.resets.iter().filter_map(|(token, link)| Some((token, link.issuer?)))),
    load: |state, bytes| {
        let (token, issuer) = item::<(TokenHash, AccountId)>(bytes)?;
        (issuer == NO_ACCOUNT || state.accounts.get(issuer).is_some()).then_some(())?;
        state.resets.get_mut(&token)?.issuer = Some(issuer);
        Some(())
    },
    check: |state, policy| {
        for link in state.resets.values().filter(|it| !it.is_used && state.level >= LEVEL_7) {
            let may_issue = |issuer| {
                issuer == NO_ACCOUNT
                    || (state.is_active(issuer)
                        && state
                            .check_permission_on(
                                issuer,
                                state.reset_link_permission(),
                                link.account,
                            )
                            .is_ok())
            };
            policy.require(link.account, "issuer_not_allowed", link.issuer.is_some_and(may_issue));
        }
    },
};
