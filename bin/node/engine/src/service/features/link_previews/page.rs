//! Reads a preview from a page's Open Graph tags, or else from its title and description.

use std::{borrow::Cow, collections::BTreeMap, mem};

use chat::link_previews::{LINE_BYTES_MAX, LinkPreview};
use encoding_rs::{Encoding, UTF_8};
use html5gum::{DefaultEmitter, StartTag, Token, Tokenizer};
use words::{Class, class};

/// The key of the `title` element among the `meta` elements.
const TITLE: &str = "<title>";
/// The key of a `charset` attribute.
const CHARSET: &str = "<charset>";

// The names of the `meta` elements for each part of a preview, the preferred one first.
const TITLES: &[&str] = &["og:title", "twitter:title"];
const SITES: &[&str] = &["og:site_name"];
const DESCRIPTIONS: &[&str] = &["og:description", "twitter:description", "description"];
const IMAGES: &[&str] =
    &["og:image", "og:image:secure_url", "og:image:url", "twitter:image", "twitter:image:src"];
const NAMES: [&[&str]; 5] = [TITLES, SITES, DESCRIPTIONS, IMAGES, &["content-type", "refresh"]];

/// The longest delay of a refresh that counts as a redirect. After a longer one, the page is meant to be read.
const REFRESH_SECONDS_MAX: u32 = 10;

/// The meaning of a page.
#[derive(Debug, Eq, PartialEq)]
pub enum Page {
    /// The preview without its URL, and the reference to its image.
    Preview(LinkPreview, Option<String>),
    /// The reference to the page that this one leads to.
    Redirect(String),
}

/// Reads a page, which may be cut off. `kind` is the `Content-Type` header.
#[must_use]
pub fn read(bytes: &[u8], kind: &str) -> Option<Page> {
    let kind = kind.to_ascii_lowercase();
    matches!(kind.split(';').next()?.trim(), "text/html" | "application/xhtml+xml").then_some(())?;
    let encoding = charset_in(&kind).or_else(|| declared_encoding(bytes)).unwrap_or(UTF_8);
    let tags = tags(&encoding.decode(bytes).0);
    let first = |names: &[&str]| names.iter().find_map(|it| tags.get(*it)).map(|it| unescape(it));
    let first_line = |names: &[&str]| line(&first(names)?);
    // A page that has a title for previews is meant to have one, even if it redirects.
    let title = first_line(TITLES);
    let target = tags.get("refresh").and_then(|it| refresh_target(it));
    if let Some(target) = target.filter(|_| title.is_none()) {
        return Some(Page::Redirect(target.to_owned()));
    }
    let preview = LinkPreview {
        title: title.or_else(|| line(tags.get(TITLE)?))?,
        site: first_line(SITES).unwrap_or_default(),
        description: first_line(DESCRIPTIONS).unwrap_or_default(),
        ..LinkPreview::default()
    };
    Some(Page::Preview(preview, first(IMAGES)))
}

/// Returns the reference in a refresh such as `0; url=/new`, if that is a redirect.
#[must_use]
pub fn refresh_target(refresh: &str) -> Option<&str> {
    let (delay, rest) = refresh.trim().split_once([';', ',', ' '])?;
    (delay.split('.').next()?.parse::<u32>().ok()? <= REFRESH_SECONDS_MAX).then_some(())?;
    let rest = rest.trim_start_matches([';', ',', ' ']);
    let named = rest.split_once('=').filter(|(key, _)| key.trim().eq_ignore_ascii_case("url"));
    let target = named.map_or(rest, |(_, target)| target).trim_matches(['"', '\'', ' ']);
    Some(target).filter(|it| !it.is_empty())
}

fn charset_in(kind: &str) -> Option<&'static Encoding> {
    let label = kind.split_once("charset=")?.1.split(';').next()?;
    Encoding::for_label(label.trim_matches(['"', '\'', ' ']).as_bytes())
}

fn declared_encoding(bytes: &[u8]) -> Option<&'static Encoding> {
    let tags = tags(&String::from_utf8_lossy(bytes));
    let declared = tags.get(CHARSET).and_then(|it| Encoding::for_label(it.as_bytes()));
    // A page whose tags were readable as ASCII is not UTF-16, whatever it says.
    declared
        .or_else(|| charset_in(&tags.get("content-type")?.to_ascii_lowercase()))
        .map(Encoding::output_encoding)
}

