//! Finds users and conversations by Slack's ids and names.

use std::collections::{BTreeMap, HashMap};

use slack_format::history::Workspace;

use super::tokens;
use crate::{
    mentions,
    model::{ConversationIndex, Directory, Names, UserIndex},
};

/// An index of a [`Directory`].
pub(super) struct Lookup<'a> {
    names: &'a Names,
    directory: &'a Directory,
    users: HashMap<&'a str, UserIndex>,
    conversations: HashMap<&'a str, ConversationIndex>,
    /// The new names, by the original ones.
    renamed_users: HashMap<&'a str, &'a str>,
    renamed_channels: HashMap<&'a str, &'a str>,
}

impl<'a> Lookup<'a> {
    pub(super) fn new(directory: &'a Directory, names: &'a Names) -> Self {
        let Directory { users, conversations, .. } = directory;
        let channels = conversations.iter().zip(&names.conversations);
        Self {
            names,
            directory,
            users: users.iter().map(|it| it.key.as_str()).zip(0..).collect(),
            conversations: conversations.iter().map(|it| it.key.as_str()).zip(0..).collect(),
            renamed_users: users
                .iter()
                .zip(&names.users)
                .map(|(old, new)| (&*old.name, &**new))
                .collect(),
            renamed_channels: channels
                .filter_map(|(old, new)| Some((&*old.name, new.as_deref()?)))
                .collect(),
        }
    }

    /// Adds the ids of bots that are users too.
    pub(super) fn with_bots(mut self, bots: &'a BTreeMap<String, UserIndex>) -> Self {
        for (id, index) in bots {
            self.users.entry(id).or_insert(*index);
        }
        self
    }

    pub(super) fn user_index(&self, key: &str) -> Option<UserIndex> {
        self.users.get(key).copied()
    }

    /// Returns the name under which a bot posted, or nothing for a person.
    pub(super) fn sender(&self, author: UserIndex, username: &str) -> String {
        if self.directory.users[author].is_bot {
            slack_format::sender_name(username)
        } else {
            String::new()
        }
    }

    pub(super) fn conversation_index(&self, id: &str) -> Option<ConversationIndex> {
        self.conversations.get(id).copied()
    }

    /// Renames the mentions and channel links in Markdown.
    pub(super) fn rename(&self, markdown: &str, former_names: &serde_json::Value) -> String {
        let former = |name: &str| self.user(former_names[name].as_str()?);
        mentions::rewrite(
            markdown,
            |name| former(name).or_else(|| self.renamed_users.get(name).copied()),
            |sign, name| self.renamed_channels.get(name).copied().filter(|_| sign == '#'),
        )
    }
}

impl Workspace for Lookup<'_> {
    fn user(&self, id: &str) -> Option<&str> {
        self.names.users.get(self.user_index(id)?).map(String::as_str)
    }

    fn channel(&self, id: &str) -> Option<&str> {
        self.names.conversations.get(self.conversation_index(id)?)?.as_deref()
    }

    fn rewrite(&self, part: &str) -> String {
        tokens::remove(part).into_owned()
    }
}
