//! The evidence that a running node's own state is wrong: it differs from the checkpoint that it was loaded from, from
//! its replay, or from the voters' states.
//!
//! Invariants:
//! - a lossy start lasts until the process ends, because every later state is derived from the wrong one;
//! - a dispute ends only when a majority confirms the disputed checkpoint or a newer one, or no other member is left.

use wal::CheckpointId;

use super::{CheckError, Encoding};
use crate::peers::{
    checksums::{Agreement, Tally},
    storage::ComparisonReport,
};

/// The checkpoints that a node reports. A follower that lags by fewer still finds its own among those of its peers.
const CHECKSUMS_MAX: usize = 8;

#[derive(Debug, Default)]
pub(crate) struct Findings {
    /// The checkpoints that this process has started from or computed, newest first.
    checkpoints: Vec<Computed>,
    /// Whether the newest of them is canonical, or else the state that the node has started from.
    pub(crate) is_canonical: bool,
    /// The index of the canonical checkpoint that has lost something when the node started from it.
    lossy_start: Option<u64>,
    /// The index of a checkpoint that differs from its replay, until another is installed.
    pub(crate) unreproduced: Option<u64>,
    dispute: Option<Dispute>,
    /// The index of the first checkpoint that is not canonical, and has encoded to other bytes after a load.
    reencoded: Option<u64>,
    /// The index of the newest compared checkpoint, if it is not canonical and differs from a voter's.
    mismatch: Option<u64>,
    has_logged_mismatch: bool,
}

#[derive(Debug)]
struct Computed {
    index: u64,
    checksum: u32,
    is_canonical: bool,
    /// The last comparison with the voters. A confirmation stays, also when they no longer report it.
    tally: Option<Tally>,
}

/// A canonical checkpoint for which a voter has other bytes, and no majority has this node's.
#[derive(Clone, Copy, Debug, PartialEq)]
struct Dispute {
    /// `None` for the dispute of an earlier process, until this one has caught up.
    index: Option<u64>,
    is_outvoted: bool,
}

/// Whether a majority has had other bytes during the current dispute.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Outvoted {
    No,
    Earlier,
    /// That majority is still connected.
    Now,
}

impl Computed {
    fn agreement(&self) -> Agreement {
        self.tally.map_or(Agreement::Unknown, |tally| tally.agreement)
    }
}

impl Findings {
    /// Records the checksum of a checkpoint, which must not be older than any before it.
    pub(crate) fn on_checkpoint(&mut self, index: u64, checksum: u32, is_canonical: bool) {
        self.checkpoints.retain(|it| it.index != index);
        self.checkpoints.insert(0, Computed { index, checksum, is_canonical, tally: None });
        self.checkpoints.truncate(CHECKSUMS_MAX);
        self.is_canonical = is_canonical;
    }

    /// Records the comparison of the state that the node has started from with its checkpoint.
    pub(crate) fn on_start(
        &mut self,
        id: CheckpointId,
        is_canonical: bool,
        compared: &Result<Encoding, CheckError>,
    ) {
        self.on_checkpoint(id.index, id.checksum, is_canonical);
        match compared {
            Ok(encoding) => self.on_load(id.index, *encoding),
            Err(_) => self.on_lossy_start(id.index),
        }
    }

    fn on_lossy_start(&mut self, index: u64) {
        self.lossy_start = Some(index);
        tracing::error!(
            index,
            "the checkpoint that this node started from failed its check: {}. It is kept with the log after it, so the \
             log grows and deleted data is not erased",
            CheckError::Lossy
        );
    }

    pub(crate) fn on_load(&mut self, index: u64, encoding: Encoding) {
        if encoding == Encoding::Differs && self.reencoded.is_none() {
            self.reencoded = Some(index);
            tracing::warn!("{}", describe_reencoded(index));
        }
    }

    /// Continues the dispute of an earlier process.
    pub(crate) const fn resume_dispute(&mut self) {
        self.dispute = Some(Dispute { index: None, is_outvoted: false });
    }

