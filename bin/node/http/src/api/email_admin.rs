//! E-mail for admins: invites and claim links by mail, addresses, and the state of the relay.

use axum::{Json, http::StatusCode};
use engine::{
    clock::utc::rfc3339,
    service::{self, Caller, RequestContext, ServiceError},
};
use serde::{Deserialize, Serialize};

use super::invites::guest_terms;
#[cfg(test)]
use crate::schema;
use crate::{
    error::{ApiError, ErrorObject},
    json::Object,
    request::{Body, Key, Params, Segment},
    wire::{EmptyQuery, Page},
};

super::table! {
    /// Mail an invite for one person to each address of a list. Owners and admins only.
    ///
    /// The links are not returned, so using one confirms its address.
    post "/v1/admin/invites/email" => mail_invites {
        tag = "admin", request_body = MailInvites,
        responses((status = 200, description = "The result for each address", body = MailedInvites)),
    }

    /// Mail the links with which people take over their imported accounts. Owners only.
    ///
    /// A link works for 30 days. One that goes to another address revokes the account's earlier mailed links.
    post "/v1/admin/claim-links/email" => mail_claim_links {
        tag = "admin", request_body = MailClaimLinks,
        responses((status = 200, description = "The result for each recipient", body = Page<Mailed>)),
    }

    /// Get a user's e-mail addresses. Owners and admins only.
    get "/v1/admin/users/{name}/email" => user_email {
        tag = "admin", params(("name" = schema::Name, Path)),
        responses((status = 200, description = "The address", body = UserEmail)),
    }

    /// Get the state of e-mail, as this node sees it. Owners and admins only.
    get "/v1/admin/email" => email_status {
        tag = "admin",
        responses((status = 200, description = "The state of e-mail", body = EmailStatus)),
    }

    /// Send a test mail from this node now, or only connect to the relay and log in. Owners and admins only.
    post "/v1/admin/email/test" => test_email {
        tag = "admin", request_body = TestEmail,
        responses(
            (status = 204, description = "The relay accepted it"),
            (status = 502, description = "The relay failed; the error has the cause"),
        ),
    }
}

async fn mail_invites(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Body(params): Body<MailInvites>,
) -> Result<Json<MailedInvites>, ApiError> {
    let MailInvites { to, expires_in, channels, guest, until } = params;
    let options = service::NewInvite {
        uses: None,
        lifetime_s: expires_in,
        channels,
        guest: guest_terms(guest, until.as_deref())?,
    };
    let (results, skipped) = call.mail_invites(caller, key.id, &to, &options).await?;
    let items = results.into_iter().map(|it| Mailed {
        email: it.address,
        user: None,
        invite: it.invite.as_ref().ok().map(ToString::to_string),
        error: it.invite.err().map(error_object),
    });
    let skipped = skipped.into_iter().map(|it| SkippedRow {
        line: it.line,
        email: it.address,
        reason: it.reason.as_str(),
    });
    Ok(Json(MailedInvites { items: items.collect(), next: None, skipped: skipped.collect() }))
}

async fn mail_claim_links(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Body(MailClaimLinks { recipients }): Body<MailClaimLinks>,
) -> Result<Json<Page<Mailed>>, ApiError> {
    let recipients: Vec<_> = recipients.into_iter().map(|Object(it)| it).collect();
    let pairs: Vec<_> = recipients.iter().map(|it| (it.user.as_str(), it.email.as_str())).collect();
    let results = call.mail_claim_links(caller, key.id, &pairs).await?;
    let items = recipients.into_iter().zip(results).map(|(Claimant { user, email }, result)| {
        Mailed { email, user: Some(user), invite: None, error: result.err().map(error_object) }
    });
    Ok(Json(Page { items: items.collect(), next: None }))
}

async fn user_email(
    call: RequestContext,
    caller: Caller,
    Segment(name): Segment,
    _: Params<EmptyQuery>,
) -> Result<Json<UserEmail>, ApiError> {
    let (email, directory_email) = call.user_email(caller, &name).await?;
    Ok(Json(UserEmail { email, directory_email }))
}

async fn email_status(
    call: RequestContext,
    caller: Caller,
    _: Params<EmptyQuery>,
) -> Result<Json<EmailStatus>, ApiError> {
    let service::email::EmailStatus {
        from,
        is_paused,
        waiting,
        oldest_waiting_us,
        refused,
        error,
        failed,
    } = call.email_status(caller).await?;
    let oldest_waiting = oldest_waiting_us.map(rfc3339);
    Ok(Json(EmailStatus {
        configured: from.is_some(),
        from,
        paused: is_paused,
        waiting,
        oldest_waiting,
        refused,
        error,
        failed,
    }))
}

