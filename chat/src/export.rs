//! The queries of an export: the conversations and messages in its scope.
//!
//! Invariants:
//! - Only [`ExportScope::Everything`] includes a message that the exporter cannot read, apart from a message in a
//!   public channel that the exporter has hidden.
//! - As in the chat, the messages of a deleted account are not linked to it.
//! - No other query returns what a legal hold keeps.

mod query;

use alloc::{borrow::ToOwned, string::String, vec::Vec};

pub(crate) use self::query::{AUDITED_EXPORTS, AuditedExport};
pub use self::query::{ExportQuery, ExportView, FILTER_NAMES_MAX};
use crate::{
    accounts::AccountView,
    conversations::{Conversation, Kind},
    files::{ChunkList, FileView},
    id::{AccountId, ConversationId, FileId, MessageId},
    import::ConversationKind,
    legal_hold::{Removal, Version},
    mentions::EVERYONE,
    messages::{history::MessageMeta, packed::Post},
    rejection::Rejection,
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
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct ExportFilter {
    /// The exporter.
    pub by: AccountId,
    /// The scope.
    pub scope: ExportScope,
    /// The index at which the export began. Later messages are left out.
    pub upto: u64,
    /// The selection within the scope.
    pub query: ExportQuery,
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
    /// Whether it is a deleted channel in its undo period.
    pub is_deleted: bool,
    /// The members. A personal or filtered export lists no other members of a public channel.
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
    /// For a version that a legal hold keeps, its edit or deletion.
    pub removal: Option<Removal>,
}

/// A conversation in the scope of an export.
#[derive(Clone, Copy, Debug)]
struct Selection<'a> {
    state: &'a State,
    filter: &'a ExportFilter,
    id: ConversationId,
    conversation: &'a Conversation,
    /// Whether it is a public channel, or was one until its deletion.
    is_public: bool,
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

    /// The conversations of an export, oldest first. A filtered export has only those with a matching message.
    pub fn exported_conversations<'a>(
        &'a self,
        filter: &'a ExportFilter,
    ) -> impl Iterator<Item = ExportedConversation> {
        let selected = self.conversations.keys().filter_map(move |id| self.select(filter, *id));
        let has_match = |it: &Selection<'_>| {
            it.messages(0).next().is_some() || it.versions((0, 0)).next().is_some()
        };
        selected
            .filter(move |it| !filter.query.is_narrow() || has_match(it))
            .map(Selection::describe)
    }

    /// The messages of an export in one conversation after `seq`, oldest first. There are none if the conversation
    /// has left the export's scope. A personal export scans other people's messages to find its own.
    pub fn exported_messages<'a>(
        &'a self,
        filter: &'a ExportFilter,
        id: ConversationId,
        seq: u64,
    ) -> impl Iterator<Item = ExportedMessage> {
        self.select(filter, id).into_iter().flat_map(move |selection| selection.messages(seq))
    }

    /// Likewise the versions that a legal hold keeps, after this `seq` and index of a body.
    pub fn exported_versions<'a>(
        &'a self,
        filter: &'a ExportFilter,
        id: ConversationId,
        after: (u64, u64),
    ) -> impl Iterator<Item = ExportedMessage> {
        self.select(filter, id).into_iter().flat_map(move |selection| selection.versions(after))
    }

    /// The log entries with the content of an attachment, or `None` if the export no longer includes it.
    #[must_use]
    pub fn exported_file(&self, filter: &ExportFilter, file: FileId) -> Option<&ChunkList> {
        let file = self.files.get(file)?;
        let (id, seq) = file.attached_to?;
        let selection = self.select(filter, id)?;
        let is_kept = || selection.kept((seq, 0), seq).next().is_some();
        (selection.readable(seq).is_some() || is_kept()).then_some(&file.chunks)
    }

    /// Looks up an author for a filter.
    ///
    /// # Errors
    /// [`Rejection::NoSuchUser`], or [`Rejection::AccountDeleted`] because its messages are linked to nobody.
    pub fn export_author(&self, name: &str) -> Result<AccountId, Rejection> {
        let id = self.accounts.id_of(name).ok_or(Rejection::NoSuchUser)?;
        self.check_not_deleted(id).map(|()| id)
    }

    /// The channels with this name in the scope of `filter`, whose own list of channels must be empty. Deleted
    /// channels can share a name.
    #[must_use]
    pub fn export_channels(&self, filter: &ExportFilter, name: &str) -> Vec<ConversationId> {
        let is_named = |id: &ConversationId| self.channel_at(*id).is_some_and(|it| it.name == name);
        let named = self.channels.get(name.as_bytes()).copied();
        let all = named.into_iter().chain(self.deleted_channels().filter(is_named));
        all.filter(|id| self.select(filter, *id).is_some()).collect()
    }

    fn is_or_was_public(&self, id: ConversationId) -> bool {
        self.channel_at(id).is_some_and(|it| !it.private || (it.is_deleted && self.was_public(id)))
    }

    fn select<'a>(&'a self, filter: &'a ExportFilter, id: ConversationId) -> Option<Selection<'a>> {
        let ExportFilter { by, scope, ref query, .. } = *filter;
        (query.channels.is_empty() || query.channels.contains(&id)).then_some(())?;
        let conversation = self.conversations.get(&id)?;
        let is_restorable = conversation.is_deleted() && query.includes_deleted;
        (conversation.is_readable() || is_restorable).then_some(())?;
        let (exporter, is_public) = (self.accounts.get(by)?, self.is_or_was_public(id));
        let is_visible = self.is_visible(conversation, by);
        let (is_included, omits_hidden) = match scope {
            ExportScope::Personal => {
                let is_member = conversation.members.contains_key(&by);
                (is_member || (is_visible && exporter.wrote.contains_key(&id)), true)
            }
            ExportScope::Team => {
                let was_visible = || is_public || self.former_members(id).any(|it| it == by);
                (is_visible || (is_restorable && was_visible()), !is_public)
            }
            ExportScope::Everything => (true, false),
        };
        let only_by = (is_public && scope == ExportScope::Personal).then_some(exporter.ordinal);
        is_included.then_some(Selection {
            state: self,
            filter,
            id,
            conversation,
            is_public,
            only_by,
            omits_hidden,
        })
    }
}

