//! Reactions.

use chat::{
    Action, MessageAction, MessageId, MessageView, Rejection, RequestId, limits, normalize,
};

use crate::service::{Caller, RequestContext, ServiceError};

impl RequestContext {
    /// Adds or removes a reaction and returns the message. Idempotent.
    ///
    /// # Errors
    /// There is no such message, it has too many reactions, or the emoji is invalid.
    pub async fn react(
        &self,
        caller: Caller,
        request: RequestId,
        message: MessageId,
        emoji: &str,
        added: bool,
    ) -> Result<MessageView, ServiceError> {
        let emoji = normalize::word(emoji).to_owned();
        limits::reaction(&emoji)?;
        // Removals and retries skip the check, because this node's emoji table may differ from the one that
        // accepted the reaction.
        let is_valid = is_emoji(&emoji)
            || limits::custom_emoji_name(&emoji).is_some()
            || !added
            || self.read_untracked(|state| state.remembers(caller.account, request));
        if !is_valid {
            return Err(Rejection::EmojiInvalid.into());
        }
        let action = MessageAction::React { message, emoji, added };
        self.change(caller, request, Action::Message(action)).await
    }
}

/// Returns the form in which clients get a reaction. The state has it without variation selectors, which many fonts
/// would draw in black and white.
#[must_use]
pub fn display_emoji(stored: &str) -> &str {
    emojis::get(stored).map_or(stored, emojis::Emoji::as_str)
}

/// Whether `text` is exactly one emoji, or one symbol such as ★ or ✓. The symbol ranges also cover emoji that are
/// newer than the table.
fn is_emoji(text: &str) -> bool {
    let mut chars = text.strip_suffix('\u{fe0f}').unwrap_or(text).chars();
    let is_flag_half = |c| matches!(c, '\u{1f1e6}'..='\u{1f1ff}');
    let is_symbol = |c| normalize::is_pictographic(c) && !is_flag_half(c);
    emojis::get(text).is_some() || (chars.next().is_some_and(is_symbol) && chars.next().is_none())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn exactly_one_emoji_or_symbol_is_accepted() {
        let scotland = "\u{1f3f4}\u{e0067}\u{e0062}\u{e0073}\u{e0063}\u{e0074}\u{e007f}";
        for one in
            ["👍", "👍🏽", "❤", "❤\u{fe0f}", "1\u{fe0f}\u{20e3}", "🇩🇪", "👩🏽\u{200d}💻", scotland, "★"]
        {
            assert!(is_emoji(one), "{one}");
        }
        for other in
            ["", "a", "1", ":-)", "👍👍", "👍 ", "🇩", "\u{fe0f}", "👍\u{200d}", "🇩🇪🇫", "漢"]
        {
            assert!(!is_emoji(other), "{other}");
        }
    }
}
