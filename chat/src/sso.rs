//! Single sign-on: identities at the OpenID Connect provider, and the accounts that they sign in to.
//!
//! The proposing node verifies the ID token. An identity is the SHA-256 of issuer and subject, and is never matched to
//! an account by name or e-mail address.

pub(crate) mod directory_entry;
pub(crate) mod last_check;
pub(crate) mod moves;
pub(crate) mod recheck;

use alloc::{format, string::String};
use core::iter;

use serde::{Deserialize, Serialize};

pub use self::{
    directory_entry::DirectoryEntry,
    recheck::{REFRESH_TOKEN_BYTES_MAX, RecheckCounts, Rechecked},
};
use self::{last_check::LastCheck, recheck::Grant};
use crate::{
    accounts::{Account, Role, passwords::NO_PASSWORD},
    apply::{Caller, Entry, ExecResult},
    audit::AuditAction,
    checkpoint::section::{Section, all, item},
    hash::{self, Tag},
    id::{AccountId, TokenHash},
    limits::{self, DAY_US, NAME_BYTES_MAX},
    outcome::{Applied, CommandResponse, Event},
    permissions::Permission,
    persistent_map::Map,
    profiles::Profile,
    rejection::Rejection,
    request::{self, Admission, RequestId},
    sealed::Sealed,
    second_factor::CodeCheck,
    state::State,
};

/// A sign-in at the provider is trusted for this long. Its session is not renewed, and the account's API tokens then
/// stop working unless a recheck succeeds, so that someone who was disabled at the provider loses access.
pub const SSO_LIFETIME_US: u64 = 7 * DAY_US;
/// Maximum size of the name of a group at the provider, in UTF-8.
pub const GROUP_BYTES_MAX: usize = 256;
/// A taken username is tried with the suffixes `-2` up to this number.
const NAME_SUFFIX_MAX: u64 = 99;

/// A verified sign-in at the provider.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct SsoLogin {
    /// SHA-256 of issuer and subject.
    pub identity: TokenHash,
    /// The username for a new account. It gets a suffix if it is taken.
    pub name: String,
    /// The display name for a new account; may be empty.
    pub display_name: String,
    /// The group of the sign-up rule, if the provider lists it for this person.
    pub group: Option<String>,
    /// SHA-256 of an invite, which admits a new account, or of a password-reset link, which links the identity to
    /// that link's account.
    pub link: Option<TokenHash>,
    /// SHA-256 of the token that opens the session. A retry carries a new one.
    pub token_hash: TokenHash,
}

/// The rule for people who sign in at the provider and have neither an account nor an invite.
#[derive(Clone, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
pub enum SsoSignup {
    /// They get no account.
    #[default]
    Off,
    /// They get an account.
    Everyone,
    /// They get an account if they are in this group.
    Group(String),
}

impl SsoSignup {
    /// Whether the rule has no group, or one whose name is a short line.
    #[must_use]
    pub fn is_valid(&self) -> bool {
        let Self::Group(group) = self else { return true };
        (1..=GROUP_BYTES_MAX).contains(&group.len()) && !group.chars().any(char::is_control)
    }

    fn admits(&self, login: &SsoLogin) -> bool {
        match self {
            Self::Off => false,
            Self::Everyone => true,
            Self::Group(group) => login.group.as_ref() == Some(group),
        }
    }
}

#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
struct Linked {
    identity: TokenHash,
    /// The log time of the last sign-in at the provider, or `None` if the identity was unlinked since.
    signed_in_us: Option<u64>,
}

/// Each account's current or last identity. An unlinked one cannot sign up again, which would evade a suspension.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(crate) struct Identities {
    by_account: Map<AccountId, Linked>,
    by_identity: Map<TokenHash, AccountId>,
    /// Only of linked accounts.
    grants: Map<AccountId, Grant>,
    /// Only of linked accounts, and only since their last sign-in at the provider.
    checks: Map<AccountId, LastCheck>,
    /// The log time since which each linked account has been suspended.
    suspensions: Map<AccountId, u64>,
    /// The issuer of the refresh tokens from below level 19, once a node has named it.
    old_tokens_issuer: Option<TokenHash>,
}

