//! The definition of a word and of equal spelling, which search, keywords and mentions share. It also derives names,
//! and decodes text files.
//!
//! The web client has the same rules in `bin/node/assets/search/spelling.js`. Both are tested against `keywords.json`.
//!
//! The search index stores normalized words, so a change to these rules needs a new version of its segments.

mod class;
mod decoding;
mod derived_names;
mod keywords;
mod names;
mod normalize;

pub use self::{
    class::{Class, class, is_unspaced, is_word},
    decoding::decode,
    derived_names::{closest_name, transliterated},
    keywords::{Keywords, split_keywords},
    names::{is_name_punctuation, leading_names},
    normalize::{Normalized, Origin, normalize},
};
