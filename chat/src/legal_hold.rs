//! The legal hold: one switch for the whole team, which keeps everything that members delete or replace.
//!
//! A hold per person would split every expiry. Members delete and edit as before, and only an owner's export and the
//! backups read what is kept. After the hold, the [cleanup](crate::cleanup) empties the table.
//!
//! Invariants:
//! - While the hold is on, no message body and no attachment leaves the [live set](State::live).
//! - An entry is kept only while it is still live, so a hold keeps nothing that was deleted before it.
//! - While anything is kept, no channel is purged and no account is deleted. A kept version therefore always has its
//!   conversation and its author.

use alloc::vec::Vec;
use core::ops::Bound;

use serde::{Deserialize, Serialize};

use crate::{
    apply::{Entry, ExecResult},
    audit::AuditAction,
    checkpoint::section::{Section, all, item},
    files::File,
    id::{AccountId, ConversationId, FileId},
    messages::packed::Post,
    outcome::{CommandResponse, Event},
    permissions::Permission,
    persistent_map::Map,
    rejection::Rejection,
    settings::Setting,
    state::State,
    undo::{Delayed, Subject},
};

/// A kept version: its conversation, its message's `seq`, and the entry with its body.
pub type VersionKey = (ConversationId, u64, u64);

#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(crate) struct LegalHold {
    pub(crate) is_on: bool,
    /// Every row has its own log entry, so the limits on the log's growth bound this table too.
    kept: Map<VersionKey, Version>,
}

/// The removal of a message's version.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct Removal {
    /// The author, or the moderator who deleted the message.
    pub by: AccountId,
    /// Its log time.
    pub time_us: u64,
    /// True if the message was deleted, false if an edit replaced this version.
    pub is_deletion: bool,
}

#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub(crate) struct Version {
    pub(crate) removal: Removal,
    /// The attachments of a deleted message. They still count toward the quotas, or deleting could fill the disks.
    pub(crate) files: Vec<FileId>,
}

impl LegalHold {
    /// The kept versions of one conversation that follow this `seq` and body, oldest first.
    pub(crate) fn versions_after(
        &self,
        key: VersionKey,
    ) -> impl Iterator<Item = (VersionKey, &Version)> {
        let later = self.kept.after(Bound::Excluded(&key)).map(|(key, version)| (*key, version));
        later.take_while(move |((id, ..), _)| *id == key.0)
    }

    /// The next version to erase, if the hold has ended.
    pub(crate) fn released(&self) -> Option<VersionKey> {
        self.kept.first().filter(|_| !self.is_on).map(|(key, _)| *key)
    }
}

impl State {
    /// Whether a legal hold is on. It still is during the undo period of its end.
    #[must_use]
    pub const fn has_legal_hold(&self) -> bool {
        self.legal_hold.is_on
    }

    /// Whether the deletions of channels and accounts must wait.
    pub(crate) const fn keeps_content(&self) -> bool {
        self.legal_hold.is_on || self.legal_hold.kept.len() > 0
    }

    pub(crate) const fn check_no_legal_hold(&self) -> Result<(), Rejection> {
        if self.keeps_content() { Err(Rejection::LegalHold) } else { Ok(()) }
    }

    /// Turns the hold on at once, or off after the undo period.
    pub(crate) fn set_legal_hold(
        &mut self,
        entry: Entry,
        by: AccountId,
        is_on: bool,
    ) -> ExecResult {
        self.check_permission(by, Permission::SetLegalHold)?;
        let was_on = self.legal_hold.is_on;
        if is_on == (was_on && !self.undo.is_pending(Subject::LegalHold)) {
            return Ok((CommandResponse::SettingChanged, None));
        }
        if is_on {
            self.undo.withdraw(Subject::LegalHold);
            self.legal_hold.is_on = true;
        } else {
            self.perform_or_delay(entry, by, Delayed::EndLegalHold, true);
        }
        self.audit(entry, by, AuditAction::Set(Setting::LegalHold(is_on)));
        let event = Event::TeamChanged { index: entry.index };
        Ok((CommandResponse::SettingChanged, (was_on != self.legal_hold.is_on).then_some(event)))
    }

