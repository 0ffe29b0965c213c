//! `edit` and `delete`.

use serde_json::json;

use super::app::App;
use crate::{ClientError, Finding, output::visible_line};

pub(super) async fn edit(app: &App, id: u64, text: &str) -> Result<(), ClientError> {
    let message = app.client()?.edit(id, text).await.map_err(|error| about(id, error))?;
    if app.output.confirms() { app.output.message(&message) } else { Ok(()) }
}

/// Deletes the messages in order and reports each result. A rejection does not stop the rest.
pub(super) async fn delete(app: &App, ids: &[u64], everyone: bool) -> Result<(), ClientError> {
    let mut refused = 0;
    for id in ids {
        match delete_one(app, *id, everyone).await {
            Ok(()) => {}
            Err(error @ ClientError::Refused { status, .. }) if status != 401 && ids.len() > 1 => {
                app.output.error(&error);
                refused += 1;
            }
            Err(error) => return Err(error),
        }
    }
    if refused == 0 {
        return Ok(());
    }
    Err(ClientError::Found {
        finding: Finding::PartlyRefused,
        message: format!("{refused} of {} messages could not be deleted", ids.len()),
        hint: Some("see the errors above; the other messages were deleted".to_owned()),
    })
}

async fn delete_one(app: &App, id: u64, everyone: bool) -> Result<(), ClientError> {
    let (client, me) = (app.client()?, app.user()?);
    let message = client.message(id).await.map_err(|error| about(id, error))?;
    let done = if message.deleted {
        "was already deleted"
    } else {
        let is_for_everyone = everyone || message.author == me;
        let deleted = if message.author != me && everyone {
            client.delete_for_everyone(id).await
        } else {
            client.delete(id).await
        };
        deleted.map_err(|error| about(id, error))?;
        if is_for_everyone { "deleted for everyone" } else { "hidden for you" }
    };
    let kind = match done {
        "deleted for everyone" => "everyone",
        "hidden for you" => "you",
        _ => "nobody",
    };
    let conversation = visible_line(&message.conversation);
    let object = json!({
        "id": id.to_string(), "conversation": message.conversation, "seq": message.seq,
        "deleted": true, "text": null, "deleted_for": kind,
    });
    app.output.done(&object, &format!("{id} {conversation} {done}"))
}

/// Prefixes a rejection with the message id.
pub(super) fn about(id: u64, error: ClientError) -> ClientError {
    let ClientError::Refused { status, code, message, hint } = error else { return error };
    let message = if status == 401 { message } else { format!("message {id}: {message}") };
    ClientError::Refused { status, code, message, hint }
}
