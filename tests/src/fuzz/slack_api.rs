//! Fuzz target for the input of Slack's API: arguments, tokens, times, messages with buttons, and a socket's frames.

use std::assert_matches;

use slack_api::{Acknowledgement, Arguments, api_token};
use slack_format::id::{parse_ts, ts};

use super::Target;

pub(super) const TARGET: Target = Target {
    name: "slack_api",
    run,
    seeds: || {
        [
            "channel=C0000000007&text=%3C%40U0000000002%3E&blocks=%5B%7B%7D%5D&reply_broadcast=1",
            r#"{"envelope_id":"EvB0000000012","payload":{"text":"a"}}"#,
            r#"{"text":"a","markdown_text":"*b*","mrkdwn":false,"username":"c"}"#,
            r#"{"blocks":[{"type":"actions","block_id":"a","elements":[{"type":"button","text":{"type":"plain_text",
               "text":"b :tada:\n"},"value":1,"style":"danger","confirm":{"title":"c","text":{"text":"d\u202e"}}}]}]}"#,
            r#"{"blocks":[{"text":"a","accessory":{"type":"button","text":"b"}},{"type":"markdown","text":"<!here> `c`"}]}"#,
"1700000000.000042",
            "xoxb-6866745f41",
        ]
        .map(Vec::from)
        .into()
    },
    // Three bytes of JSON can become a card.
    allocation_max: |len| 256 * len + (1 << 20),
    rounds: 1_000,
};

fn run(bytes: &[u8]) -> bool {
    let text = String::from_utf8_lossy(bytes);
    drop(Acknowledgement::parse(bytes));
    assert!(api_token(&text).len() <= text.len());
    assert!(parse_ts(&text).is_none_or(|time_us| parse_ts(&ts(time_us)) == Some(time_us)));
    if let Ok(payload) = serde_json::from_slice::<serde_json::Map<_, _>>(bytes)
        && let Ok(slack_format::api::BotMessage { text, layout, blocks, .. }) =
            slack_format::api::message(payload.into(), &())
    {
        assert_eq!(chat::limits::text(&text), Ok(()));
        assert_matches!(blocks.check(&layout, &text), Ok(()) | Err(chat::Rejection::TextTooLong));
    }
    Arguments::parse(&text, bytes).is_ok()
}
