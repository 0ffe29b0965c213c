//! The frames that a client sends once it is authenticated.

use serde::Deserialize;
#[cfg(test)]
use utoipa::ToSchema;

use super::{frame::SendFrame, requests::RequestFrame};
#[cfg(test)]
use crate::schema::{Seq, Target};

/// A client frame after `Hello`.
#[derive(Deserialize)]
#[cfg_attr(test, derive(ToSchema))]
#[serde(tag = "type", rename_all = "lowercase", deny_unknown_fields)]
pub(crate) enum ClientFrame {
    Send(SendFrame),
    Request(RequestFrame),
    /// Replaces the set of users whose presence this socket receives. Unknown names are ignored.
    Watch {
        #[cfg_attr(test, schema(max_items = 500))]
        users: Vec<String>,
    },
    /// Sets the conversation whose `typing` frames this socket receives, or none.
    Viewing {
        #[cfg_attr(test, schema(value_type = Option<Target>))]
        conversation: Option<String>,
    },
    /// Reports that you are typing. Further reports within 3 seconds are dropped.
    Typing {
        #[cfg_attr(test, schema(value_type = Target))]
        conversation: String,
        /// The `seq` of the thread's root.
        #[cfg_attr(test, schema(value_type = Option<Seq>))]
        thread: Option<u64>,
    },
    /// Reports whether you are idle. You are `away` while all your sockets are idle.
    Idle {
        idle: bool,
    },
    /// Requests fewer frames: no cluster status in which only log positions have changed, rarer heartbeats from a
    /// crowded node, and no `typing` frames where many people are watching.
    Quiet {
        quiet: bool,
    },
}

impl ClientFrame {
    /// Whether guests may send it. A new frame is closed to them until it is listed here.
    pub(super) const fn is_open_to_guests(&self) -> bool {
        matches!(
            self,
            Self::Send(_)
                | Self::Request(_)
                | Self::Watch { .. }
                | Self::Viewing { .. }
                | Self::Typing { .. }
                | Self::Idle { .. }
                | Self::Quiet { .. }
        )
    }

    /// Returns the message that the frame sends, if any.
    pub(crate) fn into_send(self) -> Option<SendFrame> {
        if let Self::Send(send) = self { Some(send) } else { None }
    }
}
