//! Converts the emoji names in Markdown to Unicode.

pub use slack_format::emoji::reaction;
use slack_format::emoji::shortcode;

use crate::mentions::verbatim_length;

/// Replaces each known `:name:` by its emoji, except in code and links.
#[must_use]
pub fn replace_shortcodes(markdown: &str) -> String {
    if markdown.matches(':').nth(1).is_none() {
        return markdown.to_owned();
    }
    let mut replaced = String::with_capacity(markdown.len());
    // The text is copied up to `copied`, and has been searched up to `at`.
    let (mut copied, mut at) = (0, 0);
    while let Some(c) = markdown.get(at..).and_then(|rest| rest.chars().next()) {
        let (before, rest) = markdown.split_at(at);
        if let Some(length) = verbatim_length(before, rest) {
            at += length;
        } else if (at == copied
            || !before.ends_with(|c: char| c.is_ascii_alphanumeric() || c == ':'))
            && let Some((emoji, length)) = shortcode(rest)
        {
            replaced.extend([before.split_at(copied).1, emoji]);
            at += length;
            copied = at;
        } else if matches!(c, '`' | '~') {
            at += rest.len() - rest.trim_start_matches(c).len();
        } else {
            at += c.len_utf8();
        }
    }
    replaced + markdown.split_at(copied).1
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shortcodes_are_replaced_outside_code_and_urls() {
        assert_eq!(replace_shortcodes(":tada::+1::skin-tone-3: é:smile:!"), "🎉👍🏼 é😄!");
        assert_eq!(replace_shortcodes("`:x:` :x: :custom: :x:"), "`:x:` ❌ :custom: ❌");
        for same in
            ["10:100:20", "a::b::c", "https://a.example/:x:/", "run ```\n:x:\n```", ":", "::"]
        {
            assert_eq!(replace_shortcodes(same), same);
        }
    }
}
