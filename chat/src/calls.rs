//! The URL pattern of the team's meeting service. A client fills in a random room name, and posts the link.
//!
//! A call is an ordinary message with such a link. The web client's `ringing.js` has the same rules for ringing.

use alloc::string::String;

use crate::{
    apply::{Entry, ExecResult},
    audit::AuditAction,
    checkpoint::section::{Section, all, item},
    id::AccountId,
    messages::history::MessageMeta,
    outcome::{CommandResponse, Event},
    permissions::Permission,
    push::due::NotifyLevel,
    rejection::Rejection,
    state::State,
};

/// The length of the pattern.
pub const CALL_URL_BYTES_MAX: usize = 512;
/// The length of a room's name, in hexadecimal digits.
const ROOM_DIGITS: usize = 32;

/// Whether the pattern is empty, or a web address with `{room}` after its host that a message shows as one link.
#[must_use]
pub fn is_call_url(pattern: &str) -> bool {
    let rest = pattern.strip_prefix("https://").or_else(|| pattern.strip_prefix("http://"));
    let Some((host, path)) = rest.and_then(|it| it.split_once('/')) else {
        return pattern.is_empty();
    };
    let has_only = |text: &str, signs: &str| {
        text.chars().all(|it| it.is_ascii_alphanumeric() || signs.contains(it))
    };
    pattern.len() <= CALL_URL_BYTES_MAX
        && !host.is_empty()
        && has_only(host, "-.:[]")
        && path.contains("{room}")
        && path.split("{room}").all(|part| has_only(part, "-._~:/?#@!$&+,;=%"))
}

/// Whether a URL leads to a room that the call button has made from this pattern.
#[must_use]
pub fn is_call_link(pattern: &str, url: &str) -> bool {
    let room = pattern.find("{room}").and_then(|start| url.get(start..start + ROOM_DIGITS));
    room.is_some_and(|room| {
        room.bytes().all(|it| matches!(it, b'0'..=b'9' | b'a'..=b'f'))
            && url == pattern.replace("{room}", room)
    })
}

impl State {
    /// Whether a new message with a call link rings for a member whom it notifies.
    #[must_use]
    pub fn may_ring(&self, account: AccountId, message: &MessageMeta) -> bool {
        let MessageMeta { conversation: id, seq, author, .. } = *message;
        // A caller whose DM is muted could otherwise ring through one new group after another.
        let is_muted = |direct| self.notify_level(account, direct) == NotifyLevel::None;
        self.is_direct_or_group(id)
            && !self.is_bot(author)
            && !self.conversation_known(id).annotations.threads.thread_only.contains(seq)
            && !self.direct(account, author).is_some_and(is_muted)
    }

    pub(crate) fn set_call_url(
        &mut self,
        entry: Entry,
        by: AccountId,
        pattern: &str,
    ) -> ExecResult {
        self.check_permission(by, Permission::RenameTeam)?;
        is_call_url(pattern).ok_or(Rejection::Malformed)?;
        if self.call_url == pattern {
            return Ok((CommandResponse::SettingChanged, None));
        }
        self.call_url = pattern.into();
        let is_removal = pattern.is_empty() && self.has_safe_defaults();
        let action = if is_removal { AuditAction::CallUrlRemoved } else { AuditAction::CallUrlSet };
        self.audit(entry, by, action);
        Ok((CommandResponse::SettingChanged, Some(Event::TeamChanged { index: entry.index })))
    }

    /// The pattern, which is empty if the team has no call button.
    #[must_use]
    pub fn call_url(&self) -> &str {
        &self.call_url
    }
}

pub(crate) const CALL_URL: Section = Section {
    tag: 91,
    name: "call_url",
    items: |state| all(Some(state.call_url()).filter(|it| !it.is_empty()).into_iter()),
    load: |state, bytes| {
        state.call_url = item::<String>(bytes)?;
        Some(())
    },
    check: |state, policy| policy.require((), "invalid_pattern", is_call_url(&state.call_url)),
};
