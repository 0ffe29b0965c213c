//! The actions on second factors, single sign-on and push subscriptions: their encoding, classes and dispatch.

use alloc::{string::String, vec::Vec};

use serde::{Deserialize, Serialize};

use crate::{
    apply::{Caller, Entry, ExecResult},
    command::class::{Class, ERASES, GUEST, RESERVE, UNENROLLED},
    hash,
    id::TokenHash,
    limits::{LEVEL_12, LEVEL_15},
    push::{PushTarget, SubscriptionId},
    sealed::Sealed,
    second_factor::CodeCheck,
    sessions::Approval,
    sso::SsoSignup,
    state::State,
};

/// An action on the ways to sign in to an account, or on its devices. New variants are appended.
///
/// A `password_generation` means that the proposing node has verified the password, or that the session is confirmed.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub enum AccountAction {
    /// Begin to set up or replace the second factor.
    BeginEnrollment {
        /// The generation of the verified password.
        password_generation: u32,
        /// The code of the current factor, if there is one.
        check: Option<CodeCheck>,
        /// The new seed.
        seed: Sealed,
    },
    /// Turn the new second factor on.
    ConfirmEnrollment {
        /// Its first code.
        check: CodeCheck,
        /// SHA-256 of each recovery code.
        recovery_codes: Vec<TokenHash>,
    },
    /// Replace all recovery codes.
    ReplaceRecoveryCodes {
        /// The generation of the verified password.
        password_generation: u32,
        /// The code.
        check: Option<CodeCheck>,
        /// SHA-256 of each new recovery code.
        recovery_codes: Vec<TokenHash>,
    },
    /// Turn the caller's second factor off.
    DisableSecondFactor {
        /// The generation of the verified password.
        password_generation: u32,
        /// The code.
        check: Option<CodeCheck>,
    },
    /// Remove another user's second factor.
    RemoveSecondFactor {
        /// The username.
        user: String,
    },
    /// Link an identity at the provider to the caller's account.
    LinkIdentity {
        /// The generation of the verified password.
        password_generation: u32,
        /// SHA-256 of issuer and subject.
        identity: TokenHash,
    },
    /// Unlink the caller's identity.
    UnlinkIdentity {
        /// The generation of the verified password.
        password_generation: u32,
    },
    /// Confirm the session with a fresh sign-in at the provider.
    ConfirmIdentity {
        /// SHA-256 of issuer and subject.
        identity: TokenHash,
    },
    /// Open a session for a program that chose its own token.
    ApproveSession(Approval),
    /// Set who gets an account through single sign-on.
    SetSsoSignup(SsoSignup),
    /// Add or update a push subscription of this session.
    Subscribe(PushTarget),
    /// Remove one of the caller's push subscriptions.
    Unsubscribe(SubscriptionId),
    /// Like [`LinkIdentity`](Self::LinkIdentity), with a refresh token for rechecks.
    LinkRecheckedIdentity {
        /// The generation of the verified password.
        password_generation: u32,
        /// SHA-256 of issuer and subject.
        identity: TokenHash,
        /// The refresh token.
        refresh_token: Sealed,
    },
}

impl AccountAction {
    pub(crate) const fn class(&self) -> Class {
        match self {
            Self::BeginEnrollment { .. } => Class(LEVEL_12, GUEST | RESERVE | UNENROLLED),
            Self::ConfirmEnrollment { .. } => Class(LEVEL_12, GUEST | RESERVE | UNENROLLED),
            Self::ReplaceRecoveryCodes { .. } => Class(LEVEL_12, GUEST | RESERVE),
            Self::DisableSecondFactor { .. } => Class(LEVEL_12, GUEST),
            Self::RemoveSecondFactor { .. } => Class(LEVEL_12, RESERVE),
            Self::LinkIdentity { .. } => Class(LEVEL_12, GUEST),
            Self::UnlinkIdentity { .. } => Class(LEVEL_12, GUEST | RESERVE),
            Self::ConfirmIdentity { .. } => Class(LEVEL_12, GUEST | RESERVE | UNENROLLED),
            Self::ApproveSession(_) => Class(LEVEL_12, GUEST | RESERVE),
            // The rule names a group.
            Self::SetSsoSignup(_) => Class(LEVEL_12, RESERVE | ERASES),
            Self::Subscribe(_) => Class(LEVEL_12, GUEST),
            Self::Unsubscribe(_) => Class(LEVEL_12, GUEST | RESERVE),
            Self::LinkRecheckedIdentity { .. } => Class(LEVEL_15, GUEST),
        }
    }

