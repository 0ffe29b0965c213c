//! `node offsite fetch`: turns an off-site backup into an ordinary restore point.
//!
//! ```text
//! DIR/NUMBER.point    DIR/pieces/*.piece    DIR/NUMBER.config/{node.toml,seal.key,…}
//! ```
//!
//! Invariants:
//! - only objects that an authentic index names are decrypted;
//! - the restore point gets its name last, and a repeated command keeps the pieces that are whole.

use std::{
    collections::BTreeSet,
    fs,
    io::Write as _,
    path::{Path, PathBuf},
    time::{Duration, Instant},
};

use advice::Site;
use clap::Args;
use engine::{
    backup::{Piece, contents::Contents},
    durable_fs::{self, Access},
    file_error::{FileError, chain},
    offsite_target::PIECES_DIR,
    program_name::PROGRAM,
    seal::SEAL_KEY_FILE,
    units::{format_duration, format_size},
};
use offsite::{Catalog, Choice, Id, Index, Object, RecoveryKey, Store};

use super::{FetchOptions, saved_config};
use crate::{
    NodeError,
    cli::{
        init, node_files,
        output::{note, print},
    },
};

const PROGRESS_INTERVAL: Duration = Duration::from_secs(3);

/// `node offsite fetch`
#[derive(Args, Clone, Debug)]
#[command(after_help = format!("It needs no node. Repeat it to continue after an interruption. DIR then has private messages and \
    the seal key in plaintext.\n\nExamples:\n  {PROGRAM} offsite fetch https://s3.example.org/BUCKET/PREFIX drill\n  \
    {PROGRAM} offsite fetch https://s3.example.org/BUCKET/PREFIX --list\n\nExit codes: 0 success, 1 failure, 2 invalid \
    usage, key or credentials, 3 the bucket is unreachable, 4 the backup is damaged."))]
pub(crate) struct FetchArgs {
    /// The URL that `offsite on` was given, or a directory with a copy of that prefix.
    #[arg(value_name = "URL")]
    place: PathBuf,
    /// A new directory for the backup.
    #[arg(value_name = "DIR", required_unless_present = "list")]
    dir: Option<PathBuf>,
    /// List the backups, and download none.
    #[arg(long, conflicts_with = "point")]
    list: bool,
    #[command(flatten)]
    options: FetchOptions,
}

/// A backup on the disk.
#[derive(Debug)]
pub(crate) struct Fetched {
    /// The restore point.
    pub(crate) point: PathBuf,
    /// The directory with the old node's configuration.
    pub(crate) config: PathBuf,
}

