//! Read-only inspection of a log and its archive: the contents of each file, and the result that recovery would
//! have.
//!
//! Invariants:
//! - nothing is written (the log is opened through an [`Overlay`]);
//! - only recovery decides whether the log is intact; the other figures are informational.

#![warn(clippy::indexing_slicing, clippy::arithmetic_side_effects)]

mod archive;
mod segments;

use std::sync::Arc;

use self::segments::{FooterChecks, Views};
pub use self::{
    archive::ArchiveView,
    segments::{SegmentState, SegmentView},
};
use crate::{
    Error, Found, HardState, Identity, Io, Log, Options, Overlay, Recovery,
    error::is_media_error,
    format::{
        manifest,
        manifest::{MANIFEST, Manifest},
        segment, slot_file,
        slot_file::Slot,
        vote,
        vote::{VOTE, VoteState},
    },
    recovery::Footers,
};

/// The result of inspecting a log.
#[derive(Debug)]
pub struct Inspection {
    /// The result that opening the log would have.
    pub contents: Result<Recovery, Error>,
    /// The log's identity from its manifest or, failing that, its vote file.
    pub identity: Option<Identity>,
    /// The number of times that the log has been opened, from its manifest.
    pub epoch: Option<u32>,
    /// `MANIFEST`.
    pub manifest: SlotFile,
    /// `VOTE`.
    pub vote: SlotFile,
    /// Term and vote from `VOTE`.
    pub voted: Option<HardState>,
    /// The first corrupt locations in segments. Filled only if a disk error prevents opening the log.
    pub places: Vec<Found>,
    /// All listed or existing segments: those in use in batch order, then the others by number.
    pub segments: Vec<SegmentView>,
    /// The archive; empty if the log's identity is unknown.
    pub archive: ArchiveView,
}

/// A file of two slots.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub struct SlotFile {
    /// Whether the file exists.
    pub exists: bool,
    /// Both slots.
    pub slots: [SlotState; 2],
}

/// The state of a slot.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub enum SlotState {
    /// Nothing was ever written to it.
    #[default]
    Empty,
    /// A valid state. The slot with the higher sequence number is current.
    Readable {
        /// The file's write count.
        seq: u64,
    },
    /// The slot fails its checksum: a torn write, or corruption.
    Unreadable,
    /// A state of a newer version.
    Newer,
}

/// Inspects the log in `io`, holding its lock so that it cannot change.
///
/// # Errors
/// If the log is missing, in use or of a newer version, or its directory is unreadable. Corruption is reported in
/// the result.
pub fn inspect(io: &Arc<dyn Io>) -> Result<Inspection, Error> {
    inspect_at(io, Depth::AsOpened)
}

/// Like [`inspect`], but reads every byte of the batches, the footers and the archive.
///
/// # Errors
/// As [`inspect`].
pub fn verify(io: &Arc<dyn Io>) -> Result<Inspection, Error> {
    inspect_at(io, Depth::EveryByte)
}

/// The amount of data to read.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum Depth {
    /// Only the data that recovery reads.
    AsOpened,
    EveryByte,
}

/// Drops cached segment pages, which could hide corruption on disk.
fn drop_caches(io: &dyn Io) -> Result<(), Error> {
    let names = io.list().map_err(Error::io("list", &io.path("")))?;
    for name in names.iter().filter(|name| segment::id_of(name).is_some()) {
        let dropped = io.open(name).and_then(|file| file.drop_cache(0..u64::MAX));
        dropped.map_err(Error::io("drop the cache of", &io.path(name)))?;
    }
    Ok(())
}

fn inspect_at(io: &Arc<dyn Io>, depth: Depth) -> Result<Inspection, Error> {
    // Recovery writes to a second overlay; this one mirrors the directory.
    let below = Overlay::over(Arc::clone(io))?;
    let manifest_slots = slot_file::read_both(&below, MANIFEST)?;
    let vote_slots = slot_file::read_both(&below, VOTE)?;
    let manifest = newest(manifest_slots.as_ref()).and_then(manifest::decode);
    let vote = newest(vote_slots.as_ref()).and_then(vote::decode);
    let below: Arc<dyn Io> = Arc::new(below);
    if !Log::exists(&below)? {
        return Err(Error::Missing { path: below.path(MANIFEST.name) });
    }
    let mut opened = open(&below, Footers::Used)?;
    let mut checks = FooterChecks::of(opened.as_ref().ok().map(|opened| &opened.0));
    if depth == Depth::EveryByte {
        drop(opened);
        drop_caches(&*below)?;
        opened = open(&below, Footers::Ignored)?;
        if let Ok((log, _)) = &opened {
            checks.compare(log);
        }
    }
    let made = opened.as_ref().ok().map(|(log, _)| log.manifest());
    let is_unreadable =
        |error: &Error| matches!(error, Error::Io { source, .. } if is_media_error(source));
    let locate_damage = opened.as_ref().is_err_and(is_unreadable);
    let Views { views: segments, places } =
        segments::view_all(&*below, manifest.as_ref().or(made), &checks, locate_damage)?;
    let identity = identity_of(manifest.as_ref(), vote.as_ref());
    let above: Arc<dyn Io> = Arc::new(Overlay::over(Arc::clone(&below))?);
    let archive = identity.map(|identity| archive::view(&above, identity, depth)).transpose()?;
    Ok(Inspection {
        contents: opened.map(|opened| opened.1),
        identity,
        epoch: manifest.map(|manifest| manifest.epoch),
        manifest: slot_file(manifest_slots.as_ref()),
        vote: slot_file(vote_slots.as_ref()),
        voted: vote.map(|vote| vote.hard_state),
        places,
        segments,
        archive: archive.unwrap_or_default(),
    })
}

/// Opens the log on an overlay. Corruption and read errors go into the inner result.
fn open(below: &Arc<dyn Io>, footers: Footers) -> Result<Result<(Log, Recovery), Error>, Error> {
    let above: Arc<dyn Io> = Arc::new(Overlay::over(Arc::clone(below))?);
    match Log::open_with(above, Options { spare_segments: 0, ..Options::default() }, footers) {
        Err(error @ (Error::Version { .. } | Error::Locked { .. })) => Err(error),
        opened => Ok(opened),
    }
}

fn identity_of(manifest: Option<&Manifest>, vote: Option<&VoteState>) -> Option<Identity> {
    manifest.map(|manifest| manifest.identity).or_else(|| vote.map(|vote| vote.identity))
}

fn newest(slots: Option<&[Slot; 2]>) -> Option<&[u8]> {
    let states = slots?.iter().filter_map(|slot| match slot {
        Slot::State { seq, body, .. } => Some((*seq, body.as_slice())),
        Slot::Empty | Slot::Bad | Slot::Version(_) => None,
    });
    states.max_by_key(|state| state.0).map(|state| state.1)
}

fn slot_file(slots: Option<&[Slot; 2]>) -> SlotFile {
    let Some(slots) = slots else { return SlotFile::default() };
    let state = |slot: &Slot| match slot {
        Slot::Empty => SlotState::Empty,
        Slot::State { seq, .. } => SlotState::Readable { seq: *seq },
        Slot::Bad => SlotState::Unreadable,
        Slot::Version(_) => SlotState::Newer,
    };
    SlotFile { exists: true, slots: slots.each_ref().map(state) }
}
