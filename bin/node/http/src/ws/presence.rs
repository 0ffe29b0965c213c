//! The `presence`, `typing` and `ephemeral` frames. They are not in the log, so they have no cursor.

use std::collections::BTreeMap;

use engine::service::{
    ephemeral::EphemeralView,
    presence::{PresenceSession, PresenceUpdates, TypingView},
    text_pool::TextShare,
};
use serde::Serialize;
#[cfg(test)]
use utoipa::ToSchema;

use super::{
    frame::json,
    socket::{CloseReason, Socket},
};
use crate::{
    api::{buttons::Button, cards::Card},
    error::ApiError,
};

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
    /// A bot's message for you alone, in any of your conversations. It is not stored. It follows only `viewing`.
    Ephemeral {
        conversation: String,
        /// The bot's username.
        bot: String,
        /// The `seq` of the thread's root. Absent outside threads.
        #[serde(skip_serializing_if = "Option::is_none")]
        thread: Option<u64>,
        text: String,
        /// The parsed Markdown of `text`.
        rich: Vec<engine::markdown::Node>,
        /// The cards to show instead of `text`.
        #[serde(skip_serializing_if = "Vec::is_empty")]
        cards: Vec<Card>,
        /// Present if it has buttons, or replaces the earlier message with this id.
        #[serde(skip_serializing_if = "Option::is_none")]
        id: Option<String>,
        /// The buttons, for `POST /v1/ephemeral/clicks`.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        buttons: Vec<Button>,
    },
    /// The bot has removed the ephemeral message with this id.
    #[serde(rename = "ephemeral_deleted")]
    EphemeralDeleted { id: String },
}

/// Buffers the session's pending frames.
pub(super) async fn write(
    session: &mut PresenceSession,
    socket: &mut Socket,
    share: &TextShare,
) -> Result<(), CloseReason> {
    let PresenceUpdates { users, typing, ephemeral } =
        session.take_updates().map_err(ApiError::from)?;
    if !users.is_empty() {
        let users = users.into_iter().map(|(name, presence)| (name, presence.as_str())).collect();
        socket.feed_text(json(&PresenceFrame::Presence { users })?.into()).await?;
    }
    for TypingView { conversation, user, thread } in typing {
        let frame = PresenceFrame::Typing { conversation, user, thread };
        socket.feed_text(json(&frame)?.into()).await?;
    }
    for view in ephemeral {
        let frame = share.run(view.message.text.len(), || json(&ephemeral_frame(view))).await;
        socket.feed_text(frame?.into()).await?;
    }
    Ok(())
}

fn ephemeral_frame(view: EphemeralView) -> PresenceFrame {
    let (id, buttons) = Button::of_ephemeral(&view);
    let EphemeralView { conversation, bot, message, .. } = view;
    let (thread, text) = (message.thread, message.text.clone());
    let rich = engine::markdown::parse_sent(&text, &[]);
    let cards = Card::all_ephemeral(&message.cards, &text);
    match id {
        Some(id) if text.is_empty() => PresenceFrame::EphemeralDeleted { id },
        id => {
            PresenceFrame::Ephemeral { conversation, bot, thread, text, rich, cards, id, buttons }
        }
    }
}
