//! Renames mentions and channel links in Markdown.
//!
//! The rules for names, code and links follow the node's Markdown parser, so that a renamed name is one that a node
//! recognizes. `tests/fuzz/mentions.rs` compares the two.

use words::{is_name_punctuation, is_word, leading_names};

/// Maximum length of a name at the source. Mattermost allows 64 bytes.
const SOURCE_NAME_BYTES_MAX: usize = 128;
/// Minimum length of a code fence.
const FENCE_MIN: usize = 3;
/// Maximum length of a labelled link. It bounds the search for the end of each one.
const LINK_BYTES_MAX: usize = 4 << 10;

/// Renames `@name` to `@new`, and `~name` or `#name` to `#new`, outside code and links.
///
/// Both functions get the name in lowercase, and `channel` also gets its sign. A name stays as typed if they return
/// `None` or the same name. `@all`, `@here` and `@channel` always stay.
pub fn rewrite<'a>(
    markdown: &str,
    user: impl Fn(&str) -> Option<&'a str>,
    channel: impl Fn(char, &str) -> Option<&'a str>,
) -> String {
    if !markdown.contains(['@', '#', '~']) {
        return markdown.to_owned();
    }
    let rename = |sign: char, name: &str| match (sign, name) {
        ('@', "all" | "here" | "channel") => None,
        ('@', _) => user(name),
        ('#', _) if name.ends_with(is_name_punctuation) => None,
        _ => channel(sign, name),
    };
    let mut rewritten = String::with_capacity(markdown.len());
    // The text is copied up to `copied`, and has been searched up to `at`.
    let (mut copied, mut at) = (0, 0);
    while let Some(c) = markdown.get(at..).and_then(|rest| rest.chars().next()) {
        let (before, rest) = markdown.split_at(at);
        let prose = before.split_at(copied).1;
        if let Some(length) = verbatim_length(before, rest) {
            rewritten.extend([prose, rest.split_at(length).0]);
            at += length;
            copied = at;
        } else if matches!(c, '@' | '#' | '~')
            && may_precede(c, prose, copied > 0)
            && let Some((old, new)) = find_name(rest, |name| rename(c, name))
        {
            let sign = if c == '@' { "@" } else { "#" };
            rewritten.extend([prose, sign, if old.eq_ignore_ascii_case(new) { old } else { new }]);
            at += 1 + old.len();
            copied = at;
        } else if matches!(c, '`' | '~') {
            at += run_length(rest, c);
        } else {
            at += c.len_utf8();
        }
    }
    rewritten + markdown.split_at(copied).1
}

/// Whether a name may follow this prose. The excluded characters precede a sign in addresses, paths, character
/// references and slices. `@ann/@bob` has two names.
fn may_precede(sign: char, prose: &str, follows_token: bool) -> bool {
    !prose.ends_with(|c| is_word(c) || c == chat::normalize::marks::ESCAPE || "/=&+:[".contains(c))
        || (follows_token && prose == "/")
        || (sign == '@' && prose.ends_with([':', '[']))
}

/// Returns the known name after the sign that begins `text`, as typed, and its new name.
fn find_name<'t, 'a>(
    text: &'t str,
    rename: impl Fn(&str) -> Option<&'a str>,
) -> Option<(&'t str, &'a str)> {
    leading_names(text.get(1..)?)
        .filter(|name| name.len() <= SOURCE_NAME_BYTES_MAX)
        .find_map(|name| Some((name, rename(&name.to_ascii_lowercase())?)))
}

/// Returns the length of the code or link that begins `text`, if any.
pub(crate) fn verbatim_length(before: &str, text: &str) -> Option<usize> {
    match text.as_bytes().first()? {
        b'`' => code_length(before, text, '`'),
        b'~' => code_length(before, text, '~'),
        b'[' if !before.ends_with('!') => labelled_link_length(text),
        b'h' | b'H' | b'w' | b'W' if !before.ends_with(is_word) => url_length(text),
        _ => None,
    }
}

/// Returns the length of inline code or a code block. A fence of backticks may open or close within a line.
fn code_length(before: &str, text: &str, sign: char) -> Option<usize> {
    let (run, body) = text.split_at(run_length(text, sign));
    let closing = |text, is_fence: bool| {
        let fits = |length| length == run.len() || (is_fence && length > run.len());
        run_end(text, sign, fits).map(|end| run.len() + end)
    };
    if run.len() < FENCE_MIN {
        // Inline code does not continue into another paragraph.
        let end = (sign == '`').then(|| closing(body, false))??;
        let code = text.get(..end)?;
        let is_one_line = !code.contains('\n');
        return (is_one_line || !(code.contains("\n\n") || code.contains("```"))).then_some(end);
    }
    let begins_line =
        before.trim_end_matches([' ', '\t']).chars().next_back().is_none_or(|c| c == '\n');
    if sign == '~' {
        return begins_line.then(|| closing(body, true))?;
    }
    closing(body.split('\n').next()?, false)
        .or_else(|| closing(body, true))
        .or_else(|| (begins_line && body.contains('\n')).then_some(text.len()))
}

