//! The actions on a message: their encoding, classes and dispatch.

use alloc::{boxed::Box, string::String, vec::Vec};

use serde::{Deserialize, Serialize};

use crate::{
    apply::{Entry, ExecResult},
    bots::{blocks::Blocks, layout::Layout},
    command::{
        Action, Target,
        class::{Class, GUEST, QUICK, TOKEN},
    },
    id::{AccountId, FileId, MessageId},
    limits::{LEVEL_5, LEVEL_9, LEVEL_14, LEVEL_15, LEVEL_16, LEVEL_17, LEVEL_18},
    messages::Posting,
    reactions::ReactionChange,
    state::State,
};

/// An action on a message. New variants are appended.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub enum MessageAction {
    /// Add or remove a reaction. Idempotent.
    React {
        /// The message.
        message: MessageId,
        /// A Unicode emoji, or `:name:` for a custom emoji.
        emoji: String,
        /// True to add the reaction, false to remove it.
        added: bool,
    },
    /// Send a message.
    Post(Posting),
    /// Mark a message and all later ones as unread.
    Unread {
        /// The message.
        message: MessageId,
    },
    /// Pin or unpin a message. Idempotent.
    Pin {
        /// The message.
        message: MessageId,
        /// True to pin, false to unpin.
        pinned: bool,
    },
    /// Add a message to the caller's saved messages, or remove it. Idempotent.
    Save {
        /// The message.
        message: MessageId,
        /// True to save, false to remove.
        saved: bool,
    },
    /// Send a reply that appears only in its thread.
    PostInThread {
        /// The reply. It must have `reply_to`, and `everyone` is ignored.
        posting: Posting,
        /// The attachments, if any.
        files: Vec<FileId>,
    },
    /// Follow or unfollow a thread. Idempotent.
    Follow {
        /// Any message of the thread.
        message: MessageId,
        /// True to follow, false to unfollow.
        following: bool,
    },
    /// Mark a followed thread as read.
    MarkThread {
        /// Any message of the thread.
        message: MessageId,
        /// The last `seq` that was read. The marker never moves back or past the last reply.
        upto: u64,
    },
    /// Mark all conversations and followed threads as read.
    MarkAll,
    /// Advance a read marker, unless the member has marked a message as unread since. Repeating it is therefore
    /// harmless, and its request id is not remembered.
    MarkAsOf {
        /// The conversation.
        to: Target,
        /// The last `seq` that was read.
        upto: u64,
        /// The newest log index that the client knew.
        as_of: u64,
    },
    /// Send a bot's message with a layout.
    PostWithLayout {
        /// The message.
        posting: Posting,
        /// Whether it is a reply that appears only in its thread.
        thread_only: bool,
        /// The layout.
        layout: Box<Layout>,
    },
    /// Replace the text and the layout of a bot's own message.
    EditWithLayout {
        /// The message.
        message: MessageId,
        /// The new body.
        text: String,
        /// The new layout.
        layout: Box<Layout>,
    },
    /// Like [`PostWithLayout`](Self::PostWithLayout), with blocks.
    PostWithBlocks {
        /// The message.
        posting: Posting,
        /// Whether it is a reply that appears only in its thread.
        thread_only: bool,
        /// The layout.
        layout: Box<Layout>,
        /// The blocks.
        blocks: Box<Blocks>,
    },
    /// Like [`EditWithLayout`](Self::EditWithLayout), with blocks.
    EditWithBlocks {
        /// The message.
        message: MessageId,
        /// The new body.
        text: String,
        /// The new layout.
        layout: Box<Layout>,
        /// The new blocks.
        blocks: Box<Blocks>,
    },
    /// Close a direct conversation or a group DM until its next message, or reopen it. Idempotent.
    SetClosed {
        /// The conversation.
        to: Target,
        /// True to close, false to reopen.
        closed: bool,
    },
    /// Send a message that an AI assistant wrote. It never gets a link preview, and its mentions of user groups and
    /// of everyone are ignored. A reply appears only in its thread.
    PostAsAssistant(Posting),
    /// Mark a reply and all later ones as unread in their thread, and follow it.
    UnreadInThread {
        /// The reply, or the root for all replies.
        message: MessageId,
    },
}

