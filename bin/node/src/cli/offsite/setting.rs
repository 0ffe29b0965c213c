//! `node offsite on` and `off`.
//!
//! Invariants:
//! - the setting changes only after the bucket has passed a trial, and the operator has the recovery key;
//! - the recovery key never leaves this process, except to the terminal or to a new file.

use std::{
    path::{Path, PathBuf},
    time::Duration,
};

use advice::On;
use chat::{
    limits::LEVEL_19,
    offsite::{EVERY_S_MAX, KEEP},
};
use clap::Args;
use engine::{
    config::{Config, parse_days},
    durable_fs::{self, Access},
    offsite_target::{LAG_S_DEFAULT, SealedTarget},
    program_name::PROGRAM,
    seal::{SealError, SealKey, key_path},
    service::{NodeFinding, REPORT_INTERVAL},
    units::{format_duration, format_size},
};
use http_api::{OffsiteRecord, OffsiteSetting, SetOffsite};
use offsite::{Bucket, Index, Location, NEW_TAILS_MAX, RecoveryKey, SeriesKey};
use tokio::time::{Instant, sleep};

use super::access::{BucketOptions, ask_key, require_terminal};
use crate::{
    NodeError,
    cli::{
        joining::{
            channel::block_on,
            host::Host,
            local_node::{LocalNode, POLL_INTERVAL},
        },
        output::{note, print},
    },
    run::outbound_clients,
};

const ROUTE: &str = "/v1/admin/offsite";
const STATUS_ROUTE: &str = "/v1/cluster";
const DAY_S: u64 = 86_400;
const MONTH_S: u64 = 30 * DAY_S;
/// The default interval between full backups and the number that are kept, with log shipping and without it.
const SCHEDULE_DEFAULT: (u64, u64) = (DAY_S, 3);
const SCHEDULE_WITHOUT_LOG: (u64, u64) = (3_600, 48);
/// Each tail is written, read back and deleted.
const REQUESTS_PER_TAIL: u64 = 3;
/// At a lower rate, providers end a request as idle.
const BITS_PER_S_MIN: u64 = 64_000;
/// A kept limit is reported if the default would now be this many times as high.
const LOW_RATE_FACTOR: u64 = 4;

/// `node offsite on`
#[derive(Args, Clone, Debug)]
#[command(after_help = format!("Run this on any host of the cluster. It tests the bucket, shows a new recovery key, and follows the \
    first backup; interrupting that is harmless. Repeating it with the same URL, or none, keeps the key and all values that you do \
    not name, and starts a backup at once.\n\nExample:\n  sudo {PROGRAM} offsite on https://s3.example.org/BUCKET/PREFIX\n\n\
    Exit codes: 0 a backup is in the bucket, 1 failure, 2 invalid usage or an unsuitable bucket, 3 the cluster or the \
    bucket is unreachable."))]
pub(crate) struct OnArgs {
    /// The provider's S3 endpoint, followed by /BUCKET/PREFIX (default: the current URL).
    #[arg(value_name = "URL")]
    url: Option<String>,
    #[command(flatten)]
    host: Host,
    #[command(flatten)]
    bucket: BucketOptions,
    /// The interval between full backups (default: 1d).
    #[arg(long, value_name = "TIME", value_parser = parse_every)]
    every: Option<u64>,
    /// The time for which a change may wait for its upload (default: 1m).
    #[arg(long, value_name = "TIME", value_parser = parse_lag)]
    lag: Option<u64>,
    /// The number of full backups that are kept, with the log since the oldest (default: 3).
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(KEEP[0]..=KEEP[1]))]
    keep: Option<u64>,
    /// The limit for uploads, such as 20Mbit (default: half of the measured speed).
    #[arg(long, value_name = "RATE", value_parser = parse_rate)]
    rate: Option<u64>,
    /// Count the backup that this command starts towards --keep. That deletes the oldest, and the times that it covers.
    #[arg(long)]
    replace_oldest: bool,
    /// Create a new recovery key, and upload everything again. The old backups stay in the bucket.
    #[arg(long)]
    new_key: bool,
    /// Write a new recovery key to this file, which must not exist, in place of showing it.
    #[arg(long, value_name = "FILE")]
    key_file: Option<PathBuf>,
}

/// The parts of the cluster status that these commands use.
#[derive(serde::Deserialize)]
struct Status {
    level: u16,
    leader: Option<u64>,
    findings: Vec<NodeFinding>,
}

