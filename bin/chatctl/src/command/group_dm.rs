//! `group`: opens a group DM.

use std::str::FromStr;

use clap::Args;
use holdfast_client::Target;
use serde_json::{Map, Value};

use crate::{ClientError, app::App, args::Name, output::visible_line};

#[derive(Args, Debug)]
pub(crate) struct GroupArgs {
    /// The other participants
    #[arg(required = true)]
    users: Vec<Name>,
}

/// A conversation, or the participants of a group DM as `inbox` lists them.
#[derive(Clone, Debug)]
pub(crate) enum Recipients {
    One(Target),
    Group(Vec<String>),
}

impl FromStr for Recipients {
    type Err = ClientError;

    fn from_str(text: &str) -> Result<Self, ClientError> {
        let words: Vec<_> = text.split([' ', ',']).filter(|word| !word.is_empty()).collect();
        if words.len() < 2 || !words.iter().all(|word| word.starts_with('@')) {
            return text.parse().map(Self::One);
        }
        let users = words.into_iter().map(|word| word.parse().map(|Name(user)| user));
        users.collect::<Result<_, _>>().map(Self::Group)
    }
}

impl Recipients {
    /// Returns the conversation. A group DM is created if there is none.
    pub(super) async fn target(&self, app: &App) -> Result<Target, ClientError> {
        match self {
            Self::One(target) => Ok(target.clone()),
            Self::Group(users) => Ok(Target::Channel(app.client()?.open_group(users).await?.name)),
        }
    }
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