impl MessageAction {
    pub(crate) const fn class(&self) -> Class {
        match self {
            Self::React { .. } => Class(LEVEL_5, TOKEN | GUEST | QUICK),
            Self::Post(_) => Class(LEVEL_5, TOKEN | GUEST | QUICK),
            Self::Unread { .. } => Class(LEVEL_5, TOKEN | GUEST),
            Self::Pin { .. } => Class(LEVEL_5, TOKEN | GUEST),
            Self::Save { .. } => Class(LEVEL_5, TOKEN | GUEST),
            Self::PostInThread { .. } => Class(LEVEL_9, TOKEN | GUEST | QUICK),
            Self::Follow { .. } => Class(LEVEL_9, TOKEN | GUEST),
            Self::MarkThread { .. } => Class(LEVEL_9, TOKEN | GUEST | QUICK),
            Self::MarkAll => Class(LEVEL_9, TOKEN | GUEST),
            Self::MarkAsOf { .. } => Class(LEVEL_14, TOKEN | GUEST | QUICK),
            Self::PostWithLayout { .. } => Class(LEVEL_15, TOKEN | QUICK),
            Self::EditWithLayout { .. } => Class(LEVEL_15, TOKEN),
            Self::PostWithBlocks { .. } => Class(LEVEL_16, TOKEN | QUICK),
            Self::EditWithBlocks { .. } => Class(LEVEL_16, TOKEN),
            Self::SetClosed { .. } => Class(LEVEL_17, TOKEN | GUEST),
            Self::PostAsAssistant(_) => Class(LEVEL_17, TOKEN),
            Self::UnreadInThread { .. } => Class(LEVEL_18, TOKEN | GUEST),
        }
    }

    /// The blocks, if the action sends or edits a message with them.
    pub(crate) fn blocks(&self) -> Option<&Blocks> {
        let (Self::PostWithBlocks { blocks, .. } | Self::EditWithBlocks { blocks, .. }) = self
        else {
            return None;
        };
        Some(blocks)
    }

    /// The action that sends or edits the same message below [`LEVEL_16`], if this one has blocks. A retry may
    /// cross that level, so the two have the same hash.
    #[must_use]
    #[expect(clippy::wildcard_enum_match_arm, reason = "only two actions have blocks")]
    pub(crate) fn without_blocks(&self) -> Option<Action> {
        self.blocks()?;
        let older = match self.clone() {
            Self::PostWithBlocks { posting, thread_only, layout, .. }
                if *layout != Layout::default() =>
            {
                Self::PostWithLayout { posting, thread_only, layout }
            }
            Self::PostWithBlocks { posting, thread_only: true, .. } => {
                Self::PostInThread { posting, files: Vec::new() }
            }
            Self::PostWithBlocks { posting, .. } => Self::Post(posting),
            Self::EditWithBlocks { message, text, layout, .. } if *layout != Layout::default() => {
                Self::EditWithLayout { message, text, layout }
            }
            Self::EditWithBlocks { message, text, .. } => {
                return Some(Action::Edit { message, text });
            }
            other => other,
        };
        Some(Action::Message(older))
    }
}

impl State {
    pub(crate) fn apply_message_action(
        &mut self,
        entry: Entry,
        account: AccountId,
        action: &MessageAction,
    ) -> ExecResult {
        match action {
            MessageAction::React { message, emoji, added } => self.react(
                entry,
                account,
                ReactionChange { message: *message, emoji, added: *added },
            ),
            MessageAction::Pin { message, pinned } => self.pin(entry, account, *message, *pinned),
            MessageAction::Save { message, saved } => self.save(entry, account, *message, *saved),
            MessageAction::Unread { message } => self.mark_unread(entry, account, *message),
            MessageAction::Post(posting) => {
                self.send_posting(entry, account, posting, posting.recipients())
            }
            MessageAction::PostAsAssistant(posting) => {
                self.post_as_assistant(entry, account, posting)
            }
            MessageAction::PostInThread { posting, files } => {
                self.send_thread_only(entry, account, posting, files)
            }
            MessageAction::PostWithLayout { posting, thread_only, layout }
            | MessageAction::PostWithBlocks { posting, thread_only, layout, .. } => {
                self.check_layout(account, layout, action.blocks(), &posting.text)?;
                if *thread_only {
                    self.send_thread_only(entry, account, posting, &[])
                } else {
                    self.send_posting(entry, account, posting, posting.recipients())
                }
            }
            MessageAction::EditWithLayout { message, text, layout }
            | MessageAction::EditWithBlocks { message, text, layout, .. } => {
                self.check_layout(account, layout, action.blocks(), text)?;
                self.edit(entry, account, *message, text)
            }
            MessageAction::Follow { message, following } => {
                self.follow(entry, account, *message, *following)
            }
            MessageAction::MarkThread { message, upto } => {
                self.mark_thread(entry, account, *message, *upto)
            }
            MessageAction::UnreadInThread { message } => {
                self.mark_thread_unread(entry, account, *message)
            }
            MessageAction::SetClosed { to, closed } => self.set_closed(entry, account, to, *closed),
            MessageAction::MarkAll => Ok(self.mark_all(entry, account)),
            MessageAction::MarkAsOf { to, upto, as_of } => {
                self.mark_as_of(entry, account, to, *upto, *as_of)
            }
        }
    }
}
