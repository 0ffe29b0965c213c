//! Converts Slack's attachments to cards.

use serde_json::Value;

use crate::{
    blocks, json,
    layout::{Draft, Field, push_line},
    mrkdwn,
};

/// Converts one attachment. Blocks inside it can make it several cards of the same colour.
pub(crate) fn drafts(attachment: &Value) -> Vec<Draft> {
    if let Some(text) = attachment.as_str() {
        return vec![Draft { text: mrkdwn::to_markdown(text), ..Draft::default() }];
    }
    let color = attachment["color"].as_str().and_then(color);
    let mut draft = Draft {
        title: json::plain(&attachment["title"]),
        link: json::web_url(&attachment["title_link"])
            .or_else(|| mrkdwn::first_web_url(&json::string(&attachment["title"])))
            .unwrap_or_default(),
        fields: json::items(&attachment["fields"]).iter().filter_map(field).collect(),
        color,
        ..Draft::default()
    };
    let author = &attachment["author_name"];
    let linked_author = json::link(author, &attachment["author_link"]);
    push_line(&mut draft.text, &linked_author.unwrap_or_else(|| json::plain(author)));
    push_line(&mut draft.text, &json::markdown(&attachment["text"]));
    push_line(&mut draft.text, &json::web_url(&attachment["image_url"]).unwrap_or_default());
    push_line(&mut draft.footer, &blocks::elements(&attachment["actions"]));
    push_line(&mut draft.footer, &json::markdown(&attachment["footer"]));

    let mut drafts = blocks::drafts(&attachment["blocks"], draft);
    let pretext = json::markdown(&attachment["pretext"]);
    if let Some(first) = drafts.first_mut() {
        first.pretext = pretext;
    } else {
        let fallback = Some(json::markdown(&attachment["fallback"])).filter(|it| *it != pretext);
        drafts.push(Draft {
            pretext,
            text: fallback.unwrap_or_default(),
            color,
            ..Draft::default()
        });
    }
    drafts
}

fn field(field: &Value) -> Option<Field> {
    let value = json::markdown(if field.is_object() { &field["value"] } else { field });
    let title = json::plain(&field["title"]);
    let short = matches!(&*json::string(&field["short"]), "true" | "1");
    (!title.is_empty() || !value.is_empty()).then_some(Field { title, value, short })
}

/// Parses one of Slack's three colour names, or three or six hexadecimal digits.
fn color(color: &str) -> Option<[u8; 3]> {
    let digits = match color.trim() {
        "good" => "2eb886",
        "warning" => "daa038",
        "danger" => "d00000",
        other => other.trim_start_matches('#'),
    };
    let digit = |c: char| u8::try_from(c.to_digit(16)?).ok();
    match *digits.chars().map(digit).collect::<Option<Vec<_>>>()? {
        [r, g, b] => Some([r * 17, g * 17, b * 17]),
        [r1, r0, g1, g0, b1, b0] => Some([r1 * 16 + r0, g1 * 16 + g0, b1 * 16 + b0]),
        _ => None,
    }
}
