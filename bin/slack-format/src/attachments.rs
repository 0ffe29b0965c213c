//! Converts Slack's attachments to cards.

use serde_json::Value;

use crate::{
    blocks, json,
    layout::{Draft, Field, push_line},
    mrkdwn,
    mrkdwn::Dialect,
};

/// Converts one attachment. Blocks inside it can make it several cards of the same colour.
pub(crate) fn drafts(attachment: &Value, dialect: Dialect) -> Vec<Draft> {
    if let Some(text) = attachment.as_str() {
        return vec![Draft { text: mrkdwn::to_markdown(text, dialect), ..Draft::default() }];
    }
    let color = attachment["color"].as_str().and_then(color);
    let mut draft = Draft {
        title: json::title(&attachment["title"], dialect),
        link: json::web_url(&attachment["title_link"])
            .or_else(|| mrkdwn::first_web_url(&json::string(&attachment["title"])))
            .unwrap_or_default(),
        fields: json::items(&attachment["fields"])
            .iter()
            .filter_map(|it| field(it, dialect))
            .collect(),
        color,
        ..Draft::default()
    };
    let author = &attachment["author_name"];
    let linked_author = json::link(author, &attachment["author_link"]);
    push_line(&mut draft.text, &linked_author.unwrap_or_else(|| json::title(author, dialect)));
    push_line(&mut draft.text, &json::markdown(&attachment["text"], dialect));
    push_line(
        &mut draft.text,
        &json::link(&Value::Null, &attachment["image_url"]).unwrap_or_default(),
    );
    for file in json::items(&attachment["files"]) {
        let link = json::link(&file["name"], &file["permalink"]);
        push_line(
            &mut draft.text,
            &link.unwrap_or_else(|| json::title(&file["name"], Dialect::Plain)),
        );
    }
    push_line(&mut draft.footer, &blocks::elements(&attachment["actions"], dialect));
    push_line(&mut draft.footer, &json::markdown(&attachment["footer"], dialect));

    if attachment["is_share"] == true {
        push_line(
            &mut draft.footer,
            &json::link(&Value::Null, &attachment["from_url"]).unwrap_or_default(),
        );
    }

    // A forwarded message repeats its text as blocks.
    let forwarded = &attachment["message_blocks"][0]["message"]["blocks"];
    let has_content =
        !attachment["blocks"].is_null() || !json::string(&attachment["text"]).is_empty();
    let mut drafts =
        blocks::drafts(if has_content { &attachment["blocks"] } else { forwarded }, draft, dialect);
    let pretext = json::markdown(&attachment["pretext"], dialect);
    if let Some(first) = drafts.first_mut() {
        first.pretext = pretext;
    } else {
        let fallback =
            Some(json::markdown(&attachment["fallback"], dialect)).filter(|it| *it != pretext);
        drafts.push(Draft {
            pretext,
            text: fallback.unwrap_or_default(),
            color,
            ..Draft::default()
        });
    }
    drafts
}

fn field(field: &Value, dialect: Dialect) -> Option<Field> {
    let value = json::markdown(if field.is_object() { &field["value"] } else { field }, dialect);
    let title = json::title(&field["title"], dialect);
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
