//! Reads a stopped node's data directory with the same code that startup uses.
//!
//! Invariants:
//! - the directory is not modified, and no node can start on it meanwhile;
//! - all log entries are applied, committed or not, because the nodes that acknowledged them may be gone;
//! - an unreadable entry is listed and has no effect.

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
    sync::Arc,
};

use chat::{AccountId, limits::LEVEL_7};
use election::{EntryId, Index, Term};
use engine::{
    backup::{Head, parts::PartsWriter, placeholder},
    config::Config,
    fold::command_of,
    genesis::Genesis,
    history::Start,
};
use replicated_log::{backup::StoppedLog, start::Levels};
use replication::{ClusterConfig, Watermarks};
use wal::{Entry, IndexSet, Overlay, RealIo, Recovery};

use super::skip::Skipper;
use crate::{
    NodeError,
    cli::wal::{log_error, open_error},
};

/// The cluster's state according to one data directory.
#[derive(Clone, Debug)]
pub(super) struct Findings {
    /// The last entry of the log.
    pub(super) last: EntryId,
    /// The members of the cluster at that entry.
    pub(super) members: ClusterConfig,
    /// This node's watermarks of its peers.
    pub(super) watermarks: Watermarks,
    /// Log time at the last entry.
    pub(super) time_us: u64,
    pub(super) accounts: usize,
    /// The inclusive ranges of unreadable entries, which were not applied.
    pub(super) lost: Vec<(u64, u64)>,
    /// Describes the entries that the operator skips, and the commands after them.
    pub(super) skipped: Vec<String>,
    /// The first entry of the log's damaged tail, if any.
    pub(super) damaged_tail: Option<u64>,
    /// The number of live bodies, and the indexes of those that are unreadable.
    pub(super) bodies: u64,
    pub(super) lost_bodies: IndexSet,
    /// The timestamp of the newest body.
    pub(super) newest_body_us: Option<u64>,
}

/// A stopped node's data and its summary.
#[derive(Debug)]
pub(super) struct Survey {
    pub(super) findings: Findings,
    pub(super) state: chat::State,
    /// Whether the load of the checkpoint has dropped data.
    pub(super) is_lossy: bool,
    live: IndexSet,
    log: StoppedLog,
}

impl Survey {
    /// Reads the data directory in `config`. The entries at `skipped` have no effect.
    pub(super) fn of(config: &Config, skipped: &[u64]) -> Result<Self, NodeError> {
        let dir = &config.node.data_dir;
        let disk = RealIo::read_only(dir).map_err(|error| open_error(dir, error))?;
        let overlay = Overlay::over(Arc::new(disk)).map_err(|error| log_error(dir, error))?;
        let genesis = Genesis::load(dir)?.ok_or_else(|| NodeError::NoGenesis(dir.clone()))?;
        genesis.check_owner(config)?;
        let log = StoppedLog::open(overlay).map_err(|error| log_error(dir, error))?;
        let (recovery, levels) = (&log.recovery, Levels::up_to(engine::feature_level::supported()));
        let start = log.start(machine::Chat::new(genesis.chat()), levels)?;
        let is_lossy = start.check_load(&log.store.archive).is_err();
        let members = members(&genesis, &start, recovery)?;
        let mut skipper = Skipper::new(skipped, &log.after(&start))?;
        let (state, lost) = fold(&log, start.state, &mut skipper)?;
        // A log that lost its end can end before the newest checkpoint.
        let (index, term) = recovery.last.max((start.at.index.0, start.at.term.0));
        let live: IndexSet = state.live().collect();
        let findings = Findings {
            last: EntryId { term: Term(term), index: Index(index) },
            members,
            watermarks: replicated_log::datadir::peer_watermarks::read_stopped(dir),
            time_us: state.time_us(),
            accounts: state.stats().accounts,
            lost,
            skipped: skipper.into_lines(),
            damaged_tail: log.damaged_tail(),
            bodies: live.count(0, index),
            lost_bodies: IndexSet::default(),
            newest_body_us: None,
        };
        let mut survey = Self { findings, state, is_lossy, live, log };
        survey.scan_bodies()?;
        Ok(survey)
    }

