//! Link previews: the messages whose links the leader has yet to fetch, and what it has found.
//!
//! ```text
//! message or edit ──► queue ──► BeginImage, file chunks (optional) ──► Fetched ──► shown
//! ```
//!
//! Invariants:
//! - Only a message that can still be read or restored has previews, or is queued.
//! - A shown image is a file of the message's author. It is removed with its preview, and may expire or be
//!   evicted earlier.

pub(crate) mod checkpoint;

use alloc::{string::String, vec::Vec};
use core::ops::{Bound, RangeInclusive};

use serde::{Deserialize, Serialize};

use crate::{
    apply::{Entry, ExecResult},
    command::Command,
    conversations::Kind,
    files::{File, FileChunk, ImageFormat, NewFile},
    id::{AccountId, ConversationId, FileId, MessageId, SessionId},
    limits::{self, shrinkable},
    messages::MessageMeta,
    outcome::{CommandResponse, Event},
    persistent_map::Map,
    rejection::Rejection,
    state::State,
};

/// Previews per message.
pub const LINKS_MAX: usize = 3;
/// The length of a link that gets a preview.
pub const URL_BYTES_MAX: usize = 1024;
/// The length of a site's name, a title or a description.
pub const LINE_BYTES_MAX: usize = 300;
/// The size of an image.
pub const IMAGE_BYTES_MAX: u32 = 300 << 10;
/// Messages with previews. They are held in memory, so the oldest lose theirs.
pub const MESSAGES_MAX: usize = shrinkable(100_000);
/// Queued messages. Further ones get no preview.
pub const QUEUE_MAX: usize = shrinkable(256);
/// The same for one author.
pub const QUEUE_PER_ACCOUNT_MAX: usize = 8;
/// The session in the chunks of an image, which the leader uploads. No account has it.
pub const LEADER_SESSION: SessionId = SessionId(0);

/// The conversations whose links get previews.
#[derive(Clone, Copy, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
pub enum PreviewScope {
    /// None.
    #[default]
    Off,
    /// Public channels.
    Public,
    /// Private channels and DMs too.
    All,
}

/// The preview of one link. Its texts are plain, and only the title is never empty.
#[derive(Clone, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
pub struct LinkPreview {
    /// The link, before any redirect.
    pub url: String,
    /// The site's name.
    pub site: String,
    /// The page's title.
    pub title: String,
    /// The page's description.
    pub description: String,
    /// The image. At most one preview of a message has one.
    pub image: Option<FileId>,
}

/// A message whose links are to be fetched.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct QueuedLinks {
    /// Its conversation and `seq`.
    pub at: MessageKey,
    /// The entry with its text, by which the leader's steps name it.
    pub body: u64,
    /// Its author.
    pub author: AccountId,
    /// The upload that the leader has begun for it.
    pub image: Option<FileId>,
}

/// A step of the leader for a queued message.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub enum PreviewStep {
    /// Begin the upload of an image of this many bytes, in place of any earlier one.
    BeginImage(ImageFormat, u32),
    /// Replace the message's previews, and take it from the queue.
    Fetched(Vec<LinkPreview>),
}

/// A conversation and a `seq`.
pub type MessageKey = (ConversationId, u64);

#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(crate) struct LinkPreviews {
    pub(crate) scope: PreviewScope,
    pub(crate) queue: Map<MessageKey, QueuedLinks>,
    shown: Map<MessageKey, Shown>,
    by_age: Map<MessageId, MessageKey>,
}

#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
struct Shown {
    message: MessageId,
    /// Empty if the author has removed them. An edit then fetches no new ones.
    previews: Vec<LinkPreview>,
}

impl LinkPreview {
    fn is_valid(&self) -> bool {
        let lines = [&self.site, &self.title, &self.description];
        (self.url.starts_with("https://") || self.url.starts_with("http://"))
            && limits::line(&self.url, URL_BYTES_MAX).is_ok()
            && !self.title.is_empty()
            && lines.iter().all(|line| limits::line(line, LINE_BYTES_MAX).is_ok())
    }

    /// A link may be typed without its scheme.
    fn is_linked_in(&self, text: &str) -> bool {
        self.url.split_once("://").is_some_and(|(_, rest)| text.contains(rest))
    }
}

impl State {
    /// The conversations whose links get previews.
    #[must_use]
    pub const fn preview_scope(&self) -> PreviewScope {
        self.link_previews.scope
    }

    /// The messages whose links are to be fetched.
    pub fn queued_links(&self) -> impl Iterator<Item = QueuedLinks> {
        self.link_previews.queue.values().copied()
    }

