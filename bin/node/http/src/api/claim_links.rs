//! Claim links for imported accounts.

use axum::Json;
use chat::AccountId;
use engine::{
    clock::utc::rfc3339,
    service::{Caller, RequestContext, claim_links::Claimants},
};
use serde::{Deserialize, Serialize};

#[cfg(test)]
use crate::schema;
use crate::{
    error::ApiError,
    request::{Body, Key},
    wire::{Id, Page},
};

super::table! {
    /// Issue links with which people take over their imported accounts. For owners only.
    ///
    /// A link replaces the account's earlier one, works once, and expires after 30 days. `POST /v1/reset` and
    /// `POST /v1/sso/start` accept it like a password-reset link. Claimed and suspended accounts get none.
    post "/v1/admin/claim-links" => issue_claim_links {
        tag = "admin", request_body = IssueClaimLinks,
        responses((status = 200, description = "A page of new links", body = Page<ClaimLink>)),
    }
}

async fn issue_claim_links(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Body(params): Body<IssueClaimLinks>,
) -> Result<Json<Page<ClaimLink>>, ApiError> {
    let claimants = match (params.users, params.after) {
        (Some(_), Some(_)) => return Err(ApiError::malformed("use either `users` or `after`")),
        (Some(users), None) => Claimants::Named(users),
        (None, after) => Claimants::After(AccountId(after.map_or(0, |id| id.0))),
    };
    let issued = call.issue_claim_links(caller, key.id, &claimants).await?;
    let items = issued.links.into_iter().map(|(account, link)| ClaimLink {
        user: account.name,
        display_name: account.display_name,
        url: link.url,
        expires: rfc3339(link.expires_us),
    });
    Ok(Json(Page { items: items.collect(), next: issued.next.map(|id| id.0.to_string()) }))
}

/// The request body of `POST /v1/admin/claim-links`.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct IssueClaimLinks {
    /// The `next` of the previous page. Cannot be combined with `users`.
    #[cfg_attr(test, schema(value_type = Option<schema::DecimalId>))]
    after: Option<Id>,
    /// Only these users. The default is every unclaimed account, one page at a time.
    #[cfg_attr(test, schema(value_type = Option<schema::Claimants>))]
    users: Option<Vec<String>>,
}

/// A single-use link to an imported account.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct ClaimLink {
    #[cfg_attr(test, schema(value_type = schema::Name))]
    user: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(value_type = Option<schema::DisplayName>))]
    display_name: Option<String>,
    url: String,
    #[cfg_attr(test, schema(value_type = schema::Time))]
    expires: String,
}
