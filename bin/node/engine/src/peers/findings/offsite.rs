//! The findings about off-site backups. Any node derives those from the log, and the leader adds its own.

use advice::{Action, Advice, On, When};
use chat::{
    limits::SECOND_US,
    offsite::{Mode, Offsite},
};

use super::{Code, NodeFinding, host::is_backup_current};
use crate::{
    peers::offsite::{OffsiteStatus, Progress, ROUND_TIME, Uploading},
    site::site,
    units::{format_duration, format_size},
};

/// The off-site copy is behind once it is this many times as old as the lag allows.
const BEHIND_FACTOR: u64 = 5;

/// `is_exposed` is true if they could be turned on, and this node's backups would be lost with its data.
pub(crate) fn of_cluster(record: &Offsite, is_exposed: bool, now_us: u64) -> Vec<NodeFinding> {
    let finding = match &record.mode {
        Mode::Unset if is_exposed => Code::OffsiteUnset.finding(
            "the backups are on the data disks, so they would be lost with the hosts",
            site().choose_offsite(),
        ),
        Mode::Lapsed => Code::OffsiteLapsed.finding(
            "off-site backups have stopped, because this cluster was restored or has given up its seal key",
            site().choose_offsite(),
        ),
        Mode::Unset | Mode::Off => return Vec::new(),
        Mode::On(_) => return of_series(record, now_us),
    };
    vec![finding]
}

fn of_series(record: &Offsite, now_us: u64) -> Vec<NodeFinding> {
    let (series, mut found) = (&record.series, Vec::new());
    if is_overdue(record, now_us) {
        let detail = match OffsiteStatus::of(record, None, now_us).and_then(|it| it.last_success) {
            Some(time) => format!("there is no off-site backup since {time}"),
            None => "the first off-site backup makes no progress".to_owned(),
        };
        let fix = Advice::wait("the leader uploads one, or reports why it cannot")
            .or(When::Lasts, site().change_offsite(""));
        found.push(Code::OffsiteOverdue.finding(detail, fix).failed_if(true));
    }
    let repaired = series.point.map_or(0, |it| it.repaired_pieces);
    if let count @ 1.. =
        repaired.saturating_add(series.broken_pieces).saturating_add(series.damaged.len() as u64)
    {
        let detail = format!(
            "objects that were missing, damaged or unreadable in the bucket, so that older off-site backups cannot be restored: {count}"
        );
        let fix = Advice::from(
            "check that no lifecycle rule or person deletes or archives the bucket's current objects",
        )
        .then(Advice::wait(
            "the leader uploads them again, and the backup after that ends this finding",
        ));
        found.push(Code::OffsiteDamaged.finding(detail, fix));
    }
    if series.has_conflict {
        let detail = "another cluster has written to these off-site backups, because disks were cloned or rolled back; \
                      no old backup is deleted any more";
        let fix =
            Advice::from("stop any copy of this cluster").then(site().change_offsite(" --new-key"));
        found.push(Code::OffsiteConflict.finding(detail, fix));
    }
    found
}

/// A first upload may take days, so it is overdue only if it makes no progress.
fn is_overdue(record: &Offsite, now_us: u64) -> bool {
    let since_us = record.series.point.map_or(record.series.active_us, |it| it.time_us);
    let age_s = (now_us.saturating_sub(since_us) / SECOND_US).saturating_sub(ROUND_TIME.as_secs());
    record.setting().is_some_and(|it| !is_backup_current(age_s, it.every_s))
}

pub(crate) fn of_leader(
    record: &Offsite,
    uploading: &Uploading,
    id: u64,
    now_us: u64,
) -> Vec<NodeFinding> {
    let (has_point, mut found) = (record.series.point.is_some(), Vec::new());
    if record.setting().is_none() {
        return found;
    }
    if let Some(failure) = &uploading.failure {
        let mut fix = Advice::wait("the leader retries, at least once an hour");
        if failure.is_of_bucket {
            fix = fix.or(
                When::Lasts,
                Advice::from("correct that cause").then(site().change_offsite("")),
            );
        }
        let detail = format!("the last off-site backup has failed on node {id}: {}", failure.error);
        found.push(
            Code::OffsiteFailed
                .finding(detail, fix)
                .failed_if(!has_point || is_overdue(record, now_us)),
        );
    } else if !has_point || uploading.progress.is_some() {
        let which = if has_point { "an" } else { "the first" };
        let progress = uploading.progress.map(describe).unwrap_or_default();
        let detail = format!("node {id} is uploading {which} off-site backup{progress}");
        found.push(
            Code::OffsitePending
                .finding(detail, Advice::wait("the upload continues after any restart")),
        );
    }
    found.extend(behind(uploading, now_us));
    found.extend(uploading.not_deleting.as_ref().map(|error| {
        let detail = format!(
            "some old off-site backups are not deleted, so deleted messages stay in the bucket: {error}"
        );
        let fix = Advice::wait("each backup tries again, and a damaged one is dropped when its turn comes")
            .or(When::Lasts, Advice::from("correct that cause").then(site().change_offsite("")));
        Code::OffsiteNotDeleting.finding(detail, fix)
    }));
    // Until then, the other series may be the only backup.
    if let Some(setting) = record.setting().filter(|_| has_point && uploading.has_other_series) {
        let detail = "the bucket also has the backups of another recovery key, which stay until you delete them";
        let fix = format!(
            "once no cluster and no restore needs them, delete the folders beside {} in the prefix",
            hex::encode(setting.series)
        );
        found.push(Code::OffsiteOtherSeries.finding(detail, Action::Other(fix).on(On::Anywhere)));
    }
    found.into_iter().map(|it| it.on(id)).collect()
}

