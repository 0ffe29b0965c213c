//! The notice of `node restore` and `node recover` about tokens and webhooks.

use chat::bots::incoming::HookView;
use engine::backup::contents::Contents;

/// Describes the state of tokens and webhooks in a cluster that starts from this backup.
pub(crate) fn notice(contents: &Contents) -> String {
    format_notice(&contents.hooks, contents.outgoing_webhooks)
}

fn format_notice(hooks: &[HookView], outgoing_webhooks: usize) -> String {
    let mut text =
        "API tokens are not restored. Create new ones with `chatctl token create`.\n\n".to_owned();
    if outgoing_webhooks > 0 {
        text.push_str(&format!(
            "All outgoing webhooks ({outgoing_webhooks}) are paused, so that a rehearsal calls no production \
             system. Resume one with `chatctl bot webhook NAME --resume`.\n\n"
        ));
    }
    if !hooks.is_empty() {
        text.push_str(
            "These incoming webhooks are valid again, even if they have since been revoked. Revoke one with \
             `chatctl hook revoke ID`:\n",
        );
        text.extend(hooks.iter().map(hook_line));
        text.push('\n');
    }
    text
}

/// Names are ASCII. A label is escaped, because it may contain invisible or bidirectional characters.
fn hook_line(hook: &HookView) -> String {
    let HookView { id, label, bot, channel, is_active, .. } = hook;
    let channel = channel.as_ref().map(|name| format!(" to #{name}")).unwrap_or_default();
    let inactive = if *is_active { "" } else { " (inactive)" };
    format!("  {}  {label:?} posts as @{bot}{channel}{inactive}\n", id.0)
}

#[cfg(test)]
mod tests {
    use chat::SessionId;

    use super::*;

    #[test]
    fn hooks_are_listed_with_escaped_labels() {
        assert!(!format_notice(&[], 0).contains("webhooks"));
        let hook = HookView {
            id: SessionId(42),
            label: "Größe\u{1b}[2J\u{202e}".to_owned(),
            bot: "disk".to_owned(),
            channel: Some("ops".to_owned()),
            is_active: false,
            created_us: 0,
            used_us: None,
        };
        let text = format_notice(&[hook], 2);
        let line = r#"  42  "Größe\u{1b}[2J\u{202e}" posts as @disk to #ops (inactive)"#;
        assert!(text.lines().any(|it| it == line), "{text}");
        assert!(text.contains("outgoing webhooks (2) are paused"), "{text}");
    }
}
