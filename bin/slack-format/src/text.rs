//! Cleans the strings and URLs of a payload, and finds the code in them.

use std::fmt::Write;

pub(crate) const FENCE: &str = "```";

/// Normalizes line ends, and removes terminal colours, control characters and surrounding whitespace.
pub(crate) fn clean(text: &str) -> String {
    without_controls(text).trim().to_owned()
}

/// Like [`clean`], but keeps the surrounding whitespace.
pub(crate) fn without_controls(text: &str) -> String {
    if text.bytes().all(|byte| matches!(byte, b' '..=b'~' | b'\n')) {
        return text.to_owned();
    }
    let mut cleaned = String::with_capacity(text.len());
    let mut chars = text.trim_start_matches('\u{feff}').chars().peekable();
    while let Some(c) = chars.next() {
        match c {
            '\r' if chars.peek() != Some(&'\n') => cleaned.push('\n'),
            '\x1b' if chars.next_if_eq(&'[').is_some() => {
                while chars.next_if(|c| c.is_ascii_digit() || *c == ';').is_some() {}
                chars.next_if(char::is_ascii_alphabetic);
            }
            _ if c.is_control() && c != '\n' && c != '\t' => {}
            _ => cleaned.push(c),
        }
    }
    cleaned
}

/// Decodes Slack's three character references, once.
pub(crate) fn decode_entities(text: &str) -> String {
    if !text.contains('&') {
        return text.to_owned();
    }
    text.replace("&lt;", "<").replace("&gt;", ">").replace("&amp;", "&")
}

/// Returns an `http` or `https` URL in a form that is safe inside a Markdown link.
pub(crate) fn web_url(url: &str) -> Option<String> {
    let (scheme, rest) = url.trim().split_once("://")?;
    let is_web = scheme.eq_ignore_ascii_case("http") || scheme.eq_ignore_ascii_case("https");
    let has_host = rest.starts_with(|c: char| c.is_alphanumeric() || c == '[');
    (is_web && has_host).then(|| format!("{}://{}", scheme.to_ascii_lowercase(), encode(rest)))
}

/// Percent-encodes the characters that would end a link.
pub(crate) fn encode(url: &str) -> String {
    let keeps_parentheses = is_balanced(url, '(', ')') && !url.contains("](");
    let mut encoded = String::with_capacity(url.len());

    for c in url.chars() {
        let is_parenthesis = matches!(c, '(' | ')');
        if c.is_control()
            || c.is_whitespace()
            || "<>`\"|\\".contains(c)
            || (is_parenthesis && !keeps_parentheses)
        {
            for byte in c.encode_utf8(&mut [0; 4]).bytes() {
                write!(encoded, "%{byte:02X}").expect("a string accepts every write");
            }
        } else {
            encoded.push(c);
        }
    }
    encoded
}

/// Whether a text can stand between the brackets of a link.
pub(crate) fn is_safe_label(label: &str) -> bool {
    is_balanced(label, '[', ']')
        && label.matches('`').count().is_multiple_of(2)
        && !["](", "![", "\n", FENCE].iter().any(|it| label.contains(it))
}

fn is_balanced(text: &str, open: char, close: char) -> bool {
    let step = |depth: usize, c| (depth + usize::from(c == open)).checked_sub((c == close).into());
    text.chars().try_fold(0, step) == Some(0)
}

/// Returns the length of the code span or block that begins a text, or of its backticks if they open nothing.
pub(crate) fn code_length(text: &str) -> usize {
    let ticks = text.len() - text.trim_start_matches('`').len();
    let (opener, rest) = text.split_at(ticks);
    if ticks >= FENCE.len() {
        return rest.find(opener).map_or(text.len(), |end| end + 2 * ticks);
    }
    let mut ends = rest.match_indices(['`', '\n']).map(|(at, _)| rest.split_at(at));
    let end = ends.find(|(_, tail)| tail.starts_with(opener) || tail.starts_with('\n'));
    end.filter(|(_, tail)| tail.starts_with('`')).map_or(ticks, |(code, _)| code.len() + 2 * ticks)
}

/// Returns the fence of the code block that is still open at the end of some Markdown.
pub(crate) fn open_fence(mut markdown: &str) -> Option<&str> {
    loop {
        let code = markdown.get(markdown.find(FENCE)?..)?;
        let (fence, rest) = code.split_at(code.len() - code.trim_start_matches('`').len());
        let Some((_, after)) = rest.split_once(fence) else { return Some(fence) };
        markdown = after;
    }
}
