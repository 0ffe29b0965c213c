//! Reads Slack and Mattermost exports, and turns them into the steps of an import. It needs no cluster.
//!
//! ```text
//! zip, directory or JSONL ──► source ──► slack, mattermost ──► model ──► plan ──► steps
//!                             (safe paths,   (parse, convert)            (names, sorting,
//!                              size limits)                               splitting)
//! ```
//!
//! It runs in `chatctl`, so nodes never parse an archive. The steps leave out what earlier imports have already added.
//!
//! Invariants:
//! - The same archive, mapping, names and watermarks give the same steps, so an import can resume by step number.
//! - Everything that is left out is counted in [`Skipped`](model::Skipped), with its reason and its place.
//! - Nothing is extracted to disk, and nothing outside the archive is read.

pub mod archive;
pub mod emoji;
pub mod error;
pub mod mapping;
pub mod mattermost;
pub mod mentions;
pub mod model;
mod names;
pub mod plan;
mod skipped;
pub mod slack;
mod sort;
pub mod source;
mod source_key;
pub mod structure;

pub use self::names::Namespace;

/// Returns the directory with other projects' exports, which are not part of the repository.
#[cfg(all(test, feature = "exports"))]
fn public_exports() -> std::path::PathBuf {
    let dir = std::path::PathBuf::from(std::env::var_os("HOLDFAST_EXPORTS").unwrap_or_default());
    assert!(
        dir.is_dir(),
        "HOLDFAST_EXPORTS names no directory. To fix: see docs/internals/testing.md"
    );
    dir
}