impl<'a> Selection<'a> {
    /// The exported messages after `seq`. It skips the times and the blocks in which the query can match nothing.
    fn messages(self, seq: u64) -> impl Iterator<Item = ExportedMessage> {
        let (posts, query) = (&self.conversation.posts, &self.filter.query);
        let authors: Vec<_> =
            query.from.iter().filter_map(|id| self.ordinal_if_wrote(*id)).collect();
        let first = query.after_us.map_or(0, |time_us| posts.count_before(time_us)).max(seq);
        let last =
            query.before_us.map_or_else(|| posts.last_seq(), |time_us| posts.count_before(time_us));
        let parts = posts.parts(first, last).filter(move |(after, ..)| {
            query.from.is_empty()
                || authors.iter().any(|it| posts.skip_block_without(*it, *after).is_none())
        });
        parts
            .flat_map(|(after, upto, _)| posts.after(after).take_while(move |it| it.seq <= upto))
            .filter_map(move |post| self.message(post))
    }

    fn ordinal_if_wrote(self, id: AccountId) -> Option<u32> {
        let account = self.state.accounts.get(id)?;
        let member = self.conversation.members.get(&id).map(|it| &it.wrote);
        member.or_else(|| account.wrote.get(&self.id)).filter(|it| it.count > 0)?;
        Some(account.ordinal)
    }

    /// The kept versions after this `seq` and body, up to the message at `last`. Each is a message with that body.
    fn kept(self, (seq, body): (u64, u64), last: u64) -> impl Iterator<Item = (Post, &'a Version)> {
        let later = self.state.legal_hold.versions_after((self.id, seq, body));
        let later = later
            .take_while(move |((_, seq, _), _)| self.filter.query.includes_deleted && *seq <= last);
        later.filter_map(move |((_, seq, body), version)| {
            let post = Post { text: Some(body), ..self.conversation.posts.get(seq)? };
            (self.covers(&post) && self.body(&post).is_some()).then_some((post, version))
        })
    }

    fn versions(self, after: (u64, u64)) -> impl Iterator<Item = ExportedMessage> {
        self.kept(after, u64::MAX).filter_map(move |(post, Version { removal, files })| {
            let files = files.iter().filter_map(|id| Some(self.state.files.get(*id)?.view(*id)));
            Some(ExportedMessage {
                files: files.collect(),
                removal: Some(*removal),
                ..self.bare(post, post.text)?
            })
        })
    }

