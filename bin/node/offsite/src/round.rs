//! One round of uploading: it lists the series, adds objects, publishes an index, and then rotates.
//!
//! The caller commits each index to its log, on the condition that its predecessor is still the newest. That fences two
//! uploaders without conditional writes, which some providers lack.
//!
//! Invariants:
//! - a round reuses only the pieces of its predecessor, and uploads that have followed that predecessor;
//! - it deletes only after its index is committed, and only what was listed before it began. A later round can
//!   therefore need none of that, however long this one is paused;
//! - nothing is deleted while a retained index is unreadable, or after a second writer was seen.

use std::collections::{BTreeMap, BTreeSet};

use crate::{
    Error, Id, Index, IndexName, Kind, Object, Retained, SeriesKey, Store, StoredPiece,
    index::VERSION,
    series::{self, Series},
};

/// The size of a part of a restore point's own file.
pub(crate) const PART_BYTES: usize = 16 << 20;
/// An object that no index explains may belong to another uploader's round, so it stays for this long.
pub(crate) const UNEXPLAINED_S: u64 = 24 * 3_600;

/// A round of one uploader.
#[derive(Debug)]
pub struct Round {
    key: SeriesKey,
    /// The newest index in the log.
    previous: Option<IndexName>,
    /// That index, or else the newest one before it that can be read.
    base: Option<Index>,
    series: Series,
    known: Known,
    /// The pieces that were uploaded since `previous`, also by rounds that have failed.
    uploaded: Vec<StoredPiece>,
    /// The number of the predecessor's pieces that are missing or damaged.
    pub broken_pieces: usize,
    /// Whether the prefix has the series of another key.
    pub has_other_series: bool,
}

/// A summary of the indexes that were read. It passes from round to round, so that each is downloaded once.
#[derive(Clone, Debug, Default)]
struct Known {
    /// The predecessor of each authentic index.
    indexes: BTreeMap<IndexName, Option<IndexName>>,
    /// The highest number of an index that has the object.
    last_use: BTreeMap<Id, u64>,
}

/// The contents of a new index.
#[derive(Debug)]
pub struct Backup {
    /// Its kind.
    pub kind: Kind,
    /// The time of its snapshot, in seconds since 1970.
    pub time: i64,
    /// The last log entry that it covers.
    pub entry: u64,
    /// Its pieces, in order.
    pub pieces: Vec<StoredPiece>,
    /// The result of a [`StateWriter`].
    pub point: Vec<Object>,
    /// The node's configuration.
    pub config: Option<Object>,
}

impl Known {
    fn add(&mut self, index: &Index) {
        self.indexes.insert(index.name, index.previous);
        for object in index.objects() {
            let last = self.last_use.entry(object.id).or_default();
            *last = index.name.number.max(*last);
        }
    }
}

impl Round {
    /// Lists the series and reads its indexes. `previous` must have been read linearizably. `earlier` is this uploader's
    /// last round in the same bucket.
    ///
    /// # Errors
    /// The store fails.
    pub fn begin(
        store: &dyn Store,
        key: &SeriesKey,
        previous: Option<IndexName>,
        earlier: Option<&Self>,
    ) -> Result<Self, Error> {
        let series = Series::list(store, key)?;
        let older = series
            .indexes
            .iter()
            .rev()
            .filter(|it| previous.is_some_and(|own| it.number < own.number));
        let mut bases = previous.iter().chain(older).map(|name| Index::read(store, key, *name));
        let base = bases.find_map(Result::transpose).transpose()?;

        let mut known = earlier.map(|it| it.known.clone()).unwrap_or_default();
        known.indexes.retain(|name, _| series.indexes.contains(name));
        known.last_use.retain(|id, _| series.data.contains_key(id));
        previous.and_then(|name| known.indexes.remove(&name));
        base.iter().for_each(|base| known.add(base));
        for name in &series.indexes {
            let is_surplus =
                base.as_ref().is_some_and(|it| name.number < it.floor && !it.keeps(*name));
            if !is_surplus && !known.indexes.contains_key(name) {
                Index::read(store, key, *name)?.inspect(|index| known.add(index));
            }
        }

        let earlier = earlier.filter(|it| it.previous == previous);
        let uploaded =
            earlier.iter().flat_map(|it| &it.uploaded).filter(|it| series.has(&it.object));
        let mut round = Self {
            key: key.clone(),
            previous,
            base,
            uploaded: uploaded.cloned().collect(),
            series,
            known,
            broken_pieces: 0,
            has_other_series: !series::others(store, key)?.is_empty(),
        };
        let missing =
            round.reusable().iter().map(|it| &it.object).filter(|it| !round.series.has(it));
        let missing = BTreeSet::from_iter(missing.map(|it| it.id));
        round.discard(|id| missing.contains(id));
        Ok(round)
    }

