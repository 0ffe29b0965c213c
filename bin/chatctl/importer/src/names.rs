//! Converts names, display names, topics and file names to ones that Holdfast accepts.

use std::collections::HashSet;

use chat::{
    import::free_name,
    limits::{FILE_NAME_BYTES_MAX, TOPIC_BYTES_MAX},
};
use sha2::{Digest as _, Sha256};
use unicode_normalization::UnicodeNormalization as _;
use words::closest_name;

/// The longest file extension that survives the truncation of a name.
const EXTENSION_BYTES_MAX: usize = 16;
/// The longest original channel name that a topic repeats.
const ORIGINAL_BYTES_MAX: usize = 256;

/// A name such as `user-u123` for something whose own name cannot be used.
pub(crate) fn from_key(prefix: &str, key: &str) -> String {
    let name = closest_name(key).and_then(|key| closest_name(&format!("{prefix}-{key}")));
    name.unwrap_or_else(|| from_hash(prefix, key))
}

/// A name such as `group-1f0c9a2e77b3` that reveals nothing about `key`.
pub(crate) fn from_hash(prefix: &str, key: &str) -> String {
    let hash = hex::encode(&Sha256::digest(key)[..6]);
    format!("{prefix}-{hash}")
}

/// The names that are in use, among users or among channels.
#[derive(Debug, Default)]
pub(crate) struct Namespace(HashSet<String>);

impl Namespace {
    /// The namespace of users, in which the names that mention everyone are taken.
    pub(crate) fn of_users() -> Self {
        Self(["all", "here", "channel", "everyone"].map(str::to_owned).into())
    }

    /// Takes exactly this name, and returns whether it was free.
    pub(crate) fn take(&mut self, name: &str) -> bool {
        self.0.insert(name.to_owned())
    }

    /// Takes `name`, with a numeric suffix if needed. When the suffixes run out, the name is derived from `key`.
    pub(crate) fn take_similar(&mut self, name: &str, prefix: &str, key: &str) -> String {
        let name = free_name(name, |name| !self.0.contains(name));
        let name = name.unwrap_or_else(|| from_hash(prefix, key));
        self.take(&name);
        name
    }
}

/// Joins the words of `text` with single spaces, and truncates the result.
pub(crate) fn one_line(text: &str, bytes_max: usize) -> String {
    let words = text.split(|c: char| c.is_whitespace() || c.is_control());
    let mut line = words.filter(|word| !word.is_empty()).collect::<Vec<_>>().join(" ");
    line.truncate(line.floor_char_boundary(bytes_max));
    line.trim_end().to_owned()
}

/// A channel's topic, which also records the original name if that was changed.
pub(crate) fn topic(topic: &str, original: &str, name: &str) -> String {
    if original.is_empty() || original.eq_ignore_ascii_case(name) {
        return one_line(topic, TOPIC_BYTES_MAX);
    }
    let note = format!(" (originally {})", one_line(original, ORIGINAL_BYTES_MAX));
    (one_line(topic, TOPIC_BYTES_MAX - note.len()) + &note).trim_start().to_owned()
}

/// A time as people read it.
pub(crate) fn time(time_us: u64) -> String {
    let time =
        i64::try_from(time_us).ok().and_then(|us| jiff::Timestamp::from_microsecond(us).ok());
    time.unwrap_or(jiff::Timestamp::MAX).strftime("%Y-%m-%d %H:%M:%S UTC").to_string()
}

/// A valid file name, with the extension of `original`.
pub(crate) fn file_name(original: &str) -> String {
    let name: String =
        original.nfc().filter(|c| !c.is_control()).collect::<String>().replace(['/', '\\'], "_");
    let name = name.trim();
    if matches!(name, "" | "." | "..") {
        return "file".to_owned();
    }
    if name.len() <= FILE_NAME_BYTES_MAX {
        return name.to_owned();
    }
    let dot = name.rfind('.').filter(|dot| name.len() - dot <= EXTENSION_BYTES_MAX);
    let (stem, extension) = name.split_at(dot.unwrap_or(name.len()));
    one_line(stem, FILE_NAME_BYTES_MAX - extension.len()) + extension
}

#[cfg(test)]
mod tests {
    use chat::{NewFile, import::NAME_SUFFIX_MAX, limits};
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn names_are_lowercased_stripped_of_accents_and_truncated() {
        for (original, expected) in [
            ("John.Doe", Some("john.doe")),
            ("Zoë Müßig", Some("zoe-mussig")),
            ("_Łukasz & Søren!", Some("lukasz-soren")),
            ("team-日本語", Some("team")),
            ("a-very-long-name-that-continues-beyond", Some("a-very-long-name-that-continues")),
            ("日本語", None),
            ("", None),
        ] {
            assert_eq!(closest_name(original).as_deref(), expected, "{original}");
        }
        assert_eq!(from_key("user", "U0123"), "user-u0123");
        assert_eq!(from_key("user", "田中"), from_hash("user", "田中"));
    }

    #[test]
    fn names_stay_unique_when_the_suffixes_run_out() {
        let mut users = Namespace::of_users();
        assert_eq!(users.take_similar("here", "user", "U1"), "here-2");
        assert!(users.take("bot"));
        (2..=NAME_SUFFIX_MAX).for_each(|number| assert!(users.take(&format!("bot-{number}"))));
        assert_eq!(users.take_similar("bot", "user", "B1"), from_hash("user", "B1"));
    }

    #[test]
    fn a_topic_is_one_line_and_keeps_a_changed_name() {
        assert_eq!(topic("one\n\ttwo ", "General", "general"), "one two");
        assert_eq!(topic("", "日本語", "channel-c1"), "(originally 日本語)");
        assert!(topic(&"é".repeat(900), "Café", "cafe").ends_with("é (originally Café)"));
        assert!(file_name(&format!("{}.png", "é".repeat(200))).ends_with("é.png"));
    }

    proptest! {
        #[test]
        fn every_input_gives_valid_output(text in "(?s).{0,300}") {
            prop_assert!(closest_name(&text).is_none_or(|name| limits::is_name(&name)));
            prop_assert!(limits::is_name(&from_key("channel", &text)));
            prop_assert_eq!(limits::topic(&topic(&text.repeat(4), &text, "name")), Ok(()));
            let display_name = one_line(&text, limits::DISPLAY_NAME_BYTES_MAX);
            prop_assert_eq!(limits::display_name(&display_name), Ok(()));
            let file = NewFile { name: file_name(&text), kind: "a/b".into(), bytes: 1, size: None };
            prop_assert_eq!(limits::file(&file), Ok(()));
        }
    }
}