pub(super) fn on(args: &OnArgs) -> Result<(), NodeError> {
    // Unlike the errors of the argument parser, this one does not repeat a URL that has a password.
    let location = args.url.as_deref().map(str::parse).transpose().map_err(NodeError::Usage)?;
    let config = args.host.running_node()?;
    let (node, record) = connect(&config)?;
    let ships_log = block_on(node.get::<Status>(STATUS_ROUTE))?.level >= LEVEL_19;
    let (setting, target) = prepare(args, location, &config, record.setting.as_ref(), ships_log)
        .map_err(|error| error.followed_by("nothing was changed"))?;
    let OffsiteSetting { every_s, keep, bytes_per_s, .. } = setting;
    let (location, lag) = (&target.bucket.location, format_duration(target.lag_s));
    let number = block_on(async {
        set(&node, &SetOffsite { revision: record.revision, setting: Some(setting) }).await?;
        let when = if ships_log { "It" } else { "Once the cluster has feature level 19, it" };
        print(&format!(
            "Off-site backups go to {location}. The leader uploads a full one every {}, at up to {}, and keeps {keep}. \
             {when} also uploads each change after at most {lag}.\n",
            format_duration(every_s),
            format_rate(bytes_per_s)
        ))?;
        note("Waiting for a backup. It goes on if you interrupt this command.");
        follow(&node, record.revision + 1).await
    })?;
    let restore = args.host.site().command(
        &format!("setup HOST --from {}", advice::Site::quote(Path::new(location.as_str()))),
        &On::New,
    );
    let bucket = Bucket::new(&target.bucket, &outbound_clients::options(&config, None)?)?;
    // The backup is safe, so the lack of an estimate is no failure.
    if let Ok(Some(index)) = Index::find(&bucket, &target.key, number) {
        print(&estimate(&index, every_s, target.lag_s))?;
    }
    print(&format!(
        "Backup {number} is in the bucket, and was read back. With the URL, the bucket's credentials and the recovery \
         key, this restores the team on a new host:\n  {restore}\n"
    ))
}

/// The monthly costs, by the formula in the manual.
fn estimate(index: &Index, every_s: u64, lag_s: u64) -> String {
    let state: u64 = index.point.iter().map(|it| it.bytes).sum();
    let (backups, tails) = (MONTH_S.div_ceil(every_s), MONTH_S / lag_s);
    // The lists, the index, the configuration and the state of a backup, and up to two checks of each piece.
    let requests = backups * (10 + 3 * index.point.len() as u64) + 2 * index.pieces.len() as u64;
    format!(
        "Expect {} of traffic and {requests} requests per month for the full backups. The log adds four times what the \
         team writes, and up to {} requests.\n",
        format_size(2 * (state * backups + index.bytes() - state)),
        REQUESTS_PER_TAIL * tails
    )
}

pub(super) fn off(host: &Host) -> Result<(), NodeError> {
    let config = host.running_node()?;
    let (node, record) = connect(&config)?;
    block_on(set(&node, &SetOffsite { revision: record.revision, setting: None }))?;
    print(if record.setting.is_some() {
        "Off-site backups are off. Those in the bucket stay until you delete them, and their recovery key still restores \
         them.\n"
    } else {
        "Off-site backups are off.\n"
    })
}

fn connect(config: &Config) -> Result<(LocalNode<'_>, OffsiteRecord), NodeError> {
    let node = LocalNode::new(config)?;
    let record = block_on(node.get(ROUTE))?;
    Ok((node, record))
}

async fn set(node: &LocalNode<'_>, change: &SetOffsite) -> Result<(), NodeError> {
    node.call("PUT", ROUTE, &serde_json::json!(change).to_string()).await.map(drop)
}