    /// Receives the last checkpoint entry once the node has caught up. An earlier process can have disputed no newer one.
    pub(crate) fn on_caught_up(&mut self, last: u64) {
        if let Some(dispute) = &mut self.dispute {
            dispute.index.get_or_insert(last);
        }
    }

    /// Compares the checkpoints with the voters'. Returns whether the archiver must act on the result.
    pub(crate) fn compare(&mut self, tally: impl Fn(u64, u32) -> Tally) -> bool {
        let news = |it: &Self| (it.dispute, it.checkpoints.first().and_then(|it| it.tally));
        let before = news(self);
        let unconfirmed = |it: &&mut Computed| it.agreement() != Agreement::Confirmed;
        for checkpoint in self.checkpoints.iter_mut().take_while(unconfirmed) {
            checkpoint.tally = Some(tally(checkpoint.index, checkpoint.checksum));
        }
        if let Some(decisive) = self.decisive() {
            self.on_agreement(decisive.index, decisive.is_canonical, decisive.agreement());
        }
        before != news(self)
    }

    /// The newest checkpoint that was compared, unless one since the last confirmation was outvoted. If a voter lags,
    /// a majority has only the older ones.
    fn decisive(&self) -> Option<&Computed> {
        let compared = || self.checkpoints.iter().filter(|it| it.agreement() != Agreement::Unknown);
        let mut open = compared().take_while(|it| it.agreement() != Agreement::Confirmed);
        open.find(|it| it.agreement() == Agreement::Outvoted).or_else(|| compared().next())
    }

    fn on_agreement(&mut self, index: u64, is_canonical: bool, agreement: Agreement) {
        match agreement {
            Agreement::Unknown => {}
            Agreement::Confirmed | Agreement::SingleNode => {
                self.mismatch = None;
                let is_settled = |it: &mut Dispute| {
                    agreement == Agreement::SingleNode || it.index.is_some_and(|it| it <= index)
                };
                if self.dispute.take_if(is_settled).is_some() {
                    tracing::info!(index, "the checkpoints of most voters agree with this node's");
                }
            }
            Agreement::Split | Agreement::Outvoted if is_canonical => {
                let before = self.dispute;
                let dispute =
                    self.dispute.get_or_insert(Dispute { index: Some(index), is_outvoted: false });
                dispute.index = dispute.index.map(|known| known.max(index));
                dispute.is_outvoted |= agreement == Agreement::Outvoted;
                if before.map(|it| it.is_outvoted) != Some(dispute.is_outvoted) {
                    tracing::warn!(outvoted = dispute.is_outvoted, "{}", describe_mismatch(index));
                }
            }
            Agreement::Split | Agreement::Outvoted => {
                self.mismatch = Some(index);
                if !std::mem::replace(&mut self.has_logged_mismatch, true) {
                    tracing::warn!("{}", describe_mismatch(index));
                }
            }
        }
    }

    /// The last comparison of the newest checkpoint, if there has been one.
    pub(crate) fn newest_tally(&self) -> Option<Tally> {
        self.checkpoints.first()?.tally
    }

    pub(crate) const fn is_disputed(&self) -> bool {
        self.dispute.is_some()
    }

    pub(crate) fn outvoted(&self) -> Outvoted {
        if !self.dispute.is_some_and(|it| it.is_outvoted) {
            Outvoted::No
        } else if self.decisive().is_some_and(|it| it.agreement() == Agreement::Outvoted) {
            Outvoted::Now
        } else {
            Outvoted::Earlier
        }
    }

    pub(crate) const fn is_lossy(&self) -> bool {
        self.lossy_start.is_some()
    }

    /// The checkpoint that has shown that the state cannot be relied on, and the reason.
    pub(crate) fn fault(&self) -> Option<(u64, CheckError)> {
        let outvoted = self.checkpoints.first().filter(|_| self.outvoted() != Outvoted::No);
        let faults = [
            (self.lossy_start, CheckError::Lossy),
            (self.unreproduced, CheckError::Unreproduced),
            (outvoted.map(|newest| newest.index), CheckError::Outvoted),
        ];
        faults.into_iter().find_map(|(index, error)| Some((index?, error)))
    }

