//! A key-value store in redb, whose writes take effect exactly once.

use std::{
    collections::BTreeMap,
    io::{self, Read as _},
    mem,
    path::Path,
    sync::Arc,
    time::Duration,
};

use redb::{
    Database, Durability, ReadOnlyTable, ReadableDatabase as _, ReadableTable as _, TableDefinition,
};
use replicated_log::{
    Applied, CheckpointError, Chunks, LEVEL_MIN, LogError, Marker, Options, Sessions, Sink,
    StateMachine, Unsupported,
};

/// Earlier versions of this program did not share entries, and their clusters can be upgraded one node at a time.
const SHARING_LEVEL: u16 = LEVEL_MIN + 1;
pub(crate) const ROWS: TableDefinition<'_, &[u8], &[u8]> = TableDefinition::new("rows");
/// The applied index and the sessions.
const META: TableDefinition<'_, (), (u64, &[u8])> = TableDefinition::new("meta");
const CACHE_BYTES: usize = 32 << 20;
/// The most rows between two syncs, because redb reuses their old pages only after one.
const UNSYNCED_ROWS_MAX: usize = 16_384;

type Rows = ReadOnlyTable<&'static [u8], &'static [u8]>;

/// The state. It is cloned only after a flush, and the clone keeps that read transaction.
#[derive(Clone)]
pub(crate) struct Store {
    /// `None` in the initial state.
    database: Option<(Arc<Rows>, Arc<Database>)>,
    sessions: Sessions<String>,
    /// The writes of the current batch, and any error of its reads.
    changes: BTreeMap<Vec<u8>, Vec<u8>>,
    error: Option<String>,
    rows_until_sync: usize,
}

impl Store {
    pub(crate) fn new() -> Self {
        // Each flush writes all sessions, so their number is kept low.
        let sessions = Sessions::new(Duration::from_hours(24), 1_024);
        Self { database: None, sessions, changes: BTreeMap::new(), error: None, rows_until_sync: 0 }
    }

    /// Returns a value, or `-` for a new key.
    pub(crate) fn get(&self, key: &[u8]) -> Result<String, redb::Error> {
        let stored = self.database.as_ref().map(|(rows, _)| rows.get(key)).transpose()?.flatten();
        let stored = stored.as_ref().map_or(&b"-"[..], |value| value.value());
        Ok(String::from_utf8_lossy(self.changes.get(key).map_or(stored, |new| new)).into_owned())
    }

    fn write(&mut self, line: &str) -> String {
        let (key, value, outcome) = match *Vec::from_iter(line.splitn(3, ' ')) {
            ["put", key, value] => (key, value.to_owned(), "ok".to_owned()),
            ["add", key, step] if let Ok(step) = step.parse() => {
                let old = self.get(key.as_bytes()).map_err(|it| self.error = Some(it.to_string()));
                let sum = match old.as_deref() {
                    Ok("-") => Some(step),
                    old => old.ok().and_then(|old| old.parse::<i64>().ok()?.checked_add(step)),
                };
                let Some(sum) = sum else { return "error the sum is no 64-bit number".to_owned() };
                (key, sum.to_string(), format!("ok {sum}"))
            }
            _ => return "error expected get, put, add, session, once or backup".to_owned(),
        };
        self.changes.insert(key.into(), value.into());
        outcome
    }

    fn commit(&mut self, database: Arc<Database>, meta: (u64, &[u8])) -> Result<(), redb::Error> {
        let mut transaction = database.begin_write()?;
        self.rows_until_sync = self.rows_until_sync.saturating_sub(self.changes.len() + 1);
        match self.rows_until_sync {
            0 => {
                // Without this, the first `open` after a crash reads the whole file.
                transaction.set_quick_repair(true);
                self.rows_until_sync = UNSYNCED_ROWS_MAX;
            }
            _ => transaction.set_durability(Durability::None)?,
        }
        let mut rows = transaction.open_table(ROWS)?;
        for (key, value) in mem::take(&mut self.changes) {
            rows.insert(&*key, &*value)?;
        }
        drop(rows);
        transaction.open_table(META)?.insert((), meta)?;
        transaction.commit()?;
        self.attach(database)
    }

    fn attach(&mut self, database: Arc<Database>) -> Result<(), redb::Error> {
        self.database = Some((Arc::new(database.begin_read()?.open_table(ROWS)?), database));
        Ok(())
    }
}

impl StateMachine for Store {
    type Outcome = String;
    type Event = ();

    const IS_ON_DISK: bool = true;

