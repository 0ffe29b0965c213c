//! The file `CHECK` in the data directory, which carries the state of the check across restarts.
//!
//! Its only content is its length, so it needs no space on a full disk: twice the number of loads in a row that began
//! and did not end, plus one if checkpoints were left out. It is absent while both are zero.
//!
//! It has to outlast only the process, and no data depends on it. So it is not synced, and a failure is only logged.

use std::{io, sync::Arc};

use wal::Io;

const FILE: &str = "CHECK";

#[derive(Debug)]
pub(super) struct Marker {
    io: Arc<dyn Io>,
    length: u64,
}

impl Marker {
    pub(super) fn read(io: Arc<dyn Io>) -> Self {
        let length = io.open(FILE).and_then(|file| file.len()).unwrap_or(0);
        Self { io, length }
    }

    pub(super) const fn unfinished_loads(&self) -> u64 {
        self.length / 2
    }

    pub(super) const fn is_behind(&self) -> bool {
        self.length % 2 == 1
    }

    pub(super) fn set_unfinished_loads(&mut self, count: u64) {
        self.store(count.saturating_mul(2) | u64::from(self.is_behind()));
    }

    pub(super) fn set_behind(&mut self, is_behind: bool) {
        self.store((self.length & !1) | u64::from(is_behind));
    }

    fn store(&mut self, length: u64) {
        if std::mem::replace(&mut self.length, length) != length
            && let Err(error) = self.write()
        {
            tracing::warn!(path = %self.io.path(FILE).display(), %error, "cannot update the marker of the checkpoint check");
        }
    }

    fn write(&self) -> io::Result<()> {
        if self.length == 0 {
            return self.io.remove(FILE);
        }
        self.io.open(FILE).or_else(|_missing| self.io.create(FILE))?.set_len(self.length)
    }
}