/// The first title that has text, and likewise the content of the `meta` elements with one of the [`NAMES`].
fn tags(html: &str) -> BTreeMap<&'static str, String> {
    let mut emitter = DefaultEmitter::default();
    // Otherwise the markup within scripts would count.
    emitter.naively_switch_states(true);
    let mut tags = BTreeMap::new();
    let mut add = |name: &'static str, text: &str| {
        if has_text(text) {
            tags.entry(name).or_insert_with(|| text.to_owned());
        }
    };
    let (mut title, mut is_in_title, mut svg_depth) = (String::new(), false, 0_usize);
    for token in Tokenizer::new_with_emitter(html, emitter).flatten() {
        match token {
            Token::StartTag(tag) if *tag.name == b"meta" => read_meta(&tag, &mut add),
            Token::StartTag(tag) => {
                svg_depth += usize::from(*tag.name == b"svg" && !tag.self_closing);
                // Icons have titles too.
                is_in_title = *tag.name == b"title" && svg_depth == 0;
            }
            Token::EndTag(tag) => {
                svg_depth = svg_depth.saturating_sub(usize::from(*tag.name == b"svg"));
                is_in_title = false;
                add(TITLE, &mem::take(&mut title));
            }
            Token::String(text) if is_in_title => title.push_str(&String::from_utf8_lossy(&text)),
            Token::String(_)
            | Token::Comment(_)
            | Token::Doctype(_)
            | Token::ProcessingInstruction(_)
            | Token::Error(_) => {}
        }
    }
    add(TITLE, &title);
    tags
}

fn read_meta(tag: &StartTag<()>, add: &mut impl FnMut(&'static str, &str)) {
    add(CHARSET, &attribute(tag, "charset"));
    let content = attribute(tag, "content");
    let given = ["property", "name", "http-equiv"].map(|key| attribute(tag, key));
    for name in NAMES.into_iter().flatten() {
        let mut given = given.iter().flat_map(|it| it.split_ascii_whitespace());
        if given.any(|it| it.eq_ignore_ascii_case(name)) {
            add(name, &content);
        }
    }
}

/// An attribute's value, which is empty if the tag lacks it.
fn attribute<'a>(tag: &'a StartTag<()>, name: &str) -> Cow<'a, str> {
    tag.attributes.get(name.as_bytes()).map(|it| String::from_utf8_lossy(it)).unwrap_or_default()
}

/// Decodes character references a second time, because many sites escape the content of `meta` elements twice.
fn unescape(text: &str) -> String {
    // The rules for attributes leave `Q&notes` and `?a=1&copy=2` as they are.
    let html = format!("<a text=\"{}\">", text.replace('"', "&quot;"));
    let decoded = Tokenizer::new(&html).flatten().find_map(|token| {
        let Token::StartTag(tag) = token else { return None };
        Some(attribute(&tag, "text").into_owned())
    });
    decoded.unwrap_or_default()
}

fn is_blank(c: char) -> bool {
    c.is_whitespace() || c.is_control()
}

fn has_text(text: &str) -> bool {
    text.chars().any(|c| !is_blank(c) && class(c) != Class::Ignored)
}

