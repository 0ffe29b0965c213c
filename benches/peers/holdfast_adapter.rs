//! Adapter for Holdfast's WAL.

use std::path::Path;

use anyhow::{Context, Result};
use benches::{
    filled_log::{Fill, fill_log, open, scan_through},
    wal::{Figures, Limit, Shape, Workload, run_log},
};
use wal::{Entry, EntryKind, Log, Op, Reader};

use crate::{Stored, System};

/// Appends from threads that each block until their entry is durable.
pub struct Holdfast;

/// Appends from one thread, with a ticket for each writer.
pub struct Tickets;

impl System for Holdfast {
    fn name(&self) -> &'static str {
        "ours"
    }

    fn run(&self, dir: &Path, workload: Workload, limit: Limit) -> Result<Figures> {
        run_log(dir, workload, Shape::Writers, limit)
    }

    fn fill(&self, dir: &Path, fill: Fill) -> Result<()> {
        fill_log(dir, fill)
    }

    fn open(&self, dir: &Path) -> Result<Box<dyn Stored>> {
        let (log, _) = open(dir)?;
        Ok(Box::new(Opened { reader: log.reader(), log }))
    }
}

impl System for Tickets {
    fn name(&self) -> &'static str {
        "ours, tickets"
    }

    fn run(&self, dir: &Path, workload: Workload, limit: Limit) -> Result<Figures> {
        run_log(dir, workload, Shape::Tickets, limit)
    }

    fn fill(&self, dir: &Path, fill: Fill) -> Result<()> {
        Holdfast.fill(dir, fill)
    }

    fn open(&self, dir: &Path) -> Result<Box<dyn Stored>> {
        Holdfast.open(dir)
    }
}

struct Opened {
    reader: Reader,
    log: Log,
}

impl Stored for Opened {
    fn read_all(&self, fill: Fill) -> Result<usize> {
        scan_through(&self.reader, fill)
    }

    fn append_one(&mut self) -> Result<()> {
        let entry = Entry::new(self.reader.bounds().1 + 1, 1, EntryKind::Command, "last".into());
        self.log.stage(1, Op::Append(vec![entry]));
        self.log.write()?;
        self.log.sync()?;
        Ok(())
    }

    fn read_one(&self, index: u64) -> Result<usize> {
        Ok(self.reader.entry(index)?.context("the entry is missing")?.payload.len())
    }

    fn close(self: Box<Self>) -> Result<()> {
        Ok(self.log.close()?)
    }
}
