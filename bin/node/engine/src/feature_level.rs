//! The feature level: one number for the commands and entry kinds that a build supports.
//!
//! A cluster's level is stored in its log and rises automatically once every node runs a build that supports the
//! next one. Each new command or entry kind gets a new level and is proposed only after the cluster reaches it, so
//! a rolling upgrade never sends a node an entry that it cannot decode.
//!
//! The levels are documented at their constants: `replication::SETTINGS_LEVEL` and those in `chat::limits`.
//! `chat::Command::level` returns a command's level. A node builds its commands for [`FLOOR_LEVEL`] and above.

use std::sync::OnceLock;

pub use machine::FLOOR_LEVEL;

/// The newest level that this build supports.
pub(crate) const FEATURE_LEVEL: u16 = chat::limits::NEWEST_LEVEL;

const _: () = assert!(FEATURE_LEVEL >= replication::SETTINGS_LEVEL, "the core knows its levels");
const _: () = assert!(!chat::limits::ARE_SHRUNK, "other limits would give other outcomes");

static SUPPORTED: OnceLock<u16> = OnceLock::new();

/// The level that this process supports: `FEATURE_LEVEL`, unless a test overrides it.
pub fn supported() -> u16 {
    *SUPPORTED.get_or_init(|| FEATURE_LEVEL)
}

/// The level below which this process refuses writes: [`FLOOR_LEVEL`], unless a test makes it an older build.
pub(crate) fn floor() -> u16 {
    FLOOR_LEVEL.min(supported())
}

/// Makes this process behave as a build of the given level. Call it at startup.
///
/// # Panics
/// The level was already set or read.
pub fn set_for_test(level: u16) {
    let is_set = SUPPORTED.set(level).is_ok();
    assert!(is_set, "the feature level is set only once");
}
