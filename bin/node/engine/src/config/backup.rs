//! `[backup]`: scheduled backups.

use std::{
    ops::RangeInclusive,
    path::{Component, Path, PathBuf, absolute},
    time::Duration,
};

use jiff::{Span, SpanRelativeTo};
use serde::Deserialize;
use toml::Spanned;

use super::{
    Config, ConfigError, NumericSetting,
    check::{number, path},
    error::Source,
    setting,
};

pub(super) const KEEP: NumericSetting = setting("backup.keep", 7, 1, 1_000, "backups");
/// The fewest restore points that are kept. With only one, a copy of the directory that overlaps a backup could have
/// neither the old one nor the new one complete.
const POINTS_MIN: u64 = 2;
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
    /// Whether backups are restore points that share their pieces, and not single files.
    pub incremental: bool,
}

#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct RawBackup {
    pub(super) dir: Option<Spanned<String>>,
    every: Option<Spanned<String>>,
    keep: Option<Spanned<u64>>,
    #[serde(default)]
    incremental: bool,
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
    let keep = number(source, KEEP.key, raw.keep.as_ref())?;
    Ok(Backup {
        dir: dir.transpose()?,
        every: every.transpose()?.unwrap_or(EVERY_DEFAULT),
        keep: if raw.incremental { keep.max(POINTS_MIN) } else { keep },
        incremental: raw.incremental,
    })
}

/// Refuses a directory inside the data directory, which is deleted when a node is replaced or uninstalled.
pub(super) fn check_dir(
    source: &Source<'_>,
    raw: &RawBackup,
    config: &Config,
) -> Result<(), ConfigError> {
    match (&raw.dir, &config.backup.dir) {
        (Some(raw_value), Some(dir)) if is_inside(dir, &config.node.data_dir) => {
            let problem = "is inside node.data_dir, so the backups would be lost with the data";
            let allowed = "a directory elsewhere, such as \"/var/backups/holdfast\"";
            Err(source.at(raw_value, "backup.dir", problem, allowed))
        }
        _ => Ok(()),
    }
}

/// Whether `dir` is `parent` or below it. Only the names are compared, because a stalled network mount must not block
/// startup. The backup thread resolves symbolic links.
fn is_inside(dir: &Path, parent: &Path) -> bool {
    let (Ok(dir), Ok(parent)) = (absolute(dir), absolute(parent)) else { return false };
    let rest = dir.strip_prefix(parent);
    rest.is_ok_and(|rest| rest.components().all(|part| part != Component::ParentDir))
}

fn parse_interval(text: &str) -> Option<Duration> {
    parse_days(text).filter(|every| EVERY.contains(every))
}

/// Parses a duration that may include days.
#[must_use]
pub fn parse_days(text: &str) -> Option<Duration> {
    let span: Span = text.parse().ok()?;
    let signed = span.to_duration(SpanRelativeTo::days_are_24_hours()).ok()?;
    Duration::try_from(signed).ok()
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    const NODE: &str = "[node]\nid = 1\ndata_dir = 'data'\n[cluster]\nname = 'team'\n[[cluster.nodes]]\n\
        id = 1\npeer = 'a.test:7410'\nclient = 'https://a.test:7411'\n[tls]\nca = 'a'\ncert = 'a'\nkey = 'a'";

    fn read(dir: &Path, line: &str) -> Result<Backup, String> {
        fs::create_dir_all(dir.join("data")).unwrap();
        fs::write(dir.join("a"), "").unwrap();
        let file = dir.join("node.toml");
        fs::write(&file, format!("{NODE}\n[backup]\n{line}\n")).unwrap();
        Config::load(&file).map(|config| config.backup).map_err(|error| error.to_string())
    }

    #[test]
    fn values_are_accepted_up_to_their_limits() {
        let dir = tempfile::tempdir().unwrap();
        let read = |line| read(dir.path(), line);
        assert_eq!(read("every = '1s'").unwrap().every, *EVERY.start());
        assert_eq!(read("every = '366d'").unwrap().every, *EVERY.end());
        assert_eq!(read("keep = 1000").unwrap().keep, KEEP.max);
        assert_eq!(read("keep = 1").unwrap().keep, 1);
        assert_eq!(read("keep = 1\nincremental = true").unwrap().keep, POINTS_MIN);
        for line in [
            "every = '999ms'",
            "every = '366d 1s'",
            "every = '-1h'",
            "every = 'daily'",
            "keep = 0",
            "keep = 1001",
            "dir = ''",
        ] {
            let (error, key) = (read(line).unwrap_err(), line.split(' ').next().unwrap());
            assert!(
                error.contains(&format!("backup.{key}")) && error.contains("allowed"),
                "{error}"
            );
        }
    }

    #[test]
    fn a_directory_inside_the_data_directory_is_refused() {
        let dir = tempfile::tempdir().unwrap();
        let is_refused = |path: &str| {
            let result = read(dir.path(), &format!("dir = '{path}'"));
            result.is_err_and(|error| error.contains("is inside node.data_dir"))
        };
        let paths = ["data", "./data/a/b", "data/../backups", "data-backups"];
        assert_eq!(paths.map(is_refused), [true, true, false, false]);
    }
}
