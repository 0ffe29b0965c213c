//! A key-value store as a fold over the log, with checkpoints: `cargo run -p wal --example journal_store DIR`.
//!
//! The input line `KEY=VALUE` sets a key, and `KEY` reads it. Each line is answered with `KEY=VALUE`. Kill the program
//! at any time: a value that it has printed is never lost.

use std::{
    collections::BTreeMap,
    error::Error,
    fs::{self, File},
    io::{self, Write as _},
    path::{Path, PathBuf},
};

use wal::{Journal, Options};

type Result<T> = std::result::Result<T, Box<dyn Error>>;

/// Records between two checkpoints.
const CHECKPOINT_RECORDS: u64 = 100;

struct Store {
    journal: Journal,
    dir: PathBuf,
    values: BTreeMap<String, String>,
}

impl Store {
    /// Loads the checkpoint, and applies the records after it.
    fn open(dir: &Path) -> Result<Self> {
        // Small segments, so that a short run already drops some.
        let options =
            Options { segment_bytes: 128 << 10, entry_bytes_max: 16 << 10, ..Options::default() };
        let mut store = Self {
            journal: Journal::open_with(dir, options)?,
            dir: dir.to_owned(),
            values: BTreeMap::new(),
        };
        let checkpoint = match fs::read_to_string(dir.join("state")) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => "0".to_owned(),
            read => read?,
        };
        let mut lines = checkpoint.split_terminator('\n');
        let index: u64 = lines.next().ok_or("the checkpoint is empty")?.parse()?;
        lines.for_each(|line| apply(&mut store.values, line));
        for record in store.journal.read_from(index + 1) {
            apply(&mut store.values, str::from_utf8(&record?.1)?);
        }
        Ok(store)
    }

    fn set(&mut self, line: &str) -> Result<()> {
        let index = self.journal.append(line)?;
        apply(&mut self.values, line);
        if index.is_multiple_of(CHECKPOINT_RECORDS) {
            self.checkpoint(index)?;
        }
        Ok(())
    }

    /// Replaces the checkpoint atomically. Records may be dropped only once it is durable.
    fn checkpoint(&self, index: u64) -> Result<()> {
        let lines: String =
            self.values.iter().flat_map(|(key, value)| [key, "=", value, "\n"]).collect();
        let mut file = File::create(self.dir.join("state.new"))?;
        write!(file, "{index}\n{lines}")?;
        file.sync_all()?;
        fs::rename(self.dir.join("state.new"), self.dir.join("state"))?;
        File::open(&self.dir)?.sync_all()?;
        self.journal.drop_before(index + 1)?;
        Ok(())
    }
}

/// The fold: the only function that changes the values.
fn apply(values: &mut BTreeMap<String, String>, record: &str) {
    values.extend(record.split_once('=').map(|(key, value)| (key.to_owned(), value.to_owned())));
}

pub(crate) fn serve(dir: &Path) -> Result<()> {
    let mut store = Store::open(dir)?;
    for line in io::stdin().lines() {
        let line = line?;
        let key = line.split('=').next().unwrap_or_default();
        if key != line {
            store.set(&line)?;
        }
        writeln!(io::stdout(), "{key}={}", store.values.get(key).map_or("", String::as_str))?;
    }
    Ok(store.journal.close()?)
}

fn main() -> Result<()> {
    serve(std::env::args_os().nth(1).ok_or("usage: journal_store DIR")?.as_ref())
}
