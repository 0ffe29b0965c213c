//! The flags that several tools share.

use std::{num::NonZero, thread};

use clap::{Args, builder::RangedU64ValueParser};

#[derive(Args, Clone, Copy, Debug)]
pub(crate) struct Seed {
    /// The seed, or the first of several
    #[arg(long, value_name = "S")]
    pub(crate) seed: Option<u64>,
}

impl Seed {
    /// For deterministic tools, which start at 0 by default.
    pub(crate) fn or_zero(self) -> u64 {
        self.seed.unwrap_or(0)
    }

    /// For the tools that run real nodes, which take a fresh seed by default.
    #[cfg(feature = "processes")]
    pub(crate) fn or_fresh(self) -> u64 {
        let now = || std::time::UNIX_EPOCH.elapsed().unwrap_or_default().as_secs();
        self.seed.unwrap_or_else(now)
    }
}

/// Accepts a number from `min` to `max`.
pub(crate) fn between<T: TryFrom<u64>>(min: u64, max: u64) -> RangedU64ValueParser<T> {
    RangedU64ValueParser::new().range(min..=max)
}

pub(crate) fn cpus() -> usize {
    thread::available_parallelism().map_or(1, NonZero::get)
}

/// Ends the program as clap does for invalid arguments.
pub(crate) fn refuse(problem: impl std::fmt::Display) -> ! {
    clap::Error::raw(clap::error::ErrorKind::ValueValidation, format!("{problem}\n")).exit()
}
