//! The one table of emoji names, for imports, webhooks, typed messages and `chatctl react`.
//!
//! The `emojis` crate knows GitHub's names and Unicode's. Most other names follow from those by a rule, and
//! a list of aliases has the rest.

use std::{collections::HashMap, sync::LazyLock};

use chat::limits::EMOJI_BYTES_MAX;
use emojis::{Emoji, SkinTone};

/// Bytes in the longest name, with a skin tone.
const NAME_BYTES_MAX: usize = 100;

/// Slack's suffix and Mattermost's for each skin tone. A suffix comes before those that it ends with.
const SKIN_TONES: [(&str, &str, SkinTone); 5] = [
    ("skin-tone-3", "_medium_light_skin_tone", SkinTone::MediumLight),
    ("skin-tone-5", "_medium_dark_skin_tone", SkinTone::MediumDark),
    ("skin-tone-2", "_light_skin_tone", SkinTone::Light),
    ("skin-tone-4", "_medium_skin_tone", SkinTone::Medium),
    ("skin-tone-6", "_dark_skin_tone", SkinTone::Dark),
];

/// Names that no rule finds, or that mean another emoji on GitHub. Each is followed by its emoji. The names are
/// those of iamcal/emoji-data, which both products use, taken from Emojibase (see `emoji-license.txt` of the web
/// client).
const ALIASES: &str = include_str!("emoji/aliases.txt");

/// Slack's names for the emoji whose shortcode means another emoji there, and for common ones whose shortcode it lacks.
const SLACK_NAMES: [(&str, &str); 14] = [
    ("☔", "umbrella_with_rain_drops"),
    ("☂️", "umbrella"),
    ("⛄", "snowman_without_snow"),
    ("📧", "e-mail"),
    ("📡", "satellite_antenna"),
    ("👰‍♀️", "woman_with_veil"),
    ("👳‍♂️", "man-wearing-turban"),
    ("💂‍♂️", "male-guard"),
    ("🙆‍♀️", "woman-gesturing-ok"),
    ("🤔", "thinking_face"),
    ("🤗", "hugging_face"),
    ("🤦", "face_palm"),
    ("🤖", "robot_face"),
    ("🤣", "rolling_on_the_floor_laughing"),
];

/// Every emoji by its names, with `_` between words.
static BY_NAME: LazyLock<HashMap<String, &'static Emoji>> = LazyLock::new(|| {
    let unicode = emojis::iter().map(|emoji| {
        let words = emoji.name().split(|c: char| !c.is_alphanumeric()).filter(|it| !it.is_empty());
        (words.collect::<Vec<_>>().join("_").to_lowercase(), emoji)
    });
    let github = emojis::iter()
        .flat_map(|emoji| emoji.shortcodes().map(move |name| (name.replace('-', "_"), emoji)));
    let aliases = ALIASES.lines().filter_map(|line| {
        let (name, emoji) = line.split_once(' ')?;
        Some((name.to_owned(), emojis::get(emoji)?))
    });
    // Later names replace earlier ones.
    unicode.chain(github).chain(aliases).collect()
});

/// Converts the name of a reaction to a Unicode emoji, or else to `:name:` if a custom emoji can have that name.
#[must_use]
pub fn reaction(name: &str) -> Option<String> {
    let name = name.trim_matches(':').to_ascii_lowercase();
    if let Some(emoji) = emojis::get(&name).or_else(|| with_skin_tone(&name)) {
        return Some(emoji.as_str().to_owned());
    }
    let custom = name.split("::").next()?;
    chat::limits::is_name(custom).then(|| format!(":{custom}:"))
}

/// Returns an emoji's shortcode. A symbol without one, or an emoji with two skin tones, is its own name.
#[must_use]
pub fn reaction_name(stored: &str) -> String {
    let standard = || {
        let emoji = emojis::get(stored)?;
        let Some(tone) = emoji.skin_tone().filter(|tone| *tone != SkinTone::Default) else {
            return slack_name(emoji).map(str::to_owned);
        };
        let (suffix, ..) = SKIN_TONES.iter().find(|(.., known)| *known == tone)?;
        Some(format!("{}::{suffix}", slack_name(emoji.with_skin_tone(SkinTone::Default)?)?))
    };
    standard()
        .unwrap_or_else(|| chat::limits::custom_emoji_name(stored).unwrap_or(stored).to_owned())
}

/// Replaces each emoji that has a shortcode by `:name:`, as Slack does in the text that a bot gets.
#[must_use]
pub fn to_shortcodes(mut text: &str) -> String {
    let mut named = String::with_capacity(text.len());
    while let Some(c) = text.chars().next() {
        let may_be_emoji = !(c.is_ascii() || c.is_alphabetic())
            || text.split_at(c.len_utf8()).1.starts_with('\u{fe0f}');
        let mut heads = (1..=if may_be_emoji { EMOJI_BYTES_MAX } else { 0 })
            .rev()
            .filter_map(|end| text.get(..end));
        // Without its variation selector, a sign such as © is text.
        let emoji = heads.find(|head| emojis::get(head).is_some_and(|it| it.as_str() == *head));
        let (head, rest) = text.split_at(emoji.map_or_else(|| c.len_utf8(), str::len));
        match emoji.map(reaction_name).filter(|name| name != head) {
            Some(name) => named.extend([":", &name, ":"]),
            None => named.push_str(head),
        }
        text = rest;
    }
    named
}