    /// The previews of a message, without an image that has expired.
    #[must_use]
    pub fn previews_of(&self, message: &MessageMeta) -> Vec<LinkPreview> {
        let mut previews = message
            .body
            .map(|_| self.stored_previews((message.conversation, message.seq)))
            .unwrap_or_default();
        for preview in &mut previews {
            preview.image.take_if(|file| self.files.get(*file).is_none());
        }
        previews
    }

    fn stored_previews(&self, at: MessageKey) -> Vec<LinkPreview> {
        self.link_previews.shown.get(&at).map(|it| it.previews.clone()).unwrap_or_default()
    }

    fn is_in_preview_scope(&self, id: ConversationId) -> bool {
        match self.link_previews.scope {
            PreviewScope::Off => false,
            PreviewScope::Public => self
                .conversations
                .get(&id)
                .is_some_and(|it| matches!(&it.kind, Kind::Channel(channel) if !channel.private)),
            PreviewScope::All => true,
        }
    }

    pub(crate) fn set_preview_scope(&mut self, scope: PreviewScope) {
        self.link_previews.scope = scope;
        let excluded: Vec<_> =
            self.queued_links().filter(|it| !self.is_in_preview_scope(it.at.0)).collect();
        for queued in excluded {
            self.dequeue_links(queued.at);
        }
    }

    /// Follows every command. After a message or an edit, drops the previews whose links are gone, and queues the text.
    pub(crate) fn queue_links(&mut self, command: &Command, event: Option<Event>) {
        let Some(
            Event::Message { index, conversation, seq }
            | Event::Edited { index, conversation, seq },
        ) = event
        else {
            return;
        };
        let (at, text) = ((conversation, seq), command.text().unwrap_or_default());
        self.dequeue_links(at);
        if let Some(Shown { message, mut previews }) = self.link_previews.shown.get(&at).cloned() {
            if previews.is_empty() {
                return;
            }
            previews.retain(|it| it.is_linked_in(text));
            self.store_previews(at, (!previews.is_empty()).then_some(Shown { message, previews }));
        }
        if !self.is_in_preview_scope(conversation) || !self.may_have_link(text) {
            return;
        }
        let Some(MessageMeta { author, .. }) = self.message_at(AccountId(0), conversation, seq)
        else {
            return;
        };
        // A guest could read the titles of internal pages, and a bot's links often perform an action.
        let is_wanted = !self.is_guest(author)
            && !self.is_bot(author)
            && !self.is_by_assistant(at)
            && !self.conversation_known(conversation).is_imported(seq);
        let own = self.queued_links().filter(|it| it.author == author).count();
        if is_wanted && own < QUEUE_PER_ACCOUNT_MAX && self.link_previews.queue.len() < QUEUE_MAX {
            self.link_previews
                .queue
                .insert(at, QueuedLinks { at, body: index, author, image: None });
        }
    }

    fn may_have_link(&self, text: &str) -> bool {
        // Phones capitalize the first word of a message.
        let has_capitals = || text.as_bytes().windows(4).any(|it| it.eq_ignore_ascii_case(b"www."));
        text.contains("://")
            || text.contains("www.")
            || (self.reached_level >= Some(limits::LEVEL_17) && has_capitals())
    }

    pub(crate) fn apply_preview_step(
        &mut self,
        entry: Entry,
        body: u64,
        step: &PreviewStep,
    ) -> ExecResult {
        let queued = self.queued_links().find(|it| it.body == body);
        match (step, queued) {
            (&PreviewStep::BeginImage(format, bytes), Some(queued)) => {
                (1..=IMAGE_BYTES_MAX).contains(&bytes).ok_or(Rejection::FileInvalid)?;
                self.check_not_deleted(queued.author)?;
                let file = NewFile {
                    name: "link-preview".into(),
                    kind: format.kind().into(),
                    bytes: bytes.into(),
                    size: None,
                };
                self.check_link_image(queued.author, file.bytes)?;
                let begun = self.add_upload(entry, queued.author, &file, "");
                self.dequeue_links(queued.at);
                self.link_previews
                    .queue
                    .insert(queued.at, QueuedLinks { image: Some(FileId(entry.index)), ..queued });
                Ok((begun, None))
            }
            (PreviewStep::BeginImage(..), None) => Err(Rejection::NoSuchMessage),
            (PreviewStep::Fetched(previews), queued) => {
                let event = queued.and_then(|queued| self.show_previews(entry, queued, previews));
                if event.is_none() && !previews.is_empty() {
                    // The message may have been deleted meanwhile, and this entry has its links.
                    self.erasure.record_deletion(entry.time_us);
                }
                Ok((CommandResponse::SettingChanged, event))
            }
        }
    }

