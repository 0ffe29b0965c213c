//! The messages that a subscriber has missed, merged from all conversations of its account.

use alloc::{collections::BTreeMap, vec::Vec};

use crate::{
    id::{AccountId, ConversationId},
    messages::history::MessageMeta,
    state::State,
};

/// A position in an account's messages. It covers those that existed at its creation, except for imported ones.
#[derive(Debug)]
pub struct Backlog {
    account: AccountId,
    /// The next message of every conversation that has one, by id.
    next: BTreeMap<u64, (ConversationId, u64)>,
}

impl State {
    /// The messages of `account` after the entry `cursor`. Takes one lookup per conversation.
    #[must_use]
    pub fn backlog(&self, account: AccountId, cursor: u64) -> Backlog {
        let ids = self.accounts.get(account).into_iter().flat_map(|it| it.conversations.keys());
        let next = ids.filter_map(|&id| {
            let post = self.conversation_known(id).first_sent_after(cursor)?;
            Some((post.index, (id, post.seq)))
        });
        Backlog { account, next: next.collect() }
    }
}

impl Backlog {
    /// Takes up to `limit` messages, oldest first. A conversation that the account has left meanwhile has no more.
    pub fn page(&mut self, state: &State, limit: usize) -> Vec<MessageMeta> {
        let mut items = Vec::new();
        while items.len() < limit
            && let Some((_, (id, seq))) = self.next.pop_first()
        {
            if state.is_member(self.account, id) {
                items.extend(state.message_at(self.account, id, seq));
                let following = state.conversation_known(id).posts.get(seq + 1);
                self.next.extend(following.map(|post| (post.index, (id, post.seq))));
            }
        }
        items
    }
}
