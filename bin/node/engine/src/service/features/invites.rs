//! Invite links.

use chat::{
    CommandResponse, InviteId, InviteView, Rejection, RequestId, TeamAction, guests::GuestTerms,
    limits::SECOND_US,
};

use super::{channel::lookup_channel_name, session::generate_token};
use crate::service::{Caller, Link, RequestContext, ServiceError, context::unexpected_result};

/// The default lifetime of an invite.
const INVITE_LIFETIME_S: u64 = 7 * 86_400;

/// The options of a new invite.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct NewInvite {
    /// The maximum number of uses. Defaults to one.
    pub uses: Option<u32>,
    /// The lifetime in seconds. Defaults to a week.
    pub lifetime_s: Option<u64>,
    /// The channels that invited users join.
    pub channels: Vec<String>,
    /// Set if it creates guests.
    pub guest: Option<GuestTerms>,
}

impl NewInvite {
    /// Returns the lifetime in microseconds, and the normalized channel names.
    pub(super) fn terms(&self) -> Result<(u64, Vec<String>), Rejection> {
        let channels = self.channels.iter().map(|name| lookup_channel_name(name));
        Ok((
            self.lifetime_s.unwrap_or(INVITE_LIFETIME_S).saturating_mul(SECOND_US),
            channels.collect::<Result<_, _>>()?,
        ))
    }
}

impl RequestContext {
    /// Creates an invite. Owners and admins only.
    ///
    /// # Errors
    /// The caller lacks the permission, a channel does not exist, or a value is out of range.
    pub async fn create_invite(
        &self,
        caller: Caller,
        request: RequestId,
        options: NewInvite,
    ) -> Result<(InviteView, Link), ServiceError> {
        let (uses, (lifetime_us, channels)) = (options.uses.unwrap_or(1), options.terms()?);
        let (token, token_hash) = generate_token()?;
        let action = match options.guest {
            Some(terms) => {
                TeamAction::MakeGuestInvite { token_hash, uses, lifetime_us, channels, terms }
            }
            None => TeamAction::MakeInvite { token_hash, uses, lifetime_us, channels },
        };
        let accepted = self.execute_team_action(caller, request, action).await?;
        let CommandResponse::InviteMade { invite, expires_us } = accepted.response else {
            return Err(unexpected_result(&accepted));
        };
        let created = self.read_state(|state| state.invites(caller.account, 0))?;
        let created = created.into_iter().find(|view| view.id == invite);
        // On a late retry the invite may already be used up or revoked.
        let created = created.ok_or(Rejection::NoSuchInvite)?;
        Ok((created, self.service.link("invite", token, expires_us)))
    }

    /// Lists active invites, newest first.
    ///
    /// # Errors
    /// The caller lacks the permission.
    pub async fn invites(&self, caller: Caller) -> Result<Vec<InviteView>, ServiceError> {
        caller.require_session()?;
        self.barrier().await?;
        let now_us = self.service.clock_us();
        Ok(self.read_state(|state| state.invites(caller.account, now_us))?)
    }

    /// Revokes an invite.
    ///
    /// # Errors
    /// The caller lacks the permission, or the invite does not exist.
    pub async fn revoke_invite(
        &self,
        caller: Caller,
        request: RequestId,
        invite: InviteId,
    ) -> Result<(), ServiceError> {
        self.execute_team_action(caller, request, TeamAction::RevokeInvite { invite })
            .await
            .map(drop)
    }
}
