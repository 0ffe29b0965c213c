//! Setting up and joining a team: its public status, and invites for existing accounts.

use std::net::IpAddr;

use chat::{Registration, RequestId, Role, TeamAction, guests::GuestTerms};

use super::link::extract_token;
use crate::{
    genesis::token_hash,
    service::{Caller, RequestContext, ServiceError},
};

/// The facts that a sign-up form needs. They are public.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Setup {
    /// Whether the team has an owner.
    pub has_owner: bool,
    /// The registration policy.
    pub registration: Registration,
    /// Whether people other than owners can log in with a password.
    pub password_login: bool,
    /// The name of the single sign-on provider, if this node has one.
    pub sso_label: Option<String>,
    /// The name of the LDAP directory, if this node has one.
    pub ldap_label: Option<String>,
    /// Whether this node has a relay for e-mail.
    pub has_email: bool,
}

/// The origin of an invite, which its holder may know.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Invitation {
    /// The team's name, if set.
    pub team: Option<String>,
    /// The inviter's display name, or else their username.
    pub inviter: String,
    /// Set if it creates guests.
    pub guest: Option<GuestTerms>,
}

/// The result of using an invite with an existing account.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct AcceptedInvite {
    /// The account's role afterwards.
    pub role: Role,
    /// The invite's channels that the account is now in, as `#channel`.
    pub channels: Vec<String>,
}

impl RequestContext {
    /// Returns the team's setup status. Needs no session.
    ///
    /// # Errors
    /// No leader could be confirmed in time.
    pub async fn setup(&self) -> Result<Setup, ServiceError> {
        self.barrier().await?;
        Ok(self.read_state(|state| Setup {
            has_owner: state.has_owner(),
            registration: state.registration(),
            password_login: !state.settings().sso_only,
            has_email: self.service.mailer().is_ok(),
            ldap_label: self.service.ldap_label().map(str::to_owned),
            sso_label: self.service.sso_label().map(str::to_owned),
        }))
    }

    /// Describes an invite that can still be used.
    #[must_use]
    pub fn invitation(&self, token: &str) -> Option<Invitation> {
        let (hash, now_us) = (token_hash(token), self.service.clock_us());
        self.read_state(|state| {
            let (by, guest) = state.inviter(&hash, now_us)?;
            let inviter = state.display_name(by).or_else(|| state.name(by))?;
            Some(Invitation { team: state.team_name().map(str::to_owned), inviter, guest })
        })
    }

    /// Whether an invite can still be used. In a team without an owner, any token may be the owner's.
    ///
    /// # Errors
    /// Too many registrations from this address have failed.
    pub fn check_invite(&self, from: IpAddr, token: &str) -> Result<bool, ServiceError> {
        let (hash, now_us) = (token_hash(token), self.service.clock_us());
        self.check_link(from, |state| state.inviter(&hash, now_us).is_some() || !state.has_owner())
    }

    /// Whether a link that sets a password can still be used.
    ///
    /// # Errors
    /// The same as for an invite.
    pub fn check_reset_link(&self, from: IpAddr, token: &str) -> Result<bool, ServiceError> {
        let (hash, now_us) = (token_hash(token), self.service.clock_us());
        self.check_link(from, |state| state.unused_reset_link(&hash, now_us).is_some())
    }

    fn check_link(
        &self,
        from: IpAddr,
        check: impl Fn(&chat::State) -> bool,
    ) -> Result<bool, ServiceError> {
        let attempt = self.service.shared.login_throttle.registration(from)?;
        let works = self.read_untracked(check);
        if !works {
            attempt.failed();
        }
        Ok(works)
    }

    /// Returns the team's name, if set.
    #[must_use]
    pub fn team_name(&self) -> Option<String> {
        self.read_state(|state| state.team_name().map(str::to_owned))
    }

    /// Joins the channels of an invite, or becomes the owner with the unused owner token. Takes a token or a link.
    ///
    /// # Errors
    /// The token is unknown, used up or expired.
    pub async fn accept_invite(
        &self,
        caller: Caller,
        request: RequestId,
        token: &str,
    ) -> Result<AcceptedInvite, ServiceError> {
        let token_hash = token_hash(extract_token(token));
        self.execute_team_action(caller, request, TeamAction::AcceptInvite { token_hash }).await?;
        let channels =
            self.read_state(|state| state.joined_invite_channels(caller.account, &token_hash));
        Ok(AcceptedInvite { role: self.me(caller)?.role, channels })
    }
}
