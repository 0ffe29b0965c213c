//! Reads a preview from a page's Open Graph tags, or else from its title and description.

use std::collections::BTreeMap;

use chat::link_previews::{LINE_BYTES_MAX, LinkPreview};
use encoding_rs::{Encoding, UTF_8, WINDOWS_1252};
use html5gum::{DefaultEmitter, Token, Tokenizer};

/// The key of the `title` element among the `meta` elements.
const TITLE: &str = "<title>";

/// Returns the preview without its URL, and the reference to its image. `kind` is the `Content-Type` header.
#[must_use]
pub fn read(bytes: &[u8], kind: &str) -> Option<(LinkPreview, Option<String>)> {
    let kind = kind.to_ascii_lowercase();
    matches!(kind.split(';').next()?.trim(), "text/html" | "application/xhtml+xml").then_some(())?;
    let encoding = charset_in(&kind).or_else(|| declared_encoding(bytes)).unwrap_or_else(|| {
        // The page may have been cut off within a character.
        if str::from_utf8(bytes).is_err_and(|it| it.error_len().is_some()) {
            WINDOWS_1252
        } else {
            UTF_8
        }
    });
    let tags = tags(&encoding.decode(bytes).0);
    let first = |names: &[&str]| {
        names.iter().filter_map(|it| tags.get(*it)).map(|it| line(it)).find(|it| !it.is_empty())
    };
    let preview = LinkPreview {
        title: first(&["og:title", "twitter:title", TITLE])?,
        site: first(&["og:site_name"]).unwrap_or_default(),
        description: first(&["og:description", "twitter:description", "description"])
            .unwrap_or_default(),
        ..LinkPreview::default()
    };
    Some((
        preview,
        tags.get("og:image")
            .or_else(|| tags.get("twitter:image"))
            .filter(|it| !it.is_empty())
            .cloned(),
    ))
}

fn charset_in(kind: &str) -> Option<&'static Encoding> {
    let label = kind.split_once("charset=")?.1.split(';').next()?;
    Encoding::for_label(label.trim_matches(['"', '\'', ' ']).as_bytes())
}

fn declared_encoding(bytes: &[u8]) -> Option<&'static Encoding> {
    let tags = tags(&String::from_utf8_lossy(bytes));
    let declared = tags.get("charset").and_then(|it| Encoding::for_label(it.as_bytes()));
    // A page whose tags were readable as ASCII is not UTF-16, whatever it says.
    declared
        .or_else(|| charset_in(&tags.get("content-type")?.to_ascii_lowercase()))
        .map(Encoding::output_encoding)
}

/// The first title, and the content of the first `meta` element of each name.
fn tags(html: &str) -> BTreeMap<String, String> {
    let mut emitter = DefaultEmitter::default();
    // Otherwise the markup within scripts would count.
    emitter.naively_switch_states(true);
    let (mut tags, mut is_in_title, mut has_svg) = (BTreeMap::new(), false, false);
    for token in Tokenizer::new_with_emitter(html, emitter).flatten() {
        if let Token::StartTag(tag) = &token {
            let attribute = |name: &str| {
                tag.attributes
                    .get(name.as_bytes())
                    .map(|it| String::from_utf8_lossy(it).into_owned())
            };
            // Icons have titles too.
            has_svg |= *tag.name == b"svg";
            is_in_title = *tag.name == b"title" && !has_svg && !tags.contains_key(TITLE);
            if *tag.name != b"meta" {
                continue;
            }
            let named = ["property", "name", "http-equiv"]
                .into_iter()
                .find_map(attribute)
                .zip(attribute("content"));
            if let Some((name, value)) =
                named.or_else(|| Some(("charset".to_owned(), attribute("charset")?)))
            {
                tags.entry(name.to_ascii_lowercase()).or_insert(value);
            }
        } else if let (Token::String(text), true) = (&token, is_in_title) {
            tags.entry(TITLE.to_owned())
                .or_insert_with(String::new)
                .push_str(&String::from_utf8_lossy(text));
        } else if matches!(token, Token::EndTag(_)) {
            is_in_title = false;
        }
    }
    tags
}

/// The text on one line, shortened to the limit.
fn line(text: &str) -> String {
    let words =
        text.split(|it: char| it.is_whitespace() || it.is_control()).filter(|it| !it.is_empty());
    let mut line = words.collect::<Vec<_>>().join(" ");
    if line.len() > LINE_BYTES_MAX {
        line.truncate(line.floor_char_boundary(LINE_BYTES_MAX - '…'.len_utf8()));
        line.push('…');
    }
    line
}

#[cfg(test)]
mod tests {
    use super::*;

    fn title(bytes: &[u8], kind: &str) -> Option<String> {
        read(bytes, kind).map(|(preview, _)| preview.title)
    }

    #[test]
    fn open_graph_tags_come_first_and_scripts_do_not_count() {
        let html = br#"<script>"<meta property=og:title content=no>"</script><!-- <title>no</title> -->
            <TITLE>Plain</TITLE><META PROPERTY="og:title" CONTENT=" Fish &amp;
            &lt;chips&gt; "><meta name=description content=Hot><meta property=og:image content=/a.png>"#;
        let (preview, image) = read(html, "Text/HTML").unwrap();
        assert_eq!(
            [&preview.title, &preview.description, &image.unwrap()],
            ["Fish & <chips>", "Hot", "/a.png"]
        );
    }

    #[test]
    fn the_encoding_comes_from_the_mark_the_header_the_page_or_its_bytes() {
        let utf16: Vec<u8> =
            "\u{feff}<title>é</title>".encode_utf16().flat_map(u16::to_le_bytes).collect();
        let cases: [(&[u8], &str, &str); 6] = [
            (&utf16, "; charset=utf-8", "é"),
            (b"<meta charset=utf-8><title>\xe9</title>", "; charset=\"windows-1251\"", "й"),
            (b"<meta charset=Shift_JIS><title>\x93\xfa</title>", "", "日"),
            (
                b"<meta http-equiv=Content-Type content='text/html; charset=koi8-r'><title>\xc1",
                "",
                "а",
            ),
            (b"<title>\xe9</title>", "", "é"),
            (b"<title>\xc3\xa9</title>\xc3", "", "é"),
        ];
        for (bytes, parameter, expected) in cases {
            assert_eq!(title(bytes, &format!("text/html{parameter}")).unwrap(), expected);
        }
    }

    #[test]
    fn only_html_with_a_title_has_a_preview() {
        assert_eq!(title(b"<title>x</title>", "image/svg+xml"), None);
        assert_eq!(title(b"<svg><title>Close</title></svg>", "text/html"), None);
        assert_eq!(title(b"<title> </title>text", "text/html"), None);
    }

    #[test]
    fn a_long_text_is_shortened_between_characters() {
        assert_eq!(line(&"x".repeat(LINE_BYTES_MAX)), "x".repeat(LINE_BYTES_MAX));
        assert_eq!(
            line(&"é".repeat(LINE_BYTES_MAX)),
            format!("{}…", "é".repeat((LINE_BYTES_MAX - 3) / 2))
        );
    }
}
