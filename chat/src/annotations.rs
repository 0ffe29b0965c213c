//! Message annotations: reactions, mentions, threads, pins and attachments. They are stored separately, so that
//! plain messages cost nothing extra.
//!
//! Invariants:
//! - A deleted message leaves nothing here except its thread membership.

use alloc::boxed::Box;
use core::ops::{Bound, Deref, DerefMut};

use crate::{
    id::FileId, mentions::Mentions, persistent_map::Map, reactions::Reactions, threads::Threads,
};

/// The optional data of a conversation's messages. Allocated on first write, because most conversations have none.
#[derive(Clone, Debug, Default)]
pub(crate) struct Annotations(Option<Box<AnnotationData>>);

#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(crate) struct AnnotationData {
    pub(crate) reactions: Reactions,
    pub(crate) mentions: Mentions,
    pub(crate) threads: Threads,
    /// The pinned messages by `seq`, at most [`PINS_MAX`](crate::limits::PINS_MAX).
    pub(crate) pins: Map<u64, ()>,
    /// Attachments by `seq` and position, at most [`FILES_PER_MESSAGE_MAX`](crate::limits::FILES_PER_MESSAGE_MAX)
    /// per message. May refer to expired files.
    pub(crate) files: Map<(u64, u8), FileId>,
}

static NONE: AnnotationData = AnnotationData {
    reactions: Reactions::new(),
    mentions: Mentions::new(),
    threads: Threads::new(),
    pins: Map::new(),
    files: Map::new(),
};

impl AnnotationData {
    /// A message's attachments in order, including expired ones.
    pub(crate) fn files_of(&self, seq: u64) -> impl Iterator<Item = FileId> {
        let from = self.files.after(Bound::Included(&(seq, 0)));
        from.take_while(move |((of, _), _)| *of == seq).map(|(_, file)| *file)
    }
}

impl Annotations {
    /// Removes the data of a deleted message.
    pub(crate) fn forget(&mut self, seq: u64) {
        if let Some(kinds) = &mut self.0 {
            kinds.reactions.forget(seq);
            kinds.mentions.forget(seq);
            kinds.threads.forget(seq);
            kinds.pins.remove(&seq);
            for at in (0..).take(kinds.files_of(seq).count()) {
                kinds.files.remove(&(seq, at));
            }
        }
    }
}

impl Deref for Annotations {
    type Target = AnnotationData;

    fn deref(&self) -> &AnnotationData {
        self.0.as_deref().unwrap_or(&NONE)
    }
}

impl DerefMut for Annotations {
    fn deref_mut(&mut self) -> &mut AnnotationData {
        self.0.get_or_insert_default()
    }
}

impl PartialEq for Annotations {
    fn eq(&self, other: &Self) -> bool {
        **self == **other
    }
}

impl Eq for Annotations {}
