//! The frames that replace minor events with a large audience, for clients that connect with `coalesce`.

use engine::service::subscription::{DigestDelivery, DigestView, Reactors};
use serde::Serialize;
#[cfg(test)]
use utoipa::ToSchema;

use super::{
    Connection,
    frame::{ServerFrame, json},
    socket::{CloseReason, Socket},
};
#[cfg(test)]
use crate::schema::{DecimalId, Seq};
use crate::{api::users::UserItem, error::ApiError, wire::ordered_map};

/// A frame that the node sends only with `coalesce`. It lists the entries that have changed, with their current
/// values, and may repeat an entry. To resume, pass the last `settled` together with the last cursor.
#[derive(Debug, Serialize)]
#[cfg_attr(test, derive(ToSchema))]
#[serde(tag = "type", rename_all = "lowercase")]
pub(super) enum DigestFrame {
    /// Users added or removed reactions to a message in a large channel.
    Reactions {
        settled: String,
        conversation: String,
        /// The message id.
        #[cfg_attr(test, schema(value_type = DecimalId))]
        id: String,
        #[cfg_attr(test, schema(value_type = Seq))]
        seq: u64,
        /// The usernames of the added reactions, by emoji.
        #[cfg_attr(test, schema(value_type = BTreeMap<String, Vec<String>>))]
        #[serde(serialize_with = "ordered_map")]
        given: Reactors,
        /// The usernames of the removed reactions, by emoji.
        #[cfg_attr(test, schema(value_type = BTreeMap<String, Vec<String>>))]
        #[serde(serialize_with = "ordered_map")]
        removed: Reactors,
    },
    /// Users joined or left a large channel.
    Members {
        settled: String,
        conversation: String,
        joined: Vec<String>,
        left: Vec<String>,
        /// The current number of members.
        count: usize,
    },
    /// Users of a large team registered or changed.
    People {
        settled: String,
        people: Vec<UserItem>,
        /// The usernames of the new users among them.
        registered: Vec<String>,
    },
}

impl DigestFrame {
    fn of(view: DigestView, settled: u64) -> Self {
        let settled = settled.to_string();
        match view {
            DigestView::Reactions { conversation, id, seq, added: given, removed } => {
                Self::Reactions { settled, conversation, id: id.to_string(), seq, given, removed }
            }
            DigestView::Members { conversation, joined, left, count } => {
                Self::Members { settled, conversation, joined, left, count }
            }
            DigestView::People { people, registered } => {
                let people = people.into_iter().map(UserItem::from).collect();
                Self::People { settled, people, registered }
            }
        }
    }
}

impl Connection<'_> {
    /// Buffers the pending digests.
    pub(super) async fn write_digests(&mut self, socket: &mut Socket) -> Result<(), CloseReason> {
        let frame_cache = &self.api.frame_cache;
        let cached_frame = |version| frame_cache.digest(version);
        while let Some(delivery) =
            self.subscription.next_digest(cached_frame).map_err(ApiError::from)?
        {
            let text = match delivery {
                DigestDelivery::Missed => {
                    let cursor = self.subscription.cursor().to_string();
                    ServerFrame::Resync { cursor }.json()?.into()
                }
                DigestDelivery::Cached(text) => text,
                DigestDelivery::View { view, settled, version } => {
                    let text = json(&DigestFrame::of(view, settled))?.into();
                    if let Some(version) = version {
                        frame_cache.insert_digest(version, &text);
                    }
                    text
                }
            };
            socket.feed_text(text).await?;
            self.api.service.metrics().clients.events.inc();
        }
        Ok(())
    }
}