    fn describe(self) -> ExportedConversation {
        let Self { id, conversation, filter, state, .. } = self;
        let shown = |account| if state.is_deleted(account) { DELETED_AUTHOR } else { account };
        let pins = conversation.annotations.pins.keys().filter_map(|seq| self.readable(*seq));
        let pins = pins.map(|post| post.time_us).collect();
        let lists_members = self.only_by.is_none() && !(self.is_public && filter.query.is_narrow());
        match &conversation.kind {
            Kind::Direct(one, other) => ExportedConversation {
                id,
                kind: ConversationKind::Direct,
                name: String::new(),
                title: String::new(),
                topic: String::new(),
                created_us: conversation.posts.get(1).map_or(0, |first| first.time_us),
                archived: false,
                is_deleted: false,
                members: Vec::from([*one, *other].map(shown)),
                pins,
            },
            Kind::Channel(channel) => ExportedConversation {
                id,
                kind: match (channel.is_group, !self.is_public) {
                    (true, _) => ConversationKind::Group,
                    (false, true) => ConversationKind::Private,
                    (false, false) => ConversationKind::Public,
                },
                name: channel.name.clone(),
                title: channel.title.clone(),
                topic: channel.topic.clone(),
                created_us: channel.created_us,
                archived: channel.archived,
                is_deleted: channel.is_deleted,
                members: (conversation.members.keys().copied().chain(state.former_members(id)))
                    .filter(|member| lists_members || *member == filter.by)
                    .collect(),
                pins,
            },
        }
    }

    fn covers(self, post: &Post) -> bool {
        let query = &self.filter.query;
        post.index <= self.filter.upto
            && self.only_by.is_none_or(|author| author == post.author)
            && query.period_us().contains(&post.time_us)
            && (query.from.is_empty()
                || self.account(post.author).is_some_and(|it| query.from.contains(&it.0)))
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

    /// The message with this body, and without what other people have added to it.
    fn bare(self, post: Post, body: Option<u64>) -> Option<ExportedMessage> {
        let Conversation { annotations, posts, .. } = self.conversation;
        let author = self.author(&post);
        let root = annotations.threads.root_of(post.seq).and_then(|root| posts.get(root));
        Some(ExportedMessage {
            meta: MessageMeta {
                conversation: self.id,
                seq: post.seq,
                id: MessageId(post.index),
                time_us: post.time_us,
                author: self.state.accounts.author(post.author)?,
                reply_to: None,
                body,
            },
            author,
            by_bot: self.state.is_bot(author),
            root_us: root.map(|root| root.time_us),
            thread_only: annotations.threads.thread_only.contains(post.seq),
            replies: Vec::new(),
            reactions: Vec::new(),
            mentions: Vec::new(),
            everyone: false,
            pinned: false,
            files: Vec::new(),
            removal: None,
        })
    }

    fn message(self, post: Post) -> Option<ExportedMessage> {
        if !self.covers(&post) {
            return None;
        }
        let annotations = &self.conversation.annotations;
        let replies =
            annotations.threads.replies(post.seq).filter_map(|(seq, _)| self.readable(seq));
        let replies: Vec<_> = replies.map(|reply| (self.author(&reply), reply.time_us)).collect();
        let body = self.body(&post);
        if body.is_none() && replies.is_empty() {
            return None;
        }
        let bare = self.bare(post, body)?;
        let mentions = || annotations.mentions.of(post.seq).filter(|_| body.is_some());
        let mentioned = mentions().filter_map(|ordinal| self.account(ordinal));
        Some(ExportedMessage {
            replies,
            reactions: body.map(|_| self.reactions(post.seq)).unwrap_or_default(),
            mentions: mentioned
                .flat_map(|(id, name)| {
                    self.state.former_names(id).chain([name]).map(move |it| (id, it.to_owned()))
                })
                .collect(),
            everyone: mentions().any(|ordinal| ordinal == EVERYONE),
            pinned: body.is_some() && annotations.pins.contains_key(&post.seq),
            files: body.map(|_| self.state.files_of(&bare.meta).0).unwrap_or_default(),
            ..bare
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
