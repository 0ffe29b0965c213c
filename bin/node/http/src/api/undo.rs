//! Pending actions: deletions, shorter retentions and the end of a legal hold during their undo period.

use axum::{Json, http::StatusCode};
use chat::{
    Rejection,
    limits::SECOND_US,
    undo::{PendingView, Subject},
};
use engine::{
    clock::utc::rfc3339,
    service::{Caller, RequestContext, undo::PendingPage},
};
use serde::{Deserialize, Serialize};

use super::tokens::IdPaging;
#[cfg(test)]
use crate::schema;
use crate::{
    error::ApiError,
    request::{Body, Key, Params, Segment},
    wire::{is_false, parse_id},
};

super::table! {
    /// List the pending actions that you may see, oldest first.
    get "/v1/undo" => list {
        tag = "admin", operation_id = "pending_actions", params(IdPaging),
        responses((status = 200, description = "A page of pending actions", body = PendingActions)),
    }

    /// Withdraw a pending action, or restore a deleted channel.
    ///
    /// Owners can restore a channel, and so can the member who left it last. Whoever may change a setting may withdraw
    /// its pending change.
    post "/v1/undo/{id}" => undo {
        tag = "admin",
        params(("id" = schema::DecimalId, Path)),
        request_body = UndoAction,
        responses((status = 204, description = "The action was undone")),
    }

    /// Let a pending action take effect now.
    ///
    /// Owners only, and only while writes are refused for lack of disk space. Nothing can be discarded during a legal
    /// hold, nor can its end.
    post "/v1/undo/{id}/discard" => discard {
        tag = "admin",
        params(("id" = schema::DecimalId, Path)),
        request_body = DiscardAction,
        responses((status = 204, description = "The action has taken effect")),
    }
}

async fn list(
    call: RequestContext,
    caller: Caller,
    Params(paging): Params<IdPaging>,
) -> Result<Json<PendingActions>, ApiError> {
    let PendingPage { items, next, undo_within_us, erase_within_us, legal_hold } =
        call.pending_actions(caller, paging.after().0, paging.limit).await?;
    Ok(Json(PendingActions {
        items: items.into_iter().map(|view| PendingAction::new(view, erase_within_us)).collect(),
        next: next.map(|id| id.to_string()),
        undo_within: undo_within_us / SECOND_US,
        erase_within: erase_within_us / SECOND_US,
        legal_hold,
    }))
}

async fn undo(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Segment(id): Segment,
    Body(UndoAction { name }): Body<UndoAction>,
) -> Result<StatusCode, ApiError> {
    let id = parse_id(&id).ok_or(Rejection::NoSuchPendingAction)?;
    call.undo(caller, key.id, id, name.as_deref()).await?;
    Ok(StatusCode::NO_CONTENT)
}

async fn discard(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Segment(id): Segment,
    Body(DiscardAction { password }): Body<DiscardAction>,
) -> Result<StatusCode, ApiError> {
    let id = parse_id(&id).ok_or(Rejection::NoSuchPendingAction)?;
    call.discard(caller, key.id, id, password.as_deref()).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// The request body of `POST /v1/undo/{id}`.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct UndoAction {
    /// Another name for a restored channel, if its own is taken.
    #[cfg_attr(test, schema(value_type = Option<schema::Name>))]
    name: Option<String>,
}

/// The request body of `POST /v1/undo/{id}/discard`.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct DiscardAction {
    /// May be omitted for five minutes after a confirmation at the single sign-on provider.
    #[cfg_attr(test, schema(value_type = Option<schema::Password>))]
    password: Option<String>,
}

/// A page of pending actions, with the periods that apply to new ones.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct PendingActions {
    items: Vec<PendingAction>,
    /// The cursor of the next page, or null at the end.
    #[cfg_attr(test, schema(required = true))]
    next: Option<String>,
    #[cfg_attr(test, schema(value_type = schema::UndoWithin))]
    undo_within: u64,
    #[cfg_attr(test, schema(value_type = schema::EraseWithin))]
    erase_within: u64,
    /// True while a legal hold keeps everything that is deleted, edited or expires; otherwise absent.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    legal_hold: bool,
}

/// An action that waits for the end of its undo period.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(super) struct PendingAction {
    #[cfg_attr(test, schema(value_type = schema::DecimalId))]
    id: String,
    /// `delete_channel`, `channel_retention`, `retention`, `file_retention`, `undo_within`, `delete_account` or
    /// `end_legal_hold`.
    action: &'static str,
    /// The user who requested it.
    by: String,
    /// The channel. Absent for other actions, and for a deleted private channel that you were not in.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(value_type = Option<schema::Name>))]
    channel: Option<String>,
    /// The account that it deletes.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(value_type = Option<schema::Name>))]
    user: Option<String>,
    /// True if that account's messages are deleted too; otherwise absent.
    #[serde(skip_serializing_if = "is_false")]
    erase_messages: bool,
    /// True if a legal hold keeps what it deletes; otherwise absent. A deletion then stays pending after `until`.
    #[serde(skip_serializing_if = "is_false")]
    held: bool,
    /// The new retention or undo period in seconds. Absent if there is none.
    #[serde(skip_serializing_if = "Option::is_none")]
    period: Option<u64>,
    /// The time at which it takes effect and can no longer be undone.
    #[cfg_attr(test, schema(value_type = schema::Time))]
    until: String,
    /// The time by which its content is erased from all disks. Absent if it deletes nothing, or is `held`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(value_type = Option<schema::Time>))]
    erased_by: Option<String>,
    /// True if it deletes a private channel because `by` was its last member, and has left; otherwise absent.
    #[serde(skip_serializing_if = "is_false")]
    last_member_left: bool,
    /// True if that member's account is deleted, so that the owner who undoes it becomes the only member; otherwise absent.
    #[serde(skip_serializing_if = "is_false")]
    undo_joins: bool,
    /// Whether you may undo it.
    may_undo: bool,
}

impl PendingAction {
    pub(super) fn new(view: PendingView, erase_within_us: u64) -> Self {
        let PendingView {
            id,
            subject,
            by,
            due_us,
            channel,
            account,
            is_held,
            within_us,
            is_abandoned,
            needs_heir,
            may_undo,
        } = view;
        Self {
            id: id.to_string(),
            action: action_name(subject),
            by,
            channel,
            erase_messages: account.as_ref().is_some_and(|(_, erases)| *erases),
            user: account.map(|(name, _)| name),
            held: is_held,
            period: within_us.map(|within_us| within_us / SECOND_US),
            until: rfc3339(due_us),
            erased_by: (subject.deletes() && !is_held)
                .then(|| rfc3339(due_us.saturating_add(erase_within_us))),
            last_member_left: is_abandoned,
            undo_joins: needs_heir,
            may_undo,
        }
    }
}

pub(super) const fn action_name(subject: Subject) -> &'static str {
    match subject {
        Subject::Channel(_) => "delete_channel",
        Subject::ChannelRetention(_) => "channel_retention",
        Subject::TeamRetention => "retention",
        Subject::FileRetention => "file_retention",
        Subject::UndoPeriod => "undo_within",
        Subject::LegalHold => "end_legal_hold",
        Subject::Account(_) => "delete_account",
    }
}
