//! Fuzz target for the converter of Slack payloads: incoming webhooks and replies to slash commands.

use chat::bots::cards::are_valid;
use slack_format::Message;

use super::Target;

pub(super) const TARGET: Target = Target {
    name: "slack_payload",
    run,
    seeds: || {
        [
            include_str!("../../../bin/slack-format/testdata/alertmanager.json"),
            include_str!("../../../bin/slack-format/testdata/gitea.json"),
            include_str!("../../../bin/slack-format/testdata/gitlab.form"),
            include_str!("../../../bin/slack-format/testdata/grafana.json"),
            include_str!("../../../bin/slack-format/testdata/uptime-kuma.json"),
            r#"{"text":"*a* ~b~ `c` ```d``` <https://e.org/(f)|g> <!here> <@h> &amp; \ud83d 重点"}"#,
            r#"{"blocks":[{"type":"rich_text","elements":[{"type":"rich_text_list","indent":1,"elements":[
               {"type":"text","text":"a","style":{"bold":true}},{"type":"link","url":"http://b"}]}]}]}"#,
        ]
        .map(Vec::from)
        .into()
    },
    // Three bytes of JSON can become a card.
    allocation_max: |len| 256 * len + (1 << 20),
    rounds: 1_000,
};

fn run(bytes: &[u8]) -> bool {
    let posted = slack_format::webhook(bytes).ok();
    posted.iter().chain(&slack_format::command_reply(bytes, &()).message).for_each(check);
    // Inputs are too short to reach the limits, so a few also fill a payload that exceeds them all.
    if bytes.len() % 64 == 1 {
        slack_format::webhook(oversized(bytes).as_bytes()).iter().for_each(check);
    }
    posted.is_some()
}

/// Returns a payload with too many cards and fields, whose every part is the start of the input.
fn oversized(bytes: &[u8]) -> String {
    let text = String::from_utf8_lossy(bytes).replace(['"', '\\'], "");
    let part = text.split_at(text.floor_char_boundary(120)).0;
    let fields = vec![format!(r#"{{"title":"{part}","value":"{part}"}}"#); 6].join(",");
    let card =
        format!(r#"{{"title":"{part}","title_link":"http://a/{part}","fields":[{fields}]}}"#);
    format!(r#"{{"attachments":[{}]}}"#, vec![card; 21].join(","))
}

/// Checks that the fold accepts the message, and that its cards link only to the web.
fn check(Message { text, cards, sender }: &Message) {
    assert_eq!(chat::limits::display_name(sender), Ok(()));
    assert_eq!(chat::limits::text(text), Ok(()));
    assert!(are_valid(cards, text));
    for link in cards.iter().filter_map(|card| card.link.of(text)) {
        assert!(link.is_empty() || link.starts_with("http://") || link.starts_with("https://"));
        assert!(!link.contains(char::is_whitespace));
    }
}
