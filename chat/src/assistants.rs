//! Messages that an AI assistant posts in a member's name.
//!
//! Any text that an assistant reads can mislead it. Its messages therefore cannot make the leader visit a link, which
//! could carry private text to any site, and notify only the people that they name.
//!
//! The state therefore marks such a message. An empty preview would also stop the fetch, but previews are evicted, and
//! an edit would then visit the link.
//!
//! Invariants:
//! - A message stays marked until it is deleted, so no edit gets it a link preview.

use alloc::vec::Vec;

use crate::{
    apply::{Entry, ExecResult},
    checkpoint::section::{Section, all, batched, conversation_mut, conversations, item},
    id::{AccountId, ConversationId},
    link_previews::MessageKey,
    mentions::Recipients,
    messages::Posting,
    outcome::CommandResponse,
    state::State,
};

impl State {
    pub(crate) fn post_as_assistant(
        &mut self,
        entry: Entry,
        account: AccountId,
        posting: &Posting,
    ) -> ExecResult {
        let is_person = |id: &AccountId| self.user_groups.members(*id).is_none();
        let people: Vec<_> = posting.mentions.iter().copied().filter(is_person).collect();
        let is_reply = posting.reply_to.is_some();
        let recipients =
            Recipients { is_reply, mentions: &people, everyone: false, thread_only: is_reply };
        let sent = self.send_posting(entry, account, posting, recipients)?;
        if let CommandResponse::Sent { conversation, seq, .. } = sent.0 {
            self.conversation_known_mut(conversation).annotations.by_assistant.insert([seq]);
        }
        Ok(sent)
    }

    pub(crate) fn is_by_assistant(&self, (id, seq): MessageKey) -> bool {
        self.conversation_known(id).annotations.by_assistant.contains([seq])
    }
}

pub(crate) const ASSISTANT_POSTS: Section = Section {
    tag: 100,
    name: "assistant_posts",
    items: |state| {
        all(conversations(state).flat_map(|(id, conversation)| {
            let seqs = conversation.annotations.by_assistant.iter().map(|[seq]| seq);
            batched(seqs).map(move |part| (id, part))
        }))
    },
    load: |state, bytes| {
        let (id, seqs) = item::<(ConversationId, Vec<u64>)>(bytes)?;
        let marked = &mut conversation_mut(state, id)?.annotations.by_assistant;
        seqs.into_iter().all(|seq| marked.insert([seq])).then_some(())
    },
    check: |state, policy| {
        for (id, conversation) in conversations(state) {
            let seqs = conversation.annotations.by_assistant.iter().map(|[seq]| seq);
            policy.require(id, "missing_message", conversation.posts.have_texts(seqs));
        }
    },
};
