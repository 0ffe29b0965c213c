//! The notice of `node restore` and `node recover` about the access that older data brings back or ends.

use std::collections::BTreeMap;

use chat::{InviteView, bots::incoming::HookView, limits::SECOND_US};
use engine::{backup::contents::Contents, clock::host_us};

use crate::certs::format_time;

/// Describes the invites, scheduled messages, secrets, tokens and webhooks of a cluster that starts from this backup.
pub(crate) fn notice(contents: &Contents) -> String {
    let mut text = format!(
        "Repeat any offboarding since {}: suspended and deleted accounts, old passwords, roles and channel \
         memberships are back as they were then.\n\n",
        time(contents.head.time_us.min(host_us()))
    );
    let now_us = host_us();
    let valid = contents.invites.iter().filter(|invite| invite.expires_us > now_us);
    let invites: String = valid.map(invite_line).collect();
    if !invites.is_empty() {
        text.push_str(&format!(
            "These invites are valid again, even if they have since been revoked or used. Revoke one with \
             `chatctl admin invite --revoke ID`:\n{invites}\n"
        ));
    }
    text.push_str(&scheduled_notice(&contents.scheduled));
    if contents.seal_keys.len() > 1 {
        text.push_str("Some secrets need another seal key. Give them up with `chatctl cluster drop-secrets`.\n\n");
    }
    if !contents.seal_keys.is_empty() {
        text.push_str(
            "If the team uses e-mail, sending is paused, so that a rehearsal mails nobody, and links that were mailed \
             no longer work. Resume with `chatctl admin settings --email on`.\n\n\
             Refresh tokens are not restored. With `sso.recheck`, each person is checked again from their next \
             sign-in at the provider.\n\n",
        );
    }
    text + &format_notice(&contents.hooks, contents.outgoing_webhooks)
}

fn scheduled_notice(pending: &[(u64, String)]) -> String {
    let mut authors = BTreeMap::new();
    for (due_us, author) in pending {
        authors.entry(author).or_insert((0, *due_us)).0 += 1;
    }
    if authors.is_empty() {
        return String::new();
    }
    let line = |(author, (count, due_us))| {
        format!("  {count} by @{author}, the first due at {}\n", time(due_us))
    };
    format!(
        "These scheduled messages are pending again, even if they have since been changed or cancelled. Those that \
         are overdue at the first start are held for their authors:\n{}\n",
        authors.into_iter().map(line).collect::<String>()
    )
}

fn invite_line(InviteView { id, by, expires_us, uses, used, .. }: &InviteView) -> String {
    format!("  {id}  by @{by}, used {used} of {uses} times, valid until {}\n", time(*expires_us))
}

fn time(us: u64) -> String {
    format_time(i64::try_from(us / SECOND_US).unwrap_or(i64::MAX))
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