/// Tests the bucket, and gives the operator any new key.
fn prepare(
    args: &OnArgs,
    location: Option<Location>,
    config: &Config,
    present: Option<&OffsiteSetting>,
    ships_log: bool,
) -> Result<(OffsiteSetting, SealedTarget), NodeError> {
    let usage = |error: SealError| NodeError::Usage(error.to_string());
    let seal_key = SealKey::load(&key_path(config))?.ok_or(SealError::NoKey).map_err(usage)?;
    let old =
        present.map(|it| SealedTarget::open(&seal_key, &it.target)).transpose().map_err(usage)?;
    let lag_s = args.lag.or_else(|| old.as_ref().map(|it| it.lag_s)).unwrap_or(LAG_S_DEFAULT);
    let default = if ships_log { SCHEDULE_DEFAULT } else { SCHEDULE_WITHOUT_LOG };
    let (every_s, keep) = present.map_or(default, |it| (it.every_s, it.keep));
    let (every_s, keep) = (args.every.unwrap_or(every_s), args.keep.unwrap_or(keep));
    check_lag(every_s, lag_s).map_err(NodeError::Usage)?;
    let former = old.as_ref().map(|it| it.bucket.location.clone());
    let no_url = || {
        NodeError::Usage(
            "off-site backups are not on, so name https://ENDPOINT/BUCKET/PREFIX".to_owned(),
        )
    };
    let location = location.or_else(|| former.clone()).ok_or_else(no_url)?;
    let old = old.filter(|it| it.bucket.location == location);
    let kept_key = old.as_ref().filter(|_| !args.new_key).map(|it| it.key.clone());
    match (&kept_key, &args.key_file) {
        (Some(_), _) => note(
            "The recovery key stays the same, so no key is shown or written. For another, pass --new-key.",
        ),
        (None, None) => require_terminal("--key-file")?,
        (None, Some(file)) if file.symlink_metadata().is_ok() => {
            return Err(NodeError::Usage(format!(
                "{} exists, and may be a key that you need: name a new file",
                file.display()
            )));
        }
        (None, Some(_)) => {}
    }
    let target = args.bucket.target(&location, old.as_ref().map(|it| &it.bucket))?;
    let rate = args.rate.or_else(|| present.filter(|_| old.is_some()).map(|it| it.bytes_per_s));
    let trial = Bucket::new(&target, &outbound_clients::options(config, None)?)?
        .trial(args.rate.is_none())?;
    let default_rate = trial.bytes_per_s.map(|it| it / 2);
    // The setting does not record whether the operator has chosen its limit, so that stays.
    if let Some((kept, default)) = rate.zip(default_rate).filter(|it| it.0 < it.1 / LOW_RATE_FACTOR)
    {
        note(&format!(
            "Warning: uploads stay limited to {}, although the link now carries {}. For half of that, repeat this \
             command with --rate {}kbit.",
            format_rate(kept),
            format_rate(default * 2),
            default / 125
        ));
    }
    if let Some(error) = trial.not_deleted {
        note(&format!(
            "Warning: old backups may stay in the bucket, with the messages that were deleted since: {error}."
        ));
    }
    let key = kept_key.map_or_else(|| new_key(args.key_file.as_deref(), &location), Ok)?;
    if let Some(former) = former.filter(|it| *it != location) {
        note(&format!(
            "The backups at {former} stay there. Delete them yourself once the new place has a backup."
        ));
    }
    let target = SealedTarget { bucket: target, key, lag_s, replaces_oldest: args.replace_oldest };
    let setting = OffsiteSetting {
        series: target.key.id(),
        target: target.seal(&seal_key).map_err(usage)?,
        every_s,
        keep,
        bytes_per_s: rate.or(default_rate).unwrap_or(0).max(BITS_PER_S_MIN / 8),
    };
    Ok((setting, target))
}

fn check_lag(every_s: u64, lag_s: u64) -> Result<(), String> {
    let lag_s_min = every_s.div_ceil(NEW_TAILS_MAX);
    (lag_s >= lag_s_min).ok_or_else(|| {
        format!("the log between two backups would have too many parts: pass --lag {lag_s_min}s, or a shorter --every")
    })
}

fn new_key(file: Option<&Path>, location: &Location) -> Result<SeriesKey, NodeError> {
    const WARNING: &str = "It is the only key to these backups, and the cluster does not keep it.";
    let key = RecoveryKey::generate();
    let series = key.series_key();
    if let Some(file) = file {
        let text = format!(
            "# The recovery key for {location}, series {}\n{}\n",
            series.series(),
            key.expose()
        );
        durable_fs::create_file(file, text.as_bytes(), Access::Private)?;
        print(&format!(
            "The recovery key is in {}. {WARNING} Move it away from the cluster's hosts.\n",
            file.display()
        ))?;
    } else {
        // Standard output may be a log.
        note(&format!(
            "\nThis is your recovery key:\n\n  {}\n\n{WARNING} Save it in a password manager or on paper, with the URL and \
             the bucket's credentials.\n",
            key.expose()
        ));
        ask_key("Enter the key from where you have saved it: ", |it| it.series_key() == series)?;
    }
    Ok(series)
}