impl Identities {
    /// Records a sign-in at the provider, which ends a refusal. Without a new refresh token, the identity keeps its own.
    fn link(
        &mut self,
        account: AccountId,
        identity: TokenHash,
        signed_in_us: u64,
        refresh_token: Option<&Sealed>,
    ) {
        assert!(
            self.account_of(&identity).is_none_or(|it| it == account),
            "an identity has one account"
        );
        let own = self.refresh_token(account).filter(|_| self.account_of(&identity).is_some());
        let refresh_token = refresh_token.or(own).cloned();
        self.put(account, Linked { identity, signed_in_us: Some(signed_in_us) });
        if let Some(token) = refresh_token {
            self.grants.insert(account, Grant::Token(token));
        }
    }

    fn put(&mut self, account: AccountId, linked: Linked) {
        self.forget(account);
        if let Some(former) = self.by_identity.insert(linked.identity, account) {
            self.by_account.remove(&former);
        }
        self.by_account.insert(account, linked);
    }

    pub(crate) fn unlink(&mut self, account: AccountId) {
        self.suspensions.remove(&account);
        self.checks.remove(&account);
        self.grants.remove(&account);
        if let Some(linked) = self.by_account.get_mut(&account) {
            linked.signed_in_us = None;
        }
    }

    pub(crate) fn forget(&mut self, account: AccountId) {
        self.suspensions.remove(&account);
        self.checks.remove(&account);
        self.grants.remove(&account);
        if let Some(linked) = self.by_account.remove(&account) {
            self.by_identity.remove(&linked.identity);
        }
    }

    fn account_of(&self, identity: &TokenHash) -> Option<AccountId> {
        self.by_identity.get(identity).copied().filter(|it| self.trusted_until_us(*it).is_some())
    }

    /// The time until which the account's last sign-in at the provider is trusted, if it is linked.
    pub(crate) fn trusted_until_us(&self, account: AccountId) -> Option<u64> {
        Some(self.by_account.get(&account)?.signed_in_us? + SSO_LIFETIME_US)
    }
}

impl State {
    pub(crate) fn sso_login(
        &mut self,
        entry: Entry,
        request: RequestId,
        (login, refresh_token): (&SsoLogin, Option<&Sealed>),
        check: Option<CodeCheck>,
    ) -> Applied {
        let body_hash = hash::continued(hash::START, &(Tag::Sso, login.identity));
        let known = self.sso_account(&login.identity, login.link.as_ref(), entry.time_us);
        if let Some(account) = known {
            if self.account_known(account).suspended || self.has_guest_ended(account, entry.time_us)
            {
                return Applied::rejected(Rejection::AccountSuspended);
            }
            match self.account_known(account).requests.admit(request, body_hash, entry) {
                Admission::Rejected(rejection) => return Applied::rejected(rejection),
                Admission::Repeated(result) => {
                    let token = login.token_hash;
                    return Applied::repeated(self.reopen_session(entry, account, result, token));
                }
                Admission::Fresh => {}
            }
        }
        if self.tokens.contains_key(&login.token_hash)
            || !refresh_token.is_none_or(recheck::is_token)
        {
            return Applied::rejected(Rejection::Malformed);
        }
        let admitted = match known {
            Some(account) => {
                self.admit_known(entry, account, login, check).map(|holder| (account, holder))
            }
            None => request::check_unowned(request, entry)
                .and_then(|()| self.sign_up(entry, login))
                .map(|account| (account, Some(account))),
        };
        Applied::fresh(admitted.and_then(|(account, changed)| {
            self.identities.link(account, login.identity, entry.time_us, refresh_token);
            let expires_us = Some(entry.time_us + SSO_LIFETIME_US);
            let response = self.open_session_until(entry, account, login.token_hash, expires_us)?;
            self.remember(account, request, body_hash, Ok(response));
            let index = entry.index;
            Ok((response, changed.map(|account| Event::AccountChanged { index, account })))
        }))
    }

