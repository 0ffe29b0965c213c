//! Notices in channels, and your additions to channels.

use axum::Json;
use chat::notices::{AdditionView, NoticeKind, NoticeView};
use engine::clock::utc::rfc3339;
use serde::Serialize;

use crate::{
    auth::Reader,
    error::ApiError,
    request::{Params, Segment},
    wire::{Page, ReadQuery},
};
#[cfg(test)]
use crate::{request::Fresh, schema};

super::table! {
    /// List a channel's latest 100 changes of members and settings, oldest first.
    ///
    /// A channel with more than 100 members gets no notices about them. Notices expire with the channel's messages.
    get "/v1/channels/{name}/notices" => notices [guest, socket] {
        tag = "channel",
        params(("name" = schema::Name, Path), Fresh),
        responses((status = 200, description = "The notices", body = Page<Notice>)),
    }

    /// List the latest 20 channels that others have added you to, newest first, without those that you have left.
    get "/v1/me/additions" => additions [guest] {
        tag = "channel", params(Fresh),
        responses((status = 200, description = "The additions", body = Page<Addition>)),
    }
}

async fn notices(
    Reader { caller, call }: Reader,
    Segment(name): Segment,
    _: Params<ReadQuery>,
) -> Result<Json<Page<Notice>>, ApiError> {
    let items = call.notices(caller, &name)?.into_iter().map(Notice::from).collect();
    Ok(Json(Page { items, next: None }))
}

async fn additions(Reader { caller, call }: Reader, _: Params<ReadQuery>) -> Json<Page<Addition>> {
    let json = |AdditionView { index, conversation, time_us, by }| Addition {
        id: index.to_string(),
        conversation,
        time: rfc3339(time_us),
        by,
    };
    Json(Page { items: call.additions(caller).into_iter().map(json).collect(), next: None })
}

/// A change to a channel.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct Notice {
    /// The `seq` of the message that it follows, or 0.
    #[cfg_attr(test, schema(value_type = schema::Seq))]
    after: u64,
    #[cfg_attr(test, schema(value_type = schema::Time))]
    time: String,
    /// The user who made the change.
    by: String,
    /// `joined`, `left`, `added`, `removed`, `renamed`, `title`, `topic`, `archived`, `unarchived` or `private`.
    change: &'static str,
    /// The user who was added or removed; otherwise absent.
    #[serde(skip_serializing_if = "Option::is_none")]
    user: Option<String>,
    /// The channel's new name; otherwise absent.
    #[serde(skip_serializing_if = "Option::is_none")]
    name: Option<String>,
}

/// Your addition to a channel.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct Addition {
    /// Its log index, which orders it among message ids.
    #[cfg_attr(test, schema(value_type = schema::DecimalId))]
    id: String,
    #[cfg_attr(test, schema(value_type = schema::Label))]
    conversation: String,
    #[cfg_attr(test, schema(value_type = schema::Time))]
    time: String,
    /// The user who added you.
    by: String,
}

impl From<NoticeView> for Notice {
    fn from(NoticeView { after_seq, time_us, by, user, kind }: NoticeView) -> Self {
        let (change, name) = match kind {
            NoticeKind::Joined => ("joined", None),
            NoticeKind::Left => ("left", None),
            NoticeKind::Added(_) => ("added", None),
            NoticeKind::Removed(_) => ("removed", None),
            NoticeKind::Renamed(name) => ("renamed", Some(name)),
            NoticeKind::Title => ("title", None),
            NoticeKind::Topic => ("topic", None),
            NoticeKind::Private => ("private", None),
            NoticeKind::Archived(true) => ("archived", None),
            NoticeKind::Archived(false) => ("unarchived", None),
        };
        Self { after: after_seq, time: rfc3339(time_us), by, change, user, name }
    }
}
