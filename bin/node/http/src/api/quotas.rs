//! Quota usage: accounts, channels and invites.

use axum::Json;
use engine::service::{Caller, RequestContext};
use serde::Serialize;

use crate::{
    error::ApiError,
    request::Params,
    wire::{EmptyQuery, Page},
};

super::table! {
    /// Get the team's usage of each quota. Owners and admins only.
    get "/v1/admin/usage" => usage {
        tag = "admin",
        responses((status = 200, description = "The usage of all quotas", body = Page<Usage>)),
    }
}

async fn usage(
    call: RequestContext,
    caller: Caller,
    _: Params<EmptyQuery>,
) -> Result<Json<Page<Usage>>, ApiError> {
    let items = call.usage(caller).await?.into_iter().map(Usage::from).collect();
    Ok(Json(Page { items, next: None }))
}

/// The usage and limit of one quota.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct Usage {
    /// `accounts`, `channels` or `invites`.
    what: &'static str,
    used: usize,
    limit: usize,
}

impl From<chat::Usage> for Usage {
    fn from(usage: chat::Usage) -> Self {
        let chat::Usage { what, used, limit } = usage;
        Self { what, used, limit }
    }
}