async fn test_email(
    call: RequestContext,
    caller: Caller,
    _: Key,
    Body(params): Body<TestEmail>,
) -> Result<StatusCode, ApiError> {
    call.test_email(caller, params.email.as_deref()).await?;
    Ok(StatusCode::NO_CONTENT)
}

fn error_object(error: ServiceError) -> ErrorObject {
    ApiError::from(error).object()
}

/// The request body of `POST /v1/admin/invites/email`.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct MailInvites {
    /// Up to 200 addresses, such as `ann@example.org` or `Ann <ann@example.org>`, separated by commas, semicolons, tabs
    /// or line ends. It may be a table, whose header row chooses the column; deactivated people and bots are then
    /// skipped. A line with only U+001E separates several lists. An ambiguous list is refused whole, as `malformed`.
    to: String,
    /// The lifetime in seconds. Default: one week.
    #[cfg_attr(test, schema(value_type = Option<schema::InviteLifetime>))]
    expires_in: Option<u64>,
    /// The channels that the new users join automatically.
    #[serde(default)]
    #[cfg_attr(test, schema(value_type = schema::InviteChannels))]
    channels: Vec<String>,
    /// Whether the new users are guests, who see only their own conversations. Requires `channels`.
    #[serde(default)]
    guest: bool,
    /// The end of the guests' access, within a year. By default there is none.
    #[cfg_attr(test, schema(value_type = Option<schema::Time>))]
    until: Option<String>,
}

/// The request body of `POST /v1/admin/claim-links/email`.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct MailClaimLinks {
    #[cfg_attr(test, schema(value_type = Vec<Claimant>, min_items = 1, max_items = 200))]
    recipients: Vec<Object<Claimant>>,
}

/// An imported account, and the address of its owner.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
struct Claimant {
    #[cfg_attr(test, schema(value_type = schema::Name))]
    user: String,
    email: String,
}

/// The results for a list of addresses.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct MailedInvites {
    items: Vec<Mailed>,
    /// Always null: all results are on one page.
    next: Option<String>,
    /// The rows of a table that get no mail because of their status. They are not failures, and are not in `items`.
    skipped: Vec<SkippedRow>,
}

/// A table row that gets no mail.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct SkippedRow {
    /// The line in its own list, counted from 1.
    line: usize,
    /// The cell in the recipients' column, which may be empty.
    email: String,
    /// `deactivated` or `bot`.
    reason: &'static str,
}

/// The result for one recipient. Without `error`, the mail is on its way.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct Mailed {
    /// The address, or the item as it was written if it is none.
    email: String,
    /// The user of a claim link.
    #[serde(skip_serializing_if = "Option::is_none")]
    user: Option<String>,
    /// The id of an invite.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(value_type = Option<schema::DecimalId>))]
    invite: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    error: Option<ErrorObject>,
}

/// A user's address.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct UserEmail {
    /// Absent if the user has confirmed none.
    #[serde(skip_serializing_if = "Option::is_none")]
    email: Option<String>,
    /// The address from the directory or the provider, which gets notifications until one is confirmed. Absent if there is none.
    #[serde(skip_serializing_if = "Option::is_none")]
    directory_email: Option<String>,
}

/// The state of e-mail.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct EmailStatus {
    /// Whether this node has a relay.
    configured: bool,
    /// The sender's address.
    #[serde(skip_serializing_if = "Option::is_none")]
    from: Option<String>,
    /// Whether an owner or a restore has turned sending off.
    paused: bool,
    /// The number of mails that wait to be sent, without notifications.
    waiting: usize,
    /// The time since which the oldest of them waits.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(value_type = Option<schema::Time>))]
    oldest_waiting: Option<String>,
    /// The number of mails with a valid link whose recipient the relay has refused.
    refused: usize,
    /// The reason why this node's last mail was not sent. Only the leader sends.
    #[serde(skip_serializing_if = "Option::is_none")]
    error: Option<String>,
    /// The first 200 mails that the relay has not accepted; absent if there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    failed: Vec<service::email::FailedMail>,
}

/// The request body of `POST /v1/admin/email/test`.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct TestEmail {
    /// The recipient. Without one, nothing is sent.
    email: Option<String>,
}
