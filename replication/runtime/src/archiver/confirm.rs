//! Decides whether a canonical checkpoint may be installed, and heals a node whose state is wrong.
//!
//! Invariant: such a checkpoint is installed only after it was computed twice, and while it is not disputed. The second
//! computation is a peer's, or the node's own replay. Purging, erasing and offering to peers all follow the
//! installation. So no installed checkpoint has a flipped bit, a rebuild from one heals, and a copy spreads nothing.
//!
//! A checkpoint that loads, and that a majority of the voters confirms, is installed at once. Otherwise the node
//! replays, and the first row that applies decides:
//!
//! | Evidence | Result |
//! |---|---|
//! | The replay differs, or there is none and the node is outvoted. A rebuild is allowed. | The state is rebuilt. |
//! | The replay differs. | The check fails. |
//! | The checkpoint does not load. | The check fails. |
//! | A majority has confirmed it meanwhile. | It is installed. |
//! | The replay has failed. | The check fails. |
//! | A voter differs. | It is deleted. Either that voter heals, or the versions differ. |
//! | The replay agrees. | It is installed, so that erasure never waits for an absent peer. |
//! | The replay's base or an entry is lost. | It is installed, because the live state is the only copy. |
//!
//! An outvoted node whose replay agrees discards nothing, because it may be the only right one.

use std::sync::Arc;

use election::Micros;
use replication::DiskSpace;
use wal::{IndexSet, Io, UnlistedCheckpoint};

use super::{Step, Work, Worker};
use crate::{
    check::{CheckError, MarkerFile, Outvoted, Replay, Replayed},
    error::StateError,
    history::{History, PendingCheckpoint},
    peers::checksums::Agreement,
};

/// The wait for the voters' checksums is as long as the checkpoint took, but at least this long.
const WAIT_MIN: Micros = Micros::from_millis(1_000);
/// The interval at which a wait checks its deadline, and whether a corrupt entry was repaired.
const POLL: Micros = Micros::from_millis(100);
/// The repairs after which a replay begins again. A disk that corrupts each of them must not keep it going.
const REPAIRS_MAX: usize = 8;

/// A checkpoint that was written and read back.
pub(super) struct Written {
    /// Its length and checksum, or `None` if the state could not be encoded.
    pub(super) digest: Option<(u64, u32)>,
    pub(super) file: Result<UnlistedCheckpoint, CheckError>,
}

/// The fate of a checkpoint. Only the first keeps its file.
pub(super) enum Verdict {
    Install(Box<UnlistedCheckpoint>),
    Failed(CheckError),
    Disputed,
    Rebuild,
}

/// What is known about a checkpoint after the replay.
#[derive(Default)]
struct Evidence {
    /// The state is wrong, and a rebuild is allowed.
    needs_rebuild: bool,
    /// The checkpoint does not load, or a majority has confirmed it.
    is_settled: bool,
    is_disputed: bool,
}

impl Evidence {
    /// The table in this module's description. `None` leaves the verdict to the load check.
    fn verdict(&self, replayed: Option<Replayed>) -> Option<Verdict> {
        match replayed {
            _ if self.needs_rebuild => Some(Verdict::Rebuild),
            Some(Replayed::Differs) => Some(Verdict::Failed(CheckError::Unreproduced)),
            _ if self.is_settled => None,
            Some(Replayed::Failed(error)) => Some(Verdict::Failed(error)),
            Some(Replayed::Same | Replayed::NoBase(_) | Replayed::NoEntry(_)) | None => {
                self.is_disputed.then_some(Verdict::Disputed)
            }
        }
    }
}

/// The outcomes that outlast a process.
#[derive(Debug)]
pub(super) struct Markers {
    /// `DISPUTED` exists during a dispute, so that a node that restarts alone installs nothing.
    disputed: MarkerFile,
    /// `REBUILT` exists from a rebuild to the next installation. Its length counts the further rebuilds meanwhile.
    rebuilt: MarkerFile,
    /// The time from which such a further rebuild is allowed, once the state has differed again.
    rebuild_at: Option<Micros>,
}

