//! `group`: opens a group DM.

use clap::Args;
use serde_json::{Map, Value};

use crate::{ClientError, app::App, args::Name, output::visible_line};

#[derive(Args, Debug)]
pub(crate) struct GroupArgs {
    /// The other participants
    #[arg(required = true)]
    users: Vec<Name>,
}

pub(super) async fn open(app: &App, args: GroupArgs) -> Result<(), ClientError> {
    let GroupArgs { users } = args;
    let users: Vec<String> = users.iter().map(|user| user.0.clone()).collect();
    let group = app.client()?.open_group(&users).await?;
    let name = visible_line(&group.name);
    app.output.item(&group, &format!("#{name}"))?;
    app.output.note(&format!("send a message with: chatctl send '#{name}' 'hello'"));
    Ok(())
}

/// The other participants of a group DM, as `chatctl group` takes them. `fields` are those of a channel or
/// conversation.
pub(super) fn participants(fields: &Map<String, Value>) -> Option<String> {
    let people = fields.get("people")?.as_array()?.iter().filter_map(Value::as_str);
    let people: Vec<_> = people.map(|name| format!("@{}", visible_line(name))).collect();
    (!people.is_empty()).then(|| people.join(" "))
}