    /// Hashes the action for comparison with a retry. Sealed values and password generations change between attempts.
    /// A code is left out because a conflict would reveal whether it is right, without counting as a guess.
    pub(crate) fn hash(&self) -> u64 {
        let of_variant = |name: &str| hash::continued(hash::START, &(hash::Tag::Account, name));
        match self {
            Self::BeginEnrollment { .. } => of_variant("begin-enrollment"),
            Self::ConfirmEnrollment { recovery_codes, .. } => {
                hash::continued(of_variant("confirm-enrollment"), recovery_codes)
            }
            Self::ReplaceRecoveryCodes { recovery_codes, .. } => {
                hash::continued(of_variant("replace-recovery-codes"), recovery_codes)
            }
            Self::DisableSecondFactor { .. } => of_variant("disable-second-factor"),
            Self::LinkIdentity { identity, .. } | Self::LinkRecheckedIdentity { identity, .. } => {
                hash::continued(of_variant("link"), identity)
            }
            Self::UnlinkIdentity { .. } => of_variant("unlink"),
            Self::ApproveSession(Approval { token_hash, share_confirmation, .. }) => {
                hash::continued(of_variant("approve"), &(token_hash, share_confirmation))
            }
            Self::Subscribe(PushTarget { endpoint_hash, utc_offset_minutes, .. }) => {
                hash::continued(of_variant("subscribe"), &(endpoint_hash, utc_offset_minutes))
            }
            Self::RemoveSecondFactor { .. }
            | Self::ConfirmIdentity { .. }
            | Self::SetSsoSignup(_)
            | Self::Unsubscribe(_) => hash::continued(of_variant(""), self),
        }
    }
}

impl State {
    pub(crate) fn apply_account_action(
        &mut self,
        entry: Entry,
        caller: Caller,
        action: &AccountAction,
    ) -> ExecResult {
        let account = caller.account;
        match action {
            AccountAction::BeginEnrollment { password_generation, check, seed } => {
                self.check_generation(account, *password_generation)?;
                self.begin_enrollment(entry, caller, seed, *check)
            }
            AccountAction::ConfirmEnrollment { check, recovery_codes } => {
                self.confirm_enrollment(entry, caller, *check, recovery_codes)
            }
            AccountAction::ReplaceRecoveryCodes { password_generation, check, recovery_codes } => {
                self.check_generation(account, *password_generation)?;
                self.replace_recovery_codes(entry, account, *check, recovery_codes)
            }
            AccountAction::DisableSecondFactor { password_generation, check } => {
                self.check_generation(account, *password_generation)?;
                self.disable_second_factor(entry, account, *check)
            }
            AccountAction::RemoveSecondFactor { user } => {
                self.remove_second_factor(entry, account, user)
            }
            AccountAction::LinkIdentity { password_generation, identity } => {
                self.check_generation(account, *password_generation)?;
                self.link_identity(entry, account, *identity, None)
            }
            AccountAction::LinkRecheckedIdentity {
                password_generation,
                identity,
                refresh_token,
            } => {
                self.check_generation(account, *password_generation)?;
                self.link_identity(entry, account, *identity, Some(refresh_token))
            }
            AccountAction::UnlinkIdentity { password_generation } => {
                self.check_generation(account, *password_generation)?;
                self.unlink_identity(account)
            }
            AccountAction::ConfirmIdentity { identity } => {
                self.confirm_identity(entry, caller, *identity)
            }
            AccountAction::ApproveSession(approval) => {
                self.approve_session(entry, caller, approval)
            }
            AccountAction::SetSsoSignup(rule) => self.set_sso_signup(entry, account, rule),
            AccountAction::Subscribe(target) => self.subscribe(entry, caller, target),
            AccountAction::Unsubscribe(id) => self.unsubscribe(account, *id),
        }
    }
}
