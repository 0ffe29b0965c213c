//! The setting of off-site backups, and the newest backup in the bucket.
//!
//! Each step names the revision or the index that it follows. A deposed leader therefore cannot commit an upload over its
//! successor's, and a step that is applied twice does no harm.

use alloc::{sync::Arc, vec::Vec};

use serde::{Deserialize, Serialize};

use crate::{
    apply::Entry,
    audit::AuditAction,
    checkpoint::section::{Section, all, item},
    rejection::Rejection,
    sealed::Sealed,
    state::State,
};

/// The size of a sealed target, with its tag.
pub const TARGET_BYTES_MAX: usize = 4_112;
/// The number of damaged objects that are recorded.
pub const DAMAGED_MAX: usize = 128;
/// The longest interval.
pub const EVERY_S_MAX: u64 = 366 * 86_400;
/// The fewest and the most backups that are kept. With only one, a restore could overlap its deletion.
pub const KEEP: [u64; 2] = [2, 1_000];

/// The random part of an object's name.
pub type ObjectId = [u8; 16];
/// The number and the random part of an index's name.
pub type IndexName = (u64, ObjectId);

/// Everything that the cluster knows about its off-site backups.
#[derive(Clone, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
pub struct Offsite {
    /// The number of changes of the mode so far.
    pub revision: u64,
    /// The operator's choice.
    pub mode: Mode,
    /// The backups of the present series.
    pub series: Series,
}

/// Whether backups are uploaded.
#[derive(Clone, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
pub enum Mode {
    /// Nobody has decided.
    #[default]
    Unset,
    /// The operator has turned them off.
    Off,
    /// They were on before a restore, or before their seal key was given up.
    Lapsed,
    /// They are on.
    On(Setting),
}

/// The place and the limits of off-site backups.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct Setting {
    /// The fingerprint of the recovery key.
    pub series: [u8; 8],
    /// The bucket, its credentials, and the keys that write the series.
    pub target: Sealed,
    /// The interval between backups.
    pub every_s: u64,
    /// The number of backups that are kept.
    pub keep: u64,
    /// The limit for uploads.
    pub bytes_per_s: u64,
}

/// The progress of one series.
#[derive(Clone, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
pub struct Series {
    /// The log time at which it began, or at which its newest index was committed.
    pub active_us: u64,
    /// The newest index, which may list only some pieces.
    pub newest: Option<IndexName>,
    /// The newest backup that can be restored.
    pub point: Option<Point>,
    /// The objects of the newest index that have failed a check.
    pub damaged: Vec<ObjectId>,
    /// The number of pieces that were missing or damaged since that backup began.
    pub broken_pieces: u64,
    /// Whether another cluster has written to the series.
    pub has_conflict: bool,
}

/// A backup that was read back, and whose state has passed its check.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct Point {
    /// The number of its index.
    pub number: u64,
    /// The revision of the setting with which it was uploaded.
    pub revision: u64,
    /// The time of its snapshot.
    pub time_us: u64,
    /// The size of its objects.
    pub bytes: u64,
    /// The number of pieces that it has uploaded again, because they were missing or damaged.
    pub repaired_pieces: u64,
}

/// An index that is in the bucket.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct Upload {
    /// Its name.
    pub name: IndexName,
    /// The time of its snapshot and its size, unless it lists only some pieces.
    pub point: Option<(u64, u64)>,
    /// The number of its predecessor's pieces that were missing or damaged.
    pub broken_pieces: u64,
    /// Whether its writer has seen the indexes of another cluster.
    pub has_conflict: bool,
}

/// A change of [`Offsite`]. The first field is the revision that it follows.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub enum OffsiteStep {
    /// Turn backups on, or change their setting.
    On(u64, Setting),
    /// Turn them off.
    Off(u64),
    /// Commit the index that follows this one.
    Uploaded(u64, Option<IndexName>, Upload),
    /// Record the damaged objects of this index.
    Damaged(u64, IndexName, Vec<ObjectId>),
}

