//! `mark`.

use serde_json::json;

use super::app::App;
use crate::{Client, ClientError, HistoryQuery, Target};

/// Marks a conversation as read and prints the read marker, which never moves back or past the newest message.
pub(super) async fn mark(app: &App, to: &Target, upto: Option<u64>) -> Result<(), ClientError> {
    let client = app.client()?;
    let query = HistoryQuery { limit: Some(1), ..HistoryQuery::default() };
    let newest = client.history(to, query).await?.items.last().map_or(0, |message| message.seq);
    let upto = upto.unwrap_or(newest);
    client.mark_read(to, upto).await?;
    let marker = read_marker(client, to).await?.max(upto.min(newest));
    let text = format!("{to} is read up to {marker}");
    app.output.done(&json!({"conversation": to.to_string(), "read_upto": marker}), &text)
}

/// Returns the read marker, or 0 for a conversation that is not listed.
pub(super) async fn read_marker(client: &Client, to: &Target) -> Result<u64, ClientError> {
    let label = to.to_string();
    let mut after = None;
    loop {
        let page = client.conversations(after.as_deref()).await?;
        let found = page.items.iter().find(|one| one.conversation.eq_ignore_ascii_case(&label));
        match (found, page.next) {
            (Some(conversation), _) => return Ok(conversation.read_upto),
            (None, None) => return Ok(0),
            (None, next) => after = next,
        }
    }
}
