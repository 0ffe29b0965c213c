//! A file's details, and the first and the last step of an upload. In between, the client sends the file to a URL.

use chat::{FileId, NewFile, Rejection};
use serde_json::{Value, json};
use slack_format::{api::BotMessage, id::Id};

use crate::{Arguments, Bot, Error, ticket::UploadTicket};

pub(super) async fn begin(bot: &Bot, arguments: &Arguments) -> Result<Value, Error> {
    // Libraries send the path that they were given.
    let name =
        arguments.required("filename")?.rsplit(['/', '\\']).next().unwrap_or_default().trim();
    let file = NewFile {
        name: name.to_owned(),
        kind: mime_guess::from_path(name).first_or_octet_stream().essence_str().to_owned(),
        bytes: arguments.number("length")?.ok_or_else(|| Error::invalid("length", "given"))?,
        size: None,
    };
    let id = bot.context().begin_file(bot.caller, bot.request_id()?, file, None).await?.about.id;
    Ok(json!({"file_id": Id::file(id), "upload_url": bot.url(&UploadTicket(id))?}))
}

/// Attaches the files to one message. Without a conversation, they stay the bot's uploads until they expire.
pub(super) async fn complete(bot: &Bot, arguments: &Arguments) -> Result<Value, Error> {
    let mut files = Vec::new();
    for item in arguments.array("files").iter().take(chat::limits::FILES_PER_MESSAGE_MAX + 1) {
        let id = item["id"]
            .as_str()
            .and_then(|id| Id::parse(id, &['F']))
            .ok_or(Rejection::NoSuchFile)?;
        files.push(bot.context().file(bot.caller, FileId(id))?.about);
    }
    if files.is_empty() {
        return Err(Error::invalid("files", "a list of objects with an `id`"));
    }
    let mut places = [arguments.list("channel_id")?, arguments.list("channels")?].concat();
    places.dedup();
    if places.len() > 1 {
        return Err(Error::invalid("channels", "a single conversation"));
    }
    if let Some(place) = places.first() {
        let comment = match bot.convert(arguments, "initial_comment").await {
            Err(error) if error.code == "no_text" => BotMessage::default(),
            converted => converted?,
        };
        let mut draft = bot.draft(&bot.conversation(place)?, arguments, &comment)?;
        draft.files = files.iter().map(|file| file.id).collect();
        bot.context().send(bot.caller, bot.request_id()?, &draft).await?;
    }
    Ok(json!({"files": files.iter().map(|file| bot.file_json(file)).collect::<Value>()}))
}

pub(super) fn info(bot: &Bot, arguments: &Arguments) -> Result<Value, Error> {
    let id = Id::parse(arguments.required("file")?, &['F']).ok_or(Rejection::NoSuchFile)?;
    let file = bot.context().file(bot.caller, FileId(id))?.about;
    Ok(
        json!({"file": bot.file_json(&file), "comments": [], "response_metadata": {"next_cursor": ""}}),
    )
}
