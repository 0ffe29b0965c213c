//! Full-text search: query parsing, matching and the index.
//!
//! ```text
//! Größe from:ann ──► Query: words, and filters on conversation, author and time
//! message body   ──► Normalized: lowercase, no accents ──► matches and their positions
//! many bodies    ──► terms and their positions ──► index segments: candidate messages
//! ```
//!
//! The index is our own. tantivy is faster for phrases and whole words, but slower for the substring matches that
//! search promises. Its index is twice as large, erasing one message rewrites far more, and permissions would still
//! need our own scan. `docs/benchmarks.md` has the figures.
//!
//! Invariant: whether a message matches depends only on its body, the names of its attachments and the query. The
//! index is an optimisation: without it, or parts of it, a search returns the same results more slowly.
//!
//! File names are not indexed. They are matched in the chat state, so a deleted or expired file leaves nothing to
//! erase here.

mod builder;
mod dictionary;
mod excerpt;
mod index;
mod paged_file;
mod postings;
pub mod query;
mod segment;
mod terms;

use std::ops::Range;

pub use self::{
    builder::{IndexThread, Sources},
    excerpt::excerpt,
    index::{CandidateFilter, TextIndex},
    query::{Filters, Query, QueryError, Words},
};

/// Limits a range to a bit set of this size, which panics beyond it. A block's range may have no end.
fn clamp(range: Range<usize>, size: usize) -> Range<usize> {
    let end = range.end.min(size);
    range.start.min(end)..end
}
