//! The user's conversations, and which of them are muted.

use std::collections::BTreeSet;

use futures_util::future::join;

use crate::{
    Client, ClientError, Conversation,
    command::inbox::{all_conversations, display_label},
    fields::ConversationFields,
    output::visible_line,
};

#[derive(Debug, Default)]
pub(super) struct Directory {
    /// The most recently active first, with the counts at the time of loading.
    pub(super) conversations: Vec<Conversation>,
    /// Conversation ids.
    muted: BTreeSet<String>,
}

impl Directory {
    pub(super) async fn load(client: &Client) -> Result<Self, ClientError> {
        let (conversations, preferences) =
            join(all_conversations(client), client.preferences()).await;
        let mut directory = Self { conversations: conversations?, muted: BTreeSet::new() };
        // Without the preferences, too much is announced, which is better than no chat.
        for (key, value) in preferences.unwrap_or_default() {
            directory.set_preference(&key, &value);
        }
        Ok(directory)
    }

    pub(super) fn set_preference(&mut self, key: &str, value: &str) {
        let Some(id) = key.strip_prefix("notify:") else { return };
        if value == "none" {
            self.muted.insert(id.to_owned());
        } else {
            self.muted.remove(id);
        }
    }

    /// Sets the name of the channel with this id, and returns its former one if that differs.
    pub(super) fn rename(&mut self, id: &str, label: &str) -> Option<String> {
        let has_id = |it: &&mut Conversation| conversation_id(it).as_deref() == Some(id);
        let known = self.conversations.iter_mut().find(has_id)?;
        Some(std::mem::replace(&mut known.conversation, label.to_owned())).filter(|it| it != label)
    }

    /// Finds `#channel` or `@user`.
    pub(super) fn find(&self, label: &str) -> Option<&Conversation> {
        self.conversations.iter().find(|it| it.conversation == label)
    }

    /// The escaped label, or for a group DM its participants.
    pub(super) fn title(&self, label: &str) -> String {
        self.find(label).map_or_else(|| visible_line(label), display_label)
    }

    /// Whether it is a DM or a group DM.
    pub(super) fn is_direct(&self, label: &str) -> bool {
        self.title(label).starts_with('@')
    }

    pub(super) fn is_muted(&self, label: &str) -> bool {
        self.find(label).and_then(conversation_id).is_some_and(|id| self.muted.contains(&id))
    }
}

pub(super) fn conversation_id(conversation: &Conversation) -> Option<String> {
    ConversationFields::from(&conversation.more).id
}
