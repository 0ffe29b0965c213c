//! The `presence` and `typing` frames. They are not in the log, so they have no cursor.

use std::collections::BTreeMap;

use engine::service::presence::{PresenceSession, PresenceUpdates, TypingView};
use serde::Serialize;
#[cfg(test)]
use utoipa::ToSchema;

use super::{
    frame::json,
    socket::{CloseReason, Socket},
};
use crate::error::ApiError;

/// A frame that the node sends only after the client has sent `watch` or `viewing`.
#[derive(Debug, Serialize)]
#[cfg_attr(test, derive(ToSchema))]
#[serde(tag = "type", rename_all = "lowercase")]
pub(super) enum PresenceFrame {
    /// The presence of newly watched users, or of watched users whose presence changed.
    Presence {
        /// `online`, `away` or `offline`, by username.
        users: BTreeMap<String, &'static str>,
    },
    /// Another member is typing in the conversation that you are viewing.
    Typing {
        conversation: String,
        user: String,
        /// The `seq` of the thread's root. Absent outside threads.
        #[serde(skip_serializing_if = "Option::is_none")]
        thread: Option<u64>,
    },
}

/// Buffers the session's pending frames.
pub(super) async fn write(
    session: &mut PresenceSession,
    socket: &mut Socket,
) -> Result<(), CloseReason> {
    let PresenceUpdates { users, typing } = session.take_updates().map_err(ApiError::from)?;
    if !users.is_empty() {
        let users = users.into_iter().map(|(name, presence)| (name, presence.as_str())).collect();
        socket.feed_text(json(&PresenceFrame::Presence { users })?.into()).await?;
    }
    for TypingView { conversation, user, thread } in typing {
        let frame = PresenceFrame::Typing { conversation, user, thread };
        socket.feed_text(json(&frame)?.into()).await?;
    }
    Ok(())
}