impl Markers {
    pub(super) fn read(io: &Arc<dyn Io>, history: &History) -> Self {
        let [disputed, rebuilt] =
            ["DISPUTED", "REBUILT"].map(|name| MarkerFile::read(Arc::clone(io), name));
        if disputed.length().is_some() {
            history.queue().findings.resume_dispute();
        }
        Self { disputed, rebuilt, rebuild_at: None }
    }

    pub(super) const fn is_disputed(&self) -> bool {
        self.disputed.length().is_some()
    }

    pub(super) fn on_install(&mut self) -> Result<(), wal::Error> {
        self.rebuild_at = None;
        self.rebuilt.store(None)
    }
}

impl From<Written> for Verdict {
    /// The verdict of the load check alone.
    fn from(written: Written) -> Self {
        written.file.map_or_else(Self::Failed, |file| Self::Install(Box::new(file)))
    }
}

impl Worker {
    /// Decides about a checkpoint whose writing and loading took this long.
    pub(super) async fn confirm(
        &mut self,
        state: &dyn PendingCheckpoint,
        written: Written,
        took: Micros,
    ) -> Result<Verdict, StateError> {
        if written.digest.is_some() {
            self.await_voters(took).await?;
        }
        if written.file.is_ok() && self.is_confirmed() {
            return Ok(written.into());
        }
        // The replay can take an hour, in which the host may crash.
        self.store_dispute()?;
        let replayed = self.replay_with_repairs(state, &written).await?;
        self.store_dispute()?;
        let is_wrong = match replayed {
            Some(Replayed::Same) => false,
            Some(Replayed::Differs) => true,
            // Without a second computation of its own, the node believes the majority.
            Some(Replayed::NoBase(_) | Replayed::NoEntry(_) | Replayed::Failed(_)) | None => {
                self.context.history.queue().findings.outvoted() != Outvoted::No
            }
        };
        if replayed == Some(Replayed::Differs) {
            self.context.history.queue().findings.unreproduced = Some(state.at().index.0);
        }
        let evidence = Evidence {
            needs_rebuild: is_wrong && self.may_rebuild(),
            is_settled: written.file.is_err() || self.is_confirmed(),
            is_disputed: self.markers.is_disputed(),
        };
        Ok(evidence.verdict(replayed).unwrap_or_else(|| written.into()))
    }

    /// Makes the next start build the state from the installed checkpoint and the log.
    pub(super) fn prepare_rebuild(&mut self, index: u64) -> Result<(), wal::Error> {
        tracing::error!(
            index,
            "this node's state is damaged: it differs from a second computation. Nothing is lost, and the node now \
             rebuilds it from the last checkpoint and the log. If this happens again, test the host's memory and disk"
        );
        self.context.history.distrust_database()?;
        let rebuilt = &mut self.markers.rebuilt;
        rebuilt.store(Some(rebuilt.length().map_or(0, |count| count + 1)))
    }

    /// Stores that a dispute has begun or ended.
    pub(super) fn store_dispute(&mut self) -> Result<(), wal::Error> {
        let is_disputed = self.context.history.queue().findings.is_disputed();
        if is_disputed != self.markers.is_disputed() {
            self.markers.disputed.store(is_disputed.then_some(0))?;
            if !is_disputed {
                self.end_backoff();
            }
            self.schedule_request();
        }
        Ok(())
    }

    /// A state that differs again right after a rebuild may always do so, and must not keep the node from serving.
    fn may_rebuild(&mut self) -> bool {
        let Some(count) = self.markers.rebuilt.length() else { return true };
        let (now, (first, longest)) = (self.context.now(), self.context.tuning.check_backoff);
        let backoff = first.times(1 << count.min(16)).min(longest);
        now >= *self.markers.rebuild_at.get_or_insert_with(|| now.plus(backoff))
    }

    fn is_confirmed(&self) -> bool {
        let tally = self.context.history.queue().findings.newest_tally();
        tally.is_some_and(|tally| tally.agreement == Agreement::Confirmed)
    }

