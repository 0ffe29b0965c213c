//! The on-disk format specified in `FORMAT.md`, with one module per record type.

pub(crate) mod batch;
pub(crate) mod codec;
pub(crate) mod directory;
pub(crate) mod footer;
pub(crate) mod manifest;
pub(crate) mod payload;
pub(crate) mod seal;
pub(crate) mod segment;
pub(crate) mod slots;
pub(crate) mod sparse;
pub(crate) mod vote;
pub(crate) mod window;
