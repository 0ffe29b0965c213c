//! `edit` and `delete`: changes to messages that have been sent.

use clap::Args;
use serde_json::json;

use crate::{ClientError, Finding, Message, app::App, output::visible_line};

#[derive(Args, Debug)]
pub(crate) struct EditArgs {
    /// Message id
    id: u64,
    /// New message text
    pub(crate) text: String,
}

pub(super) async fn edit(app: &App, args: EditArgs) -> Result<(), ClientError> {
    let EditArgs { id, text } = args;
    let message =
        app.client()?.edit(id, &text).await.map_err(|error| with_message_id(id, error))?;
    if app.output.confirms() { app.output.message(&message) } else { Ok(()) }
}

#[derive(Args, Debug)]
pub(crate) struct DeleteArgs {
    /// Delete other people's messages for everyone (channel moderators, and admins in public channels)
    #[arg(long)]
    everyone: bool,
    /// Message ids
    #[arg(required = true, value_name = "ID")]
    ids: Vec<u64>,
}

/// Deletes the messages in order and reports each result. A rejection does not stop the rest.
pub(super) async fn delete(app: &App, args: DeleteArgs) -> Result<(), ClientError> {
    let DeleteArgs { everyone, ids } = args;
    let mut refused = 0;
    for id in &ids {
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
    let deletion = app.client()?.delete_message(id, everyone).await;
    let message = deletion.map_err(|error| with_message_id(id, error))?;
    let hidden = message.hidden;
    let (text, deleted_for) =
        if hidden { ("hidden for you", "you") } else { ("deleted for everyone", "everyone") };
    let conversation = visible_line(&message.conversation);
    let object = json!({
        "id": id.to_string(), "conversation": message.conversation, "seq": message.seq,
        "deleted": true, "text": null, "deleted_for": deleted_for,
    });
    app.output.done(&object, &format!("{id} {conversation} {text}"))?;
    if hidden && !app.output.is_json() {
        app.output.note(&format!("note: {}", still_readable(&message)));
    }
    Ok(())
}

/// Says that a hidden message is not gone, and who can delete it.
pub(super) fn still_readable(Message { id, conversation, .. }: &Message) -> String {
    if conversation.starts_with('@') {
        return format!("its author can still read message {id}");
    }
    format!(
        "others can still read message {id}; a moderator deletes it with: chatctl delete {id} --everyone"
    )
}

/// Prefixes a rejection with the message id.
pub(super) fn with_message_id(id: u64, error: ClientError) -> ClientError {
    let ClientError::Refused { status, code, message, hint } = error else { return error };
    let message = if status == 401 { message } else { format!("message {id}: {message}") };
    ClientError::Refused { status, code, message, hint }
}