pub(super) fn command(args: &FetchArgs) -> Result<(), NodeError> {
    let Some(dir) = args.dir.as_ref().filter(|_| !args.list) else {
        let (store, key) = args.options.open(&args.place)?;
        let catalog = Catalog::read(&*store, &key.series_key(), true)?;
        catalog.doubt.inspect(|doubt| note(&format!("Warning: {doubt}.")));
        return print(&if catalog.choices.is_empty() {
            "The first backup has not finished.\n".to_owned()
        } else {
            catalog.table()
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

/// Downloads the chosen backup, or else the newest that is whole.
pub(crate) fn fetch(
    place: &Path,
    dir: &Path,
    options: &FetchOptions,
) -> Result<Fetched, NodeError> {
    let (store, key) = options.open(place)?;
    let (series, point) = (key.series_key(), options.point.as_deref());
    let catalog = Catalog::read(&*store, &series, point.is_some())?;
    // Backups share most of their pieces, and a failing read takes many seconds.
    let mut lost = BTreeSet::new();
    for choice @ Choice { name, description, is_restorable } in catalog.select(point)? {
        if !is_restorable {
            note(&format!("Skipping backup {} ({description}).", name.number));
            continue;
        }
        note(&format!("Downloading backup {} ({description}).", name.number));
        let index = choice.index(&*store, &series).map_err(Failure::Bucket);
        match index.and_then(|index| Download::new(&*store, &key, &index, &mut lost).run(dir)) {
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

/// Only damage in the bucket is a reason to take an older backup.
enum Failure {
    Bucket(offsite::Error),
    Local(NodeError),
}

impl<E: Into<NodeError>> From<E> for Failure {
    fn from(error: E) -> Self {
        Self::Local(error.into())
    }
}

struct Download<'a> {
    store: &'a dyn Store,
    key: &'a RecoveryKey,
    index: &'a Index,
    /// The objects that were damaged or unreadable in newer backups.
    lost: &'a mut BTreeSet<Id>,
    /// The bytes that are on the disk, and those of them that this command has downloaded.
    done: u64,
    received: u64,
    began: Instant,
    shown: Instant,
}

impl<'a> Download<'a> {
    fn new(
        store: &'a dyn Store,
        key: &'a RecoveryKey,
        index: &'a Index,
        lost: &'a mut BTreeSet<Id>,
    ) -> Self {
        Self {
            store,
            key,
            index,
            lost,
            done: 0,
            received: 0,
            began: Instant::now(),
            shown: Instant::now(),
        }
    }

    fn run(mut self, dir: &Path) -> Result<Fetched, Failure> {
        let (index, pieces) = (self.index, dir.join(PIECES_DIR));
        let invalid =
            || Failure::Bucket(offsite::Error::Damaged(format!("the index {}", index.name)));
        if !pieces.is_dir() {
            init::ensure_empty_dir(dir)?;
            durable_fs::create_dir(&pieces)?;
        }
        for stored in &index.pieces {
            let piece =
                stored.record_bytes().and_then(|it| Piece::decode(&it)).ok_or_else(invalid)?;
            let path = pieces.join(piece.name());
            if Piece::read(&path).is_ok() {
                self.done = self.done.saturating_add(stored.object.bytes);
            } else {
                durable_fs::replace_file(&path, &self.read(&stored.object)?, Access::Private)?;
            }
        }
        let [point, config] =
            ["point", "config"].map(|it| dir.join(format!("{}.{it}", index.name.number)));
        let files = self.read(index.config.as_ref().ok_or_else(invalid)?)?;
        saved_config::unpack(&saved_config::decode(&files).ok_or_else(invalid)?, &config)?;

        let unfinished = dir.join("unfinished");
        if unfinished.exists() {
            fs::remove_file(&unfinished).map_err(NodeError::io("remove", &unfinished))?;
        }
        durable_fs::write_file(&unfinished, Access::Private, |file| {
            index.point.iter().try_for_each(|part| {
                Ok::<_, Failure>(
                    file.write_all(&self.read(part)?)
                        .map_err(NodeError::io("write", &unfinished))?,
                )
            })
        })?;
        node_files::rename(&unfinished, &point).map_err(NodeError::io("create", &point))?;
        Ok(Fetched { point, config })
    }

    fn read(&mut self, object: &Object) -> Result<Vec<u8>, Failure> {
        if self.lost.contains(&object.id) {
            let object = format!("the same object, {},", object.id);
            return Err(Failure::Bucket(offsite::Error::Damaged(object)));
        }
        let plaintext = self.index.read_object(self.store, self.key, object).map_err(|error| {
            self.lost.insert(object.id);
            Failure::Bucket(error)
        })?;
        self.done = self.done.saturating_add(object.bytes);
        self.received = self.received.saturating_add(object.bytes);
        if self.shown.elapsed() >= PROGRESS_INTERVAL {
            let (all, bytes_per_s) =
                (self.index.bytes(), self.received / self.began.elapsed().as_secs().max(1));
            note(&format!(
                "Downloaded {} of {}, at {}/s, with about {} to go.",
                format_size(self.done),
                format_size(all),
                format_size(bytes_per_s),
                format_duration(all.saturating_sub(self.done) / bytes_per_s.max(1))
            ));
            self.shown = Instant::now();
        }
        Ok(plaintext)
    }
}
