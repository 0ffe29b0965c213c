//! Claim links: single-use links with which people take over their imported accounts.
//!
//! A claim link works wherever a password-reset link does. It is stored separately, because a team needs one for each
//! of its people at once, and for longer.

use alloc::{string::String, vec::Vec};
use core::ops::Bound;

use crate::{
    apply::{Entry, ExecResult},
    audit::AuditAction,
    checkpoint::section::{Section, all, item},
    id::{AccountId, TokenHash},
    limits::{self, COMMAND_BYTES_MAX, DAY_US},
    outcome::CommandResponse,
    password_resets::ResetLink,
    permissions::Permission,
    persistent_map::Map,
    rejection::Rejection,
    state::State,
};

/// Lifetime of a claim link.
pub const CLAIM_LIFETIME_US: u64 = 30 * DAY_US;
/// Claim links that one command issues.
pub const CLAIM_LINKS_PER_COMMAND_MAX: usize = limits::PAGE_MAX;

const _: () = assert!(
    CLAIM_LINKS_PER_COMMAND_MAX * (10 + size_of::<TokenHash>()) + 1024 <= COMMAND_BYTES_MAX,
    "the links fit a command"
);

#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(crate) struct Claims {
    /// The imported accounts that nobody has signed in to, each with its link.
    unclaimed: Map<AccountId, Option<TokenHash>>,
    /// The links in `unclaimed`. None is used, and each has an issuer.
    links: Map<TokenHash, ResetLink>,
}

/// An imported account that nobody has signed in to.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct UnclaimedAccount {
    /// The account.
    pub id: AccountId,
    /// Its username.
    pub name: String,
    /// Its display name, if set.
    pub display_name: Option<String>,
}

impl Claims {
    pub(super) fn add_account(&mut self, account: AccountId) {
        self.unclaimed.insert(account, None);
    }

    /// Forgets an account that was signed in to or deleted.
    pub(crate) fn remove_account(&mut self, account: AccountId) {
        self.revoke_for(account);
        self.unclaimed.remove(&account);
    }

    pub(crate) fn link(&self, token: &TokenHash) -> Option<&ResetLink> {
        self.links.get(token)
    }

    pub(crate) fn link_of(&self, account: AccountId) -> Option<&ResetLink> {
        self.links.get(self.unclaimed.get(&account)?.as_ref()?)
    }

    pub(crate) fn revoke_for(&mut self, account: AccountId) {
        if let Some(&Some(token)) = self.unclaimed.get(&account) {
            self.links.remove(&token);
            self.unclaimed.insert(account, None);
        }
    }

    /// Revokes the links that `select` chooses.
    pub(crate) fn revoke(&mut self, select: impl Fn(&ResetLink) -> bool) {
        let selected = self.links.values().filter(|link| select(link));
        for account in selected.map(|link| link.account).collect::<Vec<_>>() {
            self.revoke_for(account);
        }
    }

    fn set_link(&mut self, token: TokenHash, link: ResetLink) {
        self.revoke_for(link.account);
        self.unclaimed.insert(link.account, Some(token));
        self.links.insert(token, link);
    }
}

impl State {
    pub(super) fn issue_claim_links(
        &mut self,
        entry: Entry,
        by: AccountId,
        links: &[(AccountId, TokenHash)],
    ) -> ExecResult {
        self.check_permission(by, Permission::IssueClaimLinks)?;
        if links.len() > CLAIM_LINKS_PER_COMMAND_MAX {
            return Err(Rejection::Malformed);
        }
        let (expires_us, mut count) = (entry.time_us + CLAIM_LIFETIME_US, 0);
        for &(account, token) in links {
            if self.is_claimable(account) && self.find_link(&token).is_none() {
                let link = ResetLink { account, expires_us, is_used: false, issuer: Some(by) };
                self.claims.set_link(token, link);
                count += 1;
            }
        }
        if count > 0 {
            self.audit(entry, by, AuditAction::ClaimLinksIssued { count });
        }
        Ok((CommandResponse::ClaimLinksIssued { expires_us }, None))
    }

    /// Ends an imported account's unclaimed state at its first sign-in. Like a new account, it joins the default channels.
    pub(crate) fn claim_account(&mut self, entry: Entry, account: AccountId) {
        if self.level >= limits::LEVEL_14 && self.is_unclaimed(account) {
            self.admit_newcomer(entry, account, None);
        }
        self.claims.remove_account(account);
    }

    pub(crate) fn is_claimable(&self, account: AccountId) -> bool {
        self.claims.unclaimed.contains_key(&account) && self.is_active(account)
    }

    /// Whether the account was imported, and nobody has signed in to it.
    #[must_use]
    pub fn is_unclaimed(&self, account: AccountId) -> bool {
        self.claims.unclaimed.contains_key(&account)
    }

    /// The accounts after `after` that can get a claim link, oldest first. Suspended ones cannot.
    ///
    /// # Errors
    /// [`Rejection::NotAllowed`] or [`Rejection::LimitInvalid`].
    pub fn claimable_accounts(
        &self,
        reader: AccountId,
        after: AccountId,
        limit: usize,
    ) -> Result<Vec<UnclaimedAccount>, Rejection> {
        self.check_permission(reader, Permission::IssueClaimLinks)?;
        let ids = self.claims.unclaimed.after(Bound::Excluded(&after)).map(|(id, _)| *id);
        let page = ids.filter(|id| self.is_active(*id)).take(limits::page(limit)?);
        let view = |id| UnclaimedAccount {
            id,
            name: self.account_known(id).name.clone(),
            display_name: self.display_name(id),
        };
        Ok(page.map(view).collect())
    }
}

/// A link's token hash, expiry and issuer.
type LinkPart = (TokenHash, u64, AccountId);

pub(crate) const CLAIMS: Section = Section {
    tag: 57,
    name: "claims",
    items: |state| {
        all(state.claims.unclaimed.iter().map(|(account, token)| {
            let link: Option<LinkPart> = token.and_then(|token| {
                let link = state.claims.links.get(&token)?;
                Some((token, link.expires_us, link.issuer?))
            });
            (account, link)
        }))
    },
    load: |state, bytes| {
        let (account, link) = item::<(AccountId, Option<LinkPart>)>(bytes)?;
        // A bot or a deleted account that signed in could be deleted twice.
        state.accounts.get(account).filter(|it| !it.is_bot)?;
        state.claims.unclaimed.push(account, None).ok()?;
        let Some((token, expires_us, issuer)) = link else { return Some(()) };
        (state.is_undeleted(account) && state.claims.link(&token).is_none()).then_some(())?;
        let link = ResetLink { account, expires_us, is_used: false, issuer: Some(issuer) };
        state.claims.set_link(token, link);
        Some(())
    },
    check: |state, policy| {
        for &account in state.claims.unclaimed.keys() {
            let issuer = state.claims.link_of(account).and_then(|link| link.issuer);
            let mut require = policy.about(account);
            require("deleted_account", state.is_undeleted(account));
            require("inactive_account", issuer.is_none() || state.is_active(account));
            require("inactive_issuer", issuer.is_none_or(|it| state.is_active(it)));
            let may_issue = |it| state.check_permission(it, Permission::IssueClaimLinks).is_ok();
            require("issuer_not_allowed", issuer.is_none_or(may_issue));
        }
    },
};