    /// Returns the account that has lost the identity, if it was moved.
    fn admit_known(
        &mut self,
        entry: Entry,
        account: AccountId,
        login: &SsoLogin,
        check: Option<CodeCheck>,
    ) -> Result<Option<AccountId>, Rejection> {
        // Only an unused link leads to another account than the identity's own.
        let holder = self.identities.account_of(&login.identity).filter(|it| *it != account);
        if holder
            .is_some_and(|it| !login.link.is_some_and(|link| self.may_move_identity(it, &link)))
        {
            return Err(Rejection::IdentityTaken);
        }
        self.check_factor_with_link(entry, account, login.link, check)?;
        if let Some(holder) = holder {
            self.release_identity(entry, holder, account);
        }
        if let Some(link) = login.link
            && self.unused_reset_link(&link, entry.time_us).is_some()
        {
            self.use_reset_link(entry, account, link);
            // The link replaces all credentials, as it does when it sets a password. An owner keeps the password.
            if self.account_known(account).role != Role::Owner {
                self.replace_password(account, NO_PASSWORD);
            }
        }
        Ok(holder)
    }

    fn sign_up(&mut self, entry: Entry, login: &SsoLogin) -> Result<AccountId, Rejection> {
        let role = match login.link {
            // The owner's token needs a password, so that the team works without the provider.
            Some(_) if login.link == self.owner_token => return Err(Rejection::PasswordRequired),
            // An expired reset link ends here too: its holder must not get a second account.
            Some(_) => self.initial_role(login.link, entry.time_us)?,
            None if self.identities.by_identity.contains_key(&login.identity) => {
                return Err(Rejection::SsoAccountUnknown);
            }
            None if self.sso_signup.admits(login) => Role::Member,
            None => return Err(Rejection::SsoAccountUnknown),
        };
        if !limits::is_name(&login.name) || limits::display_name(&login.display_name).is_err() {
            return Err(Rejection::Malformed);
        }
        let name = self.free_username_like(&login.name, entry).ok_or(Rejection::NameTaken)?;
        let ordinal = self.accounts.next_ordinal().ok_or(Rejection::TooManyAccounts)?;
        let id = AccountId(entry.index);
        self.accounts.insert(id, Account::new(&name, role, NO_PASSWORD, ordinal));
        if !login.display_name.is_empty() {
            let display_name = login.display_name.clone();
            self.profiles.insert(id, Profile { display_name, ..Profile::default() });
        }
        self.admit_newcomer(entry, id, login.link);
        Ok(id)
    }

    fn free_username_like(&self, name: &str, entry: Entry) -> Option<String> {
        let numbered = (2..=NAME_SUFFIX_MAX).chain([entry.index]).map(|number| {
            let suffix = format!("-{number}");
            name.chars().take(NAME_BYTES_MAX - suffix.len()).chain(suffix.chars()).collect()
        });
        iter::once(String::from(name)).chain(numbered).find(|name| self.is_free_username(name))
    }

    /// Links an identity, in place of any earlier one.
    pub(crate) fn link_identity(
        &mut self,
        entry: Entry,
        account: AccountId,
        identity: TokenHash,
        refresh_token: Option<&Sealed>,
    ) -> ExecResult {
        if !refresh_token.is_none_or(recheck::is_token) {
            return Err(Rejection::Malformed);
        }
        let holder = self.identities.account_of(&identity);
        if holder.is_some_and(|it| it != account) {
            return Err(Rejection::IdentityTaken);
        }
        // Otherwise someone could swap in an identity that the team cannot disable.
        if self.has_identity(account) {
            self.check_password_login(account)?;
        }
        if holder.is_none() {
            self.forget_directory_entry(account);
        }
        self.identities.link(account, identity, entry.time_us, refresh_token);
        Ok((CommandResponse::SettingChanged, None))
    }

    pub(crate) fn unlink_identity(&mut self, account: AccountId) -> ExecResult {
        if !self.has_identity(account) {
            return Err(Rejection::NoSuchIdentity);
        }
        self.check_password_login(account)?;
        self.check_has_password(account)?;
        self.identities.unlink(account);
        self.forget_directory_entry(account);
        Ok((CommandResponse::SettingChanged, None))
    }