    /// During a hold, keeps the body of a message that is about to be edited or deleted, and in the second case its
    /// attachments. Returns whether it did.
    pub(crate) fn keep_version(
        &mut self,
        id: ConversationId,
        post: Post,
        removal: Removal,
    ) -> bool {
        let Some(body) = post.text.filter(|_| self.legal_hold.is_on) else { return false };
        let files = self.conversation_known(id).annotations.files_of(post.seq);
        let files = files.filter(|file| removal.is_deletion && self.files.get(*file).is_some());
        let version = Version { removal, files: files.collect() };
        self.legal_hold.kept.insert((id, post.seq, body), version);
        true
    }

    /// Erases a version after the hold. Returns the number of its attachments.
    pub(crate) fn release_version(&mut self, entry: Entry, key: VersionKey) -> usize {
        let files = self.legal_hold.kept.remove(&key).map(|it| it.files).unwrap_or_default();
        files.iter().for_each(|file| self.remove_file(entry, *file));
        self.erasure.record_deletion(entry.time_us);
        files.len()
    }

    /// The entries with the kept bodies, each with its message.
    pub(crate) fn kept_bodies(&self) -> impl Iterator<Item = (u64, Option<Post>)> {
        self.legal_hold.kept.keys().map(|&(id, seq, body)| {
            (body, self.conversations.get(&id).and_then(|it| it.posts.get(seq)))
        })
    }

    /// The entries with kept bodies, in no order.
    pub fn kept_texts(&self) -> impl Iterator<Item = u64> {
        self.legal_hold.kept.keys().map(|(.., body)| *body)
    }

    /// The entries with the content of kept attachments, in no order.
    pub fn kept_files(&self) -> impl Iterator<Item = u64> {
        let files = self.legal_hold.kept.values().flat_map(|it| &it.files);
        files.filter_map(|id| self.files.get(*id)).flat_map(File::entries)
    }
}

/// Has at most one item.
pub(crate) const LEGAL_HOLD: Section = Section {
    tag: 114,
    name: "legal_hold",
    items: |state| all(state.legal_hold.is_on.then_some(true).into_iter()),
    load: |state, bytes| item::<bool>(bytes)?.then(|| state.legal_hold.is_on = true),
    check: |state, policy| {
        let is_ending = state.undo.is_pending(Subject::LegalHold);
        policy.require((), "already_ended", state.legal_hold.is_on || !is_ending);
    },
};

pub(crate) const KEPT_VERSIONS: Section = Section {
    tag: 115,
    name: "kept_versions",
    items: |state| all(state.legal_hold.kept.iter()),
    load: |state, bytes| {
        let (key @ (id, seq, body), version) = item::<(VersionKey, Version)>(bytes)?;
        (body <= state.applied()).then_some(())?;
        for &file in &version.files {
            // A backup may have left it out, and after the hold it may have expired.
            let Some(known) = state.files.get(file) else { continue };
            known.attached_to.is_none().then_some(())?;
            state.files.change(file, |file| file.attached_to = Some((id, seq)));
        }
        state.legal_hold.kept.push(key, version).ok()
    },
    check: |state, policy| {
        for (&(id, seq, body), version) in state.legal_hold.kept.iter() {
            let conversation = state.conversations.get(&id).filter(|it| it.is_retained());
            let post = conversation.and_then(|it| it.posts.get(seq));
            let mut require = policy.about((id, body));
            require("missing_message", post.is_some_and(|it| it.index <= body));
            require("still_readable", post.is_none_or(|it| it.text != Some(body)));
            require("edit_with_files", version.removal.is_deletion || version.files.is_empty());
        }
    },
};
