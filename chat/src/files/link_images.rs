//! The storage budget of link previews. Their images are files of the message's author, but from [`LEVEL_17`] on they
//! count against no limit for uploads.
//!
//! Invariant: from that level on, the shown images fit their budget.

use super::{File, Files, StorageUse};
use crate::{
    id::{AccountId, FileId},
    limits::LEVEL_17,
    persistent_map::Map,
    rejection::Rejection,
    state::State,
};

/// The team's storage limit, divided by this number, is the budget.
const BUDGET_SHARES: u64 = 10;

/// An index of the shown images. A checkpoint's previews rebuild it.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(super) struct LinkImages {
    by_age: Map<FileId, ()>,
    /// The storage use of each author, and under `None` that of the team.
    used: Map<Option<AccountId>, StorageUse>,
}

impl LinkImages {
    pub(super) fn remove(&mut self, id: FileId, file: &File) {
        if self.by_age.remove(&id).is_none() {
            return;
        }
        for by in [None, Some(file.by)] {
            match self.used_by(by).without(StorageUse::of(file)) {
                StorageUse { files: 0, .. } => self.used.remove(&by),
                rest => self.used.insert(by, rest),
            };
        }
    }

    fn used_by(&self, by: Option<AccountId>) -> StorageUse {
        self.used.get(&by).copied().unwrap_or_default()
    }
}

impl StorageUse {
    fn of(file: &File) -> Self {
        Self { files: 1, bytes: file.stored_bytes() }
    }

    const fn without(self, part: Self) -> Self {
        Self {
            files: self.files.saturating_sub(part.files),
            bytes: self.bytes.saturating_sub(part.bytes),
        }
    }
}

impl Files {
    /// Records that a preview shows this file, unless it has expired.
    pub(crate) fn mark_link_image(&mut self, id: FileId) {
        let images = &mut self.link_images;
        if let Some(file) = self.all.get(&id)
            && images.by_age.insert(id, ()).is_none()
        {
            for by in [None, Some(file.by)] {
                let StorageUse { files, bytes } = images.used_by(by);
                images.used.insert(
                    by,
                    StorageUse { files: files + 1, bytes: bytes + file.stored_bytes() },
                );
            }
        }
    }
}

impl State {
    /// A restored cluster passes through the lower levels again, and keeps the budget meanwhile.
    pub(crate) fn has_link_image_budget(&self) -> bool {
        self.reached_level >= Some(LEVEL_17)
    }

    /// The images that the leader is uploading, and that the budget covers.
    pub(super) fn pending_link_images(&self) -> impl Iterator<Item = (FileId, &File)> {
        let ids =
            self.queued_links().filter_map(|it| it.image).filter(|_| self.has_link_image_budget());
        ids.filter_map(|id| Some((id, self.files.get(id).filter(|it| it.attached_to.is_none())?)))
    }

    /// Whether this is a shown image that the budget covers.
    pub(super) fn is_link_image(&self, id: FileId) -> bool {
        self.has_link_image_budget() && self.files.link_images.by_age.contains_key(&id)
    }

    /// The files that count against an account's quota, or with `None` against the team's limits.
    pub(crate) fn counted_files(&self, by: Option<AccountId>) -> StorageUse {
        let team = StorageUse { files: self.files.len(), bytes: self.files.bytes() };
        let all = by.map_or(team, |account| self.files.used_by(account));
        if !self.has_link_image_budget() {
            return all;
        }
        self.pending_link_images()
            .filter(|(_, file)| by.is_none_or(|account| account == file.by))
            .map(|(_, file)| StorageUse::of(file))
            .fold(all.without(self.files.link_images.used_by(by)), StorageUse::without)
    }

    pub(crate) fn check_link_image(&self, author: AccountId, bytes: u64) -> Result<(), Rejection> {
        if !self.has_link_image_budget() {
            self.check_file_limits(author, bytes)
        } else if bytes > self.files.limits.file_bytes.min(self.link_image_budget()) {
            Err(Rejection::FileTooLarge)
        } else {
            Ok(())
        }
    }

    const fn link_image_budget(&self) -> u64 {
        self.files.limits.all_bytes / BUDGET_SHARES
    }

    pub(crate) fn exceeds_link_image_budget(&self) -> bool {
        self.has_link_image_budget()
            && self.files.link_images.used_by(None).bytes > self.link_image_budget()
    }

    /// Removes the oldest images until the rest fit. Their previews keep their texts.
    pub(crate) fn evict_link_images(&mut self) {
        while self.exceeds_link_image_budget()
            && let Some((&oldest, ())) = self.files.link_images.by_age.first()
            && self.files.remove(oldest)
        {
            self.erasure.record_deletion(self.time_us());
        }
    }
}
