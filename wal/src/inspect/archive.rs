//! Inspection of the archive's checkpoints and history.

#![warn(clippy::indexing_slicing, clippy::arithmetic_side_effects)]

use std::sync::Arc;

use super::Depth;
use crate::{Archive, CheckpointId, Error, Found, Identity, Io, Options};

/// Checkpoints and history.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct ArchiveView {
    /// The checkpoints, newest first.
    pub checkpoints: Vec<CheckpointId>,
    /// The last index covered by the history.
    pub upto: u64,
    /// Total size of all files.
    pub bytes: u64,
    /// Corrupt locations.
    pub found: Vec<Found>,
}

/// Inspects the archive in `io`. Opening it may write to `io`.
pub(super) fn view(
    io: &Arc<dyn Io>,
    identity: Identity,
    depth: Depth,
) -> Result<ArchiveView, Error> {
    let archive = match Archive::open(Arc::clone(io), identity, &Options::default()) {
        Err(Error::Damaged { path, offset, damage }) => {
            let found = vec![Found { path, offset, damage }];
            return Ok(ArchiveView { found, ..ArchiveView::default() });
        }
        opened => opened?,
    };
    let mut corruptions = Vec::new();
    if depth == Depth::EveryByte {
        let mut scrub = archive.scrub();
        while scrub.step(&mut corruptions)? > 0 {}
    }
    let found = corruptions.into_iter().filter_map(|corruption| {
        let Error::Rotten { path, offset, damage } = corruption.error else { return None };
        Some(Found { path, offset, damage })
    });
    Ok(ArchiveView {
        checkpoints: archive.checkpoints(),
        upto: archive.upto(),
        bytes: archive.bytes(),
        found: found.collect(),
    })
}
