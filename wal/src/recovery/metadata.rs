//! Loads `MANIFEST` and `VOTE`, and reconstructs one of them if it is unusable.
//!
//! ```text
//! VOTE lost        identity from the manifest, vote from the log: see `recover`
//! MANIFEST lost    identity, epoch and purge point from VOTE, segments from their headers;
//!                  a further segment may be missing unnoticed
//! both lost        error
//! ```
//!
//! Invariant: nothing is written or guessed; any inconsistency is an error.

#![warn(clippy::indexing_slicing, clippy::arithmetic_side_effects)]

use super::sector_scan::damaged;
use crate::{
    HardState, Io,
    error::{Damage, Error},
    format::{
        directory::{holds_log, list},
        manifest::{DROPPED, Listed, MANIFEST, Manifest, ManifestFile, SEGMENTS_MAX},
        segment,
        vote::{VOTE, VoteFile, VoteState},
    },
    log::anchor::Anchor,
};

/// The contents of both metadata files.
#[derive(Debug)]
pub(crate) struct Metadata {
    pub(crate) manifest: Manifest,
    pub(crate) vote: VoteState,
    /// The reason why the file is unusable, if it is.
    pub(super) manifest_damage: Option<Damage>,
    pub(super) vote_damage: Option<Damage>,
}

impl Metadata {
    /// Opens both files.
    pub(crate) fn open(io: &dyn Io) -> Result<(ManifestFile, VoteFile, Self), Error> {
        let (manifest_file, manifest) = ManifestFile::open(io)?;
        let (vote_file, vote) = VoteFile::open(io)?;
        Ok((manifest_file, vote_file, Self::of(io, manifest, vote)?))
    }

    /// Combines the results of reading both files.
    fn of(
        io: &dyn Io,
        manifest: Result<Manifest, Damage>,
        vote: Result<VoteState, Damage>,
    ) -> Result<Self, Error> {
        if manifest.is_err() && !holds_log(io)? {
            return Err(Error::Missing { path: io.path(MANIFEST.name) });
        }
        match (manifest, vote) {
            (Err(_), Err(damage)) => Err(damaged(&io.path(VOTE.name), 0, damage)),
            (Err(damage), Ok(vote)) => Self::of_vote(io, vote, damage),
            (Ok(manifest), Err(damage)) => {
                let vote = VoteState {
                    identity: manifest.identity,
                    hard_state: HardState::default(),
                    durable_seq: 0,
                    bindings: 0,
                    epoch: manifest.epoch,
                    purged_seq: manifest.anchor.seq,
                };
                Ok(Self { manifest, vote, manifest_damage: None, vote_damage: Some(damage) })
            }
            (Ok(manifest), Ok(vote)) if vote.identity != manifest.identity => {
                Err(damaged(&io.path(VOTE.name), 0, Damage::Misplaced))
            }
            // The manifest is written first, so it is never older than the vote file.
            (Ok(manifest), Ok(vote))
                if vote.epoch > manifest.epoch || vote.purged_seq > manifest.anchor.seq =>
            {
                Self::of_vote(io, vote, Damage::Stale)
            }
            (Ok(manifest), Ok(vote)) => {
                Ok(Self { manifest, vote, manifest_damage: None, vote_damage: None })
            }
        }
    }

    /// Recovers from the vote file when the manifest is lost.
    fn of_vote(io: &dyn Io, vote: VoteState, damage: Damage) -> Result<Self, Error> {
        let manifest = rebuild(io, &vote)?;
        Ok(Self { manifest, vote, manifest_damage: Some(damage), vote_damage: None })
    }
}

/// Rebuilds the manifest from segment headers; the scan later finds which are in use. A segment with an unreadable
/// header is omitted, and is rejected as unlisted if it may hold a batch. The anchor comes from the first segment
/// after the purged ones; without it, all earlier entries count as lost.
fn rebuild(io: &dyn Io, vote: &VoteState) -> Result<Manifest, Error> {
    let mut segments: Vec<Listed> = Vec::new();
    let mut next_segment: u64 = 1;
    let mut anchor = Anchor::default();
    for id in list(io)?.iter().filter_map(|name| segment::id_of(name)) {
        next_segment = next_segment.max(id.saturating_add(1));
        let Some((identity, mut listed)) = segment::read_header(io, id)? else { continue };
        if (identity, listed.id) != (vote.identity, id) {
            return Err(damaged(&io.path(&segment::name_of(id)), 0, Damage::Misplaced));
        }
        if segments.len() >= SEGMENTS_MAX {
            let path = io.path(MANIFEST.name);
            return Err(Error::TooManySegments { path, limit: SEGMENTS_MAX });
        }
        match before(io, id)? {
            Some(before) if before.seq < vote.purged_seq => listed.first_seq = DROPPED,
            Some(before) if before.seq == vote.purged_seq && before.epoch >= anchor.epoch => {
                anchor = before;
            }
            Some(_) | None => {}
        }
        segments.push(listed);
    }
    Ok(Manifest {
        identity: vote.identity,
        epoch: vote.epoch,
        is_rebuilt: true,
        durable_seq: 0,
        next_segment,
        anchor,
        segments,
    })
}

/// Reads the anchor from a segment's first batch.
fn before(io: &dyn Io, id: u64) -> Result<Option<Anchor>, Error> {
    let Some(mut segment) = segment::open_unlisted(io, id)? else { return Ok(None) };
    segment.distrust_cache()?;
    Ok(Anchor::before(&segment))
}