    fn apply(&mut self, _: u64, time_us: u64, line: &[u8]) -> Result<Applied<Self>, Unsupported> {
        let line = str::from_utf8(line).unwrap_or_default();
        Ok(Applied::new(match *Vec::from_iter(line.splitn(4, ' ')) {
            ["session"] => format!("ok {}", self.sessions.open(time_us)),
            ["once", id, number, line]
                if let (Ok(id), Ok(number)) = (id.parse(), number.parse()) =>
            {
                let mut sessions = mem::take(&mut self.sessions);
                let outcome = sessions.apply(id, number, time_us, || self.write(line));
                self.sessions = sessions;
                outcome.unwrap_or_else(|error| format!("error {error}"))
            }
            _ => self.write(line),
        }))
    }

    fn pass(&mut self, _: u64, marker: Marker) {
        if marker == Marker::Checkpoint {
            self.rows_until_sync = 0;
        }
    }

    fn flush(&mut self, index: u64) -> io::Result<()> {
        self.error.take().map_or(Ok(()), |error| Err(io::Error::other(error)))?;
        let (_, database) = self.database.take().ok_or(io::ErrorKind::NotFound)?;
        let sessions = postcard::to_vec(&self.sessions).map_err(io::Error::other)?;
        self.commit(database, (index, &sessions)).map_err(|error| {
            if let redb::Error::Io(error) = error { error } else { io::Error::other(error) }
        })
    }

    fn reopen(directory: &Path) -> io::Result<Option<(Self, u64)>> {
        let reopen = || -> Result<_, Box<dyn std::error::Error + Send + Sync>> {
            let database = open(directory)?;
            let meta = database.begin_read()?.open_table(META)?;
            let Some(row) = meta.get(())? else { return Ok(None) };
            let mut store = Self { sessions: postcard::from_bytes(row.value().1)?, ..Self::new() };
            store.attach(database)?;
            Ok(Some((store, row.value().0)))
        };
        reopen().map_err(io::Error::other)
    }

    /// Writes the sessions, and then the rows in key order. Each part follows its length plus one, and 0 ends them.
    fn write_checkpoint(&self, out: &mut Sink<'_>) -> Result<(), LogError> {
        let mut write = |bytes: &[u8]| {
            out.write(&u32::try_from(bytes.len() + 1).map_err(Sink::error)?.to_le_bytes())?;
            out.write(bytes)
        };
        write(&postcard::to_vec(&self.sessions).map_err(Sink::error)?)?;
        if let Some((rows, _)) = &self.database {
            for row in rows.iter().map_err(Sink::error)? {
                let (key, value) = row.map_err(Sink::error)?;
                write(key.value()).and_then(|()| write(value.value()))?;
            }
        }
        out.write(&[0; 4])
    }

    fn read_checkpoint(mut chunks: Chunks<'_>, _: u16) -> Result<Self, CheckpointError> {
        let database = open(chunks.directory()).map_err(CheckpointError::database)?;
        let mut read = || read_part(&mut chunks).map_err(CheckpointError::malformed);
        let sessions = postcard::from_bytes(&read()?.unwrap_or_default());
        let mut store =
            Self { sessions: sessions.map_err(CheckpointError::malformed)?, ..Self::new() };
        let transaction = database.begin_write().map_err(CheckpointError::database)?;
        let mut rows = transaction.open_table(ROWS).map_err(CheckpointError::database)?;
        while let Some(key) = read()? {
            rows.insert(&*key, &*read()?.unwrap_or_default()).map_err(CheckpointError::database)?;
        }
        drop(rows);
        transaction.commit().map_err(CheckpointError::database)?;
        store.attach(database).map_err(CheckpointError::database)?;
        Ok(store)
    }

    fn shares_entries(level: u16) -> bool {
        level >= SHARING_LEVEL
    }

    fn is_canonical(&self, _level: u16) -> bool {
        true
    }

    /// The node compares the rows through their canonical bytes.
    fn difference(&self, loaded: &Self) -> Option<String> {
        (self.sessions != loaded.sessions).then(|| "the sessions".to_owned())
    }
}

pub(crate) fn options(directory: impl AsRef<Path>) -> Options {
    let mut options = Options::new(directory.as_ref());
    options.level = SHARING_LEVEL;
    options
}

pub(crate) fn open(directory: &Path) -> Result<Arc<Database>, redb::DatabaseError> {
    Database::builder().set_cache_size(CACHE_BYTES).create(directory.join("redb")).map(Arc::new)
}

fn read_part(chunks: &mut Chunks<'_>) -> io::Result<Option<Vec<u8>>> {
    let mut length = [0; 4];
    chunks.read_exact(&mut length)?;
    let Some(length) = u32::from_le_bytes(length).checked_sub(1) else { return Ok(None) };
    let mut bytes = vec![0; length as usize];
    chunks.read_exact(&mut bytes).map(|()| Some(bytes))
}
