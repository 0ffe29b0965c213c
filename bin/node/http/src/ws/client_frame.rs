//! The frames that a client sends once it is authenticated.

use serde::Deserialize;
#[cfg(test)]
use utoipa::ToSchema;

use super::frame::SendFrame;

/// A client frame after `Hello`.
#[derive(Deserialize)]
#[cfg_attr(test, derive(ToSchema))]
#[serde(tag = "type", rename_all = "lowercase", deny_unknown_fields)]
pub(crate) enum ClientFrame {
    Send(SendFrame),
}

impl ClientFrame {
    /// Returns the message that the frame sends, if any.
    pub(crate) fn into_send(self) -> Option<SendFrame> {
        let Self::Send(send) = self;
        Some(send)
    }
}
