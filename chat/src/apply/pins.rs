//! Pinning and unpinning messages.

use crate::{
    apply::{Entry, ExecResult},
    id::{AccountId, MessageId},
    limits::PINS_MAX,
    outcome::{CommandResponse, Event},
    rejection::Rejection,
    state::State,
};

impl State {
    pub(super) fn pin(
        &mut self,
        entry: Entry,
        account: AccountId,
        message: MessageId,
        pinned: bool,
    ) -> ExecResult {
        let (id, post) = self.find_writable(account, message)?;
        let pins = &mut self.conversation_known_mut(id).annotations.pins;
        let is_changed = pins.contains_key(&post.seq) != pinned;
        if is_changed && pinned && pins.len() >= PINS_MAX {
            return Err(Rejection::TooManyPins);
        }
        if pinned {
            pins.insert(post.seq, ());
        } else {
            pins.remove(&post.seq);
        }
        let event = Event::Pins { index: entry.index, conversation: id };
        let answer = CommandResponse::Changed { conversation: id, seq: post.seq, id: message };
        Ok((answer, is_changed.then_some(event)))
    }
}
