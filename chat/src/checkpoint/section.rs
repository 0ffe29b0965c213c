//! Checkpoint sections: data that V1 cannot represent follows the V1 parts, one section per kind.
//!
//! Invariants:
//! - A state that needs no section is written as V1, so two builds write the same bytes until a newer feature is
//!   used.
//! - Tags ascend and no section is empty, so the encoding is canonical.
//! - An unknown tag comes from a later version, and the whole checkpoint is rejected.

use alloc::{boxed::Box, sync::Arc, vec::Vec};
use core::iter;

use serde::{Deserialize, Serialize};

use crate::{
    channels::Channel,
    checkpoint::{
        CheckpointError, Version,
        input::{Input, ReadError},
        output::{Output, WriteResult},
    },
    conversations::Conversation,
    hash,
    id::{AccountId, ConversationId, SessionId},
    policy::Policy,
    sessions::Session,
    state::State,
};

/// The codec of one section.
pub(crate) struct Section {
    /// The section's tag, which is never reused.
    pub(crate) tag: u8,
    /// The section's name in errors and policy violations.
    pub(crate) name: &'static str,
    /// Encodes the section's items in canonical order. Small values are batched into one item.
    pub(crate) items: fn(&State) -> Items<'_>,
    /// Loads the next item. Returns `None` only if the state cannot represent it, or if it could make a query or the
    /// fold panic. Every other rule belongs in `check`.
    pub(crate) load: fn(&mut State, &[u8]) -> Option<()>,
    /// Checks the [policy rules](crate::policy) of the section's data.
    pub(crate) check: fn(&State, &mut Policy),
}

pub(crate) type Items<'a> = Box<dyn Iterator<Item = Vec<u8>> + 'a>;

/// A section's header. Its length-prefixed items follow.
#[derive(Clone, Copy, Debug, Deserialize, Serialize)]
struct SectionPart {
    tag: u8,
    items: u64,
}

/// The non-empty sections of a state, ready to be written.
pub(super) struct Sections<'a>(Vec<(SectionPart, Items<'a>)>);

impl<'a> Sections<'a> {
    pub(super) fn of(state: &'a State, known: &[Section]) -> Self {
        let all = known.iter().filter_map(|Section { tag, items, .. }| {
            let part = SectionPart { tag: *tag, items: items(state).map(|_| 1).sum() };
            (part.items > 0).then(|| (part, items(state)))
        });
        Self(all.collect())
    }

    /// The oldest version that can represent these sections.
    pub(super) const fn version(&self) -> Version {
        if self.0.is_empty() { Version::V1 } else { Version::V2 }
    }

    pub(super) fn write(self, output: &mut Output<'_>) -> WriteResult {
        for (part, mut items) in self.0 {
            output.put(&part)?;
            items.try_for_each(|item| output.put_raw(&item))?;
        }
        Ok(())
    }
}

/// Reads the sections of a V2 checkpoint, which has at least one.
pub(super) fn read(
    input: &mut Input<'_>,
    state: &mut State,
    known: &[Section],
) -> Result<(), ReadError> {
    let mut last = None;
    while last.is_none() || !input.is_at_end()? {
        input.enter("section_header");
        let SectionPart { tag, items } = input.part()?;
        input.or_malformed((items > 0 && last < Some(tag)).then_some(()))?;
        let section = known.iter().find(|section| section.tag == tag);
        let section = section.ok_or(CheckpointError::UpgradeNeeded)?;
        input.enter(section.name);
        let mut read = hash::START;
        for _ in 0..items {
            let item = input.raw()?;
            read = hash::with_bytes(read, item);
            let taken = (section.load)(state, item);
            input.or_malformed(taken)?;
        }
        // Reject reordered, duplicate or overlong items, which would be a second encoding of the same state.
        let known = (section.items)(state);
        let again = known.fold(hash::START, |hash, item| hash::with_bytes(hash, &item));
        input.or_malformed((again == read).then_some(()))?;
        last = Some(tag);
    }
    Ok(())
}

/// Decodes an item. [`read`] checks that its encoding is canonical.
pub(crate) fn item<'a, T: Deserialize<'a>>(bytes: &'a [u8]) -> Option<T> {
    let (item, rest) = postcard::take_from_bytes::<T>(bytes).ok()?;
    rest.is_empty().then_some(item)
}

/// The items of a section, encoded one at a time.
pub(crate) fn all<'a>(items: impl Iterator<Item = impl Serialize> + 'a) -> Items<'a> {
    Box::new(items.map(|item| match postcard::to_vec(&item) {
        Ok(bytes) => bytes,
        Err(error) => unreachable!("an item of a section encodes: {error}"),
    }))
}

/// Maximum number of small values batched into one item.
const BATCH_MAX: usize = 256;

/// Iterates over all conversations.
pub(crate) fn conversations(
    state: &State,
) -> impl Iterator<Item = (ConversationId, &Conversation)> {
    state.conversations.iter().map(|(id, conversation)| (*id, &**conversation))
}

/// Iterates over all channels, including those in their undo period.
pub(crate) fn channels(state: &State) -> impl Iterator<Item = (ConversationId, &Channel)> {
    state.conversations.keys().filter_map(|id| Some((*id, state.channel_at(*id)?)))
}

/// Iterates over the sessions of all accounts.
pub(crate) fn sessions(state: &State) -> impl Iterator<Item = ((AccountId, SessionId), &Session)> {
    state.accounts.iter().flat_map(|(account, known)| {
        known.sessions.iter().map(move |(id, session)| ((account, *id), session))
    })
}

pub(crate) fn conversation_mut(state: &mut State, id: ConversationId) -> Option<&mut Conversation> {
    state.conversations.get_mut(&id).map(Arc::make_mut)
}

/// Batches small values into items.
pub(crate) fn batched<T>(mut values: impl Iterator<Item = T>) -> impl Iterator<Item = Vec<T>> {
    iter::from_fn(move || {
        let part: Vec<T> = values.by_ref().take(BATCH_MAX).collect();
        (!part.is_empty()).then_some(part)
    })
}
