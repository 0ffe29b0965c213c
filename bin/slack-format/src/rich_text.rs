//! Converts Slack's `rich_text` and `table` blocks to Markdown. The JSON parser's depth limit bounds the recursion.

use chat::normalize::marks::BOUNDARY;
use serde_json::Value;

use crate::{
    date, escape,
    inline::{Line, Piece, code_block},
    json,
    layout::push_line,
    mrkdwn,
    text::without_controls,
};

/// The deepest indentation of a list. The parser counts two levels for each.
const INDENT_MAX: usize = 3;

/// Converts a `rich_text` block.
pub(crate) fn to_markdown(block: &Value) -> String {
    let mut markdown = String::new();
    // The width of the marker of each open list item.
    let mut widths = Vec::new();
    for part in json::items(&block["elements"]) {
        let kind = part["type"].as_str().unwrap_or_default();
        let mut text = match kind {
            "rich_text_list" => list(part, &mut widths),
            "rich_text_preformatted" => {
                let pieces = json::items(&part["elements"]).iter().map(piece);
                code_block(&pieces.map(|it| it.visible().to_owned()).collect::<String>())
            }
            _ => lines(part).join("\n").trim_end().to_owned(),
        };
        if text.is_empty() {
            continue;
        }
        if kind != "rich_text_list" {
            // An indented line would continue the list.
            if !widths.is_empty() && text.starts_with([' ', '\t']) {
                text.insert(0, BOUNDARY);
            }
            widths.clear();
        }
        if kind == "rich_text_quote" || (kind == "rich_text_list" && part["border"] == 1) {
            text = format!("> {}", text.replace('\n', "\n> "));
        }
        push_line(&mut markdown, &text);
    }
    markdown.trim().to_owned()
}

/// Whether some rich text has an element with nothing to show but an id.
pub(crate) fn is_incomplete(element: &Value) -> bool {
    match element["elements"].as_array() {
        Some(elements) => elements.iter().any(is_incomplete),
        None => {
            element["type"] == "usergroup"
                || (element["type"] != "text" && piece(element).visible().is_empty())
        }
    }
}

/// Converts a `table` block. Its first row is the header.
pub(crate) fn table(block: &Value) -> String {
    let cell = |cell| escape::all(lines(cell).join(" ").trim(), &['|']);
    let rows = json::items(&block["rows"]).iter().filter_map(Value::as_array);
    let mut rows: Vec<Vec<String>> = rows.map(|row| row.iter().map(cell).collect()).collect();
    let Some(columns @ 1..) = rows.iter().map(Vec::len).max() else { return String::new() };
    let rule = |at: usize| match block["column_settings"][at]["align"].as_str() {
        Some("center") => ":-:",
        Some("right") => "--:",
        _ => "---",
    };
    rows[0].resize(columns, String::new());
    rows.insert(1, (0..columns).map(|at| rule(at).to_owned()).collect());
    // The final line break keeps the next text out of the table.
    rows.iter().flat_map(|row| ["| ".to_owned(), row.join(" | "), " |\n".to_owned()]).collect()
}

fn list(list: &Value, widths: &mut Vec<usize>) -> String {
    let depth = list["indent"].as_u64().and_then(|it| usize::try_from(it).ok()).unwrap_or(0);
    let depth = depth.min(INDENT_MAX).min(widths.len());
    let offset = list["offset"].as_u64().and_then(|it| u32::try_from(it).ok()).unwrap_or(0);
    let mut markdown = String::new();
    for (item, number) in json::items(&list["elements"]).iter().zip(u64::from(offset) + 1..) {
        let marker =
            if list["style"] == "ordered" { format!("{number}. ") } else { "- ".to_owned() };
        widths.truncate(depth);
        let indent = " ".repeat(widths.iter().sum());
        widths.push(marker.len());
        let lines: Vec<_> =
            lines(item).into_iter().filter(|line| !line.trim().is_empty()).collect();
        let mut text = lines.join("\n ").trim().to_owned();
        // The parser takes a line of dashes or stars for a separator, not for an item.
        if lines
            .first()
            .is_none_or(|line| line.chars().all(|c| c.is_whitespace() || "-*_".contains(c)))
        {
            text.insert(0, BOUNDARY);
        }
        push_line(&mut markdown, &format!("{indent}{marker}{text}"));
    }
    markdown
}

