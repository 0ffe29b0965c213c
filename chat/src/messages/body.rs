//! Message bodies: the state names the log entry that holds a message's text, and checks that entry before it is
//! shown. The check is independent of replication, so a node that holds entries of another history leaks nothing.

use crate::{
    command::{Command, Target},
    conversations::Kind,
    id::AccountId,
    messages::history::MessageMeta,
    state::State,
};

impl State {
    /// The text in `command`, if that can be the body of the message `at`: it has the same author, and it edits
    /// this message or was sent to this conversation. Anything else is corruption.
    #[must_use]
    pub fn body_text<'a>(&self, at: &MessageMeta, command: &'a Command) -> Option<&'a str> {
        if let Some(imported) = command.body().imported_message() {
            let belongs = (imported.conversation, imported.seq, imported.author)
                == (at.conversation, at.seq, at.author);
            return command.text().filter(|_| belongs);
        }
        if let Some(due) = command.body().due() {
            return command.text().filter(|_| self.is_body_of(due, at));
        }
        let (account, action) = command.body().action()?;
        let belongs = if let Some((message, _)) = action.edit() {
            message == at.id
        } else if let Some(post) = action.bot_post() {
            post.conversation == at.conversation
        } else {
            self.may_have_meant(at, action.target()?)
        };
        command.text().filter(|_| belongs && account == at.author)
    }

    /// Every readable message whose body is at an index after `after` and up to `upto`, in no particular order.
    pub fn bodies(&self, after: u64, upto: u64) -> impl Iterator<Item = MessageMeta> {
        let readable =
            self.conversations.iter().filter(|(_, conversation)| conversation.is_readable());
        readable.flat_map(move |(&id, conversation)| {
            let posts = conversation.posts.with_bodies_in(after.saturating_add(1)..=upto);
            // No account has this id, so no message is hidden from it.
            posts.filter_map(move |post| self.for_reader(AccountId(0), id, post))
        })
    }

    /// Whether `target` may have named the conversation of `at` when the message was sent.
    fn may_have_meant(&self, at: &MessageMeta, target: &Target) -> bool {
        let Some(conversation) = self.conversations.get(&at.conversation) else { return false };
        match (&conversation.kind, target) {
            // `node recover` writes such an entry in place of a body that the disk had lost.
            (_, Target::Neither) => true,
            (Kind::Direct(one, other), Target::User(name)) => {
                let recipient = if *one == at.author { other } else { one };
                self.accounts.id_of(name) == Some(*recipient)
            }
            (Kind::Channel(channel), Target::Channel(name)) => {
                // Older logs have no record of the renames of private channels.
                channel.name == *name
                    || channel.private
                    || self.may_be_renamed(at.conversation, at.id.0)
            }
            (Kind::Direct(..), Target::Channel(_)) | (Kind::Channel(_), Target::User(_)) => false,
        }
    }
}
