//! Search in the texts: what somebody looks for, and whether a text has it.
//!
//! ```text
//! Größe from:ann ──► Query: what must be in the text, where, by whom, when
//! a text         ──► Folded: small letters without accents ──► matches, and where
//! many texts     ──► terms ──► parts of the index: which texts are worth a look
//! ```
//!
//! What always holds: whether a text is found depends on the text and the query alone. The index is only a shortcut:
//! without it, or without parts of it, the same is found, later.

mod builder;
mod excerpt;
mod folded;
mod index;
mod part;
pub(crate) mod query;
mod terms;

pub(crate) use self::{
    builder::{IndexThread, Sources},
    excerpt::excerpt,
    index::{Hints, TextIndex},
    query::{Filters, Mistake, Query, Words},
};
