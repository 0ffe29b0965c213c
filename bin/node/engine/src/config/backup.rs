//! `[backup]`: scheduled backups.

use std::{
    ops::RangeInclusive,
    path::{Path, PathBuf},
    time::Duration,
};

use jiff::{Span, SpanRelativeTo};
use serde::Deserialize;
use toml::Spanned;

use super::{
    ConfigError, NumericSetting,
    check::{number, path},
    error::Source,
    setting,
};

pub(super) const KEEP: NumericSetting = setting("backup.keep", 7, 1, 1_000, "backups");
const EVERY_DEFAULT: Duration = Duration::from_hours(24);
const EVERY: RangeInclusive<Duration> = Duration::from_secs(1)..=Duration::from_hours(366 * 24);

/// `[backup]`
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Backup {
    /// The directory for the backups. Without it, this node takes none.
    pub dir: Option<PathBuf>,
    /// The interval between backups.
    pub every: Duration,
    /// The number of backups that are kept.
    pub keep: u64,
}

#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct RawBackup {
    pub(super) dir: Option<Spanned<String>>,
    every: Option<Spanned<String>>,
    keep: Option<Spanned<u64>>,
}

pub(super) fn check(
    source: &Source<'_>,
    raw: &RawBackup,
    base_dir: &Path,
) -> Result<Backup, ConfigError> {
    let dir = raw.dir.as_ref().map(|dir| path(source, "backup.dir", dir, base_dir));
    let every = raw.every.as_ref().map(|every| {
        parse_interval(every.get_ref()).ok_or_else(|| {
            let problem = format!("{:?} is not a valid interval", every.get_ref());
            source.at(
                every,
                "backup.every",
                problem,
                "\"1s\" to \"366d\", such as \"6h\" or \"1d\"",
            )
        })
    });
    Ok(Backup {
        dir: dir.transpose()?,
        every: every.transpose()?.unwrap_or(EVERY_DEFAULT),
        keep: number(source, KEEP.key, raw.keep.as_ref())?,
    })
}

fn parse_interval(text: &str) -> Option<Duration> {
    let span: Span = text.parse().ok()?;
    let signed = span.to_duration(SpanRelativeTo::days_are_24_hours()).ok()?;
    Duration::try_from(signed).ok().filter(|every| EVERY.contains(every))
}