    pub(crate) fn report(&self) -> ComparisonReport {
        let disputed = self.dispute.map(|it| {
            it.index.map_or_else(
                || "its checkpoints differed from a voter's before its restart".to_owned(),
                describe_mismatch,
            )
        });
        let warning = disputed.or_else(|| self.mismatch.map(describe_mismatch));
        ComparisonReport {
            checksums: self.checkpoints.iter().map(|it| (it.index, it.checksum)).collect(),
            warning: warning.or_else(|| self.reencoded.map(describe_reencoded)),
        }
    }
}

fn describe_reencoded(index: u64) -> String {
    format!(
        "the checkpoint at index {index} encodes to other bytes after it is loaded: its encoding varies, or the loader \
         drops data"
    )
}

fn describe_mismatch(index: u64) -> String {
    format!(
        "the checkpoint at index {index} differs between nodes, so they may serve different data"
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    fn computed(last: u64, is_canonical: bool) -> Findings {
        let mut findings = Findings::default();
        (1..=last).for_each(|index| findings.on_checkpoint(index, 7, is_canonical));
        findings
    }

    /// The voters report only the checkpoint at this index.
    fn compare(findings: &mut Findings, at: u64, agreement: Agreement) {
        findings.compare(|index, _| Tally {
            agreement: if index == at { agreement } else { Agreement::Unknown },
            awaits_majority: false,
        });
    }

    #[test]
    fn the_newest_eight_checksums_are_reported() {
        let indexes = computed(9, true).report().checksums.into_iter().map(|it| it.0);
        assert!(indexes.eq((2..=9).rev()));
    }

    #[test]
    fn only_a_majority_against_a_canonical_checkpoint_is_a_fault() {
        for (is_canonical, agreement, is_fault) in [
            (true, Agreement::Outvoted, true),
            (true, Agreement::Split, false),
            (false, Agreement::Outvoted, false),
        ] {
            let mut findings = computed(3, is_canonical);
            compare(&mut findings, 3, agreement);
            assert!(findings.report().warning.is_some());
            assert_eq!(
                (findings.is_disputed(), findings.fault().is_some()),
                (is_canonical, is_fault)
            );
            compare(&mut findings, 3, Agreement::Confirmed);
            assert_eq!((findings.fault(), findings.report().warning), (None, None));
        }
    }

    #[test]
    fn neither_absent_voters_nor_an_older_checkpoint_end_a_dispute() {
        let mut findings = computed(3, true);
        compare(&mut findings, 3, Agreement::Outvoted);
        assert_eq!(findings.outvoted(), Outvoted::Now);
        compare(&mut findings, 2, Agreement::Confirmed);
        assert_eq!(findings.outvoted(), Outvoted::Earlier);
        compare(&mut findings, 3, Agreement::SingleNode);
        assert!(!findings.is_disputed());
    }

    #[test]
    fn a_lagging_voter_outvotes_at_an_older_checkpoint() {
        let mut findings = computed(3, true);
        findings.compare(|index, _| Tally {
            agreement: if index == 3 { Agreement::Split } else { Agreement::Outvoted },
            awaits_majority: false,
        });
        assert_eq!(findings.outvoted(), Outvoted::Now);
    }

    #[test]
    fn after_a_restart_only_the_last_checkpoint_ends_a_dispute() {
        let mut findings = computed(1, true);
        findings.resume_dispute();
        compare(&mut findings, 1, Agreement::Confirmed);
        findings.on_caught_up(2);
        compare(&mut findings, 1, Agreement::Confirmed);
        assert!(findings.is_disputed());
        findings.on_checkpoint(2, 7, true);
        compare(&mut findings, 2, Agreement::Confirmed);
        assert!(!findings.is_disputed());
    }

    #[test]
    fn a_confirmation_outlasts_the_voters_that_gave_it() {
        let mut findings = computed(1, true);
        compare(&mut findings, 1, Agreement::Confirmed);
        compare(&mut findings, 1, Agreement::Split);
        assert!(!findings.is_disputed());
    }
}
