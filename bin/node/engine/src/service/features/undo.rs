//! Pending actions: listing them, undoing them, and ending their period on a full disk.

use chat::{Rejection, RequestId, TeamAction, normalize, undo::PendingView};

use super::account::validate_new_name;
use crate::service::{Caller, Kind, RequestContext, ServiceError, context::page_size};

/// A page of pending actions, with the periods that apply to new ones.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct PendingPage {
    /// The actions, oldest first.
    pub items: Vec<PendingView>,
    /// The cursor of the next page.
    pub next: Option<u64>,
    /// The undo period, in microseconds.
    pub undo_within_us: u64,
    /// The erasure deadline, which counts from the end of that period.
    pub erase_within_us: u64,
    /// Whether a legal hold keeps deleted content.
    pub legal_hold: bool,
}

impl RequestContext {
    /// Lists the pending actions that the caller may see.
    ///
    /// # Errors
    /// The caller is an API token, or `limit` is too large.
    pub async fn pending_actions(
        &self,
        caller: Caller,
        after: u64,
        limit: Option<usize>,
    ) -> Result<PendingPage, ServiceError> {
        caller.require_session()?;
        self.barrier().await?;
        let limit = page_size(limit)?;
        self.read_state(|state| {
            let items = state.pending_actions(caller.account, after, limit)?;
            Ok(PendingPage {
                next: items.last().map(|last| last.id).filter(|_| items.len() == limit),
                items,
                undo_within_us: state.undo_within_us(),
                erase_within_us: state.erase_within_us(),
                legal_hold: state.has_legal_hold(),
            })
        })
    }

    /// Withdraws a pending action. A deleted channel returns, under `name` if there is one.
    ///
    /// # Errors
    /// The action is not pending, the caller may not undo it, or the channel's name is taken.
    pub async fn undo(
        &self,
        caller: Caller,
        request: RequestId,
        id: u64,
        name: Option<&str>,
    ) -> Result<(), ServiceError> {
        let name = name.map(|name| validate_new_name(normalize::name(name, '#'))).transpose()?;
        let undone = self.execute_team_action(caller, request, TeamAction::Undo { id, name }).await;
        undone.map(drop).map_err(|error| {
            if error.code != Rejection::ChannelExists.code() {
                return error;
            }
            let hint =
                format!("restore it under another name: `chatctl admin undo {id} --name NAME`");
            ServiceError { hint, ..error }
        })
    }

    /// Lets a pending action take effect now, to free space.
    ///
    /// # Errors
    /// The disks have enough space, the caller is not an owner, or the password is wrong.
    pub async fn discard(
        &self,
        caller: Caller,
        request: RequestId,
        id: u64,
        password: Option<&str>,
    ) -> Result<(), ServiceError> {
        let password_generation = self.reauthenticate(caller, Some(request), password).await?;
        // The first attempt may have freed the space.
        let is_retry = self.read_untracked(|state| state.remembers(caller.account, request));
        if !is_retry && !self.service.refuses_ordinary_uploads() {
            return Err(ServiceError::new(
                Kind::Conflict,
                "disk_not_full",
                "an undo period can end early only while uploads are refused for lack of disk space",
                "wait for the period to end",
            ));
        }
        let action = TeamAction::Discard { id, password_generation };
        self.execute_team_action(caller, request, action).await.map(drop)
    }
}
