//! The guest mark of messages. [`Message`] is a released exhaustive struct, so it cannot get a field for it.

use std::{
    collections::BTreeSet,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use serde_json::Value;

use crate::{Client, Message, fields::MessageFields};

/// The authors who were guests when a client last received one of their messages. Clones share the list.
#[derive(Clone, Debug, Default)]
pub struct GuestAuthors(Arc<Mutex<BTreeSet<String>>>);

impl GuestAuthors {
    /// Whether the author of a message that the client has received is a guest.
    #[must_use]
    pub fn wrote(&self, message: &Message) -> bool {
        self.names().contains(&message.author)
    }

    fn names(&self) -> MutexGuard<'_, BTreeSet<String>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn record(&self, json: &str) {
        let mut names = self.names();
        // A team without guests never pays for parsing twice.
        if (!names.is_empty() || json.contains(r#""guest":true"#))
            && let Ok(value) = serde_json::from_str(json)
        {
            record_authors(&value, &mut names);
        }
    }
}

/// The parser limits the depth of `value`.
fn record_authors(value: &Value, names: &mut BTreeSet<String>) {
    if let Some(message) = value.as_object().map(MessageFields::from)
        && let Some(author) = message.author
    {
        if message.guest {
            names.insert(author.to_owned());
        } else if !message.deleted {
            names.remove(author);
        }
    } else if let Some(items) = value.as_array() {
        items.iter().for_each(|item| record_authors(item, names));
    } else if let Some(fields) = value.as_object() {
        fields.values().for_each(|field| record_authors(field, names));
    }
}

impl Client {
    /// Starts recording which of the received messages are by guests, and returns the record.
    #[must_use]
    pub fn guest_authors(&self) -> GuestAuthors {
        self.inner.guest_authors.get_or_init(GuestAuthors::default).clone()
    }

    /// Records the guest marks in a response or a frame, if the program has asked for them.
    pub(crate) fn record_guests(&self, json: &[u8]) {
        if let Some(authors) = self.inner.guest_authors.get()
            && let Ok(json) = str::from_utf8(json)
        {
            authors.record(json);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mark_lasts_until_a_message_lacks_it_and_text_cannot_set_it() {
        let authors = GuestAuthors::default();
        authors.record(
            r#"{"items":[{"author":"gus","guest":true},{"author":"ann","text":"\"guest\":true"}]}"#,
        );
        authors.record(r#"{"message":{"author":"gus","deleted":true}}"#);
        assert_eq!(Vec::from_iter(authors.names().clone()), ["gus"]);
        authors.record(r#"{"message":{"author":"gus"}}"#);
        assert!(authors.names().is_empty());
    }
}
