//! After conversion and parsing, a reader sees the characters, links, styles and mentions of the Slack message.

use chat::normalize::marks;
use engine::markdown::{self, Kind, Node};
use proptest::{collection::vec, prelude::*, sample::select, test_runner::RngSeed};
use serde_json::{Value, json};
use slack_format::{Message, history};

const STYLES: [(&str, Kind); 4] = [
    ("bold", Kind::Bold),
    ("italic", Kind::Italic),
    ("strike", Kind::Strike),
    ("code", Kind::Code),
];
/// Text that is markup in Markdown only.
const MARKDOWN: [&str; 28] = [
    "a",
    "é",
    "を",
    " ",
    "    ",
    "#",
    "# ",
    "- ",
    "-",
    "1. ",
    "7",
    "|",
    "|-|",
    "[",
    "]",
    "(",
    ")",
    "[x] ",
    "!",
    "\\",
    "/",
    ".",
    ",",
    "=",
    "@ann",
    "@channel",
    "](mailto:x)",
    "&",
];
/// Text that is markup in Slack's `mrkdwn` too.
const MRKDWN: [&str; 14] =
    ["*", "**", "* ", "_", "~", "~~~", "`", "```", "> ", "<b>", "\n", "\n\n", ":", ":tada:"];
const URLS: [&str; 6] = [
    "https://e.org",
    "http://db1:80/a_b?c=@ann&d",
    "https://e.org/_a_/~b",
    "https://e.org/a_(b)*.",
    "https://e.org/見[1]",
    "mailto:a_b@e.org",
];

/// A visible character, with its styles and the link or the person that it points to. Whitespace is left out.
type Seen = Vec<(char, [bool; 4], String)>;
/// A part of a payload, and how Slack shows it.
type Sample = (Value, Seen);

fn seen(text: &str, style: [bool; 4], target: &str) -> Seen {
    text.chars().filter(|c| !c.is_whitespace()).map(|c| (c, style, target.to_owned())).collect()
}

fn plain(text: &str) -> Seen {
    seen(text, [false; 4], "")
}

fn joined(samples: Vec<Sample>) -> Sample {
    let (values, seen): (Vec<_>, Vec<_>) = samples.into_iter().unzip();
    (values.into(), seen.concat())
}