    fn scan_bodies(&mut self) -> Result<(), NodeError> {
        let (mut lost, mut newest) = (IndexSet::default(), None);
        self.each_body(|index, entry| {
            match entry {
                Some(entry) => newest = Some(entry),
                None => lost.insert(index),
            }
            Ok(())
        })?;
        let newest = newest.map(|entry| command_of(&entry)).transpose()?;
        self.findings.newest_body_us = newest.map(|(stamp_us, _)| stamp_us);
        self.findings.lost_bodies = lost;
        Ok(())
    }

    /// Writes everything as a backup in `dir`, with a placeholder for each lost body. Returns its restore point.
    pub(super) fn write_backup(
        &self,
        dir: &Path,
        cluster_name: &str,
    ) -> Result<PathBuf, NodeError> {
        let Findings { last, bodies, time_us, members, .. } = &self.findings;
        let head = Head {
            index: last.index.0,
            term: last.term.0,
            time_us: *time_us,
            entries: *bodies,
            cluster_name: cluster_name.to_owned(),
        };
        let (mut writer, authors) = (PartsWriter::new(dir)?, self.authors_of_lost());
        self.each_body(|index, entry| {
            let author = authors.get(&index).copied().unwrap_or_default();
            Ok(writer
                .add(&entry.unwrap_or_else(|| placeholder::entry(index, head.term, author)))?)
        })?;
        // As in every backup, the settings also show the data's feature level.
        let settings = (members.level >= LEVEL_7).then_some(members.settings);
        let state = self.state.clone().without_sessions();
        Ok(writer.finish(&head, settings, |mut out| state.write_checkpoint(&mut out))?)
    }

    fn authors_of_lost(&self) -> BTreeMap<u64, AccountId> {
        let lost = &self.findings.lost_bodies;
        if lost.next(0).is_none() {
            return BTreeMap::new();
        }
        self.state.written().filter(|(index, _)| lost.contains(*index)).collect()
    }

    /// Passes every live body to `visit` in ascending order; `None` for an unreadable one.
    fn each_body(
        &self,
        visit: impl FnMut(u64, Option<Entry>) -> Result<(), NodeError>,
    ) -> Result<(), NodeError> {
        self.each_entry(self.live.range(0, self.findings.last.index.0), visit)
    }

    /// Passes the entries at these ascending indexes to `visit`; `None` for one that the disk cannot read.
    pub(super) fn each_entry(
        &self,
        mut indexes: impl Iterator<Item = u64>,
        mut visit: impl FnMut(u64, Option<Entry>) -> Result<(), NodeError>,
    ) -> Result<(), NodeError> {
        while let batch = self.log.next_batch(&mut indexes)?
            && !batch.is_empty()
        {
            batch.into_iter().try_for_each(|(index, entry)| visit(index, entry))?;
        }
        Ok(())
    }
}

/// The newest configuration in the log.
fn members(
    genesis: &Genesis,
    start: &Start,
    recovery: &Recovery,
) -> Result<ClusterConfig, NodeError> {
    let configs = start.head.configs_with(start.at.index, &recovery.configs);
    let configs = configs.map_err(|(index, error)| NodeError::UnreadableConfig {
        index,
        reason: error.to_string(),
    })?;
    Ok(configs.into_iter().next_back().map_or_else(|| genesis.config(), |(_, config)| config))
}

/// Folds the rest of the log into the state. Also returns the ranges of unreadable entries.
fn fold(
    log: &StoppedLog,
    mut state: machine::Chat,
    skipper: &mut Skipper,
) -> Result<(chat::State, Vec<(u64, u64)>), NodeError> {
    let mut lost: Vec<(u64, u64)> = Vec::new();
    while state.applied() < log.recovery.last.0 {
        let next = state.applied() + 1;
        let until = match log.read_from(next)? {
            Ok(entries) => {
                entries.iter().try_for_each(|entry| skipper.apply(&mut state, entry))?;
                continue;
            }
            Err(until) => until,
        };
        (next..=until).for_each(|index| state.0.skip(index));
        match lost.last_mut() {
            Some(before) if before.1 + 1 == next => before.1 = until,
            Some(_) | None => lost.push((next, until)),
        }
    }
    Ok((state.0, lost))
}
