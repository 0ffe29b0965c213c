//! A message's reactions, mentions, thread, pin and attachments, as shown to readers.

use alloc::{borrow::ToOwned, string::String, vec::Vec};

use crate::{
    bots::{blocks::Blocks, cards::Card, layout::Button},
    files::query::FileView,
    mentions::{EVERYONE, HERE},
    messages::history::MessageMeta,
    state::{NO_ANNOTATIONS, State},
};

/// A message's reactions, mentions, thread, pin and attachments.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Details {
    /// Each emoji, with the usernames of those who reacted with it.
    pub reactions: Vec<(String, Vec<String>)>,
    /// The mentioned usernames, including thread participants for a reply, and `all` for everyone.
    pub mentions: Vec<String>,
    /// Each former name of those users, and the current one. The text may use either.
    pub renames: Vec<(String, String)>,
    /// The mentioned user groups that still exist, and `here` for `@here`.
    pub groups: Vec<String>,
    /// The number of replies in the thread that this message starts.
    pub replies: u64,
    /// For a reply, the `seq` of its thread's root.
    pub thread: Option<u64>,
    /// The usernames of the thread's latest repliers, latest first.
    pub repliers: Vec<String>,
    /// The log time of the thread's last reply.
    pub last_reply_us: Option<u64>,
    /// The `seq` of that reply.
    pub last_reply_seq: Option<u64>,
    /// For a reply, the username of its root's author, unless that account is deleted.
    pub thread_author: Option<String>,
    /// For a thread's first reply, the usernames that its root mentions. That reply makes them follow the thread.
    pub thread_mentions: Vec<String>,
    /// It is a reply that the collapsed view omits.
    pub thread_only: bool,
    /// It is pinned to its conversation.
    pub pinned: bool,
    /// The attachments, in order.
    pub files: Vec<FileView>,
    /// The number of attachments that have expired.
    pub expired_files: u64,
    /// The previews of its links.
    pub previews: Vec<crate::link_previews::LinkPreview>,
    /// Its author is a bot.
    pub bot: bool,
    /// Its author is a guest.
    pub guest: bool,
    /// It was imported from another service.
    pub imported: bool,
    /// The cards that lay out its text. An edit replaces them.
    pub cards: Vec<Card>,
    /// The buttons, each with its id. The id changes with every edit.
    pub buttons: Vec<(String, Button)>,
    /// The places of the buttons and, for the author, the posted JSON.
    pub blocks: Blocks,
    /// The name under which a bot posted it, or empty.
    pub sender: String,
    /// For the reply to a slash command, the username of its caller and its name.
    pub command: Option<(String, String)>,
    /// Whether a placeholder stands in for its text.
    pub unreadable: bool,
    /// The reader has hidden it, and others can still read it.
    pub hidden: bool,
}

impl State {
    pub(crate) fn details(&self, at: &MessageMeta) -> Details {
        let Some(conversation) = self.conversations.get(&at.conversation) else {
            return Details::default();
        };
        let annotations_of = |seq| {
            if conversation.posts.is_erased(seq) {
                &NO_ANNOTATIONS
            } else {
                &*conversation.annotations
            }
        };
        let own = annotations_of(at.seq);
        let mut reactions: Vec<(String, Vec<String>)> = Vec::new();
        for (emoji, ordinal) in own.reactions.to(at.seq) {
            let Some(name) = self.name_by_ordinal(ordinal) else { continue };
            match reactions.last_mut().filter(|(last, _)| last == emoji) {
                Some((_, names)) => names.push(name),
                None => reactions.push((emoji.to_owned(), Vec::from([name]))),
            }
        }
        let mentions = own.mentions.of(at.seq).filter_map(|ordinal| {
            if ordinal == EVERYONE { Some("all".to_owned()) } else { self.name_by_ordinal(ordinal) }
        });
        let mentions: Vec<String> = mentions.collect();
        let groups = own.mentions.groups_of(at.seq).filter_map(|group| {
            if group == HERE { Some("here".to_owned()) } else { self.user_groups.name(group) }
        });
        let threads = &conversation.annotations.threads;
        let (files, expired_files) = self.files_of(at);
        let summary = threads.summary(at.seq).unwrap_or_default();
        let thread = threads.root_of(at.seq);
        let post = |seq: Option<u64>| conversation.posts.get(seq?);
        let is_first = |root: &u64| threads.replies(*root).next().is_some_and(|it| it.0 == at.seq);
        let root_mentions = thread.filter(is_first).into_iter();
        let root_mentions = root_mentions.flat_map(|root| annotations_of(root).mentions.of(root));
        let by_name = root_mentions.filter(|ordinal| *ordinal != EVERYONE);
        Details {
            bot: self.is_bot(at.author),
            guest: self.is_guest(at.author),
            imported: conversation.is_imported(at.seq),
            cards: Vec::new(),
            buttons: Vec::new(),
            blocks: Blocks::default(),
            sender: String::new(),
            command: None,
            unreadable: false,
            hidden: false,
            previews: self.previews_of(at),
            files,
            expired_files,
            reactions,
            renames: self.renames_of(&mentions),
            mentions,
            groups: groups.collect(),
            replies: summary.replies,
            repliers: summary.repliers().filter_map(|it| self.name_by_ordinal(it)).collect(),
            last_reply_us: post(summary.last()).map(|last| last.time_us),
            last_reply_seq: summary.last(),
            thread,
            thread_author: post(thread).and_then(|root| self.name_by_ordinal(root.author)),
            thread_mentions: by_name.filter_map(|it| self.name_by_ordinal(it)).collect(),
            thread_only: threads.thread_only.contains(at.seq),
            pinned: own.pins.contains_key(&at.seq),
        }
    }

    /// The name of an account that is not deleted.
    fn name_by_ordinal(&self, ordinal: u32) -> Option<String> {
        self.accounts.name_of(ordinal).map(str::to_owned)
    }
}
