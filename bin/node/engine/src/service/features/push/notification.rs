//! The content of notifications. Titles and tags are those of the web client's `notices.js`.

use catalogs::Language;
use chat::{
    AccountId, DELETED_USER, MessageMeta, MessageView, State,
    scheduled::{Ending, Scheduled, ScheduledId},
};
use serde_json::json;
use web_push::Notification;

use crate::markdown;

/// With these limits, a payload stays below [`web_push::PAYLOAD_BYTES_MAX`].
const TITLE_CHARS_MAX: usize = 120;
pub(crate) const BODY_CHARS_MAX: usize = 400;

/// The language that an account has chosen, if any.
pub(crate) fn preferred_language(state: &State, account: AccountId) -> Option<Language> {
    state.preference(account, "language".to_owned()).map(Language::of)
}

/// The notification of a message without its text, or `None` if the conversation no longer exists. `address` is the
/// team's URL.
pub(crate) fn of_message(
    state: &State,
    reader: AccountId,
    message: &MessageMeta,
    address: &str,
    language: Language,
) -> Option<Notification> {
    let tag = state.label(reader, message.conversation)?;
    let author = state.display_name(message.author).or_else(|| state.name(message.author));
    let author = author.unwrap_or_else(|| DELETED_USER.to_owned());
    let group = state.group_participants(reader, message.conversation);
    let place = if group.is_empty() { tag.clone() } else { group.join(", ") };
    let title = if tag.starts_with('@') {
        author
    } else {
        language.text("notice.in", &[("name", &author), ("place", &place)])
    };
    Some(Notification {
        title: one_line(&title, TITLE_CHARS_MAX),
        body: language.text("notification.message", &[]),
        navigate: format!("{address}/#/m/{}", message.id),
        tag,
        lang: language.code(),
        data: json!({"message": message.id.to_string()}),
    })
}

/// Like [`of_message`], for a call. It never has the link, which admits anyone to the room.
pub(crate) fn of_call(
    state: &State,
    reader: AccountId,
    message: &MessageMeta,
    address: &str,
    language: Language,
) -> Option<Notification> {
    Some(Notification {
        body: language.text("call.incoming", &[]),
        data: json!({"message": message.id.to_string(), "call": true}),
        ..of_message(state, reader, message, address, language)?
    })
}

/// The notification of a reminder or an unsent message, without its text.
pub(crate) fn of_alert(
    id: ScheduledId,
    item: &Scheduled,
    address: &str,
    language: Language,
) -> Option<Notification> {
    let (index, _, ending) = item.ended?;
    let title =
        if ending == Ending::Reminded { "notification.reminder" } else { "notification.unsent" };
    Some(Notification {
        title: language.text(title, &[]),
        body: String::new(),
        navigate: format!("{address}/#/activity"),
        tag: format!("scheduled-{id}"),
        lang: language.code(),
        data: json!({"message": index.to_string()}),
    })
}

/// A message as plain text, or else the names of its attachments. `None` if it is deleted.
pub(crate) fn summary(message: &MessageView) -> Option<String> {
    let nodes = markdown::parse_sent(&message.content.as_ref()?.text, &message.details.mentions);
    let mut text = markdown::plain_text(&nodes);
    if text.is_empty() {
        let names = message.details.files.iter().map(|file| file.name.as_str());
        text = names.collect::<Vec<_>>().join(", ");
    }
    Some(one_line(&text, BODY_CHARS_MAX))
}

pub(crate) fn test(address: &str, language: Language) -> Notification {
    Notification {
        title: language.text("notification.test", &[]),
        body: language.text("notification.test.text", &[]),
        navigate: format!("{address}/"),
        tag: "test".to_owned(),
        lang: language.code(),
        data: json!({}),
    }
}

/// Collapses whitespace and truncates. Removes control characters and bidirectional overrides, because a sender could
/// use them to spoof the notification.
pub(crate) fn one_line(text: &str, chars_max: usize) -> String {
    let is_hidden =
        |c: char| c.is_control() || matches!(c, '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}');
    let words = text.split_whitespace().flat_map(|word| " ".chars().chain(word.chars()));
    let mut chars = words.skip(1).filter(|c| !is_hidden(*c));
    let mut line: String = chars.by_ref().take(chars_max).collect();
    line.extend(chars.next().map(|_| '…'));
    line
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_becomes_one_short_line() {
        assert_eq!(one_line(" a\n\n b\u{202e}\u{1}c ", 4), "a bc");
        assert_eq!(one_line("äöü ß", 3), "äöü…");
    }

    #[test]
    fn the_longest_notification_fits_a_payload() {
        let widest = "\u{1f44d}".repeat(4_096);
        let longest = Notification {
            title: one_line(&widest, TITLE_CHARS_MAX),
            body: one_line(&widest, BODY_CHARS_MAX),
            navigate: format!("https://{}:65535/#/m/{}", "x".repeat(253), u64::MAX),
            tag: "x".repeat(128),
            lang: "en",
            data: json!({"message": u64::MAX.to_string()}),
        };
        let payload = json!({"web_push": 8030, "notification": longest});
        assert!(payload.to_string().len() <= web_push::PAYLOAD_BYTES_MAX);
    }
}