fn slack_name(emoji: &Emoji) -> Option<&str> {
    let special = SLACK_NAMES.iter().find(|(known, _)| *known == emoji.as_str());
    special.map(|(_, name)| *name).or_else(|| emoji.shortcode())
}

/// Reads the `:name:` or `:name::skin-tone-N:` that begins a text. Returns its emoji and its length.
#[must_use]
pub fn shortcode(text: &str) -> Option<(&'static str, usize)> {
    read_shortcode(text, with_skin_tone)
}

/// Like [`shortcode`], but the few names that mean another emoji on GitHub keep that meaning, as in stored messages.
#[must_use]
pub fn typed_shortcode(text: &str) -> Option<(&'static str, usize)> {
    read_shortcode(text, |name| emojis::get_by_shortcode(name).or_else(|| with_skin_tone(name)))
}

fn read_shortcode(
    text: &str,
    find: fn(&str) -> Option<&'static Emoji>,
) -> Option<(&'static str, usize)> {
    let (name, mut rest) = between_colons(text)?;
    let mut emoji = find(&name.to_ascii_lowercase())?;
    if let Some((suffix, after)) = between_colons(rest)
        && let Some((.., tone)) = SKIN_TONES.iter().find(|(slack, ..)| *slack == suffix)
    {
        (emoji, rest) = (emoji.with_skin_tone(*tone).unwrap_or(emoji), after);
    }
    (!rest.starts_with(|c: char| c.is_ascii_alphanumeric()))
        .then_some((emoji.as_str(), text.len() - rest.len()))
}

/// Splits a text that begins with `:name:` into the name and the rest.
pub(crate) fn between_colons(text: &str) -> Option<(&str, &str)> {
    let text = text.strip_prefix(':')?;
    let is_of_name = |byte: &u8| byte.is_ascii_alphanumeric() || b"_+-".contains(byte);
    let (name, rest) =
        text.split_at(text.bytes().take(NAME_BYTES_MAX).take_while(is_of_name).count());
    Some((name, rest.strip_prefix(':')?))
}

/// Looks up a name that may end with a skin tone. Of two people's tones, the first is used.
fn with_skin_tone(name: &str) -> Option<&'static Emoji> {
    let toned = SKIN_TONES.iter().find_map(|(slack, mattermost, tone)| {
        let base = match name.split_once("::") {
            Some((base, suffix)) => suffix.starts_with(slack).then_some(base),
            None => name.strip_suffix(mattermost),
        };
        Some((base?, *tone))
    });
    let Some((base, tone)) = toned else { return lookup(name) };
    let emoji = lookup(base)?;
    Some(emoji.with_skin_tone(tone).unwrap_or(emoji))
}

fn lookup(name: &str) -> Option<&'static Emoji> {
    let name = name.replace('-', "_");
    let get = |name: &str| BY_NAME.get(name).copied();
    get(&name).or_else(|| match name.split_once('_')? {
        ("flag", country) => flag(country),
        ("male", role) => get(&format!("man_{role}")),
        ("female", role) => get(&format!("woman_{role}")),
        ("man" | "woman", _) => get(&format!("family_{name}")),
        _ => None,
    })
}

/// Returns the flag for a two-letter country code.
fn flag(country: &str) -> Option<&'static Emoji> {
    let indicator = |letter| ('a'..='z').zip('🇦'..='🇿').find(|it| it.0 == letter).map(|it| it.1);
    emojis::get(&country.chars().map(indicator).collect::<Option<String>>()?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reactions_become_unicode_or_custom_emoji() {
        for (name, expected) in [
            ("+1", "👍"),
            ("-1", "👎"),
            ("+1::skin-tone-2", "👍🏻"),
            ("wave_medium_dark_skin_tone", "👋🏾"),
            ("tada::skin-tone-4", "🎉"),
            ("thinking_face", "🤔"),
            ("simple_smile", "🙂"),
            ("flag-de", "🇩🇪"),
            ("female-technologist::skin-tone-6", "👩🏿‍💻"),
            ("man-shrugging", "🤷‍♂️"),
            ("❤", "❤️"),
            ("Party-Parrot", ":party-parrot:"),
            ("parrot2::skin-tone-2", ":parrot2:"),
        ] {
            assert_eq!(reaction(name).as_deref(), Some(expected), "{name}");
            assert_eq!(chat::limits::reaction(expected), Ok(()));
        }
        for name in ["", "two words", "日本語", &"x".repeat(33)] {
            assert_eq!(reaction(name), None, "{name}");
        }
    }

    #[test]
    fn every_alias_names_an_emoji() {
        for line in ALIASES.lines() {
            let (name, emoji) = line.split_once(' ').unwrap();
            assert_eq!(reaction(name).as_deref(), Some(emoji), "{name}");
        }
    }

    #[test]
    fn reactions_have_slack_names() {
        for (stored, name) in [
            ("👍", "+1"),
            ("👍🏽", "+1::skin-tone-4"),
            ("❤", "heart"),
            (":ship-it:", "ship-it"),
            ("★", "★"),
        ] {
            assert_eq!(reaction_name(stored), name);
        }
    }
}
