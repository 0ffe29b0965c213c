//! Usage: the team's quotas, its recent activity, and the space that its files take.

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

    /// Get the team's recent activity, and the space that its files take. Owners and admins only.
    ///
    /// It scans all attachments and a month of messages.
    get "/v1/admin/usage/details" => usage_details [gzip] {
        tag = "admin",
        responses((status = 200, description = "The activity and the storage use", body = UsageDetails)),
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

async fn usage_details(
    call: RequestContext,
    caller: Caller,
    _: Params<EmptyQuery>,
) -> Result<Json<UsageDetails>, ApiError> {
    let chat::usage::UsageDetails { periods, channels, people, private, other } =
        call.usage_details(caller).await?;
    let named = |rows: Vec<(String, chat::usage::Space)>| {
        rows.into_iter()
            .map(|(name, it)| NamedSpace { name, files: it.files, bytes: it.bytes })
            .collect()
    };
    let [private, other] = [private, other].map(|it| Space { files: it.files, bytes: it.bytes });
    let periods = periods.map(|it| UsagePeriod {
        days: it.days,
        messages: it.messages,
        active_people: it.people,
    });
    Ok(Json(UsageDetails {
        periods: periods.into(),
        channels: named(channels),
        people: named(people),
        private,
        other,
    }))
}

/// The team's recent activity, and the space that its files take.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct UsageDetails {
    /// The last 7 and 30 days.
    periods: Vec<UsagePeriod>,
    /// The public channels that have attachments, largest first.
    channels: Vec<NamedSpace>,
    /// The accounts that have files, largest first.
    people: Vec<NamedSpace>,
    /// The attachments of all private conversations.
    private: Space,
    /// Unsent uploads, images of link previews, deleted channels, and files that a legal hold keeps.
    other: Space,
}

/// The activity of the last days.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct UsagePeriod {
    days: u64,
    /// The messages that were posted in them and are not deleted.
    messages: u64,
    /// The people who have posted them. Bots do not count.
    active_people: usize,
}

/// A number of files, and their size with thumbnails.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct Space {
    files: usize,
    bytes: u64,
}

/// The files of one channel or account.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct NamedSpace {
    name: String,
    files: usize,
    bytes: u64,
}
