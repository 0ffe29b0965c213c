//! `group`: opens a group DM.

use std::{collections::BTreeSet, str::FromStr};

use clap::Args;
use holdfast_client::Target;

use super::inbox::find_conversation;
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

    /// Like [`target`](Self::target), but creates no group DM, because its participants would see it at once.
    pub(super) async fn existing_target(&self, app: &App) -> Result<Target, ClientError> {
        let Self::Group(users) = self else { return self.target(app).await };
        self.find(app).await?.ok_or_else(|| {
            ClientError::usage_hint(
                "these people have no group DM yet, and would see a new one before the message is due",
                format!("to open it now, run: chatctl group {}", users.join(" ")),
            )
        })
    }

    /// Returns the conversation, or `None` if these people have no group DM.
    pub(super) async fn find(&self, app: &App) -> Result<Option<Target>, ClientError> {
        let Self::Group(users) = self else { return self.target(app).await.map(Some) };
        let client = app.client()?;
        let me = client.me().await?.name;
        let others = users.iter().map(|user| user.to_ascii_lowercase()).filter(|user| *user != me);
        let wanted: BTreeSet<_> = others.collect();
        if wanted.is_empty() {
            return Ok(None);
        }
        let group =
            find_conversation(client, |it| BTreeSet::from_iter(it.people.clone()) == wanted)
                .await?;
        group.map(|group| group.conversation.parse()).transpose()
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

/// The other participants of a group DM, as `chatctl group` takes them.
pub(super) fn participants(people: &[String]) -> Option<String> {
    let people: Vec<_> = people.iter().map(|name| format!("@{}", visible_line(name))).collect();
    (!people.is_empty()).then(|| people.join(" "))
}
