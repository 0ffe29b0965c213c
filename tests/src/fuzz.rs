//! Fuzz targets for every parser of bytes from a disk, a peer or a client.
//!
//! `cargo fuzz-all` runs them under libFuzzer; `cargo test` runs them on the corpus and a fixed number of
//! mutations.
//!
//! Invariant: a target depends only on its input, never panics, and never allocates above its limit.

#[cfg(feature = "node-parsers")]
mod address_list;
mod app;
mod archive_files;
mod checkpoint;
#[cfg(feature = "node-parsers")]
mod import;
#[cfg(feature = "node-parsers")]
mod joining;
#[cfg(feature = "node-parsers")]
mod linked_page;
#[cfg(feature = "node-parsers")]
mod markdown;
#[cfg(feature = "node-parsers")]
mod mcp;
mod mutate;
#[cfg(feature = "node-parsers")]
mod node;
#[cfg(feature = "node-parsers")]
mod offsite;
#[cfg(feature = "node-parsers")]
mod one_time_code;
mod parsers;
#[cfg(feature = "node-parsers")]
mod push;
mod shared_entry;
#[cfg(feature = "node-parsers")]
mod slack_api;
mod slack_payload;
#[cfg(feature = "node-parsers")]
mod sso;
mod wal_files;
mod wal_ops;

pub use self::mutate::mutate;
use crate::crash::Allocations;

/// A fuzz target.
#[derive(Clone, Copy, Debug)]
pub struct Target {
    /// The target's name, which also names its corpus directory `tests/fuzz/corpus/NAME`.
    pub name: &'static str,
    /// Runs an input and returns whether it was accepted. Panics on a bug.
    pub run: fn(&[u8]) -> bool,
    /// Returns the initial inputs, which the real encoders produce.
    pub seeds: fn() -> Vec<Vec<u8>>,
    /// Returns the largest single allocation that is allowed for an input of this many bytes.
    pub allocation_max: fn(usize) -> usize,
    /// Number of mutations that `cargo test` tries.
    pub rounds: usize,
}

impl Target {
    /// Runs an input and returns whether it was accepted. Also checks its largest allocation, if [`Allocations`] is
    /// the global allocator.
    ///
    /// # Panics
    /// When the input triggers a bug.
    #[must_use]
    pub fn check(&self, input: &[u8]) -> bool {
        let measure = || Allocations::largest(|| (self.run)(input));
        let bound = (self.allocation_max)(input.len());
        let (mut is_accepted, mut largest) = measure();
        if largest > bound {
            // The first input that needs a static table builds it. Only what a second run allocates is its own cost.
            (is_accepted, largest) = measure();
        }
        let len = input.len();
        assert!(largest <= bound, "{largest} bytes at once for {len} of input, at most {bound}");
        is_accepted
    }
}

/// All fuzz targets.
pub const TARGETS: &[Target] = &[
    archive_files::TARGET,
    wal_files::TARGET,
    wal_ops::TARGET,
    parsers::WIRE,
    shared_entry::TARGET,
    app::REQUESTS,
    app::CHECKPOINT,
    parsers::COMMAND,
    checkpoint::TARGET,
    parsers::CLUSTER_CONFIG,
    parsers::NAMES,
    slack_payload::TARGET,
    #[cfg(feature = "node-parsers")]
    slack_api::TARGET,
    #[cfg(feature = "node-parsers")]
    mcp::TARGET,
    #[cfg(feature = "node-parsers")]
    node::TOML,
    #[cfg(feature = "node-parsers")]
    node::GENESIS,
    #[cfg(feature = "node-parsers")]
    node::BACKUP,
    #[cfg(feature = "node-parsers")]
    node::CLIENT_JSON,
    #[cfg(feature = "node-parsers")]
    node::CLIENT_QUERIES,
    #[cfg(feature = "node-parsers")]
    node::CLIENT_HEADERS,
    #[cfg(feature = "node-parsers")]
    markdown::TARGET,
    #[cfg(feature = "node-parsers")]
    sso::PROVIDER,
    #[cfg(feature = "node-parsers")]
    sso::NAMES,
    #[cfg(feature = "node-parsers")]
    sso::TICKET,
    #[cfg(feature = "node-parsers")]
    one_time_code::TARGET,
    #[cfg(feature = "node-parsers")]
    address_list::TARGET,
    #[cfg(feature = "node-parsers")]
    linked_page::TARGET,
    #[cfg(feature = "node-parsers")]
    push::SUBSCRIPTION,
    #[cfg(feature = "node-parsers")]
    push::PREFERENCES,
    #[cfg(feature = "node-parsers")]
    import::ZIP,
    #[cfg(feature = "node-parsers")]
    import::SLACK,
    #[cfg(feature = "node-parsers")]
    import::MATTERMOST,
    #[cfg(feature = "node-parsers")]
    import::MAPPING,
    #[cfg(feature = "node-parsers")]
    joining::TOKEN,
    #[cfg(feature = "node-parsers")]
    joining::MESSAGE,
    #[cfg(feature = "node-parsers")]
    offsite::INDEX,
    #[cfg(feature = "node-parsers")]
    offsite::TAIL,
    #[cfg(feature = "node-parsers")]
    offsite::SECRETS,
];