    /// Invalid parts are left out instead of rejected, because the leader would fetch a queued message forever.
    fn show_previews(
        &mut self,
        entry: Entry,
        queued: QueuedLinks,
        fetched: &[LinkPreview],
    ) -> Option<Event> {
        let (at @ (conversation, seq), before) = (queued.at, self.stored_previews(queued.at));
        let is_ready =
            |it: &File| it.by == queued.author && it.attached_to.is_none() && it.is_complete();
        let uploaded = queued.image.filter(|file| self.files.get(*file).is_some_and(is_ready));
        let mut image = uploaded.or_else(|| before.iter().find_map(|it| it.image));
        let mut previews: Vec<_> =
            fetched.iter().filter(|it| it.is_valid()).take(LINKS_MAX).cloned().collect();
        for preview in &mut previews {
            preview.image = image.take_if(|file| preview.image == Some(*file));
            if let Some(file) = preview.image {
                self.files.change(file, |file| {
                    (file.attached_to, file.metadata) = (Some(at), String::new());
                });
            }
        }
        self.dequeue_links(at);
        (previews != before).then_some(())?;
        let message = self.message_at(AccountId(0), conversation, seq)?.id;
        self.store_previews(at, (!previews.is_empty()).then_some(Shown { message, previews }));
        Some(Event::Previews { index: entry.index, conversation, seq })
    }

    /// Whether the chunk is the leader's, for the image of a queued message.
    pub(crate) fn is_preview_chunk(&self, chunk: &FileChunk) -> bool {
        chunk.session == LEADER_SESSION
            && self.queued_links().any(|it| it.image == Some(chunk.file))
    }

    pub(crate) fn remove_previews(
        &mut self,
        entry: Entry,
        by: AccountId,
        message: MessageId,
    ) -> ExecResult {
        let (conversation, post) = self.find_writable(by, message)?;
        if post.author != self.account_known(by).ordinal {
            return Err(Rejection::NotAuthor);
        }
        let (seq, at) = (post.seq, (conversation, post.seq));
        let has_previews = !self.stored_previews(at).is_empty();
        if has_previews || self.link_previews.queue.contains_key(&at) {
            self.dequeue_links(at);
            self.store_previews(at, Some(Shown { message, previews: Vec::new() }));
        }
        let event =
            has_previews.then_some(Event::Previews { index: entry.index, conversation, seq });
        Ok((CommandResponse::Changed { conversation, seq, id: message }, event))
    }

    /// Drops everything about these messages, or only about those of one author.
    pub(crate) fn forget_previews(
        &mut self,
        id: ConversationId,
        seqs: RangeInclusive<u64>,
        author: Option<AccountId>,
    ) {
        let (first, last) = ((id, *seqs.start()), (id, *seqs.end()));
        let LinkPreviews { queue, shown, .. } = &self.link_previews;
        let queued =
            queue.after(Bound::Included(&first)).map(|(at, _)| *at).take_while(|at| *at <= last);
        let shown =
            shown.after(Bound::Included(&first)).map(|(at, _)| *at).take_while(|at| *at <= last);
        let is_meant = |at: &MessageKey| {
            author.is_none()
                || self.message_at(AccountId(0), id, at.1).map(|it| it.author) == author
        };
        for at in queued.chain(shown).filter(is_meant).collect::<Vec<_>>() {
            self.dequeue_links(at);
            self.store_previews(at, None);
        }
    }

    fn dequeue_links(&mut self, at: MessageKey) {
        if let Some(QueuedLinks { author, image: Some(file), .. }) =
            self.link_previews.queue.remove(&at)
            && self.upload(author, file).is_some()
        {
            self.files.remove(file);
            self.erasure.record_deletion(self.time_us());
        }
    }

    fn store_previews(&mut self, at: MessageKey, new: Option<Shown>) {
        let kept = new.iter().flat_map(|it| &it.previews).find_map(|it| it.image);
        if let Some(old) = self.link_previews.shown.remove(&at) {
            self.link_previews.by_age.remove(&old.message);
            if let Some(file) =
                old.previews.iter().find_map(|it| it.image).filter(|it| Some(*it) != kept)
            {
                self.files.remove(file);
            }
            self.erasure.record_deletion(self.time_us());
        }
        let Some(new) = new else { return };
        let oldest = self.link_previews.by_age.values().next().copied();
        if let Some(oldest) = oldest.filter(|_| self.link_previews.shown.len() >= MESSAGES_MAX) {
            self.store_previews(oldest, None);
        }
        self.link_previews.by_age.insert(new.message, at);
        self.link_previews.shown.insert(at, new);
        if let Some(file) = kept {
            self.files.mark_link_image(file);
            self.evict_link_images();
        }
    }
}