    /// Records a fresh sign-in at the provider, which replaces the password for a few minutes.
    pub(crate) fn confirm_identity(
        &mut self,
        entry: Entry,
        caller: Caller,
        identity: TokenHash,
    ) -> ExecResult {
        if self.identities.account_of(&identity) != Some(caller.account) {
            return Err(Rejection::IdentityMismatch);
        }
        self.identities.link(caller.account, identity, entry.time_us, None);
        self.set_confirmed_us(caller, Some(entry.clock_us));
        Ok((CommandResponse::SettingChanged, None))
    }

    pub(crate) fn set_sso_signup(
        &mut self,
        entry: Entry,
        by: AccountId,
        rule: &SsoSignup,
    ) -> ExecResult {
        self.check_permission(by, Permission::SetSignInPolicy)?;
        if !rule.is_valid() {
            return Err(Rejection::SsoGroupInvalid);
        }
        self.check_signup_rules(entry, self.registration, rule)?;
        self.sso_signup = rule.clone();
        let (enabled, by_group) = (*rule != SsoSignup::Off, matches!(rule, SsoSignup::Group(_)));
        self.audit(entry, by, AuditAction::SsoSignupSet { enabled, by_group });
        Ok((CommandResponse::SettingChanged, None))
    }

    /// Whether the provider has not vouched for the account recently, although the account depends on it. Owners never
    /// do. A bot depends on its manager, who holds its secrets.
    pub(crate) fn has_stale_sso(&self, account: AccountId, time_us: u64) -> bool {
        let person = self.bots.get(&account).copied().unwrap_or(account);
        let is_stale = self.identities.accepted_us(person).map_or_else(
            || self.check_password_login(person).is_err(),
            |accepted_us| {
                time_us >= accepted_us + SSO_LIFETIME_US
                    || self.has_run_for(SSO_LIFETIME_US, accepted_us)
            },
        );
        (is_stale || self.identities.is_refused(person))
            && self.account_known(person).role != Role::Owner
    }

    /// The existing account that an [`SsoLogin`] with this identity and link is for. `now_us` is the node's clock.
    #[must_use]
    pub fn sso_account(
        &self,
        identity: &TokenHash,
        link: Option<&TokenHash>,
        now_us: u64,
    ) -> Option<AccountId> {
        let by_link = link.and_then(|link| self.unused_reset_link(link, now_us));
        by_link.or_else(|| self.identities.account_of(identity))
    }

    /// Whether the account has a linked identity.
    #[must_use]
    pub fn has_identity(&self, account: AccountId) -> bool {
        self.identities.trusted_until_us(account).is_some()
    }

    /// The rule for people without an account.
    #[must_use]
    pub const fn sso_signup(&self) -> &SsoSignup {
        &self.sso_signup
    }
}

pub(crate) const IDENTITIES: Section = Section {
    tag: 47,
    name: "identities",
    items: |state| all(state.identities.by_account.iter()),
    load: |state, bytes| {
        let (account, Linked { identity, signed_in_us }) = item::<(AccountId, Linked)>(bytes)?;
        // A deleted account or a bot that signed in could be deleted twice.
        let is_valid = state.is_undeleted(account)
            && !state.is_bot(account)
            && signed_in_us <= Some(state.time_us())
            && !state.identities.by_identity.contains_key(&identity);
        is_valid.then(|| state.identities.put(account, Linked { identity, signed_in_us }))
    },
    check: |_, _| {},
};

/// Has at most one item.
pub(crate) const SSO_SIGNUP: Section = Section {
    tag: 48,
    name: "sso_signup",
    items: |state| all(iter::once(&state.sso_signup).filter(|rule| **rule != SsoSignup::Off)),
    load: |state, bytes| {
        state.sso_signup = item(bytes)?;
        Some(())
    },
    check: |state, policy| {
        policy.require((), "invalid_group", state.sso_signup.is_valid());
    },
};
