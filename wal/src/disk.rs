//! The file system abstraction: real I/O, wrapping layers and an in-memory overlay.

pub(crate) mod aligned;
pub(crate) mod io;
pub(crate) mod layer;
pub(crate) mod overlay;
pub(crate) mod platform;