fn text(more: &[&'static str]) -> BoxedStrategy<String> {
    vec(select([&MARKDOWN, more].concat()), 1..6).prop_map(|parts| parts.concat()).boxed()
}

fn element() -> BoxedStrategy<Sample> {
    let style = prop_oneof![Just([false; 4]), any::<[bool; 4]>()];
    (0..10, text(&MRKDWN), select(&URLS), style)
        .prop_map(|(kind, text, url, mut style)| {
            let label =
                if text.trim().is_empty() { url.trim_start_matches("mailto:") } else { &text };
            let (mut json, shown, target) = match kind {
                0 => (json!({"type": "user", "user_id": "bob"}), "@bob", "bob"),
                1 => (json!({"type": "broadcast", "range": "here"}), "@here", "all"),
                2 => (json!({"type": "emoji", "name": "+1", "skin_tone": 2}), "👍🏻", ""),
                3 => (json!({"type": "link", "url": url}), url.trim_start_matches("mailto:"), url),
                4 => (json!({"type": "link", "url": url, "text": text}), label, url),
                5 => (
                    json!({"type": "new", "url": url, "text": text, "value": "secret"}),
                    label,
                    url,
                ),
                _ => (json!({"type": "text", "text": text}), &*text, ""),
            };
            style[3] &= kind > 1;
            json["style"] =
                STYLES.iter().zip(style).map(|((name, _), is_on)| (*name, is_on)).collect();
            (json, seen(shown, style, target))
        })
        .boxed()
}

fn parent(kind: &'static str, child: BoxedStrategy<Sample>) -> BoxedStrategy<Sample> {
    vec(child, 1..4)
        .prop_map(joined)
        .prop_map(move |(elements, seen)| (json!({"type": kind, "elements": elements}), seen))
        .boxed()
}

fn rich_text() -> BoxedStrategy<Sample> {
    let section = parent("rich_text_section", element());
    let list = (parent("rich_text_list", section.clone()), select(&["ordered", "bullet"]), 0..3_u8)
        .prop_map(|((mut list, seen), style, indent)| {
            (list["style"], list["indent"]) = (style.into(), indent.into());
            (list, seen)
        });
    let code = text(&MRKDWN).prop_map(|code| {
        let elements = json!([{"type": "text", "text": code}]);
        (json!({"type": "rich_text_preformatted", "elements": elements}), plain(&code))
    });
    parent(
        "rich_text",
        prop_oneof![section, parent("rich_text_quote", element()), list, code].boxed(),
    )
}

fn mrkdwn() -> BoxedStrategy<Sample> {
    let part = (0..9_usize, text(&[]), select(&URLS)).prop_map(|(kind, text, url)| match kind {
        0..4 => {
            let sign = ['*', '_', '~', '`'][kind];
            (
                format!(" {sign}a{text}a{sign} "),
                seen(&format!("a{text}a"), std::array::from_fn(|at| at == kind), ""),
            )
        }
        4 => (format!("<{url}|a{text}>"), seen(&format!("a{text}"), [false; 4], url)),
        5 => ("<@bob>".to_owned(), seen("@bob", [false; 4], "bob")),
        6 => (format!("\n{text}"), plain(&text)),
        _ => (text.clone(), plain(&text)),
    });
    vec(part, 1..4)
        .prop_map(|parts| {
            let (text, seen): (String, Vec<_>) = parts.into_iter().unzip();
            (text.replace('&', "&amp;").into(), seen.concat())
        })
        .boxed()
}

fn block() -> BoxedStrategy<Sample> {
    let literal =
        (select(&["header", "section", "new"]), text(&MRKDWN[..12])).prop_map(|(kind, text)| {
            (json!({"type": kind, "text": {"type": "plain_text", "text": text}}), plain(&text))
        });
    let section = mrkdwn().prop_map(|(text, seen)| {
        (
            json!({"type": "section", "text": {"type": "mrkdwn", "text": text, "verbatim": true}}),
            seen,
        )
    });
    let row = vec(parent("rich_text_section", element()), 1..3).prop_map(joined);
    let table = vec(row, 1..3)
        .prop_map(joined)
        .prop_map(|(rows, seen)| (json!({"type": "table", "rows": rows}), seen));
    prop_oneof![3 => rich_text(), 1 => literal, 1 => section, 1 => table].boxed()
}

fn read(nodes: &[Node], style: [bool; 4], target: &str) -> Seen {
    let node = |node: &Node| {
        let value = node.value.as_deref();
        let style = std::array::from_fn(|at| style[at] || node.kind == STYLES[at].1);
        let target =
            value.filter(|_| matches!(node.kind, Kind::Link | Kind::Mention)).unwrap_or(target);
        let text = value.filter(|_| node.kind == Kind::Emoji).unwrap_or(&node.text);
        [seen(text, style, target), read(&node.children, style, target)].concat()
    };
    nodes.iter().filter(|node| node.kind != Kind::Markup).flat_map(node).collect()
}

fn read_markdown(text: &str) -> Seen {
    read(&markdown::parse(text, &mut |name| !name.ends_with('.')), [false; 4], "")
}

fn check(Message { text, cards, .. }: &Message, expected: &Seen) {
    let part = |span: chat::bots::cards::Span| read_markdown(span.of(text).unwrap());
    let title = |span: chat::bots::cards::Span| plain(&marks::strip(span.of(text).unwrap()));
    let parts = cards.iter().flat_map(|card| {
        let fields =
            card.fields.iter().flat_map(|it| [title(it.title), part(it.value)]).flatten().collect();
        [part(card.pretext), title(card.title), part(card.text), fields, part(card.footer)]
    });
    let whole = read_markdown(text);
    let shown = if cards.is_empty() { whole.clone() } else { parts.flatten().collect() };
    let at = shown.iter().zip(expected).take_while(|(one, other)| one == other).count();
    assert_eq!(shown.get(at), expected.get(at), "character {at} of {text:?}");
    // Notifications come from the whole text, not from the cards.
    let mentions = |seen: &Seen| {
        seen.iter().filter(|it| it.0 == '@' && !it.2.is_empty() && !it.2.contains(':')).count()
    };
    assert_eq!(mentions(&whole), mentions(expected), "mentions of {text:?}");
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn blocks_read_as_in_slack((blocks, expected) in vec(block(), 1..4).prop_map(joined)) {
        let payload = json!({"blocks": blocks});
        check(&slack_format::webhook(payload.to_string().as_bytes()).unwrap_or_default(), &expected);
        check(&history::message(payload, "", &()), &expected);
    }

    #[test]
    fn attachments_read_as_in_slack(
        [top, body, value, footer] in [mrkdwn(), mrkdwn(), mrkdwn(), mrkdwn()],
        title in text(&MRKDWN[..12]),
    ) {
        let fields = json!([{"title": title, "value": value.0}]);
        let attachment = json!({"title": title, "text": body.0, "fields": fields, "footer": footer.0});
        let expected = [top.1, plain(&title), body.1, plain(&title), value.1, footer.1].concat();
        check(&history::message(json!({"text": top.0, "attachments": [attachment]}), "", &()), &expected);
    }
}
