//! Avatars (`account avatar`) and custom emoji (`emoji`).

use std::path::Path;

use serde_json::json;

use super::{app::App, file};
use crate::{ClientError, args::EmojiCommand, output::visible_line, types::TeamEmoji};

/// Sets the avatar, or removes it if there is no path.
pub(super) async fn avatar(app: &App, path: Option<&Path>) -> Result<(), ClientError> {
    let client = app.client()?;
    let Some(path) = path else {
        return app.output.done(&client.set_picture(None).await?, "avatar removed");
    };
    let me = upload_and_apply(app, path, async |id| client.set_picture(Some(id)).await).await?;
    app.output.done(&me, "avatar updated")
}

pub(super) async fn emoji(app: &App, command: Option<EmojiCommand>) -> Result<(), ClientError> {
    match command {
        None => {
            let all = app.client()?.emoji().await?;
            all.iter().try_for_each(|emoji| app.output.item(emoji, &line(emoji)))
        }
        Some(EmojiCommand::Add { name, file }) => {
            let add = async |id| app.client()?.add_emoji(&name, id).await;
            let added = upload_and_apply(app, &file, add).await?;
            app.output.done(&added, &format!("added :{}:", visible_line(&added.name)))
        }
        Some(EmojiCommand::Remove { name }) => {
            app.client()?.remove_emoji(&name).await?;
            let bare = name.trim_matches(':');
            let text = format!("removed :{}:", visible_line(bare));
            app.output.done(&json!({"name": bare, "removed": true}), &text)
        }
    }
}

fn line(emoji: &TeamEmoji) -> String {
    format!(":{}: by {}", visible_line(&emoji.name), visible_line(&emoji.by))
}

/// Uploads an image and passes its id to the callback. Discards the upload if that request is rejected.
async fn upload_and_apply<T>(
    app: &App,
    path: &Path,
    apply: impl AsyncFn(u64) -> Result<T, ClientError>,
) -> Result<T, ClientError> {
    let client = app.client()?;
    let files = file::upload(app, &[path.to_path_buf()], client.stream_id().await).await?;
    let [id] = *files else { return Err(ClientError::usage("expected exactly one image")) };
    let done = apply(id).await;
    if matches!(done, Err(ClientError::Refused { .. })) {
        // Report the rejection instead of this error; an unused upload expires within a day anyway.
        let _either = client.drop_file(id).await;
    }
    done.map_err(|error| file::about(path, error))
}
