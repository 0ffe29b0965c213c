//! The difference between a message that is deleted for everyone and one that is only hidden for its reader.
//! [`Message`] is a released exhaustive struct, so it cannot get a field for it.

use std::{
    collections::BTreeSet,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use chat::limits::HIDDEN_MAX;
use reqwest::Method;
use serde::Deserialize;
use serde_json::Value;

use crate::{Client, ClientError, Message, client::call::IdempotencyKey, fields::MessageFields};

/// The result of a deletion.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct Deletion {
    /// The message, without its text.
    pub message: Message,
    /// Whether it is only hidden for the user, so that others can still read it.
    pub hidden: bool,
}

/// The messages that were only hidden for the user when a client last received them. Clones share the list.
#[derive(Clone, Debug, Default)]
pub struct HiddenMessages(Arc<Mutex<BTreeSet<u64>>>);

impl HiddenMessages {
    /// Whether others can still read a deleted message that the client has received.
    #[must_use]
    pub fn contains(&self, message: &Message) -> bool {
        message.deleted && self.ids().contains(&message.id)
    }

    fn ids(&self) -> MutexGuard<'_, BTreeSet<u64>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn record(&self, json: &str) {
        let mut ids = self.ids();
        // Most responses are not parsed twice.
        let mark = if ids.is_empty() { r#""hidden":true"# } else { r#""deleted":true"# };
        if json.contains(mark)
            && let Ok(value) = serde_json::from_str(json)
        {
            record_ids(&value, &mut ids);
        }
    }
}

/// The parser limits the depth of `value`.
fn record_ids(value: &Value, ids: &mut BTreeSet<u64>) {
    if let Some(message) = value.as_object().map(MessageFields::from).filter(|it| it.deleted)
        && let Some(id) = message.id.and_then(|id| id.parse().ok())
    {
        if !message.hidden {
            ids.remove(&id);
        } else if ids.len() < HIDDEN_MAX {
            ids.insert(id);
        }
    } else if let Some(items) = value.as_array() {
        items.iter().for_each(|item| record_ids(item, ids));
    } else if let Some(fields) = value.as_object() {
        fields.values().for_each(|field| record_ids(field, ids));
    }
}

impl Client {
    /// Deletes a message, and returns what the node did. Another user's message is only hidden, unless `for_everyone`
    /// is set, which requires being a channel moderator. Repeating it succeeds.
    pub async fn delete_message(
        &self,
        id: u64,
        for_everyone: bool,
    ) -> Result<Deletion, ClientError> {
        #[derive(Deserialize)]
        struct Response {
            #[serde(flatten)]
            message: Message,
            hidden: Option<bool>,
        }
        // The author selects the route, because it never changes.
        let moderates = for_everyone && !self.is_own(&self.message(id).await?).await?;
        let id = id.to_string();
        let (method, path) = if moderates {
            (Method::POST, vec!["messages", &id, "remove"])
        } else {
            (Method::DELETE, vec!["messages", &id])
        };
        let Response { message, hidden } =
            self.write(method, path, None, IdempotencyKey::Fresh).await?.json()?;
        let hidden = match hidden {
            Some(hidden) => hidden,
            // A node that does not report it may have left another user's message readable.
            None => !for_everyone && !self.is_own(&message).await?,
        };
        Ok(Deletion { message, hidden })
    }

    async fn is_own(&self, message: &Message) -> Result<bool, ClientError> {
        Ok(message.author == self.me().await?.name)
    }

    /// Starts recording which of the received messages are only hidden for the user, and returns the record.
    #[must_use]
    pub fn hidden_messages(&self) -> HiddenMessages {
        self.inner.hidden_messages.get_or_init(HiddenMessages::default).clone()
    }

    /// Records the hidden messages in a response or a frame, if the program has asked for them.
    pub(crate) fn record_hidden(&self, json: &[u8]) {
        if let Some(messages) = self.inner.hidden_messages.get()
            && let Ok(json) = str::from_utf8(json)
        {
            messages.record(json);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mark_lasts_until_the_message_is_deleted_for_everyone_and_text_cannot_set_it() {
        let messages = HiddenMessages::default();
        messages.record(
            r#"{"items":[{"id":"7","deleted":true,"hidden":true},{"id":"8","text":"\"hidden\":true"}]}"#,
        );
        assert_eq!(Vec::from_iter(messages.ids().clone()), [7]);
        messages.record(r#"{"message":{"id":"7","deleted":true}}"#);
        assert!(messages.ids().is_empty());
    }
}