fn behind(uploading: &Uploading, now_us: u64) -> Option<NodeFinding> {
    let shipping = uploading.shipping?;
    let age_s = Some(shipping.age_s(now_us)).filter(|it| it / BEHIND_FACTOR >= shipping.lag_s)?;
    let (cause, wait, fix) = match &uploading.tail_error {
        Some(error) => (
            error.as_str(),
            "the leader keeps retrying, and then catches up",
            Advice::from("correct that cause").then(site().change_offsite("")),
        ),
        None if uploading.has_gap => (
            "a part of the log is not in the bucket",
            "the leader takes a full backup within an hour",
            site().change_offsite(""),
        ),
        None => (
            "the bucket responds slowly, or the team writes faster than the leader uploads",
            "the leader catches up after an outage, a large upload or an import",
            Advice::from("see whether the limit for uploads is too low")
                .then(site().change_offsite("")),
        ),
    };
    let detail =
        format!("the off-site copy lacks changes of up to {} ago: {cause}", format_duration(age_s));
    Some(Code::OffsiteBehind.finding(detail, Advice::wait(wait).or(When::Lasts, fix)))
}

/// The size of the remaining entries is not known before they are read.
fn describe(Progress { bytes, entries: [done, all], bytes_per_s }: Progress) -> String {
    let left_bytes = (bytes / done.max(1)).saturating_mul(all.saturating_sub(done));
    format!(
        ": {} so far, or about {} %, at {}/s, with about {} to go",
        format_size(bytes),
        done.saturating_mul(100) / all.max(1),
        format_size(bytes_per_s),
        format_duration(left_bytes / bytes_per_s.max(1))
    )
}

#[cfg(test)]
mod tests {
    use chat::{
        offsite::{Point, Series, Setting},
        sealed::Sealed,
    };

    use super::*;

    fn on(series: Series) -> Offsite {
        let target = Sealed { key: [1; 8], nonce: [0; 12], ciphertext: Vec::new() };
        let setting = Setting { series: [1; 8], target, every_s: 3_600, keep: 48, bytes_per_s: 1 };
        Offsite { revision: 1, mode: Mode::On(setting), series }
    }

    fn codes(record: &Offsite, now_min: u64) -> Vec<String> {
        of_cluster(record, true, now_min * 60 * SECOND_US).into_iter().map(|it| it.code).collect()
    }

    #[test]
    fn a_long_first_upload_is_overdue_only_without_progress() {
        let active_us = 600 * 60 * SECOND_US;
        let first = Series { active_us, ..Series::default() };
        assert!(codes(&on(first.clone()), 700).is_empty());
        assert_eq!(codes(&on(first.clone()), 710), ["offsite_overdue"]);
        let point = Point { number: 1, revision: 1, time_us: 0, bytes: 1, repaired_pieces: 0 };
        assert_eq!(codes(&on(Series { point: Some(point), ..first }), 600), ["offsite_overdue"]);
    }

    #[test]
    fn the_copy_is_behind_only_while_a_change_has_waited_for_long() {
        let detail = |pending_since_us, tail_error: Option<&str>, now_s| {
            let shipping = Some(crate::peers::offsite::Shipping { lag_s: 60, pending_since_us });
            let tail_error = tail_error.map(str::to_owned);
            let uploading = Uploading { shipping, tail_error, ..Uploading::default() };
            behind(&uploading, now_s * SECOND_US).map(|it| it.detail)
        };
        assert_eq!([detail(None, None, 86_400), detail(Some(0), Some("down"), 299)], [None, None]);
        assert!(detail(Some(0), Some("down"), 300).unwrap().ends_with("up to 5 min ago: down"));
        assert!(detail(Some(0), None, 300).unwrap().contains("writes faster"));
    }

    #[test]
    fn the_notice_ends_with_either_decision() {
        let notice = of_cluster(&Offsite::default(), true, 0);
        assert!(notice[0].code == "offsite_unset" && !notice[0].failed);
        assert!(of_cluster(&Offsite::default(), false, 0).is_empty());
        assert!(codes(&Offsite { mode: Mode::Off, ..Offsite::default() }, 0).is_empty());
    }

    #[test]
    fn nothing_advises_deleting_the_old_series_before_the_new_one_has_a_backup() {
        let uploading = Uploading { has_other_series: true, ..Uploading::default() };
        let code = |series| of_leader(&on(series), &uploading, 1, 0).pop().unwrap().code;
        assert_eq!(code(Series::default()), "offsite_pending");
        let point = Point { number: 1, revision: 1, time_us: 0, bytes: 1, repaired_pieces: 0 };
        assert_eq!(
            code(Series { point: Some(point), ..Series::default() }),
            "offsite_other_series"
        );
    }
}
