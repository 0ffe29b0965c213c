//! The user's name and conversations, and the preferences that decide what notifies.

use std::collections::BTreeMap;

use chat::{
    notifications::KEYWORDS_PREFERENCE,
    push::due::{DEFAULT_LEVEL_PREFERENCE, NotifyLevel},
};
use futures_util::future::join3;
use words::Keywords;

use crate::{
    Client, ClientError, Conversation,
    command::inbox::{all_conversations, display_label},
    output::visible_line,
};

#[derive(Debug, Default)]
pub(super) struct Directory {
    /// The most recently active first, with the counts at the time of loading.
    pub(super) conversations: Vec<Conversation>,
    /// The username at the time of loading.
    pub(super) me: Option<String>,
    /// The node limits their number.
    preferences: BTreeMap<String, String>,
    keywords: Option<Keywords<()>>,
}

impl Directory {
    pub(super) async fn load(client: &Client) -> Result<Self, ClientError> {
        let (conversations, me, preferences) =
            join3(all_conversations(client), client.me(), client.preferences()).await;
        let (conversations, me) = (conversations?, Some(me?.name));
        let mut directory = Self { conversations, me, ..Self::default() };
        // Without the preferences, the default levels apply, which is better than no chat.
        for (key, value) in preferences.unwrap_or_default() {
            directory.set_preference(&key, &value);
        }
        Ok(directory)
    }

    pub(super) fn set_preference(&mut self, key: &str, value: &str) {
        if key == KEYWORDS_PREFERENCE {
            self.keywords = Some(Keywords::from_list(value));
        } else if value.is_empty() {
            self.preferences.remove(key);
        } else {
            self.preferences.insert(key.to_owned(), value.to_owned());
        }
    }

    /// Whether a text has one of the user's keywords, as it was typed or with its emoji.
    pub(super) fn has_keyword(&self, text: &str) -> bool {
        self.keywords.as_ref().is_some_and(|keywords| {
            let shown = importer::emoji::replace_shortcodes(text);
            [text, shown.as_str()].iter().any(|it| !keywords.owners_in(it).is_empty())
        })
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

    pub(super) fn find_by_id(&self, id: &str) -> Option<&Conversation> {
        self.conversations.iter().find(|it| conversation_id(it).as_deref() == Some(id))
    }

    /// The escaped label, or for a group DM its participants.
    pub(super) fn title(&self, label: &str) -> String {
        self.find(label).map_or_else(|| visible_line(label), display_label)
    }

    /// Whether it is a DM or a group DM.
    pub(super) fn is_direct(&self, label: &str) -> bool {
        self.title(label).starts_with('@')
    }

    pub(super) fn level(&self, label: &str) -> NotifyLevel {
        let value = |key: &str| self.preferences.get(key).map(String::as_str);
        let id = self.find(label).and_then(conversation_id);
        let own = id.and_then(|id| value(&format!("notify:{id}")));
        NotifyLevel::choose(own, value(DEFAULT_LEVEL_PREFERENCE), self.is_direct(label))
    }
}

pub(super) fn conversation_id(conversation: &Conversation) -> Option<String> {
    Some(conversation.id.clone())
}
