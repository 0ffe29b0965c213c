//! The queries of an export: the conversations and messages in its scope.
//!
//! Invariants:
//! - Only [`ExportScope::Everything`] includes a message that the exporter cannot read, apart from a message in a
//!   public channel that the exporter has hidden.
//! - As in the chat, the messages of a deleted account are not linked to it.

use alloc::{borrow::ToOwned, string::String, vec::Vec};

use crate::{
    accounts::AccountView,
    conversations::{Conversation, Kind},
    files::{ChunkList, FileView},
    id::{AccountId, ConversationId, FileId, MessageId},
    import::ConversationKind,
    mentions::EVERYONE,
    messages::{history::MessageMeta, packed::Post},
    state::State,
};

/// The comment of a zip that lacks some files or messages. Every release of `chatctl` looks for this exact text.
pub const INCOMPLETE_COMMENT: &str =
    "the files in unreadable.json are damaged on the server, and are left out";

/// The author of all messages of deleted accounts. No account has this id.
pub const DELETED_AUTHOR: AccountId = AccountId(0);

/// The contents of an export.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum ExportScope {
    /// The exporter's private conversations, and the exporter's own messages in public channels.
    Personal,
    /// The public channels, and the exporter's private conversations.
    Team,
    /// All conversations.
    Everything,
}

/// The selection that an export makes. The queries do not check the permission to export.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct ExportFilter {
    /// The exporter.
    pub by: AccountId,
    /// The scope.
    pub scope: ExportScope,
    /// The index at which the export began. Later messages are left out.
    pub upto: u64,
}

/// An exported conversation.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct ExportedConversation {
    /// Its id.
    pub id: ConversationId,
    /// Its kind.
    pub kind: ConversationKind,
    /// The channel's name; empty for a direct conversation.
    pub name: String,
    /// The channel's title; may be empty.
    pub title: String,
    /// The topic; may be empty.
    pub topic: String,
    /// The time of its creation, or of the first message of a direct conversation.
    pub created_us: u64,
    /// Whether it is archived.
    pub archived: bool,
    /// The members. A personal export lists no other members of a public channel.
    pub members: Vec<AccountId>,
    /// The times of the exported messages that are pinned.
    pub pins: Vec<u64>,
}

/// An exported message without its body.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct ExportedMessage {
    /// The stored message. It has no body if it is the deleted or hidden root of a thread.
    pub meta: MessageMeta,
    /// The author to show, who may be [`DELETED_AUTHOR`].
    pub author: AccountId,
    /// Whether the author is a bot.
    pub by_bot: bool,
    /// For a reply, the time of its thread's root.
    pub root_us: Option<u64>,
    /// Whether a reply appears only in its thread.
    pub thread_only: bool,
    /// For a root, the author and time of each exported reply.
    pub replies: Vec<(AccountId, u64)>,
    /// Each emoji, with the accounts that reacted with it.
    pub reactions: Vec<(String, Vec<AccountId>)>,
    /// The mentioned accounts, once for each username that they have had.
    pub mentions: Vec<(AccountId, String)>,
    /// Whether everybody is mentioned.
    pub everyone: bool,
    /// Whether it is pinned.
    pub pinned: bool,
    /// The attachments that have not expired.
    pub files: Vec<FileView>,
}

/// A conversation in the scope of an export.
#[derive(Clone, Copy, Debug)]
struct Selection<'a> {
    state: &'a State,
    filter: ExportFilter,
    id: ConversationId,
    conversation: &'a Conversation,
    /// The ordinal of the only author whose messages are exported.
    only_by: Option<u32>,
    /// Whether the messages that the exporter has hidden are left out.
    omits_hidden: bool,
}

impl State {
    /// All accounts, in registration order.
    pub fn exported_accounts(&self) -> impl Iterator<Item = AccountView> {
        self.accounts.iter().filter_map(|(id, _)| self.account(id))
    }

    /// The conversations of an export, oldest first.
    pub fn exported_conversations(
        &self,
        filter: ExportFilter,
    ) -> impl Iterator<Item = ExportedConversation> {
        let selected = self.conversations.keys().filter_map(move |id| self.select(filter, *id));
        selected.map(Selection::describe)
    }

    /// The messages of an export in one conversation after `seq`, oldest first. There are none if the conversation
    /// has left the export's scope. A personal export scans other people's messages to find its own.
    pub fn exported_messages(
        &self,
        filter: ExportFilter,
        id: ConversationId,
        seq: u64,
    ) -> impl Iterator<Item = ExportedMessage> {
        self.select(filter, id).into_iter().flat_map(move |selection| {
            selection.conversation.posts.after(seq).filter_map(move |post| selection.message(post))
        })
    }

    /// The log entries with the content of an attachment, or `None` if the export no longer includes it.
    #[must_use]
    pub fn exported_file(&self, filter: ExportFilter, file: FileId) -> Option<&ChunkList> {
        let file = self.files.get(file)?;
        let (id, seq) = file.attached_to?;
        let selection = self.select(filter, id)?;
        selection.readable(seq).map(|_| &file.chunks)
    }