    /// The number that this round's index gets.
    #[must_use]
    pub fn number(&self) -> u64 {
        let highest = self.known.indexes.keys().chain(&self.previous).map(|it| it.number).max();
        highest.unwrap_or(0).saturating_add(1)
    }

    /// The predecessor's pieces that are in the bucket and, as far as is known, whole.
    #[must_use]
    pub fn reusable(&self) -> &[StoredPiece] {
        self.base.as_ref().filter(|it| Some(it.name) == self.previous).map_or(&[], |it| &it.pieces)
    }

    /// The pieces that were uploaded since the predecessor.
    #[must_use]
    pub fn uploaded(&self) -> &[StoredPiece] {
        &self.uploaded
    }

    /// Gives up these reusable pieces.
    pub fn discard(&mut self, is_damaged: impl Fn(&Id) -> bool) {
        let before = self.reusable().len();
        self.base.iter_mut().for_each(|base| base.pieces.retain(|it| !is_damaged(&it.object.id)));
        self.broken_pieces += before - self.reusable().len();
    }

    /// Reads the reusable pieces that are due, and returns the damaged ones, at most `count_max`.
    ///
    /// # Errors
    /// The store fails.
    pub fn verify(
        &self,
        store: &dyn Store,
        is_due: impl Fn(&Id) -> bool,
        count_max: usize,
    ) -> Result<Vec<Id>, Error> {
        let due = self.reusable().iter().map(|it| &it.object).filter(|it| is_due(&it.id));
        let damaged = |it: &Object| Ok(it.ciphertext(store, &self.key)?.is_none().then_some(it.id));
        due.map(damaged).filter_map(Result::transpose).take(count_max).collect()
    }

    /// Encrypts and uploads a piece, and reads it back.
    ///
    /// # Errors
    /// The store fails.
    pub fn add_piece(
        &mut self,
        store: &dyn Store,
        record: &[u8],
        contents: &[u8],
        placeholders: bool,
    ) -> Result<StoredPiece, Error> {
        let object = self.add_object(store, contents)?;
        let piece = StoredPiece { record: hex::encode(record), placeholders, object };
        self.uploaded.push(piece.clone());
        Ok(piece)
    }

    /// Encrypts and uploads other contents, and reads them back.
    ///
    /// # Errors
    /// The store fails.
    pub fn add_object(&self, store: &dyn Store, contents: &[u8]) -> Result<Object, Error> {
        Object::write(store, &self.key, contents)
    }

    /// Uploads the index. `keep` counts restorable backups, and `conflict` is that of the newest index in the log.
    ///
    /// # Errors
    /// The store fails.
    pub fn publish(
        &mut self,
        store: &dyn Store,
        backup: Backup,
        keep: usize,
        conflict: bool,
    ) -> Result<Index, Error> {
        let Backup { kind, time, entry, pieces, point, config } = backup;
        let mut retained = Vec::new();
        if let Some(base) = &self.base {
            retained.extend(&base.retained);
            retained.push(Retained { name: base.name, kind: base.kind });
        }
        let unreadable = self.previous.filter(|name| !self.known.indexes.contains_key(name));
        retained.extend(unreadable.map(|name| Retained { name, kind: Kind::Partial }));
        let mut index = Index {
            version: VERSION,
            series: self.key.series(),
            name: IndexName { number: self.number(), id: Id::random() },
            previous: self.previous,
            retained,
            floor: self.base.as_ref().map_or(0, |it| it.floor),
            conflict,
            kind,
            time,
            entry,
            pieces,
            point,
            config,
        };
        index.conflict |= series::is_forked(&index, self.known.indexes.values().flatten().copied());
        if kind != Kind::Partial {
            self.drop_surplus(&mut index, keep);
        }
        index.write(store, &self.key)?;
        self.known.add(&index);
        Ok(index)
    }

