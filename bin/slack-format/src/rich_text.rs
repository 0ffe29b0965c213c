//! Converts Slack's `rich_text` block to Markdown. The JSON parser's depth limit bounds the recursion.

use serde_json::Value;

use crate::{
    json,
    layout::push_line,
    mrkdwn::{self, FENCE},
};

/// The deepest indentation of a list.
const INDENT_MAX: u64 = 8;

/// Converts the block.
pub(crate) fn to_markdown(block: &Value) -> String {
    let mut markdown = String::new();
    for part in json::items(&block["elements"]) {
        let text = match part["type"].as_str().unwrap_or_default() {
            "rich_text_list" => list(part),
            "rich_text_quote" => format!("> {}", inline(part).trim_end().replace('\n', "\n> ")),
            "rich_text_preformatted" => {
                let pieces = json::items(&part["elements"]).iter();
                let code: String = pieces.map(|it| json::string(text_or_url(it))).collect();
                format!("{FENCE}\n{}\n{FENCE}", code.trim_end())
            }
            _ => inline(part),
        };
        push_line(&mut markdown, text.trim_end());
    }
    mrkdwn::clean(&markdown)
}

fn text_or_url(element: &Value) -> &Value {
    if element["text"].is_null() { &element["url"] } else { &element["text"] }
}

fn list(list: &Value) -> String {
    let depth = list["indent"].as_u64().unwrap_or(0).min(INDENT_MAX);
    let indent: String = (0..depth).map(|_| "   ").collect();
    let items = json::items(&list["elements"]).iter().zip(1_u32..).map(|(item, number)| {
        let marker = if list["style"] == "ordered" { format!("{number}.") } else { "-".to_owned() };
        format!("{indent}{marker} {}", inline(item).trim())
    });
    items.collect::<Vec<_>>().join("\n")
}

fn inline(element: &Value) -> String {
    let field = |name| json::string(&element[name]);
    let text = match element["type"].as_str().unwrap_or_default() {
        _ if element["elements"].is_array() => {
            return json::items(&element["elements"]).iter().map(inline).collect();
        }
        "link" => json::link(&element["text"], &element["url"])
            .unwrap_or_else(|| json::plain(text_or_url(element))),
        "user" => format!("@{}", field("user_id")),
        "usergroup" => format!("@{}", field("usergroup_id")),
        "channel" => format!("#{}", field("channel_id")),
        "broadcast" => mrkdwn::to_markdown(&format!("<!{}>", field("range"))),
        "emoji" => format!(":{}:", field("name")),
        "date" => field("fallback").into_owned(),
        _ => field("text").into_owned(),
    };
    text.split('\n').map(|line| styled(line, &element["style"])).collect::<Vec<_>>().join("\n")
}

/// Wraps a line in the markers of its style. Whitespace stays outside them.
fn styled(line: &str, style: &Value) -> String {
    let mut text = line.trim().to_owned();
    if text.is_empty() {
        return line.to_owned();
    }
    for (name, marker) in [("code", "`"), ("italic", "_"), ("bold", "**"), ("strike", "~~")] {
        if style[name] == true {
            text = format!("{marker}{text}{marker}");
        }
    }
    line.replacen(line.trim(), &text, 1)
}
