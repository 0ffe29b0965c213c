//! Sections: what the state has that V1 cannot say stands behind the parts of V1, one section for each kind of
//! thing.
//!
//! What always holds:
//! - A state that needs no section is written as V1: so nodes of two builds write the same bytes as long as nobody
//!   uses what only the newer one knows.
//! - Tags ascend and no section is empty, so that there is one way to write a state.
//! - An unknown tag is of a later version: then nothing of the checkpoint counts.

use alloc::{boxed::Box, vec::Vec};

use serde::{Deserialize, Serialize};

use crate::{
    checkpoint::{
        CheckpointError, Version, access, face, file,
        input::{Fault, Input},
        output::{Output, Written},
        talk, team,
    },
    command::is_encoded_as,
    hash, setting,
    state::State,
};

/// A kind of thing that V1 cannot say.
pub(crate) struct Section {
    /// The section's tag, given once, and never to anything else.
    pub(crate) tag: u8,
    /// The state's items of this kind, in the one right order. An item is no longer than a part: small things
    /// share one.
    pub(crate) items: fn(&State) -> Items<'_>,
    /// Take up the next item; none when it cannot stand there.
    pub(crate) take: fn(&mut State, &[u8]) -> Option<()>,
}

pub(crate) type Items<'a> = Box<dyn Iterator<Item = Vec<u8>> + 'a>;

/// All that this build knows, tags ascending.
pub(crate) const SECTIONS: &[Section] = &[
    team::INVITES,
    team::RESETS,
    team::PROFILES,
    team::AUDIT,
    team::FOR_NEWCOMERS,
    team::ARCHIVED,
    team::RUNNERS,
    team::SUSPENDED,
    team::KEPT_SESSIONS,
    team::PREFERENCES,
    team::GROUPS,
    setting::RETENTION,
    team::KEPT,
    talk::EMOJI,
    talk::REACTIONS,
    talk::MENTIONS,
    talk::THREADS,
    talk::PINS,
    talk::SAVED,
    file::LIMITS,
    file::FILES,
    file::PIECES,
    file::ATTACHED,
    face::PICTURES,
    face::TEAM_EMOJI,
    access::RESET_ISSUERS,
    access::CAPPED_RETENTION,
    access::CHANNEL_CREATORS,
    access::MEMBER_ADDERS,
    access::TOMBSTONE_NAMES,
    access::TOMBSTONE_MEMBERS,
    file::UPLOAD_METADATA,
];

/// How a section begins. Its items follow, each with its length.
#[derive(Clone, Copy, Debug, Deserialize, Serialize)]
struct SectionPart {
    tag: u8,
    items: u64,
}

/// The sections that a state has, on their way out.
pub(super) struct Sections<'a>(Vec<(SectionPart, Items<'a>)>);

impl<'a> Sections<'a> {
    pub(super) fn of(state: &'a State, known: &[Section]) -> Self {
        let all = known.iter().filter_map(|Section { tag, items, .. }| {
            let part = SectionPart { tag: *tag, items: items(state).map(|_| 1).sum() };
            (part.items > 0).then(|| (part, items(state)))
        });
        Self(all.collect())
    }

    /// The oldest version that can say everything in these sections.
    pub(super) const fn version(&self) -> Version {
        if self.0.is_empty() { Version::V1 } else { Version::V2 }
    }

    pub(super) fn write(self, output: &mut Output<'_>) -> Written {
        for (part, mut items) in self.0 {
            output.put(&part)?;
            items.try_for_each(|item| output.put_raw(&item))?;
        }
        Ok(())
    }
}

/// All sections of a checkpoint, which has one at least.
pub(super) fn read(
    input: &mut Input<'_>,
    state: &mut State,
    known: &[Section],
) -> Result<(), Fault> {
    let mut last = None;
    while last.is_none() || !input.is_at_end()? {
        let SectionPart { tag, items } = input.part()?;
        input.made((items > 0 && last < Some(tag)).then_some(()))?;
        let section = known.iter().find(|section| section.tag == tag);
        let section = section.ok_or(CheckpointError::UpgradeNeeded)?;
        let mut read = hash::START;
        for _ in 0..items {
            let item = input.raw()?;
            read = hash::continued(read, item);
            let taken = (section.take)(state, item);
            input.made(taken)?;
        }
        // In another order, or with one twice, it would be a second way to write the state.
        let known = (section.items)(state);
        let again = known.fold(hash::START, |hash, item| hash::continued(hash, &*item));
        input.made((again == read).then_some(()))?;
        last = Some(tag);
    }
    Ok(())
}

/// The item that these bytes are the one encoding of.
pub(crate) fn item<'a, T: Deserialize<'a> + Serialize>(bytes: &'a [u8]) -> Option<T> {
    let (item, rest) = postcard::take_from_bytes::<T>(bytes).ok()?;
    (rest.is_empty() && is_encoded_as(&item, bytes)).then_some(item)
}

/// The items of a section, encoded one at a time.
pub(crate) fn all<'a>(items: impl Iterator<Item = impl Serialize> + 'a) -> Items<'a> {
    Box::new(items.map(|item| match postcard::to_extend(&item, Vec::new()) {
        Ok(bytes) => bytes,
        Err(error) => unreachable!("an item of a section encodes: {error}"),
    }))
}