    /// Waits while the voters can still confirm the newest checkpoint. A full disk waits only for the first comparison.
    async fn await_voters(&self, took: Micros) -> Result<(), wal::Error> {
        let context = &self.context;
        let is_full = context.host.free_space().is_some_and(|it| it.level() != DiskSpace::Enough);
        let until = context.now().plus(took.max(WAIT_MIN));
        loop {
            let tally = context.history.queue().findings.newest_tally();
            if tally.is_some_and(|it| !it.awaits_majority || is_full || context.now() >= until) {
                return Ok(());
            } else if context.is_stopping() {
                return Err(wal::Error::Poisoned);
            }
            // A new tally cuts this wait short.
            context.pause(Step::Wait(context.now().plus(POLL))).await;
        }
    }

    /// Returns `None` if the host has no room for a copy, or the operator has turned copies off.
    async fn replay_with_repairs(
        &self,
        state: &dyn PendingCheckpoint,
        written: &Written,
    ) -> Result<Option<Replayed>, StateError> {
        if written.file.as_ref().is_err_and(CheckError::is_of_host) {
            return Ok(None);
        }
        let mut repairs = 0;
        loop {
            let Some(replayed) = self.replay(state, written)? else { return Ok(None) };
            self.context.pause(Step::Worked(Work::Replay)).await;
            repairs += 1;
            if repairs > REPAIRS_MAX || !self.repair_for(&replayed).await? {
                return Ok(Some(replayed));
            }
        }
    }

    fn replay(
        &self,
        state: &dyn PendingCheckpoint,
        written: &Written,
    ) -> Result<Option<Replayed>, wal::Error> {
        let Some(check) = &self.context.check else { return Ok(None) };
        let (history, started) = (&self.context.history, self.context.now());
        let replayed = check.run(history.checkpoint_bytes(), |watch| {
            Ok(state.replay(&Replay {
                store: &self.store,
                scratch: &history.scratch(),
                watch,
                is_cancelled: &|| self.context.is_stopping(),
                digest: written.digest,
                compares_fields: written.file.is_err(),
            }))
        });
        let replayed = replayed.unwrap_or_else(|error| Ok(Replayed::Failed(error)))?;
        let took_ms = self.context.now().since(started).0 / 1_000;
        tracing::debug!(index = state.at().index.0, ?replayed, took_ms, "replay");
        Ok(Some(replayed))
    }

    /// Gets the part that a replay could not read from a peer. Returns whether that has succeeded.
    async fn repair_for(&self, replayed: &Replayed) -> Result<bool, StateError> {
        let context = &self.context;
        match *replayed {
            Replayed::NoBase(Some(part)) => self.fetch(part, &IndexSet::default()).await,
            // The node repairs the log's own entries.
            Replayed::NoEntry(index) => {
                let until = context.now().plus(context.tuning.response_timeout);
                while self.store.reader.entry(index).is_err() {
                    if context.is_stopping() {
                        return Err(wal::Error::Poisoned.into());
                    } else if context.now() >= until || context.reports.connected_peers().is_empty()
                    {
                        return Ok(false);
                    }
                    context.sleep(POLL).await;
                }
                Ok(true)
            }
            Replayed::Same | Replayed::Differs | Replayed::NoBase(None) | Replayed::Failed(_) => {
                Ok(false)
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_row_that_applies_decides() {
        let disputed = || Evidence { is_disputed: true, ..Evidence::default() };
        let settled = || Evidence { is_settled: true, ..disputed() };
        let failed = || Some(Replayed::Failed(CheckError::Unreproduced));
        for (evidence, replayed, expected) in [
            (Evidence { needs_rebuild: true, ..settled() }, Some(Replayed::Differs), "rebuild"),
            (settled(), Some(Replayed::Differs), "failed"),
            (settled(), failed(), "as loaded"),
            (disputed(), failed(), "failed"),
            (disputed(), Some(Replayed::Same), "disputed"),
            (disputed(), None, "disputed"),
            (Evidence::default(), Some(Replayed::Same), "as loaded"),
            (Evidence::default(), None, "as loaded"),
        ] {
            let found = match evidence.verdict(replayed) {
                Some(Verdict::Rebuild) => "rebuild",
                Some(Verdict::Failed(_)) => "failed",
                Some(Verdict::Disputed) => "disputed",
                Some(Verdict::Install(_)) | None => "as loaded",
            };
            assert_eq!(found, expected);
        }
    }
}
