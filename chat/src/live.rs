//! Live log entries: those that hold readable or kept message bodies, scheduled texts or files, and must be retained.

use alloc::{format, string::String};

use crate::{id::AccountId, limits::LEVEL_15, state::State};

impl State {
    /// The indexes of the entries with content that is readable, restorable or under a legal hold, without duplicates
    /// and in no order. No query needs any other entry, now or later.
    ///
    /// Scans every message, file and image.
    pub fn live(&self) -> impl Iterator<Item = u64> {
        self.live_without_files().chain(self.live_files())
    }

    /// Those of [`live`](Self::live) that hold the content of files, thumbnails and images.
    pub fn live_files(&self) -> impl Iterator<Item = u64> {
        self.file_entries().chain(self.images.entries()).map(|(index, _)| index)
    }

    /// The entries that hold the content of files, with their uploaders.
    fn file_entries(&self) -> impl Iterator<Item = (u64, AccountId)> {
        let files = self.files.iter().filter(|(_, file)| !self.is_garbage(file));
        files.flat_map(|(_, file)| file.entries().map(|index| (index, file.by)))
    }

    /// The others of [`live`](Self::live).
    pub fn live_without_files(&self) -> impl Iterator<Item = u64> {
        self.texts()
            .chain(self.scheduled.entries().map(|(index, _)| index))
            .chain(self.kept_texts())
    }

    /// Whether the log may store the content of files apart from the other entries. A restored state keeps this.
    #[must_use]
    pub fn separates_files(&self) -> bool {
        self.reached_level >= Some(LEVEL_15)
    }

    /// The live entries that hold message bodies.
    pub fn texts(&self) -> impl Iterator<Item = u64> {
        self.texts_after(0)
    }

    /// Those of [`texts`](Self::texts) after `index`. Decodes only the chunks of messages that have one.
    pub fn texts_after(&self, index: u64) -> impl Iterator<Item = u64> {
        let retained =
            self.conversations.values().filter(|conversation| conversation.is_retained());
        let posts = retained
            .flat_map(move |it| it.posts.with_bodies_in(index.saturating_add(1)..=u64::MAX));
        posts.filter_map(|post| post.text)
    }

    /// Describes the content of a live entry for an admin. It names no conversation, which the admin may not know.
    #[must_use]
    pub fn describe_live(&self, index: u64) -> Option<String> {
        let by = |account| self.name(account).unwrap_or_default();
        if let Some((_, file)) =
            self.files.iter().find(|(_, it)| it.entries().any(|at| at == index))
        {
            let post =
                file.attached_to.and_then(|(id, seq)| self.conversations.get(&id)?.posts.get(seq));
            return Some(match post {
                Some(post) => {
                    format!("an attachment of message {} by @{}", post.index, by(file.by))
                }
                None => format!("an unsent upload by @{}", by(file.by)),
            });
        } else if let Some((_, account)) = self.images.entries().find(|(at, _)| *at == index) {
            return Some(format!("an avatar or custom emoji by @{}", by(account)));
        } else if let Some((_, account)) = self.scheduled.entries().find(|(at, _)| *at == index) {
            return Some(format!("a scheduled message by @{}", by(account)));
        } else if let Some((_, post)) = self.kept_bodies().find(|(at, _)| *at == index) {
            let (id, author) =
                post.and_then(|it| Some((it.index, self.accounts.author(it.author)?)))?;
            return Some(format!(
                "a version of message {id} by @{} that the legal hold keeps",
                by(author)
            ));
        }
        let post = self
            .conversations
            .values()
            .find_map(|it| it.posts.with_bodies_in(index..=index).next())?;
        Some(format!("message {} by @{}", post.index, by(self.accounts.author(post.author)?)))
    }

    /// The indexes from [`live`](Self::live), each with its author.
    pub fn written(&self) -> impl Iterator<Item = (u64, AccountId)> {
        let retained =
            self.conversations.values().filter(|conversation| conversation.is_retained());
        let posts = retained.flat_map(|conversation| conversation.posts.after(0));
        let texts = posts.filter_map(|post| Some((post.text?, self.accounts.author(post.author)?)));
        let kept = self.kept_bodies();
        texts
            .chain(
                kept.filter_map(|(body, post)| Some((body, self.accounts.author(post?.author)?))),
            )
            .chain(self.file_entries())
            .chain(self.images.entries())
            .chain(self.scheduled.entries())
    }
}
