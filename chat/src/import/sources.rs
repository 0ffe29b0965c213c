//! Source ids: which account or conversation each one of an export became, so that a later export continues the first.
//!
//! Invariants:
//! - A watermark moves only when an import ends, so a resumed import derives the same steps.
//! - A continued conversation gains only members whose accounts are new. Nobody who left or was removed returns.

use alloc::{
    collections::{BTreeMap, BTreeSet},
    format,
    string::String,
    vec::Vec,
};

use serde::{Deserialize, Serialize};

use crate::{
    checkpoint::section::{Section, all, item},
    conversations::{Conversation, Kind},
    id::{AccountId, ConversationId},
    import::{AccountEvidence, ImportId, ImportStatus, Step},
    limits::shrinkable,
    permissions::Permission,
    persistent_map::Map,
    rejection::Rejection,
    state::State,
};

/// Source ids of accounts, and likewise of conversations, from all imports.
pub const SOURCES_MAX: usize = shrinkable(1_000_000);

/// Identifies a user or a conversation of another chat service.
#[derive(Clone, Copy, Debug, Deserialize, Eq, Ord, PartialEq, PartialOrd, Serialize)]
pub struct SourceId {
    /// The first import from its workspace.
    pub workspace: ImportId,
    /// The importer's hash of its id there.
    pub key: [u8; 32],
}

/// The origin of a step. Fields that do not apply to its kind are ignored.
#[derive(Clone, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
#[non_exhaustive]
pub struct Origin {
    /// The source id of an account or a conversation. A known one selects what it became before.
    pub source: Option<SourceId>,
    /// The title of a new channel, or the name under which a bot posted a message.
    pub label: String,
    /// For a conversation with an unknown source id, the one that it became in an import without source ids.
    pub adopt: Option<ConversationId>,
    /// Import a conversation as a new one, even if its source id is known.
    pub again: bool,
    /// No messages follow for a continued conversation, so it is not locked.
    pub unchanged: bool,
    /// For a reply to a message of an earlier import, that message's time.
    pub root_us: Option<u64>,
}

/// A step with its origin.
pub type SourcedStep = (Step, Origin);

/// The part of a source conversation that ended imports have brought.
#[derive(Clone, Copy, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
pub struct Progress {
    /// The number of imported messages.
    pub messages: u64,
    /// The time of the first one.
    pub first_us: u64,
    /// The messages up to this time are imported.
    pub watermark_us: u64,
    /// Those up to this time are in an earlier conversation.
    pub since_us: u64,
    /// The `seq` of the last one in the current conversation.
    pub seq: u64,
    /// The time of that message.
    pub last_us: u64,
}

#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub(super) struct Link {
    /// The conversation with the newest imported messages. It may be deleted.
    pub(super) conversation: ConversationId,
    /// The one with the oldest, in which people go on writing.
    pub(super) original: ConversationId,
    pub(super) progress: Progress,
    /// Whether the running import has locked it.
    pub(super) is_open: bool,
    /// Whether the running import brings it for the first time.
    pub(super) is_new: bool,
}

#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(super) struct Sources {
    pub(super) accounts: Map<SourceId, AccountId>,
    pub(super) conversations: Map<SourceId, Link>,
}

/// An account or a conversation that an earlier import has brought.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
#[non_exhaustive]
pub struct Earlier {
    /// The id of the account or conversation.
    pub id: u64,
    /// `None` if its import recorded no source ids.
    pub source: Option<SourceId>,
    /// `@name`, `#name`, or the two usernames of a direct conversation. Empty for a deleted channel.
    pub name: String,
    /// Whether it is a conversation that only members can read.
    pub private: bool,
    /// The time at which a channel was created.
    pub created_us: u64,
    /// Whether it has messages after the imported ones, so that further ones need a separate channel.
    pub written: bool,
    /// `None` for an account.
    pub progress: Option<Progress>,
    /// `None` for a conversation, and from a node of version 0.4.0.
    pub evidence: Option<AccountEvidence>,
}

impl Progress {
    /// Adds the imported messages after `seq`. One that was dated in the future has a time from `began_us` on, which
    /// says nothing about the export.
    pub(super) fn advanced(mut self, conversation: &Conversation, began_us: u64) -> Self {
        let (posts, upto) = (&conversation.posts, conversation.annotations.imported.upto);
        let Some(last) = posts.get(upto).filter(|_| upto > self.seq) else { return self };
        if self.messages == 0 {
            self.first_us = posts.get(1).map_or(0, |post| post.time_us);
        }
        let dated = posts.last_where(|post| post.seq <= upto && post.time_us < began_us);
        Self {
            messages: self.messages.saturating_add(upto - self.seq),
            watermark_us: self.watermark_us.max(dated.map_or(0, |post| post.time_us)),
            seq: upto,
            last_us: last.time_us,
            ..self
        }
    }
}

impl State {
    /// Moves the watermarks of an import that ends.
    pub(super) fn advance_sources(&mut self, import: &ImportStatus) {
        let links = &mut self.imports.sources.conversations;
        let open =
            links.iter().filter(|(_, link)| link.is_open).map(|(source, link)| (*source, *link));
        for (source, mut link) in open.collect::<Vec<_>>() {
            if let Some(conversation) = self.conversations.get(&link.conversation) {
                link.progress = link.progress.advanced(conversation, import.began_us);
            }
            links.insert(source, Link { is_open: false, is_new: false, ..link });
        }
    }