    fn select(&self, filter: ExportFilter, id: ConversationId) -> Option<Selection<'_>> {
        let conversation = self.conversations.get(&id).filter(|it| it.is_readable())?;
        let exporter = self.accounts.get(filter.by)?;
        let is_public = matches!(&conversation.kind, Kind::Channel(channel) if !channel.private);
        let is_member = conversation.members.contains_key(&filter.by);
        let (is_included, omits_hidden) = match filter.scope {
            ExportScope::Personal => (
                is_member
                    || (self.is_visible(conversation, filter.by)
                        && exporter.wrote.contains_key(&id)),
                true,
            ),
            ExportScope::Team => (self.is_visible(conversation, filter.by), !is_public),
            ExportScope::Everything => (true, false),
        };
        let only_by =
            (is_public && filter.scope == ExportScope::Personal).then_some(exporter.ordinal);
        is_included.then_some(Selection {
            state: self,
            filter,
            id,
            conversation,
            only_by,
            omits_hidden,
        })
    }
}

impl Selection<'_> {
    fn describe(self) -> ExportedConversation {
        let Self { id, conversation, filter, state, .. } = self;
        let shown = |account| if state.is_deleted(account) { DELETED_AUTHOR } else { account };
        let pins = conversation.annotations.pins.keys().filter_map(|seq| self.readable(*seq));
        let pins = pins.map(|post| post.time_us).collect();
        match &conversation.kind {
            Kind::Direct(one, other) => ExportedConversation {
                id,
                kind: ConversationKind::Direct,
                name: String::new(),
                title: String::new(),
                topic: String::new(),
                created_us: conversation.posts.get(1).map_or(0, |first| first.time_us),
                archived: false,
                members: Vec::from([*one, *other].map(shown)),
                pins,
            },
            Kind::Channel(channel) => ExportedConversation {
                id,
                kind: match (channel.is_group, channel.private) {
                    (true, _) => ConversationKind::Group,
                    (false, true) => ConversationKind::Private,
                    (false, false) => ConversationKind::Public,
                },
                name: channel.name.clone(),
                title: channel.title.clone(),
                topic: channel.topic.clone(),
                created_us: channel.created_us,
                archived: channel.archived,
                members: (conversation.members.keys().copied())
                    .filter(|member| self.only_by.is_none() || *member == filter.by)
                    .collect(),
                pins,
            },
        }
    }

    fn covers(self, post: &Post) -> bool {
        post.index <= self.filter.upto && self.only_by.is_none_or(|author| author == post.author)
    }

    /// The index of the message's body, unless it is deleted or left out as hidden.
    fn body(self, post: &Post) -> Option<u64> {
        let hidden = &self.state.account_known(self.filter.by).hidden;
        post.text.filter(|_| !(self.omits_hidden && hidden.contains_key(&(self.id, post.seq))))
    }

    /// The message at `seq`, if it is exported with its body.
    fn readable(self, seq: u64) -> Option<Post> {
        let post = self.conversation.posts.get(seq)?;
        (self.covers(&post) && self.body(&post).is_some()).then_some(post)
    }

    /// The account with this ordinal and its username, unless it is deleted.
    fn account(&self, ordinal: u32) -> Option<(AccountId, &str)> {
        let id = self.state.accounts.author(ordinal)?;
        let account = self.state.accounts.get(id).filter(|account| !account.deleted)?;
        Some((id, &account.name))
    }

    fn author(self, post: &Post) -> AccountId {
        self.account(post.author).map_or(DELETED_AUTHOR, |(id, _)| id)
    }

    fn message(self, post: Post) -> Option<ExportedMessage> {
        if !self.covers(&post) {
            return None;
        }
        let Conversation { annotations, posts, .. } = self.conversation;
        let replies =
            annotations.threads.replies(post.seq).filter_map(|(seq, _)| self.readable(seq));
        let replies: Vec<_> = replies.map(|reply| (self.author(&reply), reply.time_us)).collect();
        let body = self.body(&post);
        if body.is_none() && replies.is_empty() {
            return None;
        }
        let meta = MessageMeta {
            conversation: self.id,
            seq: post.seq,
            id: MessageId(post.index),
            time_us: post.time_us,
            author: self.state.accounts.author(post.author)?,
            reply_to: None,
            body,
        };
        let author = self.author(&post);
        let root = annotations.threads.root_of(post.seq).and_then(|root| posts.get(root));
        let mentions = || annotations.mentions.of(post.seq).filter(|_| body.is_some());
        let mentioned = mentions().filter_map(|ordinal| self.account(ordinal));
        Some(ExportedMessage {
            meta,
            author,
            by_bot: self.state.is_bot(author),
            root_us: root.map(|root| root.time_us),
            thread_only: annotations.threads.thread_only.contains(post.seq),
            replies,
            reactions: body.map(|_| self.reactions(post.seq)).unwrap_or_default(),
            mentions: mentioned
                .flat_map(|(id, name)| {
                    self.state.former_names(id).chain([name]).map(move |it| (id, it.to_owned()))
                })
                .collect(),
            everyone: mentions().any(|ordinal| ordinal == EVERYONE),
            pinned: body.is_some() && annotations.pins.contains_key(&post.seq),
            files: body.map(|_| self.state.files_of(&meta).0).unwrap_or_default(),
        })
    }

    fn reactions(self, seq: u64) -> Vec<(String, Vec<AccountId>)> {
        let mut reactions: Vec<(String, Vec<AccountId>)> = Vec::new();
        for (emoji, ordinal) in self.conversation.annotations.reactions.to(seq) {
            let Some((account, _)) = self.account(ordinal) else { continue };
            match reactions.last_mut().filter(|(last, _)| last == emoji) {
                Some((_, accounts)) => accounts.push(account),
                None => reactions.push((emoji.to_owned(), Vec::from([account]))),
            }
        }
        reactions
    }
}
