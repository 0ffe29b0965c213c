//! Reads the entries that follow a full backup from its series' tails.
//!
//! Invariants:
//! - it returns consecutive entries of one history, and only from authentic tails;
//! - it ends without a reason only if no tail claims a later entry;
//! - it holds at most two tails in memory.

use std::{cmp::Reverse, fs, path::PathBuf};

use wal::Entry;

use crate::{
    Copy, Error, Index, IndexName, Mark, RecoveryKey, SeriesKey, Store, Tail, TailName,
    store::read_confirmed, tail::TAIL_BYTES_MAX,
};

/// The tails after one backup. A directory keeps those that were downloaded, so reading them again costs no request.
#[derive(Clone, Debug)]
pub struct Chain {
    key: RecoveryKey,
    series: SeriesKey,
    /// The backup's index.
    index: IndexName,
    /// The tails that are not reached yet. The last one begins first.
    later: Vec<TailName>,
    /// The tails that were reached, and may have further entries.
    covering: Vec<TailName>,
    /// The last entry that was returned.
    at: Mark,
    cache: PathBuf,
}

/// The result of [`Chain::next`].
#[derive(Debug, Eq, PartialEq)]
pub enum Link {
    /// The next entries, and the state's hash after them if it is known.
    Entries(Vec<Entry>, Option<u64>),
    /// The bucket has no later entries.
    End,
    /// The reason why the later entries in the bucket cannot be reached.
    Broken(String),
}

impl Chain {
    /// Lists the tails after the backup `index`, which ends at `at`. `cache` is an existing directory.
    ///
    /// # Errors
    /// The store fails.
    pub fn open(
        store: &dyn Store,
        key: &RecoveryKey,
        (index, at): (IndexName, Mark),
        cache: PathBuf,
    ) -> Result<Self, Error> {
        let series = key.series_key();
        let mut later = Vec::from_iter(TailName::list(store, &series)?);
        later.retain(|it| it.last > at.entry);
        later.sort_by_key(|it| Reverse(it.first));
        Ok(Self { key: key.clone(), series, index, later, covering: Vec::new(), at, cache })
    }

    /// The tails that are not reached yet, oldest first.
    pub fn names(&self) -> impl Iterator<Item = TailName> {
        self.later.iter().rev().copied()
    }

    /// Reads a tail into the directory, or from there. Returns `None` unless it is authentic.
    ///
    /// # Errors
    /// The store fails as a whole, or the directory does.
    pub fn download(&self, store: &dyn Store, name: TailName) -> Result<Option<Tail>, Error> {
        let (path, local) = (name.key(&self.series), name.to_string());
        if let Some(file) = Copy(self.cache.clone()).get(&local, TAIL_BYTES_MAX)?
            && let Some(tail) = Tail::decode(&file, name, &self.series)?
        {
            return Ok(Some(tail));
        }
        let control = || Index::read(store, &self.series, self.index).map(drop);
        let file = match read_confirmed(&path, || store.get(&path, TAIL_BYTES_MAX), control) {
            Ok(None) | Err(Error::Unreadable(..)) => return Ok(None),
            Ok(Some(file)) => file,
            Err(error) => return Err(error),
        };
        // It needs no sync, because its HMAC is checked at each use.
        let local = self.cache.join(local);
        fs::write(&local, &file).map_err(|error| Error::Unwritable(local, error))?;
        Tail::decode(&file, name, &self.series)
    }

    /// Returns the next entries. They end where any tail begins or ends, so that all tails with them are compared.
    ///
    /// # Errors
    /// As [`Self::download`].
    pub fn next(&mut self, store: &dyn Store) -> Result<Link, Error> {
        let at = self.at;
        while let Some(name) = self.later.pop_if(|it| it.first - 1 <= at.entry) {
            self.covering.push(name);
        }
        self.covering.retain(|it| it.last > at.entry);
        let (covering, resumes) = (&self.covering, self.later.last().map(|it| it.first));
        let ends = covering.iter().map(|it| it.last).chain(resumes.map(|first| first - 1));
        let Some(end) = ends.min() else { return Ok(Link::End) };
        let mut problem =
            resumes.map(|it| format!("entries {} to {} are missing", at.entry + 1, it - 1));
        let (mut agreed, mut hash) = (None::<Vec<Entry>>, None);
        for &name in covering {
            let tail = self.download(store, name)?;
            let Some((mut entries, tail)) = tail.and_then(|it| Some((it.entries(&self.key)?, it)))
            else {
                problem = Some(format!("{} is damaged or forged", name.key(&self.series)));
                continue;
            };
            let known = entries.drain(..entries.partition_point(|it| it.index <= at.entry));
            if known.fold(tail.header.before, |mark, entry| mark.next(&entry)) != at {
                problem = Some("the later entries belong to another history".to_owned());
                continue;
            }
            entries.retain(|it| it.index <= end);
            hash = hash.or_else(|| tail.header.hash.filter(|_| name.last == end));
            let agreed = agreed.get_or_insert_with(|| entries.clone());
            agreed.truncate(agreed.iter().zip(&entries).take_while(|(a, b)| a == b).count());
        }
        let Some(entries) = agreed else { return Ok(Link::Broken(problem.unwrap_or_default())) };
        if entries.is_empty() {
            let problem = "two histories continue, because disks were cloned or rolled back";
            return Ok(Link::Broken(problem.to_owned()));
        }
        self.at = entries.iter().fold(at, Mark::next);
        Ok(Link::Entries(entries, hash.filter(|_| self.at.entry == end)))
    }
}
