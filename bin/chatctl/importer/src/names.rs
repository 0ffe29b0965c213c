//! Converts names, display names, topics and file names to ones that Holdfast accepts.

use std::{
    collections::{HashMap, HashSet},
    ops::RangeInclusive,
};

use chat::{
    import::{NAME_SUFFIX_MAX, numbered_name},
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

/// The suffixes of taken names, by their number of digits. Within one range, a long name is shortened equally.
pub(crate) const SUFFIX_RANGES: [RangeInclusive<u32>; 4] =
    [2..=9, 10..=99, 100..=999, 1_000..=NAME_SUFFIX_MAX];
const _: () = assert!(NAME_SUFFIX_MAX.ilog10() == 3, "see SUFFIX_RANGES");

/// The names that are in use, among users or among channels.
#[derive(Debug, Default)]
pub struct Namespace {
    taken: HashSet<String>,
    /// The suffixes that were not tried yet, by the first name of their range. So each name is tried only once.
    untried: HashMap<String, RangeInclusive<u32>>,
}

impl FromIterator<String> for Namespace {
    fn from_iter<I: IntoIterator<Item = String>>(names: I) -> Self {
        Self { taken: names.into_iter().collect(), ..Self::default() }
    }
}

impl Namespace {
    /// The namespace of users, in which the names that mention everyone are taken.
    pub(crate) fn of_users() -> Self {
        ["all", "here", "channel", "everyone"].map(str::to_owned).into_iter().collect()
    }

    /// Takes exactly this name, and returns whether it was free.
    pub(crate) fn take(&mut self, name: &str) -> bool {
        self.taken.insert(name.to_owned())
    }

    /// Takes the name that [`free_name`](chat::import::free_name) would choose, in amortized constant time.
    pub fn take_free(&mut self, name: &str) -> Option<String> {
        if self.take(name) {
            return Some(name.to_owned());
        }
        SUFFIX_RANGES.into_iter().find_map(|range| {
            let untried = self.untried.entry(numbered_name(name, *range.start())).or_insert(range);
            untried
                .map(|number| numbered_name(name, number))
                .find(|it| self.taken.insert(it.clone()))
        })
    }

    /// Takes `name`, with a numeric suffix if needed. When the suffixes run out, the name is derived from `key`.
    pub(crate) fn take_similar(&mut self, name: &str, prefix: &str, key: &str) -> String {
        let name = self.take_free(name).unwrap_or_else(|| from_hash(prefix, key));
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
    use chat::{NewFile, import::free_name, limits};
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
    fn a_suffix_is_tried_once_for_all_names_that_it_shortens_equally() {
        let mut names = Namespace::default();
        let untried = |names: &Namespace| names.untried.values().cloned().flatten().count();
        for number in 0..2_000 {
            let name = format!("{}{:02}", "a".repeat(30), number % 50);
            assert_eq!(names.take_free(&name).is_some(), number < 50 + NAME_SUFFIX_MAX - 1);
        }
        assert_eq!((names.untried.len(), untried(&names)), (SUFFIX_RANGES.len(), 0));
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
        fn a_namespace_chooses_as_the_cluster_does(
            names in prop::collection::vec("a(a{27})?[ab]{0,1}(-[12]1?)?", 0..150),
        ) {
            let mut namespace = Namespace::default();
            for name in names {
                let expected = free_name(&name, |it| !namespace.taken.contains(it));
                prop_assert_eq!(namespace.take_free(&name), expected);
            }
        }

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