/// Shows the progress until a backup of this revision is committed, and returns its number.
async fn follow(node: &LocalNode<'_>, revision: u64) -> Result<u64, NodeError> {
    let (began, mut shown) = (Instant::now(), String::new());
    loop {
        let record: OffsiteRecord = node.get(ROUTE).await?;
        if record.revision != revision {
            return Err(NodeError::Failed(
                "somebody else has changed the setting meanwhile".to_owned(),
            ));
        }
        if let Some(number) = record.backup {
            return Ok(number);
        }
        let Status { leader, findings, .. } = node.get(STATUS_ROUTE).await?;
        // The last report of a former leader lasts for a while.
        for finding in findings.into_iter().filter(|it| it.node == leader) {
            // Until the leader's next report, a failure may be that of the former setting.
            if finding.code == "offsite_failed" && began.elapsed() > 2 * REPORT_INTERVAL {
                return Err(NodeError::Failed(format!(
                    "{}; the leader keeps trying",
                    finding.detail
                )));
            }
            if finding.code == "offsite_pending" && finding.detail != shown {
                note(&finding.detail);
                shown = finding.detail;
            }
        }
        sleep(POLL_INTERVAL).await;
    }
}

fn parse_every(text: &str) -> Result<u64, &'static str> {
    parse_seconds(text, EVERY_S_MAX).ok_or("expected 1s to 366d, such as 6h or 1d")
}

fn parse_lag(text: &str) -> Result<u64, &'static str> {
    parse_seconds(text, DAY_S).ok_or("expected 1s to 1d, such as 10s or 5m")
}

fn parse_seconds(text: &str, seconds_max: u64) -> Option<u64> {
    let duration = parse_days(text).filter(|it| it.subsec_nanos() == 0);
    duration.as_ref().map(Duration::as_secs).filter(|it| (1..=seconds_max).contains(it))
}

/// Returns bytes per second. Only bits are accepted, because `Mb` and `MB` are easily confused.
fn parse_rate(text: &str) -> Result<u64, String> {
    let parse = || {
        let text = text.to_ascii_lowercase();
        let text = text.trim_end_matches("/s").strip_suffix("bit")?;
        let mut units = [('k', 3), ('m', 6), ('g', 9)].into_iter();
        let (number, zeros) =
            units.find_map(|(unit, zeros)| Some((text.strip_suffix(unit)?.trim(), zeros)))?;
        let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
        (fraction.len() <= zeros)
            .then(|| format!("{whole}{fraction:0<zeros$}"))?
            .parse::<u64>()
            .ok()
    };
    let bits = parse().filter(|it| *it >= BITS_PER_S_MIN);
    bits.map(|it| it / 8)
        .ok_or_else(|| "expected at least 64kbit, such as 500kbit, 2.5Mbit or 1Gbit".to_owned())
}

fn format_rate(bytes_per_s: u64) -> String {
    match bytes_per_s / 125 {
        kilobits @ ..10_000 => format!("{kilobits} kbit/s"),
        kilobits => format!("{} Mbit/s", kilobits / 1_000),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_tails_between_two_backups_have_a_limit() {
        check_lag(EVERY_S_MAX, LAG_S_DEFAULT).and_then(|()| check_lag(NEW_TAILS_MAX, 1)).unwrap();
        assert!(check_lag(NEW_TAILS_MAX + 1, 1).unwrap_err().contains("--lag 2s"));
    }

    #[test]
    fn a_rate_is_understood_whole_or_refused() {
        for (text, bytes_per_s) in [
            ("20Mbit", 2_500_000),
            ("2.5 mbit/s", 312_500),
            ("64kbit", 8_000),
            ("1Gbit", 125_000_000),
        ] {
            assert_eq!(parse_rate(text), Ok(bytes_per_s), "{text}");
        }
        for text in [
            "20",
            "20MB",
            "20Mb",
            "63kbit",
            "-1Mbit",
            "1.2.3Mbit",
            "Mbit",
            "2,5Mbit",
            "99999999999999Gbit",
        ] {
            parse_rate(text).unwrap_err();
        }
    }
}