impl Setting {
    /// Whether it is within the limits of this module.
    #[must_use]
    pub fn fits(&self) -> bool {
        self.target.ciphertext.len() <= TARGET_BYTES_MAX
            && (1..=EVERY_S_MAX).contains(&self.every_s)
            && (KEEP[0]..=KEEP[1]).contains(&self.keep)
            && self.bytes_per_s > 0
    }
}

impl Offsite {
    /// The setting, while backups are on.
    #[must_use]
    pub const fn setting(&self) -> Option<&Setting> {
        if let Mode::On(setting) = &self.mode { Some(setting) } else { None }
    }

    fn fits(&self) -> bool {
        self.setting().is_none_or(Setting::fits) && self.series.damaged.len() <= DAMAGED_MAX
    }

    fn with_mode(&self, mode: Mode, series: Series) -> Self {
        Self { revision: self.revision.saturating_add(1), mode, series }
    }

    /// Returns `None` if the step does not follow this record.
    fn after(&self, step: &OffsiteStep, now_us: u64) -> Option<Self> {
        let (OffsiteStep::On(revision, _)
        | OffsiteStep::Off(revision)
        | OffsiteStep::Uploaded(revision, ..)
        | OffsiteStep::Damaged(revision, ..)) = *step;
        (revision == self.revision).then_some(())?;
        let follows = |name| (self.setting().is_some() && self.series.newest == name).then_some(());
        let mut series = self.series.clone();
        match step {
            OffsiteStep::On(_, setting) => {
                if self.setting().is_none_or(|it| it.series != setting.series) {
                    series = Series { active_us: now_us, ..Series::default() };
                }
                return Some(self.with_mode(Mode::On(setting.clone()), series));
            }
            OffsiteStep::Off(_) => return Some(self.with_mode(Mode::Off, Series::default())),
            OffsiteStep::Damaged(_, name, objects) => {
                follows(Some(*name))?;
                series.damaged.clone_from(objects);
            }
            OffsiteStep::Uploaded(_, previous, upload) => {
                follows(*previous).filter(|()| previous.is_none_or(|it| it.0 < upload.name.0))?;
                (series.active_us, series.newest) = (now_us, Some(upload.name));
                series.damaged.clear();
                series.broken_pieces = series.broken_pieces.saturating_add(upload.broken_pieces);
                series.has_conflict |= upload.has_conflict;
                if let Some((time_us, bytes)) = upload.point {
                    let repaired_pieces = core::mem::take(&mut series.broken_pieces);
                    series.point = Some(Point {
                        number: upload.name.0,
                        revision,
                        time_us,
                        bytes,
                        repaired_pieces,
                    });
                }
            }
        }
        Some(Self { series, ..self.clone() })
    }
}

impl State {
    pub(crate) fn apply_offsite_step(
        &mut self,
        entry: Entry,
        step: &OffsiteStep,
    ) -> Result<(), Rejection> {
        let next = self.offsite.after(step, entry.time_us).ok_or(Rejection::OutOfOrder)?;
        next.fits().ok_or(Rejection::Malformed)?;
        if next.revision != self.offsite.revision {
            self.audit_system(entry, AuditAction::OffsiteSet { enabled: next.setting().is_some() });
            // The former credentials must also leave the disks.
            if self.offsite.setting().is_some() {
                self.erasure.record_deletion(entry.time_us);
            }
        }
        self.offsite = Arc::new(next);
        Ok(())
    }

    /// Removes the setting if its target `is_lost`, and leaves a marker.
    pub(crate) fn lapse_offsite(&mut self, is_lost: impl Fn(&Sealed) -> bool) {
        if self.offsite.setting().is_some_and(|it| is_lost(&it.target)) {
            self.offsite = Arc::new(self.offsite.with_mode(Mode::Lapsed, Series::default()));
        }
    }

    /// The record of off-site backups.
    #[must_use]
    pub const fn offsite(&self) -> &Arc<Offsite> {
        &self.offsite
    }
}

pub(crate) const OFFSITE: Section = Section {
    tag: 102,
    name: "offsite",
    items: |state| all(Some(&*state.offsite).filter(|it| it.revision > 0).into_iter()),
    load: |state, bytes| {
        state.offsite = Arc::new(item(bytes)?);
        Some(())
    },
    check: |state, policy| {
        policy.require((), "too_large", state.offsite.fits());
    },
};
