//! Claim links, with which people take over their imported accounts. They are used like password-reset links.

use chat::{
    AccountId, AccountView, Action, CommandResponse, Rejection, RequestId, Role, State, TokenHash,
    import::{CLAIM_LINKS_PER_COMMAND_MAX, ImportAction, UnclaimedAccount},
};

use super::{session::generate_token, users::lookup_username};
use crate::service::{
    Caller, Kind, Link, RequestContext, ServiceError, context::unexpected_result,
};

/// The accounts to issue claim links for.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum Claimants {
    /// One page of all unclaimed accounts, oldest first.
    After(AccountId),
    /// These users.
    Named(Vec<String>),
}

/// Newly issued claim links.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct ClaimLinks {
    /// Each account with its link.
    pub links: Vec<(UnclaimedAccount, Link)>,
    /// The account that the next page starts after, or `None` at the end.
    pub next: Option<AccountId>,
}

impl RequestContext {
    /// Gives each account a claim link, which replaces its earlier one. Claimed and suspended accounts get none.
    ///
    /// # Errors
    /// The caller is not an owner, a named user does not exist, or there are too many names.
    pub async fn issue_claim_links(
        &self,
        caller: Caller,
        request: RequestId,
        claimants: &Claimants,
    ) -> Result<ClaimLinks, ServiceError> {
        self.require_role(caller, Role::Owner).await?;
        let (accounts, next) = self.read_state(|state| select(state, caller, claimants))?;
        if accounts.is_empty() {
            return Ok(ClaimLinks { links: Vec::new(), next });
        }
        let tokens = accounts.iter().map(|_| generate_token()).collect::<Result<Vec<_>, _>>()?;
        let hashes = accounts.iter().zip(&tokens).map(|(account, (_, hash))| (account.id, *hash));
        let expires_us = self.record_claim_links(caller, request, hashes.collect()).await?;
        let links = accounts.into_iter().zip(tokens).filter_map(|(account, (token, hash))| {
            // The account may have been claimed or suspended meanwhile.
            self.read_untracked(|state| state.reset_link(&hash, 0))?;
            Some((account, self.service.claim_link(token, expires_us)))
        });
        Ok(ClaimLinks { links: links.collect(), next })
    }

    /// Commits the links, and returns their expiry time.
    async fn record_claim_links(
        &self,
        caller: Caller,
        request: RequestId,
        links: Vec<(AccountId, TokenHash)>,
    ) -> Result<u64, ServiceError> {
        let action = Action::Import(ImportAction::IssueClaimLinks { links });
        // The client's id comes first, so that a delayed earlier attempt cannot replace these links.
        let accepted = match self.execute(caller, request, action.clone()).await {
            // An earlier attempt took effect. Its tokens were lost with its response, so replace them.
            Err(error) if error.code == Rejection::RequestIdConflict.code() => {
                self.execute(caller, self.service.request_id()?, action).await?
            }
            outcome => outcome?,
        };
        let CommandResponse::ClaimLinksIssued { expires_us } = accepted.response else {
            return Err(unexpected_result(&accepted));
        };
        Ok(expires_us)
    }
}

/// Returns the accounts that can get a link, and the cursor of the next page.
fn select(
    state: &State,
    caller: Caller,
    claimants: &Claimants,
) -> Result<(Vec<UnclaimedAccount>, Option<AccountId>), ServiceError> {
    const PAGE: usize = CLAIM_LINKS_PER_COMMAND_MAX;
    match claimants {
        Claimants::After(after) => {
            let page = state.claimable_accounts(caller.account, *after, PAGE)?;
            let next = page.last().map(|last| last.id).filter(|_| page.len() == PAGE);
            Ok((page, next))
        }
        Claimants::Named(names) if names.len() > PAGE => {
            let message = format!("a request can name at most {PAGE} users");
            Err(ServiceError::new(Kind::TooLarge, "too_large", message, "send less at a time"))
        }
        Claimants::Named(names) => {
            let mut accounts: Vec<UnclaimedAccount> = Vec::new();
            for name in names {
                let name = lookup_username(name)?;
                let AccountView { id, display_name, suspended, .. } =
                    state.account_named(&name).ok_or_else(|| {
                        ServiceError::from(Rejection::NoSuchUser).with_detail(Some(name.clone()))
                    })?;
                if state.is_unclaimed(id) && !suspended && accounts.iter().all(|it| it.id != id) {
                    accounts.push(UnclaimedAccount { id, name, display_name });
                }
            }
            Ok((accounts, None))
        }
    }
}
