//! Checks on a log's directory that do not open the log.

use std::path::PathBuf;

use crate::{
    Error, Io,
    format::{
        manifest::{MANIFEST, ManifestFile},
        segment, slot_file,
        vote::{VOTE, VoteFile},
    },
    recovery,
};

/// The names of all files in the directory.
pub(crate) fn list(io: &dyn Io) -> Result<Vec<String>, Error> {
    io.list().map_err(Error::io("list", &io.path("")))
}

/// In a directory without a log, finds an unrelated file that creating one would replace.
pub(crate) fn foreign_file(io: &dyn Io) -> Result<Option<PathBuf>, Error> {
    for kind in [MANIFEST, VOTE] {
        if slot_file::is_foreign(io, kind)? {
            return Ok(Some(io.path(kind.name)));
        }
    }
    for id in list(io)?.iter().filter_map(|name| segment::id_of(name)) {
        if segment::is_foreign(io, id)? {
            return Ok(Some(io.path(&segment::name_of(id))));
        }
    }
    Ok(None)
}

/// Whether the directory has a log: a readable manifest, a vote file with a non-zero epoch, or a segment with a
/// batch. Without a manifest, the log is damaged.
pub(crate) fn holds_log(io: &dyn Io) -> Result<bool, Error> {
    let or_newer = |contents: Result<bool, Error>| match contents {
        Err(Error::Version { .. }) => Ok(true),
        contents => contents,
    };
    let manifest = ManifestFile::open(io).map(|(_, manifest)| manifest.is_ok());
    let vote = || VoteFile::open(io).map(|(_, vote)| vote.is_ok_and(|vote| vote.epoch > 0));
    if or_newer(manifest)? || or_newer(vote())? {
        return Ok(true);
    }
    for id in list(io)?.iter().filter_map(|name| segment::id_of(name)) {
        if recovery::unlisted_batch(io, id)?.is_some() {
            return Ok(true);
        }
    }
    Ok(false)
}
