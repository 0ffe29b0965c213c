//! `node offsite fetch`: chooses the off-site backup that becomes an ordinary restore point.

use std::{
    collections::BTreeSet,
    path::{Path, PathBuf},
    sync::Mutex,
};

use advice::Site;
use clap::Args;
use engine::{
    backup::contents::Contents,
    clock::utc::rfc3339,
    file_error::{FileError, chain},
    program_name::PROGRAM,
    seal::SEAL_KEY_FILE,
};
use offsite::{Catalog, Choice, SeriesKey, Store};

use super::{
    FetchOptions,
    download::{Download, Failure, Fetched},
};
use crate::{
    NodeError,
    cli::output::{note, print},
};

/// `node offsite fetch`
#[derive(Args, Clone, Debug)]
#[command(after_help = format!("It needs no node. Repeat it to continue after an interruption. DIR then has private messages and \
    the seal key in plaintext.\n\nExamples:\n  {PROGRAM} offsite fetch https://s3.example.org/BUCKET/PREFIX drill\n  \
    {PROGRAM} offsite fetch https://s3.example.org/BUCKET/PREFIX --list\n\nExit codes: 0 success, 1 failure, 2 invalid \
    usage, key or credentials, or the log ends early, 3 the bucket is unreachable, 4 the backup is damaged."))]
pub(crate) struct FetchArgs {
    /// The URL that `offsite on` was given, or a directory with a copy of that prefix.
    #[arg(value_name = "URL")]
    place: PathBuf,
    /// A new directory for the backup.
    #[arg(value_name = "DIR", required_unless_present = "list")]
    dir: Option<PathBuf>,
    /// List the backups and the times that can be restored, and download nothing.
    #[arg(long, conflicts_with_all = ["point", "until"])]
    list: bool,
    #[command(flatten)]
    options: FetchOptions,
}

pub(super) fn command(args: &FetchArgs) -> Result<(), NodeError> {
    let Some(dir) = args.dir.as_ref().filter(|_| !args.list) else {
        let (place, key) = args.options.open(&args.place)?;
        let (store, series) = (place.connect()?, key.series_key());
        let catalog = Catalog::read(&*store, &series, true)?;
        catalog.doubt.inspect(|doubt| note(&format!("Warning: {doubt}.")));
        return print(&if catalog.choices.is_empty() {
            "The first backup has not finished.\n".to_owned()
        } else {
            catalog.table() + &times(&catalog, &*store, &series)?
        });
    };
    let Fetched { point, config } = fetch(&args.place, dir, &args.options)?;
    let entries = Contents::of(&point)?.head.entries;
    print(&format!(
        "{} is complete, with {entries} messages and attachment chunks. The old node's configuration is in {}.\n\
         Neither is encrypted, so delete {} when you no longer need it.\n\nCreate a cluster \
         from it, with your host in place of 127.0.0.1:\n  {PROGRAM} restore {} --seal-key {} --dir restored --nodes 127.0.0.1\n",
        point.display(),
        config.display(),
        dir.display(),
        Site::quote(&point),
        Site::quote(&config.join(SEAL_KEY_FILE))
    ))
}

/// The times that `--until` accepts, or nothing if there are none.
fn times(catalog: &Catalog, store: &dyn Store, key: &SeriesKey) -> Result<String, NodeError> {
    let windows = catalog.windows(store, key)?;
    Ok(if windows.is_empty() {
        windows
    } else {
        format!("\nUnless a part of the log is damaged, --until can restore any time\n{windows}")
    })
}

/// Downloads the chosen backup, or else the newest that is whole, and replays the log after it.
pub(crate) fn fetch(
    place: &Path,
    dir: &Path,
    options: &FetchOptions,
) -> Result<Fetched, NodeError> {
    let (source, key) = options.open(place)?;
    let (store, series) = (source.connect()?, key.series_key());
    let (point, until) = (options.point.as_deref(), options.until);
    let catalog = Catalog::read(&*store, &series, point.is_some())?;
    let times = || times(&catalog, &*store, &series);
    let mut choices = catalog.select(point)?;
    if let Some(until) = until {
        choices.retain(|it| it.base.as_ref().is_some_and(|base| until.follows(base)));
        if choices.is_empty() {
            let which = point.map_or_else(
                || "no backup covers".to_owned(),
                |it| format!("backup {it} does not cover"),
            );
            return Err(NodeError::Usage(format!(
                "{which} {until}. Choose another time, or pass only --point with one of these:\n{}",
                (catalog.table() + &times()?).trim_end()
            )));
        }
    }
    let replays = point.is_none() || until.is_some();
    if !replays
        && let times = times()?
        && !times.is_empty()
    {
        note(&format!("Without --until, this leaves out all changes after the backup.{times}"));
    }
    // Backups share most of their pieces, and a failing read takes many seconds.
    let lost = Mutex::new(BTreeSet::new());
    for choice @ Choice { name, description, is_restorable, .. } in choices {
        if !is_restorable {
            note(&format!("Skipping backup {} ({description}).", name.number));
            continue;
        }
        note(&format!("Downloading backup {} ({description}).", name.number));
        let index = choice.index(&*store, &series).map_err(Failure::Bucket);
        let download =
            |index| Download::new(&source, &key, &index, &lost, dir).run(&*store, replays, until);
        match index.and_then(download) {
            Ok(fetched) => return Ok(fetched),
            Err(Failure::Bucket(error @ offsite::Error::Damaged(_))) => {
                note(&format!("Skipping backup {}: {error}.", name.number));
            }
            Err(Failure::Bucket(error @ offsite::Error::Unreadable(..))) => {
                let (number, error) = (name.number, chain(&error));
                note(&format!(
                    "Skipping backup {number}: {error}. To try it again, pass --point {number}."
                ));
            }
            Err(Failure::Bucket(error)) => {
                return Err(NodeError::from(error).followed_by("repeat the command to continue"));
            }
            Err(Failure::Local(error)) => return Err(error),
            Err(Failure::Replay(reason, reached_us)) => {
                let text = early_end(name.number, &reason, reached_us)
                    + &until.map_or_else(|| Ok(String::new()), |_| times())?;
                return Err(NodeError::Usage(text.trim_end().to_owned()));
            }
        }
    }
    let problem = if point.is_some() {
        "that backup cannot be restored"
    } else {
        "none of its backups can be restored"
    };
    let problem = format!(
        "{problem}. If the bucket keeps old versions, copy them into a directory, and pass that"
    );
    Err(FileError::Damaged { path: place.to_owned(), problem }.into())
}

/// Describes a replay that can reach only `reached_us`, or nothing.
fn early_end(backup: u64, reason: &str, reached_us: Option<u64>) -> String {
    match reached_us.map(rfc3339) {
        Some(time) => format!(
            "the log can be replayed only up to {time}: {reason}. To restore the team as it was then, repeat this command \
             with --until {time}\n"
        ),
        None => format!(
            "the log cannot be replayed: {reason}. To restore the backup without it, leave out --until, and pass --point \
             {backup}\n"
        ),
    }
}
