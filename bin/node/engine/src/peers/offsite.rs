//! Off-site backups in the cluster status.

use std::time::Duration;

use chat::{limits::SECOND_US, offsite::Offsite};
use serde::{Deserialize, Serialize};

use crate::clock::utc::rfc3339_seconds;

/// A round adds no piece after this long, because its snapshot keeps erased history on the disk.
pub(crate) const ROUND_TIME: Duration = Duration::from_mins(10);

/// The cluster's off-site backups.
#[derive(Clone, Debug, Eq, PartialEq, Serialize, utoipa::ToSchema)]
pub struct OffsiteStatus {
    /// The interval between backups, in seconds.
    pub every_s: u64,
    /// The number of backups that are kept.
    pub keep: u64,
    /// The time of the newest verified backup. Absent if there is none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_success: Option<String>,
    /// The size of that backup. Absent if there is none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub size_bytes: Option<u64>,
    /// The time for which a change may wait for its upload, in seconds. Absent unless the log is being shipped.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub lag_s: Option<u64>,
    /// The age of the oldest change that a restore would lack, in seconds; 0 if there is none. Without `lag_s`, it is
    /// the age of the newest backup. Absent if there is no backup.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub age_s: Option<u64>,
}

/// The progress of log shipping, as the leader reports it.
#[derive(Clone, Copy, Debug, Deserialize, Serialize)]
pub(crate) struct Shipping {
    pub(crate) lag_s: u64,
    /// The time of the oldest change that a restore would lack.
    pub(crate) pending_since_us: Option<u64>,
}

impl Shipping {
    pub(crate) fn age_s(self, now_us: u64) -> u64 {
        self.pending_since_us.map_or(0, |it| now_us.saturating_sub(it) / SECOND_US)
    }
}

/// The part of the uploads that only the leader knows.
#[derive(Clone, Debug, Default)]
pub(crate) struct Uploading {
    /// The error of the last round.
    pub(crate) failure: Option<UploadFailure>,
    /// The error of the last deletion.
    pub(crate) not_deleting: Option<String>,
    /// The progress of a long upload.
    pub(crate) progress: Option<Progress>,
    pub(crate) has_other_series: bool,
    pub(crate) shipping: Option<Shipping>,
    /// The error of the last request for the tails.
    pub(crate) tail_error: Option<String>,
    /// Whether only a full backup can bring the off-site copy up to date.
    pub(crate) has_gap: bool,
}

#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) struct UploadFailure {
    pub(crate) error: String,
    /// Whether the cause is the bucket, or the way to it.
    pub(crate) is_of_bucket: bool,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Progress {
    /// The size of the pieces that the bucket has.
    pub(crate) bytes: u64,
    /// The number of their entries, and of all.
    pub(crate) entries: [u64; 2],
    pub(crate) bytes_per_s: u64,
}

impl OffsiteStatus {
    /// Returns `None` unless off-site backups are on.
    pub(crate) fn of(record: &Offsite, shipping: Option<Shipping>, now_us: u64) -> Option<Self> {
        let (setting, point) = (record.setting()?, record.series.point);
        Some(Self {
            every_s: setting.every_s,
            keep: setting.keep,
            last_success: point
                .and_then(|it| rfc3339_seconds((it.time_us / SECOND_US).cast_signed())),
            size_bytes: point.map(|it| it.bytes),
            lag_s: point.and(shipping).map(|it| it.lag_s),
            age_s: point.map(|point| match shipping {
                Some(shipping) => shipping.age_s(now_us),
                None => now_us.saturating_sub(point.time_us) / SECOND_US,
            }),
        })
    }
}
