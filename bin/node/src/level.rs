//! The feature level: what a build understands, as one number.
//!
//! A cluster's level stands in its log and rises by itself when the last node runs a build that understands the
//! next one. A new command or kind of entry belongs to a level of its own, and is proposed only when the cluster
//! has reached that: so a rolling upgrade never gives a node an entry that it cannot read.
//!
//! Level 1 is everything up to 0.1.0. What a later one brings stands at its constant: `replication::SETTINGS_LEVEL`
//! and those in `chat::limits`. A command tells its own: `chat::Command::level`.

use std::sync::OnceLock;

/// The newest level that this build understands.
pub(crate) const FEATURE_LEVEL: u16 = chat::limits::NEWEST_LEVEL;

const _: () = assert!(FEATURE_LEVEL >= replication::SETTINGS_LEVEL, "the core knows its levels");

static UNDERSTOOD: OnceLock<u16> = OnceLock::new();

/// The level that this process understands: [`FEATURE_LEVEL`], except where a test plays a build of another level.
pub(crate) fn understood() -> u16 {
    *UNDERSTOOD.get_or_init(|| FEATURE_LEVEL)
}

/// From now on this process understands only what a build of this level does. Call it at the start.
pub(crate) fn play(level: u16) {
    let played = UNDERSTOOD.set(level).is_ok();
    assert!(played, "a process is one build");
}