/// Returns the end of the first run of `sign` whose length fits.
fn run_end(text: &str, sign: char, fits: impl Fn(usize) -> bool) -> Option<usize> {
    let mut end = 0;
    loop {
        let start = end + text.get(end..)?.find(sign)?;
        end = start + run_length(text.get(start..)?, sign);
        if fits(end - start) {
            return Some(end);
        }
    }
}

fn run_length(text: &str, sign: char) -> usize {
    text.len() - text.trim_start_matches(sign).len()
}

/// Returns the length of `[label](url)`, if the URL is one that a node makes a link.
fn labelled_link_length(text: &str) -> Option<usize> {
    let text = text.get(..text.floor_char_boundary(LINK_BYTES_MAX))?;
    let (label, target) = text.split_at(balanced_length(text, b'[', b']')?);
    let url = target.strip_prefix('(')?;
    ["https://", "http://", "mailto:"].iter().find(|scheme| has_prefix(url, scheme))?;
    Some(label.len() + balanced_length(target, b'(', b')')?)
}

/// Returns the length up to the bracket that closes the one that begins `text`, within the line.
fn balanced_length(text: &str, open: u8, close: u8) -> Option<usize> {
    let mut depth = 0;
    let last = text.bytes().take_while(|byte| *byte != b'\n').position(|byte| {
        depth += i32::from(byte == open) - i32::from(byte == close);
        depth == 0
    })?;
    Some(last + 1)
}

/// Returns the length of a bare URL.
fn url_length(text: &str) -> Option<usize> {
    ["https://", "http://", "www."].iter().find(|start| has_prefix(text, start))?;
    let mut depth = 0;
    let end = text.find(|c: char| {
        depth += i32::from(matches!(c, '(' | '[')) - i32::from(matches!(c, ')' | ']'));
        depth < 0 || "<>\"`|".contains(c) || !(c.is_ascii_graphic() || c.is_alphanumeric())
    });
    Some(end.unwrap_or(text.len()))
}

/// Whether a text begins with an ASCII prefix in any case.
fn has_prefix(text: &str, prefix: &str) -> bool {
    text.get(..prefix.len()).is_some_and(|head| head.eq_ignore_ascii_case(prefix))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rewritten(text: &str) -> String {
        let user = |name: &str| match name {
            "bob" => Some("rob"),
            "bob.lee" => Some("lee"),
            "eve_" => Some("eve"),
            "ann" => Some("ann"),
            "all" => Some("all-2"),
            "everyone" => Some("everyone-2"),
            _ => None,
        };
        let channel = |sign, name: &str| match (sign, name) {
            ('~', "ops") => Some("ops"),
            (_, "town-square") => Some("general"),
            _ => None,
        };
        rewrite(text, user, channel)
    }

    #[test]
    fn mentions_and_channel_links_are_renamed() {
        for (text, expected) in [
            ("@bob, @Bob. (@BOB) cc:@bob", "@rob, @rob. (@rob) cc:@rob"),
            ("@bob.lee @eve_/@bob @bob...ok", "@lee @eve/@rob @rob...ok"),
            ("**@bob** _@bob_ ~~@bob~~ [@bob]", "**@rob** _@rob_ ~~@rob~~ [@rob]"),
            ("你好@bob你好 https://a.example，@bob", "你好@rob你好 https://a.example，@rob"),
            ("`a` @bob `b` a ` @bob", "`a` @rob `b` a ` @rob"),
            ("```\nx```\n@bob\n`a\n\n@bob`", "```\nx```\n@rob\n`a\n\n@rob`"),
            ("[a](https://a.example/(b)) @bob", "[a](https://a.example/(b)) @rob"),
            ("~town-square, #Town-Square. ~Ops", "#general, #general. #Ops"),
            ("@Ann @all @everyone", "@Ann @all @everyone-2"),
        ] {
            assert_eq!(rewritten(text), expected);
        }
    }

    #[test]
    fn code_links_and_other_names_stay() {
        for text in [
            "@bob.smyth @bobby @bob-san @bobé @ bob @ @bob/maps",
            "https://example.org/?u=@bob,@bob a.com/@bob www.a.example/(~ops)",
            "rob@bob müller@bob.com @bob@example.org",
            "[see @bob](https://a.example)",
            "`@bob` a `` @bob ` @bob `` b",
            "```js\n@bob\n",
            "hi\n~~~\n@bob\n```\n@bob\n~~~\n",
            "x ```\n@bob\n``` y",
            "~~ops~~ a~ops /~ops ~ops/notes #ops ~unknown",
        ] {
            assert_eq!(rewritten(text), text);
        }
    }

    #[test]
    fn names_and_links_are_recognized_up_to_their_limits() {
        let rewritten = |text: &str| rewrite(text, |_| Some("x"), |_, _| None);
        let name = |length| format!("@{}", "a".repeat(length));
        assert_eq!(rewritten(&name(SOURCE_NAME_BYTES_MAX)), "@x");
        assert_ne!(rewritten(&name(SOURCE_NAME_BYTES_MAX + 1)), "@x");
        let link = |length: usize| format!("[@a](http://{})", "a".repeat(length - 13));
        assert!(rewritten(&link(LINK_BYTES_MAX)).starts_with("[@a]"));
        assert!(rewritten(&link(LINK_BYTES_MAX + 1)).starts_with("[@x]"));
    }
}
