//! A small, empty log of node 1, for tests that need a real one.

use std::{path::Path, sync::Arc};

use engine::{
    clock::Clock,
    fold::{Fold, Publisher},
    history::{Start, Store},
    metrics::FoldMetrics,
};
use replicated_log::{applier::Applier, history::History, setup::Tuning};
use wal::{Archive, Identity, Io, Log, Options, RealIo};

const IDENTITY: Identity = Identity { cluster: 1, node: 1, store: 1 };

/// Returns options for small segments without preallocated spares.
pub(crate) fn options() -> Options {
    Options {
        segment_bytes: 1 << 20,
        small_segment_bytes: 1 << 20,
        spare_segments: 0,
        ..Options::default()
    }
}

/// Creates and opens a log in `dir`.
pub(crate) fn create(dir: &Path, options: Options) -> Log {
    let io: Arc<dyn Io> = Arc::new(RealIo::new(dir).unwrap());
    Log::create(&io, IDENTITY, &options).unwrap();
    Log::open(io, options).unwrap().0
}

/// Returns a store of the log in `dir`, with an empty archive.
pub(crate) fn store(dir: &Path, log: &Log) -> Store {
    let io: Arc<dyn Io> = Arc::new(RealIo::new(dir).unwrap());
    Store { archive: Archive::open(io, IDENTITY, &options()).unwrap(), reader: log.reader() }
}

/// Returns a fold that applies the entries of `reader` after `state`, and its applier. It writes no checkpoints.
pub(crate) fn fold(
    state: chat::State,
    reader: wal::Reader,
    clock: &Arc<Clock>,
    metrics: FoldMetrics,
) -> (Fold, Arc<Applier<machine::Chat>>) {
    let publisher = Arc::new(Publisher::new(&state, Arc::clone(clock), metrics));
    let mut start = Start::new(machine::Chat(state));
    start.at.index = election::Index(start.state.applied());
    let observer = Arc::clone(&publisher);
    let applier = Applier::new(
        start,
        reader,
        History::default(),
        clock.log_clock(),
        observer,
        &Tuning::default(),
    );
    let applier = Arc::new(applier);
    (Fold::new(Arc::clone(&applier), publisher), applier)
}

/// Returns a fold that stays at this state.
pub(crate) fn fold_at(state: chat::State) -> Fold {
    let dir = tempfile::tempdir().unwrap();
    fold(
        state,
        create(dir.path(), options()).reader(),
        &Arc::new(Clock::start()),
        engine::metrics::Metrics::new().fold,
    )
    .0
}