    /// Everything that earlier imports have brought: first with source ids, then without. It visits all conversations
    /// and, for a page with accounts, all imported messages, so call it on a snapshot.
    ///
    /// # Errors
    /// [`Rejection::NotAllowed`].
    pub fn earlier_imports(
        &self,
        reader: AccountId,
        skip: usize,
        limit: usize,
    ) -> Result<Vec<Earlier>, Rejection> {
        self.check_permission(reader, Permission::Import)?;
        let Sources { accounts, conversations } = &self.imports.sources;
        let item = |source, id, progress| Earlier { id, source, progress, ..Earlier::default() };
        let accounts = accounts.iter().map(|(source, id)| item(Some(*source), id.0, None));
        let links = conversations.iter().filter(|(_, link)| !link.is_new).map(|(source, link)| {
            // If it is deleted during the import, the import must still resume with the same steps.
            let name = if link.is_open { "(deleted)" } else { "" }.into();
            Earlier { name, ..item(Some(*source), link.conversation.0, Some(link.progress)) }
        });
        let unlinked = self.unlinked();
        let others = unlinked.iter().map(|(id, progress)| item(None, *id, *progress));
        let page = accounts.chain(links).chain(others).skip(skip).take(limit);
        let mut page: Vec<_> = page.map(|item| self.described(item)).collect();
        self.add_evidence(&mut page, &unlinked);
        Ok(page)
    }

    /// The accounts and conversations of imports that recorded no source ids.
    fn unlinked(&self) -> Vec<(u64, Option<Progress>)> {
        let mut found = Vec::new();
        let links = self.imports.sources.conversations.values();
        let linked: BTreeSet<_> =
            links.flat_map(|link| [link.conversation, link.original]).collect();
        // An import creates its accounts and conversations between its own entry and its first message.
        let mut spans = BTreeMap::new();
        let candidates = || {
            self.conversations
                .iter()
                .filter(|(id, it)| !linked.contains(id) && !it.is_locked() && !it.is_deleted())
        };
        for (_, conversation) in candidates().filter(|(_, it)| it.is_imported(1)) {
            let first = conversation.posts.get(1).map_or(0, |post| post.index);
            let import = self
                .imports
                .finished
                .before(&ImportId(first))
                .next_back()
                .map_or(0, |(id, _)| id.0);
            spans.entry(import).and_modify(|end: &mut u64| *end = first.min(*end)).or_insert(first);
        }
        let is_in_span = |id: u64| spans.range(..id).next_back().is_some_and(|(_, end)| id < *end);

        // An abandoned import leaves no id, so only accounts without a password are known to be its own.
        let is_imported = |id: AccountId| {
            self.imports.finished.before(&ImportId(id.0)).next().is_some()
                || self.check_has_password(id).is_err()
        };
        for (id, conversation) in candidates() {
            let was_empty = is_in_span(id.0)
                && self.channel_at(*id).is_some()
                && !self.quotas.has_creator(*id)
                && (!conversation.is_private_channel()
                    || conversation.members.keys().any(|it| is_imported(*it)));
            if conversation.is_imported(1) || was_empty {
                found.push((id.0, Some(Progress::default().advanced(conversation, u64::MAX))));
            }
        }
        let accounts = self.accounts.iter().filter(|(id, _)| is_in_span(id.0) && is_imported(*id));
        found.extend(accounts.map(|(id, _)| (id.0, None)));
        found
    }

    fn described(&self, item: Earlier) -> Earlier {
        let username = |id| self.account_known(id).name.as_str();
        let Some(progress) = item.progress else {
            return Earlier { name: format!("@{}", username(AccountId(item.id))), ..item };
        };
        let conversation = self.conversations.get(&ConversationId(item.id));
        let Some(conversation) = conversation.filter(|it| it.is_readable()) else { return item };
        let (name, private, created_us) = match &conversation.kind {
            Kind::Channel(it) => (format!("#{}", it.name), it.private, it.created_us),
            Kind::Direct(one, other) => {
                (format!("@{} @{}", username(*one), username(*other)), true, 0)
            }
        };
        let written = conversation.posts.last_seq() != progress.seq && !conversation.is_locked();
        Earlier { name, private, created_us, written, ..item }
    }
}

pub(crate) const ACCOUNTS: Section = Section {
    tag: 64,
    name: "source_accounts",
    items: |state| all(state.imports.sources.accounts.iter()),
    load: |state, bytes| {
        let (source, id) = item::<(SourceId, AccountId)>(bytes)?;
        state.accounts.get(id)?;
        state.imports.sources.accounts.push(source, id).ok()
    },
    check: |_, _| {},
};

pub(crate) const CONVERSATIONS: Section = Section {
    tag: 65,
    name: "source_conversations",
    items: |state| all(state.imports.sources.conversations.iter()),
    load: |state, bytes| {
        let (source, link) = item::<(SourceId, Link)>(bytes)?;
        state.imports.sources.conversations.push(source, link).ok()
    },
    check: |_, _| {},
};