/// Converts an element and its children to lines of Markdown.
fn lines(element: &Value) -> Vec<String> {
    let (mut lines, mut last) = (Vec::new(), Line::default());
    push_element(element, &mut lines, &mut last);
    lines.push(last.to_markdown());
    lines
}

fn push_element(element: &Value, lines: &mut Vec<String>, last: &mut Line) {
    if let Some(children) = element["elements"].as_array() {
        for (at, child) in children.iter().enumerate() {
            if at > 0 && child["elements"].is_array() {
                lines.push(std::mem::take(last).to_markdown());
            }
            push_element(child, lines, last);
        }
        return;
    }
    let style = ["italic", "strike", "bold"].map(|name| element["style"][name] == true);
    let is_code = element["style"]["code"] == true;
    match piece(element) {
        Piece::Text(text) => {
            for (at, text) in text.split('\n').enumerate() {
                if at > 0 {
                    lines.push(std::mem::take(last).to_markdown());
                }
                let piece =
                    if is_code && !text.trim().is_empty() { Piece::Code } else { Piece::Text };
                last.push(piece(text.to_owned()), style);
            }
        }
        Piece::Link { label, url, .. } => {
            // The spaces around a label separate it from its neighbours.
            let source = json::string(&element["text"]);
            let space = |is_there: bool| Piece::Text(if is_there { " " } else { "" }.to_owned());
            last.push(space(source.starts_with(char::is_whitespace)), style);
            last.push(Piece::Link { label, url, is_code }, style);
            last.push(space(source.ends_with(char::is_whitespace)), style);
        }
        other @ (Piece::Markdown(_) | Piece::Code(_) | Piece::Name(_)) => last.push(other, style),
    }
}

/// Converts an inline element. An unknown one keeps its text and its link.
fn piece(element: &Value) -> Piece {
    let field = |name| json::scalar(&element[name]);
    let visible = || {
        let mut texts = ["text", "label", "title", "fallback"].into_iter().map(field);
        texts.find(|text| !text.is_empty()).unwrap_or_else(|| json::scalar(element)).into_owned()
    };
    let text = match element["type"].as_str().unwrap_or_default() {
        "user" => return mrkdwn::named("@", &field("user_id")),
        "usergroup" => return mrkdwn::named("@", &field("usergroup_id")),
        "channel" => return mrkdwn::named("#", &field("channel_id")),
        "broadcast" => match mrkdwn::special(&field("range"), "") {
            Some(everyone) => return everyone,
            None => visible(),
        },
        "emoji" => return emoji(element),
        "color" | "raw_number" if element["text"].is_null() => field("value").into_owned(),
        "date" => date::format(&field("timestamp"), &field("format")).unwrap_or_else(visible),
        _ => visible(),
    };
    if field("url").is_empty() {
        Piece::Text(without_controls(&text))
    } else {
        Piece::link(&text, &field("url"))
    }
}

/// Prefers the code points, which also have the skin tones of several people.
fn emoji(element: &Value) -> Piece {
    let points = element["unicode"].as_str().unwrap_or_default().split('-');
    let exact: Option<String> =
        points.map(|it| char::from_u32(u32::from_str_radix(it, 16).ok()?)).collect();
    let name = json::scalar(&element["name"]);
    match (exact.and_then(|it| emojis::get(&it)), element["skin_tone"].as_u64()) {
        (Some(emoji), tone)
            if tone.is_none() || emoji.skin_tone() != Some(emojis::SkinTone::Default) =>
        {
            Piece::Text(emoji.as_str().to_owned())
        }
        (_, Some(tone @ 2..=6)) => Piece::emoji(&format!("{name}::skin-tone-{tone}")),
        _ => Piece::emoji(&name),
    }
}