    /// Raises the floor to the oldest of `keep` backups. The newest complete one is retained in any case.
    fn drop_surplus(&self, index: &mut Index, keep: usize) {
        let restorable = index.retained.iter().rev().filter(|it| it.kind != Kind::Partial);
        let mut readable = restorable.filter(|it| self.known.indexes.contains_key(&it.name));
        let oldest =
            readable.clone().take(keep.saturating_sub(1)).last().map_or(index.name, |it| it.name);
        let spared = readable
            .find(|it| it.kind == Kind::Complete)
            .filter(|_| index.kind != Kind::Complete)
            .copied();
        let floor = index.floor.max(oldest.number);
        index.retained.retain(|it| it.name.number >= floor || Some(*it) == spared);
        index.floor = floor;
    }

    /// Deletes the surplus indexes, and then the objects that no other needs. `index` must have been committed.
    ///
    /// # Errors
    /// The store fails, or a retained index is unreadable.
    pub fn rotate(&self, store: &dyn Store, index: &Index) -> Result<(), Error> {
        if index.kind == Kind::Partial || index.conflict {
            return Ok(());
        }
        let mut spared = BTreeSet::new();
        for Retained { name, .. } in &index.retained {
            let unreadable = || Error::Damaged(name.key(&self.key));
            self.known.indexes.get(name).ok_or_else(unreadable)?;
            if name.number < index.floor {
                let complete = Index::read(store, &self.key, *name)?.ok_or_else(unreadable)?;
                spared.extend(complete.objects().map(|it| it.id));
            }
        }
        let mut surplus =
            self.series.indexes.iter().filter(|it| it.number < index.floor && !index.keeps(**it));
        surplus.try_for_each(|name| store.delete(&name.key(&self.key)))?;
        let mut unused =
            self.series.data.iter().filter(|(id, listed)| match self.known.last_use.get(id) {
                Some(number) => *number < index.floor && !spared.contains(id),
                None => listed.age_s > Some(UNEXPLAINED_S),
            });
        unused.try_for_each(|(id, _)| store.delete(&id.key(&self.key)))
    }
}

/// Uploads a restore point's own file in parts, so that it is never in memory as a whole.
#[expect(missing_debug_implementations, reason = "it holds the team's data")]
pub struct StateWriter<'a> {
    round: &'a Round,
    store: &'a dyn Store,
    open: Vec<u8>,
    parts: Vec<Object>,
}

impl<'a> StateWriter<'a> {
    /// Begins an empty file.
    #[must_use]
    pub const fn new(round: &'a Round, store: &'a dyn Store) -> Self {
        Self { round, store, open: Vec::new(), parts: Vec::new() }
    }

    /// Appends to the file.
    ///
    /// # Errors
    /// The store fails.
    pub fn write(&mut self, mut bytes: &[u8]) -> Result<(), Error> {
        while let Some((fitting, rest)) = bytes.split_at_checked(PART_BYTES - self.open.len()) {
            self.open.extend_from_slice(fitting);
            self.parts.push(self.round.add_object(self.store, &self.open)?);
            self.open.clear();
            bytes = rest;
        }
        self.open.extend_from_slice(bytes);
        Ok(())
    }

    /// Uploads the rest, and returns all parts.
    ///
    /// # Errors
    /// The store fails.
    pub fn finish(mut self) -> Result<Vec<Object>, Error> {
        if !self.open.is_empty() {
            self.parts.push(self.round.add_object(self.store, &self.open)?);
        }
        Ok(self.parts)
    }
}