/// Returns a text on one line and shortened to the limit, unless nothing of it is visible.
#[must_use]
pub fn line(text: &str) -> Option<String> {
    // Pages wrap their texts in direction marks, which a terminal would show as codes.
    let is_padding = |c| {
        is_blank(c)
            || matches!(
                c,
                '\u{200b}' | '\u{200e}' | '\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{feff}'
            )
    };
    let words = text.trim_matches(is_padding).split(is_blank).filter(|it| !it.is_empty());
    let mut line = words.collect::<Vec<_>>().join(" ");
    if line.len() > LINE_BYTES_MAX {
        line.truncate(line.floor_char_boundary(LINE_BYTES_MAX - '…'.len_utf8()));
        line.push('…');
    }
    Some(line).filter(|it| has_text(it))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn preview(bytes: &[u8], kind: &str) -> Option<(LinkPreview, Option<String>)> {
        let Page::Preview(preview, image) = read(bytes, kind)? else { return None };
        Some((preview, image))
    }

    fn title(bytes: &[u8], kind: &str) -> Option<String> {
        preview(bytes, kind).map(|(preview, _)| preview.title)
    }

    #[test]
    fn open_graph_tags_come_first_and_scripts_do_not_count() {
        let html = br#"<script>"<meta property=og:title content=no>"</script><!-- <title>no</title> -->
            <TITLE>Plain</TITLE><META PROPERTY="og:title" CONTENT=" Fish &amp;
            &lt;chips&gt; "><meta name=description content=Hot><meta property=og:image content=/a.png>"#;
        let (preview, image) = preview(html, "Text/HTML").unwrap();
        assert_eq!(
            [&preview.title, &preview.description, &image.unwrap()],
            ["Fish & <chips>", "Hot", "/a.png"]
        );
    }

    #[test]
    fn the_encoding_comes_from_the_mark_the_header_or_the_page() {
        let utf16: Vec<u8> =
            "\u{feff}<title>é</title>".encode_utf16().flat_map(u16::to_le_bytes).collect();
        let cases: [(&[u8], &str, &str); 7] = [
            (
                b"<meta http-equiv=Content-Type content=text/html charset=windows-1251><title>\xcd",
                "",
                "Н",
            ),
            (&utf16, "; charset=utf-8", "é"),
            (b"<meta charset=utf-8><title>\xe9</title>", "; charset=\"windows-1251\"", "й"),
            (b"<meta charset=Shift_JIS><title>\x93\xfa</title>", "", "日"),
            (
                b"<meta http-equiv=Content-Type content='text/html; charset=koi8-r'><title>\xc1",
                "",
                "а",
            ),
            (b"<title>\xe9</title>", "", "\u{fffd}"),
            (b"<title>\xc3\xa9</title>\xc3", "", "é"),
        ];
        for (bytes, parameter, expected) in cases {
            assert_eq!(title(bytes, &format!("text/html{parameter}")).unwrap(), expected);
        }
    }

    #[test]
    fn the_first_title_with_text_counts() {
        for html in [
            "<meta property=og:title content=' '><meta property=og:title content=Real><title>No",
            "<meta property=og:title content='&lrm;'><title>Real</title>",
            "<meta property='twitter:title og:title' content=Real>",
            "<svg><svg></svg><title>icon</title></svg><title>Real</title>",
            "<svg/><title></title><title>Real</title><title>No</title>",
            "<title>\u{200e}Real\u{202c}</title>",
            "<title>R&#101;al</title>",
        ] {
            assert_eq!(title(html.as_bytes(), "text/html").as_deref(), Some("Real"), "{html}");
        }
    }

    #[test]
    fn descriptions_and_images_are_found_under_every_name_and_unescaped() {
        for (attributes, description, image) in [
            ("name=description property=schema:description content=D", "D", None),
            ("property=og:description content='A -&amp;gt; it&amp;#39;s'", "A -> it's", None),
            ("name=description content='\"Q&amp;notes\" &amp; R&D'", "\"Q&notes\" & R&D", None),
            ("name=twitter:image:src content=/a.png", "", Some("/a.png")),
            ("property=og:image:url content='/a?b&amp;copy=2'", "", Some("/a?b&copy=2")),
            ("property=og:image content=''><meta name=twitter:image content=b", "", Some("b")),
        ] {
            let html = format!("<title>T</title><meta {attributes}>");
            let found = preview(html.as_bytes(), "text/html").unwrap();
            assert_eq!((&*found.0.description, found.1.as_deref()), (description, image), "{html}");
        }
    }

    #[test]
    fn a_prompt_refresh_to_another_page_is_a_redirect() {
        for refresh in ["0; url=/new?a=1", " 1.5 ;URL = '/new?a=1'", "10,/new?a=1"] {
            let html =
                format!("<title>Wait</title><meta http-equiv=Refresh content=\"{refresh}\">");
            assert_eq!(read(html.as_bytes(), "text/html"), Some(Page::Redirect("/new?a=1".into())));
        }
        for tags in [
            "<meta http-equiv=refresh content=5>",
            "<meta http-equiv=refresh content='11; url=/login'>",
            "<noscript><meta http-equiv=refresh content='0; url=/plain'></noscript>",
            "<meta http-equiv=refresh content='0; url=/app'><meta property=og:title content=Real>",
        ] {
            let html = format!("<title>Real</title>{tags}");
            assert_eq!(title(html.as_bytes(), "text/html").as_deref(), Some("Real"), "{tags}");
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
        assert_eq!(line(&"x".repeat(LINE_BYTES_MAX)).unwrap(), "x".repeat(LINE_BYTES_MAX));
        assert_eq!(
            line(&"é".repeat(LINE_BYTES_MAX)).unwrap(),
            format!("{}…", "é".repeat((LINE_BYTES_MAX - 3) / 2))
        );
    }
}
