//! Adding and removing reactions.

use crate::{
    apply::{Entry, ExecResult},
    id::{AccountId, MessageId},
    limits::{self, FILES_LEVEL},
    outcome::{CommandResponse, Event},
    rejection::Rejection,
    state::State,
};

/// A request to add or remove a reaction.
#[derive(Clone, Copy, Debug)]
pub(super) struct ReactionChange<'a> {
    pub(super) message: MessageId,
    pub(super) emoji: &'a str,
    pub(super) given: bool,
}

impl State {
    pub(super) fn react(
        &mut self,
        entry: Entry,
        account: AccountId,
        ReactionChange { message, emoji, given }: ReactionChange<'_>,
    ) -> ExecResult {
        self.check_reaction(emoji, given)?;
        let (id, post) = self.find_writable(account, message)?;
        let who = self.account_known(account).ordinal;
        if given {
            self.check_reaction_quota(who, id, post.seq, emoji)?;
        }
        let reactions = &mut self.conversation_known_mut(id).annotations.reactions;
        let is_changed = if given {
            reactions.add_reaction(post.seq, emoji, who)?
        } else {
            reactions.remove_reaction(post.seq, emoji, who)
        };
        let seq = post.seq;
        let event = Event::Reaction { index: entry.index, conversation: id, seq, account };
        let answer = CommandResponse::Changed { conversation: id, seq, id: message };
        Ok((answer, is_changed.then_some(event)))
    }

    /// Validates a reaction: a Unicode emoji or an existing custom emoji. A reaction can still be removed after its
    /// custom emoji was deleted.
    fn check_reaction(&self, emoji: &str, given: bool) -> Result<(), Rejection> {
        match limits::custom_emoji_name(emoji) {
            Some(name) if self.images.emoji(name).is_some() => Ok(()),
            Some(_) if self.level >= FILES_LEVEL => {
                if given {
                    Err(Rejection::NoSuchEmoji)
                } else {
                    Ok(())
                }
            }
            Some(_) | None => limits::emoji(emoji),
        }
    }
}
